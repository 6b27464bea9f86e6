"""Turn an error into a sentence for the reader of a page.

Invariant: no sentence contains an S3 error code, a complaint about XML or the text of an unexpected exception.
"""

from http import HTTPStatus
from typing import Final

import structlog

from mys3d import limits
from mys3d.console.frame import drawing
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.replies import Refusal
from mys3d.errors import NO_MAJORITY, OutcomeUnknown, Rejected, S3Error, Unavailable, message_of
from mys3d.messages import Message, verbatim
from mys3d.messages.catalogue import entry_of
from mys3d.s3 import errors

log = structlog.get_logger("mys3d.console")

# They replace the standard messages of S3, which are written for programmers.
_BY_CODE: Final = {
    "AccessControlListNotSupported": "pages.access-control-list-not-supported",
    "AccessDenied": "pages.access-denied",
    "BadRequest": "pages.invalid",
    "BucketAlreadyExists": "pages.bucket-already-exists",
    "BucketAlreadyOwnedByYou": "pages.bucket-already-exists",
    "BucketNotEmpty": "pages.bucket-not-empty",
    "ConditionalRequestConflict": "pages.changed",
    "EntityTooLarge": "pages.entity-too-large",
    "ExpiredToken": "pages.expired-token",
    "InternalError": "pages.internal-error",
    "InvalidArgument": "pages.invalid",
    "InvalidBucketAclWithObjectOwnership": "pages.invalid-bucket-acl-with-object-ownership",
    "InvalidBucketName": "pages.invalid-bucket-name",
    "InvalidBucketState": "pages.invalid-bucket-state",
    "InvalidRequest": "pages.invalid",
    "InvalidRetentionPeriod": "pages.invalid-retention-period",
    "InvalidS3DestinationBucket": "pages.invalid",
    "InvalidTag": "pages.invalid-tag",
    "InvalidTargetBucketForLogging": "pages.invalid-target-bucket-for-logging",
    "KMS.NotFoundException": "pages.invalid",
    "KeyTooLongError": "pages.key-too-long-error",
    "MalformedACLError": "pages.invalid",
    "MalformedPolicy": "pages.malformed-policy",
    "MalformedXML": "pages.invalid",
    "MetadataTooLarge": "pages.metadata-too-large",
    "NoSuchBucket": "pages.no-such-bucket",
    "NoSuchKey": "pages.no-such-key",
    "NoSuchUpload": "pages.no-such-upload",
    "NoSuchVersion": "pages.no-such-version",
    "NotImplemented": "pages.not-implemented",
    "OperationAborted": "pages.changed",
    "PreconditionFailed": "pages.changed",
    "QuotaExceeded": "pages.quota-exceeded",
    "ServiceUnavailable": "pages.busy",
    "SlowDown": "pages.busy",
    "TooManyConfigurations": "pages.too-many-configurations",
}
_OF_UPLOADS: Final = (
    "AccessDenied", "EntityTooLarge", "ExpiredToken", "InternalError", "KeyTooLongError", "NoSuchBucket",
    "NoSuchUpload", "PreconditionFailed", "QuotaExceeded",
)  # fmt: skip


def explain(error: Exception, language: str, page: str) -> tuple[int, str]:
    """Return the HTTP status of an error, and what to tell the reader of `page`. An unexpected error is logged."""
    if isinstance(error, FieldError):
        return error.status, error.message
    status, message = _status_and_message(error, page)
    return status, drawing.say(language, message)


def upload_refusals(language: str) -> dict[str, str]:
    """Sentences by error code for `uploads.js`, which talks to S3 itself. That of "" takes S3's text as {detail}."""
    other = _marked(verbatim("{detail}"), "pages.refused")
    messages = {code: Message(_BY_CODE[code]) for code in _OF_UPLOADS} | {"": other}
    return {code: drawing.say(language, message) for code, message in messages.items()}


def _status_and_message(error: Exception, page: str) -> tuple[int, Message]:
    match error:
        case S3Error():
            return error.status if isinstance(error, Refusal) else errors.status_of(error), _of_s3(error)
        case Rejected():
            return HTTPStatus.CONFLICT, _marked(message_of(error), "pages.refused")
        case Unavailable() if _unwrapped(message_of(error)).is_a(*NO_MAJORITY):
            return HTTPStatus.SERVICE_UNAVAILABLE, Message("pages.no-majority")
        case Unavailable() | OutcomeUnknown():
            return HTTPStatus.SERVICE_UNAVAILABLE, _marked(message_of(error), "pages.unavailable")
        case ValueError(args=(Message() as message,)):
            return HTTPStatus.BAD_REQUEST, message
        case KeyError() | ValueError():
            log.warning("console.unreadable_form", page=page, why=repr(error)[: limits.audit_text_chars_max])
            return HTTPStatus.BAD_REQUEST, Message("pages.unreadable-form")
    log.error("console.page_failed", page=page, exc_info=error)
    return HTTPStatus.INTERNAL_SERVER_ERROR, Message("pages.internal-error")


def _of_s3(error: S3Error) -> Message:
    summary = _BY_CODE.get(error.code, "pages.refused")
    if error.record is not None:
        return _marked(error.record, summary)
    if error.message:  # a page has worded it, in the language of its reader
        return verbatim(error.message)
    if error.code in _BY_CODE or error.code not in errors.CATALOGUE:
        return Message(summary)
    return _marked(verbatim(errors.CATALOGUE[error.code].message), summary)


def _marked(message: Message, summary_id: str) -> Message:
    """A message that has no translation follows a summary that has one, as a technical detail."""
    message = _unwrapped(message)
    entry = entry_of(message.id)
    if entry is not None and entry.fr and not message.is_a("general.verbatim"):
        return message
    return Message("pages.with-detail", summary=Message(summary_id), detail=message)


def _unwrapped(message: Message) -> Message:
    """Without the id of the node that has refused, which means nothing to the reader."""
    if message.is_a("refusals.at-node") and isinstance(cause := message.values.get("cause"), Message):
        return _unwrapped(cause)
    return message
