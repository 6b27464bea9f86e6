"""What requests say of encryption, and the keys that follow.

Invariant: a customer's key is used for one request and written nowhere. What a request wants of encryption is obeyed or
refused. A bucket's own rule counts for requests that say nothing, and the cluster's settings where neither does.
Source: S3 User Guide, "Using server-side encryption with customer-provided keys", "Setting default server-side
encryption behavior".
"""

import base64
import hashlib
import hmac
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from ipaddress import ip_address
from typing import Final, Protocol

import msgspec

from mys3d import limits
from mys3d.auth import data_keys
from mys3d.auth.data_keys import KEY_BYTES, DataKey, KeyRefused, NoSuchKey, WrongCustomerKey
from mys3d.errors import S3Error, message_of
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.encryption import DefaultEncryption, Method
from mys3d.model.objects import Sealing
from mys3d.objects.codec import PLAIN, Codec
from mys3d.objects.encrypted import Encrypted
from mys3d.operations.answers import header
from mys3d.operations.call import Call
from mys3d.registry.encryption import default_of
from mys3d.s3.encoding import decode_base64
from mys3d.s3.key_ids import checked_key_id

Headers = list[tuple[bytes, bytes]]
_ALGORITHM: Final = "x-amz-server-side-encryption-customer-algorithm"
_MD5: Final = "x-amz-server-side-encryption-customer-key-md5"
_METHOD: Final = "x-amz-server-side-encryption"
_KEY_ID: Final = "x-amz-server-side-encryption-aws-kms-key-id"
_CONTEXT: Final = "x-amz-server-side-encryption-context"
_AES: Final = "AES256"


class WithKey(Protocol):
    """The fields of a request that may bring the customer's key."""

    @property
    def customer_algorithm(self) -> str | None: ...

    @property
    def customer_key(self) -> str | None: ...

    @property
    def customer_key_md5(self) -> str | None: ...


class Encrypting(WithKey, Protocol):
    """The fields of a request that makes an object."""

    @property
    def encryption(self) -> str | None: ...

    @property
    def encryption_key_id(self) -> str | None: ...

    @property
    def encryption_context(self) -> str | None: ...

    @property
    def has_bucket_key(self) -> bool | None: ...


@dataclass(frozen=True, slots=True)
class CustomerKey:
    """A key that came with a request."""

    key: bytes = field(repr=False)
    md5: str  # in Base64


def customer_key_of(call: Call, request: WithKey) -> CustomerKey | None:
    """The key that a request brings. Raises S3Error."""
    algorithm, key, md5 = request.customer_algorithm, request.customer_key, request.customer_key_md5
    if algorithm is None and key is None and md5 is None:
        return None
    if not call.context.is_encrypted and not _is_here(call.context.address):
        raise S3Error("InvalidRequest", _NOT_SECURE)
    if not algorithm:
        raise _invalid_key(f"{_REQUESTS} a valid encryption algorithm.")
    if algorithm != _AES:
        raise S3Error("InvalidEncryptionAlgorithmError", ArgumentName=_METHOD, ArgumentValue=algorithm)
    if not key:
        raise _invalid_key(f"{_REQUESTS} an appropriate secret key.")
    if not md5:
        raise _invalid_key(f"{_REQUESTS} the client calculated MD5 of the secret key.")
    try:
        found = decode_base64(key)
    except ValueError as error:
        raise _invalid_key(_NO_KEY) from error
    if len(found) != KEY_BYTES:
        raise _invalid_key(_NO_KEY)
    digest = base64.b64encode(hashlib.md5(found, usedforsecurity=False).digest()).decode()
    if not hmac.compare_digest(digest.rstrip("=").encode(), md5.strip().rstrip("=").encode()):
        raise _invalid_key("The calculated MD5 hash of the key did not match the hash that was provided.")
    return CustomerKey(found, digest)


_REQUESTS: Final = "Requests specifying Server Side Encryption with Customer provided keys must provide"
_NO_KEY: Final = "The secret key was invalid for the specified algorithm."
_NOT_SECURE: Final = (
    "Requests specifying Server Side Encryption with Customer provided keys must be made over a secure connection."
)
_NOT_GIVEN: Final = Message("s3.customer-key-needed")
_NOT_AS_BEGUN: Final = (
    "The multipart upload initiate requested encryption. Subsequent part requests must include the appropriate "
    "encryption parameters."
)
_NOT_ITS_OWN: Final = "The provided encryption parameters did not match the ones used originally."
_NOT_BOTH: Final = (
    "Server Side Encryption with Customer provided key is incompatible with the encryption method specified"
)
_NOT_APPLICABLE: Final = "The encryption parameters are not applicable to this object."


def _invalid_key(message: str) -> S3Error:
    """S3 blames the same argument for every fault of a customer's key, and returns no value."""
    return S3Error("InvalidArgument", message, ArgumentName=_METHOD)


def _is_here(address: str) -> bool:
    """True for a client on this machine: what it sends crosses no network."""
    try:
        return ip_address(address).is_loopback
    except ValueError:
        return False


async def encryption_of(call: Call, bucket: Bucket, request: Encrypting) -> Codec:
    """How a new object is to be encrypted, by its request or its bucket.

    Raises S3Error, Unavailable.
    """
    rule = default_of(call.services.ports.registry.view(), bucket)
    wanted = _wanted(rule, request)
    if request.encryption is not None and request.customer_algorithm is not None:
        raise _invalid(_METHOD, request.encryption, _NOT_BOTH)
    customer = customer_key_of(call, request)
    if customer is not None:
        if Method.CUSTOMER in (rule.blocked or ()):
            raise S3Error("AccessDenied", "The bucket refuses Server Side Encryption with Customer provided keys.")
        return _of_customer(*data_keys.new_for_customer(call.services.ports, customer.key), customer)
    if wanted is None and call.services.encrypts_all:  # until this node's start has changed the cluster's setting
        wanted = DefaultEncryption(Method.CLUSTER).wanted()
    if wanted is None:
        return PLAIN
    with using_key():
        sealing, key = await data_keys.new_key(call.services.ports, call.services.vault, wanted)
    context = [header(_CONTEXT, sealing.context)] if sealing.context else []
    return Encrypted(sealing, key, headers_of(sealing) + context)


@contextmanager
def using_key() -> Iterator[None]:
    """Raise S3Error for a key that is missing or refused: it would not help the client to try again."""
    try:
        yield
    except NoSuchKey as error:
        raise S3Error("KMS.NotFoundException", message_of(error)) from error
    except KeyRefused as error:
        raise S3Error("AccessDenied", message_of(error)) from error


def _of_customer(sealing: Sealing, key: DataKey, customer: CustomerKey) -> Encrypted:
    return Encrypted(sealing, key, [header(_ALGORITHM, _AES), header(_MD5, customer.md5)])


def _wanted(rule: DefaultEncryption, request: Encrypting) -> Sealing | None:
    """What the cluster's keys are to do. Raises S3Error InvalidArgument, NotImplemented."""
    method, key_id = request.encryption, request.encryption_key_id
    if method is None:
        if key_id is not None or request.encryption_context is not None:
            raise S3Error("InvalidArgument", f"{_KEY_ID} needs {_METHOD}: aws:kms.", ArgumentName=_METHOD)
        return rule.wanted()
    if method == "aws:kms:dsse":
        raise S3Error("NotImplemented", Message("s3_settings.double-encryption"), Header=_METHOD)
    if method not in (Method.CLUSTER, Method.NAMED):
        raise _invalid(_METHOD, method, "The encryption method specified is not supported")
    if method == Method.CLUSTER and (key_id is not None or request.encryption_context is not None):
        raise _invalid(_KEY_ID, key_id or "", f"{_KEY_ID} needs {_METHOD}: aws:kms.")
    key_id = checked_key_id(_KEY_ID, key_id) if key_id else rule.key_id
    has_bucket_key = rule.has_bucket_key if request.has_bucket_key is None else request.has_bucket_key
    return DefaultEncryption(Method(method), key_id, has_bucket_key).wanted(_context_of(request.encryption_context))


def _context_of(text: str | None) -> str:
    """Raises S3Error InvalidArgument."""
    if text is None:
        return ""
    if len(text) > limits.encryption_text_chars_max:
        raise _invalid(_CONTEXT, "", f"The encryption context has at most {limits.encryption_text_chars_max} bytes.")
    try:
        base64.b64decode(text, validate=True)
    except ValueError as error:
        raise _invalid(_CONTEXT, text, "The encryption context is not Base64.") from error
    return text


def _invalid(name: str, value: str, message: str | Message) -> S3Error:
    return S3Error("InvalidArgument", message, ArgumentName=name, ArgumentValue=value)


def headers_of(sealing: Sealing) -> Headers:
    """What answers say of encryption by the cluster's keys."""
    found = [header(_METHOD, sealing.method)]
    if sealing.method == Method.NAMED:
        found.append(header(_KEY_ID, sealing.key_id))
        if sealing.has_bucket_key:
            found.append((b"x-amz-server-side-encryption-bucket-key-enabled", b"true"))
    return found


def needs_key(request: WithKey, sealing: Sealing | None, given: str | None) -> bool:
    """False when a read may skip `opened`."""
    return sealing is not None or request.customer_algorithm is not None or given is not None


def lacks_key(request: WithKey, sealing: Sealing | None) -> bool:
    """True when only a customer's key would open it, and the request brings none."""
    return sealing is not None and sealing.method == Method.CUSTOMER and request.customer_key is None


async def opened(
    call: Call, request: WithKey, sealing: Sealing | None, given: str | None = None, *, is_upload: bool = False
) -> Codec:
    """The key that opens an object, or an upload that goes on.

    `given`: x-amz-server-side-encryption, which S3 refuses in a request that reads. Raises S3Error, Unavailable.
    """
    if given is not None:
        raise _invalid(_METHOD, given, f"{_METHOD} header is not supported for this operation.")
    if sealing is None or sealing.method == Method.CUSTOMER:
        return _by_customer(call, request, sealing, is_upload)
    if customer_key_of(call, request) is not None:
        raise S3Error("InvalidRequest", _NOT_AS_BEGUN if is_upload else _NOT_APPLICABLE)
    with using_key():
        key = await data_keys.open_key(call.services.ports, call.services.vault, sealing)
    return Encrypted(sealing, key, headers_of(sealing))


def _by_customer(call: Call, request: WithKey, sealing: Sealing | None, is_upload: bool) -> Codec:
    """The key that opens what a customer's key encrypted. Raises S3Error InvalidRequest, AccessDenied."""
    customer = customer_key_of(call, request)
    if sealing is None:
        if customer is not None:
            raise S3Error("InvalidRequest", _NOT_AS_BEGUN if is_upload else _NOT_APPLICABLE)
        return PLAIN
    if customer is None:
        raise S3Error("InvalidRequest", _NOT_AS_BEGUN if is_upload else _NOT_GIVEN)
    try:
        return _of_customer(sealing, data_keys.open_for_customer(sealing, customer.key), customer)
    except WrongCustomerKey as error:
        if is_upload:
            raise S3Error("InvalidRequest", _NOT_ITS_OWN) from error
        raise S3Error("AccessDenied", f"{_REQUESTS} the correct secret key.") from error


class _SourceKeyed(Protocol):
    """The fields of a copy that may bring the customer's key of its source."""

    @property
    def source_customer_algorithm(self) -> str | None: ...

    @property
    def source_customer_key(self) -> str | None: ...

    @property
    def source_customer_key_md5(self) -> str | None: ...


class _SourceKey(msgspec.Struct, frozen=True):
    customer_algorithm: str | None
    customer_key: str | None
    customer_key_md5: str | None


def source_key(request: _SourceKeyed) -> WithKey:
    """What a copy says of the encryption of its source."""
    return _SourceKey(request.source_customer_algorithm, request.source_customer_key, request.source_customer_key_md5)
