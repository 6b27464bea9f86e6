"""Makes the imports of a command or a node cheap.

A node imports 1,500 modules, which is most of its start. A temporary node leaves out those that few tests need, until
they are used. A node that lasts imports them all, so it keeps serving when its installation is upgraded underneath it.
"""

import dataclasses
import gc
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import cache, partial
from importlib import import_module
from types import FunctionType
from typing import Final

_POSTPONED: Final = ("awscrt.checksums", "jwt", "mys3d.console.pages")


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


def import_postponed() -> None:
    """Import now what a node would otherwise import at its first use."""
    for name in _POSTPONED:
        import_module(name)


def prepare_imports() -> None:
    """Call this first in a process of ours."""
    sys.meta_path.insert(0, _NoRichForStructlog())


class _NoRichForStructlog:
    """structlog imports rich and Pygments where it finds them, for coloured tracebacks that we never print."""

    def find_spec(self, name: str, _path: object, _target: object = None) -> None:
        if name == "rich" and "structlog" in sys.modules and not hasattr(sys.modules["structlog"], "get_logger"):
            raise ModuleNotFoundError("rich is hidden while structlog is imported", name=name)


def postpone_dataclass_methods() -> None:
    """Compile each generated method of a dataclass when it is first used, which takes 0.2 ms. Safe to repeat.

    A frozen dataclass has six of them, a node has 450 dataclasses, and most of the methods are never called: compiling
    them all is a fifth of its imports. Python 3.13 and later have no `_create_fn`, and are left alone. This replaces a
    private function for the whole process, so only a node that keeps no data calls it (decision 90).
    """
    create = vars(dataclasses).get("_create_fn")
    if isinstance(create, FunctionType):
        vars(dataclasses)["_create_fn"] = partial(_PostponedMethod, create)


class _PostponedMethod:
    """Stands in a class for a method, and replaces itself with it at the first lookup."""

    def __init__(self, create: Callable[..., FunctionType], name: str, *arguments: object, **options: object) -> None:
        self.__name__ = name
        self._create = cache(partial(create, name, *arguments, **options))

    def __get__(self, instance: object, owner: type) -> object:
        function = self._create()
        for holder in owner.__mro__:
            if vars(holder).get(self.__name__) is self:
                function.__qualname__ = f"{holder.__qualname__}.{self.__name__}"
                setattr(holder, self.__name__, function)
        return function.__get__(instance, owner)

    def __call__(self, instance: object) -> object:
        """`__repr__` is not looked up in its class: a guard against recursion wraps it."""
        return self._create()(instance)
