"""What a change of a policy, an ACL or a block of public access gives to others.        Floor: operations.

Called by: acls, buckets, policies.
Law: only what is new counts, so a restricted credential can keep what a bucket shares, and remove statements, actions,
resources and grants that allow. Other ways to narrow it, such as rewriting a pattern, count as new
(docs/access/permissions.md).
"""

from collections.abc import Sequence
from typing import Final

from mys3d.api.restrictions import ToBucket
from mys3d.model.acl import Grants, Permission
from mys3d.model.names import BucketName, UserId
from mys3d.operations.answers import arn_of
from mys3d.policy.coverage import Access, access_in, not_in, whole_bucket
from mys3d.policy.decide import OF_BUCKETS, OF_VERSIONS
from mys3d.policy.language import Statement
from mys3d.policy.of_buckets import OF_OBJECTS as ON_OBJECTS
from mys3d.policy.wildcards import MANY

_ADMINISTERING: Final = (Permission.WRITE_ACP, Permission.FULL_CONTROL)


def everything_in(bucket: BucketName) -> ToBucket:
    return ToBucket(arn_of(bucket), whole_bucket(arn_of(bucket)))


def by_policy(bucket: BucketName, before: Sequence[Statement], after: Sequence[Statement]) -> ToBucket:
    """What is newly allowed, and what is no longer denied."""
    opened = [*not_in(after, before, is_deny=False), *not_in(before, after, is_deny=True)]
    return ToBucket(arn_of(bucket), access_in(opened, arn_of(bucket)))


def by_bucket_acl(bucket: BucketName, owner: UserId, before: Grants, after: Grants) -> ToBucket:
    given = _given(before, after, (owner,))
    if not given.isdisjoint(_ADMINISTERING):
        return everything_in(bucket)
    arn = arn_of(bucket)
    actions = [action.lower() for action, permission in OF_BUCKETS.items() if permission in given]
    return ToBucket(arn, tuple(Access(each, f"{arn}/{MANY}" if each in ON_OBJECTS else arn) for each in actions))


def by_object_acl(
    bucket: BucketName, key: str, owners: tuple[UserId, ...], before: Grants, after: Grants, *, is_by_version: bool
) -> ToBucket:
    """Who may change the ACL of an object can read it. `is_by_version`: the request names a version."""
    given = _given(before, after, owners)
    is_readable = Permission.READ in given or not given.isdisjoint(_ADMINISTERING)
    actions = ["s3:GetObject"] if is_readable else ["s3:GetObjectAcl"] if given else []
    actions += [OF_VERSIONS[each] for each in actions if is_by_version]
    access = tuple(Access(each.lower(), f"{arn_of(bucket)}/{key}") for each in actions)
    return ToBucket(arn_of(bucket), access, is_one_version=True)


def _given(before: Grants, after: Grants, owners: tuple[UserId, ...]) -> set[Permission]:
    return {grant.permission for grant in after if grant not in before and grant.grantee not in owners}
