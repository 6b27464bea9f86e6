"""A control group below that of this process, for the programs that a campaign starts."""

import os
import shlex
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tests.harness.disks import NotHere
from tests.harness.waiting import eventually

ROOT: Final = Path("/sys/fs/cgroup")
EMPTY_SECONDS: Final = 30.0


@dataclass(frozen=True)
class Group:
    folders: tuple[Path, ...]  # one in each hierarchy

    def enter(self, *words: str) -> list[str]:
        """The command that runs a program in this group."""
        moves = "".join(f"echo $$ > {shlex.quote(str(folder / 'cgroup.procs'))} && " for folder in self.folders)
        return ["sh", "-c", f'{moves}exec "$@"', "sh", *words]


@contextmanager
def control_group(*controllers: str) -> Iterator[Group]:
    """In those of these hierarchies that the machine has; an empty name is version 2. Raises NotHere."""
    rows = [line.split(":", 2) for line in Path("/proc/self/cgroup").read_text().splitlines()]
    own = {name: path.lstrip("/") for _, names, path in rows for name in names.split(",")}
    unified = ROOT if (ROOT / "cgroup.controllers").exists() else ROOT / "unified"
    parents = [
        (ROOT / name.removeprefix("name=") if name else unified) / own[name] for name in controllers if name in own
    ]
    folders = tuple(parent / f"mys3d-campaign-{os.getpid()}" for parent in parents)
    with ExitStack() as stack:
        for folder in folders:
            try:
                folder.mkdir()
            except OSError as error:
                raise NotHere(f"a control group cannot be made here: {error}") from error
            stack.callback(eventually, lambda folder=folder: _is_removed(folder), EMPTY_SECONDS, f"{folder} is empty")
        yield Group(folders)


def _is_removed(folder: Path) -> bool:
    for each, _, _ in os.walk(folder, topdown=False):
        with suppress(OSError):  # its last process is still ending
            os.rmdir(each)
    return not folder.exists()
