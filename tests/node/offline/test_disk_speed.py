"""The measurement of one disk writes only where it may, and only as much as it may."""

import errno
import os
from pathlib import Path
from typing import Any

import pytest

from mys3d import limits
from mys3d.blobs import space
from mys3d.disks import devices
from mys3d.limits import GIB, MIB
from mys3d.node.offline.disk_speed import Measurement, Outcome, Target, measure, steps


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setattr(limits, "speed_syncs_max", 2)
    monkeypatch.setattr(limits, "speed_bytes_max", limits.speed_bytes_min)
    (tmp_path / "marker").touch()
    return tmp_path


def result(folder: Path, *markers: str) -> Measurement:
    return list(steps(Target(os.fsencode(folder), markers)))[-1]


def test_a_file_system_without_unnamed_files_keeps_no_name_either(folder: Path, monkeypatch: pytest.MonkeyPatch):
    open_file = os.open

    def refusing(path: Any, flags: int, *more: Any, **named: Any) -> int:
        if flags & os.O_TMPFILE == os.O_TMPFILE:
            raise OSError(errno.EOPNOTSUPP, os.strerror(errno.EOPNOTSUPP))
        return open_file(path, flags, *more, **named)

    monkeypatch.setattr(os, "open", refusing)
    assert (result(folder, "marker").outcome, os.listdir(folder)) == (Outcome.MEASURED, ["marker"])


def test_nothing_is_measured_without_the_files_of_the_node_or_below_a_missing_mount(
    folder: Path, monkeypatch: pytest.MonkeyPatch
):
    assert result(folder, "other").outcome is result(folder / "gone", "marker").outcome is Outcome.NOT_MOUNTED
    monkeypatch.setattr(devices, "missing_mount", lambda path: path)
    assert result(folder).outcome is Outcome.NOT_MOUNTED


def test_writing_ends_when_others_fill_the_disk(folder: Path, monkeypatch: pytest.MonkeyPatch):
    reserve_bytes = space.reserve_bytes(100 * GIB, is_shared=True)
    rooms = iter([GIB, GIB, GIB, MIB])
    monkeypatch.setattr(space, "measure", lambda _: space.Space(100 * GIB, reserve_bytes + next(rooms)))
    assert result(folder).bytes_count == 3 * MIB


def test_a_path_that_is_no_text_reaches_the_process_and_a_known_disk_is_not_measured_again(folder: Path):
    os.mkdir(path := os.fsencode(folder) + b"/\xff")
    os.mkdir(path + b"/inner")
    assert measure(Target(path, known_disks=(devices.disk_of(folder),))).outcome is Outcome.SAME_DISK
