"""What the tasks of one event loop share."""

import trio

from mys3d.runtime.per_run import per_run


def test_each_run_and_each_declaration_has_an_object_of_its_own() -> None:
    one, other = per_run(trio.Lock), per_run(trio.Lock)

    async def main() -> trio.Lock:
        assert one() is one()
        assert one() is not other()
        return one()

    assert trio.run(main) is not trio.run(main)
