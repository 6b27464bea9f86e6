"""The backlog of a holder, and the room for fetching ahead."""

import math

import trio

from mys3d.ports.downloads import Backlog, Downloads


async def ends_of(backlog, *fetches):
    """When each fetch ends. A fetch is the time of its answer, and its patience."""
    ends = {}

    async def fetch(number, answered_at, patience, task_status):
        scope, began = trio.CancelScope(), trio.current_time()
        backlog.enter(scope, 10, patience)
        task_status.started()
        with scope:
            await trio.sleep_until(answered_at)
            backlog.answered(10, began)
        backlog.leave(scope, 10, patience)
        ends[number] = trio.current_time()

    async with trio.open_nursery() as nursery:
        for number, each in enumerate(fetches):
            await nursery.start(fetch, number, *each)
    assert backlog.pending_bytes == backlog.patient_bytes == 0
    return [ends[number] for number in range(len(fetches))]


async def test_the_wait_behind_other_fetches_does_not_count(autojump_clock):
    assert await ends_of(Backlog(), (1, 1.5), (2, 1.5), (3, 1.5)) == [1, 2, 3]


async def test_a_stall_abandons_all_fetches_but_the_patient_ones(autojump_clock):
    backlog = Backlog()
    assert await ends_of(backlog, (9, math.inf), (1, 2), (9, 2), (9, 5)) == [9, 1, 3, 3]


async def test_fetches_that_began_together_may_be_answered_in_any_order(autojump_clock):
    assert await ends_of(Backlog(), (3, 1.5), (2, 1.5), (1, 1.5)) == [3, 2, 1]


async def test_answers_to_much_later_fetches_do_not_hide_one_that_hangs(autojump_clock):
    backlog, scope = Backlog(), trio.CancelScope()
    backlog.enter(scope, 10, 2)
    with scope:
        for _ in range(10):
            await trio.sleep(0.75)
            backlog.answered(10, trio.current_time())
    assert trio.current_time() == 1.5 + 2


async def test_half_of_the_room_is_kept_for_established_downloads(autojump_clock):
    downloads = Downloads(100)
    downloads.ahead_bytes = 40
    assert downloads.admits(60, is_established=True) and downloads.refused_at == -math.inf
    assert [downloads.admits(size, is_established=False) for size in (10, 11)] == [True, False]
    assert not downloads.admits(61, is_established=True) and downloads.refused_at == 0
