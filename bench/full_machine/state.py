"""What the campaign has stored and measured.

Invariant: the file is replaced as a whole, and never claims a write or a result that has not happened.
"""

import secrets
from pathlib import Path
from typing import Final

import msgspec

FILE: Final = "state.json"


class Cost(msgspec.Struct):
    """One step at one size, summed over the runs that have worked on it."""

    step: str
    size: int
    blobs_count: int  # that share the cost
    commits: list[str] = []
    runs_count: int = 0
    position: int = 0  # how far the step has come, in its own unit; 0: it has not begun
    cpu_seconds: float = 0.0  # of the node and of commands
    seconds: float = 0.0
    peak_bytes: int = 0  # of the node
    command_peak_bytes: int = 0  # of a backup
    sizes: dict[str, int] = {}  # in bytes


class State(msgspec.Struct):
    secret_key: str = msgspec.field(default_factory=lambda: secrets.token_hex(20))
    objects_count: int = 0
    deleted_below: int = 0  # every tenth object with a lower number may be missing
    is_orderly: bool = False  # it has four disks, all objects, and no garbage
    running: Cost | None = None
    costs: list[Cost] = []

    def cost(self, size: int, step: str) -> Cost | None:
        return next((each for each in self.costs if (each.size, each.step) == (size, step)), None)


def load(folder: Path) -> State:
    path = folder / FILE
    return msgspec.json.decode(path.read_bytes(), type=State) if path.exists() else State()


def save(folder: Path, state: State) -> None:
    new = (folder / FILE).with_suffix(".new")
    new.write_bytes(msgspec.json.format(msgspec.json.encode(state)))
    new.replace(folder / FILE)
