"""Software of this project as it was released once, or as it is here, and nodes that run it.        Floor: tests.

Law: an earlier release runs with the dependencies that are installed, and from nowhere but its own folder. Nodes listen
on loopback and end with the process that started them.
"""

import json
import os
import subprocess
import sys
import tarfile
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import lru_cache
from io import BytesIO
from pathlib import Path
from typing import Any, Final

import boto3
from botocore import UNSIGNED
from botocore.config import Config

from mys3d.cli.admin_client import ask_any
from tests.free_ports import free_port_run

ROOT: Final = Path(__file__).resolve().parents[2]
READY_SECONDS: Final = 120.0  # on a machine that is busy with other things
STOP_SECONDS: Final = 60.0


class Missing(Exception):
    """This copy of the repository does not reach back to the release."""


@dataclass(frozen=True, slots=True)
class Release:
    name: str
    commit: str
    level: int

    def __str__(self) -> str:
        return self.name


FIRST: Final = Release("0.1", "62468d6", 1)
SECOND: Final = Release("0.2", "2e4f6b1", 2)
THIRD: Final = Release("0.12", "2ceb1c58", 3)
FOURTH: Final = Release("0.13", "3d2c094f", 4)
RELEASES: Final = (FIRST, SECOND, THIRD, FOURTH)


@dataclass(frozen=True, slots=True)
class Software:
    """The folder that holds the package `mys3d`."""

    root: Path
    release: Release | None = None  # None: the software that is here

    def words(self, *words: str) -> list[str]:
        return [sys.executable, "-m", "mys3d", *words]

    def environment(self, **settings: str) -> dict[str, str]:
        """Nothing configures a node from outside, and neither the working directory nor a package comes first."""
        prefixes = ("AWS_", "MYS3D_", "S3_", "DB_BOLT", "PYTHON")
        kept = {name: value for name, value in os.environ.items() if not name.startswith(prefixes)}
        # A note in the machine's own state directory would refuse a node of a later run that gets the same path.
        if "MYS3D_STATE" in os.environ and self.release != FIRST:  # 0.1 keeps no notes
            kept["MYS3D_STATE"] = os.environ["MYS3D_STATE"]
        if "MYS3D_GATEWAYS" in os.environ and (self.root / "mys3d/node/gateways").exists():
            kept["MYS3D_GATEWAYS"] = os.environ["MYS3D_GATEWAYS"]  # any campaign can be run through gateways
        return kept | {"PYTHONPATH": str(self.root), "PYTHONSAFEPATH": "1", "PYTHONUNBUFFERED": "1"} | settings

    def run(self, *words: str, data: Path, timeout: float = 120, **settings: str) -> subprocess.CompletedProcess[str]:
        """A command for the node that runs in `data`."""
        return subprocess.run(
            self.words(*words, "--data", str(data)), env=self.environment(**settings), stdin=subprocess.DEVNULL,
            capture_output=True, text=True, timeout=timeout, check=False,
        )  # fmt: skip

    def say(self, *words: str, data: Path) -> str:
        """What a command prints that has to succeed."""
        done = self.run(*words, data=data)
        assert done.returncode == 0, f"{' '.join(words)}: {done.returncode}, {done.stderr}{done.stdout}"
        return done.stdout


TODAY: Final = Software(ROOT)


def released(release: Release, folder: Path) -> Software:
    """Put the released software into `folder`. Raises Missing."""
    done = subprocess.run(["git", "archive", release.commit, "mys3d"], cwd=ROOT, capture_output=True, check=False)
    if done.returncode != 0:
        raise Missing(f"git has no {release.commit} here: {done.stderr.decode(errors='replace').strip()}")
    with tarfile.open(fileobj=BytesIO(done.stdout)) as archive:
        unpack(archive, folder)
    software = Software(folder, release)
    where = "import mys3d.node; print(mys3d.node.__file__)"
    found = subprocess.check_output([sys.executable, "-c", where], env=software.environment(), text=True).strip()
    assert Path(found).is_relative_to(folder), f"{found} runs, expected what lies in {folder}"
    return software


def unpack(archive: tarfile.TarFile, folder: Path) -> None:
    """An archive of ours: modes stay as they are."""
    archive.extraction_filter = lambda member, path: member  # type: ignore[method-assign] # as tarfile's page advises
    archive.extractall(folder)


def eventually(statement: Callable[[], Any], seconds: float, what: str, pause: float = 0.1) -> Any:
    """Return the first true answer of `statement`; fail naming `what` when none came in time."""
    deadline = time.monotonic() + seconds
    while not (answer := statement()):
        assert time.monotonic() < deadline, f"not within {seconds:.0f} s: {what}"
        time.sleep(pause)
    return answer


@dataclass
class Node:
    """A directory, and the process that runs in it now. It may run other software the next time."""

    name: str
    data: Path
    port: int = field(default_factory=lambda: free_port_run(1))
    software: Software = TODAY
    process: subprocess.Popen[bytes] | None = None
    disks: tuple[Path, ...] = ()  # for `mys3d server`; the first is `data`

    @property
    def s3(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    @property
    def log(self) -> Path:
        return self.data.with_name(f"{self.data.name}.log")

    @property
    def is_running(self) -> bool:
        return self.process is not None and self.process.poll() is None

    def start(self, software: Software, *options: str, token: str | None = None, **settings: str) -> None:
        """Start the process; `token`: join a cluster with it."""
        assert not self.is_running, f"{self.name} runs already"
        flags = {"name": self.name, "zone": self.name, "port": str(self.port)}
        flags |= {"bind": "127.0.0.1", "advertise": "127.0.0.1"}
        if self.disks:
            words = ["server", *map(str, self.disks)]
            settings |= {f"MYS3D_{flag.upper()}": value for flag, value in flags.items()}
        else:
            words = [*(["start"] if token is None else ["join", token]), "--data", str(self.data)]
            words += [word for flag, value in flags.items() for word in (f"--{flag}", value)]
        words += [*options, "--until-stdin-closes"]
        self.software = software
        with self.log.open("ab") as log:
            self.process = subprocess.Popen(
                software.words(*words), env=software.environment(**settings),
                stdin=subprocess.PIPE, stdout=log, stderr=log,
            )  # fmt: skip

    def wait_until_ready(self) -> None:
        try:
            eventually(self._is_ready, READY_SECONDS, f"{self.name} is ready")
        except AssertionError as error:
            raise AssertionError(f"{error}\n{self.log_tail()}") from error

    def _is_ready(self) -> bool:
        assert self.is_running, f"{self.name} ended"
        try:
            with urllib.request.urlopen(f"{self.s3}/_mys3d/health/ready", timeout=5) as answer:
                return bool(answer.status == 200)
        except urllib.error.HTTPError as refusal:
            refusal.close()
            return False
        except OSError:
            return False

    def stop(self) -> None:
        """In good order, as SIGTERM does."""
        assert self.process is not None and self.process.stdin is not None
        self.process.terminate()
        assert self.process.wait(STOP_SECONDS) == 0, f"{self.name} ended badly: {self.log_tail()}"
        self.process.stdin.close()

    def kill(self) -> None:
        if self.process is not None and self.process.stdin is not None:
            self.process.kill()
            self.process.wait(STOP_SECONDS)
            self.process.stdin.close()

    def log_tail(self) -> str:
        return "\n".join(self.log.read_text(errors="replace").splitlines()[-15:])

    def say(self, *words: str) -> str:
        """What a command prints, asked with the software that the node runs."""
        return self.software.say(*words, data=self.data)

    def ask(self, call: str, **fields: Any) -> Any:
        """What a call of the admin API answers. It costs no process."""
        return ask_any(self.data, "POST", f"/{call}", fields, READY_SECONDS)

    def status(self) -> dict[str, Any]:
        done = self.software.run("status", "--json", data=self.data)
        assert done.returncode in (0, 8), done.stderr
        answer: dict[str, Any] = json.loads(done.stdout)
        return answer

    def client(self, access_key: str, secret_key: str, *, service: str = "s3", token: str | None = None) -> Any:
        """A client of S3, IAM or STS; an empty access key: anonymous."""
        return _client(self.s3, service, access_key, secret_key, token)


@lru_cache(maxsize=32)  # tests ask for the same few again and again
def _client(endpoint: str, service: str, access_key: str, secret_key: str, token: str | None) -> Any:
    config = Config(
        retries={"max_attempts": 5}, s3={"addressing_style": "path"}, read_timeout=60,
        signature_version=("s3v4" if service == "s3" else "v4") if access_key else UNSIGNED,
    )  # fmt: skip
    return boto3.client(
        service, endpoint_url=endpoint, region_name="us-east-1", config=config,
        aws_access_key_id=access_key, aws_secret_access_key=secret_key, aws_session_token=token,
    )  # fmt: skip
