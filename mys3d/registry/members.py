"""Members, voters, join tokens, and what the software of all members knows.        Floor: registry (pure)."""

from functools import lru_cache
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.access import JoinToken
from mys3d.model.members import Member, MemberState
from mys3d.model.names import Instant, NodeId
from mys3d.registry import faults, keys
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

AUDIT: Final = 2  # from this level on, a node answers questions about its audit log
LIVE: Final = 2  # from this level on, a node tells another one what it does at present
COUNTERS: Final = 2  # from this level on, what a bucket holds is counted as it changes
CARRIED: Final = 2  # from this level on, small bodies may travel in the log
COPIES: Final = 2  # from this level on, a node reads its copies again when another one asks
CHECKED_LISTS: Final = 2  # from this level on, lists of grants are checked against their bucket when they take effect
KEYS_OF_UPLOADS: Final = 2  # from this level on, an upload remembers what its key held when it was begun
TIMES_OF_RENAMES: Final = 2  # from this level on, a version says when it was renamed
STRICT_POLICIES: Final = 3  # from this level on, a new policy allows the tags of an upload only if it says so
FREE_NAMES: Final = 3  # from this level on, names of groups and policies may have spaces, colons and any letters
MINIO_POLICIES: Final = 3  # from this level on, a policy may have MinIO's meaning, and jwt: keys have values
LARGE_OBJECTS: Final = 2  # from this level on, objects have up to 48.8 TiB and not 5
UNIQUE_NAMES: Final = 2  # from this level on, a node that joins has a name of its own
REPLACED_CHANGES: Final = 2  # from this level on, a running change of the layout can be replaced by another
ROTATION: Final = 2  # from this level on, the cluster's own keys can be rotated
KEY_USES: Final = 2  # from this level on, the last use of an access key is recorded
FORM_EVENTS: Final = 2  # from this level on, an upload by a form is an event of its own kind
ALERTS: Final = 3  # from this level on, a node shares in sending problems to a webhook
EVENT_DETAILS: Final = 3  # from this level on, events have a caller and a sequencer of time, and backlogs a limit
SCHEDULES: Final = 3  # from this level on, backups are scheduled and recorded in the registry
BACKUP_COPIES: Final = 3  # from this level on, software knows that a backup stores its metadata twice
RECLAIM: Final = 3  # from this level on, a node frees space when another one asks
AUTHORS: Final = 3  # from this level on, rules of replication remember who configured them
LOCKS_OF_RENAMES: Final = 3  # from this level on, a renamed object gets the default retention of its bucket
UNSET_HOLDS: Final = 3  # from this level on, a lock says whether its legal hold was ever set
DISK_COPIES: Final = 3  # from this level on, a node keeps copies on several of its disks
REZONING: Final = 3  # from this level on, copies move when members change their zones or machines
REBUILDS: Final = 3  # from this level on, absences are recorded, and the copies of a dead member are rebuilt
REPLICA_REPAIRS: Final = 3  # from this level on, failed copies back off, and a deletion restores what lay beneath
RESTORES: Final = 3  # from this level on, snapshots of buckets can be restored
MORE_DOCUMENTS: Final = (
    3  # from this level on, a bucket has more than 100 metrics, analytics and tiering configurations
)
BUCKET_TAG_CONDITIONS: Final = 3  # from this level on, policies can ask for the tags of a bucket
IMPORTS: Final = 3  # from this level on, other stores can be imported
SHARED_EXPIRY: Final = 3  # from this level on, the outcomes of several entries share one expiry list
ERASURE_CODING: Final = 3  # from this level on, blobs may be stored as shards
DISK_TIERING: Final = 4  # the level from which nodes place blobs and mirrors by the classes of their disks
WITNESSES: Final = 3  # from this level on, a member may be a witness
SECRET_FENCES: Final = 4  # from this level on, a proposal may depend on the secret that signed its request
LINKS: Final = 4  # from this level on, a body that a snapshot shares with other versions is counted once
DISK_ORDER: Final = 4  # from this level on, a node tells another one where blobs lie on its hard disks
APPENDS: Final = 4  # from this level on, bytes can be appended to an object
INDEX_CONDITIONS: Final = 4  # from this level on, a condition can exclude the versions that were made after an entry
TAG_CONDITIONS: Final = 4  # from this level on, a write can depend on the tags of the version that it replaces
LISTED_CHECKSUMS: Final = 4  # from this level on, no node shows checksums of parts that their upload would refuse
LATIN_FIELDS: Final = 4  # from this level on, an object says which of its headers were fields of a form
SOSAPI: Final = 4  # from this level on, a node answers for the two objects of Veeam's SOSAPI
LOST_COPIES: Final = 4  # from this level on, no older version replaces the replica of one that was given up
WRITE_PAUSES: Final = 4  # from this level on, replication pauses between writes to a key if its target needs that
COUNTED_TIME: Final = 5  # from this level on, a jump of the clock or a long gap counts only once it is confirmed
EARLY_EMPTYING: Final = 5  # from this level on, a node empties a directory without waiting for garbage collection
MISSING_DELETES: Final = 5  # from this level on, a client's delete with If-Match fails if there is no object
LEADING_SLASHES: Final = 5  # from this level on, a bucket can drop the leading slashes of keys
BUCKET_COUNTERS: Final = 5  # from this level on, a node tells what it has served for each bucket
MANAGED_FILES: Final = 5  # from this level on, a declared file can manage what it declares
FINAL_REMOVALS: Final = 5  # from this level on, a removed member never becomes active again
MAINTENANCE_WINDOWS: Final = 4  # from this level on, routine work can wait for a maintenance window
WRONG_SHARDS: Final = 4  # from this level on, a node tells the fingerprints of its shards, and quarantines wrong ones


class VotersRow(msgspec.Struct, frozen=True, array_like=True):
    format: int
    nodes: tuple[NodeId, ...]


decode_member: Final = lru_cache(maxsize=limits.members_max)(decoder(Member).decode)
_ROWS: Final = keys.stretch(keys.MEMBERS)
decode_token: Final = decoder(JoinToken).decode
_voters: Final = lru_cache(maxsize=4)(decoder(VotersRow).decode)


def member(reader: Reader, node: NodeId) -> Member | None:
    row = reader.get(keys.member(node))
    return None if row is None else decode_member(row)


def members(reader: Reader) -> tuple[Member, ...]:
    """All members, by node id."""
    return tuple([decode_member(row) for _, row in reader.scan(*_ROWS)])


def put_member(tx: Transaction, record: Member) -> None:
    tx.put(keys.member(record.id), encode(record))


def drop_member(tx: Transaction, node: NodeId) -> None:
    tx.delete(keys.member(node))


def voters(reader: Reader) -> tuple[NodeId, ...]:
    row = reader.get(keys.VOTERS)
    return () if row is None else _voters(row).nodes


def put_voters(tx: Transaction, nodes: tuple[NodeId, ...]) -> None:
    tx.put(keys.VOTERS, encode(VotersRow(FORMAT, nodes)))


def token(reader: Reader, secret_digest: bytes) -> JoinToken | None:
    row = reader.get(keys.token(secret_digest))
    return None if row is None else decode_token(row)


def tokens(reader: Reader) -> list[JoinToken]:
    return [decode_token(row) for _, row in reader.scan(*keys.stretch(keys.TOKENS))]


def put_token(tx: Transaction, record: JoinToken) -> None:
    tx.put(keys.token(record.secret_digest), encode(record))


def drop_token(tx: Transaction, secret_digest: bytes) -> None:
    tx.delete(keys.token(secret_digest))


def lowest_level(reader: Reader) -> int:
    """The level that every member knows."""
    return min((member.level for member in members(reader)), default=0)


def below(reader: Reader, level: int) -> tuple[str, ...]:
    """The names of the members whose software does not know a level."""
    return tuple(sorted(member.name for member in members(reader) if member.level < level))


def ids_below(reader: Reader, level: int) -> set[NodeId]:
    """As `below`, but their ids."""
    return {member.id for member in members(reader) if member.level < level}


def obstacle_to_witness(reader: Reader, replaces: NodeId | None = None) -> str:
    """Why a witness cannot join now, and what to do. Empty: it can. `replaces`: the member that it would succeed."""
    old = below(reader, WITNESSES)
    if old:
        return f"a witness needs newer software on all members: upgrade {', '.join(old)} first"
    staying = [each for each in members(reader) if each.state is not MemberState.LEAVING and each.id != replaces]
    witness = next((each for each in staying if each.is_witness), None)
    if witness is not None:
        return f"{witness.name} is the witness of this cluster already: a second one would survive no further failure"
    if sum(each.is_staying() for each in staying) < 2:
        return "with one storage machine a witness would survive no further failure: join a second machine first"
    return ""


def incarnations(reader: Reader) -> dict[NodeId, bytes]:
    """In which incarnation each member votes, or voted last."""
    return {member.id: member.incarnation for member in members(reader)}


def has_token(reader: Reader, secret_digest: bytes) -> bool:
    """True while a join token of this secret is known, expired or not."""
    return token(reader, secret_digest) is not None


def pin(tx: Transaction, node: NodeId, incarnation: bytes) -> None:
    """From here on `node` votes in this incarnation. Without a row (the founder's comes later) nothing is pinned."""
    found = member(tx, node)
    if found is not None and found.incarnation != incarnation:
        put_member(tx, msgspec.structs.replace(found, incarnation=incarnation))


class CreateToken(msgspec.Struct, frozen=True, array_like=True, tag="token"):
    """Remember a join token by the digest of its secret. Expired tokens are dropped by the same rule."""

    secret_digest: bytes
    expires_at: Instant

    def fault(self) -> str:
        return faults.number(self.expires_at)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        known = tokens(tx)
        expired = [token for token in known if token.expires_at <= at.now]
        for token in expired:
            drop_token(tx, token.secret_digest)
        if len(known) - len(expired) >= limits.tokens_max:
            return Rejected(Reason.TOO_LARGE, f"{limits.tokens_max} join tokens are still good")
        put_token(tx, JoinToken(FORMAT, self.secret_digest, self.expires_at))
        return Applied(at.index)
