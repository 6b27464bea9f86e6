"""Blobs come into the directories of a stopped node."""

from collections.abc import Callable

from mys3d.config import NodeConfig
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of
from mys3d.node.identity import founding
from mys3d.node.offline import stopped
from mys3d.node.world import MachineClock, MachineEntropy


async def test_what_is_kept_is_there_when_the_node_opens_it(config_of: Callable[..., NodeConfig]) -> None:
    config = config_of()
    identity = founding.open_identity(config, MachineEntropy(), MachineClock())
    found = [(BlobRef(digest_of(data), len(data)), data) for data in (b"%d" % number for number in range(100))]
    async with stopped.store_of(config, identity) as blobs:
        await stopped.keep(blobs, found)
    async with stopped.store_of(config, identity) as blobs:
        assert all(blobs.holds(blob.digest) for blob, _ in found)
