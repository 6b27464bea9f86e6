"""A node that is slow to apply a changed root key never accepts the former one."""

import http.client
from contextlib import suppress
from dataclasses import replace

import trio
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from mys3d import limits
from mys3d.config import Address, NodeConfig
from mys3d.config.cluster_settings import MinioAccess
from mys3d.node import bootstrap
from mys3d.node.life import Restarting
from mys3d.node.minio_access import follow_variables
from mys3d.node.running import run_node
from mys3d.web.health import HEALTH_PATH
from tests.harness.waiting import until
from tests.node.test_running import ask, started

STATUS = "/_mys3d/api/v1/status"


async def status_of(signer: NodeConfig, address: Address, path: str) -> int:
    """0: the port is closed."""

    def send() -> int:
        request = AWSRequest("GET", f"http://{address}{path}")
        S3SigV4Auth(Credentials(signer.access_key, signer.secret_key), "s3", signer.region).add_auth(request)
        connection = http.client.HTTPConnection(*address, timeout=30)
        try:
            connection.request("GET", path, headers=dict(request.headers))
            return connection.getresponse().status
        except ConnectionRefusedError:
            return 0
        finally:
            connection.close()

    return await trio.to_thread.run_sync(send)


async def test_only_probes_and_local_commands_are_answered_meanwhile(config_of, nursery, monkeypatch) -> None:
    old = config_of(cluster={"minio_access": MinioAccess.ON}, bucket="photos")
    await (await started(nursery, old)).stop()
    new, may_apply, ready = replace(old, secret_key="another-secret"), trio.Event(), trio.Event()

    async def slowly(*given) -> None:
        await may_apply.wait()
        await follow_variables(*given)

    async def serve() -> None:
        while True:
            with suppress(Restarting):
                await run_node(new, on_ready=lambda _: ready.set())

    monkeypatch.setattr(bootstrap, "follow_variables", slowly)
    monkeypatch.setattr(limits, "first_start_seconds", 0)
    nursery.start_soon(serve)
    assert await until(lambda: status_of(old, old.admin_bind, f"{HEALTH_PATH}/live"), 30, pause=0.05) == 200
    assert await status_of(old, old.s3_bind, "/photos") == 503
    assert await status_of(old, old.admin_bind, STATUS) == 503
    assert await status_of(old, old.admin_bind, "/") == 404
    assert (await trio.to_thread.run_sync(ask, old, "GET", STATUS))[0] == 200
    may_apply.set()
    with trio.fail_after(60):
        await ready.wait()
    assert [await status_of(each, old.s3_bind, "/photos") for each in (old, new)] == [403, 200]
