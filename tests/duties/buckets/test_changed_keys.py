"""Whatever the index has seen, lost or rebuilt, a diff is what a comparison of full copies gives."""

from itertools import product
from random import Random
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.snapshot_diffs import diff_snapshots
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.changed_keys import ChangedKeys
from mys3d.ports import AppliedEntry
from mys3d.registry import commands, listing, restore_plans, restores, snapshots
from mys3d.registry.apply import apply_command
from mys3d.registry.commands import CreateSnapshot, SweepSnapshots
from mys3d.registry.outcomes import Applied, Effects
from mys3d.registry.snapshot_diffs import Sides
from tests.registry import conftest as builders
from tests.registry import test_snapshots as histories
from tests.registry.test_appends import appending
from tests.world import FakeEntropy


class Node(builders.Machine):
    """A registry that tells an index what it applies."""

    def __init__(self):
        super().__init__()
        self.listeners = []
        self.initialised().upgraded()
        self.start()
        self.before_scan = lambda: None
        self.after_scan = lambda: None

    def start(self):
        self.listeners = []
        self.changed_keys = ChangedKeys(self)

    def do_bytes(self, payload):
        effects = Effects()
        outcome = self._apply(lambda tx, index: apply_command(tx, index, 1, payload, effects)[1])
        for listener in self.listeners:
            listener([AppliedEntry(self.index, None, outcome, effects)])
        return outcome

    def subscribe(self, listener):
        self.listeners.append(listener)

    def on_replaced(self, listener):
        self.replaced = listener

    def status(self):
        return SimpleNamespace(applied_index=self.index)

    def view(self):
        return self.rows

    async def barrier(self):
        pass

    async def scan(self, query):
        self.before_scan()
        result = query(self.rows)
        self.after_scan()
        return result

    async def diff_page(self, request, monotonic=float):
        ports = SimpleNamespace(registry=self, clock=SimpleNamespace(monotonic=monotonic), entropy=FakeEntropy(1))
        return await diff_snapshots(ports, Vault(bytes(32)), self.changed_keys, request)

    async def diff(self, name, to="", prefix="", limit=1000):
        request, found = calls.DiffSnapshots("photos", name, to, prefix, limit), []
        while True:
            page = await self.diff_page(request)
            assert len(page.changes) <= limit
            found += [(each.key, each.change) for each in page.changes]
            if not page.after:
                return found
            request = replace(request, after=page.after)

    def put(self, bucket, *keys):
        for key in keys:
            self.done(builders.put(bucket, key, f"{self.index}"))

    def is_known(self, bucket, name, to=""):
        first, second = (each and snapshots.find(self.rows, bucket, each).id for each in (name, to))
        return self.changed_keys.between(Sides(bucket, first, second or None)) is not None


def copy_of(node, bucket):
    entries = listing.list_objects(node.rows, bucket, "", "", "", 1000).entries
    return {each.key: (each.version.body, each.version.etag, each.version.content) for each in entries}


def compared(before, after, prefix):
    differing = (key for key in sorted(before | after) if key.startswith(prefix) and before.get(key) != after.get(key))
    return [(key, "added" if key not in before else "changed" if key in after else "deleted") for key in differing]


def restore(node, bucket, name, undo_name):
    source = snapshots.find(node.rows, bucket, name)
    job = node.done(commands.BeginRestore(bucket, name, source.id, undo_name)).index
    what = restores.comparison_of(node.rows, restores.unfinished(node.rows, bucket))
    for each in restore_plans.page(node.rows, what, "")[0]:
        node.do(commands.RestoreKey(bucket, job, each.key, each.action))
    node.done(commands.CancelRestore(bucket, job))


def change(node, bucket, dice):
    roll = dice.random()
    if roll < 0.15:
        node.put(bucket, f"a/{dice.choice(('', chr(0), 'é', chr(0x1F600), chr(0xFFFD)))}{dice.randrange(3)}")
    elif roll < 0.3:
        node.do(appending(node, bucket, dice.choice(histories.KEYS), f"+{node.index}"))
    else:
        histories.change(node, builders, bucket, dice)


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 12))])
async def test_a_diff_is_that_of_full_copies(autojump_clock, monkeypatch, seed):
    dice, node, copies = Random(seed), Node(), {}
    for name, most in (("sweep_rows_max", 24), ("diff_step_rows_max", 3), ("diff_step_keys_max", 2)):
        monkeypatch.setattr(limits, name, most)
    monkeypatch.setattr(limits, "diff_changes_max", dice.choice((3, 1000)))
    monkeypatch.setattr(limits, "changed_keys_bytes_max", 4000 if seed % 2 else 10**6)
    bucket = node.bucket()
    node.done(commands.CountBucket(bucket))
    for step in range(300):
        roll = dice.random()
        if roll < 0.12 and len(copies) < 6:
            node.done(CreateSnapshot(bucket, f"s{step}"))
            copies[f"s{step}"] = copy_of(node, bucket)
        elif roll < 0.14 and copies:
            source, copies[f"s{step}"] = dice.choice(list(copies)), copy_of(node, bucket)
            restore(node, bucket, source, f"s{step}")
        elif roll < 0.21 and copies:
            del copies[name := dice.choice(list(copies))]
            histories.delete(node, bucket, name)
        elif roll < 0.3:
            node.done(SweepSnapshots(bucket))
        elif roll < 0.32:
            node.start()
        elif roll < 0.34:  # the entries that an installed copy of the registry skips
            listeners, node.listeners = node.listeners, []
            change(node, bucket, dice)
            node.listeners = listeners
            node.replaced()
        else:
            change(node, bucket, dice)
        states = copies | {"": copy_of(node, bucket)}
        for name, to in dice.sample(list(product(copies, states)), min(2, len(copies))):
            prefix = dice.choice(("", "a/", "a", "b"))
            found = await node.diff(name, to, prefix, dice.choice((1, 3)))
            assert found == compared(states[name], states[to], prefix), step
        assert node.changed_keys.bytes_count <= limits.changed_keys_bytes_max
    for name in copies:
        histories.delete(node, bucket, name)
    node.done(SweepSnapshots(bucket))
    assert node.changed_keys.bytes_count == 0


async def test_a_diff_reads_only_the_rows_of_its_changes_and_one_scan_rebuilds_the_index(autojump_clock):
    node = Node()
    bucket = node.bucket()
    for name in "abc":
        node.put(bucket, *(f"k{number}" for number in range(100)))
        node.done(CreateSnapshot(bucket, name))
    node.put(bucket, "k1", "new")
    for is_restarted in (False, True):
        if is_restarted:
            node.start()
            assert len(await node.diff("a", prefix="k")) == 100 and not node.is_known(bucket, "c")
            assert len(await node.diff("a", "b", limit=7)) == 100
        rows, node.rows = node.rows, builders.Counted(node.rows)
        assert await node.diff("c") == [("k1", "changed"), ("new", "added")]
        assert len(node.rows.keys) < 10
        node.rows = rows


async def test_changes_during_a_rebuild_are_not_missed(autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "diff_step_rows_max", 1)
    node = Node()
    bucket = node.bucket()
    for name in "abc":
        node.done(CreateSnapshot(bucket, name))
        node.put(bucket, name)
    node.start()

    def install():
        listeners, node.listeners = node.listeners, []
        node.put(bucket, "0")
        node.listeners, node.after_scan = listeners, lambda: None
        node.replaced()

    node.after_scan = install
    await node.diff("a")
    assert not node.is_known(bucket, "a")
    events = [lambda: node.put(bucket, "00"), lambda: None, lambda: histories.delete(node, bucket, "b"), lambda: None]
    node.after_scan = lambda: events and events.pop(0)()
    await node.diff("a")
    assert node.is_known(bucket, "a")
    assert [key for key, _ in await node.diff("a")] == ["0", "00", "a", "b", "c"]
    assert [key for key, _ in await node.diff("a", "c")] == ["a", "b"]


async def test_the_longest_list_is_dropped_first_and_other_buckets_cost_nothing(autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "changed_keys_bytes_max", 5000)
    node = Node()
    bucket = node.bucket()
    node.put(bucket, "before")
    assert node.changed_keys.bytes_count == 0
    for name, count in (("few", 2), ("many", 60), ("last", 1)):
        node.done(CreateSnapshot(bucket, name))
        node.put(bucket, *(f"{name}{number}" for number in range(count)))
    assert [node.is_known(bucket, *pair) for pair in (("few", "many"), ("few", ""), ("last", ""))] == [1, 0, 1]
    histories.delete(node, bucket, "many")
    assert isinstance(node.do(SweepSnapshots(bucket)), Applied)
    assert len(await node.diff("few", "last")) == 62
