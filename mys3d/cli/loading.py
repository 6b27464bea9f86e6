"""Makes the imports of a command or a node cheap.

Imports are most of a node's start. `runtime.software` loads the parts that it leaves for their first use.
"""

import gc
import sys
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def uncollected() -> Iterator[None]:
    """Exclude all that is imported from garbage collection: it lives as long as the process anyway.

    A page of 1,000 keys creates enough objects to trigger a collection, and scanning 350,000 others stopped the node
    for 80 ms. A list costs 0.71 of the CPU, its p99 was 108 ms and is 25; a PUT costs the same. Later objects are still
    collected: a damaged store has to be released. Nor is there a collection before the end, which would find 1 MB at
    most: they took a third of the time until a node serves.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()
        if was_enabled:
            gc.enable()


def prepare_imports() -> None:
    """Call this first in a process of ours."""
    sys.meta_path.insert(0, _NoRichForStructlog())


class _NoRichForStructlog:
    """structlog imports rich and Pygments where it finds them, for coloured tracebacks that we never print."""

    def find_spec(self, name: str, _path: object, _target: object = None) -> None:
        if name == "rich" and "structlog" in sys.modules and not hasattr(sys.modules["structlog"], "get_logger"):
            raise ModuleNotFoundError("rich is hidden while structlog is imported", name=name)
