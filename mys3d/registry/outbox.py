"""Changes of objects that wait for delivery.        Floor: registry (pure).

Called by: versions, which notes them, and duties, which deliver and then drop them. Law: a change is noted by the entry
that makes it, for each stream that its bucket feeds at that moment, and stays until it is dropped, even if the bucket
is deleted: nothing depends on the log, a leader or a process. Replication has a queue for each bucket, and events
have one for each target. Sequence numbers grow and are never used twice, so a late `DropChanges` of a former leader
does no harm. A queue of events that is full drops its oldest event for each new one.
"""

from collections.abc import Iterator
from itertools import islice
from typing import Final

import msgspec

from mys3d import limits
from mys3d.model.changes import CHANGES_PER_ENTRY, Backlog, Change, Happened, Noted, Notice, Stream, What, sequencer_of
from mys3d.model.names import BucketId, ObjectKey
from mys3d.model.objects import Version
from mys3d.registry import buckets, cluster, dropped_events, events, faults, keys, members, targets
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

TROUBLE_CHARS_MAX: Final = 300
_NUMBERS_PER_ENTRY: Final = 4096  # more than one command can note; part of stored keys
assert limits.command_rows_max <= _NUMBERS_PER_ENTRY
assert limits.delete_command_keys_max <= CHANGES_PER_ENTRY

_noted: Final = decoder(Noted).decode
_backlog: Final = decoder(Backlog).decode


def note(tx: Transaction, at: Moment, bucket: BucketId, key: ObjectKey, what: What, version: Version) -> None:
    """Add what happened to a version to the queues that want it, and to the changes of the entry."""
    is_event, position = False, len(at.effects.changes)
    for stream in buckets.streams(tx, bucket):
        change = Change(what, at.now, version.length, version.etag, version.is_null)
        row = Noted(FORMAT, 0, at.index, bucket, key, version.id, change)
        if stream is not Stream.EVENTS:
            _append(tx, stream, bucket, row)
        elif at.is_silent:
            continue
        elif notices := events.notices(tx, bucket, key, what, version):
            _add_event(tx, at, row, notices)
            is_event = True
    if at.is_silent:
        return
    at.effects.changes.append(
        Happened(at.index, at.now, bucket, key, what, version, is_event, position, at.requester, at.latest)
    )


def _add_event(tx: Transaction, at: Moment, row: Noted, notices: dict[BucketId, Notice]) -> None:
    """While a member runs release 0.2, the rows are those that it writes, and the queues have no limit."""
    is_upgraded = members.lowest_level(tx) >= members.EVENT_DETAILS
    if is_upgraded:
        sequencer = sequencer_of(max(at.now, at.latest), at.index, len(at.effects.changes))
        row = msgspec.structs.replace(row, sequencer=sequencer, requester=at.requester)
    for queue, notice in notices.items():
        grown = _append(tx, Stream.EVENTS, queue, row, notice)
        if is_upgraded and grown.count > cluster.settings(tx).event_backlog_max:
            dropped_events.count(tx, queue, grown.oldest_at, is_refused=False)
            drop(tx, Stream.EVENTS, queue, (grown.start,))


def _append(tx: Transaction, stream: Stream, queue: BucketId, row: Noted, notice: Notice | None = None) -> Backlog:
    start = row.index * _NUMBERS_PER_ENTRY
    found = backlog(tx, stream, queue) or Backlog(FORMAT, queue, 0, start, start, row.change.at)
    numbered = msgspec.structs.replace(row, sequence=found.stop, notice=notice)
    grown = msgspec.structs.replace(found, count=found.count + 1, stop=found.stop + 1)
    tx.put(keys.noted(stream, queue, numbered.sequence), encode(numbered))
    tx.put(keys.backlog(stream, queue), encode(grown))
    return grown


def backlog(reader: Reader, stream: Stream, bucket: BucketId) -> Backlog | None:
    """How many changes of a bucket wait, and since when: one row. None: nothing waits."""
    row = reader.get(keys.backlog(stream, bucket))
    return None if row is None else _backlog(row)


def backlogs(reader: Reader, stream: Stream, after: int, limit: int) -> list[Backlog]:
    """At most `limit` queues that are not empty, of buckets whose id is above `after`. Some may have been deleted."""
    start, stop = keys.backlog(stream, BucketId(after + 1)), keys.after(keys.BACKLOGS + stream.encode())
    return [_backlog(row) for _, row in islice(reader.scan(start, stop), limit)]


def noted(reader: Reader, stream: Stream, bucket: BucketId, after: int, limit: int) -> list[Noted]:
    """The oldest changes of a bucket whose sequence number is above `after` (0: all), at most `limit`."""
    found = backlog(reader, stream, bucket)
    if found is None or after + 1 >= found.stop:
        return []
    start = max(found.start, after + 1)  # the store would step over each row that was dropped before it
    rows = reader.scan(keys.noted(stream, bucket, start), keys.noted(stream, bucket, found.stop))
    return [_noted(row) for _, row in islice(rows, limit)]


def drop(tx: Transaction, stream: Stream, bucket: BucketId, sequences: tuple[int, ...]) -> None:
    """Remove changes from a queue, in any order. Those that are gone already do no harm."""
    found = backlog(tx, stream, bucket)
    if found is None:
        return
    count = found.count
    for sequence in sequences:
        if tx.get(key := keys.noted(stream, bucket, sequence)) is not None:
            tx.delete(key)
            count -= 1
    if not count:
        tx.delete(keys.backlog(stream, bucket))
        return
    (oldest,) = noted(tx, stream, bucket, 0, 1)
    left = msgspec.structs.replace(found, count=count, start=oldest.sequence, oldest_at=oldest.change.at)
    tx.put(keys.backlog(stream, bucket), encode(left))


class DropChanges(msgspec.Struct, frozen=True, array_like=True, tag="told"):
    """Forget changes that were delivered."""

    stream: Stream
    bucket: BucketId
    sequences: tuple[int, ...]

    def fault(self) -> str:
        if not 1 <= len(self.sequences) <= limits.changes_dropped_max:
            return f"{len(self.sequences)} changes"
        return faults.number(self.bucket) or faults.number(min(self.sequences)) or faults.number(max(self.sequences))

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        drop(tx, self.stream, self.bucket, self.sequences)
        return Applied(at.index)


class DropRefused(msgspec.Struct, frozen=True, array_like=True, tag="refused"):
    """Drop events that their target keeps refusing, and count them."""

    queue: BucketId
    sequences: tuple[int, ...]

    def fault(self) -> str:
        return DropChanges(Stream.EVENTS, self.queue, self.sequences).fault()

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if any(events.queue_of(each) == self.queue for each in targets.targets(tx)):  # else no one would see the count
            for sequence in dict.fromkeys(self.sequences):
                if (row := tx.get(keys.noted(Stream.EVENTS, self.queue, sequence))) is not None:
                    dropped_events.count(tx, self.queue, _noted(row).change.at, is_refused=True)
        drop(tx, Stream.EVENTS, self.queue, self.sequences)
        return Applied(at.index)


class NoteTrouble(msgspec.Struct, frozen=True, array_like=True, tag="trouble"):
    """Say why the delivery of a queue fails. It is forgotten when the queue is empty."""

    stream: Stream
    queue: BucketId
    trouble: str  # empty: it works again

    def fault(self) -> str:
        return faults.number(self.queue) or ("" if len(self.trouble) <= TROUBLE_CHARS_MAX else "a reason too long")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if (found := backlog(tx, self.stream, self.queue)) is not None:
            tx.put(keys.backlog(self.stream, self.queue), encode(msgspec.structs.replace(found, trouble=self.trouble)))
        return Applied(at.index)


def check_outbox(reader: Reader) -> Iterator[str]:
    """Each change lies in a queue, and each queue knows its length and its oldest change."""
    for key, row in reader.scan(*keys.stretch(keys.OUTBOX)):
        change, queue = _noted(row), reader.get(keys.BACKLOGS + key[1:-8])
        if queue is None or not _backlog(queue).start <= change.sequence < _backlog(queue).stop:
            yield f"change {key.hex()}: it lies outside its queue"
    for key, row in reader.scan(*keys.stretch(keys.BACKLOGS)):
        found, rows = _backlog(row), reader.scan(*keys.stretch(keys.OUTBOX + key[1:]))
        oldest = [(each.sequence, each.change.at) for each in (_noted(row) for _, row in islice(rows, 1))]
        if oldest != [(found.start, found.oldest_at)] or 1 + sum(1 for _ in rows) != found.count:
            yield f"queue {key.hex()}: it does not have {found.count} changes from number {found.start} on"
