"""MinIO has one account, which is root's."""

from mys3d.admin.access.users import create_user
from mys3d.admin.calls import CreateUser
from mys3d.registry.commands import CreateUser as Creation
from tests.minio.conftest import Caller


async def test_users_of_other_accounts_are_neither_shown_nor_found(root: Caller) -> None:
    bob = await create_user(root.parts.ports, CreateUser("bob"))
    await root.parts.ports.registry.propose(Creation("c" * 64, "123456789012/carol", "", account=bob.id))  # type: ignore[arg-type] # as text
    assert list(await root("GET", "list-users")) == ["bob"]
    for name in ("carol", "123456789012/carol", "c" * 64):
        assert (await root.refused("DELETE", "remove-user", accessKey=name))[0] == "XMinioAdminNoSuchUser"


async def test_names_that_differ_in_case_alone_are_never_taken_for_each_other(root: Caller, ann: Caller) -> None:
    await root("PUT", "add-user", {"secretKey": "another secret"}, accessKey="Ann")
    assert (await ann("GET", "accountinfo"))["AccountName"] == "ann"
    assert (await root.refused("GET", "user-info", accessKey="ANN"))[0] == "XMinioAdminNoSuchUser"
