"""Builders for the tests of the order in which hard disks are read."""

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import patch

from mys3d.blobs import verify
from mys3d.blobs.reader import Reader
from mys3d.model.body import BlobRef
from tests.blobs.machine import Machine, data_of, name_of


def hard_disks(root: Path) -> Machine:
    machine = Machine(root)
    machine.disk_class = "hdd"
    return machine


def blob_of(number: int) -> BlobRef:
    return BlobRef(name_of(number), len(data_of(number)))


@contextmanager
def noting_reads() -> Iterator[dict[str, list[tuple[int, int]]]]:
    """The volume and the offset of each record that is read and verified, by the name of its disk."""
    reads, real = dict[str, list[tuple[int, int]]](), Reader._read

    def note(reader, volume, key, place, *words):
        if (found := real(reader, volume, key, place, *words)) is not None:
            reads.setdefault(volume.path.parts[-3], []).append((place.volume, place.offset))
        return found

    def note_scrubbed(volume, header, real=verify.has_its_data):
        reads.setdefault(volume.path.parts[-3], []).append((volume.header.number, header.offset))
        return real(volume, header)

    with patch.object(Reader, "_read", note), patch.object(verify, "has_its_data", note_scrubbed):
        yield reads


@contextmanager
def noting_read_ahead() -> Iterator[dict[str, list[list[tuple[int, int, int]]]]]:
    """The spans of each request to read ahead, by the name of its disk."""
    requests, real = dict[str, list[list[tuple[int, int, int]]]](), Reader.read_ahead

    def note(reader, spans):
        requests.setdefault(reader._storage.folder.parent.name, []).append(spans)
        real(reader, spans)

    with patch.object(Reader, "read_ahead", note), patch.object(Reader, "prefetches", True):
        yield requests
