"""The relay that delays frames."""

import socket
import threading
import time
from contextlib import ExitStack

from mys3d.bench.cable import relay


def test_frames_arrive_whole_in_order_and_not_early_in_both_directions() -> None:
    with ExitStack() as stack:
        pairs = [socket.socketpair(type=socket.SOCK_SEQPACKET) for _ in range(3)]
        (left, one), (right, other), (owner, lifeline) = ([stack.enter_context(end) for end in pair] for pair in pairs)
        thread = threading.Thread(target=relay, args=(0.02, one.fileno(), other.fileno(), lifeline.fileno()))
        thread.start()
        stack.callback(thread.join)
        stack.callback(owner.close)
        frames = [b"first", b"x" * 65_000, b"last"]
        for sender, receiver in ((left, right), (right, left)):
            receiver.settimeout(30)
            sent_at = time.monotonic()
            for frame in frames:
                sender.send(frame)
            assert [receiver.recv(1 << 17) for _ in frames] == frames
            assert time.monotonic() - sent_at >= 0.02
