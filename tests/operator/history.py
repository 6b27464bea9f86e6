"""Compose one history from a seed: a site, a few topics, and random acts with an inspection after each.

Few topics make their acts meet often (Groce et al. 2012, swarm testing). Each step has dice of its own, so a refusal
changes the later steps only through what is possible then.
"""

from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass
from functools import partial
from random import Random
from typing import Final

from tests.harness.software import TODAY, Release, Software
from tests.operator.acts import ACTS, Act, clocks, declared, disasters, disks, keeping, releases, stores, takeovers  # noqa: F401 - they fill ACTS
from tests.operator.inspection import (
    PATIENCE_SECONDS,
    REPLICATION_SECONDS,
    comes_true,
    inspect,
    inspect_contents_of_backups,
    inspect_replication_status,
    inspect_schedule_of_snapshots,
    is_replica_current,
)
from tests.operator.judge import DAY, Promise
from tests.operator.world import BUCKET, KEYS, VAULT, Abandoned, World

STEPS_COUNT: Final = 10
# Each history has one hazard, sometimes two, and some of the features that these can harm.
FEATURES_AT_RISK: Final = {
    "clocks": ("locks", "snapshots", "backups", "lifecycle"),
    "restores": ("replication", "replication", "locks", "snapshots", "imports"),
    "recoveries": ("backups", "backups", "replication", "locks", "snapshots"),
    "disks": ("locks", "snapshots", "backups"),
    "clones": ("locks", "snapshots", "backups"),
    "imports": ("replication", "snapshots", "locks"),
}
MACHINES_COUNTS: Final = {"recoveries": (2, 3, 3, 3), "clones": (1,), "disks": (1, 1, 1, 1, 2, 3), "takeovers": (1,)}
# These hazards have dice of their own and spare the low seeds, whose histories the manual names and CI plays.
FURTHER_SEED_MIN: Final = 100
FURTHER_HAZARDS: Final = {  # the topics that each brings, and those of which it gets one
    "managed files": ((), ("snapshots", "locks")),
    "takeovers": ((), ("snapshots", "locks", "lifecycle", "backups")),
    "clock steps": (("clocks", "locks"), ("snapshots", "snapshots", "backups", "lifecycle")),
}


@dataclass(frozen=True, slots=True)
class Plan:
    seed: int
    topics: frozenset[str]
    machines_count: int
    begins_earlier: bool  # with an earlier release

    @property
    def needs_minio(self) -> bool:
        return bool(self.topics & {"replication", "imports", "remote backups", "takeovers"})

    def __str__(self) -> str:
        return f"seed {self.seed}, {self.machines_count} machines: {', '.join(sorted(self.topics))}"


def plan_of(seed: int) -> Plan:
    dice = Random(f"{seed}/further")
    if seed >= FURTHER_SEED_MIN and dice.random() < 0.35:
        hazard = dice.choice(sorted(FURTHER_HAZARDS))
        brought, features = FURTHER_HAZARDS[hazard]
        machines_count = dice.choice(MACHINES_COUNTS.get(hazard, (1, 1, 1, 2, 3)))
        return Plan(seed, frozenset({hazard, *brought, dice.choice(features)}), machines_count, begins_earlier=False)
    dice = Random(f"{seed}/plan")
    hazard = dice.choice(sorted(FEATURES_AT_RISK))
    topics = {hazard, *dice.sample(FEATURES_AT_RISK[hazard], 2)}
    if dice.random() < 0.3:
        topics.add(dice.choice(["clocks", "clocks", "disks", "restores"]))
    if "restores" in topics:
        topics.add("backups")
    machines_count = dice.choice(MACHINES_COUNTS.get(hazard, (1, 1, 1, 2, 3)))
    if "backups" in topics and dice.random() < (0.8 if hazard == "recoveries" else 0.2):
        topics.add("remote backups")
    return Plan(seed, frozenset(topics), machines_count, dice.random() < (0.7 if hazard == "clones" else 0.2))


def play(plan: Plan, world: World, earlier: list[Release], fetch: Callable[[Release], Software]) -> None:
    """Play it to its end, or until a breach leaves no cluster. The breaches are in `world`."""
    try:
        _build(plan, world, fetch(world.dice.choice(earlier)) if plan.begins_earlier and earlier else world.software)
        for world.step in range(1, STEPS_COUNT + 1):
            world.dice = Random(f"{plan.seed}/{world.step}")
            if (chosen := _choose(world)) is not None:
                _take_step(world, chosen)
        world.step += 1
        _finish(world)
    except Abandoned:
        world.site.note("# the history cannot go on")


def _build(plan: Plan, world: World, software: Software) -> None:
    site, dice = world.site, world.dice
    site.has_settable_clocks = "clock steps" in plan.topics
    if "takeovers" in plan.topics and software == TODAY:  # no release has them
        world.machines.append(site.machine(software, [world.outside.disk]))
        takeovers.begin(world)
    has_disks = bool(plan.topics & {"disks", "clones"})
    for number in range(len(world.machines) + 1, plan.machines_count + 1):
        count = dice.choice([1, 1, 1, 2, 4]) if has_disks and plan.machines_count == 1 else 1
        machine = site.machine(software, [site.disk(f"n{number}-hdd{each}") for each in range(1, count + 1)])
        if has_disks:
            machine.spares += [site.disk(f"n{number}-hdd{each}") for each in range(count + 1, count + 3)]
            machine.spares += [site.disk(f"n{number}-ssd{each}", is_ssd=True) for each in (1, 2)]
        if number == 1:
            world.machines.append(machine)
            world.boot()
        else:
            assert disasters.join(world, machine), f"{machine.name} did not join"
            world.machines.append(machine)
    disks.settled_status(world)
    if has_disks and dice.random() < (0.7 if "clones" in plan.topics else 0.2):  # it has grown since its first day
        disks.add(world, world.first, world.first.spares[:2])
        world.ask("survive", dice.choice([1, 2]), "--yes")
    if not world.is_upgraded and "clocks" in plan.topics and dice.random() < 0.6:  # its time may be ahead already
        clocks.boot_with_errors(world, 1100 * DAY)
        site.wait(4)
        clocks.correct_the_clocks(world)
        releases.upgrade(world)
    client = site.client(world.first)
    assert comes_true(lambda: world.send(client, "PUT", BUCKET).status in (200, 409), PATIENCE_SECONDS), "no bucket"
    if "locks" in plan.topics:
        make = partial(world.send, client, "PUT", VAULT, x_amz_bucket_object_lock_enabled="true")
        assert comes_true(lambda: make().status in (200, 409), PATIENCE_SECONDS), "no bucket with locks"
    for name in KEYS:
        world.write(name)


def _choose(world: World) -> Act | None:
    """What was done before is less likely, so that a short history has many different acts."""
    acts = [
        act
        for act in sorted(ACTS, key=lambda act: act.name)
        if (not act.topic or act.topic in world.topics) and world.done[act.name] < act.times_max
        if act.is_possible(world)
    ]
    weights = [act.weight / (1 + world.done[act.name]) for act in acts]
    return world.dice.choices(acts, weights)[0] if acts else None


def _take_step(world: World, act: Act) -> None:
    world.site.note(f"# step {world.step}: {act.name}")
    world.done[act.name] += 1
    has_outage = world.is_replicated and act.topic != "imports" and world.dice.random() < 0.5
    with world.cut(world.outside.link) if has_outage else nullcontext():
        if has_outage:
            world.use()
        act.play(world)
    _let_replication_catch_up(world)
    inspect(world)
    world.use()
    _let_replication_catch_up(world)


def _let_replication_catch_up(world: World) -> None:
    if world.is_replicated and world.has_right_clocks:
        comes_true(lambda: is_replica_current(world), REPLICATION_SECONDS if world.is_replica_comparable else 4)


def _finish(world: World) -> None:
    """The operator puts everything right, after which no refusal is excused."""
    world.site.note("# the end")
    if not world.has_right_clocks:
        clocks.correct_the_clocks(world)
    if not world.is_upgraded:
        releases.upgrade(world)
    if world.formers:
        disasters.bring_back_the_former_members(world)
    if not world.is_time_confirmed:
        clocks.confirm_the_time(world)
    if world.is_paused:
        disasters.resume(world)
    elif world.schedule:
        keeping.run_the_backup_schedule(world)
    if not comes_true(lambda: world.write(KEYS[0]), PATIENCE_SECONDS, 3):
        world.report(Promise.ACKNOWLEDGED, "writes are refused, though nothing is wrong with the site")
    if "locks" in world.topics and "clocks" in world.topics:
        _try_a_short_lock(world)
    inspect_schedule_of_snapshots(world)
    inspect(world)
    inspect_contents_of_backups(world)
    if world.is_replicated and world.is_replica_comparable:
        inspect_replication_status(world)


def _try_a_short_lock(world: World) -> None:
    client, path = world.site.client(world.first), world.write_locked(5)
    if path is None:
        world.report(Promise.LOCKED, "a lock is refused, though the time is confirmed")
    elif not comes_true(lambda: client.send("DELETE", path).is_ok, PATIENCE_SECONDS, 2):
        world.report(Promise.UNLOCKED, f"the lock of 5 s on {path} does not end, though the time is confirmed")
