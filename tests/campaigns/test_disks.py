"""One machine with several disks loses each of them under load, and nothing that it acknowledged.

Run by `make disks`, as root. Each disk is an ext4 of its own.
"""

import itertools
import json
import re
import shutil
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from math import ceil
from pathlib import Path
from typing import TypeVar

import pytest

from tests.campaigns.machine import DISK_BYTES, Machine, loop_disk
from tests.campaigns.trial import Manner, Trial, trial_of
from tests.harness.disks import LoopDisk
from tests.harness.software import SECOND, TODAY, Missing, released

pytestmark = pytest.mark.campaign

Form = Callable[..., Machine]
Item = TypeVar("Item")

SURVIVED = {2: 1, 4: 2, 6: 2}  # disks, and what a new machine survives with them
RARER: tuple[Manner, ...] = ("unmounted", "deleted", "frozen")
PAIRS_OF_SIX = 4
CONSENT = re.compile(r"--accept-data-loss (\d+)")
MIB = 1 << 20


def part(items: Sequence[Item], scale: float) -> Sequence[Item]:
    return items[: ceil(len(items) * scale)]


@pytest.mark.parametrize("count", SURVIVED)
def test_each_disk_is_lost_in_every_way(count: int, form_machine: Form, seed: int, scale: float) -> None:
    machine, survived = form_machine([DISK_BYTES] * count), SURVIVED[count]
    machine.wait_until_protected(survived)
    with trial_of(machine, f"disks, each of {count}", seed) as trial:
        manners = itertools.cycle(trial.dice.sample(RARER, len(RARER)))
        for disk in part(machine.disks, scale):
            trial.lose_running([disk], "EIO")
            assert json.loads(machine.command("status", "--json").stdout)["health"] == "degraded"
            trial.bring_back([disk], survived)
            trial.lose_running([disk], next(manners))
            trial.replace([disk], survived)
            trial.lose_stopped([disk], is_empty=False)
            trial.bring_back([disk], survived)
            trial.lose_stopped([disk], is_empty=True)
            trial.replace([disk], survived)
        trial.lose_running(machine.disks[-survived - 1 : -1], "EIO")  # the disk that was replaced last is needed now
        trial.replace(machine.disks[-survived - 1 : -1], survived)


@pytest.mark.parametrize("count", [4, 6])
def test_any_two_disks_are_lost_at_once(count: int, form_machine: Form, seed: int, scale: float) -> None:
    machine = form_machine([DISK_BYTES] * count)
    machine.wait_until_protected(2)
    with trial_of(machine, f"disks, pairs of {count}", seed) as trial:
        first, *others = itertools.combinations(machine.disks, 2)
        pairs = [first, *trial.dice.sample(others, len(others) if count == 4 else PAIRS_OF_SIX - 1)]
        for pair in part(pairs, scale):
            trial.lose_running(pair, "EIO")
            trial.replace(pair, 2)
            is_empty = trial.dice.random() < 0.5
            trial.lose_stopped(pair, is_empty=is_empty)
            if is_empty:
                trial.replace(pair, 2)
            else:
                trial.bring_back(pair, 2)


@contextmanager
def without_note(machine: Machine) -> Iterator[None]:
    """The disks are in another machine."""
    state = machine.place.state
    assert state is not None
    kept = state.rename(state.with_suffix(".kept"))
    yield
    if state.exists():
        shutil.rmtree(state)
    kept.rename(state)


def only(machine: Machine, present: Sequence[LoopDisk]) -> None:
    for disk in machine.disks:
        if disk.is_mounted and disk not in present:
            disk.unmount()
        elif not disk.is_mounted and disk in present:
            disk.mount()


def refuse(trial: Trial) -> str:
    """A start fails, and leaves the mount points of the missing disks empty."""
    said = trial.machine.refused_start()
    assert "Traceback" not in said, said
    assert [path for disk in trial.machine.disks if not disk.is_mounted for path in disk.folder.iterdir()] == []
    trial.count("starts refused")
    return said


@pytest.mark.parametrize(("count", "stale"), [(2, [0]), (2, [1]), (4, [0, 1]), (4, [2, 3]), (6, [0, 1])], ids=str)
def test_a_start_from_stale_disks_alone_is_refused(count: int, stale: list[int], form_machine: Form, seed: int) -> None:
    machine = form_machine([DISK_BYTES] * count)
    machine.wait_until_protected(SURVIVED[count])
    old = [machine.disks[index] for index in stale]
    with trial_of(machine, f"disks, {len(old)} stale of {count}", seed) as trial:
        trial.lose_running(old, "EIO")
        trial.stop()
        only(machine, old)
        assert CONSENT.search(refuse(trial))
        with without_note(machine):
            assert CONSENT.search(refuse(trial))
        only(machine, [])
        refuse(trial)
        only(machine, machine.disks)
        with without_note(machine):
            machine.start()
            machine.wait_until_protected(SURVIVED[count])
            trial.check("all disks, without the note")


def test_current_disks_that_cannot_prove_it_start_on_the_operators_word(form_machine: Form, seed: int) -> None:
    machine = form_machine([DISK_BYTES] * 2)
    machine.wait_until_protected(1)
    with trial_of(machine, "disks, the operator's word", seed) as trial:
        trial.stop()
        only(machine, machine.disks[1:])
        with without_note(machine):
            consent = CONSENT.search(refuse(trial))
            assert consent is not None
            machine.start(*consent.group().split())
            trial.check("the second disk alone, without the note")
            trial.bring_back(machine.disks[:1], 1)


def test_unequal_disks_are_added_and_removed(form_machine: Form, seed: int) -> None:
    machine = form_machine([400 * MIB, 800 * MIB, 2048 * MIB])
    machine.wait_until_protected(1)
    with trial_of(machine, "disks, unequal", seed) as trial:
        for _ in range(10):
            trial.write_on()
        first, second, third = machine.disks
        added = loop_disk(first.folder.parent, 4, 1200 * MIB)
        machine.say("disk", "add", str(added.folder), "--yes")
        machine.disks.append(added)
        machine.wait_until_protected(1)
        machine.wait_until_noticed([])
        trial.check("d4 added")
        machine.say("disk", "remove", str(first.folder), "--yes")
        machine.disks.remove(first)
        machine.cluster.wait_for(first.try_unmount, 10, "the node lets go of the removed disk")
        machine.wait_until_protected(1)
        trial.check("d1 removed")
        trial.lose_running([third], "EIO")
        trial.replace([third], 1)
        trial.lose_stopped([second], is_empty=True)
        trial.replace([second], 1)


def test_a_node_of_the_last_release_is_protected_by_one_command(form_machine: Form, tmp_path: Path, seed: int) -> None:
    try:
        old = released(SECOND, tmp_path / "released")
    except Missing as reason:
        pytest.skip(str(reason))
    machine = form_machine([DISK_BYTES] * 4, old)
    with trial_of(machine, f"disks, upgraded from {SECOND}", seed) as trial:
        for _ in range(20):
            trial.write_on()
        trial.verdict.figures[f"writes acknowledged by {SECOND}"] = str(trial.workload.acknowledged_count)
        machine.cluster.end(machine.name)
        machine.cluster.nodes[machine.name].software = TODAY
        machine.start()
        machine.wait_until_protected(0)
        trial.check("upgraded")
        assert machine.status()["tolerance"]["disks"] == 0, "it does not change by itself"
        assert [problem["kind"] for problem in machine.status()["problems"]] == ["unprotected"]
        assert "mys3d survive 2" in machine.say("status")
        machine.say("survive", "2", "--yes")
        trial.lose_running(machine.disks[:1], "EIO")
        trial.lose_stopped(machine.disks[1:2], is_empty=False)
        trial.verdict.figures["disks gone at the last read of all keys"] = "d1 and d2"
