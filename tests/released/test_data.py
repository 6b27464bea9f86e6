"""What released software stored opens, whole, in the software that is here. The archives need nothing else."""

import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from tests.harness.clients import AskedNode
from tests.harness.software import FIRST, FOURTH, RELEASES, SECOND, THIRD, TODAY, Release, Software
from tests.harness.waiting import eventually
from tests.released.answers import answer, answers, clients_of, lost, of_cluster
from tests.released.contents import OPEN_KEY, PART, UPLOADS, Keys, finish
from tests.released.data import BACKUP, KILLED, STOPPED, unpacked
from tests.released.features import ENCRYPTED, GUARDED, UNTIL
from tests.released.promises import DENIED, PROMISES, delivered, promises_of


@dataclass
class Opened:
    """A node of today in a directory of a release."""

    release: Release
    node: AskedNode
    keys: Keys
    document: dict[str, Any]  # what the release answered
    answers: dict[str, Any]  # what the node answered before any test changed something
    first_key: bytes  # the cluster key of the directory


def open_directory(release: Release, name: str, folder: Path) -> Iterator[Opened]:
    document = unpacked(release, folder)
    node = AskedNode("n1", folder / ("restored" if name == BACKUP else name))
    if name == BACKUP:
        restore(folder / BACKUP, node.data, document["keys"]["root"])
    assert "no damage was found" in TODAY.say("doctor", data=node.data)  # reads the files, and changes none
    first_key = (node.data / "cluster.key").read_bytes()
    try:
        start(node)
        if name == BACKUP:
            node.say("resume")
        keys = document["keys"]
        yield Opened(release, node, keys, document, answers(node, keys, release != FIRST), first_key)
    finally:
        node.kill()


def restore(backup: Path, data: Path, root: dict[str, str], **settings: str) -> None:
    settings |= {f"MYS3D_{name.upper()}": value for name, value in root.items()}
    done = TODAY.run("restore", str(backup), "--name", "n1", "--bind", "127.0.0.1", "--yes", data=data, **settings)
    assert done.returncode == 0, done.stderr


def start(node: AskedNode) -> None:
    node.start(software=TODAY)
    node.wait_until_ready()


def check_answers(opened: Opened) -> None:
    assert list(lost(opened.document["answers"], opened.answers)) == []
    open_ = [path for path in opened.node.data.rglob("*") if path.exists() and path.stat().st_mode & 0o077]
    assert not open_, "other accounts can read what the release left open"


def finish_the_upload_and_restart(opened: Opened, before_the_stop: Callable[[], None]) -> None:
    node, root = opened.node, opened.node.client(**opened.keys["root"])
    (upload,) = root.list_multipart_uploads(Bucket=UPLOADS)["Uploads"]
    finish(root, {"Bucket": UPLOADS, "Key": upload["Key"], "UploadId": upload["UploadId"]})
    before_the_stop()
    assert "no damage was found" in node.say("doctor")
    node.stop()
    start(node)
    assert root.get_object(Bucket=UPLOADS, Key=OPEN_KEY)["Body"].read() == PART + b"last"


@pytest.fixture(scope="module", params=[pytest.param(STOPPED, marks=pytest.mark.slow), KILLED])
def of_first(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Opened]:
    yield from open_directory(FIRST, request.param, tmp_path_factory.mktemp("first"))


@pytest.fixture(scope="module", params=[STOPPED, KILLED, BACKUP])
def of_second(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Opened]:
    yield from open_directory(SECOND, request.param, tmp_path_factory.mktemp("second"))


@pytest.fixture(
    scope="module",
    params=[
        *(pytest.param((THIRD, name), marks=pytest.mark.slow) for name in (KILLED, STOPPED, BACKUP)),
        (FOURTH, KILLED),
        *(pytest.param((FOURTH, name), marks=pytest.mark.slow) for name in (STOPPED, BACKUP)),
    ],
    ids=lambda pair: "{}-{}".format(*pair),
)
def of_later(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Opened]:
    yield from open_directory(*request.param, tmp_path_factory.mktemp("later"))


def test_todays_software_answers_and_acts_as_the_release_did(of_later: Opened) -> None:
    check_answers(of_later)
    for promise in promises_of(of_later.release):
        promise(of_later.node, of_later.keys)
    assert list(lost(of_later.document["events"], delivered(of_later.node))) == []
    append_to_old_objects(of_later)
    finish_the_upload_and_restart(of_later, lambda: of_later.node.ask("rotate"))


def append_to_old_objects(opened: Opened) -> None:
    root = opened.node.client(**opened.keys["root"])
    for bucket in ("plain", UPLOADS):
        for each in root.list_objects_v2(Bucket=bucket, Prefix="large/" * (bucket == "plain"))["Contents"]:
            at, size = {"Bucket": bucket, "Key": each["Key"]}, each["Size"]
            end = root.get_object(**at, Range="bytes=-5")["Body"].read()
            checksums = root.head_object(**at, ChecksumMode="ENABLED")
            algorithm = next((name for name in ("CRC32C", "SHA1", "SHA256") if f"Checksum{name}" in checksums), "CRC32")
            root.put_object(**at, Body=b"more", WriteOffsetBytes=size, ChecksumAlgorithm=algorithm)
            assert root.get_object(**at, Range=f"bytes={size - len(end)}-")["Body"].read() == end + b"more"


def test_todays_software_answers_as_release_0_1_did(of_first: Opened) -> None:
    check_answers(of_first)


def test_an_upload_of_release_0_1_is_finished_and_all_stays_under_new_keys(of_first: Opened) -> None:
    node = of_first.node

    def is_rotated() -> bool:
        is_held = (node.data / "tls" / "ca.key").read_bytes()
        return (node.data / "cluster.key").read_bytes() != of_first.first_key and not is_held

    finish_the_upload_and_restart(of_first, lambda: eventually(is_rotated, 30, "the keys are rotated"))
    found_now, found_then = of_cluster(node, clients_of(node, of_first.keys)), of_first.document["answers"]["cluster"]
    assert found_now["buckets"][UPLOADS] != found_then["buckets"][UPLOADS]
    found_now["buckets"][UPLOADS] = found_then["buckets"][UPLOADS]
    assert list(lost(found_then, found_now)) == []


@pytest.mark.slow
@pytest.mark.parametrize("writer", RELEASES[1:], ids=str)
def test_a_backup_of_a_release_is_verified(writer: Release, tmp_path: Path) -> None:
    unpacked(writer, tmp_path)
    words = TODAY.words("backup", "verify", str(tmp_path / BACKUP), "--read-data")
    assert ": complete\n" in subprocess.check_output(words, env=TODAY.environment(), text=True, timeout=120)


def test_todays_software_answers_as_release_0_2_did(of_second: Opened) -> None:
    check_answers(of_second)


@pytest.mark.parametrize("promise", PROMISES, ids=lambda promise: promise.__name__)
def test_a_promise_of_release_0_2_is_kept(of_second: Opened, promise: Callable[[AskedNode, Keys], None]) -> None:
    promise(of_second.node, of_second.keys)


def test_a_policy_of_release_0_2_that_allows_only_put_object_sets_no_lock(of_second: Opened) -> None:
    node, asked = of_second.node, {"Bucket": GUARDED, "Key": "uploaded/held"}
    root = node.client(**of_second.keys["root"])
    root.put_bucket_versioning(Bucket=GUARDED, VersioningConfiguration={"Status": "Enabled"})
    root.put_object_lock_configuration(Bucket=GUARDED, ObjectLockConfiguration={"ObjectLockEnabled": "Enabled"})
    for name in ("uploader", "put-only key"):
        put = node.client(**of_second.keys[name]).put_object
        assert answer(put, **asked, ObjectLockLegalHoldStatus="ON") == DENIED
        assert answer(put, **asked, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=UNTIL) == DENIED
        assert "VersionId" in answer(put, **asked)


def test_events_that_waited_are_sent_as_release_0_2_sent_them(of_second: Opened) -> None:
    assert list(lost(of_second.document["events"], delivered(of_second.node))) == []


def test_an_upload_of_release_0_2_is_finished_and_secrets_survive_a_rotation(of_second: Opened) -> None:
    node = of_second.node
    finish_the_upload_and_restart(of_second, lambda: node.ask("rotate"))
    found = node.client(**of_second.keys["root"]).get_object(Bucket=ENCRYPTED, Key="sse-kms/first key")
    assert found["Body"].read() == b"under the first version"


@pytest.mark.slow
def test_a_release_says_that_it_is_too_old_for_what_newer_software_left(release: Software, tmp_path: Path) -> None:
    assert release.release is not None
    unpacked(release.release, tmp_path)
    node = AskedNode("n1", tmp_path / STOPPED)
    try:
        start(node)
        eventually(lambda: not (node.data / "tls" / "ca.key").read_bytes(), 30, "the keys are rotated")
        eventually(lambda: "serves S3" in node.log.read_text(), 30, "the node has announced its software")
        node.kill()
        node.start(software=release)
        assert node.ended(180) == 4  # the release may have to compile all its modules first
        assert "identity has format 2, this version of mys3d reads format 1" in node.log_tail()
        node.kill()
        start(node)
    finally:
        node.kill()
