"""What a snapshot shares with other versions is counted once, from level 4 on."""

from collections import defaultdict
from random import Random

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.backup import deleted, mending
from mys3d.errors import Reason, Rejected
from mys3d.model.buckets import BucketConfiguration
from mys3d.model.usage import Quota
from mys3d.objects.undelete import undo_of
from mys3d.registry import (
    commands,
    counters,
    invariants,
    keys,
    links,
    queries,
    restore_plans,
    restores,
    snapshots,
    trash,
)
from mys3d.registry.commands import CreateSnapshot, LinkSavedRows, SweepSnapshots, UpdateMember
from mys3d.registry.snapshot_rows import SnapshotView
from mys3d.registry.transaction import Overlay
from mys3d.registry.versions import all_versions
from tests.backup.registries import ANN
from tests.registry.test_snapshots import KEYS, change, delete


def restore(machine, bucket, name, dice=None):
    """Restore all keys, or with `dice` some. Returns the outcome of each write."""
    source = snapshots.find(machine.rows, bucket, name)
    machine.done(commands.BeginRestore(bucket, name, source.id, f"undo{machine.index}"))
    job, outcomes = restores.unfinished(machine.rows, bucket), []
    for key in KEYS if dice is None else dice.sample(KEYS, 2):
        difference = restore_plans.of_key(machine.rows, restores.comparison_of(machine.rows, job), key)
        if difference.action.is_write:
            before = total(machine, bucket)
            outcomes.append(machine.do(commands.RestoreKey(bucket, job.id, key, difference.action)))
            assert not difference.is_free or total(machine, bucket)[1] <= before[1], "the plan promised no growth"
    machine.done(commands.CancelRestore(bucket, job.id))
    return outcomes


def total(machine, bucket):
    held = counters.held(machine.rows, bucket)
    return held.total_count, held.total_bytes


def rename(machine, bucket, source, key):
    return machine.do(commands.RenameObject(bucket, key, source, queries.live(machine.rows, bucket, source).id, None))


def link_rows(rows):
    return list(rows.scan(*keys.stretch(keys.LINKS)))


def link_all(machine, bucket):
    while snapshots.has_unlinked(machine.rows, bucket):
        machine.done(LinkSavedRows(bucket))


def sweep_all(machine, bucket):
    for snapshot in snapshots.of_bucket(machine.rows, bucket):
        delete(machine, bucket, snapshot.name)
    while snapshots.sweep_of(machine.rows, bucket):
        machine.done(SweepSnapshots(bucket))


def filled(machine, make, level):
    """A bucket that is at its quota, with the objects a (6 bytes, in parts) and b (4 bytes) in the snapshot s."""
    machine.done(UpdateMember("n1", level=level))
    bucket = machine.bucket()
    machine.in_parts(bucket, "a")
    machine.done(make.put(bucket, "b", "four"))
    machine.done(CreateSnapshot(bucket, "s"))
    machine.done(commands.LimitBucket(bucket, Quota(10, 2)))
    return bucket


@pytest.fixture
def bucket(machine, make):
    yield filled(machine, make, 4)
    assert invariants.violations(machine.rows) == []


def test_a_restore_at_a_full_quota_adds_nothing_however_often_it_is_repeated(machine, make, bucket):
    for _ in range(3):
        machine.done(CreateSnapshot(bucket, f"s{machine.index}"))
        machine.done(make.delete_many(bucket, "ab"))
        assert (counters.held(machine.rows, bucket).snapshot_bytes, total(machine, bucket)) == (10, (2, 10))
        assert not any(isinstance(each, Rejected) for each in restore(machine, bucket, "s"))
        assert (counters.held(machine.rows, bucket).snapshot_bytes, total(machine, bucket)) == (0, (2, 10))


def test_a_rename_a_change_of_metadata_and_an_undo_add_nothing(machine, make, bucket):
    assert not isinstance(rename(machine, bucket, "a", "c"), Rejected)
    machine.done(make.copy(bucket, "c", "c", queries.live(machine.rows, bucket, "c").id, content="text/html"))
    machine.done(commands.SetTrash(bucket, 1))
    machine.done(make.delete(bucket, "b"))
    machine.done(undo_of(machine.rows, trash.newest(machine.rows, bucket, "b").item))
    assert (counters.held(machine.rows, bucket).snapshot_count, total(machine, bucket)) == (0, (2, 10))


def test_a_restored_object_that_is_overwritten_is_charged_to_the_snapshot_again(machine, make, bucket):
    machine.done(make.delete(bucket, "b"))
    restore(machine, bucket, "s")
    assert machine.do(make.put(bucket, "b", "x")).reason is Reason.QUOTA_EXCEEDED


def test_a_copy_counts_in_full_until_its_source_is_deleted(machine, make, bucket):
    machine.done(commands.LimitBucket(bucket, None))
    machine.done(make.copy(bucket, "c", "b", queries.live(machine.rows, bucket, "b").id))
    assert total(machine, bucket) == (3, 14)
    machine.done(make.delete(bucket, "b"))
    assert total(machine, bucket) == (2, 10)


def test_below_level_4_objects_count_twice_and_no_link_is_written(machine, make):
    bucket = filled(machine, make, 3)
    machine.done(make.delete(bucket, "b"))
    assert [each.reason for each in restore(machine, bucket, "s")] == [Reason.QUOTA_EXCEEDED]
    assert rename(machine, bucket, "a", "c").reason is Reason.QUOTA_EXCEEDED
    machine.done(LinkSavedRows(bucket))
    assert (link_rows(machine.rows), snapshots.unlinked(machine.rows, 9)) == ([], [])


def test_what_was_restored_before_the_upgrade_is_linked_after_it(machine, make, monkeypatch):
    monkeypatch.setattr(limits, "sweep_rows_max", 2)
    bucket = filled(machine, make, 3)
    machine.done(commands.LimitBucket(bucket, None))
    machine.done(make.delete_many(bucket, "ab"))
    restore(machine, bucket, "s")
    assert total(machine, bucket) == (4, 20)
    machine.done(UpdateMember("n1", level=4))
    assert snapshots.unlinked(machine.rows, 9) == [bucket]
    link_all(machine, bucket)
    assert (total(machine, bucket), invariants.violations(machine.rows)) == ((2, 10), [])
    assert machine.do(LinkSavedRows(bucket + 1)).reason is Reason.NO_SUCH_BUCKET


def test_a_lost_version_that_is_given_up_leaves_its_group(machine, make, bucket):
    version = queries.live(machine.rows, bucket, "b").id
    rename(machine, bucket, "b", "c")
    machine.done(commands.GiveUpSaved(bucket, "b", version))
    assert (links.group_of(machine.rows, bucket, version), total(machine, bucket)) == (None, (2, 10))


def test_the_links_of_a_deleted_bucket_go_with_its_snapshots(machine, make, bucket):
    machine.done(commands.SetTrash(bucket, 1))
    rename(machine, bucket, "b", "c")
    machine.done(make.delete_many(bucket, "ac"))
    machine.done(commands.DeleteBucketWithSnapshots(bucket, "photos"))
    machine.done(commands.PurgeObjects((trash.newest(machine.rows, bucket, "c").item,), only_due=False))
    assert invariants.violations(machine.rows) == []
    sweep_all(machine, bucket)
    assert (link_rows(machine.rows), total(machine, bucket)) == ([], (1, 6))


def test_many_links_are_removed_in_steps_even_if_clients_add_more(machine, make, bucket, monkeypatch):
    monkeypatch.setattr(limits, "sweep_rows_max", 4)
    machine.done(commands.LimitBucket(bucket, None))
    for key in "cdefg":
        machine.done(make.copy(bucket, key, "b", queries.live(machine.rows, bucket, "b").id))
    delete(machine, bucket, "s")
    machine.done(SweepSnapshots(bucket))
    assert sum(key.startswith(keys.links(bucket)) for key, _ in link_rows(machine.rows)) == 4
    machine.done(make.copy(bucket, "h", "a", queries.live(machine.rows, bucket, "a").id))
    assert invariants.violations(machine.rows) == []
    sweep_all(machine, bucket)
    assert (link_rows(machine.rows), total(machine, bucket)) == ([], (8, 36))


def test_a_link_without_its_version_is_reported(machine, make):
    bucket = filled(machine, make, 4)
    rename(machine, bucket, "b", "c")
    machine.rows.commit([(keys.live(bucket, "c"), None)])
    assert list(snapshots.check_links(machine.rows)) == [f"bucket {bucket}: 2 links, 1 linked versions, 2 in groups"]


class Model:
    """What snapshots may be charged, from the versions alone: equal bodies were always made from each other here."""

    def __init__(self, machine, bucket):
        self._machine, self._bucket = machine, bucket
        self._unlinked = set()  # bodies that may count once for each version, as the manual says
        self.exact_count = 0  # checks in which a shared body had to count once

    def check(self):
        rows, ids, there, lengths = self._machine.rows, defaultdict(set), set(), {}
        for key, version in all_versions(rows):
            if version.body is not None:
                ids[version.body].add(version.id)
                lengths[version.body] = version.length
                there |= set() if key[:1] == keys.SAVED else {version.id}
        newest = max((each.id for each in snapshots.of_bucket(rows, self._bucket)), default=0)
        least, most = [], []
        for body, own in ids.items():
            if len(own) > 1 and (min(own) > newest or not links.is_enabled(rows)):
                self._unlinked.add(body)
            once = [] if own & there else [lengths[body]]
            least += once
            most += [lengths[body]] * len(own - there) if body in self._unlinked else once
            self.exact_count += body not in self._unlinked and len(own - there) > len(once)
        held = counters.held(rows, self._bucket)
        assert len(least) <= held.snapshot_count <= len(most)
        assert sum(least) <= held.snapshot_bytes <= sum(most)


def step(machine, make, bucket, dice):
    """One random thing that a client, an operator or a duty does."""
    roll, existing = dice.random(), snapshots.of_bucket(machine.rows, bucket)
    if roll < 0.1 and len(existing) < 4:
        machine.done(CreateSnapshot(bucket, f"s{machine.index}"))
    elif roll < 0.22 and existing:
        delete(machine, bucket, dice.choice(existing).name)
    elif roll < 0.35:
        before = total(machine, bucket)
        is_linking = dice.random() < 0.3 and links.is_enabled(machine.rows)
        machine.done(LinkSavedRows(bucket) if is_linking else SweepSnapshots(bucket))
        assert total(machine, bucket)[1] <= before[1], "a quota could refuse it"
    elif roll < 0.45 and 0 < len(existing) < 5:
        restore(machine, bucket, dice.choice(existing).name, dice)
    elif roll < 0.52 and existing:
        key, snapshot = dice.choice(KEYS), dice.choice(existing).id
        if source := queries.live(SnapshotView(machine.rows, bucket, snapshot), bucket, key):
            machine.do(replace(make.copy(bucket, dice.choice(KEYS), key, source.id), source_snapshot=snapshot))
    elif roll < 0.58:
        before = total(machine, bucket)
        machine.done(make.delete_many(bucket, dice.sample(KEYS, 2)))
        assert total(machine, bucket)[1] <= before[1], "a quota could refuse it"
    else:
        change(machine, make, bucket, dice)


def check_backups(machine, bucket):
    """A backup finishes the sweeps, and a damaged one is mended."""
    rows = Overlay(machine.rows)
    deleted.drop_deleted(rows, lambda: None)
    assert invariants.violations(rows) == []
    whole = counters.held(rows, bucket)
    mending.mend(rows, machine.index, 0, lambda *lost: pytest.fail(f"{lost}"))
    assert invariants.violations(rows) == []
    assert counters.held(rows, bucket) == whole


@pytest.mark.parametrize("seed", [0, 1, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(2, 24))])
def test_random_histories_count_each_shared_body_once(machine, make, monkeypatch, seed):
    """Odd seeds begin with the rules of 0.12, and are upgraded on the way."""
    monkeypatch.setattr(limits, "sweep_rows_max", 24)
    machine.done(UpdateMember("n1", level=4 - seed % 2))
    machine.done(commands.CreateUser(ANN, "ann", ""))
    dice = Random(seed)
    bucket = machine.done(commands.CreateBucket("photos", ANN, BucketConfiguration(), is_users=True)).index
    model = Model(machine, bucket)
    for number in range(300):
        if number == 100:
            assert seed % 2 == 0 or link_rows(machine.rows) == []
            machine.done(UpdateMember("n1", level=4))
        step(machine, make, bucket, dice)
        model.check()
        if number % 50 == 49:
            assert invariants.violations(machine.rows) == [], number
            check_backups(machine, bucket)
    assert model.exact_count > 0 or seed > 1
    sweep_all(machine, bucket)
    assert (link_rows(machine.rows), invariants.violations(machine.rows)) == ([], [])
    assert counters.of_user(machine.rows, ANN).held.snapshot_bytes == 0
