"""What a change of a policy, an ACL or a block of public access gives to others.        Floor: operations.

Called by: acls, buckets, policies.
Law: only what is new counts, so a restricted credential can always keep or narrow what a bucket shares.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Final

from mys3d.api.restrictions import ToBucket
from mys3d.model.acl import Grants, Permission
from mys3d.model.names import UserId
from mys3d.policy.coverage import Access, access_in, whole_bucket
from mys3d.policy.decide import OF_BUCKETS, OF_OBJECTS
from mys3d.policy.language import Statement
from mys3d.policy.of_buckets import OF_OBJECTS as ON_OBJECTS
from mys3d.policy.wildcards import MANY

_ADMINISTERING: Final = (Permission.WRITE_ACP, Permission.FULL_CONTROL)


def everything_in(bucket: str) -> ToBucket:
    return ToBucket(_arn(bucket), whole_bucket(_arn(bucket)))


def by_policy(bucket: str, before: Iterable[Statement], after: Iterable[Statement]) -> ToBucket:
    """What is newly allowed, and what is no longer denied."""
    old, new = (dict.fromkeys(replace(each, name="") for each in found) for found in (before, after))
    opened = [each for each in new if not each.is_deny and each not in old]
    opened += [each for each in old if each.is_deny and each not in new]
    return ToBucket(_arn(bucket), access_in(opened, _arn(bucket)))


def by_bucket_acl(bucket: str, owner: UserId, before: Grants, after: Grants) -> ToBucket:
    given = _given(before, after, (owner,))
    if not given.isdisjoint(_ADMINISTERING):
        return everything_in(bucket)
    arn = _arn(bucket)
    actions = _actions(OF_BUCKETS, given)
    return ToBucket(arn, tuple(Access(each, f"{arn}/{MANY}" if each in ON_OBJECTS else arn) for each in actions))


def by_object_acl(bucket: str, key: str, owners: tuple[UserId, ...], before: Grants, after: Grants) -> ToBucket:
    """Who may change the ACL of an object can read it."""
    given = _given(before, after, owners)
    if Permission.READ in given or not given.isdisjoint(_ADMINISTERING):
        actions = ["s3:getobject"]
    else:
        actions = _actions(OF_OBJECTS, given)
    return ToBucket(_arn(bucket), tuple(Access(each, f"{_arn(bucket)}/{key}") for each in actions), is_one_version=True)


def _given(before: Grants, after: Grants, owners: tuple[UserId, ...]) -> set[Permission]:
    return {grant.permission for grant in after if grant not in before and grant.grantee not in owners}


def _actions(needed: Mapping[str, Permission], given: set[Permission]) -> list[str]:
    return [action.lower() for action, permission in needed.items() if permission in given]


def _arn(bucket: str) -> str:
    return f"arn:aws:s3:::{bucket}"
