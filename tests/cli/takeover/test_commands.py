"""Changes in MinIO after a takeover, and the deletion of its files, with a real MinIO and a real node."""

import json
import shutil
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from tests.harness.disks import LoopDisk, NotHere
from tests.importer.volume.real import POLICY
from tests.importer.volume.sample import flip, unpack_sample
from tests.takeovers import ROOT, Server, backdate, bodies_in, files_of_minio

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
    assert "3 before, 2 now" in refusal and "users, groups" in refusal and "mys3d takeover update" in refusal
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
    assert "are copied from MinIO" in server.say("takeover", "update", "--dry-run"), "--ignore can be undone"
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
        assert "plain: 4 objects to delete" in server.say("takeover", "delete-files", "--dry-run")
        assert server.run("takeover", "delete-files").returncode == 7
        assert "needs the records" in server.run("import", "finish", "--yes").stderr
        assert files_of_minio(server.volume) == before
        assert "deleted the files of 7 objects" in server.say("takeover", "delete-files", "--also-deleted", "--yes")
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


def test_the_original_of_a_copy_that_is_damaged_or_was_given_up_stays(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving():
        pass
    volume = max(server.volume.glob(".mys3d/blobs/*.volume"), key=lambda each: each.stat().st_size)
    flip(volume, volume.read_bytes().index(bytes(range(256)) * 2))  # in a version of versioned/key
    with server.serving():
        before, refused = files_of_minio(server.volume), server.run("takeover", "delete-files", "--yes")
        assert (refused.returncode, files_of_minio(server.volume)) == (7, before), refused.stderr
        server.wait_for(lambda: server.run("lost", "--give-up", "--yes").stdout.count("key"), "it is given up")
        server.wait_for(lambda: server.run("takeover", "delete-files", "--yes").returncode == 0, "the rest is deleted")
    assert [each.name for each in server.volume.glob("[a-z]*/*")] == ["key"]


def test_the_files_can_be_deleted_from_a_full_disk(tmp_path: Path) -> None:
    try:
        disk = LoopDisk(tmp_path / "image", tmp_path / "disk", 300 << 20)
    except NotHere as reason:
        pytest.skip(str(reason))
    try:
        shutil.copytree(unpack_sample(tmp_path), disk.folder, dirs_exist_ok=True)
        server = Server(disk.folder)
        with server.serving():
            room_bytes = shutil.disk_usage(disk.folder).free - (40 << 20)
            subprocess.run(["fallocate", "-l", str(room_bytes), disk.folder / ".filler"], check=True)
            server.wait_for(lambda: server.run("status").returncode == 8, "the disk is full")
            assert "deleted the files of 7 objects" in server.say("takeover", "delete-files", "--yes")
    finally:
        disk.unmount()


def test_an_update_waits_for_other_differences_than_own_changes_and_can_be_taken_back(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving():
        pass
    shutil.rmtree(server.volume / "locked")
    (server.volume / ".minio.sys/tmp").mkdir()
    backdate(server.volume)
    server.say("takeover", "update", "--yes")
    with server.started():
        server.wait_for(
            lambda: "mys3d takeover accept" in server.log.read_text(), "the deleted bucket keeps it waiting"
        )
    server.say("takeover", "update", "--ignore", "--yes")
    with server.serving() as s3:
        assert bodies_in(s3, "locked") == {"held": b"held"}
        assert json.loads(server.say("import", "status", "--json"))["paused_buckets"] == []


def test_an_update_can_be_taken_back_after_minios_system_directory_was_removed(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving() as s3:
        bodies = bodies_in(s3, "plain")
    shutil.rmtree(server.volume / "plain/a")
    server.say("takeover", "update", "--yes")
    shutil.rmtree(server.volume / ".minio.sys")
    assert "mys3d takeover update --ignore" in server.refusal()
    assert server.run("takeover", "update", "--yes").returncode == 7
    server.say("takeover", "update", "--ignore", "--yes")
    with server.serving() as s3:
        assert bodies_in(s3, "plain") == bodies


def test_an_update_can_be_taken_back_when_minios_system_directory_cannot_be_read(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving() as s3:
        bodies = bodies_in(s3, "plain")
    shutil.rmtree(server.volume / "plain/a")
    server.say("takeover", "update", "--yes")
    (server.volume / ".minio.sys").symlink_to((server.volume / ".minio.sys").rename(tmp_path / "moved"))
    server.say("takeover", "update", "--ignore", "--yes")
    with server.serving() as s3:
        assert bodies_in(s3, "plain") == bodies


def test_an_import_from_a_minio_that_runs_on_the_emptied_volume_deletes_no_copy(tmp_path: Path) -> None:
    server = Server(tmp_path / "data", AWS_ACCESS_KEY_ID=ROOT[0], AWS_SECRET_ACCESS_KEY=ROOT[1])
    with server.minio() as minio:
        minio.s3.create_bucket(Bucket="things")
        minio.s3.put_object(Bucket="things", Key="only", Body=b"copy")
    with server.serving() as s3:
        server.say("takeover", "delete-files", "--yes")
        with server.minio() as minio:
            refused = server.run("import", minio.s3.meta.endpoint_url, "--yes")
            assert bodies_in(s3, "things") == {"only": b"copy"}, refused.stdout
            assert "would delete their copies too" in refused.stderr
            server.say("import", minio.s3.meta.endpoint_url, "--keep-deleted", "--dry-run")


def test_a_repeated_init_script_is_no_change_and_an_accepted_conflict_can_be_fixed(tmp_path: Path) -> None:
    server = Server(tmp_path / "data")
    script = (
        "anonymous set download m/open/in",
        "admin user add m bob bob-secret",
        "admin policy create m own own.json",
    )
    with server.minio() as minio:
        (minio.home / "own.json").write_text(json.dumps(POLICY, indent=2))
        for line in ("mb m/open m/edited", *script, "admin policy attach m readwrite --user bob"):
            minio.mc(*line.split())
    here = replace(minio, store=replace(minio.store, url=f"http://127.0.0.1:{server.port}"))
    with server.serving():
        for line in (*script, "anonymous set download m/edited"):
            here.mc(*line.split())
    with server.minio() as minio:
        for line in ("anonymous set none m/open/in", "admin user add m bob other-secret", "admin policy rm m own"):
            minio.mc(*line.split())
        for bucket in ("open", "edited"):
            minio.s3.put_object(Bucket=bucket, Key="in/new", Body=b"new")
    server.say("takeover", "update", "--yes")
    with server.started():
        server.wait_for(lambda: "mys3d takeover accept" in server.log.read_text(), "the conflict keeps it waiting")
        listed = server.say("takeover", "accept", "--yes")
        assert "bucket edited" in listed and not {"open:", "bob", "own"} & set(listed.split()), listed
        server.wait_until_ready()
        assert bodies_in(server.client("bob", "other-secret"), "open") == {"in/new": b"new"}
        assert server.status_of("/open/in/new") == 403
        server.client().delete_bucket_policy(Bucket="edited")
    server.say("takeover", "update", "--yes")
    with server.serving() as s3:
        assert bodies_in(s3, "edited") == {"in/new": b"new"}


def test_after_the_files_are_deleted_every_update_warns_of_what_comes_back(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving():
        server.say("takeover", "delete-files", "--yes")
    assert "no changes" in server.say("takeover", "update", "--yes")
    (server.volume / "new").mkdir()
    assert "COME BACK" in server.say("takeover", "update", "--yes")
    server.say("takeover", "update", "--ignore", "--yes")
    assert json.loads(server.say("takeover", "update", "--dry-run", "--json")) == {
        "changes": [],
        "may_bring_back": True,
    }


def test_the_objects_that_a_deletion_has_kept_stay_within_reach_of_an_update(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving():
        shutil.copytree(server.volume / "plain/a", server.volume / "plain/restored")
        server.say("takeover", "delete-files", "--yes")
    assert "are copied from MinIO" in server.say("takeover", "update", "--dry-run")


def test_an_update_keeps_the_copies_of_files_that_were_removed_while_minio_did_not_run(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving():
        pass
    shutil.rmtree(server.volume / "plain/a-b")
    updated = server.run("takeover", "update", "--yes")
    with server.serving() as s3:
        assert "a-b" in bodies_in(s3, "plain")
    assert "are kept here" in updated.stdout and "although MinIO has not run" in updated.stderr


def test_a_bucket_that_was_removed_while_minio_did_not_run_keeps_its_copies_when_it_returns(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving() as s3:
        before = bodies_in(s3, "plain")
    shutil.rmtree(server.volume / "plain")
    server.say("takeover", "update", "--yes")
    (server.volume / "plain").mkdir()  # as the command of many containers does
    server.say("takeover", "update", "--yes")
    with server.serving() as s3:
        assert bodies_in(s3, "plain") == before


def test_a_bucket_that_an_update_has_kept_keeps_its_objects_when_minio_makes_it_again(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving() as s3:
        before = bodies_in(s3, "plain")
    for change in (shutil.rmtree, Path.mkdir):  # `mc rb --force`, then an init script
        change(server.volume / "plain")
        (server.volume / ".minio.sys/tmp" / change.__name__).mkdir(parents=True)
        backdate(server.volume)
        said = server.say("takeover", "update", "--yes")
    with server.serving() as s3:
        assert bodies_in(s3, "plain") == before
    assert "are kept here" in said


def test_an_update_deletes_nothing_that_its_list_of_changes_does_not_account_for(tmp_path: Path) -> None:
    server = Server(unpack_sample(tmp_path))
    with server.serving():
        shutil.copytree(server.volume / "plain/a-b", server.volume / "plain/later")
        server.say("import", server.volume, "--yes")
    for gone in ("plain/later", "versioned/key"):
        shutil.rmtree(server.volume / gone)
    (server.volume / ".minio.sys/tmp").mkdir()
    backdate(server.volume)
    said = server.say("takeover", "update", "--yes")
    assert "objects in versioned" in said and "plain" not in said
    with server.serving() as s3:
        assert "later" in bodies_in(s3, "plain")
    assert "no object is deleted" in server.log.read_text()
