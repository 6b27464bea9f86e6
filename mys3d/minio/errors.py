"""Errors as MinIO's clients know them: code -> HTTP status; and what the registry calls them.        Floor: minio
(pure). Called by: front.

Law: a client never sends again what can never succeed. Madmin sends again what is answered 408, 429, 502 and 503.
Source: answers of MinIO that its clients compare: `mc`, Terraform's provider, Ansible's modules.
"""

from collections.abc import Mapping
from typing import Final

import msgspec

from mys3d.errors import Reason, Rejected, S3Error, is_standard, message_of
from mys3d.messages.adapter import has_wording
from mys3d.model.access import bare
from mys3d.s3 import errors
from mys3d.s3.message import Request, Response

JSON: Final = (b"content-type", b"application/json")
INVALID: Final = "XMinioAdminInvalidArgument"
NO_SUCH_USER: Final = "XMinioAdminNoSuchUser"
NO_SUCH_GROUP: Final = "XMinioAdminNoSuchGroup"
NO_SUCH_POLICY: Final = "XMinioAdminNoSuchPolicy"
NO_SUCH_KEY: Final = "XMinioAdminServiceAccountNotFound"
UNCHANGED: Final = "XMinioAdminPolicyChangeAlreadyApplied"
KEY_EXISTS: Final = "XMinioAdminServiceAccountAlreadyExists"
KMS_KEY_EXISTS: Final = "kms:KeyAlreadyExists"

_STATUS: Final[Mapping[str, int]] = {
    INVALID: 400,
    NO_SUCH_USER: 404,
    NO_SUCH_GROUP: 404,
    NO_SUCH_POLICY: 404,
    NO_SUCH_KEY: 404,
    UNCHANGED: 400,
    KEY_EXISTS: 409,
    KMS_KEY_EXISTS: 409,
    "XMinioAdminGroupNotEmpty": 400,
    "XMinioIAMPolicyInUse": 400,
}

_OF_REASONS: Final[Mapping[Reason, tuple[str, str]]] = {
    Reason.NO_SUCH_USER: (NO_SUCH_USER, "there is no user {}"),
    Reason.NO_SUCH_GROUP: (NO_SUCH_GROUP, "there is no group {}"),
    Reason.NO_SUCH_POLICY: (NO_SUCH_POLICY, "there is no policy {}"),
    Reason.NO_SUCH_ACCESS_KEY: (NO_SUCH_KEY, "there is no access key {}"),
    Reason.ACCESS_KEY_EXISTS: (KEY_EXISTS, "this access key exists already"),
    Reason.INVALID_COMMAND: (INVALID, "{}"),
    Reason.NAME_TAKEN: (INVALID, "{}"),
    Reason.TOO_MANY: (INVALID, "{}"),
    Reason.TOO_LARGE: (INVALID, "{}"),
    Reason.USER_EXISTS: (INVALID, "there is a user {} already"),
    Reason.USER_OWNS_BUCKETS: (INVALID, "{} owns buckets: delete them first, or give them away"),
}


def status_of(code: str) -> int:
    known = errors.CATALOGUE.get(code)
    return _STATUS.get(code) or (500 if known is None else known.status)


def of_rejected(error: Rejected) -> S3Error:
    """A refusal by the registry."""
    if error.reason is Reason.STILL_NEEDED:
        is_group = has_wording(error.detail, "registry.group-has-members")
        code = "XMinioAdminGroupNotEmpty" if is_group else "XMinioIAMPolicyInUse"
        return S3Error(code, error.detail)
    found = _OF_REASONS.get(error.reason)
    if found is None:  # something else changed at the same time, or the cluster's own keys did
        return S3Error("ServiceUnavailable", f"Nothing was changed: {error}. Please try again.")
    code, sentence = found
    message = message_of(error)
    name = bare(str(message.values.get("name", "")))
    return S3Error(code, sentence.format(name) if is_standard(message) else error.detail)


def of_s3(error: S3Error) -> S3Error:
    """An error that S3 has too, such as one of the signature, with its sentence."""
    known = errors.CATALOGUE.get(error.code)
    return S3Error(error.code, error.message or ("" if known is None else known.message))


def response_of(error: S3Error, request: Request) -> Response:
    document = {
        "Code": error.code,
        "Message": error.message,
        "Resource": request.raw_path.decode("latin-1"),
        "RequestId": request.id,
        "HostId": "",
    }
    return Response(status_of(error.code), [JSON], msgspec.json.encode(document))
