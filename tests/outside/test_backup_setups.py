"""Backups of release 0.2, of clusters with a node that is down or a witness, and of a machine with four disks.

Run by `make backup-stores`. The four disks are loop devices, which need root.
"""

import json
import shutil
import zlib
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from pathlib import Path
from random import Random

import pytest

from mys3d.backup.manifests import backups_in, rows_in
from mys3d.backup.places import Folder
from mys3d.registry import keys
from tests.campaigns.cluster import KEY_SETTINGS, START_SECONDS, Cluster, Place
from tests.campaigns.test_witness import WITNESS, ask, form
from tests.free_ports import free_port_run
from tests.harness.clients import AskedNode
from tests.harness.software import SECOND, TODAY, Software, released
from tests.harness.waiting import eventually
from tests.outside.backups import BUCKET, Destination, client_of, fill, flipped, mys3d, readable, serving
from tests.system.conftest import loop_disk

__all__ = ["loop_disk"]

pytestmark = pytest.mark.campaign


@pytest.fixture(scope="module")
def second(tmp_path_factory: pytest.TempPathFactory) -> Software:
    return released(SECOND, tmp_path_factory.mktemp("release"))


def is_healthy(node: AskedNode, nodes_count: int = 1) -> bool:
    status = node.status()
    return status["health"] == "healthy" and sum(each["role"] != "learner" for each in status["nodes"]) == nodes_count


def all_bytes(folder: Path) -> Iterator[bytes]:
    """Of each file, up to 8 MB; row files of a backup are unpacked."""
    for path in filter(Path.is_file, folder.rglob("*")):
        with path.open("rb") as file:
            data = file.read(8_000_000)
        yield zlib.decompress(data) if "rows" in path.parts else data


def count_in(folder: Path, bodies: list[bytes]) -> int:
    files = list(all_bytes(folder))
    return sum(any(body in data for data in files) for body in bodies)


@pytest.mark.parametrize("release", ["today", "0.2"])
def test_small_bodies_that_wait_in_rows_reach_only_whole_backups_and_deleted_ones_no_node(
    release: str, second: Software, tmp_path: Path
) -> None:
    software, bodies = TODAY if release == "today" else second, [Random(seed).randbytes(2_000) for seed in range(40)]
    with ExitStack() as stack:
        nodes = [stack.enter_context(serving(tmp_path / "n1", software))]
        for name in ("n2", "n3"):
            nodes.append(stack.enter_context(serving(tmp_path / name, software, nodes[0].say("token").strip())))
        eventually(lambda: is_healthy(nodes[0], 3), 120, "three nodes vote", pause=1)
        eventually(lambda: not nodes[0].status()["layout"]["in_transition"], 120, "bodies may travel in the log")
        client = client_of(nodes[0])
        client.create_bucket(Bucket=BUCKET)
        nodes[2].stop()
        for number, body in enumerate(bodies):
            client.put_object(Bucket=BUCKET, Key=str(number), Body=body)
        for number in range(20, 40):
            client.delete_object(Bucket=BUCKET, Key=str(number))
        nodes[0].say("backup", str(tmp_path / "whole"))
        nodes[0].say("backup", str(tmp_path / "metadata"), "--metadata")
    counts = [
        count_in(tmp_path / "metadata", bodies),
        *(count_in(tmp_path / "whole", bodies[n : n + 20]) for n in (0, 20)),
    ]
    assert counts == ([0, 20, 0] if release == "today" else [40, 20, 20])
    Destination(str(tmp_path / "whole")).restore(tmp_path / "restored")
    kept = {(str(number), "null"): body for number, body in enumerate(bodies[:20])}
    with serving(tmp_path / "restored") as node:
        assert readable(node, kept) == kept
        assert mys3d("doctor", "--data", node.data).stdout == "no damage was found\n"
        node.stop()
    assert [count_in(tmp_path / "restored", bodies[n : n + 20]) for n in (0, 20)] == [20, 0]


def test_a_destination_of_release_0_2_is_verified_repaired_and_continued(second: Software, tmp_path: Path) -> None:
    destination = Destination(str(tmp_path / "backup"))
    with serving(tmp_path / "n1", second) as node:
        objects = fill(node)
        old = json.loads(node.say("backup", destination.url, "--json"))
        node.stop()
    assert destination.run("backup verify", "--read-data")["damaged_count"] == 0
    files = destination.files()
    (index,), (pack,) = ([file for file in files if file.startswith(folder)] for folder in ("index/", "packs/"))
    destination.write(index, flipped(files[index], 9))
    assert destination.restore(tmp_path / "without-index")["missing_blobs"] == 0
    destination.write(index, files[index])
    destination.write(pack, flipped(files[pack], 9))
    with serving(tmp_path / "n1") as node:
        new = destination.run("backup", "--data", node.data)
        assert (new["repaired_files"], destination.files()[pack]) == (1, files[pack])
        before = destination.files()
        refused = second.run("backup", destination.url, "--keep", "1", data=node.data)
        assert (refused.returncode, "written by newer software" in refused.stderr) == (1, True)
        assert destination.files().items() >= before.items()
        assert destination.run("backup", "--data", node.data, "--keep", 1)["removed"][:2] == [old["name"], new["name"]]
    assert len(destination.run("backup verify", "--read-data")["backups"]) == 1
    destination.restore(tmp_path / "restored")
    with serving(tmp_path / "restored") as node:
        assert readable(node, objects) == objects


def test_each_row_file_without_a_copy_costs_only_its_objects(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """As in a backup of release 0.2, or when both copies are damaged."""
    monkeypatch.setattr("mys3d.limits.backup_chunk_bytes_max", 700)
    destination, outcomes = Destination(str(tmp_path / "backup")), []
    with serving(tmp_path / "n1") as node:
        objects = fill(node)
        destination.run("backup", "--data", node.data)
    place, files = Folder(tmp_path / "backup"), destination.files()
    for name in backups_in(place).readable[0].rows:
        rows, file, data = dict(rows_in(place, [name])), f"rows/{name[:2]}/{name}", tmp_path / name[:8]
        for each in (file, f"copies/{file}"):
            destination.write(each, None)
        outcomes.append(destination.run("backup verify", code=1)["backups"][0]["state"])
        mys3d("restore", destination.url, "--data", data, "--yes", code=1)
        if outcomes[-1] == "incomplete":
            facts = destination.restore(data, "--incomplete")
            lost_count = sum(key[:1] in (keys.LIVE, keys.VERSIONS) for key in rows)
            assert facts["lost_ranges"] or not lost_count
            with serving(data) as node:
                served = readable(node, objects)
                assert served.items() <= objects.items() and len(served) == len(objects) - lost_count
                assert mys3d("doctor", "--data", data).stdout == "no damage was found\n"
        for each in (file, f"copies/{file}"):
            destination.write(each, files[each])
    assert outcomes[0] == "unrestorable" and outcomes.count("incomplete") >= 5


def test_a_cluster_with_a_witness_is_backed_up_through_any_member(tmp_path: Path) -> None:
    first, body = free_port_run(3), Random(1).randbytes(100_000)
    names = enumerate(("n1", "n2", WITNESS))
    cluster = Cluster([Place(n, "127.0.0.1", first + 10 * k, tmp_path / n, tmp_path / f"{n}.log") for k, n in names])
    try:
        form(cluster)
        mys3d("settings", "single_machine_writes=on", "--data", tmp_path / "n1")
        cluster.kill("n2")
        cluster.wait_for(lambda: ask(cluster, "n1", "PUT", "alone", body).status == 200, START_SECONDS, "n1 writes")
        for name in ("n1", WITNESS):
            assert Destination(str(tmp_path / f"of-{name}")).run("backup", "--data", tmp_path / name)["lost_blobs"] == 0
    finally:
        cluster.stop()
    data = tmp_path / "restored"
    mys3d("restore", tmp_path / f"of-{WITNESS}", "--data", data, "--name", data.name, "--yes", **KEY_SETTINGS)
    with serving(data) as node:
        client = node.client(*KEY_SETTINGS.values())
        (bucket,) = (each["Name"] for each in client.list_buckets()["Buckets"])
        assert client.get_object(Bucket=bucket, Key="alone")["Body"].read() == body
        client.put_object(Bucket=bucket, Key="new", Body=body[1:])
        eventually(lambda: is_healthy(node), 60, "it is healthy", pause=1)
        assert mys3d("doctor", "--data", data).stdout == "no damage was found\n"


def test_a_machine_with_four_disks_is_backed_up_and_restored(loop_disk: Callable[..., Path], tmp_path: Path) -> None:
    disks, destination = [loop_disk(600_000_000) for _ in range(4)], Destination(str(tmp_path / "backup"))
    blobs = ",".join(str(disk / "blobs") for disk in disks)

    def empty(*which: Path) -> None:
        for path in (path for disk in which for path in disk.iterdir()):
            shutil.rmtree(path) if path.is_dir() else path.unlink()

    def restore(code: int = 0) -> str:
        words = ("--data", disks[0], "--blobs", blobs, "--name", disks[0].name, "--yes")
        return mys3d("restore", destination.url, *words, code=code).stderr

    with serving(disks[0], MYS3D_BLOBS=blobs) as node:
        objects = fill(node)
        destination.run("backup", "--data", disks[2])
    empty(disks[0])
    assert "still has its metadata" in restore(7)
    for disk in disks[1:]:
        shutil.rmtree(disk / "blobs" / "mirror", ignore_errors=True)
    assert "files of another node" in restore(7) and not any(disks[0].iterdir())
    empty(*disks)
    assert "copies it to 3 disks" in restore()
    with serving(disks[0]) as node:
        eventually(lambda: "can lose 2 disks" in TODAY.run("status", data=node.data).stdout, 120, "3 copies", pause=1)
        assert mys3d("doctor", "--data", node.data).stdout == "no damage was found\n"
        node.stop()
    empty(disks[0])
    degraded = Destination(str(tmp_path / "degraded"))
    with serving(disks[0], MYS3D_BLOBS=blobs) as node:
        assert readable(node, objects) == objects
        assert degraded.run("backup", "--data", disks[2])["lost_blobs"] == 0
    degraded.restore(tmp_path / "one-disk")
    with serving(tmp_path / "one-disk") as node:
        assert readable(node, objects) == objects
