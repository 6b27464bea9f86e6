"""Reads rows from a cursor of RocksDB without running Python code for each."""

from collections.abc import Callable, Iterator
from itertools import chain, takewhile
from operator import itemgetter
from typing import Final

from rocksdict import RdictIter

_ROW: Final = itemgetter(1, 2)
_NEVER: Final = object()


def rows_while(
    cursor: RdictIter, step: Callable[[], object], is_inside: Callable[[bytes], bool]
) -> Iterator[tuple[bytes, bytes]]:
    """The rows from the cursor's on. It stays on the row that was returned last, until the next one is asked for.

    A damaged block ends them like the last row does: the caller has to check the cursor's `status`.
    """
    # A step to each row but the first, then its key and its value.
    steps, inside = chain((None,), iter(step, _NEVER)), takewhile(is_inside, iter(cursor.key, None))
    return map(_ROW, zip(steps, inside, iter(cursor.value, None), strict=False))
