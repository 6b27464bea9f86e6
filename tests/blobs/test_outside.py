"""Reading volumes beside their owner."""

from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.blobs.outside import OutsideReader


async def test_only_the_verified_bytes_of_the_named_blob_are_returned(
    open_store: Any, blob: Any, nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch
) -> None:
    (digest, data), (other, _) = blob(1, 200_000), blob(2, 200_000)
    async with open_store() as blobs:
        await blobs.put(digest, [data], 1)
        location, volume = blobs.locations.locate(digest), next(blobs.directories[0].folder.glob("*.volume"))
        assert blobs.locations.locate(other) is None
    reader = OutsideReader()
    assert await reader.read(digest, location, 70_000, 999_999) == data[70_000:]
    assert await reader.read(other, location, 0, 10) is None
    volume.write_bytes(volume.read_bytes().replace(data[-16:], bytes(16)))
    assert await reader.read(digest, location, 70_000, 200_000) is None

    volume.unlink()
    monkeypatch.setattr(limits, "gateway_volume_seconds", 0.001)
    assert await reader.read(digest, location, 0, 10) == data[:10]
    nursery.start_soon(reader.run)
    with trio.fail_after(30):
        while await reader.read(digest, location, 0, 10) is not None:  # until the removed file is closed
            await trio.lowlevel.checkpoint()
