"""The problem of a node that knows that it runs from an older state.

Invariant: it lasts until an operator accepts the state, also across restarts. The node sends only the time, because
release 0.13 fails on a serious problem of a kind that it does not know.
"""

from collections.abc import Iterator
from typing import Final

from mys3d.health.disks import data_of
from mys3d.health.reports import Reports
from mys3d.model.problems import Kind, Problem, Severity, Template

ROLLED_BACK: Final = Template(
    "rolled-back",
    Kind.ROLLED_BACK,
    Severity.DEGRADED,
    "storage_problems.rolled-back",
    "storage_problems.rolled-back-risk",
    "storage_problems.rolled-back-remedy",
)


def rollback_problems(reports: Reports) -> Iterator[Problem]:
    for node, answer in reports.answers.items():
        if answer.mirrors.rolled_back_at:
            name = reports.named([node])
            yield ROLLED_BACK.problem(name, answer.mirrors.rolled_back_at, node=name, data=data_of(answer))
