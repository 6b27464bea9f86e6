"""What the APIs on the S3 port have in common: headers, errors, logs.

Invariant: every request is answered. An internal error becomes 500 with the request id, and is logged.
"""

from abc import abstractmethod
from typing import Final

import structlog

from mys3d import limits
from mys3d.api.pipeline import Exchange
from mys3d.api.services import Services
from mys3d.engine.budget import Reservation
from mys3d.errors import Damaged, OutcomeUnknown, S3Error, Unavailable, WritesPaused, message_of, own_message_of
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketName
from mys3d.operations import access_logging, cors
from mys3d.ports import SPENT, Event
from mys3d.registry import queries
from mys3d.registry.codec import RowDamaged
from mys3d.runtime.meters import Counter
from mys3d.s3.errors import own_message
from mys3d.s3.message import BodySource, Request, Response

ERRORS: Final = Counter("mys3d_s3_errors_total", "S3 error responses, by error code.", "code")

log = structlog.get_logger("mys3d.s3")


class HttpExchange(Exchange[Response]):
    """One request to the S3 port."""

    services: Services
    held: Reservation | None = None  # memory for its document, given back when it is answered

    def __init__(self, services: Services, request: Request, body: BodySource) -> None:
        self.services, self.request, self.body = services, request, body
        self.event = SPENT.get().event = Event(request.id, request.method, request.remote, "none")

    @abstractmethod
    def translate(self, error: Exception) -> S3Error:
        """Return an error in the codes of this API; `failure_of` has those that all share."""

    @abstractmethod
    def render(self, error: S3Error) -> Response:
        """Write what `translate` has returned."""

    def refuse(self, error: Exception) -> Response:
        services, event = self.services, self.event
        if isinstance(error, RowDamaged):
            error = services.ports.registry.report_corruption(error)
        refusal = self.translate(error)
        mismatch = services.mismatches.explain(self.request, error, services.ports.clock.now())
        event.code, event.message = refusal.code, mismatch or refusal.message or event.message
        if isinstance(error, S3Error):
            event.claimed_key = error.fields.get("AWSAccessKeyId", "")[: limits.audit_text_chars_max]
        ERRORS.add(1, refusal.code)
        response = self.render(refusal)
        response.refusal = own_message(refusal)
        return response

    def finish(self, answer: Response | None) -> None:
        services, request, event = self.services, self.request, self.event
        if self.held is not None:
            self.held.give_back()
        if answer is None:
            services.ports.audit.note(event)
            return
        origin = request.header(b"origin")
        if origin is not None and request.method != "OPTIONS":
            answer.headers += cors.answered(services, request, origin)
        if event.is_charged and answer.status < 400:
            answer.headers.append((b"x-amz-request-charged", b"requester"))
        answer.headers += (
            (b"x-amz-request-id", request.id.encode()),
            (b"x-amz-id-2", services.host_id.encode()),
            (b"server", b"mys3d"),
        )
        answer.operation = event.operation
        event.status, event.headers = answer.status, answer.headers
        services.ports.audit.note(event)
        bucket = event.bucket_row or self._bucket_of_refusal()
        if bucket is not None:
            answer.bucket_id = bucket.id
            if bucket.heeded:
                access_logging.watch(services, request, event, bucket, answer)

    def _bucket_of_refusal(self) -> Bucket | None:
        """A request that was refused before its bucket was looked up is logged and counted too. Never raises."""
        event, registry = self.event, self.services.ports.registry
        if not event.bucket or event.code in ("", "NoSuchBucket"):
            return None
        try:
            return queries.bucket(registry.view(), BucketName(event.bucket))
        except Unavailable:  # there are no rows to ask: the answer says so
            return None
        except RowDamaged as error:
            registry.report_corruption(error)
            return None


# This node may be cut off, and a load balancer chooses a node for each connection. Under load that would not help.
_CLOSE: Final = ("connection", "close")
_OVERLOAD: Final = ("engine.buffers-busy", "requests.cpu-busy", "requests.worker-busy")


def failure_of(request: Request, error: Exception) -> S3Error:
    """Log an error that is not the caller's, and return what the caller is told."""
    match error:
        case WritesPaused():
            log.warning("unavailable", request=request.id, why=str(error))
            return S3Error("SlowDown", Message("s3.writes-paused", cause=message_of(error)))
        case Unavailable():
            log.warning("unavailable", request=request.id, why=str(error))
            refusal = S3Error("SlowDown", Message("s3.unavailable"))
            return refusal if own_message_of(error).is_a(*_OVERLOAD) else refusal.with_headers(_CLOSE)
        case OutcomeUnknown():
            log.warning("outcome unknown", request=request.id, operation=error.operation_id.hex())
            return S3Error("ServiceUnavailable", Message("s3.unknown-outcome")).with_headers(_CLOSE)
        case Damaged():
            log.error("damaged", request=request.id, why=str(error))
            return S3Error("ServiceUnavailable", Message("s3.unreadable"))
        case _:
            log.error("internal error", request=request.id, method=request.method, exc_info=error)
            return S3Error("InternalError")
