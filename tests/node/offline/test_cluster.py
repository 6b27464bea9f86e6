"""The directory of a node that release 0.2 left when it was killed. Clusters: tests/system/test_export.py."""

import errno
import fcntl
import os
import shutil
from collections.abc import Callable
from contextlib import closing
from pathlib import Path

import pytest

from mys3d.cli.configuration import config_of
from mys3d.consensus.generations import GenerationStore
from mys3d.errors import Unavailable
from mys3d.model.digest import digest_of
from mys3d.model.names import Instant
from mys3d.node.offline import recovering
from mys3d.node.offline.cluster import Metadata, NoNode, Refused, StoppedNodes
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.registry import entries, queries
from mys3d.registry.transaction import Overlay, Reader
from tests.blobs.bad_sectors import SECTOR, spoil
from tests.harness.software import FIRST, SECOND
from tests.released.data import KILLED, STOPPED, unpacked
from tests.unreadable import fail_lookups


@pytest.fixture(scope="module")
def original(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("second")
    unpacked(SECOND, folder)
    return folder / KILLED


@pytest.fixture
def node(original: Path, tmp_path: Path) -> Path:
    """A copy without blobs, to be damaged."""
    return shutil.copytree(original, tmp_path / "node", ignore=shutil.ignore_patterns("*.volume"))


def opened(*disks: Path, warn: Callable[[str], None] = pytest.fail) -> closing[StoppedNodes]:
    return closing(StoppedNodes([(disk, config_of({"data": str(disk)})) for disk in disks], warn))


def read(*disks: Path) -> tuple[int, Metadata, str]:
    """The last applied entry, the metadata, and the warnings."""
    applied, warnings = [], list[str]()
    with opened(*disks, warn=warnings.append) as nodes:
        metadata = nodes.read_metadata(lambda rows: applied.append(queries.applied(rows)[0]))
    return applied[-1], metadata, "\n".join(warnings)


def snapshot(folder: Path) -> dict[Path, tuple[int, int]]:
    return {path: (path.stat().st_ctime_ns, path.stat().st_size) for path in (folder, *folder.rglob("*"))}


def test_all_is_read_and_nothing_is_changed(original: Path) -> None:
    before = snapshot(original)
    with opened(original) as nodes:
        assert nodes.read_metadata(lambda rows: None).doubts == []
        (volume,) = nodes.volumes()
        records, data = list(nodes.records(volume)), volume.read_bytes()
    assert len(records) > 10
    assert all(digest_of(data[each.data_start :][: each.length]) == each.digest for each in records)
    assert snapshot(original) == before


def test_without_the_journal_the_rows_are_older_and_that_is_reported(original: Path, node: Path) -> None:
    shutil.rmtree(node / "journal")
    applied, metadata, warnings = read(node)
    assert "only the registry" in warnings and "latest writes may be missing" in metadata.doubts[0]
    newest, metadata, _ = read(node, original)
    assert (newest > applied, metadata.directory, metadata.doubts) == (True, original, [])


def test_a_voter_that_has_begun_another_journal_may_lack_writes(node: Path) -> None:
    identities.load(node).with_incarnation(b"n" * identities.ID_BYTES)
    assert "latest writes may be missing" in read(node)[1].doubts[0]


def test_a_complete_journal_replaces_a_lost_registry(original: Path, node: Path) -> None:
    shutil.rmtree(node / "registry")
    applied, metadata, warnings = read(node)
    assert (applied, metadata.doubts, "only the journal" in warnings) == (read(original)[0], [], True)
    shutil.rmtree(node / "journal")
    with pytest.raises(Unavailable, match="none of these directories has readable metadata"):
        read(node)


def test_rows_that_turn_out_to_be_damaged_give_way_to_the_next(original: Path, node: Path) -> None:
    faults, warnings = [Unavailable("a block is damaged")], list[str]()

    def take(_: Reader) -> None:
        if faults:
            raise faults.pop()

    with opened(node, original, warn=warnings.append) as nodes:
        assert nodes.read_metadata(take).directory == original
    assert warnings == [f"the metadata in {node} is not used: a block is damaged"]


def test_an_unreadable_volume_is_reported(node: Path) -> None:
    (node / "blobs/00000001.volume").write_bytes(b"rubbish")
    warnings: list[str] = []
    with opened(node, warn=warnings.append) as nodes:
        assert list(nodes.records(nodes.volumes()[0])) == []
    assert "00000001.volume cannot be read" in warnings[0]


def test_a_directory_that_cannot_be_listed_is_reported(node: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_: object) -> None:
        raise OSError(errno.EIO, os.strerror(errno.EIO))

    warnings: list[str] = []
    with opened(node, warn=warnings.append) as nodes, monkeypatch.context() as patch:
        patch.setattr(os, "scandir", fail)
        patch.setattr(os, "listdir", fail)
        assert nodes.volumes() == []
    assert warnings == [f"the volumes in {node / 'blobs'} cannot be listed: [Errno 5] Input/output error"]


def test_volumes_are_read_although_their_identity_cannot_be_looked_up(
    original: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    fail_lookups(monkeypatch, "directory.json")
    with opened(original) as nodes:
        assert len(nodes.volumes()) == 1


def test_a_bad_sector_is_reported_and_the_records_after_it_are_listed(
    original: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    warnings: list[str] = []
    with opened(original, warn=warnings.append) as nodes:
        (volume,) = nodes.volumes()
        records = list(nodes.records(volume))
        lost = records[len(records) // 2]
        spoil(monkeypatch, volume, lost.offset)
        found = set(nodes.records(volume))
    assert lost not in found
    assert found >= {each for each in records if abs(each.offset - lost.offset) > 2 * SECTOR}
    assert records[-1] in found
    assert warnings == [f"{volume} has unreadable sectors, which were skipped: [Errno 5] Input/output error"]


def test_a_node_and_an_export_exclude_each_other(node: Path) -> None:
    with (node / "blobs/directory.json").open() as file:
        with opened(node), pytest.raises(BlockingIOError):
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        with pytest.raises(Refused, match="a node is running"):
            opened(node)


@pytest.mark.slow
def test_other_clusters_and_other_directories_are_refused(original: Path, tmp_path: Path) -> None:
    with pytest.raises(NoNode):
        opened(original, tmp_path)
    unpacked(FIRST, tmp_path)
    for other in (tmp_path / STOPPED, tmp_path / STOPPED / "blobs"):
        with pytest.raises(Refused, match="different clusters"):
            opened(original, other)


@pytest.mark.slow
@pytest.mark.parametrize("later_ms", [1, 10**10], ids=["the recovered side is newer", "the former side is newer"])
def test_changes_on_the_other_side_of_a_recovery_are_a_doubt(original: Path, node: Path, later_ms: int) -> None:
    recovering.recover(config_of({"data": str(node)}), MachineClock(), MachineEntropy())
    _, metadata, warnings = read(original, node)
    assert (metadata.directory, metadata.doubts, "only its blobs" in warnings) == (node, [], True)

    former = shutil.copytree(original.with_name(STOPPED), node.with_name("former"))
    with closing(GenerationStore(former / "registry")) as store:
        changes = Overlay(store.reader())
        entries.put_now(changes, Instant(read(original)[1].changed_at + later_ms))
        store.write(changes.writes())
    _, metadata, _ = read(former, node)
    assert metadata.directory == (node if later_ms == 1 else former)
    assert "has split this cluster" in metadata.doubts[-1]
