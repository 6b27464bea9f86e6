"""Who may configure replication, and to which target."""

from dataclasses import replace

import trio

import tests.sites
from mys3d.admin import calls
from mys3d.admin.transfer import targets
from mys3d.model.targets import Kind
from tests.sites import LOCKING, VERSIONED, configuration

sites = tests.sites.sites


async def add_target(client, *buckets):
    request = calls.AddTarget("b", Kind.S3, "http://b", ("bucket=far", "access-key=K"), "s", "", buckets, True)
    await targets.add(client.services.ports, client.services.vault, request)


async def test_a_configuration_needs_versions_and_is_read_back_and_deleted(bucket):
    await add_target(bucket, "photos")
    assert "must be 'Enabled'" in (await bucket("PUT", "/photos?replication", configuration())).message
    await bucket("PUT", "/photos?versioning", VERSIONED)
    unknown = configuration().replace(b"</Bucket>", b"</Bucket><StorageClass>X</StorageClass>")
    assert (await bucket("PUT", "/photos?replication", unknown)).code == "InvalidStorageClass"
    assert (await bucket("PUT", "/photos?replication", configuration(target="far"))).status == 200
    assert (await bucket("GET", "/photos?replication")).xml["Rule"]["Destination"] == {"Bucket": "arn:aws:s3:::far"}
    assert (await bucket("PUT", "/photos?versioning", VERSIONED.replace(b"Enabled", b"Suspended"))).status == 409
    assert (await bucket("DELETE", "/photos?replication")).status == 204
    assert (await bucket("DELETE", "/photos?replication", b"", {"user-agent": "minio-go/v7"})).status == 200
    assert (await bucket("GET", "/photos?replication")).code == "ReplicationConfigurationNotFoundError"


async def test_an_owner_can_use_only_a_target_that_is_for_this_very_bucket(sites, autojump_clock):
    root = (await sites.open("a")).client
    ann, bob = (replace(root, access_key=name) for name in ("ANN", "BOB"))
    await ann("PUT", "/team", b"", LOCKING)
    for buckets, status in (((), 400), (("photos",), 400), (("te*",), 200), (("team",), 200)):
        await add_target(root, *buckets)
        assert (await ann("PUT", "/team?replication", configuration())).status == status
    assert (await bob("DELETE", "/team?replication")).status == 403
    await ann("DELETE", "/team")
    await trio.sleep(1)
    await bob("PUT", "/team", b"", LOCKING)
    assert "Its targets: none" in (await bob("PUT", "/team?replication", configuration())).message
