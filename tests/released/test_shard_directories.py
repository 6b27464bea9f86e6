"""A release that would compact shards away refuses their directory, and changes nothing in it."""

from pathlib import Path

import pytest
import trio

from mys3d.blobs.identity import cluster_of
from mys3d.blobs.store import BlobStore, Folder
from tests.blobs.sharded import shard_of
from tests.harness.clients import AskedNode
from tests.harness.software import FIRST, SECOND, Software
from tests.harness.waiting import eventually


async def add_shard(folder: Path) -> None:
    async with BlobStore([Folder(folder)], cluster_of(folder)) as blobs:
        await blobs.shards.put([(blobs.directories[0].name, shard_of(1, 0))], 1)


def files_in(folder: Path) -> dict[Path, tuple[int, bytes]]:
    return {path: (path.stat().st_mtime_ns, path.read_bytes()) for path in folder.rglob("*") if path.is_file()}


@pytest.mark.slow
@pytest.mark.parametrize("release", [FIRST, SECOND], indirect=True, ids=str)
def test_a_release_leaves_a_directory_with_shards_alone(release: Software, tmp_path: Path) -> None:
    node = AskedNode("n1", tmp_path / "n1")
    folder = node.data / "blobs"
    state = {} if release.release == FIRST else {"MYS3D_STATE": str(tmp_path / "state")}
    try:
        node.start(software=release, **state)
        node.wait_until_ready()
        node.stop()
        trio.run(add_shard, folder)
        before = files_in(folder)
        node.start(software=release, **state)
        eventually(lambda: not node.is_running, 120, "the release refuses to start")
        assert node.process.returncode != 0 and "(format 4)" in node.log_tail()
    finally:
        node.kill()
    assert files_in(folder) == before
