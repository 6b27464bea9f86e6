"""Brings objects back from the trash, as new writes of the same bodies.        Floor: objects. Called by: admin."""

from collections.abc import Sequence

from mys3d import limits
from mys3d.errors import Rejected, message_of
from mys3d.messages import Message
from mys3d.objects.proposals import propose_all
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import UndoObject
from mys3d.registry.transaction import Reader
from mys3d.registry.trash import Item


def undo_of(reader: Reader, item: Item) -> UndoObject:
    """The command that puts a version in the place of what `reader` shows."""
    visible = queries.live(reader, item.bucket, item.key)
    return UndoObject(item, None if visible is None else visible.id)


async def undo_all(ports: Ports, commands: Sequence[UndoObject]) -> dict[Item, Message]:
    """Returns why some were refused. Raises Unavailable, OutcomeUnknown."""
    outcomes = await propose_all(ports, commands, limits.undos_together_max)
    return {
        command.item: _refusal(command.item, outcome)
        for command, outcome in zip(commands, outcomes, strict=True)
        if isinstance(outcome, Rejected)
    }


def _refusal(item: Item, error: Rejected) -> Message:
    if error.detail:
        return message_of(error).received_as(error.detail)
    return Message("trash.not-undone", key=item.key, cause=message_of(error).received_as(str(error.reason)))
