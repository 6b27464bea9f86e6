"""A node that knows of a later state of itself is not healthy until an operator accepts that."""

from dataclasses import replace

from mys3d.admin import calls
from mys3d.health.problems import problems_of
from mys3d.ports import Mirrors
from tests.node.conftest import config_of, make_box  # noqa: F401 # fixtures
from tests.node.ownership.machine import copy_directory
from tests.reports import reports


def test_the_problem_names_the_node_and_travels_as_a_number() -> None:
    state = reports(2, n2={"mirrors": replace(Mirrors(), rolled_back_at=7)})
    (problem,) = (each for each in problems_of(state, 10) if each.kind == "rolled-back")
    assert (problem.subject, problem.since, problem.severity) == ("n2", 7, "degraded")


async def test_the_problem_outlasts_restarts_and_ends_with_its_remedy(make_box) -> None:  # noqa: F811
    async def shown(node) -> tuple[str, list[str]]:
        status = await node._admin_services().answer(calls.Status())
        return status.health, [it for each in status.problems if each.kind == "rolled-back" for it in each.commands]

    box = make_box(1)
    data, old = box.disks[0], box.root / "old"
    async with box.running():
        pass
    copy_directory(data, old)
    async with box.running() as node:
        await box.put("newer", b"1")
        assert (await shown(node))[1] == []
        assert not (await node._admin_services().answer(calls.AcceptRollback())).was_rolled_back
    copy_directory(old, data)
    for _ in range(2):
        async with box.running() as node:
            assert await shown(node) == ("degraded", [f"mys3d admin accept-rollback --data {data}"])
    async with box.running() as node:
        assert (await node._admin_services().answer(calls.AcceptRollback())).was_rolled_back
        assert (await shown(node))[1] == []
    async with box.running() as node:
        assert (await shown(node))[1] == []
