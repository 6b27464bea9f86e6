"""Takes what was deleted out of a copy of the registry.        Floor: backup (pure). Called by: taking, contents.

Law: afterwards only versions, the trash, snapshots and open uploads name blobs. A cluster frees the blobs of a large
object or a snapshot some time after its deletion, and keeps small bodies in rows for a while: none of these belongs
into a backup.
"""

from typing import Final

from mys3d.backup.files import Renew
from mys3d.model.names import BodyId, LogIndex
from mys3d.node import refounding
from mys3d.registry import bodies, entries, keys, snapshots
from mys3d.registry.outcomes import Applied, Moment
from mys3d.registry.transaction import Transaction

# Bodies that nothing can read any more, or never will: no client finishes its PUT in a restored cluster.
TABLES: Final = (keys.UNFINISHED, keys.LEFTOVERS, keys.DEAD_BODIES)


def is_backed_up(key: bytes) -> bool:
    """True for a row that belongs into a backup. Small bodies that wait in rows are stored as blobs."""
    return refounding.belongs(key) and key[:1] not in (keys.CARRIED, keys.CARRIED_QUEUE)


def drop_deleted(rows: Transaction, renew: Renew) -> None:
    """Do at once, and by the same rules, what the leader would do later."""
    at = Moment(LogIndex(0), entries.now(rows))
    for bucket in snapshots.sweeping(rows):
        while snapshots.sweep_of(rows, bucket) is not None:
            renew()
            snapshots.SweepSnapshots(bucket).apply(rows, at)
    for key, _ in rows.scan(*keys.stretch(keys.UNFINISHED)):
        bodies.AbandonBody(keys.body_id(key), is_expired=False).apply(rows, at)
    for table in (keys.LEFTOVERS, keys.DEAD_BODIES, keys.DEAD_BODIES):  # large parts die with the body they are part of
        for key, _ in rows.scan(*keys.stretch(table)):
            _reap(rows, at, keys.body_id(key), renew)


def _reap(rows: Transaction, at: Moment, body: BodyId, renew: Renew) -> None:
    while (cursor := bodies.reapable_from(rows, body)) is not None:
        renew()
        outcome = bodies.Reap(body, cursor).apply(rows, at)
        assert isinstance(outcome, Applied), f"body {body} can be reaped at its cursor: {outcome}"
