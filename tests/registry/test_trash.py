"""The trash keeps whatever would be lost, with its blobs, until its last day."""

import random

import pytest

from mys3d import limits
from mys3d.model.buckets import Versioning
from mys3d.model.usage import Quota
from mys3d.objects.undelete import undo_of
from mys3d.registry import counters, invariants, keys, queries, trash, versions
from mys3d.registry.commands import (
    CreateSnapshot,
    DeleteBucket,
    DeleteObject,
    LimitUser,
    PurgeObjects,
    Reap,
    RenameObject,
    SetTrash,
    SetVersioning,
    UndoBucket,
)
from tests.registry.test_commands import LONGEST_KEY, size_of, texts
from tests.registry.test_counters import KEYS, upgrade
from tests.registry.test_quotas import ANN, of_ann


def with_trash(machine):
    upgrade(machine)
    bucket = of_ann(machine, "photos")
    machine.done(SetTrash(bucket, 2))
    return bucket


def items(machine):
    return tuple(entry.item for entry in trash.all_entries(machine.rows))


def release_all(machine):
    for command in trash.purges(machine.rows, items(machine), only_due=False):
        machine.done(command)
    while dead := queries.bodies_dead(machine.rows, 2**62):
        for body, row in dead:
            machine.done(Reap(body, row.cursor))


def test_an_object_keeps_its_blobs_until_its_last_millisecond(machine, make):
    bucket = with_trash(machine)
    for command in (make.put(bucket, "k", "one"), make.delete(bucket, "k"), SetTrash(bucket, 0)):
        machine.done(command)
    ((item, kept),) = trash.all_entries(machine.rows)
    assert kept.expires_at - kept.deleted_at == 2 * 86_400_000
    for now, due in ((kept.expires_at - 1, []), (kept.expires_at, [item])):
        assert trash.due(machine.rows, now, b"", 9)[0] == due
        machine.do(PurgeObjects((item,), only_due=True), time=now)
        assert queries.references_count(machine.rows, make.blob("one").digest) == (not due)


@pytest.mark.parametrize("versioning", [Versioning.NEVER, Versioning.SUSPENDED])
def test_a_rename_keeps_what_it_replaces_and_not_what_it_moves(machine, make, versioning):
    bucket = with_trash(machine)
    machine.do(SetVersioning(bucket, versioning))
    source, target = (machine.done(make.put(bucket, key, key)).index for key in "ab")
    machine.done(RenameObject(bucket, "b", "a", source, target))
    assert items(machine) == (trash.Item(bucket, "b", target),)


def test_the_largest_removals_stay_within_the_bounds_of_a_command(machine, make):
    bucket, names = with_trash(machine), texts("k", limits.delete_keys_max_at_once)
    for name in names:
        machine.done(make.put(bucket, name, *texts(name, 4)))
    machine.done(make.delete_many(bucket, names))
    release_all(machine)
    assert list(machine.rows.scan(*keys.stretch(keys.REFERENCES))) == []
    longest = trash.purges(machine.rows, [trash.Item(2**62, LONGEST_KEY, 2**62)] * 200, only_due=True)
    assert max(map(size_of, longest)) < limits.command_bytes_max


def test_a_purge_takes_fewer_versions_in_a_bucket_with_many_snapshots(machine):
    bucket = with_trash(machine)
    for number in range(64):
        machine.done(CreateSnapshot(bucket, f"s{number}"))
    commands = trash.purges(machine.rows, [trash.Item(bucket, "k", 1)] * 40, only_due=False)
    assert [len(command.items) for command in commands] == [16, 16, 8]


def test_an_object_that_would_never_expire_is_found(machine, make):
    bucket = with_trash(machine)
    machine.done(make.put(bucket, "k", "one"))
    machine.done(make.delete(bucket, "k"))
    machine.rows.commit([(key, None) for key, _ in machine.rows.scan(*keys.stretch(keys.TRASH_QUEUE))])
    assert "would never expire" in invariants.violations(machine.rows)[0]


@pytest.mark.parametrize("seed", range(4))
def test_in_any_order_nothing_is_lost_before_it_is_purged_and_nothing_is_left_after(machine, make, seed):
    draw, bucket = random.Random(seed), with_trash(machine)
    machine.done(LimitUser(ANN, Quota(10**6)))
    for step in range(70):
        if seed % 2 and step % 20 == 19:
            machine.done(SetVersioning(bucket, draw.choice([Versioning.ENABLED, Versioning.SUSPENDED])))
        if step % 9 == 0:
            machine.done(PurgeObjects(items(machine)[::3], only_due=False))
        before = _bodies(machine)
        _change(machine, make, draw, bucket)
        assert before <= _bodies(machine), f"step {step}"
        assert invariants.violations(machine.rows) == [], f"step {step}"
    for key in KEYS:
        while (found := queries.newest(machine.rows, bucket, key)) is not None:
            machine.done(DeleteObject(bucket, key, 0 if found.is_null else found.id))
    machine.done(DeleteBucket(bucket, "photos"))
    assert invariants.violations(machine.rows) == []
    machine.done(UndoBucket(bucket, "photos", "root"))
    release_all(machine)
    assert list(machine.rows.scan(*keys.stretch(keys.REFERENCES))) == []
    assert counters.of_user(machine.rows, ANN).held.total_count == 0


def _bodies(machine):
    return {version.body for _, version in versions.all_versions(machine.rows)} - {None}


def _change(machine, make, draw, bucket):
    key, other = draw.sample(KEYS, 2)
    live, replaced = (queries.live(machine.rows, bucket, each) for each in (key, other))
    match draw.randrange(9):
        case 0:
            machine.done(make.put_staged(bucket, key, machine.staged(["x"], ["y"]), 2))
        case 1:
            machine.in_parts(bucket, key)
        case 2:
            machine.done(make.delete_many(bucket, [key, other]))
        case 3 if live:
            machine.done(DeleteObject(bucket, key, draw.choice([0, live.id])))
        case 4 if live:
            machine.done(make.copy(bucket, other, key, live.id))
        case 5 if live:
            machine.done(RenameObject(bucket, other, key, live.id, replaced and replaced.id))
        case 6 | 7 if items(machine):
            machine.done(undo_of(machine.rows, draw.choice(items(machine))))
        case _:
            machine.done(make.put(bucket, key, "x", str(machine.index)))
