"""Sectors of a file that cannot be read."""

import errno
import os
from pathlib import Path

import pytest

SECTOR = 4096


def spoil(monkeypatch: pytest.MonkeyPatch, path: Path, offset: int, count: int = 1, number: int = errno.EIO) -> None:
    """Every read fails that touches the sector with `offset`, or one of the `count - 1` after it."""
    first, target, pread, preadv = offset - offset % SECTOR, path.stat(), os.pread, os.preadv

    def check(fd: int, start: int, length: int) -> None:
        if start < first + count * SECTOR and first < start + length and os.path.samestat(os.fstat(fd), target):
            raise OSError(number, os.strerror(number))

    def checked_pread(fd: int, length: int, start: int) -> bytes:
        check(fd, start, length)
        return pread(fd, length, start)

    def checked_preadv(fd: int, buffers: list[memoryview], start: int, *flags: int) -> int:
        check(fd, start, sum(map(len, buffers)))
        return preadv(fd, buffers, start, *flags)

    monkeypatch.setattr(os, "pread", checked_pread)
    monkeypatch.setattr(os, "preadv", checked_preadv)
