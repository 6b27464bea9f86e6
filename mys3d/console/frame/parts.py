"""What the console may use of its node. Made by: node."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from urllib.parse import urlsplit

from mys3d.admin.services import Services as Calls
from mys3d.api.services import Services
from mys3d.config import OpenId
from mys3d.config.values import origin_of_url
from mys3d.s3.message import BodySource, Request, Response


@dataclass(frozen=True, slots=True)
class Parts:
    """The S3 port of this node from within, and its admin calls."""

    serve: Callable[[Request, BodySource], Awaitable[Response]]
    services: Services
    calls: Calls
    s3_scheme: str
    s3_port: int
    endpoint: str = ""  # the public address of the S3 port, if one is configured
    address: str = ""  # that of the console, with its path
    openid: OpenId | None = None  # whose users may sign in; None: nobody's
    is_minio_browser_off: bool = False  # with `minio_access`, this node then serves no page

    @property
    def origin(self) -> str:
        """The configured origin of the console. Empty: none is."""
        return origin_of_url(self.address)

    def s3_origin(self, host: str) -> str:
        """Where a browser that reached the console as `host` reaches the S3 port."""
        if self.endpoint:
            return self.endpoint
        try:
            name = urlsplit(f"//{host}").hostname or "localhost"
        except ValueError:  # the Host header is none
            name = "localhost"
        return f"{self.s3_scheme}://{f'[{name}]' if ':' in name else name}:{self.s3_port}"
