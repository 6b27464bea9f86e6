"""The list of lost blobs follows the real disks of a node."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import trio

from mys3d.duties.duty import run_duties
from mys3d.duties.repair import copies
from tests.blobs.machine import Machine, data_of, take_offline, until
from tests.duties.repair.test_copies import MakeGrid, put


async def test_a_blob_is_no_longer_called_lost_once_its_disk_is_back(
    make_grid: MakeGrid, pieces: Any, finisher: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(copies, "backoff_seconds", lambda _: 3600.0)
    grid, machine = await make_grid(1), Machine(tmp_path)
    await put(grid, pieces, finisher, data_of(0))
    async with machine.started("ab", 1) as blobs, trio.open_nursery() as nursery:
        await machine.put(0)
        path = machine.path(*machine.holders(0))
        take_offline(blobs.disks, path, "for the test")
        await blobs.disks.release_failed()
        missing = copies.MissingCopies(replace(grid[0].ports, blobs=blobs, disks=blobs.disks))
        await nursery.start(run_duties, missing.duties)
        await until(missing.unfound)
        await blobs.disks.replace(path, path)
        await until(lambda: not missing.unfound() and not missing.blobs_missing)
        nursery.cancel_scope.cancel()
