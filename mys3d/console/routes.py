"""The routes of the console, which import its pages when the first one is asked for.

There are three rules and not one for each page: Werkzeug takes over a millisecond to compile a rule.
"""

from functools import cache
from importlib import import_module

import trio
from quart import Blueprint, Response

from mys3d.console.frame.parts import Parts


def console_routes(parts: Parts) -> Blueprint:
    """Every page of the table, and the files that pages use."""
    routes = Blueprint("console", __name__)

    @routes.get("/static/<name>")
    async def static(name: str) -> Response:
        await _load_pages()
        from mys3d.console.frame.drawing import static_file

        return static_file(name)

    @routes.get("/")
    @routes.route("/<path:name>", methods=["GET", "POST"])
    async def page(name: str = "") -> Response:
        await _load_pages()
        from mys3d.console.frame.visit import respond

        return await respond(parts, f"/{name}")

    return routes


async def _load_pages() -> None:
    """In a thread: unless the node has imported them at its start, this takes a tenth of a second."""
    if not _import_pages.cache_info().currsize:
        await trio.to_thread.run_sync(_import_pages)


@cache
def _import_pages() -> None:
    import_module("mys3d.console.pages")
