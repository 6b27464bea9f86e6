"""Where two histories of one cluster have parted."""

import pytest

from mys3d.model.timeline import Recovery, parting

A, TWIN, B = Recovery(2, 10, "a"), Recovery(2, 10, "twin"), Recovery(3, 50, "b")


@pytest.mark.parametrize(
    ("ours", "theirs", "expected"),
    [
        ((), (), None),
        ((A,), (A,), None),
        ((A,), (), (2, 10)),
        ((A,), (TWIN,), (2, 10)),
        ((A, B), (), (2, 10)),
        ((A, B), (A,), (3, 50)),
        ((A, B), (B,), None),
    ],
)
def test_histories_part_at_the_first_recovery_that_only_one_has(
    ours: tuple[Recovery, ...], theirs: tuple[Recovery, ...], expected: tuple[int, int] | None
) -> None:
    assert parting(ours, theirs) == parting(theirs, ours) == expected
