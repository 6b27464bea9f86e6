"""Proposes independent commands concurrently, so that they share syncs of the log.        Floor: objects."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Final

import trio

from mys3d.errors import OutcomeUnknown, Rejected, S3Error, Unavailable
from mys3d.model.cluster_time import Reading
from mys3d.model.names import OperationId
from mys3d.ports import ObjectPorts
from mys3d.registry import entries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.commands import CancelOperation, Command
from mys3d.registry.outcomes import Outcome

WRITE_ERRORS: Final = (S3Error, Rejected, Unavailable, OutcomeUnknown, RowDamaged)


async def propose_all(ports: ObjectPorts, commands: Sequence[Command], concurrency: int) -> list[Outcome]:
    """Return the outcomes in the order of the commands. Raises Unavailable, OutcomeUnknown, and then starts no more."""
    outcomes: dict[int, Outcome] = {}

    async def propose(position: int) -> None:
        try:
            outcomes[position] = await ports.registry.propose(commands[position])
        except Rejected as refusal:
            outcomes[position] = refusal

    await run_all([partial(propose, position) for position in range(len(commands))], concurrency)
    return [outcomes[position] for position in range(len(commands))]


async def run_all(writes: Sequence[Callable[[], Awaitable[None]]], concurrency: int) -> None:
    """After the first error no other write begins, and it is raised when those that have begun have ended."""
    failures: list[Exception] = []
    pending = iter(writes)

    async def run() -> None:
        for write in pending:
            if failures:
                return
            try:
                await write()
            except WRITE_ERRORS as error:
                failures.append(error)

    async with trio.open_nursery() as nursery:
        for _ in range(min(len(writes), concurrency)):
            nursery.start_soon(run)
    if failures:
        raise failures[0]


async def commit_time(ports: ObjectPorts) -> Reading:
    """Bring the registry's clock up to date with an entry that does nothing else, and return its time.

    Raises Unavailable, OutcomeUnknown.
    """
    await ports.registry.propose(CancelOperation(OperationId(ports.entropy.token(entries.OPERATION_BYTES))))
    return entries.clock(ports.registry.view()).reading
