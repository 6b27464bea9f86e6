"""The results of searches and the sizes of folders, and how a client joins those of several calls.

Invariant: what is joined stays within a limit, and is what a single call over everything would have returned.
"""

import enum
from collections.abc import Iterable, Iterator, Sequence
from heapq import nsmallest
from typing import Final

import msgspec


class Order(enum.StrEnum):
    """The order of results. Equal ones are ordered by bucket and key."""

    KEY = "key"
    LARGEST = "largest"
    SMALLEST = "smallest"
    NEWEST = "newest"
    OLDEST = "oldest"

    @property
    def weights(self) -> tuple[int, int]:
        """The factors of the size and of the date in the rank of an object. Low ranks come first."""
        return _WEIGHTS[self]


_WEIGHTS: Final = {
    Order.KEY: (0, 0),
    Order.LARGEST: (-1, 0),
    Order.SMALLEST: (1, 0),
    Order.NEWEST: (0, -1),
    Order.OLDEST: (0, 1),
}


class Found(msgspec.Struct, frozen=True, gc=False):
    """The current version of an object. Details are None unless they were requested and the caller may read them."""

    bucket: str
    key: str
    size: int  # as clients see it
    modified_at: int
    content_type: str | None = None
    metadata: dict[str, str] | None = None
    tags: dict[str, str] | None = None


def first_of(objects: Iterable[Found], order: Order, count: int) -> list[Found]:
    by_size, by_date = order.weights
    return nsmallest(
        count, objects, key=lambda each: (by_size * each.size + by_date * each.modified_at, each.bucket, each.key)
    )


class Folder(msgspec.Struct, gc=False):
    """What is stored below a path, in the bytes that clients see."""

    path: str  # BUCKET/PREFIX; empty: all buckets
    objects_count: int = 0  # current versions
    objects_bytes: int = 0
    older_count: int = 0  # older versions, without delete markers
    older_bytes: int = 0
    trash_count: int = 0
    trash_bytes: int = 0

    @property
    def total_bytes(self) -> int:
        return self.objects_bytes + self.older_bytes + self.trash_bytes

    def add(self, other: "Folder", sign: int = 1) -> None:
        self.objects_count += sign * other.objects_count
        self.objects_bytes += sign * other.objects_bytes
        self.older_count += sign * other.older_count
        self.older_bytes += sign * other.older_bytes
        self.trash_count += sign * other.trash_count
        self.trash_bytes += sign * other.trash_bytes


def paths_to(path: str, root: str) -> Iterator[str]:
    """The folders below `root` that lead to a path, from the top."""
    stop = len(root)
    while stop := path.find("/", stop) + 1:
        yield path[:stop]


class FolderSizes(msgspec.Struct):
    """The largest folders below a path, each with its subfolders, and the total of all."""

    total: Folder
    count_max: int
    folders: dict[str, Folder] = {}
    last: str = ""  # the path that was measured last: only the folders that lead to it can still grow
    is_cut: bool = False  # smaller folders were left out

    def add(self, parts: Sequence[Folder]) -> None:
        """`parts`: of one response, in its order."""
        for part in parts:
            self.total.add(part)
            self.last = part.path
            for path in paths_to(part.path, self.total.path):
                self.folders.setdefault(path, Folder(path)).add(part)
        if len(self.folders) > 2 * self.count_max:
            self.trim()

    def trim(self) -> None:
        """Keep only the largest folders, and those that can still grow."""
        largest = {each.path for each in self.largest()}
        kept = {path: each for path, each in self.folders.items() if path in largest or self.last.startswith(path)}
        self.is_cut |= len(kept) < len(self.folders)
        self.folders = kept

    def largest(self) -> list[Folder]:
        return nsmallest(self.count_max, self.folders.values(), key=lambda each: (-each.total_bytes, each.path))

    @property
    def is_complete(self) -> bool:
        """True when `largest` has every folder."""
        return not self.is_cut and len(self.folders) <= self.count_max
