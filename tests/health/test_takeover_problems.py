"""The warnings about a takeover."""

import pytest
from msgspec.structs import replace

from mys3d.health.import_problems import DIFFERS, PAUSED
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
        ({"job": 6, "is_accepted": True}, ["import-differs-after-takeover"]),
        ({"job": 6, "is_accepted": True, "has_copied_files": False}, ["import-differs"]),
    ],
)
def test_only_the_differences_of_its_own_import_are_accepted(changes: dict, templates: list[str]) -> None:
    problems = with_takeover([DIFFERS.problem("/data", count=2)], replace(STATE, **changes), JOB)
    assert [each.template for each in problems] == templates


def test_no_warning_suggests_finishing_while_that_is_refused() -> None:
    of_import = [DIFFERS.problem("http://other", 5, count=2), PAUSED.problem(count=1, bucket="logs")]
    problems = with_takeover(of_import, replace(STATE, job=6), JOB)
    assert [(each.kind, each.text, each.since) for each in problems] == [(e.kind, e.text, e.since) for e in of_import]
    assert not any("import finish" in each.remedy for each in problems)
