"""A reader of many bytes is woken once, and never misses a few."""

import os
import socket
import sys
from collections.abc import Iterator

import pytest
import trio
import trio.testing

from mys3d import limits
from mys3d.runtime.watermark import supports_watermark, wait_readable
from tests.runtime.connections import arrived, tcp_pair

MANY = 4 * limits.watermark_bytes_min
needs_watermark = pytest.mark.skipif(
    not supports_watermark(sys.platform, os.uname().release), reason="needs Linux 4.18 or newer"
)


@pytest.fixture
def pair() -> Iterator[tuple[socket.socket, socket.socket]]:
    ours, theirs = tcp_pair()
    with ours, theirs:
        yield ours, theirs


async def waiting(nursery: trio.Nursery, sock: socket.socket, expected_bytes: int) -> trio.Event:
    woken = trio.Event()

    async def wait() -> None:
        await wait_readable(sock, expected_bytes)
        woken.set()

    nursery.start_soon(wait)
    await trio.testing.wait_all_tasks_blocked()
    return woken


def watermark(sock: socket.socket) -> int:
    return sock.getsockopt(socket.SOL_SOCKET, socket.SO_RCVLOWAT)


@needs_watermark
async def test_a_reader_sleeps_until_all_expected_bytes_have_arrived(pair, nursery, mock_clock) -> None:
    ours, theirs = pair
    woken = await waiting(nursery, ours, MANY)
    theirs.sendall(bytes(MANY - 1))
    await arrived(ours, MANY - 1)
    assert not woken.is_set()
    theirs.sendall(b"x")
    await woken.wait()
    assert watermark(ours) == 1


@needs_watermark
async def test_a_reader_of_more_than_a_receive_buffer_is_woken_by_a_part(pair, nursery, mock_clock) -> None:
    ours, theirs = pair
    woken = await waiting(nursery, ours, 5 << 30)
    assert watermark(ours) == limits.watermark_bytes_max
    await trio.to_thread.run_sync(theirs.sendall, bytes(limits.watermark_bytes_max))
    await woken.wait()


@pytest.mark.parametrize("arrives_in_time", [True, False])
async def test_one_byte_of_a_slow_sender_is_reported_after_a_moment(pair, nursery, mock_clock, arrives_in_time) -> None:
    ours, theirs = pair
    woken = await waiting(nursery, ours, MANY)
    if arrives_in_time:
        theirs.sendall(b"x")
    mock_clock.jump(limits.watermark_seconds)
    if not arrives_in_time:
        await trio.testing.wait_all_tasks_blocked()
        assert not woken.is_set()
        theirs.sendall(b"x")
    await woken.wait()
    assert ours.recv(MANY) == b"x"


async def test_the_end_of_the_connection_is_reported_at_once(pair, nursery, mock_clock) -> None:
    ours, theirs = pair
    woken = await waiting(nursery, ours, MANY)
    theirs.sendall(b"few")
    theirs.close()
    await woken.wait()
    assert ours.recv(MANY) == b"few"


async def test_a_reader_of_few_bytes_is_woken_by_the_first(pair, nursery, mock_clock) -> None:
    ours, theirs = pair
    woken = await waiting(nursery, ours, limits.watermark_bytes_min - 1)
    theirs.sendall(b"x")
    await woken.wait()


async def test_a_cancelled_wait_delays_no_later_read(pair, mock_clock) -> None:
    ours, _ = pair
    async with trio.open_nursery() as nursery:
        await waiting(nursery, ours, MANY)
        nursery.cancel_scope.cancel()
    assert watermark(ours) == 1


@pytest.mark.parametrize("is_overdue", [False, True])
async def test_closing_the_socket_ends_the_wait(pair, mock_clock, is_overdue) -> None:
    ours, _ = pair

    async def wait() -> None:
        with pytest.raises(trio.ClosedResourceError):
            await wait_readable(ours, MANY)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(wait)
        await trio.testing.wait_all_tasks_blocked()
        if is_overdue:
            mock_clock.jump(limits.watermark_seconds)
            await trio.lowlevel.checkpoint()  # the order of the two tasks in this turn is random, and both must work
        trio.lowlevel.notify_closing(ours)
        ours.close()


@pytest.mark.parametrize(
    ("platform", "release", "is_supported"),
    [
        ("linux", "6.1.0-18-amd64", True),
        ("linux", "4.18.0-553.el8_10.x86_64", True),
        ("linux", "4.4.302+", False),
        ("linux", "custom", False),
        ("darwin", "23.1.0", False),
    ],
)
def test_only_kernels_that_enlarge_the_receive_buffer_get_a_watermark(platform, release, is_supported) -> None:
    assert supports_watermark(platform, release) == is_supported
