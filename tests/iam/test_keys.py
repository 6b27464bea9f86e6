"""Access keys, as boto3 makes and uses them."""

from collections.abc import Callable

from mys3d.admin import calls
from mys3d.admin.access.users import create_key
from tests.iam.conftest import Caller, refused


async def test_a_key_is_made_switched_off_and_deleted(iam: Caller, as_user: Callable[..., Caller]) -> None:
    await iam.create_user(UserName="carol")
    await iam.attach_user_policy(UserName="carol", PolicyArn="arn:aws:iam::aws:policy/IAMReadOnlyAccess")
    key = (await iam.create_access_key(UserName="carol"))["AccessKey"]
    carol = as_user(key["AccessKeyId"], key["SecretAccessKey"])
    assert (await carol.get_user())["User"]["UserName"] == "carol"
    assert await refused(carol.create_access_key()) == "AccessDenied"
    await iam.update_access_key(UserName="carol", AccessKeyId=key["AccessKeyId"], Status="Inactive")
    assert await refused(carol.get_user()) == "InvalidClientTokenId"
    found = (await iam.list_access_keys(UserName="carol"))["AccessKeyMetadata"]
    assert [(each["AccessKeyId"], each["Status"]) for each in found] == [(key["AccessKeyId"], "Inactive")]
    assert await refused(iam.delete_user(UserName="carol")) == "DeleteConflict"
    await iam.delete_access_key(UserName="carol", AccessKeyId=key["AccessKeyId"])
    assert await refused(iam.delete_access_key(UserName="carol", AccessKeyId=key["AccessKeyId"])) == "NoSuchEntity"


async def test_the_head_of_an_account_has_keys_of_its_own(as_user: Callable[..., Caller]) -> None:
    ann = as_user("ANN")
    key = (await ann.create_access_key())["AccessKey"]["AccessKeyId"]
    assert {each["AccessKeyId"] for each in (await ann.list_access_keys())["AccessKeyMetadata"]} == {"ANN", key}
    assert (await ann.get_access_key_last_used(AccessKeyId=key))["AccessKeyLastUsed"]["ServiceName"] == "N/A"
    await ann.delete_access_key(AccessKeyId=key)
    assert await refused(ann.delete_access_key(AccessKeyId="BOB")) == "NoSuchEntity"
    assert await refused(ann.get_access_key_last_used(AccessKeyId="BOB")) == "NoSuchEntity"


async def test_root_keeps_its_one_key(iam: Caller) -> None:
    assert await refused(iam.create_access_key()) == "LimitExceeded"
    own = (await iam.list_access_keys())["AccessKeyMetadata"][0]["AccessKeyId"]
    assert await refused(iam.update_access_key(AccessKeyId=own, Status="Inactive")) == "NoSuchEntity"


async def test_a_key_that_expires_makes_none_that_lasts(iam: Caller, as_user: Callable[..., Caller]) -> None:
    services = iam.store.services
    found = await create_key(services.ports, services.vault, calls.CreateKey("ann", expires_seconds=60))
    key = as_user(found.access_key, found.secret_key)
    assert await refused(key.create_access_key()) == "AccessDenied"
    assert await refused(key.create_user(UserName="carol")) == "AccessDenied"
    assert (await key.list_users())["Users"] == []
