"""Keys that encrypt objects: `mc admin kms`.        Floor: minio. Called by: front.

Law: they are the keys of `mys3d admin encryption-key-list`, and no call shows or deletes one. As in MinIO, a right is
decided for each key by its name. Source: madmin-go, kms-commands.go.
"""

from typing import Annotated, Final

import msgspec
from msgspec import Meta

from mys3d.admin import calls
from mys3d.admin.access import encryption_keys
from mys3d.admin.calls.encryption import EncryptionKeyName
from mys3d.auth import data_keys
from mys3d.errors import Reason, Rejected, S3Error, Unavailable
from mys3d.minio import errors
from mys3d.minio.calls import Desk, Fields, Nothing, call
from mys3d.model.declarations import Impact
from mys3d.model.encryption import DIGEST_KEY, OWN_KEY, Method
from mys3d.model.objects import Sealing
from mys3d.policy.decide import Resource
from mys3d.registry import queries
from mys3d.s3 import dates

_LIST: Final = "kms:ListKeys"


class NewKey(Fields, frozen=True):
    key_id: EncryptionKeyName = msgspec.field(name="key-id")


class OfKey(Fields, frozen=True):
    key_id: Annotated[str, Meta(pattern=r"^[A-Za-z0-9/_.-]{0,128}\Z")] = msgspec.field(default="", name="key-id")


class ListKeys(Fields, frozen=True):
    pattern: Annotated[str, Meta(pattern=r"^[^*]{0,128}\*?\Z")] = ""  # a prefix; `mc` sends *


@call("GET", "kms/status", Nothing, "kms:Status", Impact.READ)
async def status(desk: Desk, _: Nothing) -> object:
    name = "built-in key ring" if desk.ports.key_server is None else "Vault"
    return {"name": name, "default-key-id": _default_key(desk), "endpoints": {}}


@call("POST", "kms/key/create", NewKey, "kms:CreateKey", Impact.CHANGE, allows_own=True)
async def create_key(desk: Desk, request: NewKey) -> None:
    await desk.check("kms:CreateKey", _resource(request.key_id))
    try:
        await encryption_keys.add(desk.ports, desk.parts.vault, calls.AddEncryptionKey(request.key_id))
    except Rejected as refusal:
        if refusal.reason is not Reason.NAME_TAKEN:
            raise
        raise S3Error(errors.KMS_KEY_EXISTS, f"The encryption key {request.key_id} already exists.") from refusal


@call("GET", "kms/key/status", OfKey, "kms:KeyStatus", Impact.READ, allows_own=True)
async def key_status(desk: Desk, request: OfKey) -> object:
    """Wrap and unwrap a data key, as an upload and a download would."""
    name, vault = request.key_id or _default_key(desk), desk.parts.vault
    await desk.check("kms:KeyStatus", _resource(name))
    is_unused = desk.ports.key_server is None and queries.newest_key(desk.ports.registry.view(), name) is None
    if is_unused and name in (OWN_KEY, _default_key(desk)):
        return {"key-id": name}  # the first upload creates it, and this call writes nothing
    try:
        sealing, _ = await data_keys.new_key(desk.ports, vault, Sealing(Method.NAMED, name, b""))
    except Unavailable as error:
        return {"key-id": name, "encryption-error": str(error)}
    try:
        await data_keys.open_key(desk.ports, vault, sealing)
    except Unavailable as error:
        return {"key-id": name, "decryption-error": str(error)}
    return {"key-id": name}


@call("GET", "kms/key/list", ListKeys, _LIST, Impact.READ, allows_own=True)
async def list_keys(desk: Desk, request: ListKeys) -> object:
    """The keys that the caller may list. The default key is among them before its first use."""
    await desk.check_own(_LIST)
    if desk.ports.key_server is not None:
        raise S3Error("NotImplemented", "The keys are in the key server. To list them use: vault list transit/keys")
    stored = await desk.ports.registry.scan(queries.encryption_keys)
    times: dict[str, dict[str, str]] = {_default_key(desk): {}}
    times |= {key.name: {"createdAt": dates.iso_date(key.created_at)} for key in stored if key.number == 1}
    times.pop(DIGEST_KEY, None)
    lister = desk.call.acting(_LIST)
    allowed = [name for name in sorted(times) if await lister.may(_resource(name))]
    if not allowed:
        await desk.check(_LIST)
    return [{"name": name, **times[name]} for name in allowed if name.startswith(request.pattern.removesuffix("*"))]


def _default_key(desk: Desk) -> str:
    return queries.settings(desk.ports.registry.view()).default_kms_key or OWN_KEY


def _resource(name: str) -> Resource:
    return Resource(arn=f"arn:minio:kms:::{name}")
