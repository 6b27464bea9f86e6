"""The address of a proxy, and nodes behind it."""

import shutil
import socket
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import pytest

from tests.free_ports import free_port_run
from tests.harness.nodes import Node
from tests.proxies.programs import DOMAIN, Site
from tests.system.conftest import DevCluster
from tests.web.certificates import write_pair

KEYS = ("ROOTKEY", "root-secret-key")


@pytest.fixture(scope="package")
def site(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Site]:
    folder, resolve = tmp_path_factory.mktemp("proxy"), socket.getaddrinfo
    names = (f"s3.{DOMAIN}", f"photos.s3.{DOMAIN}", f"console.{DOMAIN}")
    authority = write_pair(folder / "chain.pem", folder / "key.pem", *names)

    def to_loopback(host: Any, *words: Any, **options: Any) -> Any:
        return resolve("127.0.0.1" if str(host).endswith(DOMAIN) else host, *words, **options)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(socket, "getaddrinfo", to_loopback)
        patch.setenv("AWS_CA_BUNDLE", str(authority))
        patch.setenv("AWS_EC2_METADATA_DISABLED", "true")
        patch.setenv("no_proxy", "*")
        yield Site(folder, free_port_run(1))


@contextmanager
def node_with(site: Site, **settings: str) -> Iterator[DevCluster]:
    """One node with a bucket `photos`. `mys3d dev` would not pass these settings on."""
    folder, port = Path(tempfile.mkdtemp(dir=site.folder)), free_port_run(1)
    settings |= {"MYS3D_ACCESS_KEY": KEYS[0], "MYS3D_SECRET_KEY": KEYS[1], "MYS3D_BIND": "127.0.0.1"}
    facts = {"access_key": KEYS[0], "secret_key": KEYS[1], "nodes": [{"name": "n1", "s3": f"http://127.0.0.1:{port}"}]}
    with Node("n1", folder / "data", port, log_file=folder / "node.log") as node:
        node.launch("start", "--data", node.data, "--port", port, **{"HOME": str(folder)} | settings)
        node.wait_until_logged("serves S3")
        cluster = DevCluster(node, facts)
        cluster.client().create_bucket(Bucket="photos")
        yield cluster
        node.stop()
    assert "Traceback" not in (folder / "node.log").read_text()
    shutil.rmtree(folder / "data")


def ports_of(cluster: DevCluster) -> list[int]:
    return [int(node["s3"].rpartition(":")[2]) for node in cluster.facts["nodes"]]
