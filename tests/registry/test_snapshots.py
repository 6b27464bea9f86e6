"""A snapshot reads as a full copy would, and its space returns when it is deleted."""

from random import Random

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import Reason
from mys3d.model.buckets import Versioning
from mys3d.objects.undelete import undo_of
from mys3d.registry import commands, counters, invariants, keys, listing, queries, snapshots, trash
from mys3d.registry.commands import CreateSnapshot, DeleteSnapshot, SweepSnapshots
from mys3d.registry.snapshot_rows import SnapshotView
from tests.registry.test_encryption import SEALING

KEYS = ("a", "a/b", "b")


def contents(reader, bucket):
    listed = {entry.key: entry.version for entry in listing.list_objects(reader, bucket, "", "", "", 100).entries}
    assert listed == {key: version for key in KEYS if (version := queries.live(reader, bucket, key))}
    return listed


def change(machine, make, bucket, dice):
    key, other = dice.sample(KEYS, 2)
    live, replaced = (queries.live(machine.rows, bucket, each) for each in (key, other))
    versions = listing.list_versions(machine.rows, bucket, key, "", listing.Start(), 2).entries
    trashed = [entry.item for entry in trash.entries(machine.rows, trash.Scope(bucket))]
    match dice.choice("pppmddvvvtrsTuP"):
        case "p":
            machine.do(make.put(bucket, key, dice.choice("xyz"), f"{machine.index}"))
        case "m":
            machine.in_parts(bucket, key)
        case "d":
            machine.do(make.delete(bucket, key))
        case "v" if versions:
            entry = dice.choice(versions)
            machine.do(commands.DeleteObject(bucket, entry.key, 0 if entry.version.is_null else entry.version.id))
        case "t":
            machine.do(commands.TagVersion(bucket, key, None, (("n", f"{machine.index}"),)))
        case "r" if live:
            machine.do(commands.RenameObject(bucket, other, key, live.id, replaced and replaced.id))
        case "s" if machine.index > 40:
            machine.do(commands.SetVersioning(bucket, dice.choice([*[Versioning.ENABLED] * 3, Versioning.SUSPENDED])))
        case "T":
            machine.do(commands.SetTrash(bucket, dice.choice((0, 1))))
        case "u" if trashed:
            machine.do(undo_of(machine.rows, dice.choice(trashed)))
        case "P":
            machine.do(commands.PurgeObjects(tuple(trashed[:2]), only_due=False))


def delete(machine, bucket, name):
    machine.done(DeleteSnapshot(bucket, name, snapshots.find(machine.rows, bucket, name).id))


@pytest.mark.parametrize("seed", [0, *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(1, 150))])
def test_each_snapshot_reads_as_a_copy_that_was_taken_at_its_moment(machine, make, monkeypatch, seed):
    monkeypatch.setattr(limits, "sweep_rows_max", 24)
    dice, bucket, copies = Random(seed), machine.bucket(), {}
    machine.done(commands.CountBucket(bucket))
    for step in range(300):
        roll = dice.random()
        if roll < 0.15 and len(copies) < 5:
            machine.done(CreateSnapshot(bucket, f"s{step}"))
            copies[f"s{step}"] = contents(machine.rows, bucket)
        elif roll < 0.22 and copies:
            del copies[name := dice.choice(list(copies))]
            delete(machine, bucket, name)
        elif roll < 0.35:
            machine.done(SweepSnapshots(bucket))
        else:
            change(machine, make, bucket, dice)
        for snapshot in snapshots.of_bucket(machine.rows, bucket):
            assert contents(SnapshotView(machine.rows, bucket, snapshot.id), bucket) == copies[snapshot.name], step
        for key in KEYS if step % 10 == 0 else ():
            for version in {copy[key].id for copy in copies.values() if key in copy}:
                names = [name for name, copy in copies.items() if key in copy and copy[key].id == version]
                assert (
                    snapshots.holders(machine.rows, snapshots.of_bucket(machine.rows, bucket), bucket, key, version)
                    == names
                )
        assert step % 30 or invariants.violations(machine.rows) == []
    for name in copies:
        delete(machine, bucket, name)
    for _ in range(100):
        machine.done(SweepSnapshots(bucket))
    assert list(machine.rows.scan(keys.SNAPSHOTS, keys.after(keys.SWEEPS))) == []
    assert invariants.violations(machine.rows) == []
    assert counters.held(machine.rows, bucket).snapshot_bytes == 0


def test_a_bucket_is_deleted_with_its_snapshots_or_not_at_all(machine, make):
    bucket = machine.bucket()
    machine.done(commands.CountBucket(bucket))
    machine.done(make.put(bucket, "a", "bytes"))
    machine.done(CreateSnapshot(bucket, "s"))
    assert machine.do(commands.DeleteBucketWithSnapshots(bucket, "photos")).reason is Reason.BUCKET_NOT_EMPTY
    machine.done(make.delete(bucket, "a"))
    assert counters.held(machine.rows, bucket).snapshot_bytes == 5
    assert machine.do(commands.DeleteBucket(bucket, "photos")).reason is Reason.HAS_SNAPSHOTS
    machine.done(commands.DeleteBucketWithSnapshots(bucket, "photos"))
    machine.done(SweepSnapshots(bucket))
    assert list(machine.rows.scan(*keys.stretch(keys.REFERENCES))) == invariants.violations(machine.rows) == []


def test_only_a_version_that_has_left_its_bucket_is_given_up(machine, make):
    bucket = machine.bucket()
    version = machine.done(make.put(bucket, "a", "bytes")).index
    machine.done(CreateSnapshot(bucket, "s"))
    assert machine.do(commands.GiveUpSaved(bucket, "a", version)).reason is Reason.STILL_NEEDED
    machine.done(make.put(bucket, "a", "other"))
    machine.done(commands.GiveUpSaved(bucket, "a", version))
    assert machine.do(commands.GiveUpSaved(bucket, "a", version)).reason is Reason.NO_SUCH_VERSION
    assert invariants.violations(machine.rows) == []


def test_a_saved_version_that_becomes_a_dead_body_is_released_once_for_each_owner(machine, make, monkeypatch):
    """The dead body has the id of the version, and so have its saved rows."""
    monkeypatch.setattr(limits, "removal_rows_max", 0)
    bucket = machine.bucket()
    version = machine.done(make.put(bucket, "a", *"12345")).index
    for name in ("first", "second"):
        machine.done(CreateSnapshot(bucket, name))
        machine.done(commands.TagVersion(bucket, "a", None, (("n", name),)))
    machine.done(make.delete(bucket, "a"))
    for name in ("first", "second"):
        delete(machine, bucket, name)
    machine.done(SweepSnapshots(bucket))
    assert queries.references_count(machine.rows, make.blob("1").digest) == 1
    machine.done(commands.Reap(version, 0))
    assert list(machine.rows.scan(*keys.stretch(keys.REFERENCES))) == invariants.violations(machine.rows) == []


def test_a_snapshot_keeps_the_key_that_an_object_had(machine, make):
    bucket = machine.bucket()
    version = machine.done(replace(make.put(bucket, "a", "bytes"), sealing=SEALING)).index
    snapshot = machine.done(CreateSnapshot(bucket, "s")).index
    machine.done(commands.RewrapVersion(bucket, "a", version, replace(SEALING, data_key=b"by another key")))
    assert queries.live(SnapshotView(machine.rows, bucket, snapshot), bucket, "a").sealing == SEALING


def test_a_bucket_comes_back_from_the_trash_while_its_snapshots_are_swept(machine, make):
    bucket = machine.bucket()
    machine.done(commands.CountBucket(bucket))
    machine.done(make.put(bucket, "a", "bytes"))
    machine.done(CreateSnapshot(bucket, "s"))
    machine.done(make.delete(bucket, "a"))
    machine.done(commands.SetTrash(bucket, 1))
    machine.done(commands.DeleteBucketWithSnapshots(bucket, "photos"))
    machine.done(commands.UndoBucket(bucket, "photos", "root"))
    snapshot = machine.done(CreateSnapshot(bucket, "s")).index
    assert contents(SnapshotView(machine.rows, bucket, snapshot), bucket) == {}
    machine.done(SweepSnapshots(bucket))
    assert counters.held(machine.rows, bucket).total_bytes == 0
    assert list(machine.rows.scan(*keys.stretch(keys.REFERENCES))) == invariants.violations(machine.rows) == []
