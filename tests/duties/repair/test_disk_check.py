"""Each disk is read once in each maintenance window."""

import errno
import os
from dataclasses import replace

import trio

from mys3d.duties.duty import run_duties
from mys3d.duties.repair.disk_check import DiskCheck
from mys3d.ports.disks import NoDisks
from tests.blobs.machine import Machine
from tests.duties.window import DAY, HOUR, set_window


class CountedDisks(NoDisks):
    checks_count = 0

    async def check(self) -> None:
        self.checks_count += 1


async def test_the_disks_are_read_whenever_the_window_opens_and_never_without_one(make_grid, nursery, autojump_clock):
    ports = replace((await make_grid(1))[0].ports, disks=CountedDisks())
    await nursery.start(run_duties, [DiskCheck(ports).duty])
    await trio.sleep(DAY)
    await set_window(ports, HOUR)
    counts = []
    for seconds in (HOUR - 61, 61, DAY - 61, 61):
        await trio.sleep(seconds)
        counts.append(ports.disks.checks_count)
    assert counts == [0, 1, 1, 2]


async def test_a_disk_that_cannot_be_read_goes_offline(tmp_path, monkeypatch):
    machine, pread = Machine(tmp_path), os.pread
    async with machine.started("ab") as blobs:
        broken = blobs.directories[0]

        def read(fd: int, *rest: int) -> bytes:
            if fd == broken.storage.identity.lock_fd:
                raise OSError(errno.EIO, os.strerror(errno.EIO))
            return pread(fd, *rest)

        monkeypatch.setattr(os, "pread", read)
        await broken.probe(False)
        assert broken.offline is None, "an idle node does not notice"
        await blobs.disks.check()
        assert [directory.offline is None for directory in blobs.directories] == [False, True]
