"""Takes, locks, reads and deletes snapshots of the bucket of the clients.        Floor: tests. Called by: world.

Law: whenever a node applies the command that takes a snapshot, all current objects are copied here, so outcomes in
doubt need no guess. Through any node and at any time, a snapshot reads as its copy. What the copy has of a key also
counts as a read during the request that took it. After the last deletion, no node keeps a blob that only they held.
None is deleted before the end of a lock that was acknowledged.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from random import Random
from typing import TYPE_CHECKING
from unittest.mock import patch

import trio
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.admin.buckets.snapshot_diffs import diff_snapshots
from mys3d.admin.buckets.snapshots import create_snapshot, delete_snapshot, list_snapshots, lock_snapshot
from mys3d.api.services import Services
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.model.digest import Digest
from mys3d.model.snapshots import BUCKET_PREFIX
from mys3d.operations.listings import ListObjectsV2, list_objects_v2
from mys3d.operations.objects import GetObject, get_object
from mys3d.operations.snapshots import open_source
from mys3d.registry import keys, queries, versions
from mys3d.registry.commands import CreateSnapshot
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Transaction
from tests.simulation import wrong_clocks
from tests.simulation.archive import attempt
from tests.simulation.node import BUCKET, SimulatedNode
from tests.simulation.workload import KEYS, ROW, call_of

if TYPE_CHECKING:
    from tests.simulation.world import World

PAUSE_SECONDS = 0.4  # mean between two requests
KEPT_MAX = 4
PAGE_KEYS = 7
LOCKS_SECONDS = (0, 0, 1, 3)
UNLOCK_TRIES = 15  # one a second: longer than a lock, and than a clock was ahead
RETURN_SECONDS = 40.0  # after the last deletion, until all space is back

Copy = dict[str, tuple[str, int]]  # the entity tag and size of each key


class Snapshots:
    def __init__(self, world: "World") -> None:
        self.copies: dict[str, Copy] = {}  # of all that were ever taken, by name
        self.reads_count = 0
        self._compared: dict[str, dict[str, object]] = {}  # what a diff compares of each key
        self._world = world
        self._dice = Random(world.dice.random() if world.profile.has_snapshots else 0)
        self._kept: list[str] = []  # known to exist, and their deletion was never asked for
        self._deleted: set[str] = set()  # their deletion was acknowledged
        self._asked_at: dict[str, float] = {}  # all that were asked for; removed when they are first known to exist
        self._named_before: set[Digest] = set()  # all blobs, before the last snapshots were deleted
        self._locked_until: dict[str, int] = {}  # as acknowledged
        self._has_wrong_clocks = wrong_clocks.FAULT in (world.profile.faults or ())
        self._sent_count = 0

    @contextmanager
    def copying(self) -> Iterator[None]:
        real = CreateSnapshot.apply

        def apply(command: CreateSnapshot, tx: Transaction, at: Moment) -> Outcome:
            outcome = real(command, tx, at)
            if isinstance(outcome, Applied):
                rows = tx.scan(*keys.stretch(keys.LIVE + keys.number(command.bucket)))
                live = {keys.key_of(key[1:]): versions.decode_version(row) for key, row in rows}
                self.copies[command.name] = {key: (each.etag, each.length) for key, each in live.items()}
                self._compared[command.name] = {key: (each.body, each.etag, each.content) for key, each in live.items()}
            return outcome

        with patch.object(CreateSnapshot, "apply", apply):
            yield

    async def run(self) -> None:
        """Send one request after the other, through any node, for ever."""
        while True:
            await trio.sleep(self._dice.expovariate(1 / PAUSE_SECONDS))
            await self._world.clients_pause.sleep(0)
            node, roll = self._dice.choice(self._world.nodes), self._dice.random()
            if not self._kept or (roll < 0.3 and len(self._kept) < KEPT_MAX):
                await attempt(node, self._take)
            elif roll < 0.4:
                await attempt(node, partial(self._delete, self._dice.choice(self._kept)))
            elif roll < 0.45:
                await attempt(node, partial(self._lock, self._dice.choice(self._kept)))
            elif roll < 0.5:
                await attempt(node, self._list)
                await attempt(node, partial(self._diff, node, self._kept[0], self._kept[-1]))
            else:
                await attempt(node, partial(self._read, self._dice.choice(self._kept), self._dice.sample(KEYS, 3)))

    async def _take(self, services: Services) -> None:
        self._sent_count += 1
        name = f"s{self._sent_count}"
        self._asked_at[name] = trio.current_time()
        request = calls.CreateSnapshot(BUCKET, name, self._dice.choice(LOCKS_SECONDS))
        began = trio.current_time()
        self._note_lock(name, await create_snapshot(services.ports, request), began + request.lock_seconds)
        self._exists(name)

    async def _lock(self, name: str, services: Services) -> None:
        request, began = calls.LockSnapshot(BUCKET, name, self._dice.choice(LOCKS_SECONDS)), trio.current_time()
        self._note_lock(name, await lock_snapshot(services.ports, request), began + request.seconds)

    def _note_lock(self, name: str, locked: calls.SnapshotInfo, until_seconds: float) -> None:
        until = int(1000 * until_seconds) - 1 if self._has_wrong_clocks else locked.locked_until
        self._locked_until[name] = max(until, self._locked_until.get(name, 0))

    def _now(self, services: Services) -> int:
        """A date by a wrong clock promises nothing, so locks are then judged by their duration in true time."""
        return (
            int(1000 * trio.current_time()) if self._has_wrong_clocks else queries.now(services.ports.registry.view())
        )

    def _exists(self, name: str) -> None:
        if name not in self._kept:
            self._kept.append(name)
        if name in self._asked_at:
            began, history = self._asked_at.pop(name), self._world.history
            for key in KEYS:
                label = history.label_of(self.copies[name][key][0]) if key in self.copies[name] else None
                history.saw(key, label, began, trio.current_time())

    async def _delete(self, name: str, services: Services) -> None:
        self._kept.remove(name)
        try:
            await delete_snapshot(services.ports, calls.DeleteSnapshot(BUCKET, name))
        except Rejected as refusal:
            if refusal.reason is not Reason.SNAPSHOT_PROTECTED:
                raise
            self._kept.append(name)
            return
        self._deleted.add(name)
        if (early_ms := self._locked_until.get(name, 0) - self._now(services)) > 0:
            self._world.problems.append(f"snapshot {name} was deleted {early_ms} ms before the end of its lock")

    async def _list(self, services: Services) -> list[str]:
        """Finds those whose creation was in doubt. One whose deletion is in doubt stays until the end."""
        (bucket,) = (await list_snapshots(services.ports, calls.ListSnapshots(BUCKET))).buckets
        names = [each.name for each in bucket.snapshots]
        if set(self._kept) - set(names) or self._deleted & set(names):
            self._world.problems.append(f"the snapshots are {names}; {self._kept} were taken and not deleted")
        for name in names:
            if name in self._asked_at:
                self._exists(name)
        return names

    async def _read(self, name: str, wanted: list[str], services: Services) -> None:
        """List a snapshot, and read some of its keys."""
        copy, bucket = self.copies[name], f"{BUCKET_PREFIX}{BUCKET}--{name}"
        try:
            if (listed := await listing_of(services, bucket)) != sorted(copy.items()):
                differing = sorted({key for key, _ in set(listed) ^ set(copy.items())})
                self._world.problems.append(f"the listing of snapshot {name} differs from its copy in {differing}")
            for key in wanted:
                body = await body_in(services, bucket, key)
                if (None if body is None else (self._world.history.name_of(body), len(body))) != copy.get(key):
                    self._world.problems.append(f"{key} in snapshot {name} is not what its copy has")
        except S3Error as error:
            self._world.problems.append(f"a reader of snapshot {name} was told {error}")
        self.reads_count += 1

    async def _diff(self, node: SimulatedNode, name: str, to: str, services: Services) -> None:
        """The node uses its index, or scans if it has started or installed a copy of the registry since."""
        assert node.node is not None, "a node that serves is alive"
        index, request, found = node.node.changed_keys, calls.DiffSnapshots(BUCKET, name, to, limit=PAGE_KEYS), []
        while True:
            page = await diff_snapshots(services.ports, services.vault, index, request)
            found += [each.key for each in page.changes]
            if not page.after:
                break
            request = replace(request, after=page.after)
        before, after = self._compared[name], self._compared[to]
        if found != (expected := sorted(key for key in before | after if before.get(key) != after.get(key))):
            self._world.problems.append(f"the diff of {name} and {to} has {found}; their copies differ in {expected}")

    async def finish(self) -> str:
        """After the faults: read them whole and delete them. Returns why that failed; empty: none is left."""

        async def read_and_delete(services: Services) -> None:
            for name in await self._list(services):
                await self._read(name, sorted({*KEYS, *self.copies[name]}), services)
                self._named_before.update(self._world.laws.named())
                self._exists(name)
                await self._delete(name, services)

        for _ in range(UNLOCK_TRIES if self.copies else 0):
            if (why := await attempt(self._dice.choice(self._world.nodes), read_and_delete)) or not self._kept:
                return why
            await trio.sleep(1.0)
        return f"{self._kept} stay locked" if self._kept else ""

    async def judge(self) -> None:
        """At rest, all their space must return."""
        if why := await self.finish():
            self._world.problems.append(f"the snapshots could not be read and deleted: {why}")
            return
        with trio.move_on_after(RETURN_SECONDS):
            while self._left():  # noqa: ASYNC110 # looks at disks and rows, which have no event
                await trio.sleep(1.0)
            return
        self._world.problems.append(f"after the last snapshot was deleted, {self._left()}")

    def _left(self) -> str:
        """What has not returned yet. That the remaining blobs belong to objects is an invariant of the rows."""
        rows = self._world.laws.newest_rows()
        for table in (keys.SNAPSHOTS, keys.SAVED, keys.SWEEPS, keys.DEAD_BODIES):
            if next(rows.scan(*keys.stretch(table)), None) is not None:
                return f"rows of table {table.decode()} stay"
        released = self._named_before - set(self._world.laws.named())
        holders = [node.id[:4] for node in self._world.nodes if node.node and any(map(node.node.blobs.holds, released))]
        return f"{', '.join(holders)} keep blobs that only snapshots held" if holders else ""


async def listing_of(services: Services, bucket: str) -> list[tuple[str, tuple[str, int]]]:
    listed: list[tuple[str, tuple[str, int]]] = []
    while True:
        request = ListObjectsV2(bucket, start_after=listed[-1][0] if listed else "", max_keys=PAGE_KEYS)
        page = (await list_objects_v2(await open_source(call_of(services), bucket), request)).body
        assert isinstance(page, bytes), "a list is one document"
        listed += [(key.decode(), (etag.decode(), int(size))) for key, etag, size in ROW.findall(page)]
        if b"<IsTruncated>false" in page:
            return listed


async def body_in(services: Services, bucket: str, key: str) -> bytes | None:
    try:
        body = (await get_object(await open_source(call_of(services), bucket), GetObject(bucket, key))).body
    except S3Error as error:
        if error.code != "NoSuchKey":
            raise
        return None
    return body if isinstance(body, bytes) else b"".join([bytes(piece) async for piece in body])
