"""Look at the cluster, its backups and its replicas as a user can, and tell the judge what is there.

Invariant: a refusal is a breach only if it lasts, and either status says "healthy" or nothing is wrong with the site.
"""

import shutil
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial
from typing import Final

from tests.harness.waiting import NotInTime, eventually
from tests.operator.judge import (
    ABSENT,
    DAY,
    PERIODS,
    RUN_SECONDS,
    Holdings,
    Objects,
    Pair,
    Promise,
    Series,
    Value,
    value_of,
)
from tests.operator.outside import REPLICAS
from tests.operator.s3 import Client
from tests.operator.site import Machine
from tests.operator.world import BUCKET, KEYS, Abandoned, Shelf, World

PATIENCE_SECONDS: Final = 90.0
SHORT_PATIENCE_SECONDS: Final = 10.0
REPLICATION_SECONDS: Final = 45.0  # a target that was down is tried at least every 30 s
LATE_SECONDS_MAX: Final = 60 * DAY  # by which a lock may be listed as ending late


class Refused(Exception):
    """The cluster did not say what is there."""


def comes_true(statement: Callable[[], object], seconds: float, pause: float = 0.5) -> bool:
    """Wait for something that is not promised."""
    with suppress(NotInTime):
        return bool(eventually(statement, seconds, "", pause))
    return False


def read(client: Client, path: str, seconds: float = 0) -> Value:
    """Raises Refused."""
    responses = []

    def is_answered() -> bool:
        responses.append(client.send("GET", path))
        return responses[-1].status in (200, 404)

    if not comes_true(is_answered, seconds):
        raise Refused(f"GET {path} gets {responses[-1].status or 'no response'}")
    return value_of(responses[-1].body) if responses[-1].is_ok else None


def inspect(world: World) -> None:
    """Check every promise that costs at most one command. Raises Abandoned."""
    machine = world.dice.choice([each for each in world.machines if each.node.is_running] or [world.first])
    is_sound = world.has_right_clocks and not world.formers
    try:
        inspect_node(world, machine, world.judge.holdings, PATIENCE_SECONDS if is_sound else SHORT_PATIENCE_SECONDS)
        _inspect_scheduled_snapshots(world, machine)
    except Refused as refusal:
        if is_sound:
            world.report(Promise.ACKNOWLEDGED, f"{refusal}, and status is {world.site.status(machine)['health']}")
            raise Abandoned from refusal
        world.site.note(f"# {refusal}")
    _inspect_keys(world, machine)
    _inspect_health(world, machine)
    inspect_outside(world)


def inspect_node(world: World, machine: Machine, owed: Holdings, seconds: float = PATIENCE_SECONDS) -> None:
    """Read all that a node owes, and try to delete what is locked. Raises Refused."""
    client, judge = world.site.client(machine), world.judge
    seen = {name: read(client, name, seconds) for name in owed.objects}
    judge.compare(Promise.ACKNOWLEDGED, f"on {machine.name}", owed.objects, seen)
    for path, lock in list(owed.locks.items()):
        if lock.until < world.site.now() + PATIENCE_SECONDS:
            continue
        status = client.send("DELETE", path).status
        if read(client, path, seconds) != lock.value:
            left = f"{(lock.until - world.site.now()) / DAY:.1f} days left of its lock from step {lock.step}"
            world.report(Promise.LOCKED, f"DELETE {path} got {status}, and the version is gone with {left}")
            del owed.locks[path]
    for name, snapshot in list(owed.snapshots.items()):
        is_locked = snapshot.locked_until > world.site.now() + PATIENCE_SECONDS
        if is_locked and world.site.ask(machine, "snapshot", "delete", BUCKET, name, "--yes", is_quiet=True)[0] == 0:
            world.report(Promise.LOCKED, f"`mys3d snapshot delete {BUCKET} {name}` deleted a locked snapshot")
            del owed.snapshots[name]
            continue
        judge.compare(Promise.ACKNOWLEDGED, f"in snapshot {name}", snapshot.objects, _read_all(client, name, seconds))


def _read_all(client: Client, snapshot: str, seconds: float) -> dict[str, Value]:
    return {name: read(client, name.replace(BUCKET, f"sthree-{BUCKET}--{snapshot}", 1), seconds) for name in KEYS}


def list_snapshots(world: World, machine: Machine) -> dict[str, dict]:
    """Raises Refused."""
    listing = world.site.look(machine, "snapshot", "list", BUCKET, "--data", machine.node.data)
    if listing is None:
        raise Refused("`mys3d snapshot list` fails")
    return {each["name"]: each for bucket in listing for each in bucket["snapshots"]}


def inspect_end_of_lock(world: World, name: str, until: float) -> None:
    listed: dict[str, dict] = {}

    def is_listed() -> bool:
        with suppress(Refused):
            listed.update(list_snapshots(world, world.first))
        return name in listed

    if not comes_true(is_listed, PATIENCE_SECONDS, 3):
        world.report(Promise.LOCKED, f"the new snapshot {name} is not listed")
    elif (late_seconds := listed[name]["locked_until"] / 1000 - until) > LATE_SECONDS_MAX:
        world.report(Promise.UNLOCKED, f"snapshot {name} is locked {late_seconds / DAY:.0f} days too long")


def inspect_schedule_of_snapshots(world: World) -> None:
    """With a right and confirmed time, each period has its snapshot. One for the next period counts as well."""
    missing = set(world.snapshots.series if world.snapshots else ())

    def is_complete() -> bool:
        with suppress(Refused):
            for each in list_snapshots(world, world.first).values():
                number = PERIODS.get(each["schedule"])
                if number and number(each["created_at"] / 1000) - number(world.site.now()) in (0, 1):
                    missing.discard(each["schedule"])
        return not missing

    if missing and not comes_true(is_complete, PATIENCE_SECONDS, 5):
        world.report(Promise.KEPT, f"the schedule takes no snapshot that is {' or '.join(sorted(missing))}")


def count_periods(world: World, shelf: Shelf) -> None:
    """A new period makes one snapshot due, however many periods were missed."""
    for period, series in shelf.series.items():
        series.runs_count += PERIODS[period](world.site.now()) != PERIODS[period](shelf.looked_at)
    shelf.looked_at = world.site.now()


def _inspect_scheduled_snapshots(world: World, machine: Machine) -> None:
    if (shelf := world.snapshots) is None:
        return
    for name in (name for each in shelf.series.values() for name in each.locked_at(world.site.now() + RUN_SECONDS)):
        world.site.ask(machine, "snapshot", "delete", BUCKET, name, "--yes", is_quiet=True)
    listed, client = list_snapshots(world, machine), world.site.client(machine)
    looked_at = shelf.looked_at
    count_periods(world, shelf)
    for period, series in shelf.series.items():
        for name in sorted(name for name in listed.keys() - shelf.names if listed[name]["schedule"] == period):
            # Its date tells whether it was taken before or after days on which the machines were off.
            date = listed[name]["created_at"] / 1000
            taken_at = date if date <= world.site.now() else looked_at - RUN_SECONDS
            holdings = world.judge.since(min(looked_at, date) - RUN_SECONDS)
            series.add(name, holdings, not shelf.is_doubtful, taken_at)
        world.judge.see_series("snapshot", series, listed)
        for name, member in series.members.items():
            if series.may_lose(member) or member.holdings is None:
                continue
            seen = _read_all(client, name, SHORT_PATIENCE_SECONDS)
            world.judge.compare(Promise.KEPT, f"in snapshot {name}", member.holdings.objects, seen)
            member.holdings.objects = {key: frozenset([value]) for key, value in seen.items()}
    shelf.names, shelf.is_doubtful = set(listed), not world.has_right_clocks


def _inspect_keys(world: World, machine: Machine) -> None:
    """Try every secret that a key has ever had. A breach is reported once."""
    keys = world.judge.keys

    def works(pair: Pair) -> bool:
        return replace(world.site.client(machine), keys=pair).send("GET", KEYS[0]).status in (200, 404)

    for pair in sorted(keys.working | keys.revoked):
        if pair in keys.excused:
            continue
        if pair in keys.revoked and works(pair):
            world.report(Promise.REVOKED, f"{pair[0]} works with the secret {pair[1]}")
            keys.excused.add(pair)
        elif pair in keys.working and not comes_true(partial(works, pair), SHORT_PATIENCE_SECONDS):
            world.report(Promise.DECLARED, f"{pair[0]} is refused with the secret {pair[1]}")
            keys.excused.add(pair)


def _inspect_health(world: World, machine: Machine) -> None:
    """A node that calls its cluster healthy takes a write and serves it."""
    client = world.site.client(machine)

    def works() -> bool:
        return client.send("PUT", f"{BUCKET}/probe", b"probe").is_ok and client.send("GET", f"{BUCKET}/probe").is_ok

    def is_true() -> bool:
        return works() or world.site.status(machine)["health"] != "healthy"

    if not comes_true(is_true, PATIENCE_SECONDS, 3):
        world.report(Promise.HEALTHY, f"{machine.name} is healthy, and does not store and serve an object")


def inspect_outside(world: World) -> None:
    if world.schedule:
        inspect_backups(world, world.schedule[0], world.cluster)
    if world.is_replicated:
        for name, value in read_replicas(world).items():
            world.judge.see_replica(name, value)


def inspect_backups(world: World, destination: str, maker: str, holdings: Holdings | None = None) -> None:
    """New backups are those of the cluster `maker`. They have `holdings`, or what it owed since the last look."""
    shelf = world.backups[destination]
    names = list_backups(world, destination)
    new, own = sorted(names - shelf.names), series_of(world, destination, maker)
    for name in new:
        if holdings is not None and name == new[-1]:
            own.made_count = max(own.made_count, own.runs_count - 1)  # it was awaited, so no earlier run is left
            own.add(name, holdings, not shelf.is_doubtful)
        else:
            recent = world.judge.since(shelf.looked_at - RUN_SECONDS) if maker == world.cluster else None
            own.add(name, recent, not shelf.is_doubtful)
    for cluster, series in shelf.series.items():
        world.judge.see_series(f"in {destination}, {cluster}'s backup", series, names)
    shelf.names, shelf.looked_at, shelf.is_doubtful = names, world.site.now(), not world.has_right_clocks


def series_of(world: World, destination: str, cluster: str) -> Series:
    keep = world.schedule[1] if world.schedule and world.schedule[0] == destination else None
    return world.backups[destination].series.setdefault(cluster, Series(keep))


def list_backups(world: World, destination: str) -> set[str]:
    """As the judged software lists them with a right clock, without which the other store would refuse it."""
    machine = Machine(replace(world.first.node, software=world.software), world.first.disks)
    return {each["name"] for each in world.site.look(machine, "backup", "list", destination) or ()}


def read_replicas(world: World) -> dict[str, Value]:
    client = world.outside.client
    return {name: read(client, name.replace(BUCKET, REPLICAS, 1), PATIENCE_SECONDS) for name in KEYS}


def is_replica_current(world: World) -> bool:
    owed = world.judge.holdings.objects
    return all(value in owed.get(name, ABSENT) for name, value in read_replicas(world).items())


def inspect_replication_status(world: World) -> None:
    """Replication that has nothing to send and no complaint has made the target equal."""

    def is_true() -> bool:
        if is_replica_current(world):
            return True
        targets = world.site.look(world.first, "replicate", "status", BUCKET, "--data", world.first.node.data)
        doubts = ("is_listing", "pending_count", "failed_count", "trouble")
        return targets is not None and all(not each["is_enabled"] or any(map(each.get, doubts)) for each in targets)

    if not comes_true(is_true, PATIENCE_SECONDS, 5):
        world.report(
            Promise.HEALTHY, f"replication reports nothing left to do, and the target has {read_replicas(world)}"
        )


def export(world: World, sources: Iterable[object], names: Iterable[str], *options: str) -> Mapping[str, Value]:
    folder = world.site.top / "export"
    world.site.run(world.first, "export", *sources, folder, *options)
    seen = {name: value_of((folder / name).read_bytes()) if (folder / name).exists() else None for name in names}
    if folder.exists():
        shutil.rmtree(folder)
    return seen


def inspect_contents_of_backups(world: World) -> None:
    """Export the oldest backup of each series, which is the one that lost most of its neighbours."""
    for destination, shelf in world.backups.items():
        inspect_backups(world, destination, world.cluster)
        for series in shelf.series.values():
            known = [(name, each.holdings) for name, each in series.members.items() if not series.may_lose(each)]
            for name, holdings in [pair for pair in known if pair[1]][:1]:
                owed: Objects = holdings.objects
                seen = export(world, [destination], owed, "--backup", name)
                world.judge.compare(Promise.KEPT, f"in backup {name}", owed, seen)
