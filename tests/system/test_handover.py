"""What a hand-over says to paste works as it stands, with the key that it made."""

import json
import shutil
import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest

from mys3d.admin.access.snippets import PROGRAMS
from tests.clients.cache import CACHE
from tests.harness.software import clean_environment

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
    environment = settings_of(tmp_path)
    if program != "boto3" and shutil.which(program, path=environment["PATH"]) is None:
        pytest.skip(f"{program} is not installed")
    done = shared_cluster.command("handover", f"for-{program}", "--json")
    assert done.returncode == 0, done.stderr
    made = json.loads(done.stdout)
    assert made["endpoint"].startswith("http://127.0.0.1:")
    snippet = made["snippets"][program]
    assert made["endpoint"] in snippet
    shell = [sys.executable, "-c"] if program == "boto3" else ["bash", "-euc"]
    done = subprocess.run(
        [*shell, snippet],
        cwd=tmp_path,
        env=environment,
        capture_output=True,
        text=True,
        timeout=120,
        check=False,
        stdin=subprocess.DEVNULL,
    )
    assert done.returncode == 0, done.stdout + done.stderr
    assert FOUND[program] in done.stdout
