"""MinIO's stored users, groups and policies, in the form of `mc admin cluster iam export`.        Floor: importer.

Called by: reader.
Law: all of them are returned or none, because a missing group or policy could be the one that denies something.
"""

import base64
import json
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Final

import msgspec

from mys3d.importer.source import Unreadable
from mys3d.messages import Message
from mys3d.model.imports import IamSetup
from mys3d.model.names import Instant
from mys3d.policy import ready_made
from mys3d.runtime.decoding import analyse

# By folder below config/iam: how the paths of its files end, and the file of the export.
FOLDERS: Final = {
    "policies": ("/policy.json", "policies.json"),
    "users": ("/identity.json", "users.json"),
    "groups": ("/members.json", "groups.json"),
    "service-accounts": ("/identity.json", "svcaccts.json"),
    "policydb/users": (".json", "user_mappings.json"),
    "policydb/groups": (".json", "group_mappings.json"),
    "policydb/sts-users": (".json", "stsuser_mappings.json"),
}
_SITE_REPLICATOR: Final = "site-replicator-0"  # MinIO's own account, which its export leaves out
_BUILT_IN: Final = ("consoleAdmin", "diagnostics", "readonly", "readwrite", "writeonly")  # stored only if replaced
_NEVER: Final = "1970-01-01T00:00:00Z"

Json = Mapping[str, object]


class _Credentials(msgspec.Struct, frozen=True, rename="camel"):
    secret_key: str
    session_token: str = ""
    expiration: str = _NEVER
    status: str = ""
    parent_user: str = ""
    groups: Sequence[str] | None = None
    name: str = ""
    description: str = ""
    comment: str = ""  # the description, in older releases


analyse(_Credentials)


def export(stored: Mapping[str, Mapping[str, bytes]], now: Instant, stopped_at: Instant | None = None) -> IamSetup:
    """`stored`: the files of each of FOLDERS, by their path below it. Raises Unreadable.

    A service account that was valid at `stopped_at` comes with its expiry, so a clock that is ahead loses none.
    """
    exported: dict[str, dict[str, object]] = {file: {} for _, file in FOLDERS.values()}
    exported["policies.json"] = {name: _built_in(ready_made.ACTIONS[name]) for name in _BUILT_IN}
    for folder, (ending, file) in FOLDERS.items():
        entries, at = exported[file], min(now, stopped_at or now) if folder == "service-accounts" else now
        for path, data in stored[folder].items():
            name = path.removesuffix(ending)
            if name != path and (entry := _entry(folder, name, data, at, f"config/iam/{folder}/{path}")) is not None:
                entries[name] = entry
    return IamSetup({file: json.dumps(entries, sort_keys=True).encode() for file, entries in exported.items()})


def _built_in(actions: Sequence[str]) -> Json:
    """The rights for other services than S3 have their own statements, without a resource."""
    others = [action for action in actions if action in ("admin:*", "kms:*")]
    statements: list[Json] = [{"Effect": "Allow", "Action": [action]} for action in others]
    own = [action for action in actions if action not in others]
    statements.append({"Effect": "Allow", "Action": own, "Resource": ["arn:aws:s3:::*"]})
    return {"Version": "2012-10-17", "Statement": statements}


def _entry(folder: str, name: str, data: bytes, now: Instant, path: str) -> object:
    """None: MinIO does not export it."""
    if not data.lstrip().startswith(b"{") or b"\0" in data or not _is_text(data):
        raise Unreadable(Message("import_volume.users-encrypted", path=path))
    try:
        document = msgspec.json.decode(data, type=dict[str, object])
        if folder == "policies":
            return document.get("Policy", document)  # older releases stored it without its dates
        if folder not in ("users", "service-accounts"):
            return document
        credentials = msgspec.convert(document.get("credentials", document), _Credentials)
        if 0 < datetime.fromisoformat(credentials.expiration).timestamp() * 1000 < now:
            return None
        if folder == "users":
            status = "disabled" if credentials.status in ("off", "disabled") else "enabled"
            return {"secretKey": credentials.secret_key, "status": status}
        return None if name == _SITE_REPLICATOR else _service_account(name, credentials)
    except (ValueError, msgspec.DecodeError, RecursionError, OverflowError):
        # The cause is left out: its text could quote a secret key.
        raise Unreadable(Message("import_volume.invalid-json", path=f".minio.sys/{path}")) from None


def _is_text(data: bytes) -> bool:
    return data.decode(errors="ignore").encode() == data


def _service_account(name: str, credentials: _Credentials) -> Json:
    """Its policy is a claim of its token. Raises ValueError, DecodeError."""
    _, payload, _ = credentials.session_token.split(".")
    claims = msgspec.json.decode(base64.urlsafe_b64decode(payload + "=="), type=dict[str, object])
    policy = None
    if "sessionPolicy" in claims:
        claims["sessionPolicy-extracted"] = text = base64.b64decode(str(claims["sessionPolicy"])).decode()
        policy = msgspec.json.decode(text) if claims.get("sa-policy") == "embedded-policy" else None
    return {
        "parent": credentials.parent_user,
        "accessKey": name,
        "secretKey": credentials.secret_key,
        "groups": credentials.groups,
        "claims": claims,
        "sessionPolicy": policy,
        "status": credentials.status,
        "name": credentials.name,
        "description": credentials.description or credentials.comment,
        "expiration": credentials.expiration,
    }
