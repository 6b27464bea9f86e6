"""Changes of disks and settings, and failures that status says the cluster survives."""

from typing import Any

from tests.harness.software import TODAY
from tests.operator.acts import act, is_calm
from tests.operator.inspection import PATIENCE_SECONDS, comes_true, export, inspect
from tests.operator.judge import SMALL_BYTES_MAX, Promise, body_of
from tests.operator.site import Disk, Machine
from tests.operator.world import World


def settled_status(world: World) -> dict[str, Any]:
    """The status once it is healthy, or after a while. A failure before that is one on top of another."""
    seen = []

    def is_healthy() -> bool:
        seen.append(world.site.status(world.first))
        return seen[-1]["health"] == "healthy"

    comes_true(is_healthy, PATIENCE_SECONDS / 2, 2)
    return seen[-1]


def _tolerance(status: dict[str, Any], what: str) -> int:
    return (status.get("tolerance") or {}).get(what) or 0


def add(world: World, machine: Machine, disks: list[Disk]) -> None:
    code, plan = world.site.ask(machine, "disk", "add", *(disk.path for disk in disks), "--yes")
    for disk in disks:
        machine.spares.remove(disk)
        if code in (0, 8):  # 8: it has begun, and is blocked
            machine.disks.append(disk)
            disk.may_hold_metadata = not (disk.is_ssd and world.is_tiered) or "metadata" in plan
    world.site.wait(5)


@act("disks", 3, 3, lambda world: is_calm(world) and any(machine.spares for machine in world.machines))
def add_a_disk(world: World) -> None:
    machine = world.dice.choice([machine for machine in world.machines if machine.spares])
    weights = [3 if world.is_tiered and disk.is_ssd else 1 for disk in machine.spares]  # tiering is there for SSDs
    add(world, machine, world.dice.choices(machine.spares, weights))


@act("disks", 0.5, when=lambda world: is_calm(world) and _removable(world.first))
def remove_a_disk(world: World) -> None:
    machine = world.first
    disk = world.dice.choice(_removable(machine))
    successors = [each for each in machine.spares if each.is_ssd == disk.is_ssd][: world.dice.randrange(2)]
    words = ["replace", disk.path, successors[0].path] if successors else ["remove", disk.path]
    code, _ = world.site.ask(machine, "disk", *words, "--yes")
    is_done, is_released = code == 0, machine.node.software != TODAY  # releases wait for garbage collection
    world.expect(
        code in (0, 7, 8) or is_released, f"`mys3d disk {words[0]}`, which neither ends nor names an obstacle,"
    )
    machine.spares = [each for each in machine.spares if each not in successors]
    machine.disks += successors  # also after a refusal, because the change may have begun
    if is_done:
        machine.disks.remove(disk)
        world.site.unmount(disk)


def _removable(machine: Machine) -> list[Disk]:
    """The start command has to keep one of its disks."""
    return machine.disks[1:]


@act("disks", 5, 1, is_calm)
def switch_tiering_on(world: World) -> None:
    world.is_tiered = world.ask("disk", "tiering", "on", "--yes")


@act("disks", 0.7, when=is_calm)
def change_survive(world: World) -> None:
    # With several machines, a survivor of a recovery could not read coded objects alone.
    coding = world.dice.choice([[], ["--erasure-coding"]]) if len(world.machines) == 1 else []
    world.ask("survive", world.dice.randrange(3), *coding, "--yes")


@act("disks", 0.7, when=is_calm)
def change_a_setting(world: World) -> None:
    setting = world.dice.choice(["survive=0", "survive=0", "straggler_ms=50", "erasure_coding_after_ms=0"])
    before = _tolerance(settled_status(world), "disks_without_loss")
    code, output = world.site.ask(world.first, "settings", setting)
    if code == 0 and "plan" not in output:
        world.site.wait(4)
        after = settled_status(world)
        if after["health"] == "healthy" and (count := _tolerance(after, "disks_without_loss")) < before:
            world.report(Promise.PROTECTED, f"after {setting}, {count} disks may fail instead of {before}")


@act("disks", 3, when=lambda world: is_calm(world) and not world.formers and len(world.first.disks) > 1)
def lose_a_disk(world: World) -> None:
    """The disk is away for one run of the node, or for an export if the node is not promised to run without it."""
    machine, status = world.first, settled_status(world)
    disk = world.dice.choice([each for each in machine.disks if not each.may_hold_metadata] or machine.disks)
    is_survived = status["health"] == "healthy" and _tolerance(status, "disks") >= 1
    if not is_survived and (disk.may_hold_metadata or len(world.machines) > 1):
        return
    world.halt(machine)
    world.site.unmount(disk)
    if is_survived:
        _run_without(world, machine, disk)
    else:
        _export_without(world, machine, disk)
    world.site.mount(disk)
    world.boot(machine)


def _run_without(world: World, machine: Machine, disk: Disk) -> None:
    others = [each for each in world.machines if each is not machine]
    if not others:  # a node with others may refuse to start, as long as they serve
        if disk.path == machine.node.data:
            machine.node.data = next(each.path for each in machine.disks if each is not disk)
            machine.node.disks = [each.path for each in machine.disks]
        world.boot(machine)
    elif len(others) == 1:
        return
    inspect(world)
    world.use()
    world.halt(machine)


def _export_without(world: World, machine: Machine, disk: Disk) -> None:
    """With tiering, large objects lie on hard disks, and "a failed SSD takes no other disk out of service"."""
    if any(each.is_ssd and each.may_hold_metadata for each in machine.disks):
        return
    large = {
        name: values
        for name, values in world.judge.holdings.objects.items()
        if all(value and len(body_of(value)) > SMALL_BYTES_MAX for value in values)
    }
    seen = export(world, [each.path for each in machine.disks if each is not disk], large)
    world.judge.compare(Promise.PROTECTED, f"without the SSD {disk.path}, whose plan named no metadata", large, seen)


@act("", 0.7, when=lambda world: is_calm(world) and len(world.machines) > 2 and not world.formers)
def lose_a_machine(world: World) -> None:
    status = settled_status(world)
    if status["health"] == "healthy" and _tolerance(status, "nodes") >= 1:
        world.halt(machine := world.dice.choice(world.machines))
        inspect(world)
        world.use()
        world.boot(machine)


@act("", 0.3)
def reboot(world: World) -> None:
    world.halt()
    world.boot()
