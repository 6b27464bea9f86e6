"""Who may use a bucket and its objects: grants, ownership, public access.

Invariant: a list is replaced as a whole, by a document or by headers and never by both; nothing else of a bucket or
object changes, neither its owner nor its date. A grant names a user who is known here, or the request is refused. An
object made without a list is private to its owner. Objects of the bucket's owner, of root and of unsigned requests
belong to the bucket's owner, and no list is stored for them. A block of public access takes effect at once, for new and
old grants. While BucketOwnerEnforced is set, lists are ignored; stored lists take effect again afterwards.
Source: S3 API, PutBucketAcl, PutObjectAcl, PutBucketOwnershipControls, PutPublicAccessBlock, GetBucketPolicyStatus; S3
User Guide, "Access control list (ACL) overview", "Controlling ownership of objects", "Blocking public access".
"""

from collections.abc import Callable, Sequence
from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.api.restrictions import Granted
from mys3d.errors import Reason, Rejected, S3Error, Unavailable, refusal_as_cause
from mys3d.messages import Message
from mys3d.model.acl import (
    ALL_USERS,
    GROUPS,
    Acl,
    Grant,
    Grants,
    Ownership,
    Permission,
    PublicAccessBlock,
    ordered,
    private_to,
    shown,
)
from mys3d.model.body import AppendedBody
from mys3d.model.buckets import Bucket
from mys3d.model.names import ObjectKey, UserId
from mys3d.model.objects import Version
from mys3d.operations import granting
from mys3d.operations.answers import XML_TYPE, owner_element
from mys3d.operations.call import Call, bucket_for_write, bucket_now, object_for_write, object_now, propose_for
from mys3d.operations.objects import object_key
from mys3d.policy import canned
from mys3d.policy.decide import ANONYMOUS, Resource, is_owner_or_root
from mys3d.policy.minio_actions import GRANT_ON_UPLOAD
from mys3d.registry import append_rows, queries
from mys3d.registry.commands import BlockPublicAccess, GrantBucket, GrantVersion, SetOwnership
from mys3d.registry.transaction import Reader
from mys3d.s3 import grantees, version_ids, xml
from mys3d.s3.grantees import Grantee, Kind
from mys3d.s3.message import Response
from mys3d.s3.schema import Attribute, Element
from mys3d.s3.table import Header, Query, Uri, XmlBody, operation

Wanted = Sequence[tuple[Grantee, Permission]]


class AclHeaders(msgspec.Struct, frozen=True, kw_only=True):
    """The request fields of all operations that create or grant something."""

    acl: Annotated[str | None, Header("x-amz-acl")] = None
    grant_read: Annotated[str | None, Header("x-amz-grant-read")] = None
    grant_write: Annotated[str | None, Header("x-amz-grant-write")] = None
    grant_read_acp: Annotated[str | None, Header("x-amz-grant-read-acp")] = None
    grant_write_acp: Annotated[str | None, Header("x-amz-grant-write-acp")] = None
    grant_full_control: Annotated[str | None, Header("x-amz-grant-full-control")] = None

    def listed(self) -> list[tuple[Permission, str, str]]:
        """The headers that list grantees: what they grant, their names and texts."""
        headers = (
            (Permission.READ, "x-amz-grant-read", self.grant_read),
            (Permission.WRITE, "x-amz-grant-write", self.grant_write),
            (Permission.READ_ACP, "x-amz-grant-read-acp", self.grant_read_acp),
            (Permission.WRITE_ACP, "x-amz-grant-write-acp", self.grant_write_acp),
            (Permission.FULL_CONTROL, "x-amz-grant-full-control", self.grant_full_control),
        )
        return [(permission, name, text) for permission, name, text in headers if text is not None]


async def object_acl(call: Call, bucket: Bucket, request: AclHeaders) -> Acl | None:
    """The list to store with a new object. Raises S3Error, Unavailable."""
    listed = request.listed()
    if (request.acl is not None or listed) and call.has_minio_access:  # MinIO ignores them, whatever they say
        request, listed = AclHeaders(), []
    caller = call.caller
    is_owners = is_owner_or_root(caller, bucket) or caller == ANONYMOUS
    if request.acl is None and not listed and is_owners:
        return None
    if bucket.ownership is Ownership.BUCKET_OWNER_ENFORCED:
        if listed or request.acl not in (None, canned.BUCKET_OWNER_FULL_CONTROL):
            raise S3Error("AccessControlListNotSupported")
        return None
    is_left = bucket.ownership is Ownership.BUCKET_OWNER_PREFERRED and request.acl == canned.BUCKET_OWNER_FULL_CONTROL
    owner = bucket.owner if is_owners or is_left else caller.user
    grants = await requested_grants(
        call, request, (owner, bucket.owner), lambda name: canned.of_object(name, owner, bucket.owner)
    )
    acl = Acl(owner, private_to(owner) if grants is None else grants)
    if any(grant.grantee not in (owner, bucket.owner) for grant in acl.grants):
        granted = Resource(bucket, call.key, acl)
        sharing = call.acting("s3:PutObjectAcl").at_minio(GRANT_ON_UPLOAD)  # S3 API, PutObject, "Permissions"
        if caller == ANONYMOUS and _lets_everyone_write(bucket):  # in S3 that grant covers the ACL of an upload
            await call.check_not_denied("s3:PutObjectAcl", granted)
        elif not await sharing.honours_grants(granted):
            acl = Acl(owner, private_to(owner))
    return kept(bucket, acl)


def _lets_everyone_write(bucket: Bucket) -> bool:
    writing = (Grant(ALL_USERS, Permission.WRITE), Grant(ALL_USERS, Permission.FULL_CONTROL))
    return not bucket.ignores_public_grants and any(grant in writing for grant in bucket.acl.grants)


def kept(bucket: Bucket, acl: Acl) -> Acl | None:
    """The form in which a list is stored. None: it equals the default. Raises S3Error AccessDenied."""
    check_public(bucket, acl.grants)
    return None if acl == Acl(bucket.owner, private_to(bucket.owner)) else acl


def check_public(bucket: Bucket, grants: Grants) -> None:
    """Raise S3Error AccessDenied for a public list where these are blocked. S3 User Guide, "BlockPublicAcls"."""
    if bucket.blocks(grants):
        raise S3Error("AccessDenied", Message("s3.public-acl"))


async def requested_grants(
    call: Call, request: AclHeaders, known: Sequence[UserId], canned_list: Callable[[str], Grants | None]
) -> Grants | None:
    """The grants in the headers; None: there are none. `known`: as in `resolved`. Raises S3Error, Unavailable."""
    listed = request.listed()
    if request.acl is None:
        wanted = [(each, permission) for permission, name, text in listed for each in grantees.of_header(name, text)]
        return await resolved(call, wanted, known) if listed else None
    if listed:
        raise S3Error("InvalidRequest", "Specifying both Canned ACLs and Header Grants is not allowed")
    if request.acl == _OF_AWS:
        raise S3Error("NotImplemented", Message("s3.canned-acl-unsupported", name=_OF_AWS), Header="x-amz-acl")
    grants = canned_list(request.acl)
    if grants is None:
        raise S3Error("InvalidArgument", Message("s3.canned-acl"), ArgumentName="x-amz-acl", ArgumentValue=request.acl)
    return ordered(grants)


_OF_AWS: Final = "aws-exec-read"  # grants access to Amazon EC2, which does not exist here


async def resolved(call: Call, wanted: Wanted, known: Sequence[UserId]) -> Grants:
    """Grants by the ids of users. `known`: valid grantees that are not users in the registry, such as root.

    A user that is not known here may have been made through another node a moment ago. Raises S3Error, Unavailable.
    """
    if len(wanted) > limits.acl_grants_max:
        raise S3Error("MalformedACLError", Message("s3.too-many-grants", most=limits.acl_grants_max))
    registry = call.services.ports.registry
    candidates = (*known, call.caller.user)
    try:
        return _resolved(registry.view(), wanted, candidates)
    except S3Error:
        await registry.barrier()
        return _resolved(registry.view(), wanted, candidates)


def _resolved(reader: Reader, wanted: Wanted, known: Sequence[UserId]) -> Grants:
    return ordered(tuple(Grant(_name_of(reader, grantee, known), permission) for grantee, permission in wanted))


def _name_of(reader: Reader, grantee: Grantee, known: Sequence[UserId]) -> str:
    """The id under which a grantee is stored. Raises S3Error UnresolvableGrantByEmailAddress, InvalidArgument."""
    value = grantee.value
    match grantee.kind:
        case Kind.GROUP:
            if value not in GROUPS:
                raise grantee.refused(Message("s3.grantee-group"))
            return value
        case Kind.EMAIL:
            user = queries.user_of_email(reader, value) if value else None
            if user is None:
                raise S3Error("UnresolvableGrantByEmailAddress")
            return user
        case Kind.ID:
            if value and queries.user(reader, UserId(value)) is not None:
                return value
            found = next((each for each in known if each and owner_element(reader, each)["ID"] == value), None)
            if found is None:
                raise grantee.refused(Message("s3.grantee-id"))
            return found


class GranteeElement(msgspec.Struct, frozen=True):
    type: Annotated[str, Attribute("xsi:type")]
    id: Annotated[str, Element("ID")] = ""
    display_name: Annotated[str, Element("DisplayName")] = ""
    email: Annotated[str, Element("EmailAddress")] = ""
    uri: Annotated[str, Element("URI")] = ""


class GrantElement(msgspec.Struct, frozen=True):
    grantee: Annotated[GranteeElement, Element("Grantee")]
    permission: Annotated[str, Element("Permission")]


class AccessControlList(msgspec.Struct, frozen=True):
    grants: Annotated[tuple[GrantElement, ...], Element("Grant", limits.acl_grants_max)] = ()


class OwnerElement(msgspec.Struct, frozen=True):
    id: Annotated[str, Element("ID")]
    display_name: Annotated[str, Element("DisplayName")] = ""


class AccessControlPolicy(msgspec.Struct, frozen=True):
    owner: Annotated[OwnerElement, Element("Owner")]
    access_control_list: Annotated[AccessControlList, Element("AccessControlList")]


_MALFORMED: Final = "MalformedACLError"
_DOCUMENT: Final = XmlBody("AccessControlPolicy", limits.xml_acl_bytes_max, _MALFORMED)


class GetBucketAcl(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?acl", GetBucketAcl)
async def get_bucket_acl(call: Call, request: GetBucketAcl) -> Response:
    registry = call.services.ports.registry
    await registry.barrier()
    return Response(200, [XML_TYPE], _document_of(registry.view(), (await bucket_now(call, request.bucket)).acl))


class PutBucketAcl(AclHeaders, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    policy: Annotated[AccessControlPolicy | None, _DOCUMENT] = None


async def _granted_on_bucket(call: Call, request: PutBucketAcl) -> Granted:
    bucket = await bucket_for_write(call, request.bucket)
    grants = await _wanted(call, request, bucket.acl, lambda name: canned.of_bucket(name, bucket.owner))
    return granting.by_bucket_acl(bucket.name, bucket.owner, bucket.acl.grants, grants)


@operation("PUT", "/{Bucket}?acl", PutBucketAcl, grants=_granted_on_bucket)
async def put_bucket_acl(call: Call, request: PutBucketAcl) -> Response:
    bucket = await bucket_for_write(call, request.bucket)
    _check_lists_count(bucket)
    grants = await _wanted(call, request, bucket.acl, lambda name: canned.of_bucket(name, bucket.owner))
    _check_private(call, grants, bucket.owner)
    check_public(bucket, grants)
    command = GrantBucket(bucket.id, None if grants == private_to(bucket.owner) else grants)
    await propose_for(call, bucket, command)
    return Response(200)


class GetObjectAcl(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    version_id: Annotated[str | None, Query("versionId")] = None


@operation("GET", "/{Bucket}/{Key+}?acl", GetObjectAcl, reads_snapshots=True)
async def get_object_acl(call: Call, request: GetObjectAcl) -> Response:
    key = object_key(request.key)
    named = version_ids.parse(request.version_id)
    registry = call.services.ports.registry
    await registry.barrier()
    bucket, version = await object_now(call, request.bucket, key, named)
    return Response(200, [XML_TYPE], _document_of(registry.view(), bucket.acl_of(version.acl)))


class PutObjectAcl(AclHeaders, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    key: Annotated[str, Uri("Key")]
    version_id: Annotated[str | None, Query("versionId")] = None
    policy: Annotated[AccessControlPolicy | None, _DOCUMENT] = None


async def _granted_on_object(call: Call, request: PutObjectAcl) -> Granted:
    """An ACL that comes with an upload grants nothing: its sender has the bytes already."""
    key, named = object_key(request.key), version_ids.parse(request.version_id)
    bucket, version = await object_for_write(call, request.bucket, key, named)
    before = bucket.acl_of(version.acl)
    grants = await _wanted(call, request, before, lambda name: canned.of_object(name, before.owner, bucket.owner))
    owners = (before.owner, bucket.owner)
    return granting.by_object_acl(bucket.name, key, owners, before.grants, grants, is_by_version=named is not None)


@operation("PUT", "/{Bucket}/{Key+}?acl", PutObjectAcl, grants=_granted_on_object)
async def put_object_acl(call: Call, request: PutObjectAcl) -> Response:
    key = object_key(request.key)
    named = version_ids.parse(request.version_id)
    bucket, version = await object_for_write(call, request.bucket, key, named)
    _check_lists_count(bucket)
    before = bucket.acl_of(version.acl)
    grants = await _wanted(call, request, before, lambda name: canned.of_object(name, before.owner, bucket.owner))
    _check_private(call, grants, before.owner)
    acl = kept(bucket, Acl(before.owner, grants))
    try:
        await _grant(call, bucket, key, version, acl)
        if named is None and not version.is_null:
            await _grant_to_appended(call, bucket, key, version, acl)
    except Rejected as refusal:
        if refusal.reason is Reason.NO_SUCH_VERSION and named is None:
            raise _replaced(refusal) from refusal
        raise
    return Response(200)


async def _grant(call: Call, bucket: Bucket, key: ObjectKey, version: Version, acl: Acl | None) -> None:
    """Each append makes another version. The caller's permission holds for one with the same grants and tags.

    Raises S3Error, Rejected, Unavailable, OutcomeUnknown.
    """
    for retries_left in reversed(range(limits.commit_retries_max + 1)):
        try:
            await propose_for(call, bucket, GrantVersion(bucket.id, key, version.id, acl))
            return
        except Rejected as refusal:
            live = queries.live(call.services.ports.registry.view(), bucket.id, key)
            if refusal.reason is not Reason.NO_SUCH_VERSION or not version.is_null:
                raise
            if live is None or not _is_appended(live) or not _has_same_access(live, version):
                raise
            if not retries_left:
                raise _replaced(refusal) from refusal
            version = live


async def _grant_to_appended(call: Call, bucket: Bucket, key: ObjectKey, version: Version, acl: Acl | None) -> None:
    """While versioning is suspended, a version with an id outlives an append, which may have copied its former grants.

    Raises as `_grant` does.
    """
    view = call.services.ports.registry.view()
    live = queries.live(view, bucket.id, key)
    if live is None or live.acl == acl or not _is_appended(live):
        return
    if append_rows.held_from(view, live) != version.arrived_at:  # another object has replaced it
        return
    if not _has_same_access(live, version):
        raise Rejected(Reason.NO_SUCH_VERSION, key)
    await _grant(call, bucket, key, live, acl)


def _replaced(refusal: Rejected) -> Unavailable:
    return Unavailable(Message("requests.replaced-during-acl", cause=refusal_as_cause(refusal)))


def _is_appended(live: Version) -> bool:
    return live.is_null and isinstance(live.body, AppendedBody)


def _has_same_access(live: Version, seen: Version) -> bool:
    return (live.acl, live.content) == (seen.acl, seen.content)


def _check_lists_count(bucket: Bucket) -> None:
    """Raises S3Error AccessControlListNotSupported."""
    if bucket.ownership is Ownership.BUCKET_OWNER_ENFORCED:
        raise S3Error("AccessControlListNotSupported")


def _check_private(call: Call, grants: Grants, owner: UserId) -> None:
    """With `minio_access`, raise S3Error NotImplemented for grants to others, as MinIO does."""
    if call.has_minio_access and any(grant.grantee != owner for grant in grants):
        raise S3Error("NotImplemented", Message("minio_access.acls-unsupported"))


async def _wanted(
    call: Call, request: PutBucketAcl | PutObjectAcl, before: Acl, canned_list: Callable[[str], Grants | None]
) -> Grants:
    """The grants that replace those `before`. Raises S3Error, Unavailable."""
    known = (before.owner, *[UserId(grant.grantee) for grant in before.grants if grant.grantee not in GROUPS])
    grants = await requested_grants(call, request, known, canned_list)
    policy = request.policy
    if policy is None:
        if grants is None:
            raise S3Error("MissingSecurityHeader", MissingHeaderName="x-amz-acl")
        return grants
    if grants is not None:
        raise S3Error("UnexpectedContent")
    if policy.owner.id != owner_element(call.services.ports.registry.view(), before.owner)["ID"]:
        await resolved(call, [(_user(policy.owner.id), Permission.FULL_CONTROL)], known)  # refused as unknown, if it is
        raise S3Error("AccessDenied", Message("s3.owner-stays"))
    return await resolved(call, wanted_of(policy.access_control_list), known)


def wanted_of(request: AccessControlList) -> Wanted:
    """The grants of a document. Raises S3Error MalformedACLError."""
    return [(_grantee(each.grantee), _permission(each)) for each in request.grants]


def _grantee(request: GranteeElement) -> Grantee:
    """Raises S3Error MalformedACLError."""
    match request.type:
        case "CanonicalUser":
            return _user(request.id)
        case "AmazonCustomerByEmail":
            return Grantee(Kind.EMAIL, request.email)
        case "Group":
            return Grantee(Kind.GROUP, request.uri, "Group/URI")
        case _:
            raise S3Error(_MALFORMED)


def _user(named: str) -> Grantee:
    return Grantee(Kind.ID, named, "CanonicalUser/ID")


def _permission(request: GrantElement) -> Permission:
    try:
        return Permission(request.permission)
    except ValueError as error:
        raise S3Error(_MALFORMED) from error


def _document_of(reader: Reader, acl: Acl) -> bytes:
    grants: list[xml.Node] = [grant_element(reader, grant) for grant in shown(acl.grants)]
    tree: dict[str, xml.Node] = {
        "Owner": owner_element(reader, acl.owner),
        "AccessControlList": {"Grant": grants} if grants else None,
    }
    return xml.write("AccessControlPolicy", tree)


def grant_element(reader: Reader, grant: Grant) -> dict[str, xml.Node]:
    """A grant as a document shows it."""
    is_group = grant.grantee in GROUPS
    named = {"URI": grant.grantee} if is_group else owner_element(reader, UserId(grant.grantee))
    kind = "Group" if is_group else "CanonicalUser"
    fields: dict[str, xml.Node] = {"@xmlns:xsi": xml.XSI_NAMESPACE, "@xsi:type": kind, **named}
    return {"Grantee": fields, "Permission": grant.permission.value}


class OwnershipRule(msgspec.Struct, frozen=True):
    object_ownership: Annotated[str, Element("ObjectOwnership")]


class OwnershipControls(msgspec.Struct, frozen=True):
    rules: Annotated[tuple[OwnershipRule, ...], Element("Rule")]


class PutBucketOwnershipControls(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    controls: Annotated[OwnershipControls, XmlBody("OwnershipControls", limits.xml_short_bytes_max)]


async def _granted_by_ownership(
    call: Call, request: "PutBucketOwnershipControls | DeleteBucketOwnershipControls"
) -> Granted:
    """Stored ACLs count again when the owner is no longer enforced."""
    bucket, enforced = await bucket_for_write(call, request.bucket), Ownership.BUCKET_OWNER_ENFORCED
    stays = isinstance(request, PutBucketOwnershipControls) and _ownership(request.controls) is enforced
    return granting.everything_in(bucket.name) if bucket.ownership is enforced and not stays else None


@operation("PUT", "/{Bucket}?ownershipControls", PutBucketOwnershipControls, grants=_granted_by_ownership)
async def put_bucket_ownership_controls(call: Call, request: PutBucketOwnershipControls) -> Response:
    wanted = _ownership(request.controls)
    bucket = await bucket_for_write(call, request.bucket)
    if wanted is Ownership.BUCKET_OWNER_ENFORCED and bucket.grants is not None:
        raise S3Error("InvalidBucketAclWithObjectOwnership")
    await propose_for(call, bucket, SetOwnership(bucket.id, wanted))
    return Response(200)


class GetBucketOwnershipControls(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?ownershipControls", GetBucketOwnershipControls)
async def get_bucket_ownership_controls(call: Call, request: GetBucketOwnershipControls) -> Response:
    await call.services.ports.registry.barrier()
    found = (await bucket_now(call, request.bucket)).ownership
    if found is Ownership.UNSET:
        raise S3Error("OwnershipControlsNotFoundError", BucketName=request.bucket)
    return Response(200, [XML_TYPE], xml.write("OwnershipControls", {"Rule": {"ObjectOwnership": found.value}}))


class DeleteBucketOwnershipControls(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation(
    "DELETE",
    "/{Bucket}?ownershipControls",
    DeleteBucketOwnershipControls,
    action="s3:PutBucketOwnershipControls",
    grants=_granted_by_ownership,
)
async def delete_bucket_ownership_controls(call: Call, request: DeleteBucketOwnershipControls) -> Response:
    bucket = await bucket_for_write(call, request.bucket)
    await propose_for(call, bucket, SetOwnership(bucket.id, Ownership.UNSET))
    return Response(204)


def _ownership(request: OwnershipControls) -> Ownership:
    """Raises S3Error MalformedXML."""
    texts = [rule.object_ownership for rule in request.rules]
    if len(texts) != 1 or not texts[0] or texts[0] not in list(Ownership):
        raise S3Error("MalformedXML")
    return Ownership(texts[0])


class PublicAccessBlockConfiguration(msgspec.Struct, frozen=True):
    block_acls: Annotated[bool, Element("BlockPublicAcls")] = False
    ignore_acls: Annotated[bool, Element("IgnorePublicAcls")] = False
    block_policy: Annotated[bool, Element("BlockPublicPolicy")] = False
    restrict_buckets: Annotated[bool, Element("RestrictPublicBuckets")] = False


class PutPublicAccessBlock(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[
        PublicAccessBlockConfiguration, XmlBody("PublicAccessBlockConfiguration", limits.xml_short_bytes_max)
    ]


_BLOCKING: Final = "s3:PutBucketPublicAccessBlock"


def _block_of(request: PutPublicAccessBlock) -> PublicAccessBlock:
    wanted = request.configuration
    return PublicAccessBlock(wanted.block_acls, wanted.ignore_acls, wanted.block_policy, wanted.restrict_buckets)


async def _granted_by_block(call: Call, request: "PutPublicAccessBlock | DeletePublicAccessBlock") -> Granted:
    """Public ACLs and policies that are stored count again when they are no longer ignored."""
    bucket = await bucket_for_write(call, request.bucket)
    none = PublicAccessBlock(False, False, False, False)
    before, after = (
        bucket.public_access or none,
        _block_of(request) if isinstance(request, PutPublicAccessBlock) else none,
    )
    is_lifted = before.ignore_acls > after.ignore_acls or before.restrict_buckets > after.restrict_buckets
    return granting.everything_in(bucket.name) if is_lifted else None


@operation("PUT", "/{Bucket}?publicAccessBlock", PutPublicAccessBlock, action=_BLOCKING, grants=_granted_by_block)
async def put_public_access_block(call: Call, request: PutPublicAccessBlock) -> Response:
    await _block(call, request.bucket, _block_of(request))
    return Response(200)


class GetPublicAccessBlock(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?publicAccessBlock", GetPublicAccessBlock, action="s3:GetBucketPublicAccessBlock")
async def get_public_access_block(call: Call, request: GetPublicAccessBlock) -> Response:
    await call.services.ports.registry.barrier()
    found = (await bucket_now(call, request.bucket)).public_access
    if found is None:
        raise S3Error("NoSuchPublicAccessBlockConfiguration", BucketName=request.bucket)
    fields: dict[str, xml.Node] = {
        "BlockPublicAcls": _boolean(found.block_acls),
        "IgnorePublicAcls": _boolean(found.ignore_acls),
        "BlockPublicPolicy": _boolean(found.block_policy),
        "RestrictPublicBuckets": _boolean(found.restrict_buckets),
    }
    return Response(200, [XML_TYPE], xml.write("PublicAccessBlockConfiguration", fields))


class DeletePublicAccessBlock(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("DELETE", "/{Bucket}?publicAccessBlock", DeletePublicAccessBlock, action=_BLOCKING, grants=_granted_by_block)
async def delete_public_access_block(call: Call, request: DeletePublicAccessBlock) -> Response:
    await _block(call, request.bucket, None)
    return Response(204)


async def _block(call: Call, name: str, block: PublicAccessBlock | None) -> None:
    bucket = await bucket_for_write(call, name)
    await propose_for(call, bucket, BlockPublicAccess(bucket.id, block))


def _boolean(value: bool) -> str:
    return "true" if value else "false"
