"""Progress is what the other machine has acknowledged."""

import math
import socket
import sys
from contextlib import suppress

import pytest

from mys3d import limits
from mys3d.peers.flow import Brake, Flow


@pytest.fixture
def ends():
    with socket.create_server(("127.0.0.1", 0)) as listener, socket.create_connection(listener.getsockname()) as near:
        near.setblocking(False)
        with listener.accept()[0] as far:
            yield near, far


@pytest.mark.skipif(sys.platform != "linux", reason="other kernels do not tell")
async def test_bytes_that_only_the_kernel_has_taken_are_no_progress(ends, room):
    near, far = ends
    flow = Flow(near)
    with suppress(BlockingIOError):
        while True:
            flow.sent_bytes += near.send(bytes(limits.MIB))
    assert flow.sample(0.0).unacknowledged_bytes > 0
    await room.until(lambda: not flow.sample(0.0).is_sending)
    assert len(far.recv(flow.sent_bytes, socket.MSG_DONTWAIT)) > 0
    await room.until(lambda: flow.sample(0.0).is_sending)


def test_a_few_acknowledgements_do_not_count_as_receiving(ends):
    flow = Flow(ends[0])
    flow.received_bytes += limits.peer_progress_bytes_min - 1
    assert not flow.sample(0.0).is_receiving
    flow.received_bytes += limits.peer_progress_bytes_min
    assert [flow.sample(0.0).is_receiving for _ in range(2)] == [True, False]


def test_sent_bytes_are_recent_for_two_samples(ends):
    flow = Flow(ends[0])
    flow.sent_bytes += 7
    flow.sample(0.0)
    assert flow.recent_bytes == 7
    flow.sample(0.0)
    assert flow.recent_bytes == 0


def test_a_closed_socket_can_be_sampled(ends):
    ends[0].close()
    assert Flow(ends[0]).sample(0.0) == (False, False, 0)


@pytest.mark.skipif(sys.platform != "linux", reason="other kernels do not tell")
def test_the_kernel_slows_a_connection_whose_path_has_a_long_queue_and_no_other(ends, monkeypatch):
    near, _ = ends
    flow = Flow(near)
    with suppress(BlockingIOError):
        while True:
            flow.sent_bytes += near.send(bytes(limits.MIB))

    def rate_after(*moments):
        for now in moments:
            flow.sample(now)
        return near.getsockopt(socket.SOL_SOCKET, 47)

    monkeypatch.setattr(limits, "peer_queue_seconds_max", 60.0)
    assert rate_after(0.0, 0.5) == -1
    monkeypatch.setattr(limits, "peer_queue_seconds_max", -1.0)
    assert rate_after(1.0) >= limits.peer_braked_bytes_per_second_min
    assert rate_after(1.5 + limits.peer_brake_seconds) == -1


def test_the_brake_keeps_the_queue_short_and_the_link_busy():
    brake, link, queued, delays, carried = Brake(), 625_000, 2 * 625_000, [], 0.0
    for step in range(240):
        offered = min(brake.bytes_per_second, 1.2 * link) / 2
        delivered = min(queued + offered, link / 2)
        queued += offered - delivered
        carried += delivered
        delays.append(queued / link)
        brake.adjust(step / 2, delays[-1], 2 * delivered)
    assert max(delays[20:]) < 2 * limits.peer_queue_seconds_max
    assert carried > 0.95 * 120 * link


def test_the_brake_is_released_when_others_fill_the_queue():
    brake, rates = Brake(), []
    for second in range(40):
        brake.adjust(second, 1.0, min(brake.bytes_per_second, 625_000))
        rates.append(brake.bytes_per_second)
    assert min(rates) == limits.peer_braked_bytes_per_second_min
    assert set(rates[int(limits.peer_brake_seconds) + 1 :]) == {math.inf}
