"""Restores of backups, recoveries from one survivor, and the members that they leave behind."""

from typing import Final

from tests.operator.acts import FOLLOW_UP, act, is_calm
from tests.operator.acts.disks import settled_status
from tests.operator.acts.keeping import run_the_backup_schedule
from tests.operator.inspection import Refused, comes_true, inspect_backups, inspect_node, inspect_outside, series_of
from tests.operator.judge import Holdings, Promise
from tests.operator.site import DOUBTFUL_SECONDS, Machine
from tests.operator.world import BUCKET, KEYS, Abandoned, World

MISCHIEF_SECONDS: Final = 8  # for a cluster to send what it should not
BUSY_WRITES_COUNT: Final = 200


def _restorable(world: World) -> list[tuple[str, str, Holdings]]:
    return [
        (destination, name, member.holdings)
        for destination, shelf in world.backups.items()
        for series in shelf.series.values()
        for name, member in series.members.items()
        if member.holdings is not None and not series.may_lose(member)
    ]


def _restore(world: World) -> tuple[Machine, Holdings] | None:
    """Restore some backup on a new machine. None: it was refused."""
    destination, name, holdings = world.dice.choice(_restorable(world))
    machine = world.site.machine(world.software)
    if world.site.ask(machine, "restore", destination, "--backup", name, "--name", machine.name, "--yes")[0] != 0:
        world.report(Promise.KEPT, f"backup {name} cannot be restored")
        return None
    return machine, holdings.copy()


def _begin_a_generation(world: World, machine: Machine) -> None:
    world.machines, world.clone = [machine], None
    world.generation += 1
    world.is_paused, world.is_replica_comparable = True, False
    world.boot()
    world.site.wait(MISCHIEF_SECONDS)


def _may_restore(world: World) -> bool:
    return is_calm(world) and not world.formers and bool(_restorable(world)) and world.step > 4


@act("restores", 2, when=_may_restore)
def lose_everything_and_restore(world: World) -> None:
    if (restored := _restore(world)) is None:
        return
    world.site.halt(world.machines, is_power_cut=True)
    inspect_outside(world)
    world.judge.go_back_to(restored[1])
    world.snapshots = None  # the backup has those of its own time, if it has the schedule at all
    world.is_tiered = world.is_time_confirmed = False
    _begin_a_generation(world, restored[0])


@act("restores", 0.5, 1, _may_restore)
def try_a_restore(world: World) -> None:
    """The original keeps running, and someone plays with the restored cluster."""
    if (restored := _restore(world)) is None:
        return
    (machine, holdings), site = restored, world.site
    site.boot(machine)
    try:
        site.serves(machine)
        inspect_node(world, machine, holdings)
    except Refused as refusal:
        world.report(Promise.KEPT, f"on the restored {machine.name}, {refusal}")
    for name in world.dice.sample(KEYS, 2):
        world.send(site.client(machine), "PUT", name, world.judge.next_number())
    site.wait(MISCHIEF_SECONDS)
    site.halt([machine])


@act("recoveries", 4, 1, lambda world: is_calm(world) and len(world.machines) > 1)
def lose_the_majority_and_recover(world: World) -> None:
    world.site.wait(2)  # a recovery loses the writes that the survivor has not received yet
    if settled_status(world)["health"] != "healthy":
        return
    survivor = world.dice.choice(world.machines)
    world.site.halt(world.machines, is_power_cut=True)
    inspect_outside(world)
    if world.site.ask(survivor, "recover", "--yes")[0] != 0:
        world.boot()
        return
    world.formers = [machine for machine in world.machines if machine is not survivor]
    _begin_a_generation(world, survivor)


@act("", 2 * FOLLOW_UP, 99, lambda world: world.is_paused and is_calm(world))
def resume(world: World) -> None:
    world.is_paused = False
    is_resumed = world.ask("resume") or (world.schedule and world.ask("backup", "schedule", "resume"))  # before 0.14
    if is_resumed and world.schedule:
        run_the_backup_schedule(world)


@act("recoveries", 1.5 * FOLLOW_UP, 1, lambda world: is_calm(world) and len(world.formers) > 1)
def former_members_get_their_power_back(world: World) -> None:
    """Their services start them, clients find them, and their night comes. Then the operator stops them."""
    site, former, cluster = world.site, world.formers[0], f"cluster {world.generation - 1}"
    client = site.client(former)
    with world.cut(*([world.outside.link] if world.outside else [])):  # they cannot know that the replica is not theirs
        for machine in world.formers:
            site.boot(machine, "--member")
        if comes_true(lambda: client.send("PUT", f"{BUCKET}/stray", b"stray").is_ok, DOUBTFUL_SECONDS):
            site.note(f"for n in $(seq {BUSY_WRITES_COUNT}); do curl -X PUT -d stray {client.url}/{BUCKET}/stray; done")
            for _ in range(BUSY_WRITES_COUNT):
                client.send("PUT", f"{BUCKET}/stray", b"stray")
            if world.schedule:
                series_of(world, world.schedule[0], cluster).runs_count += 1
                site.ask(former, "backup", "schedule", "run", "--wait", seconds=45)
        site.halt(world.formers)
    if world.schedule:
        inspect_backups(world, world.schedule[0], cluster)


def join(world: World, machine: Machine, *options: str) -> bool:
    world.site.halt([machine])
    code, output = world.site.ask(world.first, "token")
    if code != 0:
        return False
    world.site.boot(machine, *options, token=output.split()[0])
    return world.site.serves(machine)


@act("recoveries", 0.5, 99, lambda world: is_calm(world) and world.formers)
def bring_back_the_former_members(world: World) -> None:
    while world.formers:
        machine = world.formers.pop()
        # What clients wrote to the former cluster was never owed by this one.
        if not join(world, machine, "--rejoin") and not join(world, machine, "--rejoin", "--discard-writes"):
            world.report(Promise.ACKNOWLEDGED, f"{machine.name} cannot bring its objects back")
            raise Abandoned
        world.machines.append(machine)
    settled_status(world)
