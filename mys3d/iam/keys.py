"""Access keys of users.

Invariant: a secret is shown once, in the answer to CreateAccessKey. Root's key belongs to no user: `mys3d key root`
changes it.
"""

from typing import Annotated, Literal

from msgspec import Meta

from mys3d.admin import calls
from mys3d.admin.access import users
from mys3d.api.restrictions import Granted
from mys3d.errors import S3Error
from mys3d.iam.account import arn, is_in, of_person
from mys3d.iam.actions import IAM, action
from mys3d.iam.entities import Name, Paged, page
from mys3d.iam.users import credential_for, owner_of, user_or_caller
from mys3d.iam.wire import Parameters
from mys3d.messages import Message
from mys3d.model.access import Credential
from mys3d.model.declarations import Impact
from mys3d.model.names import AccessKey, UserId
from mys3d.operations.call import Call
from mys3d.registry import queries
from mys3d.registry.commands import ChangeKey
from mys3d.registry.commands import DeleteKey as Removal
from mys3d.s3 import dates
from mys3d.s3.xml import Node, Tree

_Id = Annotated[str, Meta(min_length=1, max_length=128)]


class CreateAccessKey(Parameters, frozen=True):
    user_name: Name | None = None  # None here and below: the caller


class UpdateAccessKey(Parameters, frozen=True, kw_only=True):
    access_key_id: _Id
    status: Literal["Active", "Inactive"]
    user_name: Name | None = None


class DeleteAccessKey(Parameters, frozen=True, kw_only=True):
    access_key_id: _Id
    user_name: Name | None = None


class ListAccessKeys(Paged, frozen=True):
    user_name: Name | None = None


class GetAccessKeyLastUsed(Parameters, frozen=True):
    access_key_id: _Id


Owned = CreateAccessKey | UpdateAccessKey | DeleteAccessKey | ListAccessKeys


def _owner_arn(call: Call, request: Owned) -> str:
    return user_or_caller(call, request.user_name)


@action(IAM, CreateAccessKey, Impact.GRANT, on=_owner_arn, grants=credential_for)
async def create_access_key(call: Call, request: CreateAccessKey) -> Tree:
    owner, name = owner_of(call, request.user_name)
    if queries.user(call.services.ports.registry.view(), owner) is None:
        raise S3Error("LimitExceeded", Message("minio.one-root-key"))
    made = await users.create_key(call.services.ports, call.services.vault, calls.CreateKey(owner))
    found = queries.credential(call.services.ports.registry.view(), AccessKey(made.access_key))
    if found is None:
        raise S3Error("NoSuchEntity", f"The access key {made.access_key} was deleted at the same time.")
    return {"AccessKey": {**_shown(found, name), "SecretAccessKey": made.secret_key}}


async def _enabled(call: Call, request: UpdateAccessKey) -> Granted:
    return await credential_for(call, request) if request.status == "Active" else None


@action(IAM, UpdateAccessKey, Impact.GRANT, on=_owner_arn, grants=_enabled)
async def update_access_key(call: Call, request: UpdateAccessKey) -> None:
    key = _key_of(call, request)
    await call.services.ports.registry.propose(ChangeKey(key, is_disabled=request.status == "Inactive"))


@action(IAM, DeleteAccessKey, Impact.CHANGE, on=_owner_arn)
async def delete_access_key(call: Call, request: DeleteAccessKey) -> None:
    await call.services.ports.registry.propose(Removal(_key_of(call, request)))


@action(IAM, ListAccessKeys, Impact.READ, on=_owner_arn)
async def list_access_keys(call: Call, request: ListAccessKeys) -> Tree:
    owner, name = owner_of(call, request.user_name)
    view = call.services.ports.registry.view()
    ids = [AccessKey(owner)] if queries.user(view, owner) is None else queries.access_keys(view, owner)
    found = [key for each in ids if (key := queries.credential(view, each)) is not None]
    shown = page(request, "AccessKeyMetadata", ((key.access_key, _shown(key, name)) for key in found))
    return {"UserName": name, **shown}


@action(IAM, GetAccessKeyLastUsed, Impact.READ, on=lambda call, _: arn(call, "user/*"))
async def get_access_key_last_used(call: Call, request: GetAccessKeyLastUsed) -> Tree:
    view = call.services.ports.registry.view()
    key = queries.credential(view, AccessKey(request.access_key_id))
    user = None if key is None else queries.user(view, UserId(key.user))
    if key is None or user is None or not (user.id == call.caller.user or is_in(call.caller.user, user.name)):
        raise S3Error("NoSuchEntity", f"The Access Key with id {request.access_key_id} cannot be found.")
    used = {"LastUsedDate": dates.iso_date(key.used_at)} if key.used_at else {}
    service, region = ("s3", call.services.region) if key.used_at else ("N/A", "N/A")
    last: Tree = {**used, "ServiceName": service, "Region": region}
    return {"UserName": of_person(view, user).name, "AccessKeyLastUsed": last}


def _key_of(call: Call, request: UpdateAccessKey | DeleteAccessKey) -> AccessKey:
    """Raises S3Error NoSuchEntity unless it belongs to the user that is meant."""
    owner, _ = owner_of(call, request.user_name)
    if request.access_key_id not in queries.access_keys(call.services.ports.registry.view(), owner):
        raise S3Error("NoSuchEntity", f"The Access Key with id {request.access_key_id} cannot be found.")
    return AccessKey(request.access_key_id)


def _shown(key: Credential, name: str) -> dict[str, Node]:
    return {
        "UserName": name,
        "AccessKeyId": key.access_key,
        "Status": "Inactive" if key.is_disabled else "Active",
        "CreateDate": dates.iso_date(key.created_at),
    }
