"""What an operation learns of its bucket."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

import msgspec
import pytest
import trio
import trio.testing

from mys3d.errors import S3Error
from mys3d.model.buckets import Bucket, BucketConfiguration, Versioning
from mys3d.model.names import (
    NULL_VERSION,
    AccessKey,
    BucketId,
    BucketName,
    Instant,
    NodeId,
    ObjectKey,
    UserId,
    VersionId,
)
from mys3d.model.objects import marker
from mys3d.operations.call import (
    Call,
    bucket_for_write,
    bucket_name,
    bucket_now,
    source_meant,
    version_headers,
    version_meant,
)
from mys3d.operations.payload import Payload
from mys3d.policy.facts import Principal
from mys3d.registry import versions
from mys3d.registry.commands import CreateBucket
from mys3d.registry.memory import MemoryRows
from mys3d.registry.outcomes import Moment
from mys3d.registry.transaction import Overlay
from mys3d.s3 import promises
from tests.consensus.memory import MemoryCluster

HERE, THERE = NodeId("1" * 32), NodeId("2" * 32)


async def late(cluster: MemoryCluster, client: Any, ask: Callable[[Call], Awaitable[object]]) -> object:
    """Send a request to a node that learns of the bucket `photos` only afterwards."""
    there = cluster.registry(THERE)
    cluster.pause(THERE)
    await cluster.registry(HERE).propose(CreateBucket(BucketName("photos"), UserId("AK"), BucketConfiguration()))
    services = replace(client.services, ports=replace(client.services.ports, registry=there))
    caller = Principal(AccessKey("AK"), UserId("AK"), is_root=True)
    call = Call(services, caller, "s3:ListBucket", Payload(client, promises.NOTHING), "")
    with pytest.raises(S3Error):
        await bucket_now(call, "photos")

    async def heal_soon() -> None:
        await trio.testing.wait_all_tasks_blocked()
        cluster.heal(THERE)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(heal_soon)
        return await ask(call)


async def test_a_bucket_made_through_another_node_a_moment_ago_can_be_written_to(client: Any) -> None:
    found: Any = await late(MemoryCluster(), client, lambda call: bucket_for_write(call, "photos"))
    assert found.name == "photos"


async def test_an_unknown_bucket_is_missing_after_the_barrier(client: Any) -> None:
    async def ask(call: Call) -> str:
        with pytest.raises(S3Error) as refused:
            await bucket_for_write(call, "none")
        return refused.value.code

    assert await late(MemoryCluster(), client, ask) == "NoSuchBucket"


@pytest.mark.parametrize(
    ("method", "url", "body"),
    [
        ("PUT", "/photos/k", b"x"),
        ("DELETE", "/photos/k", b""),
        ("DELETE", "/photos", b""),
        ("POST", "/photos?delete", b"<Delete><Object><Key>k</Key></Object></Delete>"),
    ],
)
async def test_a_bucket_recreated_through_another_node_is_never_called_missing(
    bucket: Any, with_ports: Any, method: str, url: str, body: bytes
) -> None:
    cluster = bucket.services.ports.registry.cluster
    behind = with_ports(bucket, registry=cluster.registry(THERE))
    cluster.heal(THERE)
    cluster.pause(THERE)
    assert (await bucket("DELETE", "/photos")).status == 204
    assert (await bucket("PUT", "/photos")).status == 200

    async def heal_soon() -> None:
        await trio.testing.wait_all_tasks_blocked()
        cluster.heal(THERE)

    async with trio.open_nursery() as nursery:
        nursery.start_soon(heal_soon)
        found = await behind(method, url, body)
    assert "NoSuchBucket" not in found.body.decode()
    assert "SlowDown" in found.body.decode()
    assert (await behind(method, url, body)).status in (200, 204)


def test_a_bucket_name_is_parsed_or_refused_with_the_rule() -> None:
    assert bucket_name("photos") == "photos"
    with pytest.raises(S3Error) as refused:
        bucket_name("a..b")
    assert refused.value.code == "InvalidBucketName"
    assert "two dots" in refused.value.message


KEY = ObjectKey("k")
PLAIN = Bucket(1, BucketId(2), BucketName("photos"), UserId("u"), Instant(0), BucketConfiguration())
KEPT = msgspec.structs.replace(PLAIN, versioning=Versioning.ENABLED)


def test_a_hidden_key_and_its_marker_say_so() -> None:
    rows = Overlay(MemoryRows())
    versions.hide(rows, PLAIN.id, KEY, marker(1, VersionId(7), True, Instant(0)))
    with pytest.raises(S3Error, match="NoSuchKey") as hidden:
        version_meant(rows, KEPT, KEY, None)
    assert dict(hidden.value.headers) == {"x-amz-delete-marker": "true", "x-amz-version-id": "null"}
    with pytest.raises(S3Error, match="MethodNotAllowed") as named:
        version_meant(rows, KEPT, KEY, NULL_VERSION)
    assert dict(named.value.headers)["last-modified"] == "Thu, 01 Jan 1970 00:00:00 GMT"
    with pytest.raises(S3Error, match="NoSuchVersion"):
        version_meant(rows, KEPT, KEY, VersionId(7))


def test_a_version_has_a_name_where_versions_are_kept() -> None:
    rows = Overlay(MemoryRows())
    versions.put_live(rows, Moment(0, 0), PLAIN.id, KEY, marker(1, VersionId(7), True, Instant(0)))
    version = version_meant(rows, PLAIN, KEY, None)
    assert version_headers(PLAIN, version) == []
    assert version_headers(KEPT, version) == [(b"x-amz-version-id", b"null")]


def test_a_marker_cannot_be_copied() -> None:
    rows = Overlay(MemoryRows())
    versions.hide(rows, PLAIN.id, KEY, marker(1, VersionId(7), True, Instant(0)))
    with pytest.raises(S3Error, match="InvalidRequest"):
        source_meant(rows, KEPT, KEY, NULL_VERSION)
    with pytest.raises(S3Error, match="NoSuchVersion"):
        source_meant(rows, KEPT, KEY, VersionId(7))
