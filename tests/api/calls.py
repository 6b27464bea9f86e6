"""A valid request for each call of each API, on one node whose rows can be put back."""

import json
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, replace
from typing import Any
from urllib.parse import urlencode

import msgspec
from botocore.auth import SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from msgspec import inspect

import mys3d.iam.exchange  # fills the table
import mys3d.minio.exchange  # noqa: F401 # fills the table
from mys3d.admin import calls
from mys3d.admin.fields import fields_of, kind_of
from mys3d.auth import sessions
from mys3d.console.frame import entry
from mys3d.errors import S3Error
from mys3d.iam.actions import TABLE as IAM_TABLE
from mys3d.minio.calls import TABLE as MINIO_TABLE
from mys3d.minio.calls import Body
from mys3d.model.declarations import Declaration
from mys3d.model.scrub import ScrubAction
from mys3d.registry import keys
from mys3d.s3.table import TABLE as S3_TABLE
from tests.iam.conftest import ROOT
from tests.iam.conftest import Caller as IamCaller
from tests.minio.conftest import Caller as MinioCaller
from tests.minio.migration.world import Minio
from tests.minio.test_archives import archive_of
from tests.minio.test_zips import zipped
from tests.operations.conftest import URL, Client

HUSH = "hush-hush-hush"  # the value of every secret that a request has


def policy(*statements: dict[str, Any]) -> str:
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


ALL = {"Effect": "Allow", "Action": "*", "Resource": "*"}
TRUST = policy({"Effect": "Allow", "Principal": {"AWS": f"{ROOT}:root"}, "Action": "sts:AssumeRole"})
DELETING = {"Principal": "*", "Action": "s3:DeleteObject", "Resource": "arn:aws:s3:::shared/*"}
PROVIDER = f"{ROOT}:oidc-provider/id.test"


@dataclass
class Node:
    parts: Any  # of the console

    def rows(self) -> dict[bytes, bytes]:
        bookkeeping = (keys.APPLIED, keys.NOW, keys.OUTCOMES, keys.OUTCOMES_AT, keys.OPEN_LIST)
        view = self.parts.services.ports.registry.view()
        return {key: row for key, row in view.scan(b"", b"\xff") if key[:1] not in bookkeeping}

    def put_back(self, rows: dict[bytes, bytes]) -> None:
        gone = [(key, None) for key in self.rows().keys() - rows.keys()]
        self.parts.services.ports.registry.rows.commit([*gone, *rows.items()])

    async def iam(self, who: Client, name: str, **texts: str) -> Any:
        service = IAM_TABLE[name].service
        body = urlencode({"Action": name, "Version": service.version, **texts}).encode()
        headers = {"host": "localhost:9000", "content-type": "application/x-www-form-urlencoded"}
        request = AWSRequest("POST", f"{URL}/", headers=headers, data=body)
        SigV4Auth(Credentials(who.access_key, who.secret, who.token), service.name, "us-east-1").add_auth(request)
        return await IamCaller(who).post(body, dict(request.headers))


@dataclass
class Case:
    """`send` returns the status."""

    api: str
    name: str
    declaration: Declaration
    send: Callable[[Node, Client], Awaitable[int]]


_PARAMETERS = {
    "UserName": "bob", "GroupName": "team", "RoleName": "worker", "PolicyName": "inline", "PolicyDocument": policy(ALL),
    "PolicyArn": f"{ROOT}:policy/shared", "PermissionsBoundary": f"{ROOT}:policy/shared", "AccessKeyId": "BOB",
    "AssumeRolePolicyDocument": TRUST, "OpenIDConnectProviderArn": PROVIDER, "ClientID": "app", "VersionId": "v1",
    "Url": "https://new.test", "Status": "Active", "Description": "text", "AccountAlias": "alias", "Password": HUSH,
    "OldPassword": HUSH, "NewPassword": f"{HUSH}2", "RoleArn": f"{ROOT}:role/worker", "RoleSessionName": "name",
    "WebIdentityToken": HUSH,
}  # fmt: skip
_LISTS = {
    "Tags": {"Tags.member.1.Key": "a", "Tags.member.1.Value": "b"},
    "TagKeys": {"TagKeys.member.1": "a"},
    "ThumbprintList": {"ThumbprintList.member.1": "a" * 40},
}
_OF_ACTIONS = {
    "CreateUser": {"UserName": "new"},
    "CreateGroup": {"GroupName": "new"},
    "CreateRole": {"RoleName": "new"},
    "CreateLoginProfile": {"UserName": "eve", "Password": HUSH},
    "UpdateLoginProfile": {"Password": HUSH},
    "UpdateAssumeRolePolicy": {"PolicyDocument": TRUST},
    "AssumeRole": {"RoleArn": f"{ROOT}:role/worker", "RoleSessionName": "name"},
}


def _iam_case(row: Any) -> Case:
    texts: dict[str, str] = {}
    for field in msgspec.structs.fields(row.record):
        if field.required or field.encode_name == "UserName":
            texts |= _LISTS.get(field.encode_name) or {field.encode_name: _PARAMETERS.get(field.encode_name, "x")}
    texts |= _OF_ACTIONS.get(row.name, {})

    async def send(node: Node, who: Client) -> int:
        return (await node.iam(who, row.name, **texts)).status

    return Case("iam", row.name, row.declaration, send)


_QUERIES = {
    "accessKey": "bob", "status": "enabled", "group": "team", "name": "shared", "userOrGroup": "bob",
    "bucket": "shared", "arn": "none", "action": "restart", "key-id": "team",
}  # fmt: skip
_MINIO = Minio()
_MINIO.user("newcomer", "readwrite", secret=HUSH)
_USERS = archive_of(_MINIO)
_BODIES = {
    "import-iam": _USERS,
    "import-iam-v2": _USERS,
    "import-bucket-metadata": zipped({"shared/policy.json": policy({"Effect": "Allow", **DELETING}).encode()}),
    "add-user": {"secretKey": HUSH},
    "change-my-password": {"secretKey": HUSH},
    "set-config-kv": f"notify_webhook:1 endpoint=http://127.0.0.1:1 auth_token={HUSH}".encode(),
    "del-config-kv": b"notify_webhook:1",
    "add-service-account": {"targetUser": "bob", "secretKey": HUSH},
    "update-service-account": {"accessKey": "BOB", "newSecretKey": HUSH},
    "update-group-members": {"group": "team", "members": ["eve"]},
    "add-canned-policy": policy(ALL).encode(),
    "idp/builtin/policy/attach": {"user": "eve", "policies": ["shared"]},
    "idp/builtin/policy/detach": {"user": "bob", "policies": ["shared"]},
    "set-remote-target": {"endpoint": "x.test", "credentials": {"accessKey": "a", "secretKey": HUSH}},
}


def _minio_case(row: Any) -> Case:
    required = [field.encode_name for field in msgspec.structs.fields(row.record) if field.required]
    query = {name: _QUERIES[name] for name in required if name in _QUERIES}
    query |= {"targetbucket": "other"} if "targetbucket" in required else {}
    body = None if row.body is Body.NONE else _BODIES.get(row.name, {})

    async def send(node: Node, who: Client) -> int:
        caller = MinioCaller(replace(who, region=""), node.parts.calls)
        return (await caller.ask(row.method, row.name, body, **query)).status

    return Case("minio", row.name, row.declaration, send)


# Requests of calls that change nothing by default.
_RECORDS = {
    calls.ChangeRights: calls.ChangeRights("bob", attach=("administrator",)),
    calls.Scrub: calls.Scrub(ScrubAction.STATUS),
    calls.CreateKey: calls.CreateKey("bob", secret_key=HUSH),
    calls.ChangePassword: calls.ChangePassword("bob", HUSH),
    calls.Apply: calls.Apply(HUSH),
    calls.AddTarget: calls.AddTarget("t", "redis", f"redis://:{HUSH}@x.test/{HUSH}", (f"password={HUSH}",), HUSH),
    calls.AddReplication: calls.AddReplication("shared", f"https://a:{HUSH}/b@x.test/b", "key", HUSH),
}


def value_of(kind: inspect.Type) -> object:
    match kind:
        case inspect.IntType(ge=least):
            return least or 0
        case inspect.EnumType(cls=choices):
            return next(iter(choices))
        case inspect.BoolType():
            return True
        case inspect.VarTupleType():
            return ()
    return "shared"


def _admin_case(call: calls.Call) -> Case:
    given = {field.name: value_of(kind_of(field)) for field in fields_of(call.record) if field.required}
    record = _RECORDS.get(call.record) or call.record(**given)

    async def send(node: Node, who: Client) -> int:
        """The console has sessions alone: that of a key begins here."""
        if who.token is None:
            ticket = await entry.begin_by_key(node.parts, who.access_key, who.secret)
        else:
            session = sessions.unseal(who.services.vault, who.access_key, who.token, who.services.ports.clock.now())
            ticket = entry.ticket_of(node.parts, session)
        try:
            await entry.visitor_of(node.parts, ticket, "", "http").ask(record)
        except S3Error as error:
            return 403 if error.code == "AccessDenied" else 400
        return 200

    return Case("console", call.name, call.declaration(record), send)


_PUBLIC = {"x-amz-acl": "public-read-write"}
_ELSEWHERE = {
    "CreateBucket": ("/new", b"", _PUBLIC),
    "PutBucketAcl": ("/shared?acl", b"", _PUBLIC),
    "PutObjectAcl": ("/shared/k?acl", b"", {"x-amz-acl": "public-read"}),
    "PutBucketPolicy": ("/shared?policy", policy({"Effect": "Allow", **DELETING}).encode(), {}),
    "DeleteBucketPolicy": ("/closed?policy", b"", {}),
    "PutBucketAbac": ("/shared?abac", b"<AbacStatus><Status>Disabled</Status></AbacStatus>", {}),
    "PutPublicAccessBlock": ("/closed?publicAccessBlock", b"<PublicAccessBlockConfiguration/>", {}),
    "DeletePublicAccessBlock": ("/closed?publicAccessBlock", b"", {}),
    "PutBucketOwnershipControls": (
        "/closed?ownershipControls",
        b"<OwnershipControls><Rule><ObjectOwnership>ObjectWriter</ObjectOwnership></Rule></OwnershipControls>",
        {},
    ),
    "DeleteBucketOwnershipControls": ("/closed?ownershipControls", b"", {}),
    "CopyObject": ("/shared/copy", b"", {"x-amz-copy-source": "shared/k"}),
}


def _s3_case(row: Any) -> Case:
    path = row.uri.replace("{Bucket}", "shared").replace("{Key+}", "k")
    needed = [name for name, field in row.queries.items() if field.is_required and name not in path]
    path += "".join(f"{'&' if '?' in path or index else '?'}{name}=1" for index, name in enumerate(needed))
    path, body, headers = _ELSEWHERE.get(row.name, (path, b"", {}))

    async def send(_: Node, who: Client) -> int:
        return (await who.send_unchecked(who.signed(row.method, path, body, headers), body)).status

    return Case("s3", row.name, row.declaration, send)


def all_cases() -> list[Case]:
    return [
        *map(_s3_case, S3_TABLE.values()),
        *map(_iam_case, IAM_TABLE.values()),
        *map(_minio_case, MINIO_TABLE.values()),
        *map(_admin_case, calls.CALLS.values()),
    ]
