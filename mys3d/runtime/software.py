"""Imports the parts of a node that its start leaves out, and notices when the installed files were replaced.

Invariant: a node never mixes two versions. A part is used only if the files were the ones of the start both before and
after its import. So a part has to import all its modules, and read all its files, while it is imported.
Source: docs/decisions/0140-a-start-loads-only-what-s3-needs.md.
"""

import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import cache, partial
from importlib import import_module
from pathlib import Path
from types import ModuleType
from typing import Final

import structlog
import trio
from blake3 import blake3

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.runtime.threads import in_turn

log = structlog.get_logger("mys3d.node")

# For some checksums, the tokens of identity providers, and metrics.
_LIBRARIES: Final = ("awscrt.checksums", "jwt", "prometheus_client.core")


class Installation:
    """The files of a package, as they were when this object was made. Raises OSError."""

    def __init__(self, package: Path) -> None:
        self._package: Final = str(package)
        self.fingerprint: Final = _fingerprint(self._package)
        self._loaded: Final = set(sys.modules)
        self._is_replaced = False
        self._importing: Final = threading.Lock()
        self._waiting: Final = trio.Lock()  # so that a burst of requests takes only one thread

    async def load(self, module: str) -> None:
        """Import a part in a thread, unless it is loaded. Raises Unavailable."""
        if module in self._loaded:
            return
        with _missing_as_unavailable():
            await in_turn(partial(self.load_blocking, module), self._waiting)

    def load_blocking(self, module: str) -> None:
        """As `load`, for a thread. Raises Unavailable, OSError, and what the import raises."""
        with self._importing:
            if module in self._loaded:
                return
            self.check()
            try:
                import_module(module)
            finally:
                self.check()  # a replacement also explains any error of the import
            self._loaded.update(list(sys.modules))

    def check(self) -> None:
        """Raises Unavailable if the files have changed, and from then on. Raises OSError."""
        refusal = Message("start.software-replaced")
        if not self._is_replaced and _fingerprint(self._package) != self.fingerprint:
            self._is_replaced = True
            log.warning("software.replaced", why=str(refusal))
        if self._is_replaced:
            raise Unavailable(refusal)


@cache
def installation() -> Installation:
    """That of this process. A node calls this before its imports."""
    return Installation(Path(__file__).parents[1])


def import_library(name: str) -> ModuleType:
    """Import a library that the start has left out. Raises Unavailable, because an upgrade may have removed it."""
    with _missing_as_unavailable():
        return import_module(name)


async def import_libraries() -> None:
    """Import, soon after the start, the libraries that only some requests need. An upgrade may remove them."""
    await trio.sleep(limits.import_libraries_after_seconds)
    for name in _LIBRARIES:
        try:
            await trio.to_thread.run_sync(import_library, name)
        except Unavailable as error:  # the first request that needs it tries again
            log.warning("library.not_imported", library=name, why=str(error))


@contextmanager
def _missing_as_unavailable() -> Iterator[None]:
    try:
        yield
    except (ImportError, OSError) as error:
        raise Unavailable(Message("start.part-not-loaded", why=str(error))) from error


def _fingerprint(package: str) -> str:
    """Sizes and times take a few milliseconds, and reading the files would take many more."""
    return blake3(repr(sorted(_files(package))).encode()).hexdigest()


def _files(folder: str) -> Iterator[tuple[str, int, int]]:
    """A file that an installer removes meanwhile is left out, and so changes the fingerprint."""
    with suppress(FileNotFoundError, NotADirectoryError, PermissionError), os.scandir(folder) as entries:
        for entry in entries:
            if entry.name == "__pycache__" or entry.name.startswith("."):
                continue
            if entry.is_dir():
                yield from _files(entry.path)
            else:
                status = entry.stat()
                yield entry.path, status.st_size, status.st_mtime_ns
