"""What counts as a change."""

from itertools import repeat

from msgspec.structs import replace

from mys3d.registry import commands, snapshot_diffs
from mys3d.registry.snapshot_diffs import Sides
from tests.registry.test_encryption import SEALING


def test_bytes_and_tags_count_and_a_repeated_write_or_a_new_encryption_key_does_not(machine, make):
    bucket, names = machine.bucket(), ("bytes", "repeated", "rewrapped", "tags", "temporary")
    for key in ("bytes", "repeated", "tags"):
        machine.done(make.put(bucket, key, "1"))
    version = machine.done(replace(make.put(bucket, "rewrapped", "1"), sealing=SEALING)).index
    sides = Sides(bucket, machine.done(commands.CreateSnapshot(bucket, "s")).index, None)
    for key, text in (("bytes", "2"), ("repeated", "1"), ("temporary", "1")):
        machine.done(make.put(bucket, key, text))
    machine.done(make.delete(bucket, "temporary"))
    machine.done(commands.TagVersion(bucket, "tags", None, (("n", "1"),)))
    machine.done(commands.RewrapVersion(bucket, "rewrapped", version, replace(SEALING, data_key=b"by another key")))
    scanned = snapshot_diffs.scan(machine.rows, sides, "", 10, repeat(None))
    assert ([each.key for each in scanned.changes], scanned.cursor) == (["bytes", "tags"], None)
    assert snapshot_diffs.of_keys(machine.rows, sides, names) == scanned.changes
