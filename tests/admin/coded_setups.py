"""Builder: clusters whose shards lie where the planner puts them."""

from dataclasses import replace
from functools import cache

from mys3d.admin.topology.plans import Stored, setup_of
from mys3d.admin.topology.replanning import replanned
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.model.shards import CodedTotals, CodingPlan, Goal
from mys3d.ports.shards import CodingStatus
from tests.reports import directory, disk, machine, reports, survive

TB = 10**12
ON, OFF = ErasureCoding.ON, ErasureCoding.OFF


def hardware(*machines, survived=0, coding=OFF, **others):
    """Each machine is the sizes of its empty disks in TB. The directories have ids like n1d2."""

    def fields(node, sizes):
        disks = (
            directory(path=f"/d{n}/blobs", device=n, disk=f"d{n}", id=f"{node}d{n}", room_bytes=int(size * TB))
            for n, size in enumerate(sizes, 1)
        )
        copies = max(1, survived + 2 - len(machines))
        mirrors = min(len(sizes), max(copies, 2))
        return machine(len(sizes), copies, mirrors) | {"disk": disk(*disks), "coding": CodingStatus(plan_number=1)}

    nodes = {f"n{number}": fields(f"n{number}", sizes) for number, sizes in enumerate(machines, 1)}
    return reports(len(machines), settings=survive(survived, erasure_coding=coding), **nodes, **others)


@cache
def planned(machines_count, disks_count, survived):
    """With disks of 4 TB, and 1 TB that is coded."""
    state = hardware(*[[4] * disks_count] * machines_count, survived=survived, coding=ON)
    table = replanned(state, setup_of(state)).coded.table
    return replace(state, plan=CodingPlan(1, survived, Goal.SHARDS, table, table, {}), coded=CodedTotals(250_000, TB))


def all_coded(terabytes):
    return Stored(250_000 * terabytes, *[int(terabytes * TB)] * 3)


def with_answer(state, node, **changes):
    return replace(state, answers={**state.answers, node: replace(state.answers[node], **changes)})


def with_directory(state, name, **changes):
    """`name`: its id."""
    node = name.partition("d")[0]
    changed = (replace(each, **changes) if each.id == name else each for each in state.answers[node].disk.directories)
    return with_answer(state, node, disk=disk(*changed))


def without(state, *nodes):
    return replace(state, answers={node: each for node, each in state.answers.items() if node not in nodes})
