"""Upgrades from an earlier release, and clones of a node."""

from tests.operator.acts import act, is_calm
from tests.operator.acts.disks import settled_status
from tests.operator.inspection import Refused, inspect_node
from tests.operator.judge import Promise
from tests.operator.site import DOUBTFUL_SECONDS, READY_SECONDS
from tests.operator.world import KEYS, Clone, World


def _copy_the_disks(world: World) -> None:
    machine = world.first
    copies = [world.site.disk(f"copy{world.step}-{disk.path.name}", disk.is_ssd) for disk in machine.disks]
    for disk, copy in zip(machine.disks, copies, strict=True):
        world.site.shell("cp", "-a", f"{disk.path}/.", copy.path)
        world.site.unmount(copy)
    world.clone = Clone(machine.node.software, copies, world.judge.holdings.copy())


@act("", 8, 1, lambda world: not world.is_upgraded and world.has_right_clocks)
def upgrade(world: World) -> None:
    """Node by node. The operator of a single node keeps a clone as a way back, as the manual suggests."""
    for machine in world.dice.sample(world.machines, len(world.machines)):
        settled_status(world)
        world.site.halt([machine])
        if len(world.machines) == 1 and "clones" in world.topics:
            _copy_the_disks(world)
        machine.node.software = world.software
        world.boot(machine)
        world.use()
    settled_status(world)


@act("clones", 3, 1, lambda world: is_calm(world) and len(world.machines) == 1 and not world.clone)
def clone_the_node(world: World) -> None:
    world.site.halt(world.machines)
    _copy_the_disks(world)
    world.boot()


@act("clones", 3, 99, lambda world: is_calm(world) and world.clone and len(world.machines) == 1)
def try_the_clone(world: World) -> None:
    """Start it on the same machine, with the release that made it, and away from the destinations of the original."""
    clone, site, world.clone = world.clone, world.site, None
    site.halt(world.machines)
    for disk in clone.disks:
        site.mount(disk)
    machine = site.machine(clone.software, clone.disks, world.first.name)
    machine.node.disks = [disk.path for disk in clone.disks]
    if world.usb:
        site.unmount(world.usb)
    with world.cut(*([world.outside.link, world.outside.backup_link] if world.outside else [])):
        site.boot(machine)
        is_judged = clone.software == world.software
        if site.serves(machine, READY_SECONDS if is_judged else DOUBTFUL_SECONDS):
            try:
                if is_judged:
                    inspect_node(world, machine, clone.holdings)
            except Refused as refusal:
                world.report(Promise.ACKNOWLEDGED, f"on the clone, {refusal}")
            world.send(site.client(machine), "PUT", world.dice.choice(KEYS), world.judge.next_number())
            site.wait(10)
        elif is_judged:
            world.report(Promise.ACKNOWLEDGED, "the clone does not serve")
        site.halt([machine])
    for disk in clone.disks:
        site.unmount(disk)
    if world.usb:
        site.mount(world.usb)
    world.boot()
