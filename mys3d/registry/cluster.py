"""The cluster: its start and settings, who joins and leaves, epochs of collection.        Floor: registry (pure)."""

from collections.abc import Iterator, Sequence
from functools import lru_cache
from typing import Final

import msgspec

from mys3d import limits
from mys3d.config.cluster_settings import (
    AuditReads,
    AutoEncryption,
    ClusterSettings,
    DiskTiering,
    DropLeadingSlash,
    ErasureCoding,
    MinioAccess,
    MinioCompatible,
    MinioHabits,
    RootAccess,
    SingleMachineWrites,
    WriteQuorum,
    fault_of,
)
from mys3d.errors import Reason, Rejected
from mys3d.model.members import Addresses, Intent, Layout, Member, MemberState
from mys3d.model.names import Epoch, GcEpoch, Instant, LogIndex, NodeId
from mys3d.registry import coding_plans, faults, keyring, keys, layout, members
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction


class Cluster(msgspec.Struct, frozen=True, array_like=True):
    """What was fixed when the cluster was made."""

    format: int
    cluster_id: bytes
    region: str
    created_at: Instant
    former: tuple[str, ...] = ()  # of a recovered cluster: the names of the other members of the one before


class GcEpochRow(msgspec.Struct, frozen=True, array_like=True):
    format: int
    epoch: GcEpoch


class GcHoldRow(msgspec.Struct, frozen=True, array_like=True):
    """Until when no epoch of garbage collection begins. The row goes with the next one that does."""

    format: int
    until: Instant


_cluster: Final = decoder(Cluster).decode
_gc_epoch: Final = lru_cache(maxsize=4)(decoder(GcEpochRow).decode)  # rows that are read again and again are decoded
_settings: Final = lru_cache(maxsize=4)(decoder(ClusterSettings).decode)  # once, by their bytes
_hold: Final = decoder(GcHoldRow).decode
_DEFAULTS: Final = ClusterSettings()


def cluster(reader: Reader) -> Cluster | None:
    row = reader.get(keys.CLUSTER)
    return None if row is None else _cluster(row)


def put_cluster(tx: Transaction, record: Cluster) -> None:
    tx.put(keys.CLUSTER, encode(record))


def put_former(tx: Transaction, names: tuple[str, ...]) -> None:
    record = cluster(tx)
    assert record is not None, "only a cluster has former members"
    put_cluster(tx, msgspec.structs.replace(record, former=names))


def not_returned(reader: Reader) -> tuple[str, ...]:
    """The former members of a recovered cluster whose names no member has. They may hold blobs that it lacks."""
    present = (each for each in members.members(reader) if not (each.is_former and each.state is MemberState.LEAVING))
    record, names = cluster(reader), {member.name for member in present}
    return () if record is None else tuple(name for name in record.former if name not in names)


def gc_epoch(reader: Reader) -> GcEpoch:
    """The garbage collection epoch; 0 before the cluster is initialised."""
    row = reader.get(keys.GC_EPOCH)
    return GcEpoch(0) if row is None else _gc_epoch(row).epoch


def put_gc_epoch(tx: Transaction, epoch: GcEpoch) -> None:
    tx.put(keys.GC_EPOCH, encode(GcEpochRow(FORMAT, epoch)))


def settings(reader: Reader) -> ClusterSettings:
    row = reader.get(keys.SETTINGS)
    return _DEFAULTS if row is None else _settings(row)


def put_settings(tx: Transaction, record: ClusterSettings) -> None:
    tx.put(keys.SETTINGS, encode(record))


def held_until(reader: Reader) -> Instant:
    """Until when no epoch begins; 0: nothing holds them."""
    row = reader.get(keys.GC_HOLD)
    return Instant(0) if row is None else _hold(row).until


def put_hold(tx: Transaction, until: Instant) -> None:
    tx.put(keys.GC_HOLD, encode(GcHoldRow(FORMAT, until)))


def drop_hold(tx: Transaction) -> None:
    tx.delete(keys.GC_HOLD)


class InitialiseCluster(msgspec.Struct, frozen=True, array_like=True, tag="init"):
    """The first command of a cluster: its id, its first member and the layout of epoch 1 with that one home."""

    cluster_id: bytes
    node: NodeId
    name: str
    incarnation: bytes
    addresses: Addresses
    zone: str
    capacity_bytes: int
    region: str
    level: int = 0
    certificate: bytes = b""

    def fault(self) -> str:
        return _fault_of_member(self.node, (self.name, self.zone), (self.capacity_bytes, self.level), self.certificate)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if cluster(tx) is not None:
            return Rejected(Reason.ALREADY_INITIALISED)
        put_cluster(tx, Cluster(FORMAT, self.cluster_id, self.region, at.now))
        members.put_member(tx, _member(self, MemberState.ACTIVE, at.index))
        members.put_voters(tx, (self.node,))
        base = ((self.node,),) * limits.partitions_count
        layout.put_layout(tx, Layout(FORMAT, Epoch(1), Epoch(0), LogIndex(0), base))
        put_gc_epoch(tx, GcEpoch(1))
        return Applied(at.index)


class JoinMember(msgspec.Struct, frozen=True, array_like=True, tag="join"):
    """Consume a token and add a member (state joining). Both or nothing. Refused: TOKEN_INVALID, MEMBER_EXISTS,
    NAME_TAKEN, SOFTWARE_TOO_OLD (it knows less than all members, so the log may hold what it does not know),
    STILL_NEEDED (a witness where `members.obstacle_to_witness` finds one)."""

    secret_digest: bytes
    node: NodeId
    name: str
    incarnation: bytes
    addresses: Addresses
    zone: str
    capacity_bytes: int
    level: int = 0
    certificate: bytes = b""
    is_witness: bool = False
    replaces: NodeId | None = None  # of a witness: the one that is removed next
    single_machine_writes: bool = False  # of a witness: switch this setting on

    def fault(self) -> str:
        if not self.is_witness and (self.replaces is not None or self.single_machine_writes):
            return "options of a witness for a storage member"
        return _fault_of_member(self.node, (self.name, self.zone), (self.capacity_bytes, self.level), self.certificate)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        token = members.token(tx, self.secret_digest)
        if token is None or token.expires_at <= at.now:
            return Rejected(Reason.TOKEN_INVALID)
        if members.member(tx, self.node) is not None:
            return Rejected(Reason.MEMBER_EXISTS, self.node)
        if members.lowest_level(tx) >= members.UNIQUE_NAMES and _is_taken(tx, self.name, self.node):
            return Rejected(Reason.NAME_TAKEN, self.name)
        if self.level < members.lowest_level(tx):
            return Rejected(Reason.SOFTWARE_TOO_OLD, "all members run newer software: install that first")
        if len(members.members(tx)) >= limits.members_max:
            return Rejected(Reason.TOO_LARGE, f"a cluster has at most {limits.members_max} members")
        if self.is_witness and (obstacle := members.obstacle_to_witness(tx, self.replaces)):
            return Rejected(Reason.STILL_NEEDED, obstacle)
        members.drop_token(tx, self.secret_digest)
        member = _member(self, MemberState.JOINING, at.index)
        members.put_member(tx, msgspec.structs.replace(member, is_witness=self.is_witness))
        if self.single_machine_writes:
            put_settings(tx, msgspec.structs.replace(settings(tx), single_machine_writes=SingleMachineWrites.ON))
        return Applied(at.index)


class UpdateMember(msgspec.Struct, frozen=True, array_like=True, tag="member"):
    """Change what a member says of itself. None: keep. Refused: NO_SUCH_MEMBER (also to activate a removed one),
    NAME_TAKEN, MEMBER_VOTES (another incarnation of a voter: it loses its vote first)."""

    node: NodeId
    incarnation: bytes | None = None
    addresses: Addresses | None = None
    zone: str | None = None
    capacity_bytes: int | None = None
    state: MemberState | None = None
    level: int | None = None
    certificate: bytes | None = None
    name: str | None = None
    intent: Intent | None = None
    away_since: Instant | None = None
    is_excluded: bool | None = None
    former_partitions: bytes | None = None
    machine: str | None = None

    def fault(self) -> str:
        if len(self.former_partitions or b"") not in (0, limits.partitions_count // 8):
            return f"expected a bit for each of {limits.partitions_count} partitions"
        names = ("kept" if self.name is None else self.name, self.machine or "none")
        numbers = (self.capacity_bytes, self.level, self.away_since)
        return _fault_of_member(self.node, names, numbers, self.certificate or b"")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        member = members.member(tx, self.node)
        if member is None:
            return Rejected(Reason.NO_SUCH_MEMBER, self.node)
        is_late = self.state is MemberState.ACTIVE and member.state is MemberState.LEAVING  # it raced with a removal
        if is_late and members.lowest_level(tx) >= members.FINAL_REMOVALS:
            return Rejected(Reason.NO_SUCH_MEMBER, self.node)
        if self.incarnation not in (None, member.incarnation) and self.node in members.voters(tx):
            return Rejected(Reason.MEMBER_VOTES, self.node)
        if self.name not in (None, member.name) and _is_taken(tx, self.name, self.node):
            return Rejected(Reason.NAME_TAKEN, self.name)
        if self.state is MemberState.LEAVING and not member.is_former:  # that one never had the keys
            keyring.expel(tx)
        changed = msgspec.structs.replace(member, **_given(self, "node"))
        members.put_member(tx, msgspec.structs.replace(changed, level=max(changed.level, member.level)))
        if changed.level > member.level:
            _write_again(tx)
        return Applied(at.index)


class RemoveMember(msgspec.Struct, frozen=True, array_like=True, tag="remove"):
    """Drop the row of a leaving member. Refused: NO_SUCH_MEMBER, STILL_NEEDED (it votes, has data, or is to stay)."""

    node: NodeId

    def fault(self) -> str:
        return faults.names(self.node)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        member, found = members.member(tx, self.node), layout.layout(tx)
        if member is None:
            return Rejected(Reason.NO_SUCH_MEMBER, self.node)
        homes = found.base + found.target if found is not None else ()
        is_needed = self.node in members.voters(tx) or any(self.node in each for each in homes)
        plan = coding_plans.coding_plan(tx)
        if is_needed or (plan is not None and self.node in plan.nodes) or member.state is not MemberState.LEAVING:
            return Rejected(Reason.STILL_NEEDED, self.node)
        members.drop_member(tx, self.node)
        return Applied(at.index)


class ChangeSettings(msgspec.Struct, frozen=True, array_like=True, tag="set"):
    """Change settings of the whole cluster. None: keep. INVALID_COMMAND when a number is out of its bounds."""

    write_quorum: WriteQuorum | None = None
    straggler_ms: int | None = None
    gc_period_ms: int | None = None
    dead_after_ms: int | None = None
    audit_reads: AuditReads | None = None
    day_ms: int | None = None
    small_body_bytes: int | None = None
    rebuild_after_ms: int | None = None
    repair_bytes_per_second: int | None = None
    survive: int | None = None
    single_machine_writes: SingleMachineWrites | None = None
    event_backlog_max: int | None = None
    auto_encryption: AutoEncryption | None = None
    default_kms_key: str | None = None
    erasure_coding: ErasureCoding | None = None
    erasure_coding_after_ms: int | None = None
    maintenance_window: str | None = None
    disk_tiering: DiskTiering | None = None
    drop_leading_slash: DropLeadingSlash | None = None
    minio_access: MinioAccess | None = None
    root_access: RootAccess | None = None
    minio_habits: MinioHabits | None = None
    minio_compatible: MinioCompatible | None = None
    minio_region: str | None = None
    minio_origins: str | None = None
    minio_kms_fingerprint: str | None = None

    def fault(self) -> str:
        return next(filter(None, (fault_of(name, value) for name, value in _given(self).items())), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        put_settings(tx, msgspec.structs.replace(settings(tx), **_given(self)))
        return Applied(at.index)


class BumpGcEpoch(msgspec.Struct, frozen=True, array_like=True, tag="gc"):
    """Advance the garbage collection epoch to `epoch` = current + 1. Any other number changes nothing.

    With `held_until` it has all such commands change nothing until then, so that no blob is deleted that is named now.
    """

    epoch: GcEpoch
    held_until: Instant = Instant(0)  # 0: do not hold

    def fault(self) -> str:
        return faults.number(self.epoch) or faults.number(self.held_until)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        hold = held_until(tx)
        if self.held_until:
            until = min(self.held_until, at.now + limits.gc_hold_ms_max)
            put_hold(tx, Instant(max(until, hold)))
            return Applied(at.index)
        if at.now < hold:
            return Applied(at.index)
        if hold:
            drop_hold(tx)
        if self.epoch == gc_epoch(tx) + 1:
            put_gc_epoch(tx, self.epoch)
        return Applied(at.index)


def _member(command: InitialiseCluster | JoinMember, state: MemberState, index: LogIndex) -> Member:
    return Member(
        FORMAT,
        command.node,
        command.name,
        command.incarnation,
        command.addresses,
        command.zone,
        command.capacity_bytes,
        state,
        joined_at=index,
        level=command.level,
        certificate=command.certificate,
    )


def _given(command: UpdateMember | ChangeSettings, *but: str) -> dict[str, object]:
    """The fields of a command that it wants changed: None keeps what is there."""
    fields = ((name, getattr(command, name)) for name in command.__struct_fields__ if name not in but)
    return {name: value for name, value in fields if value is not None}


def _is_taken(tx: Transaction, name: str, node: NodeId) -> bool:
    """True when another node has this name. Some have, where the first release let them join."""
    return any(member.name == name and member.id != node for member in members.members(tx))


def _write_again(tx: Transaction) -> None:
    """When the last member is upgraded, these rows have other bytes where older software wrote them: now nowhere."""
    for member in members.members(tx):
        members.put_member(tx, member)


def _fault_of_member(node: str, names: Sequence[str], numbers: Sequence[int | None], certificate: bytes) -> str:
    fault = faults.names(*names) or faults.names(node)
    fault = fault or next((fault for number in numbers if (fault := faults.number(number or 0))), "")
    return fault or faults.certificate(certificate)


def check_members(reader: Reader) -> Iterator[str]:
    """Voters are members. Once there is a cluster, it has a voter, a layout and an epoch of collection."""
    known: dict[NodeId, Member] = {}
    for key, row in reader.scan(*keys.stretch(keys.MEMBERS)):
        member = members.decode_member(row)
        known[member.id] = member
        if keys.member(member.id) != key:
            yield f"member {member.id} lies under another key"
    voters = members.voters(reader)
    if cluster(reader) is None:
        if known:
            yield "there are members and no cluster"
        return
    for node in voters:
        if node not in known:
            yield f"voter {node} is no member"
    if not voters or len(dict.fromkeys(voters)) != len(voters):
        yield f"the voters are {voters}"
    if layout.layout(reader) is None or gc_epoch(reader) < 1:
        yield "a cluster has a layout and an epoch of collection"
