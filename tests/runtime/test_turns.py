"""Tasks that pause between slices of long work take turns."""

import trio

from mys3d.runtime.turns import wait_for_turn


async def test_the_work_between_two_rounds_does_not_grow_with_the_number_of_tasks() -> None:
    slices: list[int] = []
    rounds_count = 200

    async def work(number: int) -> None:
        while True:
            await wait_for_turn()
            slices.append(number)

    async with trio.open_nursery() as nursery:
        for number in range(16):
            nursery.start_soon(work, number)
        for _ in range(rounds_count):
            await trio.lowlevel.checkpoint()
        nursery.cancel_scope.cancel()
    assert len(slices) <= rounds_count
    assert set(slices) == set(range(16))
