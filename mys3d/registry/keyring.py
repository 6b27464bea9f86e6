"""Secrets: the cluster's own, and those of access keys that are sealed under them.    Floor: registry (pure).

Law: the registry sees a key only sealed. A secret that is sealed under an earlier cluster key is refused, so that after
one walk over all access keys that key is not needed any more. A member that leaves gets no envelope.
"""

from collections.abc import Iterator
from functools import lru_cache
from itertools import islice
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.access import Credential, Envelope, Keyring
from mys3d.model.members import MemberState
from mys3d.model.names import AccessKey
from mys3d.registry import faults, import_marks, keys, members
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

decode_credential: Final = lru_cache(maxsize=limits.rows_kept)(decoder(Credential).decode)
_keyring: Final = lru_cache(maxsize=4)(decoder(Keyring).decode)
_TAG_BYTES: Final = 16  # of AES-GCM, at the end of a sealed secret


class SecretFence(msgspec.Struct, frozen=True, array_like=True):
    """The condition of a proposal that an access key still has the sealed secret that verified its request."""

    access_key: AccessKey
    tag: bytes

    @classmethod
    def of(cls, access_key: AccessKey, sealed_secret: bytes) -> "SecretFence":
        return cls(access_key, sealed_secret[-_TAG_BYTES:])

    def refusal(self, reader: Reader) -> Rejected | None:
        key = credential(reader, self.access_key)
        if key is not None and key.sealed_secret[-_TAG_BYTES:] == self.tag:
            return None
        return Rejected(Reason.RIGHTS_CHANGED, "the secret that signed the request was replaced or resealed")


def keyring(reader: Reader) -> Keyring | None:
    row = reader.get(keys.KEYRING)
    return None if row is None else _keyring(row)


def key_generation(reader: Reader) -> int:
    """Of the present cluster key; 0 before the cluster has a keyring."""
    found = keyring(reader)
    return 0 if found is None else found.generation


def put_keyring(tx: Transaction, record: Keyring) -> None:
    tx.put(keys.KEYRING, encode(record))


def credential(reader: Reader, access_key: AccessKey) -> Credential | None:
    row = reader.get(keys.credential(access_key))
    return None if row is None else decode_credential(row)


def put_credential(tx: Transaction, record: Credential) -> None:
    tx.put(keys.credential(record.access_key), encode(record))


def drop_credential(tx: Transaction, access_key: AccessKey) -> None:
    tx.delete(keys.credential(access_key))


def credentials(reader: Reader, after: str, limit: int) -> list[Credential]:
    """At most `limit` access keys that sort after `after`."""
    start, stop = keys.stretch(keys.CREDENTIALS)
    rows = reader.scan(start + after.encode() + b"\x00" if after else start, stop)
    return [decode_credential(row) for _, row in islice(rows, limit)]


def root_credential(reader: Reader) -> Credential | None:
    """The first access key of root, which is its id. None: there is none. See also `root_keys.current_root_key`."""
    rows = (decode_credential(row) for _, row in reader.scan(*keys.stretch(keys.CREDENTIALS)))
    return next((credential for credential in rows if credential.is_root and not credential.stands_for), None)


def stale(tx: Transaction) -> Rejected:
    """The refusal of a secret that is not sealed under the present cluster key."""
    return Rejected(Reason.KEYS_ROTATED, f"seal the secret under cluster key {key_generation(tx)}")


def expel(tx: Transaction) -> None:
    """Make a rotation due: a member that knows the cluster key is leaving."""
    found = keyring(tx)
    if found is not None and not found.is_due:
        put_keyring(tx, msgspec.structs.replace(found, is_due=True))


class RotateKeys(msgspec.Struct, frozen=True, array_like=True, tag="rotate"):
    """Give the cluster another key and another authority. Join tokens that were made before are dropped.

    Refused: KEYS_ROTATED (`generation` is not the next, or secrets are still sealed under the key before the present
    one), MEMBERS_CHANGED (the envelopes are not those of the members that stay).
    """

    generation: int
    fingerprint: bytes
    authority: bytes  # certificate, PEM
    authority_key: bytes  # sealed under the new cluster key
    envelopes: tuple[Envelope, ...] = ()  # none: the founder writes down the keys that it made
    former: bytes = b""  # the present cluster key, sealed under the new one

    def fault(self) -> str:
        if len(self.envelopes) > limits.members_max:
            return f"{len(self.envelopes)} envelopes"
        sealed = (self.authority_key, self.former, *[each.sealed for each in self.envelopes])
        is_short = max(map(len, (self.fingerprint, *sealed))) <= limits.sealed_key_bytes_max
        fault = faults.number(self.generation) or faults.certificate(self.authority)
        return fault or ("" if is_short else f"a sealed key of more than {limits.sealed_key_bytes_max} bytes")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = keyring(tx)
        if self.generation != key_generation(tx) + 1:
            return Rejected(Reason.KEYS_ROTATED, f"the cluster key is number {key_generation(tx)}")
        if found is not None and found.former:
            return Rejected(Reason.KEYS_ROTATED, "some secrets are still sealed under the cluster key before this one")
        staying = [member.id for member in members.members(tx) if member.state is not MemberState.LEAVING]
        is_first = found is None and not self.envelopes  # a founder, who has the key already
        if not is_first and sorted(envelope.node for envelope in self.envelopes) != staying:
            return Rejected(Reason.MEMBERS_CHANGED, f"{len(staying)} members stay")
        for token in members.tokens(tx):
            members.drop_token(tx, token.secret_digest)
        record = Keyring(
            FORMAT,
            self.generation,
            self.fingerprint,
            self.authority,
            self.authority_key,
            self.envelopes,
            self.former,
        )
        put_keyring(tx, record)
        return Applied(at.index)


class Replacement(msgspec.Struct, frozen=True, array_like=True):
    """Another sealed secret of one access key."""

    access_key: AccessKey
    former: bytes  # the one that it replaces, and no other; empty: whichever is there
    sealed: bytes


class ReplaceSecrets(msgspec.Struct, frozen=True, array_like=True, tag="reseal"):
    """Seal some secrets again, or give their access keys others. What was deleted meanwhile stays deleted.

    Refused: KEYS_ROTATED (they are sealed under an earlier cluster key).
    """

    generation: int
    replacements: tuple[Replacement, ...]
    is_last: bool = False  # nothing is sealed under the former cluster key any more: forget it

    def fault(self) -> str:
        if len(self.replacements) > limits.secrets_replaced_max:
            return f"{len(self.replacements)} secrets"
        return faults.number(self.generation) or faults.names(*[each.access_key for each in self.replacements])

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = keyring(tx)
        if found is None or self.generation != found.generation:
            return stale(tx)
        for replacement in self.replacements:
            before = credential(tx, replacement.access_key)
            if before is not None and replacement.former in (b"", before.sealed_secret):
                put_credential(tx, msgspec.structs.replace(before, sealed_secret=replacement.sealed))
                if replacement.former:
                    import_marks.note_resealed(tx, before.access_key, replacement.former, replacement.sealed)
        if self.is_last:
            put_keyring(tx, msgspec.structs.replace(found, former=b""))
        return Applied(at.index)


def check_access(reader: Reader) -> Iterator[str]:
    """Tokens and access keys lie under their names; the keyring decodes."""
    keyring(reader)
    count = 0
    for key, row in reader.scan(*keys.stretch(keys.TOKENS)):
        count += 1
        token = members.decode_token(row)
        if keys.token(token.secret_digest) != key:
            yield f"join token {token.secret_digest.hex()} lies under another key"
    if count > limits.tokens_max:
        yield f"there are {count} join tokens"
    for key, row in reader.scan(*keys.stretch(keys.CREDENTIALS)):
        found = decode_credential(row)
        if keys.credential(found.access_key) != key:
            yield f"access key {found.access_key} lies under another key"
