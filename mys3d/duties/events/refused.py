"""Decides when to give up an event that a webhook keeps refusing.

Invariant: only a status that blames the message counts, and only while every attempt gets one. A webhook that refuses
all events is probably misconfigured, so its operator gets a day to repair it.
LIMIT: only the leader knows since when an event is refused. Another leader begins to count again.
"""

from collections.abc import Collection
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.duties.posting import Refused
from mys3d.errors import Unavailable

_ABOUT_THE_MESSAGE: Final = (400, 413, 422)  # Bad Request, Content Too Large, Unprocessable Content


class Attempt(NamedTuple):
    """One request to a webhook. Times are seconds of a monotonic clock."""

    began: float
    ended: float


class Refusals:
    """The refused events of one target, by their sequence numbers."""

    def __init__(self) -> None:
        self._since: dict[int, float] = {}  # when the first refusal arrived
        self._accepted: Attempt | None = None  # the last one

    def note_accepted(self, attempt: Attempt) -> None:
        self._accepted = attempt

    def is_final(self, sequence: int, error: Unavailable, attempt: Attempt) -> bool:
        """Note a failed attempt. True: the event is to be dropped.

        Only a request that lies wholly between two refusals shows that the webhook accepts others. One that overlaps a
        refusal may have reached the webhook before it broke, or after it was repaired.
        """
        if not isinstance(error, Refused) or error.status not in _ABOUT_THE_MESSAGE:
            self._since.pop(sequence, None)
            return False
        since, other = self._since.setdefault(sequence, attempt.ended), self._accepted
        accepts_others = other is not None and since < other.began and other.ended < attempt.began
        patience = limits.event_refusal_seconds if accepts_others else limits.event_refusal_seconds_max
        return attempt.began - since >= patience

    def keep_only(self, sequences: Collection[int]) -> None:
        self._since = {sequence: since for sequence, since in self._since.items() if sequence in sequences}
