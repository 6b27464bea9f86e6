"""Separates the requests of IAM and STS from those of S3, and loads these APIs for the first one.

Invariant: a form that is posted to the root of the port, in the body or as a query, is for IAM or STS; everything else
is for S3, as if this were not here.
"""

from collections.abc import Awaitable

from mys3d.api.services import Services
from mys3d.errors import S3Error, Unavailable
from mys3d.iam import errors, wire
from mys3d.iam.actions import IAM
from mys3d.operations.dispatch import dispatch
from mys3d.runtime.software import installation
from mys3d.s3 import uri
from mys3d.s3.message import BodySource, Request, Response


def serve(services: Services, request: Request, body: BodySource) -> Awaitable[Response]:
    """Answer one request of any service. Never raises anything but cancellation, as `dispatch`."""
    if not is_query(request, services.domains):
        return dispatch(services, request, body)
    return _serve_action(services, request, body)


def is_query(request: Request, domains: tuple[str, ...]) -> bool:
    """True for a form that is posted to the root, and to no bucket. Some clients made for MinIO write it as a query."""
    if request.method != "POST" or request.raw_path != b"/":
        return False
    kind = (request.header(b"content-type") or "").partition(";")[0].strip().lower()
    is_form = b"&Action=" in b"&" + request.raw_query if request.raw_query else kind == wire.FORM_TYPE
    return is_form and not uri.bucket_of_host(request.header(b"host") or "", domains)


async def _serve_action(services: Services, request: Request, body: BodySource) -> Response:
    try:
        await installation().load("mys3d.iam.exchange")
    except Unavailable as error:
        return errors.response_of(S3Error("ServiceUnavailable", str(error)), IAM.namespace, request.id)
    from mys3d.iam.exchange import serve_action

    return await serve_action(services, request, body)
