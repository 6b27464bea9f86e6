"""Separates the calls of MinIO's admin API from the requests of S3, and loads that API for the first one.

Invariant: only the addresses of known calls are taken from a bucket called `minio`, and what is signed for no region,
as MinIO's own clients do and S3 never does.
"""

import re
from collections.abc import Awaitable, Callable
from typing import Final

from mys3d.admin.services import Services as Parts
from mys3d.api import pipeline
from mys3d.api.services import Services
from mys3d.errors import S3Error, Unavailable
from mys3d.minio import errors
from mys3d.minio.calls import TABLE
from mys3d.runtime.software import installation
from mys3d.s3 import uri
from mys3d.s3.message import BodySource, Request, Response

_CALLS: Final = re.compile(r"/minio/(?:admin/v[34]/|(kms/)v1/)(.+)")  # v4 has the calls of v3
_PREFIXES: Final = (b"/minio/admin/", b"/minio/kms/")
_NO_REGION: Final = "//s3/aws4_request"

Serve = Callable[[Request, BodySource], Awaitable[Response]]


def serve(services: Services, parts: Parts, others: Serve, request: Request, body: BodySource) -> Awaitable[Response]:
    """Answer one request; `others` answers what is not MinIO's. Never raises anything but cancellation."""
    if not request.raw_path.startswith(_PREFIXES):
        return others(request, body)
    return _serve_below_prefix(services, parts, others, request, body)


async def _serve_below_prefix(
    services: Services, parts: Parts, others: Serve, request: Request, body: BodySource
) -> Response:
    address = _CALLS.fullmatch(request.raw_path.decode("latin-1"))
    has_no_region = _NO_REGION in (request.header(b"authorization") or "")
    if not (address or has_no_region) or uri.bucket_of_host(request.header(b"host") or "", services.domains):
        return await others(request, body)
    try:
        await installation().load("mys3d.minio.exchange")  # which fills the table
    except Unavailable as error:
        return errors.response_of(S3Error("ServiceUnavailable", str(error)), request)
    from mys3d.minio.exchange import AdminCall

    row = None if address is None else TABLE.get((request.method, (address[1] or "") + address[2]))
    if row is None and not has_no_region:
        return await others(request, body)
    return await pipeline.serve(AdminCall(services, parts, row, request, body))
