"""Turn an error into a sentence for the reader of a page.        Floor: web. Called by: frame.

No sentence contains an S3 error code, a complaint about XML or the text of an unexpected exception.
"""

import re
from http import HTTPStatus
from typing import Final

import structlog

from mys3d import limits
from mys3d.errors import OutcomeUnknown, Reason, Rejected, S3Error, Unavailable
from mys3d.s3 import errors
from mys3d.web.console import drawing, words
from mys3d.web.console.forms import FieldError
from mys3d.web.console.replies import Refusal

log = structlog.get_logger("mys3d.console")

_INVALID: Final = "These values are not valid together. Check each field."
_BUSY: Final = "The cluster cannot do this at the moment, and nothing was changed. Try again."
_CHANGED: Final = "This was changed by someone else meanwhile. Load the page again."
_GONE: Final = "This no longer exists. Load the page again."
_REFUSED: Final = "The cluster refused this change, and nothing was changed."
_LOCKED: Final = "Object lock protects this version until its retention ends and its legal hold is removed."
_UNKNOWN: Final = "It is not known whether this took effect: load the page again."
_UNREADABLE: Final = "The form could not be read. Load the page again."
_INTERNAL: Final = "An internal error occurred. The log of the node has the details."

# They replace the standard messages of S3, which are written for programmers.
_BY_CODE: Final = {
    "AccessControlListNotSupported": "ACLs are disabled in this bucket. Change its object ownership first.",
    "AccessDenied": "You do not have permission to do this.",
    "BucketAlreadyExists": "A bucket with this name already exists. Choose another name.",
    "BucketAlreadyOwnedByYou": "A bucket with this name already exists. Choose another name.",
    "BucketNotEmpty": "The bucket is not empty. Delete its objects, old versions and snapshots first.",
    "ConditionalRequestConflict": _CHANGED,
    "EntityTooLarge": "This is larger than the limit.",
    "ExpiredToken": "Your session has ended. Sign in again.",
    "InternalError": _INTERNAL,
    "InvalidArgument": _INVALID,
    "InvalidBucketAclWithObjectOwnership": "Remove the grants of the bucket's ACL before you disable ACLs.",
    "InvalidBucketName": "A bucket name has 3 to 63 lower-case letters, digits, dots and hyphens.",
    "InvalidBucketState": "Object lock needs versioning to be on.",
    "InvalidRequest": _INVALID,
    "InvalidRetentionPeriod": "The retention period must be a whole number above 0.",
    "InvalidTag": "A tag has a key of up to 128 and a value of up to 256 letters, digits, spaces and + - = . _ : / @.",
    "InvalidTargetBucketForLogging": "The bucket for the logs does not exist.",
    "KeyTooLongError": "The name is too long: an object key has at most 1,024 bytes.",
    "MalformedACLError": _INVALID,
    "MalformedPolicy": "This policy is not valid JSON.",
    "MalformedXML": _INVALID,
    "MetadataTooLarge": "The metadata is too large: names and values have at most 2 KB together.",
    "NoSuchBucket": "This bucket does not exist.",
    "NoSuchKey": "This object does not exist.",
    "NoSuchUpload": "This upload was finished or cancelled.",
    "NoSuchVersion": "This version does not exist.",
    "NotImplemented": "mys3d does not support this.",
    "OperationAborted": _CHANGED,
    "PreconditionFailed": _CHANGED,
    "QuotaExceeded": "The quota of the bucket or of its owner is used up.",
    "ServiceUnavailable": _BUSY,
    "SlowDown": _BUSY,
    "TooManyConfigurations": "The limit for the number of these is reached. Remove one first.",
}
# For refusals whose detail is only a name.
_BY_REASON: Final = {
    Reason.ACCESS_KEY_EXISTS: "The access key {name} already exists.",
    Reason.LOCKED: _LOCKED,
    Reason.NAME_TAKEN: "The name {name} is already in use.",
    Reason.NO_SUCH_ACCESS_KEY: "There is no access key {name}.",
    Reason.NO_SUCH_GROUP: "There is no group {name}.",
    Reason.NO_SUCH_MEMBER: "There is no node {name}.",
    Reason.NO_SUCH_POLICY: "There is no policy {name}.",
    Reason.NO_SUCH_TARGET: "There is no target {name}.",
    Reason.NO_SUCH_USER: "There is no user {name}.",
    Reason.NOT_IN_TRASH: "This is no longer in the trash.",
    Reason.PUBLIC_ACCESS_BLOCKED: "Block public access is on, so this cannot be made public.",
    Reason.RIGHTS_CHANGED: _CHANGED,
    Reason.USER_EXISTS: "A user with this name already exists. Choose another name.",
    Reason.USER_OWNS_BUCKETS: "This user still owns buckets. Delete them first.",
    Reason.NO_SUCH_IMPORT: _GONE,
    Reason.NO_SUCH_RESTORE: _GONE,
    Reason.NO_SUCH_SCHEDULE: _GONE,
    Reason.NO_SUCH_SNAPSHOT: _GONE,
}
_QUOTA: Final = re.compile(
    r"The quota of (this bucket|the bucket's owner) is (\d+) (bytes|objects),"
)  # registry.quotas
_BY_HOLDER: Final = {
    "this bucket": "This does not fit into the quota of the bucket, {limit}. Old versions and the trash count too.",
    "the bucket's owner": (
        "This does not fit into the quota of the bucket’s owner, {limit}. Old versions and the trash count too."
    ),
}
TEXTS: Final = frozenset(
    (*_BY_CODE.values(), *_BY_REASON.values(), *_BY_HOLDER.values(), _REFUSED, _UNKNOWN, _UNREADABLE)
)


def explain(error: Exception, language: str, page: str) -> tuple[int, str]:
    """Return the HTTP status of an error, and what to tell the reader of `page`. An unexpected error is logged."""
    if isinstance(error, FieldError):
        return error.status, error.message
    status, text = _in_english(error, page)
    if quota := _QUOTA.match(text):
        most = int(quota[2])
        unit = "{count} object" if most == 1 else "{count} objects"
        objects = words.translate(language, unit, {"count": drawing.count(most, language)})
        limit = drawing.size(most, language) if quota[3] == "bytes" else objects
        return status, words.translate(language, _BY_HOLDER[quota[1]], {"limit": limit})
    values: dict[str, object] = {"name": error.detail} if isinstance(error, Rejected) and text in TEXTS else {}
    return status, words.retold(language, words.translate(language, text, values))


def _in_english(error: Exception, page: str) -> tuple[int, str]:
    match error:
        case S3Error():
            return error.status if isinstance(error, Refusal) else errors.status_of(error), _of_s3(error)
        case Rejected() if " " in error.detail:
            return HTTPStatus.CONFLICT, error.detail
        case Rejected():
            code = errors.code_of(error.reason)
            of_s3 = _REFUSED if code == "InternalError" else _BY_CODE.get(code, _REFUSED)
            return HTTPStatus.CONFLICT, _BY_REASON.get(error.reason, of_s3)
        case Unavailable():
            return HTTPStatus.SERVICE_UNAVAILABLE, str(error)
        case OutcomeUnknown():
            return HTTPStatus.SERVICE_UNAVAILABLE, _UNKNOWN
        case KeyError() | ValueError():
            log.warning("a page could not read its form", page=page, why=repr(error)[: limits.audit_text_chars_max])
            return HTTPStatus.BAD_REQUEST, _UNREADABLE
    log.error("a page failed", page=page, exc_info=error)
    return HTTPStatus.INTERNAL_SERVER_ERROR, _INTERNAL


def _of_s3(error: S3Error) -> str:
    if error.message == errors.error_of(Reason.LOCKED).message:
        return _LOCKED
    standard = errors.CATALOGUE[error.code].message if error.code in errors.CATALOGUE else ""
    if error.message and error.message != standard and "XML" not in error.message:
        return error.message
    return _BY_CODE.get(error.code) or standard or _REFUSED
