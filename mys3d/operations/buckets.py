"""Buckets: create, list, describe, delete, configure versioning.

Invariant: a read after an acknowledged write sees it, on any node, because every read waits for a barrier first. A
bucket with versioning can be suspended, and keeps its existing versions.
Source: S3 API, CreateBucket, ListBuckets, HeadBucket, DeleteBucket, GetBucketLocation, PutBucketVersioning.
"""

from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.api.restrictions import Granted
from mys3d.api.services import Services
from mys3d.auth import needs
from mys3d.auth.decisions import in_slices
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.messages import Message
from mys3d.model.access import ROOT_ACCOUNT
from mys3d.model.acl import Grants, Ownership, is_public, private_to
from mys3d.model.buckets import Bucket, BucketConfiguration, Versioning
from mys3d.model.names import BucketName
from mys3d.model.replication import site_of
from mys3d.operations import granting
from mys3d.operations.acls import AclHeaders, check_public, requested_grants
from mys3d.operations.answers import XML_TYPE, arn_of, header, owner_element, region_of
from mys3d.operations.call import Call, bucket_for_write, bucket_name, bucket_now, propose_for
from mys3d.operations.tagging import Tags, not_authorized, set_of
from mys3d.policy import canned
from mys3d.policy.decide import ANONYMOUS, Resource, is_refused_by_minio_policies
from mys3d.policy.minio_actions import GRANT_ON_CREATION
from mys3d.registry import commands, queries
from mys3d.registry.commands import GrantBucket, SetVersioning
from mys3d.registry.documents import Document
from mys3d.registry.snapshot_buckets import real_bucket
from mys3d.registry.transaction import Reader
from mys3d.s3 import dates, location, namespaces, tokens, xml
from mys3d.s3.extensions import FORCE_DELETE
from mys3d.s3.location import REGION_HEADER
from mys3d.s3.message import Response
from mys3d.s3.replicas import REPLICA_HEADER
from mys3d.s3.schema import Element
from mys3d.s3.table import Header, Query, Uri, XmlBody, operation


class LocationInfo(msgspec.Struct, frozen=True):
    name: Annotated[str, Element("Name")] = ""
    type: Annotated[str, Element("Type")] = ""


class BucketInfo(msgspec.Struct, frozen=True):
    data_redundancy: Annotated[str, Element("DataRedundancy")] = ""
    type: Annotated[str, Element("Type")] = ""


class CreateBucketConfiguration(msgspec.Struct, frozen=True):
    location_constraint: Annotated[str, Element("LocationConstraint")] = ""
    location: Annotated[LocationInfo, Element("Location")] = LocationInfo()
    bucket: Annotated[BucketInfo, Element("Bucket")] = BucketInfo()
    tags: Annotated[Tags | None, Element("Tags")] = None


class CreateBucket(AclHeaders, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[
        CreateBucketConfiguration, XmlBody("CreateBucketConfiguration", limits.xml_bucket_bytes_max)
    ] = CreateBucketConfiguration()
    object_ownership: Annotated[str | None, Header("x-amz-object-ownership")] = None
    has_locks: Annotated[bool, Header("x-amz-bucket-object-lock-enabled")] = False
    namespace: Annotated[str, Header(namespaces.HEADER)] = namespaces.GLOBAL


async def _granted(call: Call, request: CreateBucket) -> Granted:
    grants = await _grants(call, request, ownership_of(request.object_ownership))
    return granting.by_bucket_acl(BucketName(request.bucket), call.caller.user, (), grants or ())


@operation("PUT", "/{Bucket}", CreateBucket, grants=_granted)
async def create_bucket(call: Call, request: CreateBucket) -> Response:
    name = bucket_name(request.bucket)
    configuration = _configuration(request.configuration, call.services)
    region = request.configuration.location_constraint
    call = call.saying({"s3:locationconstraint": region} if region else {}).tagging_bucket(configuration.tags)
    await call.check(Resource(name=name))
    if configuration.tags:
        await _check_tags(call, name)
    if request.has_locks:
        await _check_locking(call, name)
    caller = call.caller
    namespaces.check_name(name, request.namespace, caller.account, location.region_of(region, call.services.region))
    ownership = ownership_of(request.object_ownership)
    grants = await _grants(call, request, ownership)
    command = commands.CreateBucket(
        name,
        caller.user,
        configuration,
        is_users=caller.account != ROOT_ACCOUNT,
        grants=grants,
        ownership=ownership,
        has_locks=request.has_locks,
    )
    try:
        await call.services.ports.registry.propose(command)
    except Rejected as refusal:
        if refusal.reason is not Reason.BUCKET_OWNED_BY_YOU or not await _create_again(call, request, command):
            raise
        call.event.bucket_row = queries.bucket(call.services.ports.registry.view(), name)  # it is counted and logged
    return Response(200, [header("location", f"/{name}"), _arn(name)])


async def _check_tags(call: Call, name: BucketName) -> None:
    """Raise S3Error AccessDenied unless the caller may tag a new bucket. In a policy of 0.2, CreateBucket allows it."""
    if not await call.may_also(needs.Need("s3:TagResource", Resource(name=name), implied_by="s3:createbucket")):
        raise not_authorized("s3:TagResource", name)


def _arn(name: BucketName) -> tuple[bytes, bytes]:
    return header("x-amz-bucket-arn", arn_of(name))


async def _create_again(call: Call, request: CreateBucket, command: commands.CreateBucket) -> bool:
    """In us-east-1 S3 answers 200 when its owner creates a bucket again, and replaces its ACL. False: it answers 409.

    Unlike in S3, a request without an ACL keeps the present one, and none adds a public grant: many programs send it
    each time they start, and rclone names the ACL of its objects in it.
    Raises S3Error AccessDenied; as `propose_for`.
    """
    existing = queries.bucket(call.services.ports.registry.view(), command.name)
    if (
        existing is None
        or existing.owner != command.owner
        or call.services.region != location.DEFAULT_REGION
        or command.configuration.location_constraint
        or existing.configuration.location_constraint
        or command.configuration.tags
        or (command.has_locks and existing.lock is None)
        or command.ownership not in (Ownership.UNSET, existing.ownership)
    ):
        return False
    if existing.grants == command.grants or all(
        getattr(request, name) is None for name in AclHeaders.__struct_fields__
    ):
        return True
    is_enforced = existing.ownership is Ownership.BUCKET_OWNER_ENFORCED
    if is_enforced or not await call.acting("s3:PutBucketAcl").may(Resource(existing)):
        return False
    check_public(existing, command.grants or ())
    if is_public(tuple(grant for grant in command.grants or () if grant not in (existing.grants or ()))):
        return False
    await propose_for(call, existing, GrantBucket(existing.id, command.grants))
    return True


async def _grants(call: Call, request: CreateBucket, ownership: Ownership) -> Grants | None:
    """Raises S3Error, Unavailable."""
    if call.has_minio_access:  # MinIO ignores them
        return None
    owner = call.caller.user
    grants = await requested_grants(call, request, (owner,), lambda name: canned.of_bucket(name, owner))
    if grants is None or grants == private_to(owner):
        return None
    if ownership is Ownership.BUCKET_OWNER_ENFORCED:
        raise S3Error("InvalidBucketAclWithObjectOwnership")
    sharing = call.acting("s3:PutBucketAcl").at_minio(GRANT_ON_CREATION)  # S3 API, CreateBucket, "Permissions"
    return grants if await sharing.honours_grants(Resource(name=request.bucket)) else None


async def _check_locking(call: Call, name: BucketName) -> None:
    """Raise S3Error AccessDenied when a policy from MinIO lacks what MinIO needs for a bucket with object lock."""
    for action in ("s3:PutBucketObjectLockConfiguration", "s3:PutBucketVersioning"):
        verdict = await call.acting(action).decide(Resource(name=name))
        if verdict.follows_minio and not verdict.is_allowed:
            call.event.refusal = verdict
            raise S3Error("AccessDenied")


def ownership_of(text: str | None) -> Ownership:
    """Raises S3Error InvalidArgument."""
    if text is None:
        return Ownership.UNSET
    if text not in ("BucketOwnerEnforced", "BucketOwnerPreferred", "ObjectWriter"):
        message = Message("s3_settings.ownership", found=text)
        raise S3Error("InvalidArgument", message, ArgumentName="x-amz-object-ownership")
    return Ownership(text)


def _configuration(request: CreateBucketConfiguration, services: Services) -> BucketConfiguration:
    constraint = request.location_constraint
    if services.compatibility.is_on:
        constraint = location.without_minio_aliases(
            constraint, services.region, accepts_any=services.compatibility.accepts_any_region
        )
    location.check_constraint(constraint, services.region)
    for value, known in (
        (request.location.type, location.LOCATION_TYPES),
        (request.bucket.data_redundancy, location.DATA_REDUNDANCIES),
        (request.bucket.type, location.BUCKET_TYPES),
    ):
        if value and value not in known:
            raise S3Error("MalformedXML")
    return BucketConfiguration(
        location_constraint=constraint,
        location_name=request.location.name,
        location_type=request.location.type,
        data_redundancy=request.bucket.data_redundancy,
        bucket_type=request.bucket.type,
        tags=() if request.tags is None else set_of(request.tags, limits.bucket_tags_max),
    )


class HeadBucket(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    replica: Annotated[str | None, Header(REPLICA_HEADER)] = None  # another mys3d checks its target


@operation("HEAD", "/{Bucket}", HeadBucket, action="s3:ListBucket", reads_snapshots=True)
async def head_bucket(call: Call, request: HeadBucket) -> Response:
    registry = call.services.ports.registry
    await registry.barrier()
    try:
        bucket = await bucket_now(call, request.bucket)
    except S3Error as error:
        existing = real_bucket(registry.view(), request.bucket)
        if existing is None:
            raise
        # SDKs find the region of a bucket this way, unsigned or signed for another region.
        raise error.with_headers((REGION_HEADER, region_of(call.services, existing))) from error
    headers = [
        XML_TYPE,
        _arn(BucketName(request.bucket)),
        (b"x-amz-access-point-alias", b"false"),
    ]  # S3 sends the type with no body too
    if request.replica is not None and call.snapshot is None:
        headers.append((REPLICA_HEADER.encode(), site_of(bucket).encode()))
    return Response(200, headers + _headers_of(call.services, bucket))


def _headers_of(services: Services, bucket: Bucket) -> list[tuple[bytes, bytes]]:
    """The configuration of a bucket as headers. Settings without an S3 header get a header of our own."""
    configuration = bucket.configuration
    optional = (
        ("x-amz-bucket-location-type", configuration.location_type),
        ("x-amz-bucket-location-name", configuration.location_name),
        ("x-mys3d-data-redundancy", configuration.data_redundancy),
        ("x-mys3d-bucket-type", configuration.bucket_type),
        ("x-mys3d-drop-leading-slash", "on" if bucket.drops_leading_slash else ""),
    )
    headers = [header(REGION_HEADER, region_of(services, bucket))]
    return headers + [header(name, value) for name, value in optional if value]


class GetBucketLocation(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?location", GetBucketLocation, reads_snapshots=True)
async def get_bucket_location(call: Call, request: GetBucketLocation) -> Response:
    await call.services.ports.registry.barrier()
    bucket = await bucket_now(call, request.bucket)
    constraint = location.constraint_of(bucket.configuration.location_constraint, call.services.region)
    document = xml.write("LocationConstraint", {"#text": constraint} if constraint else {})
    return Response(200, [XML_TYPE, *_headers_of(call.services, bucket)], document)


class DeleteBucket(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    is_forced: Annotated[bool, Header(FORCE_DELETE)] = False  # see `extensions`


@operation("DELETE", "/{Bucket}", DeleteBucket)
async def delete_bucket(call: Call, request: DeleteBucket) -> Response:
    return await delete_empty(call, await bucket_for_write(call, request.bucket))


async def delete_empty(call: Call, bucket: Bucket) -> Response:
    """Raises S3Error; as `propose_for`."""
    try:
        await _delete(call, bucket)
    except Rejected as refusal:
        if refusal.reason is Reason.BUCKET_NOT_EMPTY and bucket.versioning is not Versioning.NEVER:
            raise S3Error("BucketNotEmpty", _HOLDS_VERSIONS) from refusal
        raise
    return Response(204)


async def _delete(call: Call, bucket: Bucket) -> None:
    """Delete an empty bucket, and its snapshots if the caller may. Raises S3Error AccessDenied; as `propose_for`."""
    try:
        await propose_for(call, bucket, commands.DeleteBucket(bucket.id, bucket.name))
    except Rejected as refusal:
        if refusal.reason is not Reason.HAS_SNAPSHOTS:
            raise
        await check_deleting_snapshots(call, bucket)
        await _delete_with_snapshots(call, bucket)


async def check_deleting_snapshots(call: Call, bucket: Bucket) -> None:
    """Raises S3Error AccessDenied."""
    need = needs.to_delete_snapshots(bucket)
    if not await call.may_also(need):
        raise S3Error("AccessDenied", Message("s3.deleting-snapshots", name=need.action))


async def _delete_with_snapshots(call: Call, bucket: Bucket) -> None:
    try:
        await propose_for(call, bucket, commands.DeleteBucketWithSnapshots(bucket.id, bucket.name))
    except Rejected as refusal:
        if refusal.reason is Reason.STILL_NEEDED:
            raise S3Error("OperationAborted", Message("s3.being-restored")) from refusal
        raise


_HOLDS_VERSIONS: Final = Message("s3.holds-versions")


class ListBuckets(msgspec.Struct, frozen=True):
    max_buckets: Annotated[int | None, Query("max-buckets")] = None
    continuation_token: Annotated[str | None, Query("continuation-token")] = None
    prefix: Annotated[str | None, Query("prefix")] = None
    bucket_region: Annotated[str | None, Query("bucket-region")] = None


@operation("GET", "/", ListBuckets, action="s3:ListAllMyBuckets")
async def list_buckets(call: Call, request: ListBuckets) -> Response:
    if call.caller == ANONYMOUS and call.services.has_minio_habits:  # start scripts wait for this answer
        raise S3Error("AccessDenied")
    verdict = await call.decide(Resource())
    # MinIO shows a caller who may not list all buckets those that it can use.
    if not verdict.is_allowed and not await in_slices(is_refused_by_minio_policies(verdict), call.event.budget):
        call.event.refusal = verdict
        raise S3Error("AccessDenied")
    limit = request.max_buckets or limits.buckets_max
    if not 1 <= limit <= limits.buckets_max or request.max_buckets == 0:
        raise S3Error(
            "InvalidArgument",
            f"max-buckets is from 1 to {limits.buckets_max}",
            ArgumentName="max-buckets",
            ArgumentValue=str(limit),
        )
    if request.bucket_region and call.services.compatibility.accepts_any_region:
        region = location.without_minio_aliases(request.bucket_region, call.services.region, accepts_any=True)
        request = msgspec.structs.replace(request, bucket_region=region or call.services.region)
    if request.bucket_region:
        location.check_region(request.bucket_region, call.services.region)
    after = tokens.read(request.continuation_token)
    sees_all = call.caller.account == ROOT_ACCOUNT or await _is_given_all(call)
    most = limit if verdict.is_allowed else limits.buckets_max
    chosen, is_truncated = await call.services.ports.registry.scan(
        lambda reader: _page(reader, call, request, after, most, sees_all=sees_all)
    )
    if not verdict.is_allowed:
        chosen, is_truncated = await _usable(call, chosen, limit)
        if not chosen and not (after or request.prefix or request.bucket_region):
            call.event.refusal = verdict
            raise S3Error("AccessDenied")
    rows = [
        xml.row(
            "Bucket",
            (
                ("Name", bucket.name),
                ("CreationDate", dates.iso_date(bucket.created_at)),
                ("BucketRegion", region_of(call.services, bucket)),
                ("BucketArn", arn_of(bucket.name)),
            ),
        )
        for bucket in chosen
    ]
    tree: dict[str, xml.Node] = {"Owner": owner_element(call.services.ports.registry.view(), call.caller.user)}
    if request.prefix is not None:
        tree["Prefix"] = request.prefix
    if is_truncated:
        tree["ContinuationToken"] = tokens.write(chosen[-1].name)
    document = xml.write_list("ListAllMyBucketsResult", tree, ["<Buckets>", *rows, "</Buckets>"])
    return Response(200, [XML_TYPE], document)


async def _usable(call: Call, buckets: list[Bucket], limit: int) -> tuple[list[Bucket], bool]:
    """The first `limit` buckets that the caller's own policies let it list or locate, and whether there are more."""
    call = msgspec.structs.replace(
        call, context=msgspec.structs.replace(call.context, query={"prefix": "", "delimiter": "/"})
    )
    listing, locating = call.acting("s3:ListBucket"), call.acting("s3:GetBucketLocation")
    usable: list[Bucket] = []
    for index, bucket in enumerate(buckets, 1):
        if await listing.may(Resource(name=bucket.name)) or await locating.may(Resource(name=bucket.name)):
            usable.append(bucket)
            if len(usable) > limit:
                break
        if index % limits.buckets_per_budget == 0:
            call.event.budget.renew()
    return usable[:limit], len(usable) > limit


async def _is_given_all(call: Call) -> bool:
    """True for the head of an account whom a policy allows to list buckets."""
    own = None if call.caller.member else (await call.decide(Resource())).rulings.own
    return own is not None and not own[1].is_deny


def _page(
    reader: Reader, call: Call, request: ListBuckets, after: str, limit: int, *, sees_all: bool
) -> tuple[list[Bucket], bool]:
    """Return up to `limit` buckets after `after` that fit, and whether there are more.

    Root and those whom a policy allows to list them see all; others their own.
    """
    is_filtered = bool(request.prefix or request.bucket_region)
    most = limits.buckets_max + 1 if is_filtered else limit + 1
    caller = call.caller
    if caller == ANONYMOUS:
        return [], False
    found = queries.buckets(reader, after, most) if sees_all else queries.buckets_of(reader, caller.user, after, most)
    fitting = [
        bucket
        for bucket in found
        if bucket.name.startswith(request.prefix or "")
        and (not request.bucket_region or region_of(call.services, bucket) == request.bucket_region)
    ]
    return fitting[:limit], len(fitting) > limit


class VersioningConfiguration(msgspec.Struct, frozen=True):
    mfa_delete: Annotated[str | None, Element("MfaDelete")] = None
    status: Annotated[str, Element("Status")] = ""


class MfaDelete(msgspec.Struct, frozen=True, array_like=True):
    """What a request last said about MFA delete. S3 returns it from then on, and Terraform compares it."""

    status: str


_MFA_DELETE: Final = Document("mfa-delete", MfaDelete)
# Amazon's words. `terraform destroy` suspends versioning first, and continues only after the first of them.
_LOCK_NEEDS_VERSIONS: Final = Message("s3_settings.lock-needs-versioning")
_REPLICATION_NEEDS_VERSIONS: Final = Message("s3_settings.versioning-is-replicated")


class PutBucketVersioning(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[VersioningConfiguration, XmlBody("VersioningConfiguration", limits.xml_short_bytes_max)]


@operation("PUT", "/{Bucket}?versioning", PutBucketVersioning)
async def put_bucket_versioning(call: Call, request: PutBucketVersioning) -> Response:
    wanted = _versioning_of(request.configuration)
    bucket = await bucket_for_write(call, request.bucket)
    try:
        await propose_for(call, bucket, SetVersioning(bucket.id, wanted))
    except Rejected as refusal:
        if refusal.reason is not Reason.NOT_VERSIONED:
            raise
        current = queries.bucket_by_id(call.services.ports.registry.view(), bucket.id) or bucket
        why = _REPLICATION_NEEDS_VERSIONS if current.lock is None else _LOCK_NEEDS_VERSIONS
        raise S3Error("InvalidBucketState", why) from refusal
    if request.configuration.mfa_delete is not None:
        await propose_for(call, bucket, _MFA_DELETE.put(bucket.id, MfaDelete(request.configuration.mfa_delete)))
    return Response(200)


class GetBucketVersioning(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?versioning", GetBucketVersioning, reads_snapshots=True)
async def get_bucket_versioning(call: Call, request: GetBucketVersioning) -> Response:
    """Where versions were never kept, the answer has no status (S3 API, GetBucketVersioning)."""
    await call.services.ports.registry.barrier()
    bucket = await bucket_now(call, request.bucket)
    fields: dict[str, xml.Node] = {} if bucket.versioning is Versioning.NEVER else {"Status": bucket.versioning.value}
    mfa_delete = _MFA_DELETE.of(call.services.ports.registry.view(), bucket.id)
    if mfa_delete is not None and fields:
        fields["MfaDelete"] = mfa_delete.status
    return Response(200, [XML_TYPE], xml.write("VersioningConfiguration", fields))


def _versioning_of(request: VersioningConfiguration) -> Versioning:
    """Raises S3Error MalformedXML, NotImplemented, IllegalVersioningConfigurationException."""
    if not request.status:
        raise S3Error("IllegalVersioningConfigurationException")
    if request.mfa_delete not in (None, "Disabled", "Enabled") or request.status not in ("Enabled", "Suspended"):
        raise S3Error("MalformedXML")
    if request.mfa_delete == "Enabled":
        raise S3Error("NotImplemented", Message("s3_settings.mfa-delete"))
    return Versioning(request.status)
