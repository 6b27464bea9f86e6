"""The routes of the console, which load its pages when the first one is asked for.

There are three rules and not one for each page: Werkzeug takes over a millisecond to compile a rule.
"""

from http import HTTPStatus

from quart import Blueprint, Response

from mys3d.console.frame.parts import Parts
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.registry import queries
from mys3d.runtime.software import installation
from mys3d.web.metrics import refusal


def console_routes(parts: Parts) -> Blueprint:
    """Every page of the table, and the files that pages use."""
    routes = Blueprint("console", __name__)

    @routes.before_request
    async def load_pages() -> Response | None:
        if parts.is_minio_browser_off and queries.settings(parts.services.ports.registry.view()).has_minio_access:
            return refusal(HTTPStatus.FORBIDDEN, str(Message("minio_access.console-off")))
        try:
            await installation().load("mys3d.console.pages")
        except Unavailable as error:
            return refusal(HTTPStatus.SERVICE_UNAVAILABLE, str(error))
        return None

    @routes.get("/static/<name>")
    async def static(name: str) -> Response:
        from mys3d.console.frame.drawing import static_file

        return static_file(name)

    @routes.get("/")
    @routes.route("/<path:name>", methods=["GET", "POST"])
    async def page(name: str = "") -> Response:
        from mys3d.console.frame.visit import respond

        return await respond(parts, f"/{name}")

    return routes
