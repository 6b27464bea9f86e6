"""Reads the rows of a registry that is not open.

Invariant: nothing is written to its directory.
"""

import tempfile
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path
from typing import Final

from mys3d.consensus.generation_files import GenerationFiles
from mys3d.consensus.store import RocksStore
from mys3d.errors import Unavailable
from mys3d.registry.transaction import Reader

_NOT_LINKED: Final = ("LOCK", "LOG", "rocksdict-config.json")


def store_in(registry: Path) -> Path:
    """The directory with the current rows. Raises Unavailable, OSError."""
    files = GenerationFiles(registry)
    name = files.current()
    return registry if name is None else files.directory(name)


@contextmanager
def linked_rows(store: Path) -> Iterator[Reader]:
    """Open a store through symbolic links: rocksdict 0.3.29 writes a file into it even when it is opened read-only."""
    with tempfile.TemporaryDirectory(prefix="mys3d-registry-") as links:
        for file in store.iterdir():
            if not file.name.startswith(_NOT_LINKED):
                Path(links, file.name).symlink_to(file)
        try:
            with closing(RocksStore(Path(links), is_read_only=True)) as opened:
                yield opened.reader()
        except Unavailable as error:
            raise Unavailable(str(error).replace(links, str(store))) from error
