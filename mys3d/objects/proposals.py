"""Proposes independent commands concurrently, so that they share syncs of the log.        Floor: objects."""

from collections.abc import Sequence

import trio

from mys3d.errors import OutcomeUnknown, Rejected, Unavailable
from mys3d.ports import ObjectPorts
from mys3d.registry.commands import Command
from mys3d.registry.outcomes import Outcome


async def propose_all(ports: ObjectPorts, commands: Sequence[Command], concurrency: int) -> list[Outcome]:
    """Return the outcomes in the order of the commands. Raises Unavailable, OutcomeUnknown, and then starts no more."""
    outcomes: dict[int, Outcome] = {}
    failures: list[Unavailable | OutcomeUnknown] = []
    pending = enumerate(commands)

    async def propose() -> None:
        for position, command in pending:
            if failures:
                return
            try:
                outcomes[position] = await ports.registry.propose(command)
            except Rejected as refusal:
                outcomes[position] = refusal
            except (Unavailable, OutcomeUnknown) as error:
                failures.append(error)

    async with trio.open_nursery() as nursery:
        for _ in range(min(len(commands), concurrency)):
            nursery.start_soon(propose)
    if failures:
        raise failures[0]
    return [outcomes[position] for position in range(len(commands))]
