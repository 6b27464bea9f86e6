"""The page that shows the manual.

It needs no sign-in: the manual is the same everywhere, and someone who cannot sign in needs it too.
Invariant: each page is rendered once, in a thread, so requests cannot make the node repeat that work.
Source: docs/decisions/0114-the-console-serves-the-manual.md.
"""

from http import HTTPStatus
from typing import Final

from quart import Response

from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.help.rendering import Article, render
from mys3d.filesystem import manual
from mys3d.runtime.threads import in_turn

_FOR_DEVELOPERS: Final = "\n## Develop\n"  # the last section of the index, whose pages are not installed
_FILES: Final = {name: path.read_bytes() for name, path in manual.pages().items()}  # before an upgrade replaces them
_rendered: Final[dict[str, Article]] = {}


@page("/help", is_public=True)
async def show_help(visit: Visit) -> Response:
    name = visit.given.get("page") or manual.INDEX
    if name not in manual.pages():
        raise FieldError("", visit.t("There is no such page."), status=HTTPStatus.NOT_FOUND)
    shown = _rendered.get(name) or await in_turn(lambda: article(name))
    return visit.show("help.html", article=shown, is_index=name == manual.INDEX)


def article(name: str) -> Article:
    """One of `manual.pages()`."""
    if name not in _rendered:
        text = _FILES[name].decode()
        if name == manual.INDEX:
            text = text.partition(_FOR_DEVELOPERS)[0]
        _rendered[name] = render(name, text, manual.pages())
    return _rendered[name]
