"""A restored source and a replaced target, with real stores of other makers."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.harness.waiting import eventually
from tests.outside.stores import Store
from tests.outside.test_replication import KEYS, TODAY, Link, started, store  # noqa: F401 # a fixture

pytestmark = pytest.mark.campaign

SETTINGS = {"MYS3D_ACCESS_KEY": KEYS[0], "MYS3D_SECRET_KEY": KEYS[1]}
HELD_BACK = "it is held back"


@pytest.fixture(params=[False, True], ids=["without versions", "with versions"])
def link(request: pytest.FixtureRequest, tmp_path: Path, store: Store) -> Iterator[Link]:  # noqa: F811
    if request.param and store.name == "garage":
        pytest.skip("not applicable: Garage has no versions")
    made = Link(started(TODAY, tmp_path / "source"), store)
    made.there.create_bucket(Bucket=made.bucket)
    if request.param:
        made.version_there("Enabled")
    made.add("--deletes")
    yield made
    made.node.kill()


def replicas(link: Link) -> dict[str, bytes]:
    return {key: link.there.get_object(Bucket=link.bucket, Key=key)["Body"].read() for key in link.keys_there()}


def problems(link: Link) -> dict[str, Any]:
    status = json.loads(TODAY.run("status", "--json", data=link.node.data).stdout)
    return {each["template"]: each for each in status["problems"]}


def set_rule(link: Link, status: str) -> None:
    configuration = link.here.get_bucket_replication(Bucket=link.bucket)["ReplicationConfiguration"]
    configuration["Rules"][0]["Status"] = status
    link.here.put_bucket_replication(Bucket=link.bucket, ReplicationConfiguration=configuration)


def test_a_restored_source_replaces_newer_replicas_only_when_asked(link: Link, tmp_path: Path) -> None:
    for key in ("report", "unchanged", "repaired", "same"):
        link.put(key, b"first")
    assert link.settle() == []
    set_rule(link, "Disabled")  # so that changes wait in the backup
    link.put("ledger", b"Monday")
    link.put("same", b"Monday")
    link.here.delete_object(Bucket=link.bucket, Key="report")
    link.node.say("backup", str(tmp_path / "backup"))
    link.node.kill()
    for key in ("ledger", "report", "repaired"):
        link.there.put_object(Bucket=link.bucket, Key=key, Body=b"Friday")
    done = TODAY.run("restore", str(tmp_path / "backup"), "--yes", data=tmp_path / "restored", **SETTINGS)
    assert "mys3d resume" in done.stderr
    link.node = restored = started(TODAY, tmp_path / "restored")
    link.here = restored.client(*KEYS)
    set_rule(link, "Enabled")
    restored.say("resume")
    newer = {"unchanged": b"first", "same": b"Monday"} | dict.fromkeys(("ledger", "report", "repaired"), b"Friday")
    assert ({each["key"] for each in link.settle()}, replicas(link)) == ({"ledger", "report"}, newer)
    link.verify("--repair")
    assert ({each["key"] for each in link.settle()}, replicas(link)) == ({"ledger", "report"}, newer)
    restored.say("replicate", "resync", link.bucket, "--yes")
    assert all(each["reason"].startswith(HELD_BACK) for each in link.settle())
    assert replicas(link) == newer
    assert "--overwrite" in eventually(lambda: problems(link).get("replicas-held-back"), 30, "a warning")["remedy"]
    restored.say("replicate", "retry", link.bucket, "--overwrite")
    eventually(lambda: not link.progress()[1], 60, "nothing is held back")
    assert link.settle() == []
    assert replicas(link) == {"unchanged": b"first", "same": b"Monday", "ledger": b"Monday", "repaired": b"first"}


def test_a_bucket_that_is_created_again_is_noticed_while_nothing_is_written(link: Link) -> None:
    for number in range(6):
        link.put(f"k{number}", b"x")
    assert link.settle() == []
    has_versions = link.progress()[0]["capabilities"]["features"]["versions"] == "yes"
    for each in link.versions(link.there) if has_versions else [{"Key": key} for key in link.keys_there()]:
        link.there.delete_object(Bucket=link.bucket, **{name: each[name] for name in {"Key", "VersionId"} & {*each}})
    link.there.delete_bucket(Bucket=link.bucket)
    link.there.create_bucket(Bucket=link.bucket)
    problem = eventually(lambda: problems(link).get("replicas-missing"), 120, "the loss is noticed", 2)
    shown = TODAY.run("replicate", "status", data=link.node.data)
    assert (shown.returncode, "up to date" in shown.stdout) == (8, False)
    link.node.say(*problem["commands"][0].split()[1:6], "--yes")
    assert (link.settle(), len(replicas(link))) == ([], 6)
    assert "replicas-missing" not in problems(link)
