"""The software of this checkout or of a release, and its commands.

Invariant: a release runs with the installed dependencies, and from nowhere but its own folder. No variable of the
caller's environment configures it, except the two that `clean_environment` names.
"""

import fcntl
import os
import shutil
import subprocess
import sys
import tarfile
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from io import BytesIO
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parents[2]
COMPILED: Final = ROOT / "build/released"
COMMAND_SECONDS: Final = 120.0  # on a machine that is busy with other things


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


def clean_environment() -> dict[str, str]:
    """The environment without anything that would configure a client or a node from outside.

    MYS3D_STATE stays, because a note in the machine's own state directory would refuse a node of a later run that gets
    the same path. MYS3D_GATEWAYS stays so that any test can be run through gateways.
    """
    prefixes = ("AWS_", "MYS3D_", "S3_", "DB_BOLT", "MINIO_")
    kept = {name: value for name, value in os.environ.items() if not name.startswith(prefixes)}
    kept |= {name: os.environ[name] for name in ("MYS3D_STATE", "MYS3D_GATEWAYS") if name in os.environ}
    return kept | {"AWS_EC2_METADATA_DISABLED": "true"}


@dataclass(frozen=True, slots=True)
class Software:
    """The folder that holds the package `mys3d`."""

    root: Path
    release: Release | None = None  # None: the software of this checkout
    program: tuple[str, ...] = (sys.executable, "-m", "mys3d")

    def words(self, *words: object) -> list[str]:
        return [*self.program, *map(str, words)]

    def environment(self, **settings: str) -> dict[str, str]:
        """A clean environment in which neither the working directory nor an installed package comes first."""
        kept = {name: value for name, value in clean_environment().items() if not name.startswith("PYTHON")}
        if self.release == FIRST:  # 0.1 keeps no notes
            kept.pop("MYS3D_STATE", None)
        if not (self.root / "mys3d/node/gateways").exists():
            kept.pop("MYS3D_GATEWAYS", None)
        path = os.pathsep.join(filter(None, [str(self.root), settings.get("PYTHONPATH")]))
        return kept | {"PYTHONSAFEPATH": "1", "PYTHONUNBUFFERED": "1"} | settings | {"PYTHONPATH": path}

    def run(
        self,
        *words: object,
        data: Path | None = None,
        timeout: float = COMMAND_SECONDS,
        given: str = "",
        wrapper: Sequence[str] = (),
        **settings: str,
    ) -> subprocess.CompletedProcess[str]:
        """Run a command that ends by itself. `data` names its node, and `given` is its standard input."""
        return subprocess.run(
            [*wrapper, *self.words(*words, *(() if data is None else ("--data", data)))],
            env=self.environment(**settings), input=given, capture_output=True, text=True, timeout=timeout, check=False,
        )  # fmt: skip

    def say(self, *words: object, data: Path | None = None, settings: Mapping[str, str] | None = None) -> str:
        """The output of a command that has to succeed."""
        done = self.run(*words, data=data, **(settings or {}))
        assert done.returncode == 0, f"{' '.join(map(str, words))}: {done.returncode}, {done.stderr}{done.stdout}"
        return done.stdout


TODAY: Final = Software(ROOT)


def released(release: Release, folder: Path) -> Software:
    """Put the released software into `folder`, with its bytecode. Raises Missing."""
    # The copies keep their modification times, so the bytecode stays valid.
    shutil.copytree(_compiled(release) / "mys3d", folder / "mys3d", dirs_exist_ok=True)
    software = Software(folder, release)
    where = "import mys3d.node; print(mys3d.node.__file__)"
    found = subprocess.check_output([sys.executable, "-c", where], env=software.environment(), text=True).strip()
    assert Path(found).is_relative_to(folder), f"{found} runs, expected what lies in {folder}"
    return software


def _compiled(release: Release) -> Path:
    """The release in COMPILED, which the first caller puts there. Compiling costs several times a node's start."""
    COMPILED.mkdir(parents=True, exist_ok=True)
    folder = COMPILED / f"{release.commit}-{sys.implementation.cache_tag}"
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if folder.exists():
            return folder
        done = subprocess.run(["git", "archive", release.commit, "mys3d"], cwd=ROOT, capture_output=True, check=False)
        if done.returncode != 0:
            raise Missing(f"git has no {release.commit} here: {done.stderr.decode(errors='replace').strip()}")
        unfinished = folder.with_suffix(".new")
        with tarfile.open(fileobj=BytesIO(done.stdout)) as archive:
            unpack(archive, unfinished)
        subprocess.run([sys.executable, "-I", "-m", "compileall", "-q", "-f", unfinished], check=True)
        return unfinished.rename(folder)


def unpack(archive: tarfile.TarFile, folder: Path) -> None:
    """Extract an archive of ours, and keep its modes."""
    archive.extraction_filter = lambda member, path: member  # type: ignore[method-assign] # as tarfile's page advises
    archive.extractall(folder)
