"""May this caller do that, and why?

Invariant: a decision depends on its arguments alone. It is made once for each object and action that a request touches.
Each source of rights allows, denies or says nothing: one that denies wins over all that allow, and what none allows is
refused. Policies are evaluated once, in counted steps, and their rulings stay with the decision. Its trace is what the
same sources return when it is read, so it costs nothing until it is read and cannot differ from the decision.
Source: S3 User Guide, "Access control list (ACL) overview", "Mapping of ACL permissions and access policy permissions",
"How Amazon S3 authorizes a request".
"""

import enum
from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from mys3d.messages import Message, Value
from mys3d.messages.catalogue import entry_of
from mys3d.messages.records import placeholders
from mys3d.model.access import ROOT_ACCOUNT
from mys3d.model.acl import ALL_USERS, AUTHENTICATED_USERS, Acl, Grants, Ownership, Permission
from mys3d.model.buckets import Bucket
from mys3d.model.names import AccessKey, UserId
from mys3d.policy.facts import Context, Identity, Principal, facts_of, unclaimed, work_of
from mys3d.policy.language import Policy, Request, Statement
from mys3d.policy.origins import Origin
from mys3d.policy.work import Steps, finish

ANONYMOUS: Final = Principal(AccessKey(""), UserId(""), is_root=False)
CLUSTER: Final = "arn:mys3d:admin:::cluster"  # what the rights to calls of the admin API are about
# The part of it that concerns one bucket. It is not the S3 ARN, so `"Action": "*"` on a bucket does not reach it.
_IN_CLUSTER: Final = "arn:mys3d:admin:::bucket/"
READ_SNAPSHOT: Final = "mys3d:ReadSnapshot"
DELETE_SNAPSHOT: Final = "mys3d:DeleteSnapshot"
RESTORE_SNAPSHOT: Final = "mys3d:RestoreSnapshot"
# The permissions of the cluster that can be granted for single buckets.
PER_BUCKET: Final = frozenset(
    (
        READ_SNAPSHOT,
        DELETE_SNAPSHOT,
        "mys3d:CreateSnapshot",
        "mys3d:ListSnapshots",
        "mys3d:DiffSnapshots",
        RESTORE_SNAPSHOT,
        "mys3d:ShowRestore",
        "mys3d:ResumeRestore",
        "mys3d:CancelRestore",
        "mys3d:ScheduleSnapshots",
    )
)


class Resource(msgspec.Struct, frozen=True):
    """What an action concerns: all buckets, one bucket, or one object in it."""

    bucket: Bucket | None = None  # None: no bucket, or one that does not exist yet, whose name is `name`
    key: str = ""  # empty: the bucket itself
    acl: Acl | None = None  # the list that the object keeps. None: it keeps none, or does not exist
    tags: tuple[tuple[str, str], ...] = ()  # of the object as it is
    initiator: UserId | None = None  # who began the upload that is meant; None: no upload is
    attached: "Attached | None" = None  # the policy of the bucket. None: it has none
    name: str = ""  # of a bucket that is to be created
    arn: str = ""  # of what is no bucket: a user, group, policy or role of the caller's account


def admin_resource(action: str, bucket: str = "") -> Resource:
    """What a `mys3d:` action is decided on. `bucket`: the name of the only bucket that the request concerns, if any."""
    return Resource(arn=f"{_IN_CLUSTER}{bucket}" if bucket and action in PER_BUCKET else CLUSTER)


class Attached(msgspec.Struct, frozen=True):
    """A policy of a bucket, and the names that it has for the caller."""

    policy: Policy
    names: frozenset[str]
    name: str  # of the caller, as in `${aws:username}`
    accounts: frozenset[str] = frozenset()  # names of its whole account, which allow a member nothing by themselves
    is_name_foreign: bool = False  # `name` may be that of someone else for the author of the policy


class Rulings(msgspec.Struct, frozen=True):
    """What the policies say about a request."""

    of_bucket: Statement | None = None  # the statement that decides. None: none applies
    is_restricted: bool = False  # that statement allows, and RestrictPublicBuckets keeps the policy to its owner
    own: tuple[Origin, Statement] | None = None  # of the caller's policies: where it is from, and the statement
    limit: Origin | None = None  # the first limit that the request is beyond


_NO_RULINGS: Final = Rulings()


class Effect(enum.Enum):
    ALLOW = "allow"
    DENY = "deny"


_ALLOW: Final = Effect.ALLOW  # looked up for each decision, which costs less here


class Finding(msgspec.Struct, frozen=True):
    """What one source of rights says."""

    effect: Effect | None  # None: it neither allows nor denies
    message_id: str  # it gets its values from `_values_of`, and only when a decision is explained


class Explained(NamedTuple):
    """A finding with its reason."""

    effect: Effect | None
    reason: Message


Source = Callable[[Principal, str, Resource, Context, Rulings], Finding]


class Verdict(msgspec.Struct, frozen=True):
    """A decision, and what it was made from."""

    is_allowed: bool
    principal: Principal
    action: str
    resource: Resource
    context: Context
    rulings: Rulings = _NO_RULINGS

    @property
    def is_denied(self) -> bool:
        """True when something denies it; what is only not allowed is not denied."""
        return any(found.effect is Effect.DENY for found in self._findings())

    @property
    def is_for_owners_only(self) -> bool:
        """True when it would be allowed, were the caller in the account of the bucket's owner."""
        return not self.is_denied and any(found is _OUTSIDER for found in self._findings())

    @property
    def has_policies(self) -> bool:
        """False when ownership and grants alone have decided, which do not look at the query of a request."""
        identity = self.principal.identity
        return self.resource.attached is not None or (identity is not None and bool(identity.rights or identity.limits))

    @property
    def follows_minio(self) -> bool:
        """True when a policy that was written for MinIO took part, so that the request is answered as it was there."""
        identity, attached = self.principal.identity, self.resource.attached
        if identity is None:
            return self.principal == ANONYMOUS and attached is not None and attached.policy.has_minio_meaning
        return any(policy.has_minio_meaning for _, policy in (*identity.rights, *identity.limits))

    @property
    def permission(self) -> str:
        """The action as a policy names it: who names a version needs another right than who does not."""
        return named_action(self.action, self.context)

    @property
    def trace(self) -> tuple[Explained, ...]:
        """What each source of rights said."""
        return self.explained({})

    def explained(self, users: Mapping[str, str], mismatches: tuple[Message, ...] = ()) -> tuple[Explained, ...]:
        """What each source of rights said, with the names of users by their ids. Evaluates no policy.

        `mismatches`: why each statement of the bucket's policy does not apply, as far as that is known.
        """
        values = _values_of(self, users)
        values["mismatches"] = Message("reasons.mismatches", mismatches=mismatches) if mismatches else ""
        return tuple(Explained(each.effect, _reason_of(each, values)) for each in self._findings())

    def _findings(self) -> list[Finding]:
        return [source(self.principal, self.action, self.resource, self.context, self.rulings) for source in SOURCES]


def decide(principal: Principal, action: str, resource: Resource, context: Context) -> Verdict:
    """Decide on an action as policies name it, such as `s3:GetObject`. Without a pause or a budget: see `deciding`."""
    if resource.attached is None and principal.identity is None:
        return _concluded(principal, action, resource, context, _NO_RULINGS)
    return finish(deciding(principal, action, resource, context))


def deciding(principal: Principal, action: str, resource: Resource, context: Context) -> Steps[Verdict]:
    """Evaluate the policies of the bucket and of the caller, and decide."""
    verdict = yield from _deciding(principal, action, resource, context)
    if not verdict.is_allowed and action == "s3:ListBucketVersions" and verdict.follows_minio:
        # MinIO decides a second time, on the right to list objects.
        again = yield from _deciding(principal, action, resource, replace(context, minio_action="s3:listbucket"))
        return again if again.is_allowed else verdict
    return verdict


def is_refused_by_minio_policies(verdict: Verdict) -> Steps[bool]:
    """True when a refusal is up to the caller's policies with MinIO's meaning, and none of its other ones objects.

    So a caller gains nothing by giving its own session or access key a policy with that meaning.
    """
    identity = verdict.principal.identity
    if identity is None or not verdict.follows_minio:
        return False
    rights, limits = (
        tuple(each for each in policies if not each[1].has_minio_meaning)
        for policies in (identity.rights, identity.limits)
    )
    caller = replace(verdict.principal, identity=replace(identity, rights=rights, limits=limits))
    without = yield from _deciding(caller, verdict.action, verdict.resource, verdict.context)
    return without.is_allowed or (len(rights) < len(identity.rights) and not without.is_denied)


def _deciding(principal: Principal, action: str, resource: Resource, context: Context) -> Steps[Verdict]:
    bucket, attached, identity = resource.bucket, resource.attached, principal.identity
    statement, is_restricted, own, limit = None, False, None, None
    yield work_of(context)
    if bucket is not None and attached is not None:
        statement = yield from _statement_of(attached, request_of(principal, action, resource, context))
        restricts = bucket.public_access is not None and bucket.public_access.restrict_buckets
        if restricts and statement is not None and not statement.is_deny:
            statements = yield from attached.policy.reading()
            yield len(statements) + attached.policy.size // 128
            is_restricted = any(each.is_public for each in statements)
    if identity is not None:
        request = own_request_of(principal, action, resource, context)
        own = (yield from _own_statement(identity, request)) if identity.rights else None
        limit = (yield from _limit(identity, request)) if identity.limits else None
    return _concluded(principal, action, resource, context, Rulings(statement, is_restricted, own, limit))


def _concluded(principal: Principal, action: str, resource: Resource, context: Context, rulings: Rulings) -> Verdict:
    assert action.startswith("s3:") or resource.arn, f"an action of S3 is s3:..., found {action}"
    is_allowed = False
    has_policies = rulings is not _NO_RULINGS or principal.member != ""
    for source in SOURCES:
        effect = source(principal, action, resource, context, rulings).effect
        if effect is _ALLOW:
            is_allowed = True
            if not has_policies:  # only they deny something
                break
        elif effect is not None:
            is_allowed = False
            break
    return Verdict(is_allowed, principal, action, resource, context, rulings)


def is_owner_or_root(principal: Principal, bucket: Bucket) -> bool:
    """True for root and the owner of a bucket, who need no grant."""
    return principal.is_root or (principal.user == bucket.owner and not principal.member and principal != ANONYMOUS)


def is_abroad(principal: Principal, bucket: Bucket | None) -> bool:
    """True for a member of an account in a bucket of another. Root's account may do anything with all buckets."""
    if not principal.member or bucket is None or bucket.owner == principal.user:
        return False
    return principal.account != ROOT_ACCOUNT


_ROOT: Final = Finding(Effect.ALLOW, "reasons.root")
_OWNER: Final = Finding(Effect.ALLOW, "reasons.owner")
_WRITERS: Final = Finding(None, "reasons.object-of-another")
_SIGNED: Final = Finding(Effect.ALLOW, "reasons.signed")
_LISTED: Final = Finding(Effect.ALLOW, "reasons.anyone-lists")
_UNSIGNED: Final = Finding(None, "reasons.needs-signature")
_STRANGER: Final = Finding(None, "reasons.not-owner")
_HEAD: Final = Finding(Effect.ALLOW, "reasons.account-head")
_CLUSTER: Final = Finding(None, "reasons.cluster-needs-policy")
_SNAPSHOTS: Final = Finding(None, "reasons.snapshots-need-policy")
_FOREIGN: Final = Finding(Effect.DENY, "reasons.not-in-root-account")
_MEMBER: Final = Finding(None, "reasons.account-member")


def _ownership(principal: Principal, action: str, resource: Resource, _: Context, __: Rulings) -> Finding:
    """What follows from who the caller is."""
    bucket = resource.bucket
    if bucket is None and principal == ANONYMOUS:
        return _LISTED if action == "s3:ListAllMyBuckets" else _UNSIGNED
    if bucket is None and resource.arn.startswith((CLUSTER, _IN_CLUSTER)):
        if principal.member and principal.account != ROOT_ACCOUNT:
            return _FOREIGN
        if principal.member or not principal.is_root:
            return _SNAPSHOTS if action in PER_BUCKET else _CLUSTER
    if principal.member:
        return _MEMBER
    if bucket is None:
        return _HEAD if resource.arn else _SIGNED
    if principal.is_root:
        return _ROOT
    if not is_owner_or_root(principal, bucket):
        return _STRANGER
    return _WRITERS if action in _OF_LISTS and _is_others(resource.acl, bucket) else _OWNER


def _is_others(acl: Acl | None, bucket: Bucket) -> bool:
    """True when an object in the bucket belongs to someone else, and its own grants count."""
    is_enforced = bucket.ownership is Ownership.BUCKET_OWNER_ENFORCED
    return acl is not None and acl.owner != bucket.owner and not is_enforced


_OF_LISTS: Final = frozenset(("s3:GetObjectAcl", "s3:PutObjectAcl"))

# What a grant on a bucket allows. S3 lets a caller with WRITE overwrite and delete what others wrote, but no named
# version.
OF_BUCKETS: Final[Mapping[str, Permission]] = {
    "s3:ListBucket": Permission.READ,
    "s3:ListBucketVersions": Permission.READ,
    "s3:ListBucketMultipartUploads": Permission.READ,
    "s3:PutObject": Permission.WRITE,
    "s3:DeleteObject": Permission.WRITE,
    "s3:AbortMultipartUpload": Permission.WRITE,
    "s3:ListMultipartUploadParts": Permission.WRITE,
    "s3:GetBucketAcl": Permission.READ_ACP,
    "s3:PutBucketAcl": Permission.WRITE_ACP,
}

# What a grant on an object allows: its own list decides, and not that of its bucket.
OF_OBJECTS: Final[Mapping[str, Permission]] = {
    "s3:GetObject": Permission.READ,
    "s3:GetObjectAttributes": Permission.READ,
    "s3:GetObjectAcl": Permission.READ_ACP,
    "s3:PutObjectAcl": Permission.WRITE_ACP,
}

_NO_LISTS: Final = Finding(None, "reasons.acls-disabled")
_NO_GRANTS: Final = Finding(None, "reasons.no-bucket-for-acl")
_NOT_BY_GRANTS: Final = Finding(None, "reasons.not-by-acl")
_NOT_GRANTABLE: Final = Finding(None, "reasons.not-grantable")
_OTHERS_UPLOAD: Final = Finding(None, "reasons.upload-of-another")
_OWN_LIST: Final = Finding(Effect.ALLOW, "reasons.object-owner")
_GRANTED: Final = Finding(Effect.ALLOW, "reasons.granted")
_NOT_GRANTED: Final = Finding(None, "reasons.not-granted")
_NOT_PUBLIC: Final = Finding(None, "reasons.public-grants-ignored")


def _grants(principal: Principal, action: str, resource: Resource, _: Context, __: Rulings) -> Finding:
    """What the access control list of the bucket or of the object says."""
    bucket, acl = resource.bucket, resource.acl
    if bucket is None:
        return _NOT_BY_GRANTS if action in PER_BUCKET else _NO_GRANTS
    if bucket.ownership is Ownership.BUCKET_OWNER_ENFORCED:
        return _NO_LISTS
    grants: Grants | None
    needed = OF_OBJECTS.get(action)
    if needed is None:
        needed, grants = OF_BUCKETS.get(action), bucket.grants
        if needed is None:
            return _NOT_GRANTABLE
        if resource.initiator is not None and resource.initiator != principal.user:
            return _OTHERS_UPLOAD
    else:
        grants = None if acl is None else acl.grants
        is_own = acl is not None and acl.owner == principal.user and not principal.member and principal != ANONYMOUS
        if is_own and needed in (Permission.READ_ACP, Permission.WRITE_ACP):
            return _OWN_LIST
    if grants:
        names = _grantees(principal, bucket)
        for grant in grants:
            if grant.permission in (needed, Permission.FULL_CONTROL) and grant.grantee in names:
                return _GRANTED
    return _NOT_PUBLIC if bucket.ignores_public_grants else _NOT_GRANTED


def _grantees(principal: Principal, bucket: Bucket) -> tuple[str, ...]:
    """As whom a caller may be granted something. What its own account has is no grant to a member."""
    is_ignored = bucket.ignores_public_grants
    everyone = () if is_ignored else (ALL_USERS,)
    if principal == ANONYMOUS or (principal.member and not is_abroad(principal, bucket)):
        return everyone
    return (principal.user, *everyone) if is_ignored else (principal.user, AUTHENTICATED_USERS, *everyone)


_NO_BUCKET: Final = Finding(None, "reasons.no-bucket-for-policy")
_NOT_BY_BUCKETS: Final = Finding(None, "reasons.not-by-bucket-policy")
_NO_POLICY: Final = Finding(None, "reasons.no-bucket-policy")
_SILENT: Final = Finding(None, "reasons.bucket-policy-silent")
_ALLOWED: Final = Finding(Effect.ALLOW, "reasons.bucket-policy-allows")
_DENIED: Final = Finding(Effect.DENY, "reasons.bucket-policy-denies")
_REPAIR: Final = Finding(None, "reasons.owner-repairs-policy")
_RESTRICTED: Final = Finding(None, "reasons.public-policy-restricted")
_OUTSIDER: Final = Finding(None, "reasons.owner-account-only")
_OF_POLICIES: Final = frozenset(("s3:GetBucketPolicy", "s3:PutBucketPolicy", "s3:DeleteBucketPolicy"))


def _policy(principal: Principal, action: str, resource: Resource, _: Context, rulings: Rulings) -> Finding:
    """What the policy of the bucket says."""
    bucket, statement = resource.bucket, rulings.of_bucket
    if bucket is None:
        return _NOT_BY_BUCKETS if action in PER_BUCKET else _NO_BUCKET
    if resource.attached is None:
        return _NO_POLICY
    if statement is None:
        return _SILENT
    if statement.is_deny:
        is_repair = action in _OF_POLICIES and is_owner_or_root(principal, bucket)
        return _REPAIR if is_repair else _DENIED
    if rulings.is_restricted:
        return _RESTRICTED
    # S3 API, PutBucketPolicy: an identity outside the bucket owner's account gets 405, whatever the policy allows.
    if action in _OF_POLICIES and principal.user != bucket.owner and principal.account != ROOT_ACCOUNT:
        return _OUTSIDER
    return _ALLOWED


def _statement_of(attached: Attached, request: Request) -> Steps[Statement | None]:
    """The statement that decides. One that denies something to a whole account denies it to each member too."""
    if attached.accounts and any(statement.is_deny for statement in (yield from attached.policy.reading())):
        denying = yield from attached.policy.deciding(
            request._replace(principals=request.principals | attached.accounts)
        )
        if denying is not None and denying.is_deny:
            return denying
    return (yield from attached.policy.deciding(request))


def request_of(principal: Principal, action: str, resource: Resource, context: Context) -> Request:
    """A request in the words of the bucket's policy."""
    assert resource.attached is not None
    request = _request(principal, action, resource, context, resource.attached.names, resource.attached.name)
    return request._replace(unclaimed=unclaimed(request.facts)) if resource.attached.is_name_foreign else request


def own_request_of(principal: Principal, action: str, resource: Resource, context: Context) -> Request:
    """A request in the words of the policies that its sender has."""
    name = "" if principal.identity is None else principal.identity.name
    return _request(principal, action, resource, context, frozenset(), name)


def _request(
    principal: Principal, action: str, resource: Resource, context: Context, names: frozenset[str], name: str
) -> Request:
    bucket = resource.bucket
    place = resource.arn or f"arn:aws:s3:::{resource.name if bucket is None else bucket.name}"
    bucket_tags = bucket.configuration.tags if bucket is not None and bucket.has_abac else ()
    return Request(
        names,
        named_action(action, context).lower(),
        f"{place}/{resource.key}" if resource.key else place,
        facts_of(
            principal, name, resource.tags, context, None if bucket is None else bucket.owner, action, bucket_tags
        ),
        None,
        context.implied_by,
        CLUSTER if bucket is None and place.startswith(_IN_CLUSTER) else "",
        context.minio_action or context.implied_by,
    )


_NOTHING_ATTACHED: Final = Finding(None, "reasons.no-user-policy")
_USER_SILENT: Final = Finding(None, "reasons.user-policies-silent")
_USER_ALLOWED: Final = Finding(Effect.ALLOW, "reasons.user-policy-allows")
_USER_DENIED: Final = Finding(Effect.DENY, "reasons.user-policy-denies")
_ABROAD: Final = Finding(None, "reasons.cross-account")
_KEPT_HOME: Final = Finding(Effect.DENY, "reasons.cross-account-not-allowed")
_UNLIMITED: Final = Finding(None, "reasons.no-limits")
_WITHIN: Final = Finding(None, "reasons.within-limits")
_BEYOND: Final = Finding(Effect.DENY, "reasons.beyond-limit")


def _user_policies(principal: Principal, _: str, resource: Resource, __: Context, rulings: Rulings) -> Finding:
    """What the policies of the user and its groups say."""
    found = principal.identity
    is_guest = is_abroad(principal, resource.bucket)
    if found is None or not found.rights:
        return _KEPT_HOME if is_guest else _NOTHING_ATTACHED
    if rulings.own is None:
        return _KEPT_HOME if is_guest else _USER_SILENT
    if rulings.own[1].is_deny:
        return _USER_DENIED
    return _ABROAD if is_guest else _USER_ALLOWED


def _own_statement(identity: Identity, request: Request) -> Steps[tuple[Origin, Statement] | None]:
    """The statement that decides, as within one policy, and where it is from."""
    allowed = None
    for origin, policy in identity.rights:
        statement = yield from policy.deciding(request)
        if statement is not None and statement.is_deny:
            return origin, statement
        if statement is not None and allowed is None:
            allowed = origin, statement
    return allowed


def _limits(principal: Principal, _: str, __: Resource, ___: Context, rulings: Rulings) -> Finding:
    """What the boundary of the user and the policy of its access key leave of all that."""
    found = principal.identity
    if found is None or not found.limits:
        return _UNLIMITED
    return _WITHIN if rulings.limit is None else _BEYOND


def _limit(identity: Identity, request: Request) -> Steps[Origin | None]:
    """The first limit that a request is beyond."""
    for origin, policy in identity.limits:
        statement = yield from policy.deciding(request)
        if statement is None or statement.is_deny:
            return origin
    return None


# Actions on an object that is there. Who names a version of it needs another right than who does not.
OF_VERSIONS: Final[Mapping[str, str]] = {
    "s3:GetObject": "s3:GetObjectVersion",
    "s3:GetObjectAcl": "s3:GetObjectVersionAcl",
    "s3:PutObjectAcl": "s3:PutObjectVersionAcl",
    "s3:GetObjectAttributes": "s3:GetObjectVersionAttributes",
    "s3:GetObjectTagging": "s3:GetObjectVersionTagging",
    "s3:PutObjectTagging": "s3:PutObjectVersionTagging",
    "s3:DeleteObjectTagging": "s3:DeleteObjectVersionTagging",
}


def named_action(action: str, context: Context) -> str:
    return OF_VERSIONS.get(action, action) if context.query.get("versionId") else action


SOURCES: tuple[Source, ...] = (_ownership, _grants, _policy, _user_policies, _limits)


def _reason_of(finding: Finding, values: Mapping[str, Value]) -> Message:
    """The record gets only the values that its sentence shows, so that it discloses no more than the sentence."""
    entry = entry_of(finding.message_id)
    assert entry is not None, f"{finding.message_id} is not in the catalogue"
    shown = placeholders(entry.en)
    return Message(finding.message_id, **{name: value for name, value in values.items() if name in shown})


def _values_of(verdict: Verdict, users: Mapping[str, str]) -> dict[str, Value]:
    """All values that the reason of a finding may have."""
    principal, action, resource = verdict.principal, verdict.action, verdict.resource
    rulings, unsigned = verdict.rulings, Message("reasons.unsigned-request")
    needed = OF_OBJECTS.get(action) or OF_BUCKETS.get(action)
    return {
        "action": action,
        "user": unsigned if principal == ANONYMOUS else users.get(principal.actor, principal.actor),
        "bucket": "" if resource.bucket is None else resource.bucket.name,
        "owner": "" if resource.bucket is None else users.get(resource.bucket.owner, resource.bucket.owner),
        "kind": Message("reasons.the-object" if action in OF_OBJECTS else "reasons.the-bucket"),
        "permission": "" if needed is None else needed.value,
        "initiator": users.get(resource.initiator, resource.initiator) if resource.initiator else unsigned,
        "statement": "" if rulings.of_bucket is None else rulings.of_bucket.name,
        "own_statement": "" if rulings.own is None else rulings.own[1].name,
        "origin": "" if rulings.own is None else rulings.own[0].in_sentence,
        "limit": "" if rulings.limit is None else rulings.limit.in_sentence,
    }
