"""Records where a cluster has branched from an earlier state: by a restore, a recovery, a copy or a rollback.

The former history may have gone on, at the same targets and with the same log indexes.
Invariant: a new history begins with all targets and backup schedules paused, and the replicas of its versions have
other origins than those of the former one. A cluster without the row has had only one history.
Source: docs/decisions/0132.
"""

from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.model import replication
from mys3d.model.names import Instant, VersionId
from mys3d.model.objects import Origin, Version
from mys3d.model.targets import Kind, Target
from mys3d.registry import faults, keys, schedules, targets
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

LEVEL: Final = 5  # from this level on, a cluster can begin a new history while it runs
SALT_BYTES: Final = 4
_INDEX_STOP: Final = 2**40  # no log gets this long


class Branch(msgspec.Struct, frozen=True, array_like=True):
    """The beginning of one history."""

    index: int  # versions above it belong to this history
    offset: int  # added to their ids in the origins of replicas, which puts them after those of the former one


class History(msgspec.Struct, frozen=True, array_like=True):
    format: int
    branches: tuple[Branch, ...]  # the latest ones, oldest first
    began_at: Instant
    paused: tuple[int, ...]  # the ids of targets
    resumed_index: int  # versions up to it were written before replication was last resumed

    @property
    def branch(self) -> Branch:
        return self.branches[-1]


class Paused(NamedTuple):
    """The names of what waits to be resumed."""

    replication: list[str]
    events: list[str]
    schedules: list[str]  # without those that an operator has paused


_history: Final = decoder(History).decode


def current(reader: Reader) -> History | None:
    row = reader.get(keys.HISTORY)
    return None if row is None else _history(row)


def is_paused(reader: Reader, target: Target | None) -> bool:
    """True while no background job may send this target any request."""
    history = current(reader)
    return history is not None and target is not None and target.id in history.paused


def paused_targets(reader: Reader) -> list[Target]:
    history = current(reader)
    return [each for each in targets.targets(reader) if each.id in history.paused] if history and history.paused else []


def paused(reader: Reader) -> Paused:
    waiting = paused_targets(reader)
    return Paused(
        [each.name for each in waiting if each.kind is Kind.S3],
        [each.name for each in waiting if each.kind is not Kind.S3],
        [each.name for each in schedules.schedules(reader) if each.is_restored],
    )


def origin_of(reader: Reader, site: str, version: Version) -> Origin:
    """The name that a version of the bucket `site` has at all sites."""
    origin, history = replication.origin_of(site, version), current(reader)
    if history is None or version.is_replica:
        return origin
    offset = next((each.offset for each in reversed(history.branches) if each.index < version.id), 0)
    return replace(origin, version=VersionId(version.id + offset))


def adopted_origin(history: History, origin: Origin, version: VersionId) -> Origin:
    """The name under which a version of a former history goes on top of all replicas of that history."""
    return replace(origin, version=VersionId(version + history.branch.offset))


def has_origin(reader: Reader, site: str, version: Version, origin: Origin) -> bool:
    """True if this is the origin of a version, or the one that it may have adopted."""
    own, history = origin_of(reader, site, version), current(reader)
    if history is None or version.is_replica:
        return origin == own
    return origin in (own, adopted_origin(history, own, version.id))


def version_named(reader: Reader, origin: Origin) -> VersionId:
    """The id here of a version that has this origin, if it was written here."""
    history = current(reader)
    offsets = (each.offset for each in (history.branches if history else ()) if each.offset <= origin.version)
    return VersionId(origin.version - max(offsets, default=0))


class BeginHistory(msgspec.Struct, frozen=True, array_like=True, tag="begin-history"):
    """Pause all targets and backup schedules. The webhook for problems goes on, so that it can remind the operator."""

    salt: bytes  # random, so that two histories that begin with the same rows differ

    def fault(self) -> str:
        return ""

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        former = current(tx)
        offset = (former.branch.offset if former else 0) + _INDEX_STOP + int.from_bytes(self.salt[:SALT_BYTES], "big")
        branches = (*(former.branches if former else ()), Branch(at.index, offset))[-limits.histories_max :]
        ids = tuple(each.id for each in targets.targets(tx))
        tx.put(keys.HISTORY, encode(History(FORMAT, branches, at.now, ids, at.index)))
        schedules.pause_inherited(tx, at)
        return Applied(at.index)


class ResumeTargets(msgspec.Struct, frozen=True, array_like=True, tag="resume-targets"):
    """Resume replication and events to these targets. Targets that are not paused are ignored."""

    ids: tuple[int, ...]

    def fault(self) -> str:
        if len(self.ids) > limits.targets_max:
            return f"{len(self.ids)} targets"
        return next(filter(None, map(faults.number, self.ids)), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if (history := current(tx)) is None:
            return Applied(at.index)
        waiting = paused_targets(tx)
        is_replicating = any(each.id in self.ids and each.kind is Kind.S3 for each in waiting)
        left = tuple(each.id for each in waiting if each.id not in self.ids)
        resumed_index = at.index if is_replicating else history.resumed_index
        tx.put(keys.HISTORY, encode(replace(history, paused=left, resumed_index=resumed_index)))
        return Applied(at.index)
