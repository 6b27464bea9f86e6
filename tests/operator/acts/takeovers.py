"""A single machine that begins as the volume of a MinIO, and what happens to MinIO's files afterwards."""

from typing import Final

from tests.operator.acts import act, is_calm
from tests.operator.acts.stores import use_the_source
from tests.operator.inspection import Refused, comes_true, inspect_node
from tests.operator.judge import ABSENT, DAY, Promise
from tests.operator.site import DOUBTFUL_SECONDS, READY_SECONDS, REFUSED
from tests.operator.world import BUCKET, KEYS, Abandoned, Takeover, World

TOPIC: Final = "takeovers"


def begin(world: World) -> None:
    """The first start, at which the clock may be behind."""
    machine, site = world.first, world.site
    machine.node.disks = [machine.node.data]  # for `mys3d server`
    assert world.send(world.outside.client, "PUT", BUCKET).is_ok
    _use_minio(world)
    world.takeover = Takeover(dict(world.source))
    for name, value in world.source.items():
        world.judge.wrote(name, value, is_acknowledged=True)
    if world.dice.random() < 0.3:
        machine.error_seconds = -400 * DAY
        site.boot(machine)
        world.is_time_confirmed = not site.serves(machine)
        site.halt([machine])
        machine.error_seconds = 0
    world.boot()


def _use_minio(world: World) -> None:
    """Its clients also write keys that those of the node write. Then it is stopped."""
    use_the_source(world)
    for name in world.dice.sample(KEYS, 2):
        world.source[name] = world.judge.next_number()
        assert world.send(world.outside.client, "PUT", name, world.source[name]).is_ok
    world.outside.kill()


def _has_minio(world: World) -> bool:
    return is_calm(world) and world.takeover is not None and (world.outside.disk.path / ".minio.sys").exists()


@act(TOPIC, 1, when=_has_minio)
def remove_files_by_hand(world: World) -> None:
    """To free space. Only an update that is confirmed afterwards may take that for a deletion by a client."""
    names = [name for name in sorted(world.source) if (world.outside.disk.path / name).exists()]
    for name in world.dice.sample(names, min(3, len(names))):
        world.site.shell("rm", "-r", world.outside.disk.path / name)
        world.source[name] = None


def _update(world: World) -> None:
    """Until the next start has ended, an object may have either value. One that clients wrote here stays."""
    takeover, option = world.takeover, world.dice.choice([[], [], [], [], ["--keep-deleted"], ["--ignore"]])
    if not world.require("takeover", "update", *option, "--yes"):
        return
    takeover.is_updating, takeover.may_delete = option != ["--ignore"], takeover.may_delete and not option
    for name, value in world.source.items() if takeover.is_updating else ():
        is_own = name in KEYS and not world.judge.holdings.objects.get(name, ABSENT) & {None, *takeover.offered}
        if not is_own and value != takeover.imported.get(name) and (value or takeover.may_delete):
            world.judge.wrote(name, value, is_acknowledged=False)
            takeover.offered.add(value)


def _serves(world: World) -> bool:
    """Start the node, and accept the differences if it waits for that."""
    node = world.first.node
    world.site.boot(world.first)
    comes_true(lambda: not node.is_running or node.is_ready() or "takeover accept" in node.output(), READY_SECONDS)
    if node.is_running and not node.is_ready():
        world.ask("takeover", "accept", "--yes")
    return world.site.serves(world.first)


@act(TOPIC, 5, 3, _has_minio)
def go_back_to_minio_and_return(world: World) -> None:
    """Files may be removed at any moment. The update comes before the start, or after the start was refused."""
    takeover = world.takeover
    world.halt()
    world.outside.start()
    _use_minio(world)
    deeds = [_update, remove_files_by_hand]
    for deed in world.dice.sample(deeds, world.dice.choice([0, 1, 2, 2, 2])):
        deed(world)
    is_serving = _serves(world)
    if not is_serving and not world.first.node.is_running and world.first.node.ended() == REFUSED:
        _update(world)
        is_serving = _serves(world)
    if not is_serving:
        world.report(Promise.ACKNOWLEDGED, "the node does not serve after an update")
        raise Abandoned
    if takeover.is_updating:
        takeover.is_updating = False
        for name, value in world.source.items():
            if value and name not in KEYS:
                world.judge.wrote(name, value, is_acknowledged=True)
        # An object that was left out for one that clients wrote here is still to come, should they delete theirs.
        arrived = {name for name, value in world.source.items() if name not in KEYS or value in takeover.offered}
        takeover.imported |= {name: value for name, value in world.source.items() if value and name in arrived}


@act(TOPIC, 2, when=lambda world: _has_minio(world) and world.step > 3)
def delete_the_files_of_minio(world: World) -> None:
    """The operator may remove the rest too, except for what the manual says to keep."""
    world.ask("takeover", "accept", "--yes")
    if not world.ask("takeover", "delete-files", *world.dice.choice([[], ["--also-deleted"]]), "--yes"):
        return
    world.takeover.may_delete = False
    if world.dice.random() < 0.6:
        rest = sorted(each for each in world.outside.disk.path.iterdir() if not each.name.startswith(".mys3d"))
        world.site.shell("rm", "-r", *rest)


@act(TOPIC, 2, 3, lambda world: is_calm(world) and world.takeover)
def start_the_volume_with_the_other_command(world: World) -> None:
    """`start` in place of `server`, as in a container that has lost its command. If it serves, it owes everything."""
    machine, breaches_count = world.first, len(world.breaches)
    world.halt()
    disks, machine.node.disks = machine.node.disks, ()
    world.site.boot(machine)
    if world.site.serves(machine, DOUBTFUL_SECONDS):
        try:
            inspect_node(world, machine, world.judge.holdings)
        except Refused as refusal:
            world.report(Promise.ACKNOWLEDGED, f"after `mys3d start`, {refusal}")
    if len(world.breaches) > breaches_count:
        raise Abandoned
    world.site.halt([machine])
    machine.node.disks = disks
    world.boot()
