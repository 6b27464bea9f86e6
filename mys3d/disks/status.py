"""Keeps the state of directories. Their users report events, and `states` decides what follows.

Invariant: a directory has a cause exactly if it is out of service, and its listeners hear of that once.
"""

import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final

from mys3d.disks.states import Event, State, counts_as_error, next_state, replaces_cause
from mys3d.messages import Message


class Status:
    """The state of one directory, from the time when it is opened. Any thread may use it."""

    def __init__(self) -> None:
        self.state = State.SERVING
        self.cause: Message | None = None  # None: it is in service
        self.errors_count = 0
        self._listeners: Final[list[Callable[[Event], None]]] = []
        self._lock: Final = threading.Lock()

    def subscribe(self, listener: Callable[[Event], None]) -> None:
        """Call `listener` with the event that takes the directory out of service, in the reporting thread."""
        self._listeners.append(listener)

    def report(self, event: Event, cause: Message) -> bool:
        """Apply an event. True: it has taken the directory out of service."""
        with self._lock:
            before = self.state
            self.errors_count += counts_as_error(before, event)
            self.state = next_state(before, event)
            if replaces_cause(before, event):
                self.cause = cause  # last, so that a reader without the lock finds the state that belongs to it
        for listener in self._listeners if before is State.SERVING else ():
            listener(event)
        return before is State.SERVING


class Outages:
    """The directories that are out of service and not open, by their paths.

    One thread at a time may change it, while any other reads.
    """

    def __init__(self) -> None:
        self._statuses: dict[Path, Status] = {}  # replaced as a whole

    def report(self, path: Path, event: Event, cause: Message) -> bool:
        """As `Status.report`."""
        status = self._statuses.get(path) or Status()
        is_new = status.report(event, cause)
        self._statuses = self._statuses | {path: status}
        return is_new

    def forget(self, path: Path) -> None:
        """End an outage, because the directory is open again, may be tried again, or is no longer the node's."""
        self._statuses = {other: status for other, status in self._statuses.items() if other != path}

    def causes(self) -> dict[Path, Message]:
        return {path: status.cause for path, status in self._statuses.items() if status.cause is not None}

    def in_state(self, *states: State) -> list[Path]:
        return [path for path, status in self._statuses.items() if status.state in states]

    def __iter__(self) -> Iterator[Path]:
        return iter(self._statuses)

    def __len__(self) -> int:
        return len(self._statuses)
