"""Replication to the other store, imports from it, and its accidents."""

from tests.operator.acts import SETUP, act, is_calm
from tests.operator.inspection import PATIENCE_SECONDS, comes_true, inspect_replication_status
from tests.operator.judge import Value
from tests.operator.outside import REPLICAS, SOURCES
from tests.operator.s3 import ACCESS_KEY, SECRET_KEY
from tests.operator.world import BUCKET, World


@act("replication", SETUP, 1, lambda world: world.has_right_clocks)
def replicate(world: World) -> None:
    (secret := world.site.top / "secret").write_text(SECRET_KEY)
    words = [f"{world.outside.link.url}/{REPLICAS}", "--access-key", ACCESS_KEY, "--secret-file", secret]
    world.is_replicated = world.require("replicate", "add", BUCKET, *words, *world.dice.choice([[], ["--deletes"]]))
    if world.is_replicated:
        world.judge.set_up("replication")


@act("replication", 0.5, 1, lambda world: is_calm(world) and world.is_replicated and not world.is_paused)
def empty_the_target(world: World) -> None:
    """Someone at the other site deletes the bucket and creates it again. Status has to notice it."""
    client = world.outside.client
    if world.outside.link.is_cut:
        return
    assert world.send(client, "DELETE", REPLICAS, x_minio_force_delete="true").is_ok
    assert world.send(client, "PUT", REPLICAS).is_ok
    world.judge.forget_replicas()
    if world.is_replica_comparable:
        inspect_replication_status(world)
    world.expect(world.ask("replicate", "resync", BUCKET, "--yes") or world.judge.may_lack("replication"), "a resync")


def use_the_source(world: World) -> None:
    for name in (f"{bucket}/s{number}" for bucket in SOURCES for number in world.dice.sample(range(8), 4)):
        value: Value = None if world.source.get(name) and world.dice.random() < 0.2 else world.judge.next_number()
        assert world.send(world.outside.client, "DELETE" if value is None else "PUT", name, value).is_ok
        world.source[name] = value


@act("imports", 4, 3, lambda world: is_calm(world) and not world.outside.link.is_cut)
def import_the_other_store(world: World) -> None:
    """Over a slow link, so that an accident can happen meanwhile."""
    link = world.outside.link
    use_the_source(world)
    accident = world.dice.choice([None, _lose_power, _restart_without_the_disk, _restart_without_the_disk])
    if is_first := world.done["import the other store"] == 1:  # it has nothing to lose yet
        accident = None
    for name, value in world.source.items():
        world.judge.wrote(name, value, is_acknowledged=False)
    link.is_slow = accident is not None
    buckets = [word for bucket in SOURCES for word in ("--bucket", bucket)]
    is_begun = world.ask("import", link.url, *buckets, "--yes", "--no-wait")
    if is_begun and accident:
        world.site.wait(0.5)
        accident(world)
        is_begun = accident is _lose_power
    link.is_slow = False
    if is_begun and world.ask("import", "status", "--wait", seconds=PATIENCE_SECONDS):
        for name, value in world.source.items():
            world.judge.wrote(name, value, is_acknowledged=True)
    else:
        world.expect(not is_first, "the first import")
        world.ask("import", "cancel")


def _lose_power(world: World) -> None:
    world.site.halt(world.machines, is_power_cut=True)
    world.boot()


def _restart_without_the_disk(world: World) -> None:
    """The other store comes back on the empty mount point, and its clients go on. Later someone mounts the disk."""
    outside, site = world.outside, world.site
    with world.cut(outside.backup_link):
        with world.cut(outside.link):
            outside.kill()
            site.unmount(outside.disk)
            outside.start()
            for bucket in SOURCES:
                world.send(outside.client, "PUT", f"{bucket}/stray", world.judge.next_number())
        outside.link.is_slow = False
        comes_true(lambda: _has_import_ended(world), 30, 3)
        outside.kill()
        site.mount(outside.disk)
        outside.start()
    world.is_replica_comparable = False


def _has_import_ended(world: World) -> bool:
    status = world.site.look(world.first, "import", "status", "--data", world.first.node.data)
    return bool(status) and status["job"]["phase"] in ("done", "failed", "cancelled")
