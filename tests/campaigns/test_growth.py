"""One disk becomes four, and then a second machine, a witness and a third machine join, all under load.

Run by `make disks`, as root. Status is asked throughout each step, and no figure of its tolerance may fall unless the
command has said so. Then failures that status claims to survive are carried out, and every key is read.
"""

from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from threading import Event

import pytest

from mys3d.admin.topology import growth
from tests.campaigns.checks import sweep
from tests.campaigns.cluster import HEAL_SECONDS, Place
from tests.campaigns.machine import DISK_BYTES, Machine, loop_disk, place_on
from tests.campaigns.trial import Trial, plan_of, trial_of
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually

ASK_SECONDS = 0.2
Claims = dict[str, int]


def look(machine: Machine) -> tuple[Claims, str]:
    """The claims of status, and what it says beside them."""
    status = eventually(machine.status, HEAL_SECONDS, "status answers")
    claims = {figure: count for figure, count in status["tolerance"].items() if figure != "zones"}  # one for each node
    nodes = [f"{node['name']} {node['role']}{'' if node['serving'] else ', not serving'}" for node in status["nodes"]]
    return claims, "; ".join([*nodes, *(problem["text"] for problem in status["problems"])])


def claims_of(machine: Machine) -> Claims:
    return look(machine)[0]


@contextmanager
def step(trial: Trial, name: str, expected: Claims) -> Iterator[set[str]]:
    """Watch the claims of status until they are as expected. The step adds the figures whose fall was announced."""
    machine, announced, done = trial.machine, set[str](), Event()
    seen = [look(machine)]

    def watch() -> None:
        while not done.wait(ASK_SECONDS):
            seen.append(look(machine))

    def is_settled() -> bool:
        status = machine.status()
        is_reached = expected.items() <= status.get("tolerance", {}).items()
        return is_reached and not status["layout"]["in_transition"] and machine.cluster.is_whole()

    with ThreadPoolExecutor(1) as pool:
        watching = pool.submit(watch)
        try:
            yield announced
            machine.cluster.wait_for(is_settled, HEAL_SECONDS, f"{name}: status claims {expected}")
        finally:
            done.set()
        watching.result()
    seen.append(look(machine))
    trial.verdict.figures[name] = ", ".join(f"{figure} {count}" for figure, count in seen[-1][0].items() if count)
    for figure, before in seen[0][0].items():
        low = [why for claims, why in seen if claims[figure] < before]
        if low and figure not in announced:
            said = f"{figure} fell below {before} without notice, in {len(low)} of {len(seen)} answers"
            trial.verdict.problems.append(f"{name}: {said}: {sorted(set(low))}")
    trial.check(name)


def read_all(trial: Trial, through: list[str]) -> None:
    trial.workload.also.append(sweep(trial.machine.cluster, trial.workload.keys, through))


def invite(machine: Machine, *options: str) -> tuple[str, str]:
    """A token, and all that the command printed."""
    done = machine.command("token", *options)
    assert done.returncode == 0, done.stderr
    return done.stdout.strip(), " ".join(done.stderr.split())


def join(first: Machine, folder: Path, disks_count: int, token: str) -> Machine:
    disks = [loop_disk(folder, number + 1) for number in range(disks_count)]
    first.cluster.add(place_on(folder.name, folder, disks_count, first.place.log.parent))
    first.cluster.launch(folder.name, token)
    return Machine(first.cluster, folder.name, disks)


def add_disks(trial: Trial, folder: Path) -> None:
    first = trial.machine
    with step(trial, "four disks", {"disks": 2}):
        first.disks += [loop_disk(folder / first.name, number) for number in (2, 3, 4)]
        first.say("disk", "add", f"{folder / first.name}/d{{2...4}}", "--yes")
        first.say("survive", "2", "--yes")
    trial.lose_running(first.disks[:2], "EIO")
    read_all(trial, ["n1"])
    trial.replace(first.disks[:2], 2)


def add_second_machine(trial: Trial, folder: Path) -> None:
    first = trial.machine
    with step(trial, "a second machine", {"disks": 1, "nodes_without_loss": 1, "disks_without_loss": 3}) as announced:
        token, said = invite(first)
        assert str(growth.TWO_COPIES_EACH) in said, said
        announced.add("disks")
        join(first, folder / "n2", 2, token)
    trial.lose_running(first.disks[:1], "EIO")
    read_all(trial, ["n1"])
    trial.replace(first.disks[:1], 1)


def add_witness(trial: Trial, folder: Path) -> None:
    first, cluster = trial.machine, trial.machine.cluster
    with step(trial, "a witness", {"nodes": 1, "disks": 1}):
        logs = first.place.log.parent
        cluster.add(Place("w", "127.0.0.1", free_port_run(1), folder / "w", logs / "w.log", state=logs / "w.state"))
        cluster.launch("w", invite(first)[0], ("--witness", "--single-machine-writes"))
    cluster.kill("n1")
    read_all(trial, ["n2"])
    first.start()
    cluster.kill("n2")
    trial.check("n2 is down", ["n1"])
    cluster.launch("n2")
    cluster.heal()
    cluster.wait_for(lambda: claims_of(first)["disks_without_loss"] == 3, HEAL_SECONDS, "n2 has all copies again")


def add_third_machine(trial: Trial, folder: Path) -> None:
    first, cluster = trial.machine, trial.machine.cluster
    with step(trial, "a third machine", {"nodes": 1, "nodes_without_loss": 2}) as announced:
        token, said = invite(first)
        assert str(growth.FEWER_COPIES) in said, said
        announced.add("disks_without_loss")
        join(first, folder / "n3", 1, token)
    cluster.kill("n1")
    read_all(trial, ["n3"])
    first.start()
    cluster.kill("n2")
    trial.check("n2 is down", ["n1", "n3"])
    cluster.launch("n2")
    cluster.heal()


@pytest.mark.campaign
def test_growth_keeps_the_protection(form_machine: Callable[..., Machine], own_world: Path, seed: int) -> None:
    first = form_machine([DISK_BYTES])
    first.wait_until_protected(0)
    with trial_of(first, "disks, growth", seed, replace(plan_of(seed), clients=4)) as trial:
        for _ in range(5):
            trial.write_on()
        assert not any(claims_of(first).values()), "one disk survives nothing"
        for grow in (add_disks, add_second_machine, add_witness, add_third_machine):
            grow(trial, own_world)
