"""Who gives way when a bounded space is full.        Floor: model (pure). Called by: audit, duties.

Invariant: an owner loses something only while no other owner beside it takes more. So whoever takes at most an equal
share loses nothing, whatever the others do.
Source: max-min fairness; Bertsekas & Gallager, "Data Networks", 6.5.2.
"""

import heapq
from collections.abc import Iterator, Mapping, Sequence
from typing import TypeVar

Path = TypeVar("Path", bound=tuple[str, ...])


def shed(sizes: Mapping[Path, Sequence[int]], excess: int) -> dict[Path, int]:
    """Return how many items each owner gives up so that `excess` is freed. `sizes`: of its items, in the order they go.

    Owners are paths of equal length, such as (account, user): the largest account gives up an item of its largest user.
    So an account gains nothing by having many users. Among equals, the one that comes first in `sizes` gives way.
    """
    counts: dict[Path, int] = {}
    for owner, size in _in_order(sizes, 0):
        if excess <= 0:
            break
        counts[owner] = counts.get(owner, 0) + 1
        excess -= size
    return counts


def _in_order(sizes: Mapping[Path, Sequence[int]], depth: int) -> Iterator[tuple[Path, int]]:
    """Yield all items of owners that are equal up to `depth`, in the order in which they go."""
    if len(sizes) == 1:
        ((owner, items),) = sizes.items()
        yield from ((owner, size) for size in items)
        return
    groups: dict[str, dict[Path, Sequence[int]]] = {}
    for owner, items in sizes.items():
        groups.setdefault(owner[depth], {})[owner] = items
    largest = [
        (-sum(map(sum, group.values())), index, _in_order(group, depth + 1))
        for index, group in enumerate(groups.values())
    ]
    heapq.heapify(largest)
    while largest:
        negative_total, index, rest = heapq.heappop(largest)
        if (item := next(rest, None)) is not None:
            yield item
            heapq.heappush(largest, (negative_total + item[1], index, rest))
