"""Calls between two ends of a socket."""

import socket
from typing import Any

import pytest
import trio
import trio.testing

from mys3d import limits
from mys3d.auth.data_keys import NoSuchKey
from mys3d.errors import Damaged, OutcomeUnknown, Reason, Rejected, Unavailable, record_of
from mys3d.messages import Message
from mys3d.node.gateways.line import Answer, Broken, Bulk, Gone, Line

ERRORS = [
    Rejected(Reason.LOCKED, "x"),
    OutcomeUnknown(b"id"),
    Damaged(b"d", "n", "x"),
    Unavailable("x"),
    NoSuchKey("x"),
    Unavailable(Message("consensus.clock-skew", most=5)),
    Rejected(Reason.TOO_MANY, Message("registry.too-many-targets", most=5)),
]


class Far:
    line: "Line[Far]"
    ended_by: type[BaseException]

    async def echo(self, data: Bulk) -> Bulk:
        return data

    async def fail(self, number: int) -> None:
        raise ERRORS[number]

    async def write(self, end: socket.socket, data: bytes) -> None:
        with end:
            end.send(data)

    async def hang(self) -> None:
        await trio.sleep_forever()

    async def call_back(self) -> None:
        try:
            await self.line.call(Far.hang)
        except BaseException as error:
            self.ended_by = type(error)
            raise

    def double(self, number: int) -> int:
        return 2 * number


async def until_broken(line: Line[Any], side: Far | None = None) -> None:
    try:
        await line.run(side or Far())
    except* (Broken, ConnectionError):
        pass


@pytest.fixture
async def line(nursery: trio.Nursery) -> Line[Far]:
    near, far = map(Line[Far], socket.socketpair())
    nursery.start_soon(until_broken, near)
    nursery.start_soon(until_broken, far)
    return near


async def test_received_bytes_stay_while_more_pass_than_shared_memory_holds(line: Line[Far]) -> None:
    sent = [bytes([number]) * size for number, size in enumerate([3, 70_000] + [limits.blob_bytes_max] * 5)]
    kept = [await line.call(Far.echo, Bulk([data[:1], data[1:]])) for data in sent]
    assert [bytes(each.data) for each in kept] == sent


@pytest.mark.parametrize("error", ERRORS)
async def test_an_error_keeps_its_kind_and_text(line: Line[Far], error: Exception) -> None:
    with pytest.raises(type(error)) as raised:
        await line.call(Far.fail, ERRORS.index(error))
    assert (raised.type, str(raised.value)) == (type(error), str(error))
    assert record_of(raised.value) == record_of(error)


async def test_a_bug_fails_its_call_only(line: Line[Far]) -> None:
    with pytest.raises(Broken, match="IndexError"):
        await line.call(Far.fail, 99)
    assert (await line.call(Far.echo, Bulk([b"a"]))).data == b"a"


async def test_more_sockets_than_one_write_carries_reach_their_calls(line: Line[Far]) -> None:
    one, other = socket.socketpair()
    with one, other:
        for call in [line.call(Far.write, *each) for each in [(one, b"a"), (other, b"b")] * 130]:
            await call
        assert (other.recv(999), one.recv(999)) == (b"a" * 130, b"b" * 130)


async def test_calls_fail_when_the_other_end_closes(nursery: trio.Nursery) -> None:
    near, far = socket.socketpair()
    line = Line[Far](near)
    nursery.start_soon(until_broken, line)
    far.close()
    for _ in ("under way", "afterwards"):
        with pytest.raises(Broken):
            await line.call(Far.hang)


async def test_work_for_an_end_that_has_gone_is_cancelled_and_sees_no_error(nursery: trio.Nursery) -> None:
    """An error would reach the clients of a killed node as 500."""
    ends, side = socket.socketpair(), Far()
    near, side.line = map(Line[Far], ends)
    nursery.start_soon(until_broken, near)
    nursery.start_soon(until_broken, side.line, side)
    near.start(Answer(), Far.call_back, ())
    await trio.testing.wait_all_tasks_blocked()
    ends[0].shutdown(socket.SHUT_RDWR)
    await trio.testing.wait_all_tasks_blocked()
    assert side.ended_by is trio.Cancelled


async def test_cancelled_work_that_still_makes_a_call_sees_no_error_either() -> None:
    near, far = map(Line[Far], socket.socketpair())
    near.close()
    far.close()
    with trio.CancelScope() as scope:
        scope.cancel()
        await near.call(Far.hang)
    assert scope.cancelled_caught


async def test_a_blocking_call_is_answered_or_ends_the_process() -> None:
    near, far = map(Line[Far], socket.socketpair())
    async with trio.open_nursery() as nursery:
        nursery.start_soon(until_broken, far)
        assert await trio.to_thread.run_sync(near.call_now, Far.double, 2) == 4
        nursery.cancel_scope.cancel()
    with pytest.raises(Gone):
        near.call_now(Far.double, 1)
    near.close()
