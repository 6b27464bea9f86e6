"""What the ports answer while a node takes over a MinIO volume: it is alive, but not ready, and S3 gets 503."""

import os

import trio
from msgspec.structs import replace

from mys3d.config import NodeConfig
from mys3d.health.troubles import Trouble
from mys3d.s3.message import BodySource, Request, Response
from mys3d.web.app import s3_app
from mys3d.web.certificate import checked_certificate
from mys3d.web.health import Health, Verdict
from mys3d.web.refusal import slow_down
from mys3d.web.serve import serve_front
from mys3d.web.signpost import Signpost


async def refuse(request: Request, _: BodySource) -> Response:
    return slow_down(request, "This node is importing the volume of a MinIO. Try again later.", "ServiceUnavailable")


def unready(health: Health) -> Health:
    """Return the checks of a node that does not serve yet.

    Compose files ask MinIO's liveness probe from inside the container, to learn when its clients may start. So in the
    image that one fails too. The kubelet asks from outside, and must not restart the node.
    """
    local_live = _taking_over if "MYS3D_DEFAULT_DATA" in os.environ else None
    return replace(health, ready=_taking_over, cluster=_taking_over, writes=_taking_over, local_live=local_live)


async def serve_without_node(config: NodeConfig, *, task_status: trio.TaskStatus[None]) -> None:
    """Answer on both ports until cancelled, while the volume is checked and nothing may be written."""
    health = unready(Health(_well, _well, _well, _well, _well, _well))
    s3, admin = (s3_app(refuse, health, Signpost(None)) for _ in range(2))
    certificate = await checked_certificate(config.certificate)
    async with trio.open_nursery() as nursery:
        await nursery.start(
            lambda task_status: serve_front(
                *(s3, str(config.s3_bind), admin, str(config.admin_bind)),
                shutdown=trio.Event(),
                certificate=certificate,
                admin_certificate=certificate if config.admin_tls else None,
                task_status=task_status,
            )
        )
        task_status.started()


async def _well() -> Verdict:
    await trio.lowlevel.checkpoint()
    return Verdict(True)


async def _taking_over() -> Verdict:
    await trio.lowlevel.checkpoint()
    return Verdict(False, (Trouble.TAKING_OVER,))
