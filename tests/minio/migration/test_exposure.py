"""The notes about who gains access."""

from functools import partial

from mys3d.minio.migration.exposure import note_imported_readers, note_local_readers
from mys3d.registry import commands
from tests.minio.migration.world import ROOT, Minio, World, photos


def test_those_who_exist_here_and_can_read_an_imported_bucket_are_named(world: World, minio: Minio) -> None:
    world.machine.done(commands.SetRights("greaders", 0, (":read-only",), name="readers"))
    world.machine.done(commands.SetRights("gwriters", 0, (":write-only",), name="writers"))
    minio.user("imported", "readwrite")
    world.import_users(minio)
    (note,) = world.draft(partial(note_local_readers, bucket="photos")).entries
    assert str(note.text).endswith("to: group readers.")


def test_buckets_of_this_cluster_that_imported_users_can_read_are_named(world: World, minio: Minio) -> None:
    world.import_bucket(photos())
    minio.user("ann", "readwrite")
    minio.user("bob", "writeonly")
    world.import_users(minio)
    assert world.draft(note_imported_readers).entries == []
    world.machine.bucket("salaries", ROOT)
    (note,) = world.draft(note_imported_readers).entries
    assert str(note.text).endswith("(salaries) to: user ann.")
