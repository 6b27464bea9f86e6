"""MinIO's addresses for Prometheus, on the S3 port.        Floor: web. Called by: app.

Law: who may read them is decided before anything is counted: the token of our own metrics, a token of `mc admin
prometheus generate`, or everyone if the operator said so for this port. The text is written in a thread.
"""

import hmac
from collections.abc import Awaitable, Callable, Iterable
from contextlib import suppress
from http import HTTPStatus
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec
import trio
from quart import Blueprint, Response, request

from mys3d.errors import S3Error, Unavailable
from mys3d.minio.metrics import PAGES, TEXTS, Page, Value
from mys3d.runtime.software import import_library
from mys3d.web.metrics import refusal, text_of

if TYPE_CHECKING:
    from prometheus_client import Metric

MINIO_METRICS_PATHS: Final = frozenset(path.encode() for path in PAGES)

_IO: Final = Path("/proc/self/io")  # proc(5)
_OF_IO: Final = {
    "rchar": "minio_node_io_rchar_bytes",
    "wchar": "minio_node_io_wchar_bytes",
    "read_bytes": "minio_node_io_read_bytes",
    "write_bytes": "minio_node_io_write_bytes",
    "syscr": "minio_node_syscall_read_total",
    "syscw": "minio_node_syscall_write_total",
}
_OF_PROCESS: Final = {
    "process_cpu_seconds_total": "minio_node_process_cpu_total_seconds",
    "process_resident_memory_bytes": "minio_node_process_resident_memory_bytes",
    "process_start_time_seconds": "minio_node_process_starttime_seconds",
    "process_open_fds": "minio_node_file_descriptor_open_total",
    "process_max_fds": "minio_node_file_descriptor_limit_total",
}


class MinioScrape(msgspec.Struct, frozen=True):
    """Who may read the pages, and what makes them."""

    make: Callable[[str], Awaitable[Page]]  # by path; raises Unavailable
    verify: Callable[[str], Awaitable[object]]  # a token of `mc`; raises S3Error, Unavailable
    token: str | None = None  # of our own metrics; None: there is none
    is_open: bool = False


def minio_metrics_routes(scrape: MinioScrape) -> Blueprint:
    routes = Blueprint("minio_metrics", __name__)

    async def show() -> Response:
        try:
            if not scrape.is_open:
                await _admit(scrape, request.headers.get("Authorization", ""))
            text, content_type = await trio.to_thread.run_sync(write, await scrape.make(request.path))
        except S3Error as error:
            return refusal(HTTPStatus.FORBIDDEN, error.message or error.code)
        except Unavailable as error:
            return refusal(HTTPStatus.SERVICE_UNAVAILABLE, str(error))
        return Response(text, HTTPStatus.OK.value, {"cache-control": "no-store"}, content_type=content_type)

    for path in PAGES:
        routes.add_url_rule(path, path.replace("/", "-"), show)
    return routes


async def _admit(scrape: MinioScrape, authorization: str) -> None:
    """Raises S3Error, Unavailable."""
    kind, _, token = authorization.partition(" ")
    if kind != "Bearer" or not token:
        raise S3Error("AccessDenied", "These metrics need a bearer token: mc admin prometheus generate ALIAS")
    known = scrape.token
    if known is None or not hmac.compare_digest(token.encode("latin-1", "replace"), known.encode()):
        await scrape.verify(token)


def write(page: Page) -> tuple[bytes, str]:
    """Return the text of a page, and its content type. Raises Unavailable."""
    import_library("prometheus_client.core")
    return text_of(_families([*page.values, *(_of_this_process(page.server) if page.server else ())]))


def _of_this_process(server: str) -> Iterable[Value]:
    from prometheus_client import ProcessCollector

    for family in ProcessCollector(registry=None).collect():
        for sample in family.samples:
            if sample.name in _OF_PROCESS:
                yield _OF_PROCESS[sample.name], sample.value, {"server": server}
    with suppress(OSError):  # some containers hide it
        for line in _IO.read_text().splitlines():
            name, _, value = line.partition(": ")
            if name in _OF_IO:
                yield _OF_IO[name], float(value), {"server": server}


def _families(values: Iterable[Value]) -> list["Metric"]:
    """MinIO's names keep to no rule of Prometheus, so the library is told nothing that would change them."""
    from prometheus_client import Metric

    found: dict[str, Metric] = {}
    for name, value, labels in values:
        found.setdefault(name, Metric(name, TEXTS[name], "untyped")).add_sample(name, labels, value)
    return list(found.values())
