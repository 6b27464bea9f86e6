"""What a hand-over says to paste works as it stands, with the key that it made."""

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from mys3d.admin.access.snippets import PROGRAMS, Access, snippets_of
from mys3d.model.access import ReadyMade
from tests.clients.cache import CACHE
from tests.harness.software import clean_environment
from tests.system.machines import typed

SEARCHED = [Path(sys.executable).parent, *CACHE.glob("debian-*/root/usr/bin"), *CACHE.glob("go-*/bin")]
FOUND = {"rclone": "hello.txt", "mc": "hello.txt", "aws": "hello.txt", "boto3": "b'hello'", "restic": "1 snapshots"}


def settings_of(folder: Path) -> dict[str, str]:
    """No program reads or writes what belongs to the user, or looks for a newer version of itself."""
    environment = clean_environment()
    environment["PATH"] = ":".join([*map(str, SEARCHED), environment["PATH"]])
    switches = {"AWS_EC2_METADATA_DISABLED": "true", "MC_UPDATE": "off"}
    return environment | switches | {"HOME": str(folder), "RESTIC_PASSWORD": "secret"}


def test_every_program_is_tried() -> None:
    """`make terraform` runs the snippet for Terraform."""
    assert {*FOUND, "terraform"} == set(PROGRAMS)


@pytest.mark.parametrize("program", FOUND)
@pytest.mark.slow
def test_a_snippet_works_as_it_is_pasted(shared_cluster: Any, tmp_path: Path, program: str) -> None:
    skip_without(program, tmp_path)
    done = shared_cluster.command("handover", f"for-{program}", "--json")
    assert done.returncode == 0, done.stderr
    made = json.loads(done.stdout)
    assert made["endpoint"].startswith("http://127.0.0.1:")
    snippet = made["snippets"][program]
    assert made["endpoint"] in snippet
    assert FOUND[program] in paste(snippet, program, tmp_path)


@pytest.mark.parametrize("program", ["aws", "boto3", "rclone", "mc"])
@pytest.mark.parametrize("limit", ["read-only", "write-only"])
@pytest.mark.slow
def test_a_snippet_keeps_to_the_limit_of_its_key(shared_cluster: Any, tmp_path: Path, program: str, limit: str) -> None:
    skip_without(program, tmp_path)
    bucket, s3 = f"{limit}-{program}", shared_cluster.client()
    snippet = typed("handover", bucket, f"--{limit}", "--for", program, "--data", shared_cluster.data).stdout
    s3.put_object(Bucket=bucket, Key="given.txt", Body=b"")
    printed = paste(snippet, program, tmp_path)
    keys = [each["Key"] for each in s3.list_objects_v2(Bucket=bucket)["Contents"]]
    assert ("given.txt" in printed, "hello.txt" in keys) == (limit == "read-only", limit == "write-only")


@pytest.mark.slow
def test_a_read_only_key_lists_the_snapshots_of_restic(shared_cluster: Any, tmp_path: Path) -> None:
    skip_without("restic", tmp_path)
    data = ("--data", shared_cluster.data)
    made = json.loads(typed("handover", "restic-reader", "--json", *data).stdout)
    paste(made["snippets"]["restic"], "restic", tmp_path)
    key = json.loads(typed("key", "create", made["user"], "--read-only", "--json", *data).stdout)
    access = Access(made["endpoint"], made["region"], made["bucket"], key["access_key"], key["secret_key"])
    (snippet,) = (each.text for each in snippets_of(access, ReadyMade.READ_ONLY) if each.program == "restic")
    assert "1 snapshots" in paste(snippet, "restic", tmp_path)


def skip_without(program: str, folder: Path) -> None:
    if program != "boto3" and shutil.which(program, path=settings_of(folder)["PATH"]) is None:
        pytest.skip(f"{program} is not installed")


def paste(snippet: str, program: str, folder: Path) -> str:
    """Run a snippet, which has to succeed, and return what it prints."""
    shell = [sys.executable, "-c"] if program == "boto3" else ["bash", "-euc"]
    done = subprocess.run(
        [*shell, snippet],
        cwd=folder,
        env=settings_of(folder),
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
        stdin=subprocess.DEVNULL,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout
