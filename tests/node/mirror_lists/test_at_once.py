"""A disk that fails or hangs does not keep the others waiting."""

import errno
import threading

import pytest

from mys3d import limits
from mys3d.node.mirror_lists.at_once import at_once


def fail() -> None:
    raise OSError(errno.EIO, "broken")


@pytest.mark.parametrize("seconds", [None, 0.2])
def test_each_gets_its_result_its_error_or_a_timeout(monkeypatch, seconds) -> None:
    monkeypatch.setattr(limits, "mirror_files_seconds", 0.2)
    monkeypatch.setattr(limits, "mirror_wait_seconds", 0.01)
    hang = threading.Event()
    found = at_once([hang.wait, fail, lambda: 7], seconds)
    hang.set()
    assert (found[0].errno, found[1].errno, found[2]) == (errno.ETIMEDOUT, errno.EIO, 7)


def test_a_fault_of_our_own_is_raised() -> None:
    with pytest.raises(ZeroDivisionError):
        at_once([lambda: 1 / 0, lambda: 1])
