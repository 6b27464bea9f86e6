"""A survivor becomes a cluster of one with everything that it holds."""

from collections.abc import Callable
from contextlib import closing
from typing import Any

import boto3
import pytest
import trio

from mys3d import limits
from mys3d.admin.transfer.backup_status import backup_warnings
from mys3d.auth.schedules import seal, secret_of
from mys3d.auth.vault import Vault
from mys3d.cli.admin_client import ask_any
from mys3d.config import NodeConfig
from mys3d.consensus import segments
from mys3d.consensus.disk import NO_OP, FileDisk, Work
from mys3d.consensus.generations import GenerationStore
from mys3d.model.names import AccessKey
from mys3d.model.schedules import Run, Runs, Schedule, Task
from mys3d.node.offline import recovering
from mys3d.node.offline.doctor import examine
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.registry import entries, keys, queries, schedules, usage
from mys3d.registry.codec import encode
from mys3d.registry.memory import MemoryRows
from mys3d.registry.transaction import Overlay
from tests.node.test_running import started


async def test_its_data_is_there_under_new_keys_without_other_members(config_of: Callable[..., NodeConfig]) -> None:
    config = config_of(bucket="kept")
    async with trio.open_nursery() as nursery:
        life = await started(nursery, config)
        await life.stop()
    before = identities.load(config.data)
    held = await recovering.look(config)
    assert (held.others, held.objects_count, held.missing_count) == ({}, 0, 0)
    replayed = recovering.replayed(config, before, MemoryRows())  # as after a power cut: the journal has it all
    node = recovering.recover(config, MachineClock(), MachineEntropy())
    after = identities.load(config.data, before.cluster_id)
    assert after.node == node != before.node
    assert after.cluster_key != before.cluster_key and after.authority != before.authority
    assert list(examine(config)) == []
    store = GenerationStore(config.registry_path)
    try:
        rows = store.reader()
        buckets = keys.stretch(keys.BUCKETS)
        assert list(rows.scan(*buckets)) == list(replayed.scan(*buckets)) != []
        assert queries.voters(rows) == (node,)
        found = queries.credential(rows, AccessKey("ROOTKEY"))
        assert found is not None
        assert Vault(after.cluster_key).open(AccessKey("ROOTKEY"), found.sealed_secret) == "root-secret-key"
    finally:
        store.close()


def s3_of(config: NodeConfig) -> Any:
    keys_of_root = {"aws_access_key_id": config.access_key, "aws_secret_access_key": config.secret_key}
    return boto3.client("s3", config.region, endpoint_url=config.endpoint, **keys_of_root)


async def test_an_appended_object_and_its_length_in_a_snapshot_stay(config_of: Callable[..., NodeConfig]) -> None:
    config = config_of(bucket="logs")
    pieces = [b"base", b"in the log", b"x" * (limits.carried_bytes_max + 1), b"after the snapshot", b"recovered"]

    def append(s3: Any, number: int) -> None:
        s3.put_object(Bucket="logs", Key="k", Body=pieces[number], WriteOffsetBytes=sum(map(len, pieces[:number])))

    def before(s3: Any) -> None:
        s3.put_object(Bucket="logs", Key="k", Body=pieces[0])
        append(s3, 1)
        append(s3, 2)
        ask_any(config.data, "POST", "/snapshot-create", {"bucket": "logs", "name": "monday"})
        append(s3, 3)

    def after(s3: Any) -> None:
        append(s3, 4)
        for bucket, count in (("logs", 5), ("sthree-logs--monday", 3)):
            assert s3.get_object(Bucket=bucket, Key="k")["Body"].read() == b"".join(pieces[:count])

    async def serve(requests: Callable[[Any], None]) -> None:
        async with trio.open_nursery() as nursery:
            life = await started(nursery, config)
            with closing(s3_of(config)) as s3:
                await trio.to_thread.run_sync(requests, s3)
            await life.stop()

    await serve(before)
    held = await recovering.look(config)
    assert (held.objects_count, held.blobs_count, held.missing_count) == (1, 4, 0)
    recovering.recover(config, MachineClock(), MachineEntropy())
    await serve(after)
    assert list(examine(config)) == []
    with closing(GenerationStore(config.registry_path)) as store:
        counted = usage.census(store.reader()).total
    assert (counted.bytes_count, counted.snapshot_bytes) == (sum(map(len, pieces)), 0)


@pytest.mark.slow
async def test_a_backup_schedule_is_paused_and_keeps_its_secret(config_of: Callable[..., NodeConfig]) -> None:
    config, entropy = config_of(), MachineEntropy()
    async with trio.open_nursery() as nursery:
        await (await started(nursery, config)).stop()
    sealed = seal(Vault(identities.load(config.data).cluster_key), entropy, "offsite", "hush")
    schedule = Schedule(1, "offsite", "http://127.0.0.1:1/b", 600, 0, sealed_secret=sealed)
    runs = Runs(1, 5, Run(Task.BACKUP, "f" * 32, "n2", 0, 1, 1))
    with closing(GenerationStore(config.registry_path)) as store:
        store.write([(keys.schedule("offsite"), encode(schedule)), (keys.backup_runs("offsite"), encode(runs))])
    recovering.recover(config, MachineClock(), entropy)
    assert list(examine(config)) == []
    with closing(GenerationStore(config.registry_path)) as store:
        (kept,) = schedules.schedules(store.reader())
        assert schedules.runs(store.reader(), "offsite").running is None
        assert [each.template for each in backup_warnings(store.reader(), 0)] == ["backup-restored"]
    assert (kept.is_paused, secret_of(Vault(identities.load(config.data).cluster_key), kept)) == (True, "hush")


@pytest.mark.parametrize(("term", "expected"), [(1, (4, 1)), (2, (3, 2))])
def test_only_a_log_that_continues_the_rows_is_replayed(config_of: Callable[..., NodeConfig], term, expected) -> None:
    """A crash within the install of a snapshot leaves the new rows beside the log of a deposed leader."""
    config, rows = config_of(), Overlay(MemoryRows())
    identity = identities.create_cluster(config.data, MachineEntropy(), MachineClock().now(), "h:1")
    log = [(NO_OP, index, 1) for index in (2, 3, 4)]
    with closing(FileDisk(config.data / "journal", identity.cluster_id)) as disk:
        disk.directory.mkdir()
        disk.load()
        disk.write(Work(b"".join(map(segments.pack_entry, log)), (2, None), log[-1]))
    entries.put_applied(rows, 3, term)
    assert queries.applied(recovering.replayed(config, identity, rows)) == expected
