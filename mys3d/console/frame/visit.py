"""The frame of all pages: the table of pages, who may see them, and how they are drawn.

    @page("/buckets")
    async def show_buckets(visit: Visit) -> Response:
        return visit.show("buckets.html", buckets=...)

    @page("/create-bucket", "POST")
    async def create_bucket(visit: Visit) -> Response:
        await visit.visitor.s3("PUT", visit.given["bucket"])
        return visit.go("buckets", visit.t("{bucket} was created.", bucket=visit.given["bucket"]))

Invariant: an address has one segment and links are relative, so that the console works under any path. Nothing changes
by GET. A change comes from a page of this origin, with the token of the session: a cookie counts on every port of a
host name, and other pages live there.
Source: OWASP, "Cross-Site Request Forgery Prevention"; CSP Level 3; RFC 6265, 8.5.
"""

import hmac
import os
import re
from collections.abc import Awaitable, Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from http import HTTPStatus
from typing import Final
from urllib.parse import quote, urlencode

from quart import Response, request
from werkzeug.datastructures import MultiDict
from werkzeug.exceptions import RequestEntityTooLarge

from mys3d import limits
from mys3d.console.frame import drawing, entry, messages
from mys3d.console.frame.forms import CONFIRMED, FieldError, Question, parse_size, parse_whole
from mys3d.console.frame.parts import Parts
from mys3d.console.frame.reach import Reach, reach_of
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.slices import in_slices, pause
from mys3d.console.frame.visitor import Visitor
from mys3d.console.frame.words import is_singular, language_of, translate
from mys3d.errors import Rejected, S3Error, message_of
from mys3d.messages import Message
from mys3d.ports import Event
from mys3d.registry import queries

TOKEN: Final = "console-token"  # the field or header that every change brings along
_ANSWER: Final = "console-answer"  # see forms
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
    is_form: bool = False  # forms.js sends a form, and stays on its page
    address: str = ""  # the name of this page with its query
    cookies: Mapping[str, str] = field(default_factory=dict)
    _reach: Reach | None = None  # None: not needed yet

    @property
    def visitor(self) -> Visitor:
        assert self.who is not None, "only a public page has no visitor"
        return self.who

    @property
    def reach(self) -> Reach:
        if self._reach is None:
            self._reach = reach_of(self.parts, self.host, self.cookies)
        return self._reach

    @property
    def s3_origin(self) -> str:
        """Where the reader's S3 clients reach the S3 port, as far as it is known."""
        return self.reach.origin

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

    @property
    def upload_refusals(self) -> dict[str, str]:
        return messages.upload_refusals(self.language)

    def listed(self, name: str) -> list[str]:
        """All values of a field."""
        return self._listed(name)

    def t(self, text: str, **values: object) -> str:
        """A text in the language of the reader."""
        return translate(self.language, text, values)

    def say(self, message: Message) -> str:
        """A record of a lower layer in the language of the reader."""
        return drawing.say(self.language, message)

    def tn(self, count: int, one: str, many: str, **values: object) -> str:
        """The singular or the plural of a text. `{count}` in it becomes the number."""
        text = one if is_singular(self.language, count) else many
        return self.t(text, count=drawing.count(count, self.language), **values)

    def amount(self, count: int, bytes_count: int) -> str:
        """Such as `1,204 objects (3.1 GB)`, for the effect of a change."""
        size = drawing.size(bytes_count, self.language)
        return self.tn(count, "{count} object ({size})", "{count} objects ({size})", size=size)

    def show(self, template: str, code: int = 200, **values: object) -> Response:
        """Draw a page, or a piece of one."""
        return self._html("".join(drawing.draw(template, self, values)), code)

    async def show_list(self, template: str, **values: object) -> Response:
        """The same for a page with many keys, which takes long to draw."""
        pieces = [each.encode() async for each in in_slices(drawing.draw(template, self, values))]
        return self._html(b"".join(pieces), 200)

    def _html(self, text: str | bytes, code: int) -> Response:
        response = Response(text, code, content_type="text/html; charset=utf-8")
        response.headers[_ANSWER] = "content"
        if self.said and not self.is_part:
            self.forget(response, _SAID)
        return response

    def go(self, page: str, said: str = "", **query: str) -> Response:
        """Send the browser to another page, which then shows what is `said`."""
        address = f"{inner(page)}?{urlencode(query)}" if query else inner(page)
        by_script = self.is_part or self.is_form
        response = Response(b"", HTTPStatus.OK if by_script else HTTPStatus.SEE_OTHER)
        response.headers["hx-redirect" if by_script else "location"] = address
        if said:
            self.keep(response, _SAID, urlencode({"": said[:_SAID_CHARS_MAX]})[1:], 60)
        return response

    def keep(self, response: Response, name: str, value: str, seconds: int, *, same_site: str = "Strict") -> None:
        """Set a cookie that no script reads. A proxy may speak https for this node.

        Without a path, a cookie counts for the folder of its page, so it is not sent to what else a proxy serves.
        """
        is_secure = self.is_secure or self.parts.origin == f"https://{self.host}"
        response.set_cookie(
            name, value, max_age=seconds, path=None, httponly=True, samesite=same_site, secure=is_secure
        )

    def forget(self, response: Response, name: str) -> None:
        """Delete a cookie of `keep`, also one that a node of an earlier release has set for all paths."""
        for path in (None, "/"):
            response.delete_cookie(name, path=path)

    def explain(self, error: Exception) -> tuple[int, str]:
        """The HTTP status of an error, and a sentence about it in the language of the reader."""
        return messages.explain(error, self.language, self.page)

    def refused(self, error: Exception) -> Response:
        """Say what went wrong, and what to do."""
        status, message = self.explain(error)
        cause = error.__cause__ if isinstance(error, FieldError) else error
        request_id = cause.request if isinstance(cause, Refusal) and cause.code == "AccessDenied" else ""
        response = self.show("refused.html", status, message=message, request_id=request_id)
        response.headers[_ANSWER] = "error"
        if isinstance(error, FieldError):
            response.headers["console-field"], response.headers["console-index"] = quote(error.field), str(error.index)
        elif concerned := message_of(error).field:
            response.headers["console-field"], response.headers["console-index"] = quote(concerned), "0"
        if self.is_part:
            response.headers["hx-retarget"], response.headers["hx-reswap"] = "#notice", "innerHTML"
        return response

    @contextmanager
    def field(self, name: str, index: int = 0) -> Iterator[None]:
        """Show a refusal by S3 or by an admin call next to this field, unless it is about another one of the form."""
        try:
            yield
        except (S3Error, Rejected) as error:
            status, message = self.explain(error)
            concerned = message_of(error).field
            if concerned and concerned != name and concerned in self.given:
                name, index = concerned, 0
            raise FieldError(name, message, index, status) from error

    def size_in(self, name: str) -> int | None:
        """The bytes that a field such as `1,5 GB` means. None: it is empty. Raises FieldError."""
        text = self.given.get(name, "").strip()
        try:
            return parse_size(text) if text else None
        except ValueError as error:
            raise FieldError(name, self.t("Enter a size above 0 with its unit, such as 500 MB or 1.5 TB.")) from error

    def whole_in(self, name: str, least: int, most: int) -> int | None:
        """The whole number in a field. None: it is empty. Raises FieldError."""
        text = self.given.get(name, "").strip()
        if not text:
            return None
        with suppress(ValueError):
            if least <= (number := parse_whole(text)) <= most:
                return number
        bounds = {"least": drawing.count(least, self.language), "most": drawing.count(most, self.language)}
        raise FieldError(name, self.t("Enter a whole number from {least} to {most}.", **bounds))

    def is_confirmed(self, name: str = "") -> bool:
        """Whether the form comes with the answer to `confirm`. Use it to skip the work of counting the effects."""
        return self.given.get(CONFIRMED, "").strip() == (name or "yes")

    def confirm(self, title: str, *effects: str, button: str, name: str = "", is_dangerous: bool = True) -> None:
        """Return if the reader has confirmed this form. Otherwise raise Question, which shows the effects and asks.

        `name`: what the reader has to type, for the changes that cost the most.
        """
        if not self.is_confirmed(name):
            raise Question(title, effects, button, name, is_dangerous)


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


async def respond(parts: Parts, path: str) -> Response:
    """Answer the current request with the page at `path`."""
    found = PAGES.get(("POST" if _is_change() else "GET", path), Page(_nothing_there, is_public=True))
    visit = await _visit(parts)
    try:
        response = await _answer(visit, found)
    except Question as question:
        response = visit.show("question.html", question=question)
        response.headers[_ANSWER] = "question"
    except Exception as error:  # noqa: BLE001 (a page never takes the node down)
        response = visit.refused(error)
    response.headers.extend(drawing.headers_for(visit))
    return response


async def _nothing_there(visit: Visit) -> Response:
    raise FieldError("", visit.t("There is no such page."), status=HTTPStatus.NOT_FOUND)


async def _answer(visit: Visit, found: Page) -> Response:
    if _is_change():
        _check_origin(visit)
    if found.is_public:
        return await found.run(visit)
    if visit.who is None:
        if _is_change() or visit.is_part or not visit.page:
            return visit.go("sign-in")
        return visit.go("sign-in", to=visit.address)
    if _is_change():
        token = request.headers.get(TOKEN) or visit.given.get(TOKEN, "")
        if not hmac.compare_digest(token.encode(), visit.form_token.encode()):
            note_refusal(visit, Message("pages.form-without-token"))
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
    name, query = request.path.lstrip("/"), request.query_string.decode(errors="replace")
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
        name,
        request.headers.get("console-form") == "true",
        f"{name}?{query}" if query else name,
        cookies,
    )
    ticket = cookies.get(visit.cookie)
    if ticket:
        visit.who = await entry.confirmed_visitor(parts, ticket, remote, request.scheme)
    return visit


def _check_origin(visit: Visit) -> None:
    """Raises S3Error AccessDenied when the page that sends a form is not of this console."""
    origin = request.headers.get("origin", "")
    own = {f"{visit.scheme}://{visit.host}", visit.parts.origin}
    site = request.headers.get("sec-fetch-site")  # browsers send it to https and localhost only
    # Behind a proxy that changes the Host header, the origin is not known. But a page of another origin can add these
    # headers only after a CORS preflight, which this port never grants.
    has_own_header = "console-form" in request.headers or TOKEN in request.headers
    if (origin and origin in own) or site == "same-origin" or (site is None and has_own_header):
        return
    note_refusal(visit, Message("pages.foreign-form" if origin else "pages.form-without-origin", origin=origin or ""))
    raise S3Error(
        "AccessDenied",
        visit.t(
            "This form comes from {origin}, and the console is {own}. Behind a proxy, set admin.endpoint.",
            origin=origin or "?",
            own=f"{visit.scheme}://{visit.host}",
        ),
    )


def note_refusal(visit: Visit, why: Message | str) -> None:
    """Tell the audit log of a request that another page may have sent in the name of the visitor."""
    text = str(why)[: limits.audit_text_chars_max]
    event = Event(os.urandom(8).hex().upper(), request.method, visit.remote, visit.page[:80], status=403, message=text)
    if visit.who is not None:
        event.caller = visit.who.principal
    visit.parts.services.ports.audit.note(event)


@page("/settings", "POST", is_public=True)
async def choose(visit: Visit) -> Response:
    """Keep the language and the colours that someone chose."""
    response = visit.go(visit.given.get("page", ""))
    for name, cookie in (("language", _LANGUAGE), ("theme", _THEME)):
        if name in visit.given:
            visit.keep(response, cookie, visit.given[name][:8], _YEAR_SECONDS)
    return response
