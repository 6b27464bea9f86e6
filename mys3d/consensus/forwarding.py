"""The commands that a follower passes on to its leader.        Floor: driver (pure). Called by: raft.

Law: every command gets one answer. They leave in order, as fast as the leader answers. One counts as lost when a later
one was answered, when the leader has changed, or when no answer at all has come for a while: never because it is old,
for on a slow link each copy would delay the others further.
"""

import enum
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from itertools import takewhile
from typing import Final

from mys3d.consensus.anatomy import batch_bytes
from mys3d.consensus.window import Window

silence_seconds_max: Final = 1.0  # without any answer for so long, a frame or its answer was lost


class Answer(enum.IntEnum):
    """What became of a submitted command. APPENDED and LOST decide nothing; the others: certainly not in the log."""

    APPENDED = 0
    LOST = 1  # the leader it was sent to is gone, or has not answered
    QUEUE_FULL = 2
    NO_LEADER = 3
    NOT_LEADER = 4
    DENIED = 5
    CLOCK_SKEW = 6


_answers: Final = {int(each): each for each in Answer}
Callback = Callable[[Answer], None]


class Forwarding:
    """Commands that wait for room in the window, and those that wait for their answers."""

    def __init__(self, last_request: int) -> None:
        """`last_request`: random, so that an answer to an earlier process matches nothing."""
        self.held_bytes = 0
        self._last_request = last_request
        self._held: Final = deque[tuple[bytes, Callback]]()
        self._awaiting: dict[int, Callback] = {}  # in the order of their numbers
        self._window = Window()

    def __len__(self) -> int:
        return len(self._held) + len(self._awaiting)

    def add(self, command: bytes, callback: Callback) -> None:
        self._held.append((command, callback))
        self.held_bytes += len(command)

    def frames(self, now: float, disk_seconds: float) -> Iterator[tuple[tuple[int, bytes], ...]]:
        """Yield the commands of each frame that may be sent now, with their request numbers."""
        if self._window.silence_seconds(now) > silence_seconds_max + disk_seconds:
            self.give_up()
        while self._held and not self._window.is_full():
            commands, size, most = list[tuple[int, bytes]](), 0, self._window.frame_bytes(batch_bytes)
            while self._held and size < most:
                command, callback = self._held.popleft()
                self._last_request += 1
                self._awaiting[self._last_request] = callback
                commands.append((self._last_request, command))
                size += len(command)
            self.held_bytes -= size
            self._window.sent(self._last_request, size, now)
            yield tuple(commands)

    def answered(self, answers: Sequence[tuple[int, int]], now: float, disk_seconds: float) -> None:
        last = 0
        for request, error in answers:
            callback = self._awaiting.pop(request, None)
            if callback is not None:
                last = max(last, request)
                callback(_answers.get(error, Answer.LOST))
        for request in list(takewhile(last.__gt__, self._awaiting)):
            self._awaiting.pop(request)(Answer.LOST)
        self._window.answered(last, now, disk_seconds)

    def give_up(self) -> None:
        """Expect no more answers. What was not sent is certainly not in the log."""
        awaiting, held = self._awaiting, list(self._held)
        self._awaiting, self._window, self.held_bytes = {}, Window(), 0
        self._held.clear()
        for callback in awaiting.values():
            callback(Answer.LOST)
        for _, callback in held:
            callback(Answer.NOT_LEADER)
