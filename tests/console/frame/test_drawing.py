"""Sizes, and the files beside the pages."""

import hashlib
import re
from pathlib import Path
from typing import Any

import pytest

from mys3d.console.frame import drawing
from mys3d.messages import Message, verbatim

STATIC = Path(drawing.__file__).parents[1] / "static"

# Of the packages htmx.org 4.0.1 and uplot 1.6.32 in the npm registry.
VENDORED = {
    "htmx.min.js": "a0abb04f2f45a1f89d1d4844023245537e5e6014c87b144553e0607b4cc32130",
    "uPlot.iife.min.js": "19c8d4c6ad88929a79f4ae49d6f7161566dfd0ba3d15cc495e974f787eb78f1f",
    "uPlot.min.css": "df630c6a8d6f8eeaff264b50f73ce5b114f646ffd9a0bb74f049b0a00135fa04",
}


@pytest.mark.parametrize(
    ("count", "english", "french"),
    [
        (0, "0 bytes", "0 octets"),
        (999, "999 bytes", "999 octets"),
        (1500, "1.5 KB", "1,5 Ko"),
        (999_999, "1.0 MB", "1,0 Mo"),
        (123_456_789, "123 MB", "123 Mo"),
        (10**19, "10000 PB", "10000 Po"),
    ],
)
def test_a_size_has_its_unit(count: int, english: str, french: str) -> None:
    assert drawing.size(count) == english
    assert drawing.size(count, "fr") == french


def test_the_files_of_others_are_as_they_published_them() -> None:
    found = {name: hashlib.sha256((STATIC / name).read_bytes()).hexdigest() for name in VENDORED}
    assert found == VENDORED
    assert {path.stem for path in STATIC.glob("*.LICENSE")} == {"htmx", "uPlot", "lucide", "inter"}


async def test_a_file_changes_its_address_with_its_content(stranger: Any) -> None:
    address = drawing.asset("console.css")
    answer = await stranger.get(address)
    assert answer.status == 200
    assert "immutable" in answer.headers["cache-control"]
    assert (await stranger.get("static/../drawing.py")).status == 404
    assert (await stranger.get("static/nothing.js")).status == 404


@pytest.mark.parametrize(
    ("address", "expected"),
    [
        ("http://127.0.0.1:9000", True),
        ("http://localhost:9000", True),
        ("[::1]:9002", True),
        ("10.0.0.7:9002", False),
        ("https://s3.home.test", False),
        ("", False),
    ],
)
def test_an_address_that_no_other_machine_can_use_is_known(address: str, expected: bool) -> None:
    assert drawing.is_of_this_machine(address) is expected


async def test_what_is_typed_in_a_terminal_looks_so_and_stays_text(stranger: Any) -> None:
    assert "<code>mys3d console</code>" in (await stranger.get("sign-in")).html
    typed = drawing._templates().filters["typed"]
    assert typed("`<b>` & `x`") == "<code>&lt;b&gt;</code> &amp; <code>x</code>"


def test_every_icon_is_used_and_every_icon_of_a_stylesheet_exists() -> None:
    here = STATIC.parent
    files = [path for kind in ("*.py", "templates/*", "static/*.css", "static/*.js") for path in here.glob(kind)]
    source = "".join(path.read_text("utf-8") for path in files if ".min." not in path.name)
    icons = {path.stem for path in (here / "icons").iterdir()}
    styled = set(re.findall(r"\bicon-([a-z][a-z0-9-]*)", source))
    assert styled - icons == set()
    assert icons - styled - set(re.findall(r"""(?=["']([a-z0-9-]+)["'])""", source)) == set()


async def test_icons_come_in_one_stylesheet(stranger: Any) -> None:
    styles = (await stranger.get(drawing.asset("icons.css"))).html
    assert '--icon-menu: url("data:image/svg+xml,<svg' in styles
    assert 'class="icon icon-menu" aria-hidden="true"' in drawing.icon("menu")


@pytest.mark.parametrize(
    ("language", "message", "ending"),
    [
        ("en", Message("import_source.endless-buckets"), "Name the buckets with “Buckets”."),
        ("fr", Message("import_source.endless-buckets"), "dans « Buckets »."),
        ("en", verbatim("run `mys3d import --bucket a` for a--bucket"), "Run `mys3d import --bucket a` for a--bucket."),
    ],
)
def test_a_flag_becomes_the_label_of_its_field_except_in_a_command(
    language: str, message: Message, ending: str
) -> None:
    assert drawing.as_sentence(drawing.say(language, message)).endswith(ending)


def test_no_text_makes_no_sentence() -> None:
    assert drawing.as_sentence("") == ""
