"""An empty directory is not always a new one."""

from collections.abc import Callable
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.blobs.roster import Roster
from mys3d.cli.configuration import data_directory
from mys3d.config import NodeConfig
from mys3d.filesystem.durable import Folder
from mys3d.node.identity import founding, known_directories
from mys3d.node.identity.known_directories import Doubt, doubt_of, missing_disk
from mys3d.node.machine_notes import read_notes
from mys3d.node.world import MachineClock, MachineEntropy

Build = Callable[..., NodeConfig]


@pytest.fixture
def noted(config_of: Build, tmp_path: Path) -> Build:
    """Configurations of nodes of one machine that keeps notes."""
    return lambda name="n1", **changes: config_of(name, state=tmp_path / "state", **changes)


def begin(config: NodeConfig) -> None:
    founding.open_identity(config, MachineEntropy(), MachineClock())


def lose(config: NodeConfig) -> None:
    """What a failed mount leaves: the directory, and nothing in it."""
    config.data.rename(config.data.with_name("away"))
    config.data.mkdir()


def doubt(config: NodeConfig) -> Doubt:
    found = doubt_of(config)
    assert found is not None
    return found


def test_a_new_directory_is_in_no_doubt_and_one_that_held_a_node_is(noted: Build) -> None:
    assert doubt_of(noted()) is None
    begin(noted())
    lose(noted())
    assert "held the node n1 and holds none now: is its disk mounted?" in doubt(noted()).why.sentence_and_hint()[0]
    assert doubt(noted()).otherwise.render().endswith(f"mys3d start --new-cluster --data {noted().data}")
    assert doubt_of(noted("n2")) is None


def test_the_same_directory_by_a_link_is_the_same(noted: Build, tmp_path: Path) -> None:
    begin(noted())
    lose(noted())
    (tmp_path / "link").symlink_to(noted().data)
    assert doubt_of(noted(data=tmp_path / "link"))


def test_a_mount_that_is_gone_is_named(noted: Build, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(known_directories, "mount_of", lambda path: tmp_path)
        begin(noted())
    lose(noted())
    assert (
        f"holds no node, and nothing is mounted at {tmp_path}, where its disk belongs"
        in doubt(noted()).why.sentence_and_hint()[0]
    )
    assert missing_disk(noted()) == tmp_path
    monkeypatch.setattr(known_directories, "missing_mount", lambda _: Path("/srv/s3"))
    assert doubt(noted("n2")).why.sentence_and_hint()[1] == "mount the disk at /srv/s3 and start again"


def test_a_disk_that_hides_the_node_is_named(noted: Build, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    begin(noted())
    lose(noted())
    monkeypatch.setattr(known_directories, "mount_of", lambda path: tmp_path)
    assert f"held the node n1, and {tmp_path} was mounted over it since" in doubt(noted()).why.sentence_and_hint()[0]
    assert missing_disk(noted()) is None


def test_a_start_that_names_no_directory_is_sent_to_the_node_that_is_there(noted: Build) -> None:
    unnamed = noted("n2", is_data_named=False)
    assert doubt_of(unnamed) is None
    begin(noted())
    assert doubt(unnamed).why.sentence_and_hint()[1] == f"start that one: mys3d start --data {noted().data}"
    noted().data.rename(noted().data.with_name("away"))
    assert doubt_of(unnamed) is None  # it was deleted


def test_a_machine_that_can_keep_no_notes_says_so_and_runs_its_nodes(config_of: Build, tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with capture_logs() as logs:
        begin(config_of(state=tmp_path / "file" / "state"))
    assert [line["event"] for line in logs] == ["an unmounted disk would not be noticed at the next start"]
    begin(config_of("n2", state=None))
    lose(config_of("n2"))
    assert doubt_of(config_of("n2", state=None)) is None


def test_a_note_that_cannot_be_read_is_written_again(noted: Build, tmp_path: Path) -> None:
    begin(noted())
    (path,) = (tmp_path / "state").iterdir()
    before = path.read_bytes()
    for damaged in (b"", b"\xff", before.replace(b'"format":1', b'"format":2')):
        path.write_bytes(damaged)
        begin(noted())
        assert path.read_bytes() == before


def test_notes_of_nodes_that_are_gone_are_forgotten_first(
    noted: Build, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "known_directories_max", 2)
    begin(noted("kept"))
    for number in range(3):
        known_directories.remember(noted(f"gone{number}"))
    begin(noted("last"))
    names = sorted(note.name for note in read_notes(tmp_path / "state"))
    assert names == ["kept", "last"]


def test_the_place_of_a_further_disk_leads_to_its_node_and_founds_no_cluster(
    noted: Build, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    begin(noted())
    disk = tmp_path / "disk 2"
    Roster(Folder(noted().data)).remember({disk / "blobs": b"\x02"}, [])
    assert (
        doubt(noted("n2", data=disk)).why.sentence_and_hint()[1] == f"start that one: mys3d start --data {noted().data}"
    )
    assert doubt_of(noted("n2", data=tmp_path / "disk 3")) is None
    monkeypatch.setenv("MYS3D_STATE", str(tmp_path / "state"))
    assert data_directory(str(disk)) == noted().data
    assert data_directory(str(tmp_path / "disk 3")) == tmp_path / "disk 3"
