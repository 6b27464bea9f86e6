"""The targets that `mc replicate` adds, lists and removes.        Floor: minio. Called by: front.

Law: these calls reach only targets that are for one bucket alone, and never return a secret. `mc` writes the rules
itself, with PutBucketReplication.
"""

import hashlib
from typing import Final
from urllib.parse import urlsplit

from mys3d.admin.calls import AddReplication
from mys3d.admin.transfer.replication import connect
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.minio.calls import Body, Desk, Fields, call
from mys3d.minio.errors import INVALID
from mys3d.model.buckets import Bucket
from mys3d.model.declarations import Impact
from mys3d.model.targets import Kind, Target
from mys3d.operations.call import bucket_known
from mys3d.registry import replication, targets
from mys3d.registry.commands import RemoveTarget
from mys3d.s3.replication import arn_of

_SET: Final = "admin:SetBucketTarget"


class Credentials(Fields, frozen=True, forbid_unknown_fields=False):
    access_key: str
    secret_key: str


class SetTarget(Fields, frozen=True, forbid_unknown_fields=False):
    """`mc` also sends empty statistics, and settings of a proxy that does not exist here."""

    bucket: str
    endpoint: str
    credentials: Credentials
    targetbucket: str
    secure: bool = False
    region: str = ""
    bandwidthlimit: int = 0
    replication_sync: bool = False
    update: bool = False


@call("PUT", "set-remote-target", SetTarget, _SET, Impact.GRANT, secrets=("credentials",), body=Body.SEALED)
async def set_target(desk: Desk, request: SetTarget) -> str:
    if request.bandwidthlimit or request.replication_sync:
        raise S3Error("NotImplemented", "Replication is always asynchronous, and has no limit of bandwidth.")
    if request.update:
        raise S3Error("NotImplemented", Message("minio.change-target"))
    bucket, key = bucket_known(desk.call, request.bucket), request.credentials
    url = f"{'https' if request.secure else 'http'}://{request.endpoint}/{request.targetbucket}"
    name = f"{bucket.name[:50]}-{hashlib.sha256(f'{bucket.name} {url}'.encode()).hexdigest()[:8]}"
    wanted = AddReplication(bucket.name, url, key.access_key, key.secret_key, request.region or "us-east-1", name=name)
    target, _ = await connect(desk.ports, desk.parts.vault, bucket, wanted)
    return _arn(target)


class ListTargets(Fields, frozen=True):
    bucket: str


@call("GET", "list-remote-targets", ListTargets, "admin:GetBucketTarget", Impact.READ)
async def list_targets(desk: Desk, request: ListTargets) -> list[dict[str, object]]:
    return [
        {
            "sourcebucket": request.bucket,
            "endpoint": urlsplit(each.address).netloc,
            "secure": urlsplit(each.address).scheme == "https",
            "credentials": {"accessKey": each.option("access-key")},
            "targetbucket": each.option("bucket"),
            "region": each.option("region"),
            "arn": _arn(each),
            "type": "replication",
        }
        for each in await _own_targets(desk, bucket_known(desk.call, request.bucket))
    ]


class DropTarget(ListTargets, frozen=True):
    arn: str


@call("DELETE", "remove-remote-target", DropTarget, _SET, Impact.CHANGE, status=204)
async def remove_target(desk: Desk, request: DropTarget) -> None:
    """`mc` calls it after removing any rule, so a target that another rule names stays."""
    bucket = bucket_known(desk.call, request.bucket)
    target = next((each for each in await _own_targets(desk, bucket) if _arn(each) == request.arn), None)
    if target is None:
        raise S3Error(INVALID, Message("minio.shared-target", arn=request.arn, bucket=bucket.name))
    rules = replication.REPLICATION.of(desk.ports.registry.view(), bucket.id)
    if rules is None or target.name not in rules.targets():
        await desk.ports.registry.propose(RemoveTarget(target.name))


async def _own_targets(desk: Desk, bucket: Bucket) -> list[Target]:
    found = await desk.ports.registry.scan(targets.targets)
    return [each for each in found if each.kind is Kind.S3 and each.buckets == (bucket.name,)]


def _arn(target: Target) -> str:
    return arn_of(target.name, target.option("bucket"))
