"""Random histories are replicated to real stores of other makers, and read back with boto3.

Every current object has to be equal there or reported as failed, and an ordinary one must not fail.
"""

import json
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from random import Random
from typing import Any

import pytest
from botocore.exceptions import ClientError

from mys3d.admin import calls
from mys3d.cli.client import call
from mys3d.messages.wire import to_plain
from tests.campaigns.conftest import seed  # noqa: F401 # a fixture
from tests.harness.clients import AskedNode
from tests.harness.software import SECOND, TODAY, Software, released
from tests.harness.waiting import eventually
from tests.outside.stores import PACKAGES, Store, running

pytestmark = pytest.mark.campaign

STEPS = 250
MIB = 2**20
KEYS = ("root-key", "root-secret-for-the-campaign")
PLAIN_KEYS = ("doc", "photos/2026/a.jpg", "b c+d&e=f?#%2F", "é/日本", "lead", "x/y")
# Some of them are other spellings of plain keys for a store that takes keys as paths.
ODD_KEYS = ("/lead", "x//y", "x/./y", "x/z/../y", "x\\y", "folder/", "folder__XLDIR__", "nest", "nest/egg")
OPTIONS = {
    "deletes": ("--deletes",),
    "lenient": ("--deletes", "--allow-without", "encryption", "--allow-without", "tags"),
    "keeping": (),
}
_numbers = count()


@pytest.fixture(scope="module", params=PACKAGES)
def store(request: pytest.FixtureRequest) -> Iterator[Store]:
    with running(request.param) as started:
        yield started


def started(software: Software, data: Path) -> AskedNode:
    node = AskedNode("n1", data)
    start(node, software)
    return node


def start(node: AskedNode, software: Software) -> None:
    node.start(software=software, MYS3D_ACCESS_KEY=KEYS[0], MYS3D_SECRET_KEY=KEYS[1])
    node.wait_until_ready()


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[AskedNode]:
    node = started(TODAY, tmp_path_factory.mktemp("source") / "n1")
    yield node
    node.kill()


@dataclass
class Link:
    """A bucket of one name on both sides."""

    node: AskedNode
    store: Store
    bucket: str = field(default_factory=lambda: f"bucket-{next(_numbers)}")
    blocked: tuple[str, ...] = ()  # keys that the store may refuse with a server error, which is retried without end

    def __post_init__(self) -> None:
        self.here, self.there = self.node.client(*KEYS), self.store.s3()
        self.here.create_bucket(Bucket=self.bucket)
        self.here.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": "Enabled"})

    def version_there(self, status: str) -> None:
        self.there.put_bucket_versioning(Bucket=self.bucket, VersioningConfiguration={"Status": status})

    def add(self, *options: str) -> str:
        secret = self.node.data.with_name("secret")
        secret.write_text(self.store.secret_key)
        words = ("--access-key", self.store.access_key, "--secret-file", str(secret), "--region", self.store.region)
        return self.node.say("replicate", "add", self.bucket, f"{self.store.url}/{self.bucket}", *words, *options)

    def put(self, key: str, body: bytes, **given: Any) -> str:
        return str(self.here.put_object(Bucket=self.bucket, Key=key, Body=body, **given)["VersionId"])

    def delete(self, key: str, version: str) -> None:
        self.here.delete_object(Bucket=self.bucket, Key=key, VersionId=version)

    def progress(self) -> tuple[Any, list[Any]]:
        failures: list[Any] = []
        while True:
            after = failures[-1]["sequence"] if failures else 0
            (progress,) = to_plain(call(self.node.data, calls.ReplicationStatus(self.bucket, after)))
            if not progress["failures"]:
                return progress, failures
            failures += progress["failures"]

    def settle(self) -> list[Any]:
        """Wait until all that is left has failed for good, and return that."""

        def is_settled() -> bool:
            progress, failures = self.progress()
            is_idle = not progress["pending_count"] and not progress["is_listing"]
            return is_idle and all(each.get("is_permanent") or each["key"] in self.blocked for each in failures)

        try:
            eventually(is_settled, 120, "replication has nothing left to try")
        except AssertionError as error:
            raise AssertionError(f"{error}: {self.progress()}") from error
        return self.progress()[1]

    def verify(self, *options: str) -> list[Any]:
        done = TODAY.run("replicate", "verify", self.bucket, "--json", *options, data=self.node.data)
        assert done.stdout, done.stderr
        *differences, totals = map(json.loads, done.stdout.splitlines())
        assert (done.returncode, totals["differences_count"]) == (8 if differences else 0, len(differences))
        return differences

    def versions(self, s3: Any, kinds: tuple[str, ...] = ("Versions", "DeleteMarkers")) -> list[Any]:
        pages = s3.get_paginator("list_object_versions").paginate(Bucket=self.bucket)
        return [each for page in pages for kind in kinds for each in page.get(kind, [])]

    def keys_there(self) -> list[str]:
        return [each["Key"] for each in self.there.list_objects_v2(Bucket=self.bucket).get("Contents", [])]

    def read(self, s3: Any, key: str, **given: str) -> dict[str, Any] | None:
        """What a client gets. None: there is no such object."""
        try:
            answer = s3.get_object(Bucket=self.bucket, Key=key, **given)
        except ClientError as error:
            if error.response["Error"]["Code"] != "NoSuchKey":
                raise
            return None
        has_tags = s3 is self.here or self.store.name != "garage"
        tags = s3.get_object_tagging(Bucket=self.bucket, Key=key, **given)["TagSet"] if has_tags else []
        return {
            "body": answer["Body"].read(),
            "description": (answer["ContentType"], answer.get("CacheControl"), answer["Metadata"]),
            "tags": sorted((each["Key"], each["Value"]) for each in tags),
            "encryption": "ServerSideEncryption" in answer,
            "status": answer.get("ReplicationStatus"),
        }


def write(link: Link, random: Random, step: int) -> None:
    """Each body begins with its key, and says whether it is encrypted."""
    key, is_encrypted = random.choice(random.choice((PLAIN_KEYS, PLAIN_KEYS, ODD_KEYS))), random.random() < 0.15
    given: dict[str, Any] = {"ContentType": f"text/x-{step}"}
    given |= {"ServerSideEncryption": "AES256"} if is_encrypted else {}
    given |= {"Tagging": f"step={step}&a=b%20c"} if random.random() < 0.2 else {}
    given |= {"Metadata": {"step": str(step)}, "CacheControl": "no-cache"} if random.random() < 0.3 else {}
    head = json.dumps([key, is_encrypted]).encode() + b"\n"
    if random.random() > 0.04:
        link.put(key, head + random.randbytes(random.choice((0, 0, 100, 100_000))), **given)
        return
    place = {"Bucket": link.bucket, "Key": key}
    place["UploadId"], parts = link.here.create_multipart_upload(**place, **given)["UploadId"], []
    for number, size in enumerate((5 * MIB + random.randrange(1000), 5 * MIB + 2000, random.randrange(1, 1000)), 1):
        etag = link.here.upload_part(**place, PartNumber=number, Body=head + random.randbytes(size))["ETag"]
        parts.append({"PartNumber": number, "ETag": etag})
    link.here.complete_multipart_upload(**place, MultipartUpload={"Parts": parts})


def take_step(link: Link, random: Random, step: int) -> None:
    entries = link.versions(link.here)
    entry = random.choice([each for each in entries if each["IsLatest"] or step % 2] or [None])
    choice = random.random()
    if entry is None or choice < 0.42:
        write(link, random, step)
    elif choice < 0.54:
        link.here.delete_object(Bucket=link.bucket, Key=entry["Key"])
    elif choice < 0.8:
        link.delete(entry["Key"], entry["VersionId"])
    elif choice < 0.92 and "ETag" in entry:
        tags = {"TagSet": [{"Key": "changed", "Value": str(step)}][: random.randrange(2)]}
        link.here.put_object_tagging(Bucket=link.bucket, Key=entry["Key"], VersionId=entry["VersionId"], Tagging=tags)
    else:
        eventually(lambda: not link.progress()[0]["pending_count"], 120, "the new jobs have run")


@dataclass
class Judge:
    link: Link
    is_versioned: bool
    options: tuple[str, ...]
    failures: list[Any]
    counts: Counter[str] = field(default_factory=Counter)

    def is_equal(self, here: Any, there: Any) -> bool:
        lacking = {"minio": ["encryption"], "garage": ["encryption", "tags"], "seaweedfs": []}[self.link.store.name]
        fields = {"body", "description", "tags", "encryption"} - (set(lacking) & set(self.options))
        return there is not None and all(here[name] == there[name] for name in fields)

    def judge(self) -> None:
        """Without --deletes, a store with versions keeps a deleted one on top, as Amazon's replication does."""
        link, copies = self.link, self.copies()
        follows = "--deletes" in self.options or not self.is_versioned
        failed = {(each["key"], each["version"]) for each in self.failures}
        entries = link.versions(link.here)
        for entry in entries:
            key, version = entry["Key"], entry["VersionId"]
            here = link.read(link.here, key, VersionId=version) if "ETag" in entry else None
            if (key, version) in failed or (here and here["status"] == "FAILED"):
                self.count_failure(entry, here, is_listed=(key, version) in failed)
                continue
            assert here is None or here["status"] == "COMPLETED", entry
            if entry["IsLatest"] and follows:
                there = link.read(link.there, key) if here or key in link.keys_there() else None
                is_right = self.is_equal(here, there) if here else there is None
                assert is_right, f"COMPLETED and wrong: {key!r}, {str(there)[:200]}, {self.history(key)}"
                self.counts["current equal"] += 1
            elif here and self.is_versioned and (entry["IsLatest"] or not key.endswith("/")):  # MinIO: folders have one
                assert any(self.is_equal(here, each) for each in copies.get(key, [])), f"COMPLETED and lost: {entry}"
                self.counts["current equal" if entry["IsLatest"] else "noncurrent equal"] += 1
        if "--deletes" in self.options:
            remaining = set(link.keys_there()) - {each["Key"] for each in entries}
            assert not remaining, f"a deleted key remains: { {key: str(copies.get(key))[:200] for key in remaining} }"

    def history(self, key: str) -> list[Any]:
        """The versions and failures of this key, and of those that begin with it."""
        entries = [(each["Key"], each["VersionId"], each.get("Size")) for each in self.link.versions(self.link.here)]
        failures = [(each["key"], each["version"], each["reason"]) for each in self.failures]
        return [each for each in entries + failures if each[0].startswith(key)]

    def count_failure(self, entry: Any, here: Any, *, is_listed: bool) -> None:
        """An old version that was refused is skipped once its key has a newer copy."""
        assert is_listed or not entry["IsLatest"], f"FAILED without a reason: {entry}"
        is_special = here is not None and (here["encryption"] or here["tags"]) and "tags" not in self.options
        assert entry["Key"] in ODD_KEYS or is_special or not is_listed, f"it should not have failed: {entry}"
        self.counts["current failed" if entry["IsLatest"] else "noncurrent failed"] += 1

    def copies(self) -> dict[str, list[Any]]:
        """All that the target has. Each lies under its own key, and is encrypted if it has to be."""
        link, copies = self.link, {}
        if self.is_versioned:
            places = [
                (each["Key"], {"VersionId": each["VersionId"]}) for each in link.versions(link.there, ("Versions",))
            ]
        else:
            places = [(key, {}) for key in link.keys_there()]
        for key, given in places:
            there = link.read(link.there, key, **given)
            assert there is not None
            own_key, is_encrypted = json.loads(there["body"].partition(b"\n")[0])
            assert own_key == key, f"{own_key!r} was stored as {key!r}"
            assert there["encryption"] or not is_encrypted or "encryption" in self.options, f"{key!r} is in plain text"
            copies.setdefault(key, []).append(there)
        return copies


@pytest.mark.parametrize("options", OPTIONS)
@pytest.mark.parametrize("is_versioned", [False, True], ids=["plain", "versioned"])
def test_each_current_object_is_equal_or_reported_as_failed(
    node: AskedNode,
    store: Store,
    seed: int,  # noqa: F811 # the fixture
    is_versioned: bool,
    options: str,
) -> None:
    if is_versioned and store.name == "garage":
        pytest.skip("not applicable: Garage has no versioning")
    link, random, counts = Link(node, store), Random(f"{seed} {store.name} {is_versioned} {options}"), Counter[str]()
    link.there.create_bucket(Bucket=link.bucket)
    if (store.name, is_versioned, options) == ("seaweedfs", False, "keeping"):
        link.blocked = ("nest",)  # a deleted nest/egg stays there
    if is_versioned:
        link.version_there("Enabled")
    for step in range(STEPS):
        if step == STEPS // 10:
            print(link.add(*OPTIONS[options]))
        take_step(link, random, step) if step >= STEPS // 10 else write(link, random, step)
        if step % (STEPS // 5) == STEPS // 5 - 1:
            Judge(link, is_versioned, OPTIONS[options], link.settle(), counts).judge()
    unexpected = [each for each in link.verify("--read-data") if each["kind"] != "failed"]
    if unexpected:  # skipped versions, and what a store with versions retains without --deletes
        assert is_versioned, unexpected
        assert options == "keeping" or all("skipped" in each["detail"] for each in unexpected), unexpected
        link.verify("--repair")
        link.settle()
        assert [each for each in link.verify("--read-data") if each["kind"] != "failed"] == []
    print(f"RESULT {store.name} {'versioned' if is_versioned else 'plain'} {options}: {dict(counts)}")
    node.ask("replication-remove", bucket=link.bucket, name=link.bucket)


def test_an_object_that_takes_the_place_of_a_directory_stays(node: AskedNode, store: Store) -> None:
    """SeaweedFS removes the emptied directory later. Another one, emptied after the upload, shows when it has."""
    link = Link(node, store)
    link.there.create_bucket(Bucket=link.bucket)
    link.add("--deletes")
    child = link.put("nest/egg", b"egg")
    link.settle()
    link.delete("nest/egg", child)
    link.settle()
    link.here.delete_object(Bucket=link.bucket, Key="nest")
    link.settle()
    link.put("nest", b"nest")
    assert link.settle() == []
    link.there.put_object(Bucket=link.bucket, Key="later/egg", Body=b"egg")
    link.there.delete_object(Bucket=link.bucket, Key="later/egg")
    eventually(lambda: link.read(link.there, "later") is None, 120, "the emptied directory is gone")
    assert link.verify("--read-data") == []


def test_the_version_beneath_a_deleted_folder_object_has_a_copy(node: AskedNode, store: Store) -> None:
    """MinIO keeps one version of a key that ends with a slash."""
    if store.name != "minio":
        pytest.skip("not applicable: only MinIO has both versions and such keys")
    link = Link(node, store)
    link.add()
    link.put("folder/", b"first")
    second = link.put("folder/", b"second")
    link.settle()
    link.delete("folder/", second)
    assert link.settle() == []
    assert link.there.get_object(Bucket=link.bucket, Key="folder/")["Body"].read() == b"first"


def test_verify_finds_each_kind_of_damage_and_repair_ends_it(node: AskedNode, store: Store) -> None:
    link = Link(node, store)
    link.add("--deletes")
    large = Random(1).randbytes(40 * MIB)
    for key in ("gone", "longer", "other", "described", "whole"):
        link.put(key, b"abc", ContentType="text/plain")
    link.put("large", large, ContentType="text/plain")
    assert (link.settle(), link.verify("--read-data")) == ([], [])
    link.there.delete_object(Bucket=link.bucket, Key="gone")
    for key, body in {"longer": b"abcd", "other": b"abd", "stranger": b"", "large": large[:-1] + b"!"}.items():
        link.there.put_object(Bucket=link.bucket, Key=key, Body=body, ContentType="text/plain")
    link.there.put_object(Bucket=link.bucket, Key="described", Body=b"abc", ContentType="text/html")
    found = {(each["key"], each["kind"]) for each in link.verify("--repair")}
    kinds = {"gone": "missing", "longer": "size", "other": "etag", "large": "etag", "described": "metadata"}
    assert found == {*kinds.items(), ("stranger", "extra")}
    assert link.settle() == []
    assert [each["key"] for each in link.verify("--read-data")] == ["stranger"]


def test_a_probe_leaves_nothing_in_a_bucket_with_default_retention(node: AskedNode, store: Store) -> None:
    if store.name == "garage":
        pytest.skip("not applicable: Garage has no object lock")
    link = Link(node, store)
    link.there.create_bucket(Bucket=link.bucket, ObjectLockEnabledForBucket=True)
    rule = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
    link.there.put_object_lock_configuration(Bucket=link.bucket, ObjectLockConfiguration=rule)
    print(link.add())
    features = link.progress()[0]["capabilities"]["features"]
    assert (features["versions"], features["locks"], link.versions(link.there)) == ("yes", "yes", [])


def test_versioning_may_be_enabled_and_suspended_at_the_target(node: AskedNode, store: Store) -> None:
    if store.name == "garage":
        pytest.skip("not applicable: Garage has no versioning")
    link, ids = Link(node, store), []
    link.there.create_bucket(Bucket=link.bucket)
    link.add("--deletes")
    for status, support in ((None, "no"), ("Enabled", "yes"), ("Suspended", "no"), ("Enabled", "yes")):
        if status:
            link.version_there(status)
        for _ in range(2):
            ids.append(link.put("k", b"%d" % len(ids)))
        assert (link.settle(), link.progress()[0]["capabilities"]["features"]["versions"]) == ([], support)
    while ids:
        assert (link.read(link.there, "k") or {}).get("body") == b"%d" % (len(ids) - 1)
        link.delete("k", ids.pop())
        assert link.settle() == []
    assert link.read(link.there, "k") is None


def test_what_release_0_2_destroyed_at_garage_is_found_and_repaired(store: Store, tmp_path: Path) -> None:
    if store.name != "garage":
        pytest.skip("not applicable: the other stores obey version ids")
    node = started(released(SECOND, tmp_path / "released"), tmp_path / "n1")
    try:
        link = Link(node, store)
        link.add("--deletes")
        old = {key: link.put(key, b"old") for key in ("destroyed", "later")}
        for key in ("destroyed", "later", "lead"):
            link.put(key, b"new")
        link.put("secret", b"secret", ServerSideEncryption="AES256")
        link.settle()
        link.put("/lead", b"intruder")
        link.delete("destroyed", old["destroyed"])
        assert (link.settle(), link.read(link.there, "destroyed")) == ([], None)
        node.stop()
        start(node, TODAY)
        link.delete("later", old["later"])
        link.settle()
        found = {(each["key"], each["kind"]) for each in link.verify("--repair")}
        assert found == {("destroyed", "missing"), ("lead", "size"), ("/lead", "key"), ("secret", "encryption")}
        assert {each["key"] for each in link.settle()} == {"/lead", "secret"}
        assert [(link.read(link.there, key) or {})["body"] for key in ("destroyed", "later", "lead")] == [b"new"] * 3
    finally:
        node.kill()
