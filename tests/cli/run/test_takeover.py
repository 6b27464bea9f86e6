"""`mys3d server` on the volume of a real MinIO: what it takes over, what it refuses, and the way back."""

import json
import os
import shutil
import time
from pathlib import Path

import pytest

from tests.harness.disks import LoopDisk, NotHere
from tests.importer.volume import real
from tests.importer.volume.sample import flip, state_of, unpack_sample
from tests.takeovers import Server, backdate, bodies_in, files_of_minio

pytestmark = pytest.mark.slow


def test_a_volume_is_taken_over_and_minio_can_return_to_it(tmp_path: Path) -> None:
    server = Server(tmp_path / "data")
    with server.minio() as minio:
        real.make_buckets(minio)
        real.make_users(minio)
        real.set_versioning(minio.s3, "Enabled")
        minio.s3.put_object(Bucket="plain", Key="/picture", Body=b"old")
        minio.s3.put_object(Bucket="versioned", Key="key", Body=bytes(300_000))
    before = files_of_minio(server.volume)
    with server.serving() as s3:
        assert bodies_in(server.client("alice", "alice-secret"), "plain") == {"picture": b"old"}
        assert server.status_of("/plain/picture") == 200 and server.status_of("/versioned/key") == 403
        s3.put_object(Bucket="plain", Key="new", Body=b"only here")
        status = json.loads(server.say("status", "--json"))
        assert (status["problems"], status["takeover"]["minio_bytes"] > 300_000) == ([], True)
        assert "MinIO's objects still take about" in server.say("status")
    log = server.log.read_text()
    assert "version ids change" in log and "docker compose up" in log and "as it was at the takeover" in log
    assert files_of_minio(server.volume) == before

    with server.minio() as minio:
        assert bodies_in(minio.s3, "plain") == {"picture": b"old"}
        assert [each["Name"] for each in minio.s3.list_buckets()["Buckets"]] == ["locked", "plain", "versioned"]
        minio.mc("admin", "user", "add", "m", "alice", "alice-secret")  # as an init container does at each start
        minio.mc("admin", "policy", "create", "m", "reader", "policy.json")
    for walks in (True, False):
        with server.serving() as s3:
            assert sorted(bodies_in(s3, "plain")) == ["new", "picture"]
        assert ("looking for changes" in server.log.read_text()) == walks


def test_a_minio_that_still_runs_is_refused_before_anything_is_written(tmp_path: Path) -> None:
    server = Server(tmp_path / "data")
    with server.minio():
        assert "a MinIO is running on" in server.refusal()
    assert not (server.volume / ".mys3d").exists()


def test_one_drive_of_several_is_refused_with_the_way_on(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    (server.volume / ".minio.sys/format.json").write_text('{"format": "xl", "xl": {"sets": [["a", "b"]]}}')
    before = state_of(server.volume)
    assert "mys3d import http://" in server.refusal()
    assert state_of(server.volume) == before


def test_a_volume_without_room_for_the_copy_is_refused(tmp_path: Path) -> None:
    try:
        disk = LoopDisk(tmp_path / "image", tmp_path / "disk", 110 << 20)
    except NotHere as reason:
        pytest.skip(str(reason))
    try:
        shutil.copytree(unpack_sample(tmp_path), disk.folder, dirs_exist_ok=True)
        (disk.folder / "filler").write_bytes(bytes(10 << 20))
        before = state_of(disk.folder)
        assert "free or add space" in Server(disk.folder).refusal()
        assert state_of(disk.folder) == before
    finally:
        disk.unmount()


def test_a_node_that_has_vanished_is_not_replaced_by_minios_old_state_unasked(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving():
        pass
    shutil.rmtree(server.volume / ".mys3d")
    assert "to take the volume over again, add --take-over-again" in server.refusal()
    with server.serving("--take-over-again") as s3:
        assert bodies_in(s3, "locked") == {"held": b"held"}
    for folder in (server.volume / ".mys3d", tmp_path / "state"):  # a new container has no notes
        shutil.rmtree(folder)
    (server.volume / ".mys3d-deleted-files").touch()
    assert "were deleted after a takeover" in server.refusal()


def test_nothing_is_imported_while_the_clock_is_behind_minios_last_write(tmp_path: Path) -> None:
    server, later = Server(unpack_sample(tmp_path)), time.time() + 1800
    scratch = server.volume / ".minio.sys/tmp"
    scratch.mkdir()
    os.utime(scratch, (later, later))
    assert "the clock is behind" in server.refusal()
    assert not (server.volume / ".mys3d").exists()
    backdate(server.volume)
    with server.started():
        server.wait_for((server.volume / ".mys3d/identity").exists, "the takeover has begun")
        server.process.kill()
    os.utime(scratch, (later, later))
    assert "the clock is behind" in server.refusal()


def test_a_copy_of_the_node_from_before_the_end_of_its_takeover_is_refused_on_an_emptied_volume(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    flip(server.volume / "plain/a/xl.meta", 40)  # so that it cannot end
    with server.started():
        server.wait_for((server.volume / ".mys3d/identity").exists, "the takeover has begun")
        server.process.kill()
    (server.volume / ".mys3d-deleted-files").touch()
    assert "restore a later copy" in server.refusal()


def test_a_node_that_an_older_release_began_around_a_takeover_names_the_one_that_it_hides(tmp_path: Path) -> None:
    server = Server(tmp_path / "data")
    with server.serving():
        pass
    (inner := server.volume / ".mys3d").mkdir()
    (inner / "takeover.json").touch()
    with server.serving():
        assert f"mys3d start --data {inner}" in server.log.read_text()
