"""The states of a directory on a local disk, and the table of their transitions.

Invariant: no event leads back to SERVING. A directory returns to service only by being opened and checked again.
Source: docs/develop/disk-states.md.
"""

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final


class State(Enum):
    SERVING = auto()
    INDEX_STUCK = auto()  # it is to be reopened, and nothing is broken
    INDEX_LOST = auto()  # it is to be reopened, which rebuilds its index
    FAILED = auto()  # it waits for an operator, or as a mirror for the next attempt to fill it
    RETRYING = auto()  # it is closed, and is opened again at the next attempt
    LATE = auto()  # its disk was missing at the start, and it is opened when that appears
    LATE_RETRYING = auto()  # both
    RELEASED = auto()  # it was given up on purpose


class Event(Enum):
    IO_ERROR = auto()  # a write, or a call that an operation depends on, has failed
    FAULT = auto()  # it was found to be gone, hung, unreadable or badly damaged
    INDEX_STUCK = auto()
    INDEX_LOST = auto()
    CLOSED = auto()  # before it was reported as faulty
    OPEN_FAILED = auto()
    OPEN_POSTPONED = auto()  # for lack of file descriptors, or until it has been closed
    REFUSED = auto()  # what is at its path must not be opened
    DISK_MISSING = auto()  # at the start
    RELEASED = auto()


_WHILE_OPEN: Final = {Event.IO_ERROR: State.FAILED}  # now the disk is at fault, and reopening does not help

# An event that a state does not list leaves it as it is.
TRANSITIONS: Final[Mapping[State, Mapping[Event, State]]] = {
    State.SERVING: {
        Event.IO_ERROR: State.FAILED,
        Event.FAULT: State.FAILED,
        Event.INDEX_STUCK: State.INDEX_STUCK,
        Event.INDEX_LOST: State.INDEX_LOST,
        Event.CLOSED: State.FAILED,
        Event.OPEN_FAILED: State.FAILED,
        Event.OPEN_POSTPONED: State.RETRYING,
        Event.REFUSED: State.FAILED,
        Event.DISK_MISSING: State.LATE,
        Event.RELEASED: State.RELEASED,
    },
    State.INDEX_STUCK: _WHILE_OPEN,
    State.INDEX_LOST: _WHILE_OPEN,
    State.FAILED: {Event.OPEN_POSTPONED: State.RETRYING, Event.DISK_MISSING: State.LATE},
    State.RETRYING: {Event.OPEN_FAILED: State.FAILED, Event.DISK_MISSING: State.LATE_RETRYING},
    State.LATE: {Event.OPEN_POSTPONED: State.LATE_RETRYING},
    State.LATE_RETRYING: {Event.OPEN_FAILED: State.LATE},
    State.RELEASED: {Event.REFUSED: State.FAILED},
}

AWAITED: Final = (State.LATE, State.LATE_RETRYING)
RETRIED: Final = (State.RETRYING, State.LATE_RETRYING)
_ATTEMPTS: Final = (Event.OPEN_FAILED, Event.OPEN_POSTPONED, Event.REFUSED)


def next_state(state: State, event: Event) -> State:
    return TRANSITIONS[state].get(event, state)


def replaces_cause(state: State, event: Event) -> bool:
    """The first fault explains the later ones. But each attempt to open a directory shows what is wrong now."""
    return state is State.SERVING or event in _ATTEMPTS


def counts_as_error(state: State, event: Event) -> bool:
    """Each lookup meets a broken index again, so that counts only once."""
    is_of_index = event in (Event.INDEX_STUCK, Event.INDEX_LOST)
    return event in (Event.IO_ERROR, Event.FAULT) or (is_of_index and state is State.SERVING)
