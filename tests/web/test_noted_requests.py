"""Which requests the front notes, and what is known of them."""

from typing import Any

import pytest
import trio

from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.ports import SPENT, Event
from mys3d.s3.message import BodySource, Request, Response
from mys3d.web.s3_front import S3Front
from mys3d.web.turns import Turns
from tests.web.booth import Booth
from tests.world import FakeClock

PUT = b"PUT /b/k HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nConnection: close\r\n\r\nhello"


def taking(turn: float, client: float) -> Any:
    """An operation whose request waited for so long."""

    async def dispatch(request: Request, body: BodySource) -> Response:
        spent = SPENT.get()
        spent.event = Event(request.id, request.method, request.remote, "PutObject", bucket="b", key="k", status=200)
        while await body.read():
            pass
        spent.turn += turn
        spent.client += client
        return Response(200, [], b"done", operation="PutObject")

    return dispatch


@pytest.mark.parametrize(("turn", "client", "is_noted"), [(5, 0, True), (0, 0, False), (5, 5, False)])
async def test_a_request_is_slow_by_what_the_node_took(
    nursery: trio.Nursery, turn: float, client: float, is_noted: bool
) -> None:
    recent = Recent(FakeClock(), slow_ms=4000)
    await Booth(nursery, S3Front(taking(turn, client), recent=recent)).talk(PUT)
    found = recent.slow(0)
    assert [(each.operation, each.received, each.sent) for each in found] == [("PutObject", 5, 4)] * is_noted
    assert [each.parts["turn_ms"] for each in found] == [5000] * is_noted


async def test_every_request_is_noted_while_someone_watches(nursery: trio.Nursery) -> None:
    recent = Recent(FakeClock())
    booth = Booth(nursery, S3Front(taking(0, 0), recent=recent))
    await booth.talk(PUT)
    assert recent.watch(0) == ([], 0)
    await booth.talk(PUT)
    assert [(each.key, each.status) for each in recent.watch(0)[0]] == [("k", 200)]


async def test_a_request_whose_client_left_is_noted(nursery: trio.Nursery) -> None:
    async def dispatch(request: Request, body: BodySource) -> Response:
        SPENT.get().event = Event(request.id, request.method, request.remote, "PutObject")
        while await body.read():  # it raises
            pass
        raise AssertionError("the body is not whole")

    recent = Recent(FakeClock())
    recent.watch(0)
    await Booth(nursery, S3Front(dispatch, recent=recent)).talk(PUT[:-2])
    assert [(each.operation, each.status, each.received) for each in recent.watch(0)[0]] == [("PutObject", 0, 3)]


async def test_a_request_that_gets_no_turn_is_noted(nursery: trio.Nursery) -> None:
    recent, turns = Recent(FakeClock()), Turns(1, wait_seconds=0.01)
    recent.watch(0)
    assert turns.take_now()
    await Booth(nursery, S3Front(taking(0, 0), turns, recent)).talk(PUT)
    ((served,), _) = recent.watch(0)
    assert (served.status, served.code, served.address) == (503, "SlowDown", "")
    assert served.parts == {"turn_ms": served.ms}
