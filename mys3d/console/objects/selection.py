"""The objects and folders that an action concerns.

A browser changes line breaks in the fields of a form, so keys are encoded in them. A folder may hold any number of
objects, so a selection is walked and counted a bounded part at a time.
"""

from dataclasses import dataclass
from itertools import accumulate
from urllib.parse import quote, unquote

from mys3d import limits
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit
from mys3d.console.frame.visitor import Visitor
from mys3d.console.objects import listing
from mys3d.console.objects.listing import Row


@dataclass(frozen=True, slots=True)
class Selection:
    bucket: str
    prefix: str  # what all its keys begin with: the folder that was open
    rows: tuple[Row, ...]  # objects or versions, with the sizes that the reader saw
    folders: tuple[str, ...]

    @property
    def fields(self) -> list[tuple[str, str]]:
        """As `selected` reads it."""
        entries = [*(("row", value_of(row)) for row in self.rows), *(("folder", quote(each)) for each in self.folders)]
        return [("bucket", self.bucket), ("prefix", quote(self.prefix)), *entries]

    @property
    def keys(self) -> list[str]:
        return [*(row.key for row in self.rows), *self.folders]


@dataclass(frozen=True, slots=True)
class Counted:
    count: int
    size: int
    is_all: bool  # False: there are more


@dataclass(slots=True)
class Walk:
    """A place in a selection: its rows come first, then the objects of each folder."""

    selection: Selection
    index: int = 0  # among its rows and folders
    after: str = ""  # within that folder

    @property
    def is_over(self) -> bool:
        return self.index >= len(self.selection.rows) + len(self.selection.folders)

    async def take(self, visitor: Visitor, count_max: int, bytes_max: int | None = None) -> list[Row]:
        """Advance by some objects, of which all but the last have less than `bytes_max` together. Raises Refusal."""
        selection = self.selection
        if self.index < len(selection.rows):
            rows = _cut(list(selection.rows[self.index : self.index + count_max]), bytes_max)
            self.index += len(rows)
            return rows
        folder = selection.folders[self.index - len(selection.rows)]
        listed = await listing.objects(visitor, selection.bucket, folder, self.after, deep=True, count_max=count_max)
        rows = _cut(listed.rows, bytes_max)
        self.advance(rows[-1].key if len(rows) < len(listed.rows) else listed.next.get("after", ""))
        return rows

    def advance(self, after: str) -> None:
        """Continue within the present entry; with an empty `after`, at the next one."""
        self.index, self.after = self.index + (not after), after


def _cut(rows: list[Row], bytes_max: int | None) -> list[Row]:
    if bytes_max is None:
        return rows
    return rows[: 1 + sum(total < bytes_max for total in accumulate(row.size for row in rows))]


def value_of(row: Row) -> str:
    """An object or a version as the value of a field `row`. A delete marker has no size."""
    return f"{row.version}/{'' if row.is_marker else row.size}/{quote(row.key)}"


def row_of(value: str) -> Row:
    """Raises ValueError."""
    version, size, key = value.split("/", 2)
    return Row(unquote(key), int(size or 0), version=version, is_marker=not size)


def selected(visit: Visit) -> Selection:
    """The selection that a form names. Raises FieldError, KeyError, ValueError."""
    rows, folders = visit.listed("row"), visit.listed("folder")
    if not 0 < len(rows) + len(folders) <= limits.delete_keys_max:
        raise FieldError("", visit.t("Select 1 to {count} objects or folders.", count=limits.delete_keys_max))
    prefix = unquote(visit.given.get("prefix", ""))
    selection = Selection(visit.given["bucket"], prefix, tuple(map(row_of, rows)), tuple(map(unquote, folders)))
    if not all(key and key.startswith(prefix) for key in selection.keys):
        raise ValueError("a selected key is empty, or outside the folder")
    return selection


async def count(visitor: Visitor, selection: Selection) -> Counted:
    """Count for a bounded time. Raises Refusal."""
    walk, clock = Walk(selection, len(selection.rows)), visitor.ports.clock
    total, size = len(selection.rows), sum(row.size for row in selection.rows)
    count_max = total + limits.console_counted_pages * limits.list_keys_max
    until = clock.monotonic() + limits.contents_call_seconds  # a form may name a thousand folders
    while not walk.is_over:
        rows = await walk.take(visitor, limits.list_keys_max)
        total, size = total + len(rows), size + sum(row.size for row in rows)
        if total >= count_max or clock.monotonic() > until:
            break
    return Counted(total, size, walk.is_over)
