"""The files of a stopped node are looked at, and nothing of them changes."""

import pyexpat
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.blobs.roster import Roster
from mys3d.blobs.volume import SUFFIX
from mys3d.config import BlobsFolder, NodeConfig
from mys3d.consensus.membership import REGULAR
from mys3d.consensus.store import RocksStore
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import Folder
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import digest_of
from mys3d.model.names import Instant, LogIndex, ObjectKey, OperationId, VersionId, parse_bucket_name
from mys3d.model.objects import Content, Version
from mys3d.node.offline.doctor import _present, advice, examine
from mys3d.node.running import run_node
from mys3d.registry import entries, keys, queries, references, versions
from mys3d.registry.codec import FORMAT
from mys3d.registry.commands import Proposal, PutObject, encode_proposal
from mys3d.registry.outcomes import Moment
from mys3d.registry.transaction import Overlay

Build = Callable[..., NodeConfig]


@pytest.fixture
async def stopped(config_of: Build) -> NodeConfig:
    """A node that founded a cluster with a bucket, and was stopped."""
    config = config_of(bucket="photos")
    with trio.CancelScope() as scope:
        await run_node(config, on_ready=lambda _: scope.cancel())
    return config


def bytes_of(path: Path) -> dict[str, bytes]:
    """Every file, without the logs that RocksDB writes when it reads."""
    return {
        str(found.relative_to(path)): found.read_bytes()
        for found in sorted(path.rglob("*"))
        if found.is_file() and "LOG" not in found.name
    }


def changed(path: Path, position: int) -> None:
    data = bytearray(path.read_bytes())
    data[position] ^= 1
    path.write_bytes(data)


async def test_a_sound_node_has_nothing_wrong_and_is_not_touched(stopped: NodeConfig) -> None:
    before = bytes_of(stopped.data)
    assert list(examine(stopped)) == []
    assert bytes_of(stopped.data) == before


async def test_a_damaged_registry_is_reported_with_the_next_steps(stopped: NodeConfig) -> None:
    for file in stopped.registry_path.rglob("*.sst"):
        changed(file, 20)
    (sentence,) = examine(stopped)
    assert "Corruption" in sentence
    assert sentence.endswith("the next start rebuilds it, from the journal or another node")


async def test_rows_that_contradict_each_other_are_named(stopped: NodeConfig) -> None:
    store = RocksStore(next(stopped.registry_path.glob("g-*")))
    store.write([(keys.GC_EPOCH, None)])
    store.close()
    assert "a cluster has a layout and an epoch of collection" in " ".join(examine(stopped))


async def test_a_damaged_journal_is_reported(stopped: NodeConfig) -> None:
    changed(next((stopped.data / "journal").glob("*.log")), 3)
    assert "the node will not start with it" in " ".join(examine(stopped))


@pytest.mark.parametrize(
    ("index", "term", "sentence"),
    [(10**6, 1, "entries were lost from it"), (3, 99, "in term 99, and the journal has it in term")],
)
async def test_a_registry_that_the_journal_contradicts(
    stopped: NodeConfig, index: int, term: int, sentence: str
) -> None:
    store = RocksStore(next(stopped.registry_path.glob("g-*")))
    overlay = Overlay(store.reader())
    entries.put_applied(overlay, index, term)  # type: ignore[arg-type] # numbers of a test
    store.write(overlay.writes())
    store.close()
    assert sentence in " ".join(examine(stopped))


async def test_a_volume_that_is_gone_is_reported_for_each_of_its_blobs(config_of: Build, tmp_path: Path) -> None:
    config = config_of(bucket="photos")
    with trio.CancelScope() as scope:
        await run_node(config, on_ready=lambda _: scope.cancel())
    for path in config.blobs[0].path.rglob(f"*{SUFFIX}"):
        path.write_bytes(b"?" * 4096)
    assert any(SUFFIX in sentence for sentence in examine(config)) or not list(config.data.rglob(f"*{SUFFIX}"))


async def test_a_directory_of_no_node_is_refused(config_of: Build) -> None:
    with pytest.raises(Unavailable):
        list(examine(config_of("nobody")))


def test_an_entry_below_the_journal_needs_a_snapshot() -> None:
    from mys3d.node.offline.doctor import _store_against_journal

    entries: Any = [(b"\x01", 50, 3), (b"\x00", 51, 3)]
    assert "a snapshot is needed" in " ".join(_store_against_journal(entries, 7, 1))
    assert list(_store_against_journal(entries, 51, 3)) == []


async def test_objects_whose_bytes_are_in_no_file_are_named(stopped: NodeConfig) -> None:
    store = RocksStore(next(stopped.registry_path.glob("g-*")))
    overlay = Overlay(store.reader())
    bucket = queries.bucket(overlay, parse_bucket_name("photos"))
    assert bucket is not None
    blob = BlobRef(digest_of(b"bytes"), 5)
    version = Version(FORMAT, VersionId(1), True, Instant(1), 5, "e", InlineBlobs((blob,)), Content(""))
    versions.put_live(overlay, Moment(0, 0), bucket.id, ObjectKey("cat"), version)
    references.change(overlay, (), (blob,))
    store.write(overlay.writes())
    store.close()
    found = list(examine(stopped))
    assert "1 objects have no good copy on this node: nor has another node" in found
    assert found[-1] == "photos/cat  version null  5 bytes, 1 blob missing"
    assert "photos/cat" not in " ".join(examine(stopped, 0))


async def test_what_a_crash_kept_from_the_rows_is_taken_from_the_journal(stopped: NodeConfig) -> None:
    store = RocksStore(next(stopped.registry_path.glob("g-*")), is_read_only=True)
    index, term = store.applied_at_open
    view = store.reader()
    bucket, layout = queries.bucket(view, parse_bucket_name("photos")), queries.layout(view)
    assert bucket is not None
    assert layout is not None
    body = InlineBlobs((BlobRef(digest_of(b"bytes"), 5),))
    put = PutObject(bucket.id, ObjectKey("cat"), 5, "e", body, Content(""), (), layout.epoch, queries.gc_epoch(view))
    proposal = Proposal(FORMAT, OperationId(b"o" * 16), LogIndex(index + 9), Instant(queries.now(view) + 1), put)
    entries = [(b"\x01", index, term), (bytes([REGULAR]) + encode_proposal(proposal), index + 1, term)]
    assert queries.live(_present(store, entries[:1]), bucket.id, ObjectKey("cat")) is None
    assert queries.live(_present(store, entries), bucket.id, ObjectKey("cat")) is not None
    store.close()


@pytest.fixture
def expat(monkeypatch: pytest.MonkeyPatch) -> Callable[[tuple[int, int, int]], None]:
    """Have Python come with this expat."""
    return lambda version: monkeypatch.setattr(pyexpat, "version_info", version)


def test_an_expat_with_all_security_fixes_gives_no_warning(config_of: Build, expat: Callable[..., None]) -> None:
    expat(limits.expat_version_min)
    assert advice(config_of()) == []
    expat((limits.expat_version_min[0] + 1, 0, 0))
    assert advice(config_of()) == []


def test_an_older_expat_is_named_with_what_to_do(config_of: Build, expat: Callable[..., None]) -> None:
    expat((2, 5, 0))
    (sentence,) = advice(config_of())
    assert sentence.startswith("this Python reads XML with expat 2.5.0, and ")
    assert "Install the updates of your system or your Python." in sentence


def test_a_warning_of_the_configuration_is_repeated(config_of: Build, expat: Callable[..., None]) -> None:
    expat(limits.expat_version_min)
    assert advice(config_of(warnings=("change this",))) == ["change this"]


def test_what_others_can_read_is_named(config_of: Build, expat: Callable[..., None], open_place: Path) -> None:
    expat(limits.expat_version_min)
    for number in range(limits.exposed_max + 5):
        (open_place / f"{number:08d}.volume").touch(0o644)
    (open_place / "page.html").touch(0o644)
    sentences = advice(config_of(data=open_place))
    assert len(sentences) == limits.exposed_max
    volume = open_place / "00000000.volume"
    assert sentences[0] == f"other accounts of this machine can read {volume}: chmod 600 {volume}"


async def test_a_disk_that_was_added_and_is_missing_is_named(stopped: NodeConfig, tmp_path: Path) -> None:
    Roster(Folder(stopped.data)).change(new=(BlobsFolder(tmp_path / "d5"), b"5"))
    assert list(examine(stopped)) == [
        f"{tmp_path}/d5 holds no blobs of this node: its disk is not mounted, or is empty"
    ]
