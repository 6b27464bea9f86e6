"""Work that the store does for a caller uses that caller's permissions, when it is configured and whenever it runs."""

import json
from typing import Any

import msgspec
import pytest

import tests.sites
from mys3d.admin import calls
from mys3d.admin.transfer import replication as admin
from mys3d.duties.buckets.inventories import INVENTORIES, RUNS, make_due
from mys3d.engine.budget import BufferBudget
from mys3d.model.names import AccessKey, UserId
from mys3d.registry import members, queries
from mys3d.registry.commands import ChangeKey, DeleteKey
from mys3d.registry.replication import REPLICATION
from mys3d.registry.rights import of_user
from tests.operations.conftest import ACCESS_KEY
from tests.operations.test_access_logging import permission, status, written
from tests.operations.test_accounts import member
from tests.operations.test_identities import give
from tests.operations.test_inventories import wanted
from tests.sites import LOCKING, configuration

sites = tests.sites.sites
INVENTORY = "/photos?inventory&id=daily"


async def only(client: Any, allowed: Any, denied: Any = None, place: str = "*") -> None:
    """Give eve these actions everywhere, and deny her one in a place."""
    statements = [{"Effect": "Allow", "Action": allowed, "Resource": "*"}]
    statements += [{"Effect": "Deny", "Action": denied, "Resource": f"arn:aws:s3:::{place}"}] if denied else []
    text = json.dumps({"Version": "2012-10-17", "Statement": statements})
    await give(client, of_user(UserId("e" * 64)), inline=(("own", text),))


async def eve_of(root: Any) -> Any:
    """A member of root's account who may do everything in S3."""
    eve = await member(root, "eve", ACCESS_KEY)
    await only(eve, "s3:*")
    return eve


async def trouble(client: Any) -> str:
    """Make the inventory of `photos` once more, and return why that failed."""
    ports = client.services.ports
    bucket = queries.bucket(ports.registry.view(), "photos")
    await ports.registry.propose(RUNS.drop(bucket.id, "daily"))
    await make_due(ports, BufferBudget(), client.services.vault)
    return RUNS.of(ports.registry.view(), bucket.id, "daily").trouble


@pytest.fixture
async def eve(bucket: Any) -> Any:
    for url in ("/lists", "/logs", "/photos/k"):
        await bucket("PUT", url, headers={"x-amz-acl": "log-delivery-write"} if url == "/logs" else {})
    return await eve_of(bucket)


@pytest.mark.parametrize(
    ("action", "place", "given"),
    [
        ("s3:PutObject", "lists/all/*", {}),
        ("s3:PutObject", "lists/*.csv.gz", {}),
        ("s3:PutObject", "lists/*/manifest.checksum", {}),
        ("s3:ListBucket", "photos", {}),
        ("s3:ListBucketVersions", "photos", {"versions": "All"}),
        ("s3:GetObjectAcl", "photos/*", {"fields": "ObjectAccessControlList"}),
        ("s3:GetObjectRetention", "photos/*", {"fields": "ObjectLockMode"}),
    ],
)
async def test_an_inventory_needs_its_author_to_list_and_to_write(eve, bucket, action, place, given) -> None:
    assert (await eve("PUT", INVENTORY, wanted(**given))).status == 204
    await only(eve, "s3:*", action, place)
    assert action in (await eve("PUT", INVENTORY, wanted(**given))).message
    assert action in await trouble(eve)
    assert "Contents" not in (await bucket("GET", "/lists")).xml
    await only(eve, "s3:*")
    assert await trouble(eve) == ""


async def test_an_inventory_tells_no_grants_of_an_object_that_are_hidden_from_its_author(eve) -> None:
    await only(eve, "s3:*", "s3:GetObjectAcl", "photos/k")
    assert (await eve("PUT", INVENTORY, wanted(fields="ObjectAccessControlList"))).status == 204
    assert "photos/k" in await trouble(eve)


async def test_another_account_may_invite_the_service(eve, ann) -> None:
    await ann("PUT", "/theirs", headers={"x-amz-acl": "log-delivery-write"})
    await only(eve, ["s3:ListBucket", "s3:PutInventoryConfiguration", "s3:PutBucketLogging"])
    requests = ((INVENTORY, wanted(target="theirs")), ("/photos?logging", status("theirs")))
    assert [(await eve("PUT", *each)).status for each in requests] == [403, 403]
    services = {"Service": ["s3.amazonaws.com", "logging.s3.amazonaws.com"]}
    await ann("PUT", "/theirs?policy", permission(Principal=services, Resource="arn:aws:s3:::theirs/*"))
    assert [(await eve("PUT", *each)).status for each in requests] == [204, 200]
    assert await trouble(eve) == ""


async def test_a_configuration_without_an_author_keeps_running(eve) -> None:
    await eve("PUT", INVENTORY, wanted())
    registry = eve.services.ports.registry
    bucket = queries.bucket(registry.view(), "photos")
    command = INVENTORIES.put(bucket.id, INVENTORIES.of(registry.view(), bucket.id, "daily"), "daily")
    former = {name: value for name, value in msgspec.msgpack.decode(command.data[1:]).items() if name != "author"}
    await registry.propose(msgspec.structs.replace(command, data=b"\x01" + msgspec.msgpack.encode(former)))
    await registry.propose(DeleteKey(AccessKey("eve")))
    assert await trouble(eve) == ""


async def test_lines_of_a_log_wait_until_someone_may_write_them(eve, bucket) -> None:
    assert (await eve("PUT", "/photos?logging", status())).status == 200
    await only(eve, "s3:*", "s3:PutObject", "logs/log/2*")
    assert "s3:PutObject for logs/log/" in (await eve("PUT", "/photos?logging", status())).message
    await bucket("GET", "/photos/sought")
    assert await written(bucket) == {}
    await bucket("PUT", "/photos?logging", status())
    assert "/photos/sought" in str(await written(bucket))


async def test_lines_that_wait_are_given_up_with_their_configuration(eve, bucket) -> None:
    await eve("PUT", "/photos?logging", status())
    await bucket("GET", "/photos/sought")
    await only(eve, "s3:PutObject")
    await bucket("PUT", "/photos?logging", b"<BucketLoggingStatus/>")
    assert await written(bucket) == {}
    await only(eve, "s3:*")
    assert await written(bucket) == {}


@pytest.mark.parametrize("action", ["s3:GetObject", "s3:GetObjectVersion", "s3:DeleteObject", "s3:DeleteObjectVersion"])
async def test_replication_needs_its_author_to_read_and_to_delete(sites, autojump_clock, action: str) -> None:
    a, _ = await sites.pair()
    eve, deleting = await eve_of(a.client), "<DeleteReplication><Status>Enabled</Status></DeleteReplication>"
    await only(eve, "s3:*", action, "photos/closed/*")
    for prefix, code in (("closed/", 403), ("open/", 200)):
        rule = f"<Filter><Prefix>{prefix}</Prefix></Filter>{deleting}"
        assert (await eve("PUT", "/photos?replication", configuration(rule))).status == code


async def test_what_its_author_may_not_read_is_replicated_once_it_may(sites, autojump_clock) -> None:
    a, b = await sites.pair()
    eve = await eve_of(a.client)
    await only(eve, "s3:*", "s3:GetObject", "photos/secret")
    assert (await eve("PUT", "/photos?replication", configuration())).status == 200
    for key in ("open", "secret"):
        await a.put(key)
    await sites.settle()
    assert [each.key for each in b.entries()] == ["open"]
    assert "s3:GetObject for photos/secret" in (await a.progress())["failures"][0]["reason"]
    await only(eve, "s3:*")
    await a.ports.registry.propose(ChangeKey(AccessKey("eve"), is_disabled=True))
    await sites.settle()
    assert "access key eve" in (await a.progress())["trouble"]
    await a.ports.registry.propose(ChangeKey(AccessKey("eve"), is_disabled=False))
    await sites.settle()
    assert b.contents() == a.contents()


async def test_an_operator_who_adds_a_target_leaves_the_others_their_author(sites, autojump_clock) -> None:
    a, _ = await sites.pair()
    await (await eve_of(a.client))("PUT", "/photos?replication", configuration())
    await a.replicate_to(await sites.open("c", LOCKING))
    assert [name for name, _ in REPLICATION.of(a.ports.registry.view(), a.bucket.id).authors] == ["b"]
    await admin.remove(a.ports, calls.RemoveReplication("photos", "c"))
    assert REPLICATION.of(a.ports.registry.view(), a.bucket.id).author_for("b") is not None


async def test_rules_have_no_author_while_an_older_node_is_a_member(sites, autojump_clock, monkeypatch) -> None:
    a, _ = await sites.pair()
    monkeypatch.setattr(members, "AUTHORS", members.lowest_level(a.ports.registry.view()) + 1)
    assert (await (await eve_of(a.client))("PUT", "/photos?replication", configuration())).status == 200
    assert REPLICATION.of(a.ports.registry.view(), a.bucket.id).authors == ()
