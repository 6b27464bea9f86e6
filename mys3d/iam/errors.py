"""The errors of IAM and STS: code -> HTTP status; and what S3 and the registry call them.

Invariant: an error that no client could correct is never told in detail. SDKs send again what is answered 503.
Source: IAM API Reference and STS API Reference, "Errors" of each action, "Common errors".
"""

import re
from collections.abc import Mapping
from typing import Final

from mys3d.errors import Reason, Rejected, S3Error, is_standard, message_of
from mys3d.iam import wire
from mys3d.messages import Message, Value
from mys3d.s3 import errors
from mys3d.s3.message import Response

CATALOGUE: Final[Mapping[str, int]] = {
    "AccessDenied": 403,
    "ConcurrentModification": 409,
    "DeleteConflict": 409,
    "EntityAlreadyExists": 409,
    "ExpiredToken": 403,
    "ExpiredTokenException": 400,
    "IDPCommunicationError": 400,
    "IDPRejectedClaim": 403,
    "IncompleteSignature": 400,
    "InvalidAction": 400,
    "InvalidClientTokenId": 403,
    "InvalidIdentityToken": 400,
    "InvalidInput": 400,
    "LimitExceeded": 409,
    "MalformedPolicyDocument": 400,
    "MissingAction": 400,
    "MissingAuthenticationToken": 403,
    "NoSuchEntity": 404,
    "PackedPolicyTooLarge": 400,
    "RequestExpired": 400,
    "ServiceFailure": 500,
    "ServiceUnavailable": 503,
    "SignatureDoesNotMatch": 403,
    "UnmodifiableEntity": 400,
    "ValidationError": 400,
}

_OF_S3: Final[Mapping[str, str]] = {
    "AuthorizationHeaderMalformed": "IncompleteSignature",
    "ExpiredToken": "ExpiredToken",
    "InvalidAccessKeyId": "InvalidClientTokenId",
    "InvalidArgument": "IncompleteSignature",
    "InvalidRequest": "IncompleteSignature",
    "InvalidToken": "InvalidClientTokenId",
    "InternalError": "ServiceFailure",
    "RequestTimeTooSkewed": "RequestExpired",
    "ServiceUnavailable": "ServiceUnavailable",
    "SlowDown": "ServiceUnavailable",
}

_OF_REASONS: Final[Mapping[Reason, str]] = {
    Reason.NO_SUCH_USER: "NoSuchEntity",
    Reason.NO_SUCH_GROUP: "NoSuchEntity",
    Reason.NO_SUCH_POLICY: "NoSuchEntity",
    Reason.NO_SUCH_ACCESS_KEY: "NoSuchEntity",
    Reason.USER_EXISTS: "EntityAlreadyExists",
    Reason.NAME_TAKEN: "EntityAlreadyExists",
    Reason.ACCESS_KEY_EXISTS: "EntityAlreadyExists",
    Reason.STILL_NEEDED: "DeleteConflict",
    Reason.USER_OWNS_BUCKETS: "DeleteConflict",
    Reason.TOO_LARGE: "LimitExceeded",
    Reason.RIGHTS_CHANGED: "ConcurrentModification",
    Reason.INVALID_COMMAND: "ValidationError",
}


_ACCOUNT: Final = re.compile(r"\b[0-9]{12}/")  # before the stored names of what is in an account
# Of refusals whose detail is the name of something, as it is stored.
_SENTENCES: Final[Mapping[Reason, str]] = {
    Reason.NO_SUCH_USER: "The user {} cannot be found.",
    Reason.NO_SUCH_GROUP: "The group {} cannot be found.",
    Reason.NO_SUCH_POLICY: "The policy {} cannot be found.",
    Reason.NO_SUCH_ACCESS_KEY: "The access key {} cannot be found.",
    Reason.USER_EXISTS: "User with name {} already exists.",
    Reason.NAME_TAKEN: "Group with name {} already exists.",
    Reason.USER_OWNS_BUCKETS: "Cannot delete entity, must delete the buckets of {} first.",
}


def of_rejected(error: Rejected) -> S3Error:
    """A refusal by the registry. What is missing here comes of a change at the same time: nothing was applied."""
    code, message = _OF_REASONS.get(error.reason, "ServiceUnavailable"), message_of(error)
    if is_standard(message):
        return S3Error(
            code, _SENTENCES.get(error.reason, "{}").format(_without_account(message.values.get("name", "")))
        )
    return S3Error(code, Message(message.id, **{name: _without_account(each) for name, each in message.values.items()}))


def _without_account(value: Value) -> Value:
    return _ACCOUNT.sub("", value) if isinstance(value, str) else value


def of_s3(error: S3Error) -> S3Error:
    """An error that S3 has too, such as one of the signature."""
    code = error.code if error.code in CATALOGUE else _OF_S3.get(error.code, "ValidationError")
    known = errors.CATALOGUE.get(error.code)
    return S3Error(code, error.record or error.message or ("" if known is None else known.message))


def response_of(error: S3Error, namespace: str, request_id: str) -> Response:
    """`error` has a code of the catalogue."""
    status = CATALOGUE[error.code]
    document = wire.write_error(error.code, error.message, namespace, request_id, is_ours=status >= 500)
    return Response(status, [wire.CONTENT_TYPE], document)
