"""A control group below that of this process, for the programs that a campaign starts."""

import os
import shlex
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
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
            stack.callback(eventually, lambda folder=folder: is_removed(folder), EMPTY_SECONDS, f"{folder} is empty")
        yield Group(folders)


def memory_group() -> AbstractContextManager[Group]:
    return control_group("memory" if (ROOT / "memory").is_dir() else "")


class Memory:
    """The limit and the counters of a control group, in version 1 or 2."""

    def __init__(self, group: Group, limit_bytes: int) -> None:
        (self._folder,) = group.folders
        self._is_old = (self._folder / "memory.limit_in_bytes").exists()
        self.peak_bytes = 0  # of what the kernel cannot drop: anonymous and shared memory
        limits = {"memory.limit_in_bytes": limit_bytes, "memory.swappiness": 0}
        for name, value in (limits if self._is_old else {"memory.max": limit_bytes, "memory.swap.max": 0}).items():
            if not (self._folder / name).exists():
                raise NotHere(f"a new control group has no {name} here")
            (self._folder / name).write_text(str(value))

    @property
    def kills_count(self) -> int:
        return self._counters("memory.oom_control" if self._is_old else "memory.events")["oom_kill"]

    @contextmanager
    def watched(self) -> Iterator[None]:
        stop = threading.Event()

        def watch() -> None:
            while not stop.wait(0.05):
                used = self._counters("memory.stat")
                self.peak_bytes = max(self.peak_bytes, used["rss" if self._is_old else "anon"] + used["shmem"])

        thread = threading.Thread(target=watch)
        thread.start()
        try:
            yield
        finally:
            stop.set()
            thread.join()

    def _counters(self, name: str) -> dict[str, int]:
        return {key: int(value) for key, value in map(str.split, (self._folder / name).read_text().splitlines())}


def is_removed(folder: Path) -> bool:
    for each, _, _ in os.walk(folder, topdown=False):
        with suppress(OSError):  # its last process is still ending
            os.rmdir(each)
    return not folder.exists()
