"""Passes the changes that this node applies on to clients that listen.        Floor: objects. Called by: operations.

Law: nothing is stored or proposed for a listener. It gets every change in the order of the log, or it is ended: when it
falls too far behind, when a snapshot skips entries, and when the node stops.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Final

import trio

from mys3d import limits
from mys3d.model.changes import Happened
from mys3d.model.events import Selection
from mys3d.model.names import BucketId
from mys3d.ports import AppliedEntry, Registry
from mys3d.runtime.meters import Counter, Gauge

LISTENING: Final = Gauge("mys3d_events_listeners", "Clients that listen for events at this node.")
OVERRUN: Final = Counter("mys3d_events_overrun_listeners_total", "Listeners that were ended for reading too slowly.")


@dataclass(slots=True, eq=False)
class Listener:
    """What one client wants, and has not read yet."""

    account: str
    bucket: BucketId | None  # None: all
    selection: Selection
    waiting: deque[Happened] = field(default_factory=deque)
    woken: trio.Event = field(default_factory=trio.Event)
    is_ended: bool = False

    def offer(self, change: Happened) -> None:
        if self.is_ended or not self.selection.has(change.what, change.key):
            return
        if len(self.waiting) < limits.listener_changes_max:
            self.waiting.append(change)
        else:
            OVERRUN.add(1)
            self.is_ended = True
        self.woken.set()


class Listeners:
    """All of one node."""

    def __init__(self) -> None:
        self._by_bucket: Final[dict[BucketId | None, list[Listener]]] = {}
        self._is_closed = False

    def has_room(self, account: str) -> bool:
        """One account may take half of the places."""
        accounts = [each.account for each in self._all()]
        return len(accounts) < limits.listeners_max and 2 * accounts.count(account) < limits.listeners_max

    def follow(self, registry: Registry) -> None:
        registry.subscribe(self._on_applied)
        registry.on_replaced(self._end_all)

    @contextmanager
    def feeding(self, listener: Listener) -> Iterator[None]:
        listener.is_ended = self._is_closed
        others = self._by_bucket.setdefault(listener.bucket, [])
        others.append(listener)
        LISTENING.set(len(self._all()))
        try:
            yield
        finally:
            others.remove(listener)
            if not others:
                del self._by_bucket[listener.bucket]
            LISTENING.set(len(self._all()))

    def close(self) -> None:
        """The node stops, and waits for all responses to end."""
        self._is_closed = True
        self._end_all()

    def _all(self) -> list[Listener]:
        return [each for listeners in self._by_bucket.values() for each in listeners]

    def _end_all(self) -> None:
        for listener in self._all():
            listener.is_ended = True
            listener.woken.set()

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        for entry in entries if self._by_bucket else ():
            for change in entry.effects.changes:
                for listener in (*self._by_bucket.get(change.bucket, ()), *self._by_bucket.get(None, ())):
                    listener.offer(change)
