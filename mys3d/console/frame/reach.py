"""Find out whether, and where, the browser reaches the S3 port.

`static/reach.js` asks each candidate address whether it is this cluster, and keeps the result in a cookie. The cookie
only chooses among the candidates of this module. Until it says that the S3 port answers, transfers use `relay`.
"""

import enum
from collections.abc import Mapping
from typing import Final
from urllib.parse import urlsplit

import msgspec
from quart import Blueprint, Response, request

from mys3d.api.services import Services
from mys3d.console.frame.parts import Parts
from mys3d.model.digest import digest_of
from mys3d.registry import queries

PROBE_PATH: Final = "/_mys3d/console-probe"
_PORT_MAX: Final = 65_535


class Result(enum.StrEnum):
    """What the browser found."""

    UNKNOWN = ""
    DIRECT = "direct"  # the configured address answers, and lets the console's pages use it
    REACHED = "reached"  # it answers, but does not know this address of the console, so CORS refuses uploads
    MAPPED = "mapped"  # the S3 port is mapped like the console's port
    NONE = "none"


class Reach(msgspec.Struct, frozen=True):
    """Where the browser of one request looks for the S3 port."""

    configured: str
    mapped: str  # empty: the console's port is not mapped, or `s3.endpoint` is set
    cookie: str  # its name: cookies count on every port, and each port may lead here in another way
    mark: str
    result: Result

    @property
    def origin(self) -> str:
        """The best known address for S3 clients and presigned URLs."""
        return self.mapped if self.result is Result.MAPPED and self.mapped else self.configured

    @property
    def is_direct(self) -> bool:
        return self.result is Result.DIRECT


def reach_of(parts: Parts, host: str, cookies: Mapping[str, str]) -> Reach:
    """`host`: the Host header of a request to the console."""
    configured, mark, port = parts.s3_origin(host), _mark(parts.services), _port_of(host)
    own_port = parts.services.console.port
    shifted = parts.s3_port + port - own_port
    is_mapped = not parts.endpoint and own_port != 0 and port not in (0, own_port) and 0 < shifted <= _PORT_MAX
    mapped = f"{configured.rpartition(':')[0]}:{shifted}" if is_mapped else ""
    cookie = f"mys3d_s3_{mark[:8]}_{port}"
    result = next((each for each in Result if each == cookies.get(cookie)), Result.UNKNOWN)
    return Reach(configured, mapped, cookie, mark, result)


def probe_routes(services: Services) -> Blueprint:
    """The route of the S3 port. It tells only those who know the mark of this cluster that they have found it."""
    routes = Blueprint("console_probe", __name__)

    @routes.get(PROBE_PATH)
    async def probe() -> Response:
        is_found = request.args.get("cluster") == _mark(services)
        is_beside = request.headers.get("sec-fetch-site") == "same-origin"  # then there is no Origin, and no CORS
        is_allowed = is_found and (is_beside or services.console.is_of(request.headers.get("origin", ""), request.host))
        headers = {"access-control-allow-origin": "*", "cache-control": "no-store"}
        answer = msgspec.json.encode({"found": is_found, "allowed": is_allowed})
        return Response(answer, headers=headers, content_type="application/json")

    return routes


def _mark(services: Services) -> str:
    cluster = queries.cluster(services.ports.registry.view())
    return digest_of(b"console probe" + (b"" if cluster is None else cluster.cluster_id)).hex()[:32]


def _port_of(host: str) -> int:
    """0: the header names none."""
    try:
        return urlsplit(f"//{host}").port or 0
    except ValueError:
        return 0
