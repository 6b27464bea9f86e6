"""The warnings about a takeover."""

import pytest
from msgspec.structs import replace

from mys3d.health.import_problems import DIFFERS
from mys3d.health.takeover_problems import with_takeover
from mys3d.model.imports import Import, Options, Phase, TakeoverState

STATE = TakeoverState("/data", True, 1, 7, False, 100, True, True, False)
JOB = Import(1, 7, Options("/data"), Phase.DONE, 1, 1, 7, differences_count=2)


@pytest.mark.parametrize(
    ("changes", "templates"),
    [
        ({"is_complete": False}, ["takeover-unready"]),
        ({}, ["takeover-differs"]),
        ({"is_accepted": True, "has_minio_run": True}, ["minio-ran"]),
        ({"job": 6, "is_accepted": True}, ["import-differs"]),
    ],
)
def test_only_the_differences_of_its_own_import_are_accepted(changes: dict, templates: list[str]) -> None:
    problems = with_takeover([DIFFERS.problem("/data", count=2)], replace(STATE, **changes), JOB)
    assert [each.template for each in problems] == templates
