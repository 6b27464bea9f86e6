"""The page at the root of the S3 port, for browsers.        Floor: web. Called by: app, node.

Law: a link to a console on the host name that also serves objects comes with a warning: pages that are
stored in buckets share cookies with every port of that name, and can look like the console.
Source: docs/decisions/0023; RFC 6265, 8.5, "Cookies do not provide isolation by port".
"""

from html import escape
from typing import Final
from urllib.parse import urlsplit

import msgspec
from quart import Response

_HEADERS: Final = {
    "content-type": "text/html; charset=utf-8",
    "cache-control": "no-store",  # to S3 clients the same address is the list of buckets
    "content-security-policy": "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
    "referrer-policy": "no-referrer",
    "x-content-type-options": "nosniff",
}

_PAGE: Final = """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>mys3d</title>
<h1>mys3d</h1>
<p>This address is for S3 clients.</p>
{}
"""

_ELSEWHERE: Final = """<p>To manage the cluster, use <code>mys3d status</code> on the machine of the node: its admin
port cannot be reached from here.</p>"""

_SAME_NAME: Final = """<p>To manage the cluster, open <a href="{url}">{url}</a>.</p>
<p>Objects are served under the same host name. A page that is stored in a bucket can set cookies for that
address, and can look like it: do not type a password after following a link from such a page. The operator can give the
console a host name of its own: <code>admin.endpoint</code> in cluster.toml.</p>"""


class Signpost(msgspec.Struct, frozen=True):
    """Where browsers find the console."""

    near: tuple[str, int] | None  # scheme and port, on the host name of the request. None: not reachable for them
    endpoint: str | None = None  # its public address, if one is configured

    def answer(self, host: str) -> Response:
        """Answer a browser that used the host name `host`. If the console has another host name, redirect to it."""
        name = host if host.endswith("]") else host.rsplit(":", 1)[0]
        if self.endpoint is not None and urlsplit(self.endpoint).hostname != name.strip("[]").lower():
            # Without a body, Quart would read an empty iterable through asyncio.
            return Response(b"", 302, {"location": f"{self.endpoint}/", "cache-control": "no-store"})
        url = self.endpoint or (f"{self.near[0]}://{name}:{self.near[1]}" if self.near is not None and name else "")
        if not url:
            return Response(_PAGE.format(_ELSEWHERE), headers=_HEADERS)
        return Response(_PAGE.format(_SAME_NAME.format(url=escape(f"{url}/"))), headers=_HEADERS)
