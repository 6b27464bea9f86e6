"""Data keys: made, wrapped for the registry, and unwrapped again.

Invariant: a data key leaves this module wrapped, or inside a `DataKey`, which never reveals it. It is wrapped by the
customer's key, which is not stored, by a version of a key in the ring, or by a key from the key server. The encryption
context is authenticated with it: with another one nothing opens.
Source: NIST SP 800-38F, for the use of an authenticated mode to wrap keys; BLAKE3 paper, keyed hashing.
"""

from collections.abc import Callable, Sequence
from functools import cached_property
from typing import Final, Protocol

import msgspec
from blake3 import blake3
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM, AESSIV
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.engine.get import HasRegistry
from mys3d.errors import Damaged, Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.encryption import OWN_KEY, EncryptionKey, Method
from mys3d.model.names import AccessKey
from mys3d.model.objects import Checksum, Sealing
from mys3d.ports import Buffer, Entropy, KeyServer, ObjectPorts
from mys3d.registry import queries
from mys3d.registry.commands import AddEncryptionKey, ChangeSettings

KEY_BYTES: Final = 32
SALT_BYTES: Final = 16
RING_PREFIX: Final = "encryption key "  # of what a key of the ring is bound to; no access key begins like this
_ETAG: Final = b"entity tag"
_ETAG_BYTES: Final = 16  # as long as an MD5, which clients expect
_CHECKSUMS: Final = b"checksums"
_NONCE: Final = bytes(NONCE_BYTES)  # each key that wraps is made for one data key
_NUMBER_BYTES: Final = 4  # of the version of a key in the ring, before what it wraps
_OUTSIDE: Final = bytes(_NUMBER_BYTES)  # in place of that number: an `_Outside` follows
_WITH_MINIO_SECRET: Final = 1 << 31  # added to that number: the key of MINIO_KMS_SECRET_KEY is needed as well
_MINIO_FINGERPRINT: Final = "mys3d 2027 fingerprint of the key of MinIO"
_FINGERPRINT_BYTES: Final = 4


class _Outside(msgspec.Struct, frozen=True, array_like=True):
    """A data key that opens only with the help of the key server."""

    name: str  # of the key in the server
    wrapping_key: str  # wrapped by that key: `vault:v1:...`
    data_key: bytes  # wrapped by the wrapping key


_decode_outside: Final = msgspec.msgpack.Decoder(_Outside).decode


class HasKeys(HasRegistry, Protocol):
    """The part of a node's ports that unwrapping needs."""

    @property
    def key_server(self) -> KeyServer | None: ...

    @property
    def minio_kms_secret(self) -> bytes: ...


class KeyRefused(Unavailable):
    """A key cannot be used until an operator changes something. The text is meant for clients."""


class NoSuchKey(KeyRefused):
    """There is no key of this name."""


class WrongCustomerKey(Exception):
    """This is not the key with which the object was encrypted."""


class DataKey:
    """The key of one body, or of the parts of an upload."""

    def __init__(self, key: bytes) -> None:
        assert len(key) == KEY_BYTES, f"a data key has {KEY_BYTES} bytes, found {len(key)}"
        self._key: Final = key
        self._cipher: Final = AESGCM(key)

    def of_part(self, salt: bytes) -> "DataKey":
        """The key of one part, which was stored with this salt."""
        assert len(salt) == SALT_BYTES, f"a salt has {SALT_BYTES} bytes, found {len(salt)}"
        return DataKey(blake3(salt, key=self._key).digest())

    def etag(self, fingerprint: bytes) -> str:
        """An entity tag that says nothing about the plain text to those who lack the key."""
        return blake3(_ETAG + fingerprint, key=self._key).digest(_ETAG_BYTES).hex()

    def seal_checksums(self, plain: Sequence[Checksum]) -> tuple[Checksum, ...]:
        """Checksums as they are stored. Plain ones would confirm a guess, and the CRC of a few bytes reveals them."""
        return tuple(replace(each, value=self._of_checksums.encrypt(each.value, None)) for each in plain)

    def open_checksums(self, sealed: Sequence[Checksum]) -> tuple[Checksum, ...]:
        """Raises Damaged."""
        try:
            return tuple(replace(each, value=self._of_checksums.decrypt(each.value, None)) for each in sealed)
        except InvalidTag as error:
            raise Damaged(b"", found="the checksum of an encrypted body does not open") from error

    @cached_property
    def _of_checksums(self) -> AESSIV:
        """RFC 5297: a mode that needs no nonce, because all parts and copies of an object share this key."""
        return AESSIV(blake3(_CHECKSUMS, key=self._key).digest(2 * KEY_BYTES))

    def seal(self, number: int, data: Buffer, room: memoryview, *, is_last: bool) -> None:
        self._cipher.encrypt_into(_nonce(number, is_last), data, None, room)

    def open(self, number: int, data: Buffer, room: memoryview, *, is_last: bool) -> None:
        """Raises InvalidTag."""
        self._cipher.decrypt_into(_nonce(number, is_last), data, None, room)


def _nonce(number: int, is_last: bool) -> bytes:
    return (2 * number + is_last).to_bytes(NONCE_BYTES, "big")


def new_for_customer(ports: ObjectPorts, customer_key: bytes) -> tuple[Sealing, DataKey]:
    """A new data key, for the client who has this key."""
    key = ports.entropy.token(KEY_BYTES)
    return Sealing(Method.CUSTOMER, "", _wrapped(ports, customer_key, key, "")), DataKey(key)


def open_for_customer(sealing: Sealing, customer_key: bytes) -> DataKey:
    """Raises WrongCustomerKey."""
    try:
        return DataKey(_unwrapped(customer_key, sealing.data_key, ""))
    except InvalidTag as error:
        raise WrongCustomerKey from error


async def new_key(ports: ObjectPorts, vault: Vault, wanted: Sealing) -> tuple[Sealing, DataKey]:
    """A new data key for AES256 or aws:kms. `wanted` has all but the data key. Raises KeyRefused, Unavailable."""
    key = ports.entropy.token(KEY_BYTES)
    return await _wrap(ports, vault, wanted, key), DataKey(key)


async def open_key(ports: HasKeys, vault: Vault, sealing: Sealing) -> DataKey:
    """The data key of an object with AES256 or aws:kms. Raises KeyRefused, Unavailable."""
    return DataKey(await _unwrap(ports, vault, sealing))


async def rewrap(ports: ObjectPorts, vault: Vault, before: Sealing, wanted: Sealing) -> Sealing:
    """The same data key under another key. Raises KeyRefused, Unavailable."""
    return await _wrap(ports, vault, wanted, await _unwrap(ports, vault, before))


def wrapped_by(sealing: Sealing) -> str:
    """Which version of which key an object with AES256 or aws:kms depends on."""
    outside = _outside(sealing)
    if outside is None:
        return f"{name_of(sealing)} {_number(sealing)}"
    return f"{outside.name} {outside.wrapping_key.rpartition(':')[0]}"


def needs_key_ring(sealing: Sealing) -> bool:
    """True if a key of the ring wraps the data key, and not the key server or the customer's key."""
    return sealing.method != Method.CUSTOMER and _outside(sealing) is None


def needs_minio_secret(sealing: Sealing) -> bool:
    """True if the data key opens only with the key of MINIO_KMS_SECRET_KEY, besides that of the ring."""
    return sealing.method != Method.CUSTOMER and _number(sealing) >= _WITH_MINIO_SECRET


def minio_fingerprint(secret: bytes) -> bytes:
    """Return what nodes compare in place of the key of MINIO_KMS_SECRET_KEY. Empty: there is none."""
    return secret and blake3(secret, derive_key_context=_MINIO_FINGERPRINT).digest(_FINGERPRINT_BYTES)


async def agree_on_minio_secret(ports: ObjectPorts) -> bool:
    """Return False if the cluster needs a key of MinIO that this node lacks. With `minio_access`, the first node that
    has one makes it the cluster's. Raises Unavailable, OutcomeUnknown."""
    own, settings = minio_fingerprint(ports.minio_kms_secret).hex(), queries.settings(ports.registry.view())
    if own and settings.has_minio_access and not settings.minio_kms_fingerprint:
        await ports.registry.barrier()
        if not queries.settings(ports.registry.view()).minio_kms_fingerprint:
            await ports.registry.propose(ChangeSettings(minio_kms_fingerprint=own))
    return queries.settings(ports.registry.view()).minio_kms_fingerprint in ("", own)


async def _wrap(ports: ObjectPorts, vault: Vault, wanted: Sealing, key: bytes) -> Sealing:
    if ports.key_server is not None:
        by = await ports.key_server.wrapping_key(name_of(wanted))
        outside = _Outside(by.name, by.wrapped, _wrapped(ports, by.secret, key, wanted.context))
        return replace(wanted, data_key=_OUTSIDE + msgspec.msgpack.encode(outside))
    found = await _newest(ports, vault, name_of(wanted))
    secret, number = secret_of(vault, found), found.number
    has_minio_access = queries.settings(ports.registry.view()).has_minio_access
    if has_minio_access and not await agree_on_minio_secret(ports):
        raise KeyRefused(Message("minio_access.kms-secret-missing"))
    if has_minio_access and ports.minio_kms_secret:
        secret, number = blake3(ports.minio_kms_secret, key=secret).digest(), number + _WITH_MINIO_SECRET
    return replace(
        wanted, data_key=number.to_bytes(_NUMBER_BYTES, "big") + _wrapped(ports, secret, key, wanted.context)
    )


async def _newest(ports: ObjectPorts, vault: Vault, name: str) -> EncryptionKey:
    """The version of a key in the ring for new objects. The default keys are created when they are first needed."""
    found = queries.newest_key(ports.registry.view(), name)
    if found is None:
        await ports.registry.barrier()
        found = queries.newest_key(ports.registry.view(), name)
    if found is None and name not in (OWN_KEY, queries.settings(ports.registry.view()).default_kms_key or OWN_KEY):
        raise NoSuchKey(Message("kms.create-key-first", name=name))
    return found or await add_key(ports, vault, name, 1)


async def _unwrap(ports: HasKeys, vault: Vault, sealing: Sealing) -> bytes:
    name, outside = name_of(sealing), _outside(sealing)
    if outside is None:
        number = _number(sealing) % _WITH_MINIO_SECRET
        found = queries.encryption_key(ports.registry.view(), name, number)
        if found is None:
            raise Unavailable(Message("kms.version-missing", number=number, name=name))
        by, wrapped = secret_of(vault, found), sealing.data_key[_NUMBER_BYTES:]
        if needs_minio_secret(sealing):
            by = blake3(ports.minio_kms_secret, key=by).digest()
    elif ports.key_server is None:
        raise Unavailable(Message("kms.no-server", name=outside.name))
    else:
        by, wrapped = (await ports.key_server.unwrap(outside.name, outside.wrapping_key)).secret, outside.data_key
    try:
        return _unwrapped(by, wrapped, sealing.context)
    except InvalidTag as error:
        if needs_minio_secret(sealing):
            raise KeyRefused(Message("minio_access.needs-kms-secret")) from error
        raise Unavailable(Message("kms.wrong-key", name=name)) from error


def _number(sealing: Sealing) -> int:
    return int.from_bytes(sealing.data_key[:_NUMBER_BYTES], "big")


def _outside(sealing: Sealing) -> _Outside | None:
    """None: a key of the ring wraps the data key."""
    return None if _number(sealing) else _decode_outside(sealing.data_key[_NUMBER_BYTES:])


async def add_key(ports: ObjectPorts, vault: Vault, name: str, number: int) -> EncryptionKey:
    """Put a new key into the ring, or another version of one. If another node was faster, return what is there.

    Raises Rejected (TOO_LARGE), Unavailable, OutcomeUnknown.
    """
    secret = ports.entropy.token(KEY_BYTES).hex()
    for _ in range(limits.commit_retries_max + 1):
        sealed = vault.seal(sealed_as(name, number), secret, ports.entropy.token(NONCE_BYTES))
        try:
            await ports.registry.propose(AddEncryptionKey(name, number, sealed, vault.generation))
        except Rejected as refusal:
            if refusal.reason not in (Reason.NAME_TAKEN, Reason.KEYS_ROTATED):
                raise
        found = queries.encryption_key(ports.registry.view(), name, number)
        if found is not None:
            return found
    raise Unavailable(Message("kms.cluster-keys-rotating"))


def secret_of(vault: Vault, key: EncryptionKey) -> bytes:
    """Raises Unavailable: it was sealed under another cluster's key."""
    try:
        return bytes.fromhex(vault.open(sealed_as(key.name, key.number), key.sealed))
    except Unavailable as error:
        raise Unavailable(Message("kms.rotate-after-restore", number=key.number, name=key.name)) from error


def taken_over(vault: Vault, openers: Sequence[bytes], entropy: Entropy) -> Callable[[EncryptionKey], bytes]:
    """What seals a key of another cluster's ring for this one. A key that none of `openers` opens stays as it is."""

    def again(key: EncryptionKey) -> bytes:
        name = sealed_as(key.name, key.number)
        return vault.take_over(name, key.sealed, openers, entropy.token(NONCE_BYTES)) or key.sealed

    return again


def sealed_as(name: str, number: int) -> AccessKey:
    """What a key of the ring is bound to, as secrets are to their access keys."""
    return AccessKey(f"{RING_PREFIX}{number} {name}")


def name_of(sealing: Sealing) -> str:
    """The name in the ring of the key that a client named: alone, or as the end of an ARN."""
    return OWN_KEY if sealing.method == Method.CLUSTER else bare_name(sealing.key_id)


def bare_name(key_id: str) -> str:
    """`arn:aws:kms:REGION:ACCOUNT:key/NAME`, `alias/NAME` and NAME are one key."""
    found = key_id.rpartition(":")[2] if key_id.startswith("arn:") else key_id
    return found.removeprefix("key/").removeprefix("alias/")


def _wrapped(ports: ObjectPorts, by: bytes, key: bytes, context: str) -> bytes:
    salt = ports.entropy.token(SALT_BYTES)
    return salt + _cipher(by, salt).encrypt(_NONCE, key, context.encode())


def _unwrapped(by: bytes, wrapped: bytes, context: str) -> bytes:
    """Raises InvalidTag."""
    return _cipher(by, wrapped[:SALT_BYTES]).decrypt(_NONCE, wrapped[SALT_BYTES:], context.encode())


def _cipher(key: bytes, salt: bytes) -> AESGCM:
    return AESGCM(blake3(salt, key=key).digest())
