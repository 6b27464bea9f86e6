"""Starts and housekeeping are no writes that a rejoin could lose."""

import shutil
from collections.abc import Callable

import trio

from mys3d.config import NodeConfig
from mys3d.model.timeline import parting
from mys3d.node.offline import recovering
from mys3d.node.offline.last_write import last_write
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from tests.node.offline.test_recovering import s3_of
from tests.node.test_running import started


async def test_only_a_write_moves_the_position(config_of: Callable[..., NodeConfig]) -> None:
    config = config_of(bucket="kept")

    async def position_after(work: Callable[[], object]) -> tuple[int, int]:
        async with trio.open_nursery() as nursery:
            life = await started(nursery, config)
            await trio.to_thread.run_sync(work)
            await life.stop()
        return last_write(config, identities.load(config.data))[0]

    first = await position_after(lambda: None)
    recovering.recover(config, MachineClock(), MachineEntropy())
    shared = parting((), last_write(config, identities.load(config.data))[1])
    assert shared is not None
    assert first <= await position_after(lambda: None) <= shared
    written = await position_after(lambda: s3_of(config).put_object(Bucket="kept", Key="k", Body=b"1"))
    assert shared < written == await position_after(lambda: None)
    shutil.rmtree(config.data / "journal")
    assert last_write(config, identities.load(config.data))[0] > written, "without a journal every entry counts"
