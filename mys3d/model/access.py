"""Who may speak to the store.        Floor: model (pure). Called by: registry, policy, operations.

Law: a secret is stored only sealed under the cluster key; the registry never sees it in plain text.
"""

import enum
import re
from base64 import b32encode
from functools import lru_cache
from hashlib import sha256
from typing import Final

import msgspec

from mys3d.model.names import AccessKey, Instant, NodeId, UserId

_ID_CHARS: Final = 17  # after the four letters that say what kind of thing it is


class Credential(msgspec.Struct, frozen=True, array_like=True):
    """The row of one access key."""

    format: int
    access_key: AccessKey
    sealed_secret: bytes  # nonce (12 bytes) + AES-256-GCM ciphertext, bound to the access key
    user: str  # a user id; a word of our own for root's
    is_root: bool
    created_at: Instant
    expires_at: Instant | None = None  # None: never
    policy: str = ""  # limits what the key is good for; empty: its user may do with it whatever the user may
    used_at: Instant = Instant(0)  # to the hour; 0: not yet
    is_disabled: bool = False  # refused until someone switches it on again
    title: str = ""  # what its user calls it
    description: str = ""
    stands_for: str = ""  # of a later key of root: root's first access key
    configured_digests: tuple[bytes, ...] = ()  # of root's first key: the keys that root has had

    @property
    def root_id(self) -> UserId:
        """Of a key of root: the id under which root owns things."""
        return UserId(self.stands_for or self.access_key)


class User(msgspec.Struct, frozen=True, array_like=True):
    """The row of one user. Root has none: it is the user of a key that says so."""

    format: int
    id: UserId
    name: str
    email: str  # empty: none
    created_at: Instant
    account: str = ""  # whose account it is a member of: another user's, or root's; empty: it has its own
    is_case_sensitive: bool = False  # a member that is found only by its exact name, as `bob` beside `Bob`


class Password(msgspec.Struct, frozen=True, array_like=True):
    """The row of what a user signs in to the console with."""

    format: int
    digest: str  # of Argon2id, in its usual notation: $argon2id$v=19$m=...
    created_at: Instant  # of the first one since the user had none
    must_change: bool = False  # it is good for one thing: to choose another one


ROOT_ACCOUNT: Final = "000000000000"
ROOTS: Final = "root-keys"  # the user that has the service accounts of root
DISABLED: Final = "user-is-disabled"  # the inline policy of a disabled user or group, which denies everything
_HEAD: Final = re.compile(r"[0-9a-f]{64}")
_MINIO_POLICY: Final = re.compile(r'[ \t\r\n]*\{[ \t\r\n]*"MinIO"')
_SCOPED: Final = re.compile(r"[0-9]{12}/")


@lru_cache(maxsize=1024)
def account_number(head: UserId) -> str:
    """The 12 digits that stand for the account of a user. Empty: no one's. All that is no user is root."""
    if not head:
        return ""
    if _HEAD.fullmatch(head) is None:
        return ROOT_ACCOUNT
    return f"{int(head, 16) % (10**12 - 1) + 1:012d}"


def scoped(head: UserId, name: str) -> str:
    """How a member, group, policy or role of an account is stored, so that those of two accounts never meet."""
    number = account_number(head)
    return name if number == ROOT_ACCOUNT else f"{number}/{name}"


def is_scoped(name: str) -> bool:
    """True when a name says which account it belongs to."""
    return _SCOPED.match(name) is not None


def is_minio_policy(text: str) -> bool:
    """True for the text of a policy that has MinIO's meaning: see `policy.minio`."""
    return _MINIO_POLICY.match(text) is not None


def member_id(user: UserId) -> str:
    """The id of a member of an account, as AWS writes one: AIDA and 17 characters."""
    return f"AIDA{user[:17].upper()}"


def bare(name: str) -> str:
    """The name that `scoped` was given."""
    return name.rpartition("/")[2]


class ReadyMade(enum.StrEnum):
    """Policies that every cluster has."""

    READ_ONLY = "read-only"
    READ_WRITE = "read-write"
    WRITE_ONLY = "write-only"
    ADMINISTRATOR = "administrator"


class Rights(msgspec.Struct, frozen=True, array_like=True):
    """The row of what a user or group may do beyond its own buckets. A group is there while its row is."""

    format: int
    revision: int  # the log index that wrote it
    policies: tuple[str, ...] = ()  # names; one that begins with a colon is ready-made
    inline: tuple[tuple[str, str], ...] = ()  # policies that it alone has: name and text
    boundary: str = ""  # the name of a policy that limits it; empty: none
    groups: tuple[str, ...] = ()  # of a user, whose policies count for it as well
    path: str = "/"  # where IAM keeps it: /, or folders between slashes
    tags: tuple[tuple[str, str], ...] = ()
    description: str = ""
    created_at: Instant = Instant(0)
    trust: str = ""  # of a role: the policy that says who may assume it
    session_seconds: int = 3600  # of a role: how long a session of it lasts at most
    name: str = ""  # of a group or role, as it was written: its key has small letters
    strict: tuple[str, ...] = ()  # the names in `inline` of those that are strict, as in `NamedPolicy`
    trust_maps_audience: bool = False  # `trust` reads aud and azp as Amazon does. False: release 0.2 stored it


class NamedPolicy(msgspec.Struct, frozen=True, array_like=True):
    """The row of a policy that users and groups share."""

    format: int
    name: str
    text: str
    changed_at: Instant
    revision: int = 0  # the log index that wrote it
    path: str = "/"
    description: str = ""
    tags: tuple[tuple[str, str], ...] = ()
    created_at: Instant = Instant(0)
    versions: tuple[tuple[int, Instant, str], ...] = ()  # number, time, text; empty text: the one that counts
    versions_count: int = 1  # that there ever were
    # Tags of uploads need s3:PutObjectTagging, and aud has its meaning at Amazon. False: release 0.2 stored the text.
    is_strict: bool = False


class IdentityProvider(msgspec.Struct, frozen=True, array_like=True):
    """An OpenID Connect provider whose users may assume roles of an account."""

    url: str  # https://...
    clients: tuple[str, ...]  # for which it may have made a token
    thumbprints: tuple[str, ...]  # kept for clients that want to read them; TLS is verified as for everyone
    created_at: Instant
    tags: tuple[tuple[str, str], ...] = ()


class JoinToken(msgspec.Struct, frozen=True, array_like=True):
    """The row of one join token: only the BLAKE3 digest of its secret is kept."""

    format: int
    secret_digest: bytes
    expires_at: Instant


class Authority(msgspec.Struct, frozen=True):
    """The cluster's own certificate authority, PEM. It certifies nodes that join."""

    certificate: bytes
    key: bytes  # empty: kept in the registry, sealed under the cluster key


class Envelope(msgspec.Struct, frozen=True, array_like=True):
    """The cluster key, sealed for one member: only the private key of its certificate opens it."""

    node: NodeId
    sealed: bytes


class Keyring(msgspec.Struct, frozen=True, array_like=True):
    """The row of the cluster's own secrets. Absent in a cluster that only the first release has run."""

    format: int
    generation: int  # counts the cluster keys from 1
    fingerprint: bytes  # of the cluster key: tells a node whether the one that it has is this one
    authority: bytes  # certificate, PEM
    authority_key: bytes  # PEM, sealed under the cluster key
    envelopes: tuple[
        Envelope, ...
    ] = ()  # one for each member that was there; who came later got the key with its grant
    former: bytes = b""  # the key before, sealed under this one, until no secret is sealed under that any more
    is_due: bool = False  # a member that knows the key is leaving: rotate it


def identifier(kind: str, *facts: str) -> str:
    """An id as AWS makes them, such as AROACKCEVSQ6C2EXAMPLE: it is another one when something is made again."""
    return kind + b32encode(sha256("\0".join(facts).encode()).digest()).decode()[:_ID_CHARS]


def role_id(rights: Rights) -> str:
    """The id of a role, which its sessions show."""
    return identifier("AROA", rights.name, str(rights.created_at))
