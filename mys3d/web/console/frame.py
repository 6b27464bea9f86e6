"""The frame of all pages: the table of pages, who may see them, and how they are drawn.        Floor: web.

Called by: app, the pages.

    @page("/buckets")
    async def show_buckets(visit: Visit) -> Response:
        return visit.show("buckets.html", buckets=...)

    @page("/create-bucket", "POST")
    async def create_bucket(visit: Visit) -> Response:
        await visit.visitor.s3("PUT", visit.given["bucket"])
        return visit.go("buckets", visit.t("{bucket} was created.", bucket=visit.given["bucket"]))

Law: an address has one segment and links are relative, so that the console works under any path. Nothing changes by
GET. A change comes from a page of this origin, with the token of the session: a cookie counts on every port of a host
name, and other pages live there.
Source: OWASP, "Cross-Site Request Forgery Prevention"; CSP Level 3; RFC 6265, 8.5.
"""

import hmac
import os
import re
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from http import HTTPStatus
from typing import Final
from urllib.parse import urlencode

import structlog
from quart import Blueprint, Response, request
from werkzeug.datastructures import MultiDict
from werkzeug.exceptions import RequestEntityTooLarge

from mys3d import limits
from mys3d.errors import OutcomeUnknown, Rejected, S3Error, Unavailable
from mys3d.ports import Event
from mys3d.registry import queries
from mys3d.s3 import errors
from mys3d.web.console import drawing, entry
from mys3d.web.console.parts import Parts
from mys3d.web.console.replies import Refusal
from mys3d.web.console.slices import in_slices, pause
from mys3d.web.console.visitor import Visitor
from mys3d.web.console.words import language_of, translate

log = structlog.get_logger("mys3d.console")

TOKEN: Final = "console-token"  # the field or header that every change brings along
_SAID: Final = "mys3d_said"
_LANGUAGE: Final = "mys3d_language"
_THEME: Final = "mys3d_theme"
_YEAR_SECONDS: Final = 365 * 86_400
_SAID_CHARS_MAX: Final = 500
_INNER: Final = re.compile(r"[a-z-]+(\?\S*)?")  # an address of this console, and of no other place


@dataclass(slots=True)
class Visit:
    """One request to a page."""

    parts: Parts
    who: Visitor | None  # None: nobody is signed in; only public pages are drawn then
    given: Mapping[str, str]  # the query of a GET, else the form; see `listed` for fields that come more than once
    _listed: Callable[[str], list[str]]
    host: str  # as the browser names this node
    scheme: str
    remote: str
    language: str
    theme: str  # dark, light, or empty: as the browser prefers
    said: str  # what the page before left to say
    is_part: bool  # htmx asks for a piece of a page
    page: str = ""  # the name of this page, without the slash

    @property
    def visitor(self) -> Visitor:
        assert self.who is not None, "only a public page has no visitor"
        return self.who

    @property
    def s3_origin(self) -> str:
        """Where the browser reaches the S3 port."""
        return self.parts.s3_origin(self.host)

    @property
    def is_secure(self) -> bool:
        return self.scheme == "https"

    @property
    def form_token(self) -> str:
        return "" if self.who is None else entry.form_token(self.who.session)

    @property
    def cookie(self) -> str:
        """The name of the cookie of a session: clusters on one host name have one each."""
        cluster = queries.cluster(self.parts.services.ports.registry.view())
        return "mys3d" if cluster is None else f"mys3d_{cluster.cluster_id.hex()[:8]}"

    def listed(self, name: str) -> list[str]:
        """All values of a field."""
        return self._listed(name)

    def t(self, text: str, **values: object) -> str:
        """A text in the language of the reader."""
        return translate(self.language, text, values)

    def show(self, template: str, code: int = 200, **values: object) -> Response:
        """Draw a page, or a piece of one."""
        return self._html("".join(drawing.draw(template, self, values)), code)

    async def show_list(self, template: str, **values: object) -> Response:
        """The same for a page with many keys, which takes long to draw."""
        return self._html("".join([each async for each in in_slices(drawing.draw(template, self, values))]), 200)

    def _html(self, text: str, code: int) -> Response:
        response = Response(text, code, content_type="text/html; charset=utf-8")
        if self.said and not self.is_part:
            response.delete_cookie(_SAID)
        return response

    def go(self, page: str, said: str = "", **query: str) -> Response:
        """Send the browser to another page, which then shows what is `said`."""
        address = f"{inner(page)}?{urlencode(query)}" if query else inner(page)
        response = Response(b"", HTTPStatus.OK if self.is_part else HTTPStatus.SEE_OTHER)
        response.headers["hx-redirect" if self.is_part else "location"] = address
        if said:
            self.keep(response, _SAID, urlencode({"": said[:_SAID_CHARS_MAX]})[1:], 60)
        return response

    def keep(self, response: Response, name: str, value: str, seconds: int, *, same_site: str = "Strict") -> None:
        """Set a cookie that no script reads. A proxy may speak https for this node."""
        is_secure = self.is_secure or self.parts.address == f"https://{self.host}"
        response.set_cookie(name, value, max_age=seconds, path="/", httponly=True, samesite=same_site, secure=is_secure)

    def refused(self, error: Exception) -> Response:
        """Say what went wrong, and what to do."""
        status, message = words_of(error)
        request_id = error.request if isinstance(error, Refusal) else ""
        response = self.show("refused.html", status, message=message, request_id=request_id)
        if self.is_part:
            response.headers["hx-retarget"], response.headers["hx-reswap"] = "#notice", "innerHTML"
        return response


def inner(page: str) -> str:
    """The address of a page, if it is one of this console; else that of the first page."""
    return page if _INNER.fullmatch(page) else "."


Run = Callable[[Visit], Awaitable[Response]]


@dataclass(frozen=True, slots=True)
class Page:
    run: Run
    is_public: bool  # for people who are not signed in, too


PAGES: Final[dict[tuple[str, str], Page]] = {}


def page(path: str, method: str = "GET", *, is_public: bool = False) -> Callable[[Run], Run]:
    """Put the decorated function into the table of pages."""
    assert path.count("/") == 1, "an address has one segment, so that links are relative"

    def enter(run: Run) -> Run:
        assert (method, path) not in PAGES, f"{method} {path} is in the table twice"
        PAGES[method, path] = Page(run, is_public)
        return run

    return enter


def console_routes(parts: Parts) -> Blueprint:
    """Every page of the table, and the files that pages use."""
    routes = Blueprint("console", __name__)

    @routes.get("/static/<name>")
    async def static(name: str) -> Response:
        return drawing.static_file(name)

    @routes.route("/<path:_>", methods=["GET", "POST"])
    async def nothing(_: str) -> Response:
        return await _answering(parts, Page(_nothing_there, is_public=True))()

    for (method, path), found in PAGES.items():
        routes.add_url_rule(path, f"{method} {path[1:]}", _answering(parts, found), methods=[method])
    return routes


async def _nothing_there(visit: Visit) -> Response:
    return visit.show("refused.html", 404, message="There is no such page.", request_id="")


def _answering(parts: Parts, found: Page) -> Callable[[], Awaitable[Response]]:
    async def answer() -> Response:
        visit = await _visit(parts)
        try:
            response = await _answer(visit, found)
        except Exception as error:  # noqa: BLE001 (a page never takes the node down)
            response = visit.refused(error)
        response.headers.extend(drawing.headers_for(visit))
        return response

    return answer


async def _answer(visit: Visit, found: Page) -> Response:
    if _is_change():
        _check_origin(visit)
    if found.is_public:
        return await found.run(visit)
    if visit.who is None:
        if _is_change() or visit.is_part or not visit.page:
            return visit.go("sign-in")
        query = request.query_string.decode()
        return visit.go("sign-in", to=f"{visit.page}?{query}" if query else visit.page)
    if _is_change():
        token = request.headers.get(TOKEN) or visit.given.get(TOKEN, "")
        if not hmac.compare_digest(token.encode(), visit.form_token.encode()):
            note_refusal(visit, "a form without the token of the session")
            raise S3Error("AccessDenied", visit.t("This form is from another session: load the page again."))
    return await found.run(visit)


def _is_change() -> bool:
    return request.method not in ("GET", "HEAD")


async def _fields() -> MultiDict[str, str]:
    """What a request says. Raises RequestEntityTooLarge."""
    is_form = _is_change()
    data = await request.get_data(cache=True, as_text=False, parse_form_data=False) if is_form else request.query_string
    if data.count(b"&") >= limits.console_fields_max:  # reading a million takes seconds
        raise RequestEntityTooLarge
    if len(data) <= limits.console_short_bytes_max:
        return await request.form if is_form else request.args
    await pause()
    fields = await request.form if is_form else request.args
    await pause()  # the page may repeat all of it
    return fields


async def _visit(parts: Parts) -> Visit:
    fields = await _fields()
    cookies, remote = request.cookies, request.remote_addr or ""
    visit = Visit(
        parts,
        None,
        fields.to_dict(),
        fields.getlist,
        request.host,
        request.scheme,
        remote,
        language_of(cookies.get(_LANGUAGE, ""), request.headers.get("accept-language", "")),
        cookies.get(_THEME, "") if cookies.get(_THEME) in ("dark", "light") else "",
        drawing.unquoted(cookies.get(_SAID, "")[: 3 * _SAID_CHARS_MAX]),
        request.headers.get("hx-request") == "true",
        request.path.lstrip("/"),
    )
    ticket = cookies.get(visit.cookie)
    if ticket:
        visit.who = entry.visitor_of(parts, ticket, remote, request.scheme)
    return visit


def _check_origin(visit: Visit) -> None:
    """Raises S3Error AccessDenied when the page that sends a form is not of this console."""
    origin = request.headers.get("origin", "")
    own = {f"{visit.scheme}://{visit.host}", visit.parts.address}
    if (origin and origin in own) or (not origin and request.headers.get("sec-fetch-site") == "same-origin"):
        return
    note_refusal(visit, f"a form from {origin or 'nowhere'}"[: limits.audit_text_chars_max])
    raise S3Error(
        "AccessDenied",
        visit.t(
            "This form comes from {origin}, and the console is {own}. Behind a proxy, set admin.endpoint.",
            origin=origin or "?",
            own=f"{visit.scheme}://{visit.host}",
        ),
    )


def note_refusal(visit: Visit, why: str) -> None:
    """Tell the audit log of a request that another page may have sent in the name of the visitor."""
    event = Event(os.urandom(8).hex().upper(), request.method, visit.remote, visit.page[:80], status=403, message=why)
    if visit.who is not None:
        event.caller = visit.who.principal
    visit.parts.services.ports.audit.note(event)


def words_of(error: Exception) -> tuple[int, str]:
    match error:
        case Refusal():
            return error.status, error.message or error.code
        case S3Error():
            return errors.status_of(error), error.message or errors.CATALOGUE[error.code].message
        case Rejected():
            return HTTPStatus.CONFLICT, error.detail if " " in error.detail else str(error)  # a sentence, or a name
        case Unavailable():
            return HTTPStatus.SERVICE_UNAVAILABLE, str(error)
        case OutcomeUnknown():
            return HTTPStatus.SERVICE_UNAVAILABLE, "It is not known whether this took effect: load the page again."
        case KeyError():
            return HTTPStatus.BAD_REQUEST, f"The form lacks the field {error}."
        case ValueError():
            log.warning(
                "a page could not read its form", page=request.path, why=str(error)[: limits.audit_text_chars_max]
            )
            return HTTPStatus.BAD_REQUEST, "A field of the form says what it cannot say: load the page again."
    log.error("a page failed", page=request.path, exc_info=error)
    return HTTPStatus.INTERNAL_SERVER_ERROR, "An internal error: its details are in the log of the node."


@page("/settings", "POST", is_public=True)
async def choose(visit: Visit) -> Response:
    """Keep the language and the colours that someone chose."""
    response = visit.go(visit.given.get("page", ""))
    for name, cookie in (("language", _LANGUAGE), ("theme", _THEME)):
        if name in visit.given:
            visit.keep(response, cookie, visit.given[name][:8], _YEAR_SECONDS)
    return response
