"""Snapshots, their locks and schedules, lifecycle rules, and backups."""

from tests.operator.acts import SETUP, act, is_calm
from tests.operator.inspection import (
    PATIENCE_SECONDS,
    comes_true,
    inspect_backups,
    inspect_end_of_lock,
    list_backups,
    series_of,
)
from tests.operator.judge import DAY, PERIODS, Series, Snapshot
from tests.operator.outside import BACKUPS
from tests.operator.site import REFUSED
from tests.operator.world import BUCKET, VAULT, Shelf, World

RULE = (
    b"<LifecycleConfiguration><Rule><ID>old</ID><Filter></Filter><Status>Enabled</Status>"
    b"<Expiration><Days>180</Days></Expiration></Rule></LifecycleConfiguration>"
)
RETENTION = (
    b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>"
    b"<Mode>COMPLIANCE</Mode><Days>2</Days></DefaultRetention></Rule></ObjectLockConfiguration>"
)


@act("snapshots", SETUP, 1)
def schedule_snapshots(world: World) -> None:
    counts = {period: world.dice.choice([1, 1, 2, 3]) for period in world.dice.sample(sorted(PERIODS), 2)}
    words = [word for period, count in counts.items() for word in (f"--{period}", count)]
    shelf = Shelf(world.site.now(), {period: Series(count, runs_count=1) for period, count in counts.items()})
    shelf.is_doubtful = not world.has_right_clocks
    if world.require("snapshot", "schedule", BUCKET, *words):
        world.snapshots = shelf


@act("snapshots", 0.5, when=is_calm)
def take_a_snapshot(world: World) -> None:
    if world.require("snapshot", "create", BUCKET, name := f"step{world.step}"):
        world.judge.holdings.snapshots[name] = Snapshot(dict(world.judge.holdings.objects))


@act("locks", when=is_calm)
def lock_a_snapshot(world: World) -> None:
    days, name = world.dice.choice([1, 30]), f"step{world.step}"
    until = world.site.now() + days * DAY
    if world.require("snapshot", "create", BUCKET, name, "--lock", f"{days}d", "--yes"):
        world.judge.holdings.snapshots[name] = Snapshot(dict(world.judge.holdings.objects), until)
        inspect_end_of_lock(world, name, until)


@act("clock steps", 4, 2, lambda world: is_calm(world) and world.snapshots)
def lengthen_the_locks_of_the_schedule(world: World) -> None:
    """They cover the snapshots that exist, too. The alarm stays off, because the clients overwrite so much."""
    series = world.snapshots.series
    days = max(each.lock_seconds for each in series.values()) // DAY + world.dice.choice([1, 2, 4])  # 240 hours fit
    words = [word for period in series for word in (f"--lock-{period}", f"{days}d")]
    if world.require("snapshot", "schedule", BUCKET, *words, "--alarm", 0, "--yes"):
        for each in series.values():
            each.lock_seconds = days * DAY


@act("clock steps", SETUP, 1, is_calm)
def retain_by_default(world: World) -> None:
    client = world.site.client(world.first)
    status = client.send("PUT", f"{VAULT}?object-lock", RETENTION).status
    world.site.note(f"curl -X PUT -d '{RETENTION.decode()}' {client.url}/{VAULT}?object-lock  # {status}")
    if world.expect(status == 200, "a default retention"):
        world.retention_seconds = 2 * DAY


@act("lifecycle", SETUP, 1, is_calm)
def expire_old_objects(world: World) -> None:
    """No history lasts as long as the rule's days, so it must never delete anything."""
    client = world.site.client(world.first)
    status = client.send("PUT", f"{BUCKET}?lifecycle", RULE).status
    world.site.note(f"curl -X PUT -d '{RULE.decode()}' {client.url}/{BUCKET}?lifecycle  # {status}")
    assert status not in range(400, 500), f"the rule gets {status}"
    world.expect(status == 200, "a lifecycle rule")


def _destination(world: World, name: str) -> str:
    if "remote backups" in world.topics:
        destination = f"{world.outside.backup_link.url}/{BACKUPS}/{name}"
    else:
        world.usb = world.usb or world.site.disk("usb")
        destination = f"{world.usb.path}/{name}"
    world.backups.setdefault(destination, Shelf(world.site.now(), is_doubtful=not world.has_right_clocks))
    return destination


@act("backups", SETUP, 1)
def schedule_backups(world: World) -> None:
    destination, keep = _destination(world, "nightly"), world.dice.choice([1, 1, 2, 3])
    if world.require("backup", "schedule", "set", destination, "--every", "1d", "--keep", keep):
        world.schedule = destination, keep
        world.judge.set_up("backup schedule")
        series_of(world, destination, world.cluster).runs_count += 1
        seconds = PATIENCE_SECONDS if world.is_in_order else PATIENCE_SECONDS / 2
        world.expect(comes_true(lambda: list_backups(world, destination), seconds, 3), "the first scheduled backup")


@act("backups", 1.5, 3, lambda world: world.schedule and world.has_right_clocks)
def run_the_backup_schedule(world: World) -> None:
    destination, holdings = world.schedule[0], world.judge.holdings.copy()
    code, _ = world.site.ask(world.first, "backup", "schedule", "run", "--wait")
    is_excused = code == REFUSED and world.judge.may_lack("backup schedule")
    world.expect(code == 0 or is_excused, "a requested run of the backup schedule")
    series_of(world, destination, world.cluster).runs_count += code != REFUSED
    inspect_backups(world, destination, world.cluster, None if code else holdings)


@act("backups", when=lambda world: world.has_right_clocks)
def back_up_by_hand(world: World) -> None:
    destination, holdings = _destination(world, "by-hand"), world.judge.holdings.copy()
    world.backups[destination].is_doubtful = False  # nothing else writes there
    is_done = world.require("backup", destination)
    inspect_backups(world, destination, world.cluster, holdings if is_done else None)
