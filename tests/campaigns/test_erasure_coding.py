"""Erasure coding with real processes and file systems: its space, its promise, growth, and faults while it converts.

Run by `make erasure-coding`, as root. Each disk is an ext4 of its own.
"""

import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from dataclasses import replace
from math import ceil
from pathlib import Path
from random import Random

import pytest

from tests.campaigns.checks import Verdict, judge, sweep
from tests.campaigns.coded import SETTLE_SECONDS, Failure, Fleet
from tests.campaigns.trial import plan_of
from tests.campaigns.workload import Workload
from tests.harness.disks import NotHere

pytestmark = pytest.mark.campaign

MIB, GIB = 1 << 20, 1 << 30
SHAPES = {
    "1x4": [[2 * GIB] * 4],
    "1x6": [[2 * GIB] * 6],
    "1x10": [[2 * GIB] * 10],
    "3x1": [[2 * GIB]] * 3,
    "3x4": [[2 * GIB] * 4] * 3,
    "4x1": [[2 * GIB]] * 4,
    "5x1": [[3 * GIB]] * 5,
    "6x1": [[2 * GIB]] * 6,
    "unequal": [[2 * GIB, 4 * GIB], [6 * GIB], [2 * GIB, 2 * GIB, 3 * GIB], [4 * GIB], [3 * GIB, 3 * GIB]],
}
FAULTS_COUNT = 6  # in each direction of a round
Form = Callable[..., Fleet]


@pytest.fixture
def form_fleet(own_world: Path, tmp_path: Path) -> Iterator[Form]:
    fleet = Fleet(own_world, tmp_path)

    def form(machines: Sequence[Sequence[int]], survive: int, *, is_coded: bool = True) -> Fleet:
        try:
            for sizes in machines:
                fleet.add(sizes)
                fleet.cluster.heal()
        except NotHere as reason:
            pytest.skip(str(reason))
        if len(machines) > 1 or not is_coded:  # a single machine codes by default
            fleet.say("survive", str(survive), "--erasure-coding" if is_coded else "--no-erasure-coding", "--yes")
        fleet.settle(survive, is_coded=is_coded)
        return fleet

    yield form
    fleet.cluster.stop()
    assert not fleet.cluster.crashes


def volumes_bytes(fleet: Fleet) -> int:
    """What the volumes take on the disks. The nodes are stopped, which releases what they have preallocated."""
    for name in fleet.cluster.names:
        fleet.cluster.end(name)
    paths = [path for machine in fleet.machines for disk in machine.disks for path in disk.folder.rglob("*.volume")]
    assert paths
    return sum(os.stat(path).st_blocks * 512 for path in paths)


@pytest.mark.parametrize(
    ("shape", "survive", "least"), [("1x4", 2, 0.48), ("1x6", 2, 0.64), ("1x10", 2, 0.77), ("3x1", 1, 0.64)]
)
def test_usable_space_on_disk(shape: str, survive: int, least: float, form_fleet: Form, seed: int) -> None:
    fleet = form_fleet(SHAPES[shape], survive)
    fleet.put(Random(seed), 8, 32 * MIB, 32 * MIB)
    fleet.settle(survive)
    fleet.wait_until_tidy()
    fleet.say("reclaim")
    fleet.read_all(fleet.machines[-1:])
    share = sum(map(len, fleet.objects.values())) / volumes_bytes(fleet)
    print(f"{shape}, survive {survive}: {share:.1%} of what the volumes take on disk is data")
    assert share >= least


@pytest.mark.parametrize("shape", ["1x4", "3x4", "6x1", "unequal"])
def test_every_promised_failure_is_survived_and_repaired(shape: str, form_fleet: Form, seed: int, scale: float) -> None:
    """Each combination strikes what repair has made of the ones before."""
    fleet, dice = form_fleet(SHAPES[shape], 2), Random(seed)
    fleet.put(dice, 16, 600_000, 900_000)
    fleet.put(dice, 2, 5 * MIB, 9 * MIB)
    fleet.put(dice, 4, 1, 100_000)
    fleet.settle(2)
    fleet.wait_until_tidy()
    promised = fleet.promised(2)
    chosen = dice.sample(promised, ceil(len(promised) * scale))
    for failures in chosen:
        fleet.lose(failures)
        struck = {at for at, _ in failures}
        fleet.read_all([machine for at, machine in enumerate(fleet.machines) if at not in struck] or fleet.machines)
        fleet.replace(failures)
        print(f"{shape}: lost {failures}, repaired in {fleet.settle(2):.0f} s", flush=True)
    fleet.read_all(fleet.machines)
    assert not fleet.cluster.ailments()
    print(f"{shape}: {len(chosen)} of {len(promised)} combinations")


@pytest.mark.parametrize(("shape", "failures"), [("1x6", [3, 4, 5]), ("1x4", [1, 2, 3])], ids=["1x6", "1x4"])
def test_one_failure_more_is_a_clear_error(shape: str, failures: list[int], form_fleet: Form, seed: int) -> None:
    fleet = form_fleet(SHAPES[shape], 2)
    (machine,) = fleet.machines
    fleet.put(Random(seed), 12, 600_000, 3 * MIB)
    lost = [machine.disks[number] for number in failures]
    for disk in lost:  # in turn, so that the metadata stays
        disk.fail()
        machine.wait_until_noticed(lost[: lost.index(disk) + 1])
    fleet.cluster.end(machine.name)
    for disk in lost:
        disk.unmount()
    machine.start()
    answers = fleet.answers(machine).values()
    assert {answer.status for answer in answers if answer is not None} == {503}
    assert machine.status()["health"] != "healthy"
    fleet.cluster.end(machine.name)
    lost[0].mount()
    machine.start()
    fleet.read_all([machine])


@pytest.mark.parametrize(
    ("shape", "failures"), [("4x1", [(0, None), (1, None)]), ("3x4", [(0, None), (1, 3)])], ids=["4x1", "3x4"]
)
def test_a_recovered_cluster_has_all_objects_and_is_repaired(
    shape: str, failures: list[Failure], form_fleet: Form, seed: int
) -> None:
    """Four machines have three voters, so these two failures end the quorum."""
    fleet = form_fleet(SHAPES[shape], 2)
    fleet.put(Random(seed), 16, 600_000, 3 * MIB)
    fleet.settle(2)
    fleet.wait_until_tidy()
    fleet.lose(failures)
    fleet.recover(failures)
    fleet.read_all(fleet.running())
    fleet.replace(failures)
    fleet.settle(2)
    fleet.read_all(fleet.machines)


def test_growth_moves_little_and_codes_nothing_again(form_fleet: Form, seed: int, scale: float) -> None:
    fleet = form_fleet(SHAPES["4x1"], 2)
    fleet.put(Random(seed), 256, 600_000, 600_000)
    fleet.settle(2)
    fleet.wait_until_tidy()
    stored_bytes = fleet.status()["coding"]["coded_bytes"]
    for count in range(5, 5 + ceil(6 * scale)):
        before = received_bytes(fleet)
        fleet.add([2 * GIB])
        fleet.cluster.wait_for(lambda: fleet.directories()[-1:] and has_shards(fleet), SETTLE_SECONDS, "shards move")
        fleet.settle(2)
        fleet.wait_until_tidy()
        moved, parity = (received_bytes(fleet) - before) / stored_bytes, fleet.status()["coding"]["parity_shards"]
        print(f"{count} machines: 8+{parity}, {moved:.2f} bytes moved for each stored byte", flush=True)
        assert moved <= 0.4
    fleet.read_all(fleet.machines[-1:])


def has_shards(fleet: Fleet) -> bool:
    found = fleet.directories()
    return len(found) == len(fleet.machines) and all(each["shards_count"] for each in found)


def received_bytes(fleet: Fleet) -> float:
    return sum(fleet.metric(machine, "mys3d_repaired_shard_bytes_total") for machine in fleet.machines)


class Faults:
    """What strikes while blobs are converted. None destroys more than `survive` promises."""

    def __init__(self, fleet: Fleet, dice: Random) -> None:
        self.fleet, self.dice = fleet, dice
        self.kinds = (self.kill, self.power_cut, self.bit_rot, self.layout_change)

    def kill(self) -> None:
        cluster = self.fleet.cluster
        names = self.dice.sample(cluster.names, self.dice.choice((1, 1, len(cluster.names))))
        cluster.kill(*names)
        cluster.wait(self.dice.uniform(0, 3))
        for name in names:
            cluster.launch(name)

    def power_cut(self) -> None:
        disks, cluster = [disk for machine in self.fleet.machines for disk in machine.disks], self.fleet.cluster
        for disk in disks:
            disk.write_back_some(self.dice)
        cluster.kill(*cluster.names)
        for disk in disks:
            disk.cut_power()
        for name in cluster.names:
            cluster.launch(name)

    def bit_rot(self) -> None:
        """On one disk, and the scrub finds it before another disk rots."""
        machine = self.dice.choice(self.fleet.machines)
        paths = sorted(self.dice.choice(machine.disks).folder.rglob("*.volume"))
        with ExitStack() as stack:
            for path in self.dice.choices(paths, k=10) if paths else ():
                if not path.exists():  # compaction has just removed it
                    continue
                file = stack.enter_context(path.open("r+b", buffering=0))
                at = self.dice.randrange(max(4097, os.lseek(file.fileno(), 0, os.SEEK_END)) - 4096) + 4096
                if byte := os.pread(file.fileno(), 1, at):
                    os.pwrite(file.fileno(), bytes([byte[0] ^ 1]), at)
                    os.fsync(file.fileno())
        self.fleet.scrub()
        while machine.in_service() != machine.disks:  # a disk without shards leaves after three damaged records
            self.fleet.cluster.end(machine.name)
            machine.start()
            self.fleet.scrub()

    def layout_change(self) -> None:
        """A single machine gets another disk. In a cluster, a sixth machine joins, or leaves again."""
        fleet = self.fleet
        if len(fleet.machines) == 1:
            fleet.add_disk(fleet.machines[0], 3 * GIB)
        elif len(fleet.machines) == len(SHAPES["5x1"]):
            fleet.add([3 * GIB])
        else:
            last = fleet.machines.pop()
            fleet.say("drain", last.name, "--yes", "--wait")
            fleet.cluster.kill(last.name)
            fleet.cluster.drop(last.name)
            fleet.say("remove", last.name)


@pytest.mark.parametrize("shape", ["1x4", "5x1"])
def test_faults_during_conversion_in_both_directions(shape: str, form_fleet: Form, seed: int, scale: float) -> None:
    """The load deletes, overwrites, and uploads the same blob again and again."""
    fleet = form_fleet(SHAPES[shape], 2, is_coded=False)
    cluster, faults = fleet.cluster, Faults(fleet, Random(seed))
    verdict, struck = Verdict(f"erasure coding, faults while {shape} converts", seed), []
    load = replace(plan_of(seed), clients=4, large_percent=20, pause_seconds=0.4)
    with Workload(cluster, load) as workload:
        cluster.wait_for(lambda: workload.acknowledged_count >= 60, 120, "writes flow")
        for is_coded in [True, False] * ceil(3 * scale) + [True]:
            fleet.say("survive", "2", "--erasure-coding" if is_coded else "--no-erasure-coding", "--yes", "--no-wait")
            for fault in faults.dice.choices(faults.kinds, k=max(2, ceil(FAULTS_COUNT * scale))):
                cluster.wait(faults.dice.uniform(0.2, 3))
                fault()
                struck.append(fault.__name__)
                print(f"{shape}: {fault.__name__}, healthy after {cluster.heal(SETTLE_SECONDS):.0f} s", flush=True)
    fleet.settle(2)
    judge(verdict, workload, sweep(cluster, workload.keys, cluster.names[-2:]), rate_min=0.0)
    verdict.figures["faults"] = ", ".join(f"{struck.count(kind)} {kind}" for kind in sorted(set(struck)))
    verdict.figures["coded blobs at the end"] = str(fleet.status()["coding"]["coded_blobs"])
    verdict.problems += cluster.ailments()
    verdict.conclude()
