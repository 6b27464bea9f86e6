"""A cable that delays frames, between two TAP devices.        Floor: bench (a program). Called by: network.

`python cable.py SECONDS FD FD` copies frames from each descriptor to the other until its standard input closes.
It adds a latency of at least SECONDS to each frame, and keeps their order. It exists because many kernels are
built without netem. The devices hand over unsegmented TCP packets of up to 64 KiB, so a busy port costs little CPU.
"""

import os
import select
import sys
import time
from collections import deque
from contextlib import suppress
from typing import Final

_FRAME_BYTES_MAX: Final = 1 << 17  # 64 KiB of a segmentation offload, and its headers
_FRAMES_MAX: Final = 20_000  # in flight; further ones wait in the queue of the device, which drops what does not fit


def relay(seconds: float, one: int, other: int, lifeline: int) -> None:
    """Copy frames in both directions until `lifeline` is readable. The two descriptors must not block."""
    opposite = {one: other, other: one}
    in_flight: deque[tuple[float, int, bytes]] = deque()  # when it arrives, where, and the frame
    while True:
        timeout = max(0.0, in_flight[0][0] - time.monotonic()) if in_flight else None
        sources = [one, other] if len(in_flight) < _FRAMES_MAX else []
        ready, _, _ = select.select([lifeline, *sources], [], [], timeout)
        if lifeline in ready:
            return
        for source in ready:
            with suppress(BlockingIOError):
                frame = os.read(source, _FRAME_BYTES_MAX)
                in_flight.append((time.monotonic() + seconds, opposite[source], frame))
        while in_flight and in_flight[0][0] <= time.monotonic():
            _, destination, frame = in_flight.popleft()
            os.write(destination, frame)


if __name__ == "__main__":
    relay(float(sys.argv[1]), int(sys.argv[2]), int(sys.argv[3]), sys.stdin.fileno())
