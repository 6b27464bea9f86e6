"""Data keys: wrapped by a customer's key or by the ring, and opened again."""

import dataclasses
from collections.abc import Awaitable, Callable
from typing import Any

import msgspec
import pytest

from mys3d.auth import data_keys
from mys3d.auth.data_keys import NoSuchKey, WrongCustomerKey, bare_name
from mys3d.auth.vault import Vault
from mys3d.config.cluster_settings import MinioAccess
from mys3d.errors import Unavailable
from mys3d.model.encryption import Method
from mys3d.model.objects import Sealing
from mys3d.registry.commands import ChangeSettings

MakeGrid = Callable[[int], Awaitable[Any]]
RING = Sealing(Method.CLUSTER, "", b"")


@pytest.mark.parametrize("text", ["a/b", "alias/a/b", "key/a/b", "arn:aws:kms:us-east-1:000000000000:key/a/b"])
def test_a_key_has_one_name_in_each_notation(text: str) -> None:
    assert bare_name(text) == "a/b"


async def test_the_first_object_makes_the_key_of_the_cluster(make_grid: MakeGrid) -> None:
    ports, vault = (await make_grid(1))[0].ports, Vault(bytes(32))
    sealing, key = await data_keys.new_key(ports, vault, RING)
    again, other = await data_keys.new_key(ports, vault, RING)
    assert (await data_keys.open_key(ports, vault, sealing)).etag(b"m") == key.etag(b"m") != other.etag(b"m")
    await data_keys.add_key(ports, vault, "SSE-S3", 2)
    newer, _ = await data_keys.new_key(ports, vault, RING)
    assert [each.data_key[:4] for each in (sealing, again, newer)] == [b"\0\0\0\1", b"\0\0\0\1", b"\0\0\0\2"]
    assert (await data_keys.open_key(ports, vault, sealing)).etag(b"m") == key.etag(b"m")


async def test_a_context_is_part_of_what_is_wrapped(make_grid: MakeGrid) -> None:
    ports, vault = (await make_grid(1))[0].ports, Vault(bytes(32))
    with pytest.raises(NoSuchKey):
        await data_keys.new_key(ports, vault, Sealing(Method.NAMED, "a", b""))
    await data_keys.add_key(ports, vault, "a", 1)
    sealing, _ = await data_keys.new_key(ports, vault, Sealing(Method.NAMED, "a", b"", context="e30="))
    await data_keys.open_key(ports, vault, sealing)
    with pytest.raises(Unavailable, match="does not open"):
        await data_keys.open_key(ports, vault, msgspec.structs.replace(sealing, context=""))
    with pytest.raises(Unavailable, match="not in the ring"):
        await data_keys.open_key(ports, vault, msgspec.structs.replace(sealing, key_id="b"))


async def test_a_customers_key_opens_its_own_objects_alone(make_grid: MakeGrid) -> None:
    ports = (await make_grid(1))[0].ports
    sealing, key = data_keys.new_for_customer(ports, b"a" * 32)
    assert data_keys.open_for_customer(sealing, b"a" * 32).etag(b"m") == key.etag(b"m")
    with pytest.raises(WrongCustomerKey):
        data_keys.open_for_customer(sealing, b"b" * 32)


async def test_another_cluster_takes_over_what_it_can_open(make_grid: MakeGrid) -> None:
    from mys3d.auth.vault import opener_of

    ports, before, after = (await make_grid(1))[0].ports, Vault(bytes(32)), Vault(b"n" * 32)
    key = await data_keys.add_key(ports, before, "a", 1)
    moved = data_keys.taken_over(after, [opener_of(bytes(32))], ports.entropy)(key)
    assert data_keys.secret_of(after, msgspec.structs.replace(key, sealed=moved)) == data_keys.secret_of(before, key)
    assert data_keys.taken_over(after, [], ports.entropy)(key) == key.sealed


async def test_a_key_that_no_longer_opens_is_replaced_by_a_rotation(make_grid: MakeGrid) -> None:
    ports, after = (await make_grid(1))[0].ports, Vault(b"n" * 32)
    await data_keys.new_key(ports, Vault(bytes(32)), RING)
    with pytest.raises(Unavailable, match="encryption-key-rotate"):
        await data_keys.new_key(ports, after, RING)
    await data_keys.add_key(ports, after, "SSE-S3", 2)
    assert data_keys.wrapped_by((await data_keys.new_key(ports, after, RING))[0]) == "SSE-S3 2"


async def test_with_minio_access_the_ring_alone_opens_no_new_object(make_grid: MakeGrid) -> None:
    without, vault = (await make_grid(1))[0].ports, Vault(bytes(32))
    ports, other = (dataclasses.replace(without, minio_kms_secret=each * 32) for each in (b"1", b"2"))
    earlier, _ = await data_keys.new_key(ports, vault, RING)
    await ports.registry.propose(ChangeSettings(minio_access=MinioAccess.ON))
    sealing, key = await data_keys.new_key(ports, vault, RING)
    for each in (without, other):
        await data_keys.open_key(each, vault, earlier)
        with pytest.raises(Unavailable, match="MINIO_KMS_SECRET_KEY"):
            await data_keys.open_key(each, vault, sealing)
    await ports.registry.propose(ChangeSettings(minio_access=MinioAccess.OFF))
    rewrapped = await data_keys.rewrap(ports, vault, sealing, RING)
    assert (await data_keys.open_key(without, vault, rewrapped)).etag(b"m") == key.etag(b"m")


async def test_a_node_without_the_clusters_key_of_minio_encrypts_nothing(make_grid: MakeGrid) -> None:
    without, vault = (await make_grid(1))[0].ports, Vault(bytes(32))
    ports, other = (dataclasses.replace(without, minio_kms_secret=each * 32) for each in (b"1", b"2"))
    await ports.registry.propose(ChangeSettings(minio_access=MinioAccess.ON))
    await data_keys.new_key(ports, vault, RING)
    for each in (without, other):
        with pytest.raises(data_keys.KeyRefused, match="minio_kms_fingerprint="):
            await data_keys.new_key(each, vault, RING)
    await ports.registry.propose(ChangeSettings(minio_kms_fingerprint=""))
    assert not data_keys.needs_minio_secret((await data_keys.new_key(without, vault, RING))[0])
