"""Lists the objects that a backup cannot restore.

Invariant: the terminal and JSON get a bounded number of them, and a file gets all.
"""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Final, TextIO

import click

from mys3d import limits
from mys3d.backup.contents import Contents, LostObject, LostRange
from mys3d.messages.units import size
from mys3d.model.snapshots import where_held

list_option: Final = click.option(
    "--list",
    "list_path",
    type=click.Path(dir_okay=False, path_type=Path),
    metavar="FILE",
    help="Write all objects that cannot be restored to this file, as lines of JSON.",
)


@dataclass(slots=True)
class Losses:
    """Of one backup. The names of the fields are those in JSON."""

    lost_count: int = 0
    lost_objects: list[LostObject] = field(default_factory=list)  # the first ones
    lost_ranges: list[LostRange] = field(default_factory=list)

    def lines(self, where: str) -> Iterator[str]:
        """`where`: how to see those that are left out."""
        for each in self.lost_objects[: limits.lost_named_max]:
            trash = "  in the trash" if each.is_in_trash else ""
            held = where_held(each.snapshots, each.is_only_in_snapshots)
            yield f"  {each.bucket}/{each.key}  version {each.version_id}  {size(each.size)}{trash}{held}"
        if self.lost_count > limits.lost_named_max:
            yield f"  and {self.lost_count - limits.lost_named_max:,} more: {where}"
        for gap in self.lost_ranges[: limits.lost_named_max]:
            bounds = [f"{word} {name}" for word, name in (("after", gap.after), ("before", gap.before)) if name]
            yield f"  lost with their names, if there were any: {gap.kind} {' and '.join(bounds)}".rstrip()
        if len(self.lost_ranges) > limits.lost_named_max:
            yield f"  and {len(self.lost_ranges) - limits.lost_named_max:,} more such ranges: {where}"


@contextmanager
def list_file(path: Path | None) -> Iterator[TextIO | None]:
    if path is None:
        yield None
        return
    with path.open("w", encoding="utf-8") as file:
        yield file


def losses_of(contents: Contents, file: TextIO | None) -> Losses:
    """Raises Unavailable, BackupDamaged, OSError."""

    def write(loss: LostObject | LostRange) -> None:
        if file is not None:
            file.write(json.dumps({"backup": contents.manifest.name, **asdict(loss)}) + "\n")

    losses = Losses()
    for each in contents.lost_objects():
        write(each)
        losses.lost_count += 1
        if losses.lost_count <= limits.lost_listed_max:
            losses.lost_objects.append(each)
    for gap in contents.lost_ranges():
        write(gap)
        losses.lost_ranges.append(gap)
    return losses
