"""The QuartTrio application of both ports: routes each request.        Floor: web. Called by: serve, node.

Law: a key never meets Quart's routing, and Quart never sees a body that is larger than an admin request. No body is
read before the head has authenticated its sender; health checks need no authentication. Quart reads bodies without
bound and normalises paths (`/b//a`, `/b/%2F`), so S3 requests are separated before they reach it.
"""

from collections.abc import Awaitable, Callable, Mapping, Sequence
from http import HTTPStatus
from typing import Any, Final

import msgspec
import trio
from quart import Blueprint, Response, request
from quart_trio import QuartTrio

from mys3d import limits
from mys3d.admin.calls import CALLS, Call
from mys3d.duties.monitoring.bucket_counters import BucketCounters
from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.errors import Unavailable
from mys3d.model.admin_calls import SCHEME
from mys3d.ports import ADMIN, Event
from mys3d.s3.uri import bucket_of_host, site_of
from mys3d.web import relay
from mys3d.web.admin import NO_NOTE, Answer, Note, admin_routes
from mys3d.web.admin_guard import BodyCheck, Guard, Refused
from mys3d.web.admin_keys import CALLER, KeyCaller, is_signed_with_key
from mys3d.web.forwarded import Proxies
from mys3d.web.health import HEALTH_PATH, MINIO_PATHS, Health, health_routes, minio_health_routes
from mys3d.web.metrics import METRICS_PATH, Scrape, metrics_routes
from mys3d.web.minio_metrics import MINIO_METRICS_PATHS, MinioScrape, minio_metrics_routes
from mys3d.web.s3_front import Dispatch, Receive, S3Front, Scope, Send
from mys3d.web.signpost import Signpost
from mys3d.web.turns import Turns

OWN_PREFIX: Final = b"/_mys3d/"  # no bucket name begins with an underscore
_MINIO: Final = b"/minio/"  # may be a bucket, too
_OF_MINIO: Final = MINIO_PATHS | MINIO_METRICS_PATHS
_SIGNED_QUERY: Final = (b"X-Amz-", b"Signature=")
AdmitKey = Callable[[Scope], Awaitable[KeyCaller]]  # raises Refused, Unavailable


class Front(QuartTrio):
    """Quart, with S3 requests taken out before it. `s3`: None on the admin port. `domains`, `websites`: see s3/uri.py.

    `guard`: authenticates all requests that are not public. None: all are public. `proxies`: None: none is believed.
    `transfers`: serves the objects that the console relays, whose bodies are as large as those of S3.
    `admit_key`: authenticates calls that are signed with an access key. None: they are refused.
    """

    def __init__(
        self,
        s3: S3Front | None,
        domains: Sequence[str] = (),
        guard: Guard | None = None,
        note: Note = NO_NOTE,
        proxies: Proxies | None = None,
        websites: Sequence[str] = (),
        transfers: S3Front | None = None,
        admit_key: AdmitKey | None = None,
    ) -> None:
        super().__init__("mys3d.web", static_folder=None)
        self._websites = websites
        self._proxies = proxies
        self._note = note
        self._s3 = s3
        self._transfers = transfers
        self._domains = domains
        self._guard = guard
        self._admit_key = admit_key
        self.config.update(MAX_CONTENT_LENGTH=limits.console_form_bytes_max, BODY_TIMEOUT=None, RESPONSE_TIMEOUT=None)

    async def __call__(self, scope: Any, receive: Any, send: Any) -> None:
        if scope["type"] != "http":
            await super().__call__(scope, receive, send)
            return
        if self._proxies is not None:
            self._proxies.apply(scope)
        if self._s3 is not None and not is_own(scope, self._domains, self._websites):
            await self._s3(scope, receive, send)
        elif self._transfers is not None and scope["path"] == relay.PATH:
            await self._transfers(scope, receive, send)
        elif self._guard is None or is_open(scope):
            await super().__call__(scope, _replay(b"", trio.sleep_forever), send)
        elif not is_call(scope):
            form = await _read_small(receive, limits.console_form_bytes_max)
            if isinstance(form, bytes):
                await super().__call__(scope, _replay(form, receive), send)
            else:
                await _refuse(send, form, f"a form of at most {limits.console_form_bytes_max} bytes was expected")
        else:
            body = await _admitted_body(self._guard, self._admit_key, scope, receive, send, self._note)
            if body is not None:
                await super().__call__(scope, _replay(body, receive), send)


def s3_app(
    dispatch: Dispatch,
    health: Health,
    signpost: Signpost,
    domains: Sequence[str] = (),
    turns: Turns | None = None,
    proxies: Proxies | None = None,
    minio: MinioScrape | None = None,
    recent: Recent | None = None,
    websites: Sequence[str] = (),
    probe: Blueprint | None = None,
    counters: BucketCounters | None = None,
) -> Front:
    """The application of the S3 port: objects, health, and the way to the console for a browser that comes here.

    Only objects wait for their turn: health checks are answered even when the node is overloaded.
    """
    app = Front(S3Front(dispatch, turns, recent, counters), domains, proxies=proxies, websites=websites)
    app.register_blueprint(health_routes(health))
    app.register_blueprint(minio_health_routes(health))
    if probe is not None:
        app.register_blueprint(probe)
    if minio is not None:
        app.register_blueprint(minio_metrics_routes(minio))

    @app.get("/")
    async def to_console() -> Response:
        return signpost.answer(request.host)

    return app


def admin_app(
    answer: Answer,
    guard: Guard,
    health: Health,
    scrape: Scrape | None = None,
    calls: Mapping[str, Call] = CALLS,
    note: Note = NO_NOTE,
    pages: Blueprint | None = None,
    proxies: Proxies | None = None,
    transfers: Dispatch | None = None,
    admit_key: AdmitKey | None = None,
    counters: BucketCounters | None = None,
) -> Front:
    """The application of the admin port. `answer` runs a call of the table. `scrape`: None: it has no metrics.

    `pages`: the console; None: there is none. `transfers`: see `relay`.
    """
    relayed = S3Front(transfers, counters=counters) if transfers else None
    app = Front(None, guard=guard, note=note, proxies=proxies, transfers=relayed, admit_key=admit_key)
    app.register_blueprint(health_routes(health))
    app.register_blueprint(minio_health_routes(health))  # MinIO's console answers there too, so probes use that port
    if scrape is not None:
        app.register_blueprint(metrics_routes(scrape))
    app.register_blueprint(admin_routes(answer, calls, note))
    if pages is not None:
        app.register_blueprint(pages)
    return app


def is_open(scope: Scope) -> bool:
    """True for health and metrics, which have no body, and a guard of their own. Quart routes by the same `path`."""
    path: str = scope["path"]
    return path == METRICS_PATH or path.startswith(f"{HEALTH_PATH}/")


def is_call(scope: Scope) -> bool:
    """True for a request to the admin API. All others on the admin port are for the console.

    Quart routes `//_mys3d/x` as `/_mys3d/x`, so the name counts wherever it stands: no page has it in its address.
    """
    return "_mys3d" in scope["path"]


def is_own(scope: Scope, domains: Sequence[str] = (), websites: Sequence[str] = ()) -> bool:
    """True when a request on the S3 port is not S3: our own paths, a browser at the root, and targets like "*"."""
    path = scope["raw_path"]
    if domains and bucket_of_host(_host(scope["headers"]), domains):
        return False  # the whole path belongs to S3
    if websites and site_of(_host(scope["headers"]), websites):
        return False  # ... or to a website
    if path.startswith(OWN_PREFIX) or path[:1] != b"/":
        return True
    if path.startswith(_MINIO):
        return path in _OF_MINIO and scope["method"] in ("GET", "HEAD") and not _is_signed(scope)
    return path == b"/" and scope["method"] == "GET" and not scope["query_string"] and _is_browser(scope["headers"])


def _is_signed(scope: Scope) -> bool:
    """True for a request that is signed as S3 wants it: it means an object, whatever its path."""
    if any(mark in scope["query_string"] for mark in _SIGNED_QUERY):
        return True
    return any(name == b"authorization" and value.startswith(b"AWS") for name, value in scope["headers"])


def _host(headers: list[tuple[bytes, bytes]]) -> str:
    return next((value.decode("latin-1") for name, value in headers if name == b"host"), "")


def _is_browser(headers: list[tuple[bytes, bytes]]) -> bool:
    accepts_html = any(name == b"accept" and b"text/html" in value for name, value in headers)
    return accepts_html and not any(name == b"authorization" for name, _ in headers)


async def _admitted_body(
    guard: Guard, admit_key: AdmitKey | None, scope: Scope, receive: Receive, send: Send, note: Note
) -> bytes | None:
    """Read the body of a request that `guard` or `admit_key` admits. None: it was refused, and is answered."""
    try:
        if admit_key is not None and is_signed_with_key(scope):
            caller = scope[CALLER] = await admit_key(scope)
            check: BodyCheck = caller.check_body
        else:
            check = guard.admit(scope)
        most = limits.apply_body_bytes_max if scope["path"].endswith("/apply") else limits.admin_body_bytes_max
        body = await _read_small(receive, most)
        if isinstance(body, bytes):
            check(body)
            return body
        await _refuse(send, body, f"a body of at most {most} bytes was expected")
    except Refused as refusal:
        client = scope["client"]
        name = scope["path"].rpartition("/")[2][: limits.audit_text_chars_max]
        status = HTTPStatus.UNAUTHORIZED.value
        note(Event("", ADMIN, client[0] if client else "", name, status=status, message=str(refusal)))
        await _refuse(
            send, HTTPStatus.UNAUTHORIZED, str(refusal), (b"www-authenticate", SCHEME.encode()), code=refusal.code
        )
    except Unavailable as error:
        await _refuse(send, HTTPStatus.SERVICE_UNAVAILABLE, str(error))
    return None


async def _read_small(receive: Receive, bytes_max: int = limits.admin_body_bytes_max) -> bytes | HTTPStatus:
    """Return the whole body, or the status that refuses it: it is too large, or did not arrive."""
    body = bytearray()
    while True:
        message = await receive()
        if message["type"] != "http.request":
            return HTTPStatus.REQUEST_TIMEOUT
        body += message["body"]
        if len(body) > bytes_max:
            return HTTPStatus.REQUEST_ENTITY_TOO_LARGE
        if not message["more_body"]:
            return bytes(body)


def _replay(body: bytes, receive: Receive) -> Callable[[], Awaitable[Any]]:
    """Give Quart the body at once; after it, the events of `receive`."""
    pending: list[dict[str, Any]] = [{"type": "http.request", "body": body, "more_body": False}]

    async def replayed() -> Any:
        if pending:
            await trio.lowlevel.checkpoint()
            return pending.pop()
        return await receive()

    return replayed


async def _refuse(send: Send, status: HTTPStatus, why: str, *headers: tuple[bytes, bytes], code: str = "") -> None:
    common = ((b"content-type", b"application/json"), (b"cache-control", b"no-store"))
    await send({"type": "http.response.start", "status": status.value, "headers": [*common, *headers]})
    document = {"error": why, "code": code} if code else {"error": why}
    await send({"type": "http.response.body", "body": msgspec.json.encode(document)})
