"""A node serves only once its takeover is complete, whatever happens in between."""

import json
import os
import shutil
from pathlib import Path

import pytest

from mys3d.admin import calls
from mys3d.cli.client import call
from tests.importer.volume.sample import flip, unpack_sample
from tests.takeovers import Server, bodies_in

pytestmark = pytest.mark.slow


def test_unreadable_objects_keep_the_node_unready_until_their_list_is_accepted(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    flip(server.volume / "plain/a/xl.meta", 40)
    with server.started():
        server.wait_for(lambda: "mys3d takeover accept" in server.log.read_text(), "the log names the command")
        probes = ("/minio/health/live", "/minio/health/ready", "/minio/health/cluster", "/plain/a-b", "/")
        assert list(map(server.status_of, probes)) == [200, 503, 503, 503, 503]
        unready = server.run("status", "--json")
        assert "takeover-unready" in unready.stdout and unready.returncode == 8
        assert [json.loads(unready.stdout)[name] for name in ("health", "writable")] == ["unavailable", False]
        for words in (
            ("token",),
            ("takeover", "accept"),
            ("import", "finish", "--yes"),
            ("takeover", "delete-files", "--yes"),
        ):
            assert server.run(*words).returncode == 7
        assert "differs: object plain/a:" in server.say("takeover", "accept", "--yes")
        server.wait_until_ready()
        assert server.status_of("/plain/a-b") == 200
        status = json.loads(server.say("status", "--json"))
        assert status["problems"] == [] and json.loads(server.say("import", "status", "--json"))["paused_buckets"] == []


def test_a_restart_tries_the_differences_again(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    flip(server.volume / "plain/a/xl.meta", 40)
    with server.started():
        server.wait_for(lambda: "mys3d takeover accept" in server.log.read_text(), "it waits")
    flip(server.volume / "plain/a/xl.meta", 40)
    with server.serving() as s3:
        assert bodies_in(s3, "plain")["a"] == b"inline"


def test_a_killed_takeover_resumes_and_follows_a_minio_that_ran_in_between(tmp_path: Path) -> None:
    server, bodies = Server(tmp_path / "data"), {f"{number:02}": os.urandom(2 << 20) for number in range(24)}
    with server.minio() as minio:
        minio.s3.create_bucket(Bucket="big")
        for key, body in bodies.items():
            minio.s3.put_object(Bucket="big", Key=key, Body=body)

    def has_copied_some() -> bool:
        return any(each.stat().st_size > 4 << 20 for each in server.volume.glob(".mys3d/blobs/*.volume"))

    for reached in ((server.volume / ".mys3d/takeover.json").exists, has_copied_some):
        with server.started() as process:
            server.wait_for(reached, "the takeover has come so far")
            process.kill()
    with server.minio() as minio:
        minio.s3.put_object(Bucket="big", Key="later", Body=b"later")
        minio.s3.delete_object(Bucket="big", Key="00")
    if '"complete"' in (server.volume / ".mys3d/takeover.json").read_text():  # this machine was too fast for the kill
        server.say("takeover", "update", "--yes")
    with server.serving() as s3:
        assert bodies_in(s3, "big") == {key: body for key, body in bodies.items() if key != "00"} | {"later": b"later"}


def test_a_minio_that_starts_during_the_takeover_ends_it(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    flip(server.volume / "plain/a/xl.meta", 40)
    with server.started() as process:
        server.wait_for(lambda: "mys3d takeover accept" in server.log.read_text(), "it waits")
        (server.volume / ".minio.sys/tmp").mkdir()
        assert process.wait(60) == 7 and "a MinIO is running on" in server.log.read_text()


def test_files_that_are_removed_before_a_restart_of_the_takeover_keep_their_copies(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    flip(server.volume / "plain/a/xl.meta", 40)
    with server.started():
        server.wait_for(lambda: "mys3d takeover accept" in server.log.read_text(), "it waits")
    flip(server.volume / "plain/a/xl.meta", 40)
    shutil.rmtree(server.volume / "plain/a-b")
    with server.serving() as s3:
        assert "a-b" in bodies_in(s3, "plain")
    assert "no object is deleted" in server.log.read_text()


def test_files_that_are_removed_after_an_update_was_confirmed_keep_their_copies(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving():
        pass
    (server.volume / "new").mkdir()
    server.say("takeover", "update", "--yes")
    shutil.rmtree(server.volume / "plain/a-b")
    with server.serving() as s3:
        assert "a-b" in bodies_in(s3, "plain")


def test_an_update_leaves_the_rules_paused_that_another_import_has_paused(tmp_path: Path) -> None:
    server, other = Server(unpack_sample(tmp_path)), unpack_sample(tmp_path / "other")
    shutil.rmtree(server.volume / "plain")
    (other / ".minio.sys/format.json").write_text('{"format": "xl-single", "id": "other", "xl": {"sets": [["a"]]}}')
    flip(other / "plain/a/xl.meta", 40)
    with server.serving():
        assert server.run("import", other, "--bucket", "plain", "--no-users", "--yes").returncode == 8
    (server.volume / "new").mkdir()
    server.say("takeover", "update", "--yes")
    with server.serving():
        assert json.loads(server.say("import", "status", "--json"))["paused_buckets"] == ["plain"]
        assert "paused" in server.say("status", "--json")


def test_an_update_says_that_it_cancels_another_import(tmp_path: Path) -> None:
    server, other = Server(unpack_sample(tmp_path)), unpack_sample(tmp_path / "other")
    with server.serving():
        call(server.volume / ".mys3d", calls.BeginImport(path=str(other)))
    (server.volume / "new").mkdir()
    plan = server.say("takeover", "update", "--yes")
    with server.serving():
        assert f"the import from {other} had not ended, and was cancelled" in server.log.read_text()
    assert "is cancelled" in plan
