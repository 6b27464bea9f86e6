"""The temporary file beside the registry."""

import os
import threading

import pytest

from mys3d import limits
from mys3d.consensus.scratch import ScratchFile
from mys3d.errors import Unavailable


def test_it_returns_what_was_appended_and_has_no_name(tmp_path):
    file = ScratchFile(tmp_path, lambda _: 2**40)
    file.append(b"one")
    file.append(b"two")
    assert file.read(2, 5) == b"etw" and not list(tmp_path.iterdir())
    file.close()


def test_it_takes_only_a_share_of_the_free_space(tmp_path):
    free = [limits.snapshot_reserve_bytes + 100 * limits.spill_free_divisor]
    file = ScratchFile(tmp_path, lambda _: free[0])
    for _ in range(10):
        file.append(bytes(10))
        free[0] -= 10
    with pytest.raises(Unavailable, match="bytes left"):
        file.append(b"x")
    file.close()


def test_an_error_of_the_disk_is_unavailable(tmp_path):
    with pytest.raises(Unavailable, match="cannot be used"):
        ScratchFile(tmp_path / "unmounted", lambda _: 2**40)


def test_it_is_closed_only_after_a_write_that_hangs_and_then_takes_no_more(tmp_path, monkeypatch):
    file, hangs, released, write = (
        ScratchFile(tmp_path, lambda _: 2**40),
        threading.Event(),
        threading.Event(),
        os.pwrite,
    )

    def slowly(fd, data, offset):
        hangs.set()
        released.wait()
        return write(fd, data[:1], offset)

    monkeypatch.setattr(os, "pwrite", slowly)
    writer, closer = threading.Thread(target=file.append, args=(b"entries",)), threading.Thread(target=file.close)
    writer.start()
    hangs.wait()
    closer.start()
    closer.join(0.1)
    has_waited = closer.is_alive()
    released.set()
    writer.join()
    closer.join()
    assert has_waited
    with pytest.raises(Unavailable, match="cannot be used"):
        file.append(b"late")
