"""Which access key root signs with, and whether root is refused.

Invariant: root's first access key stays its id, because it owns buckets and heads an account. Later keys stand for it.
Source: docs/decisions/0146-minio-access.md.
"""

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.config.cluster_settings import RootAccess
from mys3d.errors import Reason, Rejected
from mys3d.model.access import ROOTS, Credential
from mys3d.model.names import AccessKey, UserId
from mys3d.registry import cluster, faults, keyring, keys, users
from mys3d.registry.codec import FORMAT
from mys3d.registry.keyring import SecretFence
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


def current_root_key(reader: Reader) -> Credential | None:
    """The key that root signs with. None: the cluster has none yet."""
    rows = (keyring.decode_credential(row) for _, row in reader.scan(*keys.stretch(keys.CREDENTIALS)))
    return next((key for key in rows if key.is_root and not key.is_disabled), None)


def is_key_refused(reader: Reader, key: Credential) -> bool:
    """True for a disabled key, and with `root_access=off` for root's key and root's service accounts."""
    if key.is_disabled:
        return True
    if cluster.settings(reader).root_access is RootAccess.ON:
        return False
    return key.is_root or key.user == users.user_named(reader, ROOTS)


def fence_refusal(reader: Reader, fence: SecretFence) -> Rejected | None:
    """Why a write of root, whose key was verified against rows that may be outdated, must not take effect."""
    key = keyring.credential(reader, fence.access_key)
    if key is not None and key.is_root and is_key_refused(reader, key):
        return Rejected(Reason.RIGHTS_CHANGED)
    return fence.refusal(reader)


class ReplaceRootKey(msgspec.Struct, frozen=True, array_like=True, tag="rootkey"):
    """Give root another secret, or another access key. As in MinIO, the latter also disables root's service accounts.

    Refused: RIGHTS_CHANGED (root no longer signs with `former`), ACCESS_KEY_EXISTS (a user has the new key),
    KEYS_ROTATED (the secret is sealed under an earlier cluster key), INVALID_COMMAND (a new key has no secret).
    """

    former: AccessKey
    access_key: AccessKey
    sealed_secret: bytes  # empty, with the same access key: the secret stays
    generation: int
    digest: bytes = b""  # of the key, if it is to be remembered

    def fault(self) -> str:
        return faults.names(self.former, self.access_key) or faults.number(self.generation)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if self.generation != keyring.key_generation(tx):
            return keyring.stale(tx)
        former, key = keyring.credential(tx, self.former), keyring.credential(tx, self.access_key)
        if former is None or not former.is_root or former.is_disabled:
            return Rejected(Reason.RIGHTS_CHANGED)
        if not self.sealed_secret and self.access_key != self.former:
            return Rejected(Reason.INVALID_COMMAND)
        if (key is not None and not key.is_root) or users.user(tx, UserId(self.access_key)) is not None:
            return Rejected(Reason.ACCESS_KEY_EXISTS)
        if self.access_key != self.former:
            for each in (former, *_service_accounts(tx)):
                keyring.put_credential(tx, replace(each, is_disabled=True))
        key = key or Credential(FORMAT, self.access_key, b"", former.user, True, at.now, stands_for=former.root_id)
        keyring.put_credential(
            tx, replace(key, sealed_secret=self.sealed_secret or key.sealed_secret, is_disabled=False)
        )
        if self.digest and (first := keyring.credential(tx, AccessKey(former.root_id))) is not None:
            digests = (*(each for each in first.configured_digests if each != self.digest), self.digest)
            keyring.put_credential(tx, replace(first, configured_digests=digests[-limits.configured_root_keys_max :]))
        return Applied(at.index)


def _service_accounts(reader: Reader) -> list[Credential]:
    holder = users.user_named(reader, ROOTS)
    names = [] if holder is None else users.access_keys(reader, holder)
    return [key for name in names if (key := keyring.credential(reader, name)) is not None]
