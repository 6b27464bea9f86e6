"""Takes what was deleted out of a copy of the registry.        Floor: backup (pure). Called by: taking, contents.

Law: afterwards only versions, the trash, snapshots and open uploads name blobs. A cluster frees the blobs of a large
object or a snapshot some time after its deletion, and keeps small bodies in rows for a while: none of these belongs
into a backup.
"""

from collections.abc import Iterator
from typing import Final

from mys3d.backup.files import Renew
from mys3d.model.names import BodyId, LogIndex
from mys3d.node.offline import refounding
from mys3d.registry import bodies, entries, keys, references, snapshots
from mys3d.registry.outcomes import Applied, Moment
from mys3d.registry.transaction import Reader, Transaction

# Bodies that nothing can read any more, or never will: no client finishes its PUT in a restored cluster.
TABLES: Final = (keys.UNFINISHED, keys.LEFTOVERS, keys.DEAD_BODIES)

# Where the cluster keeps bytes that a backup stores as whole blobs: small bodies that wait in rows, and shards.
_STORAGE: Final = (keys.CARRIED, keys.CARRIED_QUEUE, keys.CODING_TABLES, keys.CODING_STATE, keys.CODED_TOTALS)
_END: Final = b"\xff" * 8


def is_backed_up(key: bytes) -> bool:
    """True for a row that belongs into a backup."""
    return refounding.belongs(key) and key[:1] not in _STORAGE and key != keys.TIMELINE


def backed_up_rows(rows: Reader) -> Iterator[tuple[bytes, bytes]]:
    """The rows of a backup, in order. No blob is coded in them, so a restored cluster begins with copies."""
    for key, row in rows.scan(b"", _END):
        if is_backed_up(key):
            yield key, references.as_copies(row) if key[:1] == keys.REFERENCES else row


def drop_deleted(rows: Transaction, renew: Renew) -> None:
    """Do at once, and by the same rules, what the leader would do later."""
    at = Moment(LogIndex(0), entries.now(rows))
    for bucket in snapshots.sweeping(rows):
        while snapshots.sweep_of(rows, bucket) is not None:
            renew()
            snapshots.SweepSnapshots(bucket).apply(rows, at)
    for key, _ in rows.scan(*keys.stretch(keys.UNFINISHED)):
        bodies.AbandonBody(keys.body_id(key), is_expired=False).apply(rows, at)
    for key, _ in rows.scan(*keys.stretch(keys.LEFTOVERS)):
        _reap(rows, at, keys.body_id(key), renew)
    while next(rows.scan(*keys.stretch(keys.DEAD_BODIES)), None) is not None:  # a body takes those that it owns along
        for key, _ in rows.scan(*keys.stretch(keys.DEAD_BODIES)):
            _reap(rows, at, keys.body_id(key), renew)


def _reap(rows: Transaction, at: Moment, body: BodyId, renew: Renew) -> None:
    while (cursor := bodies.reapable_from(rows, body)) is not None:
        renew()
        outcome = bodies.Reap(body, cursor).apply(rows, at)
        assert isinstance(outcome, Applied), f"body {body} can be reaped at its cursor: {outcome}"
