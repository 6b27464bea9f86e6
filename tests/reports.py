"""Builder: what the members of a cluster report, in any state. Nodes are given by number, from 1; n1 leads."""

from dataclasses import replace
from functools import cache

from msgspec import structs

from mys3d.config.cluster_settings import ClusterSettings, ErasureCoding, SingleMachineWrites
from mys3d.health.reports import Reports
from mys3d.model.members import Addresses, Layout, Member, MemberState, SingleCopies
from mys3d.model.shards import CodedTotals, CodingPlan, Goal, ShardPlace
from mys3d.placement.copies import next_layout
from mys3d.ports import DirectoryUsage, DiskCopies, DiskUsage, Mirror, Mirrors, NodeStatus, RaftStatus
from mys3d.ports.shards import CodingStatus
from mys3d.registry.levels import LEVEL
from tests.coding import rotating


def directory(**changes):
    return replace(DirectoryUsage("/d", 1, 10**12, 10**11, 0, True, room_bytes=9 * 10**10), **changes)


def disk(*directories):
    free_bytes = sum(each.free_bytes for each in directories)
    return DiskUsage(10**12, free_bytes, 0, any(each.is_writable for each in directories), directories)


FULL = {"disk": disk(directory(is_writable=False, room_bytes=0, free_bytes=10**9))}


def machine(count, copies=1, mirrors=None, *, out=(), full=(), **progress):
    """The fields of a node with the disks /d1, /d2 and so on, whose blobs are on `copies` of them. The first
    `mirrors` (as many, if not given) have the metadata. `progress`: further fields of DiskCopies."""

    def blobs(number):
        path = f"/d{number}/blobs"
        if number in out:
            return DirectoryUsage(path, 0, 0, 0, 0, False, "EIO")
        return directory(path=path, device=number, disk=f"d{number}", is_writable=number not in full)

    def mirror(number):
        path = "/d1" if number == 1 else f"/d{number}/blobs/mirror"
        return Mirror(path, (f"d{number}",), number not in out, "EIO" if number in out else "")

    return {
        "disk": disk(*map(blobs, range(1, count + 1))),
        "copies": DiskCopies(copies, copies, **progress),
        "mirrors": Mirrors(mirrors or copies, tuple(map(mirror, range(1, 1 + (mirrors or copies))))),
    }


def survive(count, **others):
    return ClusterSettings(survive=count, **others)


def names(*numbers):
    return frozenset(f"n{number}" for number in numbers)


@cache
def _cluster(zones):
    members = tuple(
        Member(1, f"n{n}", f"n{n}", b"i", Addresses("", "", f"h{n}:9002"), zone, 1, MemberState.ACTIVE, n, LEVEL)
        for n, zone in enumerate(zones, 1)
    )
    return members, Layout(1, 1, 0, 0, next_layout(members, ()))


def reports(zones, *, at=1, down=(), cuts=(), late=(), stalled=(), voters=(), settings=None, **changes):
    """`zones`: a letter for each node, or their number. `changes`: fields of a node's status, by its name."""
    members, layout = _cluster("z" * zones if isinstance(zones, int) else zones)
    voting = tuple(sorted(names(*voters or range(1, 1 + (5 if len(members) >= 5 else min(3, len(members)))))))
    up = [member.id for member in members if member.id not in names(*down)]
    broken = {names(*pair) for pair in cuts}
    reaches = {node: [other for other in up if other != node and {node, other} not in broken] for node in up}
    is_led = "n1" in up and 2 * len({"n1", *reaches["n1"]}.intersection(voting)) > len(voting)

    def answer(node):
        leader = "n1" if is_led and (node == "n1" or "n1" in reaches[node]) else None
        raft = RaftStatus(1, leader, voting, leader == node, 9, 9, 9, {}, is_stalled=node in names(*stalled))
        status = NodeStatus(node, raft, disk(directory()), 0, False, "1", reaches=tuple(reaches[node]))
        return replace(status, **changes.get(node, {}))

    answers = {node: answer(node) for node in (f"n{at}", *reaches[f"n{at}"])}
    is_confirmed = answers[f"n{at}"].raft.leader is not None
    settings = settings or ClusterSettings()
    return Reports(f"n{at}", members, voting, layout, settings, answers, is_confirmed, names(*late))


def one(survived, fields):
    """A single machine with these fields, under the setting `survive`."""
    return reports(1, settings=survive(survived), n1=fields)


def two(survived, fields):
    return reports(2, settings=survive(survived), n1=fields, n2=fields)


def witnessed(count=3, *, alone=False, single=0, settings=None, **others):
    """The last of `count` members is a witness. `single`: blobs that n1 has acknowledged alone."""
    writes = SingleMachineWrites.ON if alone else SingleMachineWrites.OFF
    state = reports(
        count, settings=structs.replace(settings or ClusterSettings(), single_machine_writes=writes), **others
    )
    *machines, last = state.members
    return replace(
        state,
        members=(*machines, structs.replace(last, is_witness=True)),
        layout=_cluster("z" * (count - 1))[1],
        single_copies=(SingleCopies("n1", single, 1000 * single),) if single else (),
    )


def on_machines(machines, zones=None):
    """A letter for the machine of each node."""
    state = reports(zones or len(machines))
    members = tuple(structs.replace(each, machine=name) for each, name in zip(state.members, machines, strict=True))
    return replace(state, members=members, layout=Layout(1, 1, 0, 0, next_layout(members, ())))


@cache
def _table(nodes_count, disks_count, shards_count):
    pairs = [(node, number) for number in range(1, disks_count + 1) for node in range(1, nodes_count + 1)]
    return rotating(
        [ShardPlace(f"n{node}", f"n{node}d{number}", f"d{number}", 10**12) for node, number in pairs], shards_count
    )


def coded(zones, disks_count, shards_count, survived, *, out=(), coding=None, mirrors=2, **others):
    """A cluster with 1,024 coded blobs, whose directories have ids like n1d2. `out`: those that have failed. `coding`:
    fields of CodingStatus, by node."""
    state = reports(zones, settings=survive(survived, erasure_coding=ErasureCoding.ON), **others)
    copies = survived + 1 if len(state.members) == 1 else 1

    def answer(node, before):
        failed = [int(each.partition("d")[2]) for each in out if each.startswith(node)]
        fields = machine(disks_count, copies, min(disks_count, max(copies, mirrors)), out=failed)
        directories = (replace(each, id=f"{node}d{n}") for n, each in enumerate(fields["disk"].directories, 1))
        status = CodingStatus(**{"plan_number": 1} | (coding or {}).get(node, {}))
        return replace(before, **fields | {"disk": disk(*directories)}, coding=status)

    table = _table(len(state.members), disks_count, shards_count)
    return replace(
        state,
        answers={node: answer(node, before) for node, before in state.answers.items()},
        plan=CodingPlan(1, survived, Goal.SHARDS, table, table, {}),
        coded=CodedTotals(1024, 3 * 10**9),
    )


def moving_to(state, table, awaited):
    """Half of the partitions wait for the node `awaited`."""
    return replace(state, plan=replace(state.plan, target=table, awaited={awaited: frozenset(range(512))}))
