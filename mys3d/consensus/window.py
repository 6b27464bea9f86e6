"""How much may be on its way to one node.        Floor: driver (pure). Called by: append, forwarding.

Heartbeats, votes and read rounds share their connection with entries, and fail when they wait behind them for a second.
Law: the window grows only while it is used and answers come about as fast as they ever did, and shrinks when they come
later. So a fast link is filled however long it is, and the queue before a slow one stays short.
Source: Brakmo & Peterson 1995, TCP Vegas: the delay above the lowest one measures the queue.
"""

import math
from collections import deque
from typing import NamedTuple

from mys3d import limits


class _Frame(NamedTuple):
    last: int  # the highest number in it: of an entry, or of a request
    bytes_count: int
    sent_at: float
    is_limited: bool  # half the window was in use with it


class Window:
    """The frames that one node has not answered, and how many bytes of them there may be."""

    def __init__(self) -> None:
        self.size = limits.raft_window_bytes_min
        self._flight = deque[_Frame]()
        self._bytes_count = 0
        self._delay_min = math.inf
        self._answered_at = -math.inf

    def is_full(self) -> bool:
        return self._bytes_count >= self.size or len(self._flight) >= limits.raft_window_frames_max

    def frame_bytes(self, most: int) -> int:
        """What the next frame may hold before its last command: a node hears nothing while a frame arrives."""
        return min(most, self.size // 4)

    def silence_seconds(self, now: float) -> float:
        """For how long an answer has been awaited without any."""
        return now - max(self._flight[0].sent_at, self._answered_at) if self._flight else 0.0

    def sent(self, last: int, bytes_count: int, now: float) -> None:
        self._bytes_count += bytes_count
        self._flight.append(_Frame(last, bytes_count, now, 2 * self._bytes_count >= self.size))

    def answered(self, last: int, now: float, disk_seconds: float) -> None:
        """Everything up to `last` has arrived. `disk_seconds`: how much of a delay may be due to syncs."""
        while self._flight and self._flight[0].last <= last:
            frame = self._flight.popleft()
            self._bytes_count -= frame.bytes_count
            self._answered_at, delay = now, now - frame.sent_at
            self._delay_min = min(self._delay_min, delay)
            if delay > self._delay_min + limits.raft_queue_seconds + disk_seconds:
                self.size = max(limits.raft_window_bytes_min, self.size - frame.bytes_count // 2)
            elif frame.is_limited:
                self.size = min(limits.raft_window_bytes_max, self.size + frame.bytes_count)
