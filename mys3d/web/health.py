"""Is this node alive, ready, and is its cluster well?

Invariant: answered without authentication, and so without a name, an address or a size of anything. MinIO's addresses
give the same answers with MinIO's status codes and headers, and its cluster is well while it accepts writes: a load
balancer that asks there must not give up a cluster that only lacks copies.
Source: MinIO, "Healthcheck API".
"""

from collections.abc import Awaitable, Callable
from http import HTTPStatus
from typing import Final

import msgspec
from quart import Blueprint, Response, request

from mys3d.messages import Message
from mys3d.messages.wire import as_sentence

HEALTH_PATH = "/_mys3d/health"
_LOOPBACK: Final = ("127.0.0.1", "::1", "::ffff:127.0.0.1")
MINIO_PATHS: Final = frozenset(
    f"/minio/health/{name}".encode() for name in ("live", "ready", "cluster", "cluster/read")
)


class Verdict(msgspec.Struct, frozen=True):
    """The result of a check, and the reasons when it is negative."""

    is_well: bool
    reasons: tuple[Message, ...] = ()
    quorum: int = 0  # how many copies a write needs; 0: not known, or not asked


Check = Callable[[], Awaitable[Verdict]]


class Health(msgspec.Struct, frozen=True):
    """The health checks of a node."""

    live: Check  # the event loop runs; restart the process when not
    ready: Check  # it can answer S3 requests; send them elsewhere when not
    cluster: Check  # writes are accepted and every blob has its copies
    stop: Check  # it may be stopped now: reads and writes continue without it
    writes: Check  # writes are accepted, though copies may be missing
    drained: Check  # it has neither a vote nor a copy that others need, and is not to get any
    local_live: Check | None = None  # in place of `live` at MinIO's address, for callers on loopback


def health_routes(health: Health) -> Blueprint:
    """Serve the checks: 200 when well, else 503, with the reasons as JSON."""
    routes = Blueprint("health", __name__, url_prefix=HEALTH_PATH)

    # One rule for all, because Werkzeug takes a millisecond to compile each.
    @routes.get("/<any(live, ready, cluster, stop, drained):name>")
    async def check(name: str) -> Response:
        return _answer(await getattr(health, name)())

    return routes


def minio_health_routes(health: Health) -> Blueprint:
    """Serve the checks at `MINIO_PATHS`. `maintenance=true` asks whether this node may be stopped: 200 or 412."""
    routes = Blueprint("minio_health", __name__, url_prefix="/minio/health")

    @routes.get("/live")
    async def live() -> Response:
        local_live = health.local_live if request.remote_addr in _LOOPBACK else None
        return _as_minio(await (local_live or health.live)())

    @routes.get("/ready")
    async def ready() -> Response:
        return _as_minio(await health.ready())

    @routes.get("/cluster")
    async def cluster() -> Response:
        return await _stop_or(health, health.writes)

    @routes.get("/cluster/read")
    async def cluster_read() -> Response:
        return await _stop_or(health, health.ready)

    return routes


async def _stop_or(health: Health, check: Check) -> Response:
    if request.args.get("maintenance") == "true":
        return _answer(await health.stop(), HTTPStatus.PRECONDITION_FAILED)
    return _as_minio(await check())


def _as_minio(verdict: Verdict) -> Response:
    answer = _answer(verdict)
    if not verdict.is_well:
        answer.headers["x-minio-server-status"] = "offline"
    if verdict.quorum:
        answer.headers["x-minio-write-quorum"] = str(verdict.quorum)
    return answer


def _answer(verdict: Verdict, refusal: HTTPStatus = HTTPStatus.SERVICE_UNAVAILABLE) -> Response:
    status = HTTPStatus.OK if verdict.is_well else refusal
    body = {"status": "ok" if verdict.is_well else "unavailable", "reasons": verdict.reasons}
    return Response(
        msgspec.json.encode(body, enc_hook=as_sentence),
        status.value,
        headers={"cache-control": "no-store"},
        content_type="application/json",
    )
