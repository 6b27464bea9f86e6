"""Which of our actions a statement for MinIO is about.        Floor: policy (pure). Called by: minio_statements.

Law: a statement covers one of our actions when it covers the action that MinIO checks for the same request. MinIO
compares names with their letter case. An action that MinIO does not have is covered under its own name.
Source: the behaviour of MinIO RELEASE.2025-01-20, as `make minio-policies` compares it; docs/access/minio-policies.md.
"""

from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

from mys3d.policy import of_buckets
from mys3d.policy.wildcards import marked, matches

# Checks that only statements for MinIO answer, in place of the action that is asked for: see `Request.minio_action`.
GRANT_ON_UPLOAD: Final = "minio:grantonupload"  # MinIO ignores the ACL of an upload
GRANT_ON_CREATION: Final = "minio:grantoncreation"  # and that of a new bucket
READ_VERSION: Final = "minio:readversion"  # the one check for which s3:GetObject does not stand in

_OF_MINIO: Final = """
    AbortMultipartUpload BypassGovernanceRetention CreateBucket DeleteBucket DeleteBucketCors DeleteBucketPolicy
    DeleteObject DeleteObjectTagging DeleteObjectVersion DeleteObjectVersionTagging ForceDeleteBucket GetBucketCors
    GetBucketLocation GetBucketNotification GetBucketObjectLockConfiguration GetBucketPolicy GetBucketPolicyStatus
    GetBucketTagging GetBucketVersioning GetEncryptionConfiguration GetLifecycleConfiguration GetObject
    GetObjectAttributes GetObjectLegalHold GetObjectRetention GetObjectTagging GetObjectVersion
    GetObjectVersionAttributes GetObjectVersionForReplication GetObjectVersionTagging GetReplicationConfiguration
    HeadBucket ListAllMyBuckets ListBucket ListBucketMultipartUploads ListBucketVersions ListMultipartUploadParts
    ListenBucketNotification ListenNotification PutBucketCors PutBucketNotification PutBucketObjectLockConfiguration
    PutBucketPolicy PutBucketTagging PutBucketVersioning PutEncryptionConfiguration PutLifecycleConfiguration PutObject
    PutObjectFanOut PutObjectLegalHold PutObjectRetention PutObjectTagging PutObjectVersionTagging
    PutReplicationConfiguration ReplicateDelete ReplicateObject ReplicateTags ResetBucketReplicationState RestoreObject
"""
OF_ACCOUNTS: Final = ("s3:ListAllMyBuckets", "s3:GetAccountPublicAccessBlock", "s3:PutAccountPublicAccessBlock")
_MINIO: Final = {f"s3:{name}".lower(): f"s3:{name}" for name in _OF_MINIO.split()}
_SPELLED: Final = {**of_buckets.SPELLED, **{name.lower(): name for name in OF_ACCOUNTS}, **_MINIO}
_ON_BUCKETS: Final = (*sorted(of_buckets.OF_BUCKETS | {name.lower() for name in OF_ACCOUNTS}), GRANT_ON_CREATION)
_ON_OBJECTS: Final = (*sorted(of_buckets.OF_OBJECTS), GRANT_ON_UPLOAD, READ_VERSION)

_GRANTS: Final = {GRANT_ON_UPLOAD: "s3:putobjectacl", GRANT_ON_CREATION: "s3:putbucketacl"}
_READ_POLICY: Final = "s3:getbucketpolicy"
_WRITE_POLICY: Final = "s3:putbucketpolicy"
# Our actions for which MinIO checks another one.
_CHECKED_AS: Final[Mapping[str, str]] = {
    "s3:getobjectversion": "s3:getobject",
    "s3:deleteobjectversion": "s3:deleteobject",
    "s3:getobjectversiontagging": "s3:getobjecttagging",
    "s3:putobjectversiontagging": "s3:putobjecttagging",
    "s3:deleteobjectversiontagging": "s3:deleteobjecttagging",
    "s3:getbucketacl": _READ_POLICY,
    "s3:getbucketwebsite": _READ_POLICY,
    "s3:getbucketlogging": _READ_POLICY,
    "s3:getbucketrequestpayment": _READ_POLICY,
    "s3:getaccelerateconfiguration": _READ_POLICY,
    "s3:putbucketacl": _WRITE_POLICY,
    "s3:listtagsforresource": "s3:getbuckettagging",
    "s3:tagresource": "s3:putbuckettagging",
    "s3:untagresource": "s3:putbuckettagging",
    READ_VERSION: "s3:getobjectversion",
}
# Our actions on an object for which MinIO checks one on its bucket.
_CHECKED_ON_BUCKET: Final[Mapping[str, str]] = {
    "s3:getobjectacl": _READ_POLICY,
    "s3:getobjectversionacl": _READ_POLICY,
    "s3:putobjectacl": _WRITE_POLICY,
    "s3:putobjectversionacl": _WRITE_POLICY,
}
# A Deny of the second action denies the first one too.
_ALSO_DENIED_BY: Final[Mapping[str, str]] = {
    "s3:deleteobjectversion": "s3:deleteobjectversion",
    "s3:putbucketcors": "s3:deletebucketcors",
    "s3:putbucketpublicaccessblock": _WRITE_POLICY,
    "s3:putbucketownershipcontrols": _WRITE_POLICY,
    # ACLs share nothing at MinIO and do here, so any Deny that describes their own action holds.
    **{name: name for name in ("s3:putobjectacl", "s3:putobjectversionacl", "s3:putbucketacl")},
    **_GRANTS,
}


class Covered(NamedTuple):
    """Our actions in lower case, by what MinIO compares with the resources of a statement."""

    on_buckets: tuple[str, ...]
    on_objects: tuple[str, ...]
    on_buckets_of_objects: tuple[str, ...]


def named_by(pattern: str) -> frozenset[str]:
    """The S3 actions that a pattern describes, in lower case."""
    if "*" not in pattern and "?" not in pattern:
        return frozenset((pattern.lower(),) if _SPELLED.get(pattern.lower()) == pattern else ())
    return _described_by(marked(pattern))


@lru_cache(maxsize=64)  # most policies have the same few
def _described_by(pattern: str) -> frozenset[str]:
    return frozenset(name for name, spelled in _SPELLED.items() if matches(pattern, spelled))


def named_in_any_case(pattern: str) -> frozenset[str]:
    """As `named_by`. A pattern that describes nothing, which MinIO refuses in Action, is read as Amazon reads it."""
    lower = marked(pattern.lower())
    return named_by(pattern) or frozenset(name for name in _SPELLED if matches(lower, name))


def covered(named: frozenset[str], patterns: Sequence[str], *, is_not: bool, is_deny: bool) -> Covered:
    """What a statement is about. `named`: what its `patterns` describe; `is_not`: they are its NotAction."""
    if "s3:GetObjectVersion" in patterns:  # only this exact name stands for s3:GetObject too
        named |= {"s3:getobject"}
    checked = frozenset(_SPELLED) - named if is_not else named
    # MinIO refuses these names in Action, so their author means our actions.
    own = {name for name in map(str.lower, patterns) if name not in _MINIO}
    own |= {grant for grant, name in _GRANTS.items() if name in own}

    def covers(action: str, checked_as: str | None) -> bool:
        if action in own and not (is_not and is_deny):
            return not is_not
        return checked_as in checked or (is_deny and _ALSO_DENIED_BY.get(action) in checked)

    def of(actions: Sequence[str]) -> tuple[str, ...]:
        return tuple(
            each
            for each in actions
            if covers(each, None if each in _CHECKED_ON_BUCKET else _CHECKED_AS.get(each, each))
        )

    by_bucket = (
        each for each, other in _CHECKED_ON_BUCKET.items() if other in checked and (is_deny or each not in own)
    )
    return Covered(of(_ON_BUCKETS), of(_ON_OBJECTS), tuple(by_bucket))
