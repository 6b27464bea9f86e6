"""List what differs between two snapshots of a bucket, or between one and the present.

Invariant: a call takes about a second at most. It works in bounded steps, while the event loop is idle.
A caller without the cluster key learns only what it could list in both sides.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from heapq import nsmallest
from itertools import chain, repeat
from math import inf

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.contents import bucket_of
from mys3d.admin.buckets.sealed_cursors import SealedCursors
from mys3d.admin.buckets.snapshots import snapshot_of
from mys3d.admin.buckets.visibility import Listable, Place
from mys3d.admin.calls.snapshot_diffs import ComparedObject, DiffPage, ObjectChange
from mys3d.admin.handlers import handles
from mys3d.auth import authors, needs
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.changed_keys import ChangedKeys
from mys3d.errors import Reason, Rejected
from mys3d.model.authors import Author
from mys3d.model.names import ObjectKey
from mys3d.model.objects import Version
from mys3d.model.snapshots import Snapshot
from mys3d.ports import Ports
from mys3d.registry import snapshot_diffs, snapshots
from mys3d.registry.snapshot_diffs import Change, Sides, Step
from mys3d.registry.transaction import Reader
from mys3d.runtime.background import in_background
from mys3d.runtime.threads import in_turn


@handles(calls.DiffSnapshots)
async def diff_snapshots(
    ports: Ports, vault: Vault, changed_keys: ChangedKeys, request: calls.DiffSnapshots, caller: Author | None = None
) -> DiffPage:
    """Raises Rejected (NO_SUCH_BUCKET, NO_SUCH_SNAPSHOT, INVALID_COMMAND), S3Error AccessDenied, Unavailable."""
    await ports.registry.barrier()
    bucket = bucket_of(ports.registry.view(), request.bucket)
    await authors.check(ports, caller, [needs.to_read_snapshots(bucket), needs.to_list(bucket, request.prefix)])
    names = (request.name, request.to) if request.to else (request.name,)
    compared = [snapshot_of(ports.registry.view(), bucket, name) for name in names]
    sides = Sides(bucket.id, compared[0].id, compared[1].id if request.to else None, request.prefix)
    cursors = SealedCursors(vault, ports.entropy, str, (calls.call_of(request).name, *sides))
    cursor = cursors.open(request.after) if request.after else ""
    listable = Listable(ports, caller, Place(bucket.name, bucket, request.prefix))
    await listable.look()  # a policy may deny the listing of some folders below the prefix
    page = _Page(ports, sides, compared, listable, request.limit, cursor)
    candidates = await _candidates(changed_keys, sides, cursor)
    await (page.scan(changed_keys) if candidates is None else page.look_up(candidates))
    after = "" if page.cursor is None else cursors.seal(page.cursor)
    return DiffPage([_described(change) for change in page.changes], after)


@dataclass(slots=True)
class _Page:
    """Collects the changes of one call. Those that the caller may not list do not count towards its limit."""

    ports: Ports
    sides: Sides
    compared: Sequence[Snapshot]
    listable: Listable
    changes_max: int
    cursor: str | None  # the next key; None: all are done
    changes: list[Change] = field(default_factory=list)

    async def look_up(self, left: Sequence[ObjectKey]) -> None:
        """Compare the keys that may have changed."""
        is_cut = len(left) > limits.diff_changes_max  # then the last one only serves as a cursor
        until = self.ports.clock.monotonic() + limits.contents_call_seconds
        while True:
            count = min(limits.diff_step_keys_max, self._room, len(left) - is_cut)
            keys, left = left[:count], left[count:]
            await self._step(partial(self._compare, keys, left[0] if left else None))
            if len(left) == is_cut or not self._may_go_on(until):
                return

    async def scan(self, index: ChangedKeys) -> None:
        """Compare the next rows, and tell the index what they show."""
        until = self.ports.clock.monotonic() + limits.contents_call_seconds
        while self.cursor is not None:
            learn = index.learner(self.sides, self.cursor)
            step = await self._step(partial(self._scan, self.cursor, learn is not None))
            if learn is not None:
                learn(step)
            if not self._may_go_on(until):
                return

    @property
    def _room(self) -> int:
        return self.changes_max - len(self.changes)

    def _may_go_on(self, until: float) -> bool:
        return self._room > 0 and self.ports.clock.monotonic() < until

    def _compare(self, keys: Sequence[ObjectKey], cursor: str | None, reader: Reader, ticks: Iterator[None]) -> Step:
        paced = (key for key, _ in zip(keys, ticks, strict=False))
        return Step(snapshot_diffs.of_keys(reader, self.sides, paced), cursor, [])

    def _scan(self, cursor: str, is_indexed: bool, reader: Reader, ticks: Iterator[None]) -> Step:
        ids = [each.id for each in snapshots.of_bucket(reader, self.sides.bucket)] if is_indexed else []
        return snapshot_diffs.scan(reader, self.sides, cursor, self._room, ticks, ids)

    async def _step(self, compare: Callable[[Reader, Iterator[None]], Step]) -> Step:
        def checked(reader: Reader) -> Step:
            for snapshot in self.compared:  # the rows of a deleted one may be gone
                found = snapshots.find(reader, self.sides.bucket, snapshot.name)
                if found is None or found.id != snapshot.id:
                    raise Rejected(Reason.NO_SUCH_SNAPSHOT, snapshot.name)
            return compare(reader, chain.from_iterable(pacer.batches(repeat(None), inf)))

        async with in_background() as pacer:
            step = await self.ports.registry.scan(checked)
        self.changes += [each for each in step.changes if await self.listable.has(each.key[: each.key.rfind("/") + 1])]
        self.cursor = step.cursor
        return step


async def _candidates(index: ChangedKeys, sides: Sides, cursor: str) -> list[ObjectKey] | None:
    """The next keys that may have changed. None: the index does not know them. Raises Unavailable."""
    async with in_background():  # so that calls that wait hold no copies of the index
        known = index.between(sides)
        return None if known is None else await in_turn(partial(_first_keys, known, sides.prefix, cursor))


def _first_keys(known: Sequence[Sequence[ObjectKey]], prefix: str, cursor: str) -> list[ObjectKey]:
    """One more than a page can have. Texts sort as their UTF-8 does."""
    selected = {key for keys in known for key in keys if key >= cursor and key.startswith(prefix)}
    return nsmallest(limits.diff_changes_max + 1, selected)


def _described(change: Change) -> ObjectChange:
    before, after = _listed(change.before), _listed(change.after)
    return ObjectChange(change.key, "changed" if before and after else "added" if after else "deleted", before, after)


def _listed(version: Version | None) -> ComparedObject | None:
    return None if version is None else ComparedObject(version.length, version.etag, version.modified_at)
