"""Drawing pages: templates, the files beside them, and headers.

Invariant: whatever a user wrote is text. No page runs a script that is not a file of this package, and none is loaded
from elsewhere; only the S3 port may be asked for more.
"""

import hashlib
import re
import secrets
from collections.abc import Iterator, Mapping
from functools import cache, partial
from pathlib import Path
from typing import Any, Final, Protocol
from urllib.parse import quote, unquote, urlencode, urlsplit

import segno
from jinja2 import DictLoader, Environment, StrictUndefined
from markupsafe import Markup, escape
from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.console.frame import words
from mys3d.console.frame.forms import exact_size
from mys3d.console.frame.help_topics import TOPICS, help_address
from mys3d.console.frame.reach import Reach
from mys3d.messages import Message, units
from mys3d.messages.records import Style
from mys3d.model.admin_calls import is_loopback

_HERE: Final = Path(__file__).parents[1]
# All files are read with the code, because an upgrade may replace them under a running node.
_TEMPLATES: Final = {
    path.relative_to(_HERE / "templates").as_posix(): path.read_text("utf-8")
    for path in (_HERE / "templates").rglob("*.html")
}
_ICONS: Final = {path.stem: path.read_text("utf-8") for path in sorted((_HERE / "icons").glob("*.svg"))}
_STATIC: Final = {path.name: path.read_bytes() for path in (_HERE / "static").iterdir()}
_KINDS: Final = {
    ".js": "text/javascript; charset=utf-8",
    ".css": "text/css; charset=utf-8",
    ".svg": "image/svg+xml",
    ".woff2": "font/woff2",
    ".LICENSE": "text/plain; charset=utf-8",
}
# What people type in a terminal, in escaped text. An argument of a command may have a backtick between its quotes.
_TYPED: Final = re.compile(r"`(mys3d (?:&#34;&#39;&#34;|&#39;.*?&#39;|[^`])*+|[^`]*)`")
_UNITS: Final = ("bytes", "KB", "MB", "GB", "TB", "PB")
_UNITS_FRENCH: Final = ("octets", "Ko", "Mo", "Go", "To", "Po")


class Drawn(Protocol):
    """What drawing needs to know of a visit."""

    @property
    def language(self) -> str: ...

    @property
    def reach(self) -> Reach: ...

    def t(self, text: str, **values: object) -> str: ...

    def tn(self, count: int, one: str, many: str, **values: object) -> str: ...


@cache
def _templates() -> Environment:
    found = Environment(
        loader=DictLoader(_TEMPLATES),
        autoescape=True,
        undefined=StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        auto_reload=False,
    )
    found.filters["sentence"] = as_sentence
    found.filters["typed"] = lambda text: Markup(_TYPED.sub(r"<code>\1</code>", str(escape(text))))
    found.filters["query"] = lambda fields: urlencode({name: text for name, text in fields.items() if text})
    found.tests["of_this_machine"] = is_of_this_machine
    found.globals.update(asset=asset, calls=calls, help_address=help_address, languages=words.NAMES, limits=limits)
    found.globals.update(icon=icon, exact_size=exact_size, new_id=lambda: f"e{secrets.token_hex(5)}")
    return found


def draw(template: str, visit: Drawn, values: Mapping[str, Any]) -> Iterator[str]:
    """The text of a page, or of a part of one, piece by piece."""
    found = _templates().get_template(template)
    formats = {"size": partial(size, language=visit.language), "number": partial(count, language=visit.language)}
    texts = {"say": partial(say, visit.language), "t": visit.t, "tn": visit.tn}
    return found.generate(values, visit=visit, help_topic=TOPICS.get(template, ""), **texts, **formats)


def say(language: str, message: Message) -> str:
    """The sentence of a record in the console. Commands stand in backticks."""
    return message.render(_style(language))


def as_sentence(text: str) -> str:
    """Give a clause a capital letter and a full stop."""
    return text[:1].upper() + text[1:] + ("" if not text or text.endswith((".", "?")) else ".")


@cache
def _style(language: str) -> Style:
    is_french = language == words.FRENCH
    return Style(
        lambda entry: (is_french and entry.fr) or entry.console or entry.line,
        partial(size, language=language),
        partial(count, language=language),
        lambda seconds: units.span(seconds).replace("d", "j") if is_french else units.span(seconds),
        lambda number: words.is_singular(language, int(number)),
        _french_amount if is_french else str,
    )


def _french_amount(text: str) -> str:
    number, _, unit = text.partition(" ")
    french = {"B": "o", "d": "j", **dict(zip(_UNITS, _UNITS_FRENCH, strict=True))}.get(unit)
    return text if french is None else f"{number.replace('.', ',')} {french}"


def count(number: int, language: str = words.ENGLISH) -> str:
    """A whole number with its thousands separated."""
    return f"{number:,}".replace(",", "\N{NARROW NO-BREAK SPACE}") if language == words.FRENCH else f"{number:,}"


@cache
def icon(name: str) -> Markup:
    """One of the files in `icons`, in the colour and the size of the text around it."""
    assert name in _ICONS, f"unknown icon: {name}"
    return Markup('<span class="icon icon-{}" aria-hidden="true"></span>').format(name)


def _icon_styles() -> bytes:
    """A stylesheet with each icon as a custom property and a class, so that a long list does not repeat its paths."""
    rules = []
    for name, text in _ICONS.items():
        picture = quote(" ".join(text.rpartition("-->")[2].split()), safe=" =:/<>")
        rules.append(f':root {{ --icon-{name}: url("data:image/svg+xml,{picture}"); }}')
        rules.append(f".icon-{name} {{ --icon: var(--icon-{name}); }}")
    return "\n".join(["/* Lucide, under the licence in lucide.LICENSE */", *rules]).encode()


def size(count: float, language: str = words.ENGLISH) -> str:
    """A number of bytes, in words."""
    units = _UNITS_FRENCH if language == words.FRENCH else _UNITS
    if count == 1:
        return f"1 {units[0].removesuffix('s')}"
    place = 0
    while count >= 999.5 and place < len(units) - 1:
        count, place = count / 1000, place + 1
    number = f"{count:.0f}" if place == 0 or count >= 99.95 else f"{count:.1f}"
    return f"{number.replace('.', ',') if language == words.FRENCH else number} {units[place]}"


@cache
def _files() -> dict[str, tuple[bytes, str, str]]:
    """The files beside the pages: content, kind and digest by name."""
    files = _STATIC | {"icons.css": _icon_styles()}
    return {
        name: (data, _KINDS[Path(name).suffix], hashlib.sha256(data).hexdigest()[:12]) for name, data in files.items()
    }


def asset(name: str) -> str:
    """The address of a file. It changes with its content, so browsers may keep it."""
    return f"static/{name}?v={_files()[name][2]}"


def static_file(name: str) -> Response:
    """A file of this package."""
    if name not in _files():
        return Response("there is no such file\n", 404, content_type="text/plain; charset=utf-8")
    data, kind, _ = _files()[name]
    headers = {"cache-control": "public, max-age=31536000, immutable", "x-content-type-options": "nosniff"}
    return Response(data, 200, headers, content_type=kind)


def headers_for(visit: Drawn) -> dict[str, str]:
    """What keeps a page to itself."""
    reach = visit.reach
    s3 = reach.configured
    policy = (
        "default-src 'none'; script-src 'self'; style-src 'self'; font-src 'self'; form-action 'self'; "
        f"base-uri 'none'; frame-ancestors 'none'; connect-src 'self' {f'{s3} {reach.mapped}'.strip()}; "
        f"img-src 'self' data: {s3}; media-src 'self' {s3}; frame-src 'self' {s3}"
    )
    return {
        "content-security-policy": policy,
        "cache-control": "no-store",
        "referrer-policy": "same-origin",
        "x-content-type-options": "nosniff",
        "cross-origin-opener-policy": "same-origin",
    }


def is_of_this_machine(address: str) -> bool:
    """True when no other machine can use an address: of a page, or of a node in a token."""
    host = urlsplit(address if "://" in address else f"//{address}").hostname or ""
    return host == "localhost" or is_loopback(host)


def unquoted(text: str) -> str:
    return unquote(text.replace("+", " "))


def picture_of(text: str) -> str:
    """A QR code of a text, as the address of an image."""
    return str(segno.make(text, error="l").svg_data_uri(border=3, dark="#000", light="#fff", scale=4))
