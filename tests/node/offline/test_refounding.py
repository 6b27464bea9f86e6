"""A cluster of one is whole, or the directory is what it was. Its rows are looked at where backups are restored."""

from collections.abc import Callable, Iterable
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import pytest

from mys3d.config import NodeConfig
from mys3d.config.sources import LOOPBACK_NAME
from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.store import RocksStore
from mys3d.consensus.store_faults import StoreStalled
from mys3d.model.names import Instant, LogIndex, Term
from mys3d.node.identity import founding
from mys3d.node.offline import refounding
from mys3d.node.offline.doctor import examine
from mys3d.node.offline.refounding import Origin
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.registry import keys
from mys3d.registry.cluster import GcEpochRow
from mys3d.registry.codec import encode
from mys3d.registry.entries import NowRow

ROWS = [(keys.GC_EPOCH, encode(GcEpochRow(1, 7))), (keys.NOW, encode(NowRow(1, Instant(5))))]


def sealed(_: object) -> bytes:
    raise AssertionError("there are no access keys")


def test_a_step_that_fails_is_repeated_and_no_node_starts_meanwhile(
    config_of: Callable[..., NodeConfig], monkeypatch: pytest.MonkeyPatch
) -> None:
    config, clock, entropy = config_of(), MachineClock(), MachineEntropy()
    identity = refounding.begin(config, clock, entropy, b"c" * 16)
    assert refounding.begin(config, clock, entropy, b"c" * 16).node == identity.node
    assert not refounding.has_rows(config.data)
    origin = Origin(LogIndex(40), Term(3), "us-east-1")
    refounding.write_rows(config, identity, ROWS, origin, sealed, sealed, entropy)
    assert refounding.has_rows(config.data)
    with monkeypatch.context() as patched:
        patched.setattr(refounding.GenerationFiles, "switch", lambda *_: 1 / 0)
        with pytest.raises(ZeroDivisionError):
            refounding.finish(config, identity)
    with pytest.raises(founding.Unavailable, match="was not finished"):
        founding.open_identity(config, entropy, clock)
    refounding.finish(config, identity)
    assert not refounding.is_begun(config.data)
    assert identities.load(config.data, b"c" * 16).node == identity.node
    assert [sentence for sentence in examine(config) if "holds no blobs" not in sentence] == []  # there are none yet


@pytest.mark.parametrize("name", ["ca.pem", "node.key", "cluster.key", LOOPBACK_NAME, "identity"])
def test_an_interruption_while_the_identity_is_moved_is_finished_by_a_repetition(
    config_of: Callable[..., NodeConfig], monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    config, clock, entropy, rename = config_of(), MachineClock(), MachineEntropy(), Path.rename
    founding.open_identity(config, entropy, clock)
    identity = refounding.begin(config, clock, entropy, b"c" * 16)
    refounding.write_rows(config, identity, ROWS, Origin(LogIndex(40), Term(3), "us-east-1"), sealed, sealed, entropy)
    with monkeypatch.context() as patched, pytest.raises(ZeroDivisionError):
        patched.setattr(Path, "rename", lambda path, target: 1 / 0 if path.name == name else rename(path, target))
        refounding.finish(config, identity)
    refounding.finish(config, refounding.begin(config, clock, entropy))
    assert identities.load(config.data) == replace(identity, directory=config.data)


def test_rows_that_arrive_faster_than_the_disk_takes_them_are_all_written(
    config_of: Callable[..., NodeConfig], monkeypatch: pytest.MonkeyPatch
) -> None:
    class SlowStore(RocksStore):
        is_full = False

        def write(self, writes: Iterable[tuple[bytes, bytes | None]]) -> None:
            if self.is_full:
                raise StoreStalled("its buffers are full")
            super().write(writes)
            self.is_full = True

        def flush(self) -> None:
            super().flush()
            self.is_full = False

    monkeypatch.setattr(refounding, "RocksStore", SlowStore)
    config, entropy = config_of(), MachineEntropy()
    identity, origin = refounding.begin(config, MachineClock(), entropy), Origin(LogIndex(40), Term(3), "us-east-1")
    extents = [(keys.EXTENTS + b"%04d" % number, b"row") for number in range(2500)]
    refounding.write_rows(config, identity, [*ROWS, *extents], origin, sealed, sealed, entropy)
    refounding.finish(config, identity)
    with closing(GenerationStore(config.registry_path)) as store:
        assert list(store.reader().scan(*keys.stretch(keys.EXTENTS))) == extents


# What another cluster takes over. What it makes for itself (nodes, layout, log, its own keys) is refounding._OWN.
TAKEN_OVER = {
    "DELETED_BUCKETS", "SET_ASIDE", "TRASH", "TRASH_QUEUE", "USER_COUNTERS",
    "ACCOUNT_DOCUMENTS", "BODIES", "BUCKETS", "BUCKET_NAMES", "COMPLETED", "COMPLETED_AT", "CORS", "COUNTERS",
    "CREDENTIALS", "DEAD_BODIES", "DOCUMENTS", "ENCRYPTION_KEYS", "EXTENTS", "GC_EPOCH", "LEFTOVERS", "LIVE", "NOW",
    "NULLS", "ORPHANS", "OUTBOX", "PARTS", "PART_TABLES", "PASSWORDS", "POLICIES", "POLICY_USES", "REFERENCES",
    "RIGHTS", "SETTINGS", "STAGED", "UNFINISHED", "UPLOADS", "USERS", "USER_BUCKETS", "USER_KEYS", "USER_NAMES",
    "BACKLOGS", "DROPPED_EVENTS", "CARRIED", "CARRIED_QUEUE", "TARGETS", "SCHEDULES", "IMPORT_MARKS",
    "REPLICATION_LINKS", "REPLICATION_PLANS", "SIGN_OUTS", "VERSIONS", "SNAPSHOTS", "SAVED", "SWEEPS", "RESTORES",
    "IMPORTS", "IMPORTED", "LINKS", "APPENDS", "PROTECTION", "HISTORY", "TIMELINE", "MANAGED", "DECLARED",
    "CODING_TABLES", "CODING_STATE", "CODED_TOTALS",  # only by a recovery, which keeps their nodes as members
}  # fmt: skip


def test_of_each_table_it_is_decided_whether_another_cluster_takes_it_over() -> None:
    tables = {name: table for name, table in vars(keys).items() if name.isupper() and not name.startswith("_")}
    taken_over = {name for name, table in tables.items() if refounding.belongs(table)}
    undecided, missing = taken_over - TAKEN_OVER, TAKEN_OVER - taken_over
    assert not undecided, f"name {undecided} in refounding._OWN if it speaks of nodes or layout, else in TAKEN_OVER"
    assert not missing, f"{missing} would be lost by a restore"
