"""While a member runs an earlier release, today's rules write the same bytes as its rules."""

import json
import lzma
import subprocess
import sys
from random import Random

import pytest
from msgspec.structs import replace

from mys3d.model.buckets import BucketConfiguration, Versioning
from mys3d.model.usage import Quota
from mys3d.registry import commands, entries, keys, levels
from mys3d.registry.outcomes import Outcome
from tests.backup.registries import ANN
from tests.harness.software import RELEASES, SECOND, Software
from tests.registry import conftest as make
from tests.registry import test_links
from tests.released.data import shapes_file_of
from tests.released.entries import replay
from tests.released.recording import ENTRIES_FILE
from tests.released.shapes import record_name

REPLAY = """
import json, sys
from mys3d.registry.apply import apply_command
from mys3d.registry.memory import MemoryRows
from mys3d.registry.transaction import Overlay
rows = Overlay(MemoryRows())
for index, payload in enumerate(json.load(sys.stdin), 1):
    apply_command(rows, index, 1, bytes.fromhex(payload))
print(json.dumps({key.hex(): row.hex() for key, row in rows.scan(b"", b"\\xff")}))
"""


class Recording(make.Machine):
    def __init__(self) -> None:
        super().__init__()
        self.payloads: list[str] = []

    def do_bytes(self, payload: bytes) -> Outcome:
        self.payloads.append(payload.hex())
        return super().do_bytes(payload)


def rows_of(release: Software, machine: Recording) -> dict[bytes, bytes]:
    """What the release makes of the same log."""
    program = [sys.executable, "-c", REPLAY]
    done = subprocess.run(
        program,
        input=json.dumps(machine.payloads),
        cwd=release.root,
        capture_output=True,
        text=True,
        timeout=60,
        check=True,
    )
    return {bytes.fromhex(key): bytes.fromhex(row) for key, row in json.loads(done.stdout).items()}


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES[1:], indirect=True, ids=str)
def test_buckets_and_counters_keep_the_bytes_of_the_release(release: Software) -> None:
    machine = Recording()
    machine.done(replace(make.initialise("n1"), level=release.release.level))
    machine.done(commands.CreateUser(ANN, "ann", ""))
    machine.done(commands.LimitUser(ANN, Quota(10**9, None)))
    for name in ("plain", "versioned", "deleted"):
        bucket = machine.done(commands.CreateBucket(name, ANN, BucketConfiguration(), is_users=True)).index
        machine.done(
            commands.SetVersioning(bucket, Versioning.ENABLED) if name == "versioned" else commands.SetTrash(bucket, 3)
        )
        for text in ("first", "second"):
            machine.done(make.put(bucket, "key", text))
        if name != "plain":
            machine.done(make.delete(bucket, "key"))
    machine.done(commands.DeleteBucket(bucket, "deleted"))
    while machine.index <= 2 * entries.GROUP_ENTRIES:  # from 0.12 on, outcomes share expiry lists
        machine.do(make.delete(bucket, "key"))
    waits = "upgrade" in levels.obstacle(machine.rows, commands.CreateSnapshot(bucket, "monday"))
    assert waits == (release.release == SECOND)

    rows = rows_of(release, machine)
    grown = {keys.BUCKETS, keys.BUCKET_NAMES, keys.COUNTERS, keys.USER_COUNTERS, keys.DELETED_BUCKETS, keys.TRASH}
    assert grown <= {key[:1] for key in rows}
    assert rows == dict(machine.rows.rows())


@pytest.mark.slow
@pytest.mark.parametrize("release", RELEASES[2:], indirect=True, ids=str)
def test_restores_renames_and_copies_are_counted_as_the_release_counts_them(release: Software) -> None:
    machine, dice = Recording(), Random(1)
    machine.initialised().join("n2")
    machine.done(commands.UpdateMember("n1", level=release.release.level))
    machine.done(commands.UpdateMember("n2", level=levels.LEVEL))
    bucket = machine.bucket()
    for _ in range(400):
        test_links.step(machine, make, bucket, dice)
    assert rows_of(release, machine) == dict(machine.rows.rows())


@pytest.mark.slow
def test_every_command_of_the_last_release_writes_the_same_rows_also_when_it_is_refused() -> None:
    accepted = set()
    with lzma.open(ENTRIES_FILE, "rt") as file:
        for entry in map(json.loads, file):
            assert replay(entry) == entry["result"]
            if not entry["result"]["refusal"]:
                accepted.add(entry["result"]["command"])
    _, *released = json.loads(shapes_file_of(RELEASES[-1]).read_text())["Proposal.command"]
    assert accepted == set(map(record_name, released))
