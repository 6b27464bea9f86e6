"""One POST to a webhook, of events or of problems.

Invariant: the status alone decides, and the body of the answer is never read. Only redirects that keep the method and
the origin are followed, so the secret reaches no other server. No error quotes a URL, which may be a secret.
Source: RFC 9110, 15.4 (redirects) and 10.2.3 (Retry-After); RFC 6454 (origin).
"""

import re
from collections.abc import Mapping, Sequence
from typing import Final
from urllib.parse import urljoin, urlsplit

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model import events
from mys3d.model.targets import Target
from mys3d.ports import HttpRequest, Ports
from mys3d.runtime.backoff import retry_seconds

_URL: Final = re.compile(r"[!-~]+")
_PORTS: Final = {"http": 80, "https": 443}
_REDIRECTS: Final = (307, 308)  # the others turn a POST into a GET


class Refused(Unavailable):
    """The webhook answered, and did not accept a message."""

    def __init__(self, status: int, retry_seconds: float) -> None:
        if 300 <= status < 400:
            super().__init__(Message("connection.webhook-redirects", status=status, most=limits.event_redirects_max))
        else:
            super().__init__(Message("connection.webhook-refused", status=status))
        self.status: Final = status
        self.retry_seconds: Final = retry_seconds  # the pause that it asks for; 0: none


class Webhook:
    """A `Publisher` that posts each message."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports

    async def publish(self, target: Target, secret: str, messages: Sequence[events.Message]) -> None:
        headers = {"content-type": "application/json", **authorization_of(secret)}
        for _, body in messages:
            await post_to(self._ports, target.address, headers, body, limits.event_seconds, target.authority)

    async def aclose(self) -> None:
        """The connections belong to the HTTP client."""


def authorization_of(secret: str) -> dict[str, str]:
    """The header for a bearer token, or for a secret that names its own scheme. None without a secret."""
    return {"authorization": secret if " " in secret else f"Bearer {secret}"} if secret else {}


async def post_to(
    ports: Ports, url: str, headers: Mapping[str, str], body: bytes, seconds: float, authority: str
) -> int:
    """Return the status that accepts it. Raises Refused; Unavailable: there was no answer, and it may have arrived."""
    for _ in range(1 + limits.event_redirects_max):
        request = HttpRequest("POST", url, headers, body, seconds, authority=authority, ignores_body=True)
        answer = await ports.http.send(request)
        if 200 <= answer.status < 300:
            return answer.status
        url = _within_origin(url, answer.headers.get("location", "")) if answer.status in _REDIRECTS else ""
        if not url:
            break
    header = answer.headers.get("retry-after", "")
    raise Refused(answer.status, retry_seconds(header, ports.clock.now(), limits.alert_retry_after_seconds_max))


def _within_origin(url: str, location: str) -> str:
    """The URL that a redirect leads to. Empty: it is malformed, or has another origin."""
    if not _URL.fullmatch(location):
        return ""
    try:
        old, new = urlsplit(url), urlsplit(urljoin(url, location))
        origins = {(each.scheme, each.hostname, each.port or _PORTS.get(each.scheme)) for each in (old, new)}
    except ValueError:
        return ""
    return new._replace(netloc=old.netloc, fragment="").geturl() if len(origins) == 1 else ""
