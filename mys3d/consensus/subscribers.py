"""The listeners of applied entries on one node.        Floor: driver. Called by: applier, memory.

Law: listeners are called in the order in which they subscribed. One that names kinds of commands is not called for a
batch without any of them: most duties wait for rare commands, and every write passes through here.
"""

from collections.abc import Callable, Iterable, Sequence
from typing import Final

from mys3d.ports import AppliedEntry
from mys3d.registry.commands import Command
from mys3d.registry.declared import ApplyDeclared

Listener = Callable[[Sequence[AppliedEntry]], None]


class Subscribers:
    """Calls listeners after each applied batch."""

    def __init__(self) -> None:
        self._all: Final[list[tuple[Listener, frozenset[type[Command]] | None]]] = []

    def add(self, listener: Listener, kinds: Iterable[type[Command]] | None = None) -> None:
        """`kinds` None: the listener is called for every batch."""
        self._all.append((listener, None if kinds is None else frozenset(kinds)))

    def notify(self, entries: Sequence[AppliedEntry]) -> None:
        if not entries:
            return
        applied: set[type[object]] = {type(entry.command) for entry in entries}
        if ApplyDeclared in applied:  # it counts as the commands that it carries
            applied |= {
                type(change)
                for entry in entries
                if isinstance(entry.command, ApplyDeclared)
                for change in entry.command.changes
            }
        for listener, kinds in self._all:
            if kinds is None or not kinds.isdisjoint(applied):
                listener(entries)
