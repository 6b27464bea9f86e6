"""Responses to requests that are not processed: malformed ones, and those above the limits.        Floor: web.

Called by: connection, s3_front.

Law: the response is an S3 error document; after a malformed head the connection is closed.
"""

from http import HTTPStatus
from typing import Final

from mys3d.errors import S3Error
from mys3d.s3 import errors
from mys3d.s3.message import BodySource, Request, Response
from mys3d.web.answer import date_line
from mys3d.web.head import BadHead

_LATER: Final = "1"  # seconds, of Retry-After


def slow_down(request: Request, why: str, code: str = "SlowDown") -> Response:
    """Return the answer to a request that cannot be served now: nothing was done, and a retry is safe."""
    shown = S3Error(code, why)
    headers = [(b"retry-after", _LATER.encode()), (b"x-amz-request-id", request.id.encode()), (b"server", b"mys3d")]
    if request.method == "HEAD":  # RFC 9110, 9.3.2: no content, whatever the status
        return Response(errors.status_of(shown), headers)
    headers.append((b"content-type", b"application/xml"))
    body = errors.render(shown, request.raw_path.decode("latin-1"), request.id, "")
    return Response(errors.status_of(shown), headers, body)


async def refuse_while_starting(request: Request, _: BodySource) -> Response:
    return slow_down(request, "This node is starting. Try again later.", "ServiceUnavailable")


def refusal(error: BadHead, request_id: str) -> bytes:
    """Return a whole response."""
    shown = S3Error(error.code, error.message)
    status = HTTPStatus(errors.status_of(shown))
    body = errors.render(shown, "/", request_id, "")
    later = f"Retry-After: {_LATER}\r\n" if status is HTTPStatus.SERVICE_UNAVAILABLE else ""
    fields = (
        f"Content-Type: application/xml\r\nContent-Length: {len(body)}\r\nx-amz-request-id: {request_id}\r\n"
        f"{later}Server: mys3d\r\nConnection: close\r\n\r\n"
    )
    return f"HTTP/1.1 {status.value} {status.phrase}\r\n".encode() + date_line.get() + b"\r\n" + fields.encode() + body
