"""May the store itself write into a bucket, on behalf of another one?        Floor: policy (pure). Called by: duties.

Law: logs and inventories go only where the owner of the target lets them. A statement for everyone is no permission for
a service, but it can deny one.
Source: S3 User Guide, "Permissions for log delivery", "Granting permissions for Amazon S3 Inventory".
"""

import enum

import msgspec

from mys3d.model.access import account_number
from mys3d.model.acl import LOG_DELIVERY, Ownership, Permission
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketName, UserId
from mys3d.policy.language import EVERYONE, Policy, Request


class Service(enum.StrEnum):
    """Who writes, as policies name it."""

    LOGS = "logging.s3.amazonaws.com"
    INVENTORIES = "s3.amazonaws.com"


class Origin(msgspec.Struct, frozen=True):
    """The bucket that is told of."""

    name: BucketName
    owner: UserId
    owner_id: str  # the canonical id of its owner


def may_deliver(service: Service, origin: Origin, target: Bucket, policy: Policy | None, key: str) -> bool:
    """Decide on one object in `target`, whose policy is `policy`."""
    said = policy_says(service, origin, target, policy, key)
    if said is not None:
        return said
    if service is Service.INVENTORIES:
        return origin.owner == target.owner
    return target.ownership is not Ownership.BUCKET_OWNER_ENFORCED and any(
        grant.grantee == LOG_DELIVERY and grant.permission in (Permission.WRITE, Permission.FULL_CONTROL)
        for grant in target.grants or ()
    )


def policy_says(service: Service, origin: Origin, target: Bucket, policy: Policy | None, key: str) -> bool | None:
    """Whether the policy of `target` allows or denies the object to a service. None: it does neither."""
    facts = {
        "aws:sourcearn": (f"arn:aws:s3:::{origin.name}",),
        "aws:sourceaccount": (account_number(origin.owner), origin.owner_id),
        "aws:principalservicename": (service.value,),
        "aws:principalisawsservice": ("true",),
        "aws:securetransport": ("true",),
        "s3:x-amz-acl": ("bucket-owner-full-control",),
    }
    names, place = frozenset((service.value,)), f"arn:aws:s3:::{target.name}/{key}"
    if policy is not None:
        denying = policy.effect(Request(names | {EVERYONE}, "s3:putobject", place, facts.get))
        if denying is not None and denying.is_deny:
            return False
        if policy.effect(Request(names, "s3:putobject", place, facts.get)) is not None:
            return True
    return None
