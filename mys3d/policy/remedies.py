"""Remedies that allow what was refused, each as a call and a command.

Invariant: a remedy does what `reasons` has tried, and nothing else. Its call and its command are made from the same
values. Calls of S3 and IAM have the names and fields of the AWS SDKs.
"""

import json
from collections.abc import Collection
from typing import Any
from zlib import crc32

from mys3d.messages import Message, Remedy
from mys3d.model.access import ReadyMade, is_minio_policy
from mys3d.model.buckets import Bucket
from mys3d.policy import minio
from mys3d.policy.facts import Principal
from mys3d.policy.language import VERSIONS
from mys3d.policy.origins import Origin
from mys3d.policy.stored import Kind, stored


def lift(origin: Origin, caller: Principal, user: str) -> Message | None:
    """Take away a policy that denies or limits a request. `user`: the name of the caller. None: no call does that."""
    key = caller.access_key if caller.via is None else caller.via.key
    match origin.kind:
        case "origin.key-policy":
            call = Remedy("key-change", {"access_key": key, "drop_limits": True})
            return Message("remedies.key-drop-limits", access_key=key).with_remedy(call)
        case "origin.disabled-key":
            call = Remedy("key-change", {"access_key": key, "state": "enabled"})
            return Message("remedies.key-enable", access_key=key).with_remedy(call)
        case _ if caller.session:  # the admin API does not change roles
            return None
        case "origin.boundary":
            call = Remedy("rights", {"user": user, "boundary": ""})
            return Message("remedies.remove-boundary", user=user).with_remedy(call)
        case "origin.user-policy":
            call = Remedy("rights", {"user": user, "detach": [origin.name]})
            return Message("remedies.user-detach", user=user, policy=origin.name).with_remedy(call)
        case "origin.group-policy":
            call = Remedy("rights", {"group": origin.group, "detach": [origin.name]})
            return Message("remedies.group-detach", group=origin.group, policy=origin.name).with_remedy(call)
    return None


def attach_level(user: str, level: ReadyMade, bucket: str) -> Message:
    """Give a user a ready-made policy for one bucket."""
    call = Remedy("rights", {"user": user, "attach": [level.value], "buckets": [bucket]})
    return Message("remedies.attach-level", user=user, level=level.value, bucket=bucket).with_remedy(call)


def attach_document(user: str, text: str) -> Message:
    """Give a user an inline policy. Its name depends on its text, so it replaces no other one."""
    name = f"allow-{crc32(text.encode()):08x}"
    call = Remedy("rights", {"user": user, "attach": [name], "text": text})
    return Message("remedies.attach-document", user=user, policy=name, text=text).with_remedy(call)


def attach_to_role(role: str, text: str) -> Message:
    call = Remedy("PutRolePolicy", {"RoleName": role, "PolicyName": "own", "PolicyDocument": text})
    return Message("remedies.put-role-policy", role=role, text=text).with_remedy(call)


def allow_public_policy(bucket: Bucket) -> Message | None:
    """Turn off BlockPublicPolicy, and keep the other settings. None: it is off."""
    block = bucket.public_access
    if block is None or not block.block_policy:
        return None
    kept = {"BlockPublicAcls": block.block_acls, "IgnorePublicAcls": block.ignore_acls, "BlockPublicPolicy": False}
    kept["RestrictPublicBuckets"] = block.restrict_buckets
    settings = ",".join(f"{name}={json.dumps(value)}" for name, value in kept.items())
    call = Remedy("PutPublicAccessBlock", {"Bucket": bucket.name, "PublicAccessBlockConfiguration": kept})
    return Message("remedies.put-public-access-block", bucket=bucket.name, settings=settings).with_remedy(call)


def rewrite_bucket_policy(bucket: Bucket, text: str, removed: Collection[int], added: dict[str, Any] | None) -> Message:
    """`text`: the present policy, or empty. `removed`: the indexes of statements."""
    is_minio = is_minio_policy(text)
    if is_minio:
        places = minio.places_of(stored(text, Kind.BUCKET).statements)
        removed = {places[at] for at in removed}
    document = json.loads(text.removeprefix("\ufeff")) if text and not is_minio else {"Version": VERSIONS[0]}
    kept = [each for at, each in enumerate(minio.written_statements(text) if text else ()) if at not in removed]
    after = [*kept, *([] if added is None else [added])]
    if not after:
        call = Remedy("DeleteBucketPolicy", {"Bucket": bucket.name})
        return Message("remedies.delete-bucket-policy", bucket=bucket.name).with_remedy(call)
    policy = json.dumps(document | {"Statement": after})
    policy = minio.marked_as_minios(policy) if is_minio else policy
    call = Remedy("PutBucketPolicy", {"Bucket": bucket.name, "Policy": policy})
    return Message("remedies.put-bucket-policy", bucket=bucket.name, text=policy).with_remedy(call)
