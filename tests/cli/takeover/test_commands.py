"""Changes in MinIO after a takeover, and the deletion of its files, with a real MinIO and a real node."""

import json
import shutil
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from tests.importer.volume.sample import unpack_sample
from tests.takeovers import Server, bodies_in, files_of_minio

pytestmark = pytest.mark.slow


def test_changes_in_minio_refuse_a_start_until_they_are_imported_or_ignored(tmp_path: Path) -> None:
    server = Server(tmp_path / "data")
    with server.minio() as minio:
        minio.s3.create_bucket(Bucket="things")
        minio.mc("admin", "user", "add", "m", "alice", "alice-secret")
        minio.mc("admin", "policy", "attach", "m", "readwrite", "--user", "alice")
        for key in ("both", "deleted", "replaced"):
            minio.s3.put_object(Bucket="things", Key=key, Body=b"first")
    with server.serving() as s3:
        s3.put_object(Bucket="things", Key="both", Body=b"here")
        assert "the node is running" in server.run("takeover", "update", "--yes").stderr
    with server.minio() as minio:
        minio.s3.delete_object(Bucket="things", Key="deleted")
        minio.mc("admin", "user", "disable", "m", "alice")
        for key in ("both", "replaced"):
            minio.s3.put_object(Bucket="things", Key=key, Body=b"there")
    refusal = server.refusal()
    assert "it had 3, and has 2" in refusal and "users, groups" in refusal and "mys3d takeover update" in refusal
    assert server.run("takeover", "update").returncode == 7, "it asks first"
    assert "ARE DELETED HERE" in server.say("takeover", "update", "--yes")
    with server.serving() as s3:
        assert bodies_in(s3, "things") == {"both": b"here", "replaced": b"there"}
        with pytest.raises(ClientError):
            server.client("alice", "alice-secret").list_buckets()
        assert "takeover-differs" in server.say("status", "--json")
        server.say("takeover", "accept", "--yes")
        assert json.loads(server.say("status", "--json"))["problems"] == []

    with server.minio() as minio:
        minio.s3.put_object(Bucket="things", Key="ignored", Body=b"there")
    server.say("takeover", "update", "--ignore", "--yes")
    with server.serving() as s3:
        assert sorted(bodies_in(s3, "things")) == ["both", "replaced"]
        server.say("takeover", "delete-files", "--yes")
    assert sorted(each.name for each in (server.volume / "things").iterdir()) == ["both", "ignored"]

    with server.minio() as minio:
        minio.s3.put_object(Bucket="things", Key="last", Body=b"there")
    assert "are kept here" in server.say("takeover", "update", "--yes")
    with server.serving() as s3:
        assert sorted(bodies_in(s3, "things")) == ["both", "ignored", "last", "replaced"]


def test_deleting_minios_files_leaves_their_copies_whatever_comes_next(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving() as s3:
        bodies, before = bodies_in(s3, "plain"), files_of_minio(server.volume)
        s3.delete_object(Bucket="plain", Key="a-b")
        del bodies["a-b"]
        assert "plain: 5 objects to delete" in server.say("takeover", "delete-files", "--dry-run")
        assert server.run("takeover", "delete-files").returncode == 7
        assert files_of_minio(server.volume) == before
        assert "deleted the files of 7 objects" in server.say("takeover", "delete-files", "--yes")
        assert [each for each in server.volume.glob("*/*") if not each.parent.name.startswith(".")] == []
        assert "takeover" not in server.say("status")
        assert "would delete their copies too" in server.run("import", server.volume, "--yes").stderr
        server.say("takeover", "delete-files", "--yes")
        server.say("import", "finish", "--yes")
    shutil.rmtree(server.volume / ".minio.sys")
    (server.volume / "uploads").mkdir()
    with server.serving() as s3:
        assert (bodies_in(s3, "plain"), bodies_in(s3, "uploads")) == (bodies, {})


def test_no_file_is_deleted_after_minio_has_run_beside_the_node(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving():
        (server.volume / ".minio.sys/tmp").mkdir()
        before, refused = files_of_minio(server.volume), server.run("takeover", "delete-files", "--yes")
        assert (refused.returncode, files_of_minio(server.volume)) == (7, before)
        assert "minio-ran" in server.say("status", "--json")
