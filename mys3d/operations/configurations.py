"""Configurations of which a bucket may have several, each with an id: metrics, analytics, storage tiers.

Floor: operations. Called by: dispatch, inventories.
Law: what was put is returned as it was meant, and every kind is put, read, listed and removed in the same way.
Source: S3 API, PutBucketMetricsConfiguration, ListBucketMetricsConfigurations and the same for the other kinds.
"""

import re
from typing import Annotated, Any, Final, Protocol, TypeVar

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.registry.documents import Document
from mys3d.s3 import schema, tokens, xml
from mys3d.s3.message import Response
from mys3d.s3.schema import Element
from mys3d.s3.table import Query, Uri, XmlBody, operation

_ID: Final = re.compile(r"[A-Za-z0-9._-]{1,64}")


class _Named(Protocol):
    """A configuration that says its own id."""

    @property
    def id(self) -> str: ...


Configuration = TypeVar("Configuration", bound=_Named)


class OfOne(msgspec.Struct, frozen=True):
    """The request fields of what concerns one configuration."""

    bucket: Annotated[str, Uri("Bucket")]
    id: Annotated[str, Query("id")]


class OfAll(msgspec.Struct, frozen=True):
    """The request fields of a list."""

    bucket: Annotated[str, Uri("Bucket")]
    continuation_token: Annotated[str | None, Query("continuation-token")] = None


async def put(call: Call, request: OfOne, kind: Document[Configuration], wanted: Configuration) -> Response:
    """Raises S3Error: InvalidArgument and MalformedXML (the id), TooManyConfigurations."""
    check_id(request.id, wanted.id)
    bucket = await bucket_for_write(call, request.bucket)
    await propose_for(call, bucket, kind.put(bucket.id, wanted, request.id))
    return Response(204)


def check_id(named: str, written: str, mismatch: str = "MalformedXML") -> None:
    """Raise S3Error InvalidArgument for a bad id, or `mismatch` when the query and the document name different ones."""
    if _ID.fullmatch(named) is None:
        why = Message("s3_settings.configuration-id")
        raise S3Error("InvalidArgument", why, ArgumentName="id", ArgumentValue=named)
    if named != written:
        raise S3Error(mismatch, Message("s3_settings.configuration-other-id", name=named))


async def get(call: Call, request: OfOne, kind: Document[Any], root: str) -> Response:
    """Raises S3Error NoSuchConfiguration."""
    registry = call.services.ports.registry
    await registry.barrier()
    bucket = await bucket_now(call, request.bucket)
    found = kind.of(registry.view(), bucket.id, request.id) if _ID.fullmatch(request.id) is not None else None
    if found is None:
        raise S3Error("NoSuchConfiguration")
    return Response(200, [XML_TYPE], xml.write(root, schema.tree_of(found)))


async def list_all(call: Call, request: OfAll, kind: Document[Any], root: str, names: str) -> Response:
    """Return one page. `root` and `names`: the element around the list, and that of a configuration."""
    registry, page_max = call.services.ports.registry, limits.configurations_page_max
    after = tokens.read(request.continuation_token)
    await registry.barrier()
    bucket = await bucket_now(call, request.bucket)
    stored = kind.named(registry.view(), bucket.id, after, page_max + 1)
    page = list(stored)[:page_max]
    tree: dict[str, xml.Node] = {"IsTruncated": "true" if len(stored) > page_max else "false"}
    if request.continuation_token is not None:
        tree["ContinuationToken"] = request.continuation_token
    if len(stored) > page_max:
        tree["NextContinuationToken"] = tokens.write(page[-1])
    if page:
        tree[names] = [schema.tree_of(stored[name]) for name in page]
    return Response(200, [XML_TYPE], xml.write(root, tree))


async def delete(call: Call, request: OfOne, kind: Document[Any]) -> Response:
    """Raises S3Error NoSuchConfiguration."""
    bucket = await bucket_for_write(call, request.bucket)
    registry = call.services.ports.registry
    if _ID.fullmatch(request.id) is None or kind.of(registry.view(), bucket.id, request.id) is None:
        raise S3Error("NoSuchConfiguration")
    await propose_for(call, bucket, kind.drop(bucket.id, request.id))
    return Response(204)


class Tag(msgspec.Struct, frozen=True):
    key: Annotated[str, Element("Key")]
    value: Annotated[str, Element("Value")]


class And(msgspec.Struct, frozen=True):
    prefix: Annotated[str | None, Element("Prefix")] = None
    tags: Annotated[tuple[Tag, ...], Element("Tag", limits.object_tags_max)] = ()


class Filter(msgspec.Struct, frozen=True):
    """Which objects are meant."""

    prefix: Annotated[str | None, Element("Prefix")] = None
    tag: Annotated[Tag | None, Element("Tag")] = None
    both: Annotated[And | None, Element("And")] = None


# --- analytics ---------------------------------------------------------------------------------------------------
class AnalyticsBucket(msgspec.Struct, frozen=True):
    format: Annotated[str, Element("Format")]
    bucket: Annotated[str, Element("Bucket")]
    account: Annotated[str | None, Element("BucketAccountId")] = None
    prefix: Annotated[str | None, Element("Prefix")] = None


class AnalyticsDestination(msgspec.Struct, frozen=True):
    bucket: Annotated[AnalyticsBucket, Element("S3BucketDestination")]


class DataExport(msgspec.Struct, frozen=True):
    version: Annotated[str, Element("OutputSchemaVersion")]
    destination: Annotated[AnalyticsDestination, Element("Destination")]


class StorageClassAnalysis(msgspec.Struct, frozen=True):
    export: Annotated[DataExport | None, Element("DataExport")] = None


class AnalyticsConfiguration(msgspec.Struct, frozen=True):
    """LIMIT: it is stored and returned. Nothing is analysed: storage classes are labels, so none is cheaper."""

    id: Annotated[str, Element("Id")]
    analysis: Annotated[StorageClassAnalysis, Element("StorageClassAnalysis")]
    filter: Annotated[Filter | None, Element("Filter")] = None


_ANALYTICS: Final = Document("analytics", AnalyticsConfiguration)


class PutBucketAnalyticsConfiguration(OfOne, frozen=True):
    configuration: Annotated[AnalyticsConfiguration, XmlBody("AnalyticsConfiguration", limits.xml_setting_bytes_max)]


class GetBucketAnalyticsConfiguration(OfOne, frozen=True):
    pass


class ListBucketAnalyticsConfigurations(OfAll, frozen=True):
    pass


class DeleteBucketAnalyticsConfiguration(OfOne, frozen=True):
    pass


@operation("PUT", "/{Bucket}?analytics", PutBucketAnalyticsConfiguration, action="s3:PutAnalyticsConfiguration")
async def put_bucket_analytics_configuration(call: Call, request: PutBucketAnalyticsConfiguration) -> Response:
    export = request.configuration.analysis.export
    if export is not None and (export.version, export.destination.bucket.format) != ("V_1", "CSV"):
        raise S3Error("MalformedXML")
    return await put(call, request, _ANALYTICS, request.configuration)


@operation("GET", "/{Bucket}?analytics", GetBucketAnalyticsConfiguration, action="s3:GetAnalyticsConfiguration")
async def get_bucket_analytics_configuration(call: Call, request: GetBucketAnalyticsConfiguration) -> Response:
    return await get(call, request, _ANALYTICS, "AnalyticsConfiguration")


@operation("GET", "/{Bucket}?analytics", ListBucketAnalyticsConfigurations, action="s3:GetAnalyticsConfiguration")
async def list_bucket_analytics_configurations(call: Call, request: ListBucketAnalyticsConfigurations) -> Response:
    return await list_all(call, request, _ANALYTICS, "ListBucketAnalyticsConfigurationResult", "AnalyticsConfiguration")


@operation("DELETE", "/{Bucket}?analytics", DeleteBucketAnalyticsConfiguration, action="s3:PutAnalyticsConfiguration")
async def delete_bucket_analytics_configuration(call: Call, request: DeleteBucketAnalyticsConfiguration) -> Response:
    return await delete(call, request, _ANALYTICS)


# --- storage tiers -----------------------------------------------------------------------------------------------
class Tiering(msgspec.Struct, frozen=True):
    days: Annotated[int, Element("Days")]
    tier: Annotated[str, Element("AccessTier")]


class IntelligentTieringConfiguration(msgspec.Struct, frozen=True):
    """LIMIT: it is stored and returned. No object is archived: all are read at once, whatever their class."""

    id: Annotated[str, Element("Id")]
    status: Annotated[str, Element("Status")]
    tiers: Annotated[tuple[Tiering, ...], Element("Tiering", 2)]
    filter: Annotated[Filter | None, Element("Filter")] = None


_TIERING: Final = Document("tiering", IntelligentTieringConfiguration)
_TIERS: Final = frozenset(("ARCHIVE_ACCESS", "DEEP_ARCHIVE_ACCESS"))


class PutBucketIntelligentTieringConfiguration(OfOne, frozen=True):
    configuration: Annotated[
        IntelligentTieringConfiguration, XmlBody("IntelligentTieringConfiguration", limits.xml_setting_bytes_max)
    ]


class GetBucketIntelligentTieringConfiguration(OfOne, frozen=True):
    pass


class ListBucketIntelligentTieringConfigurations(OfAll, frozen=True):
    pass


class DeleteBucketIntelligentTieringConfiguration(OfOne, frozen=True):
    pass


_PUT_TIERING: Final = "s3:PutIntelligentTieringConfiguration"
_GET_TIERING: Final = "s3:GetIntelligentTieringConfiguration"


@operation("PUT", "/{Bucket}?intelligent-tiering", PutBucketIntelligentTieringConfiguration, action=_PUT_TIERING)
async def put_bucket_intelligent_tiering_configuration(
    call: Call, request: PutBucketIntelligentTieringConfiguration
) -> Response:
    wanted = request.configuration
    if wanted.status not in ("Enabled", "Disabled") or not _TIERS.issuperset(each.tier for each in wanted.tiers):
        raise S3Error("MalformedXML")
    return await put(call, request, _TIERING, wanted)


@operation("GET", "/{Bucket}?intelligent-tiering", GetBucketIntelligentTieringConfiguration, action=_GET_TIERING)
async def get_bucket_intelligent_tiering_configuration(
    call: Call, request: GetBucketIntelligentTieringConfiguration
) -> Response:
    return await get(call, request, _TIERING, "IntelligentTieringConfiguration")


@operation("GET", "/{Bucket}?intelligent-tiering", ListBucketIntelligentTieringConfigurations, action=_GET_TIERING)
async def list_bucket_intelligent_tiering_configurations(
    call: Call, request: ListBucketIntelligentTieringConfigurations
) -> Response:
    root = "ListBucketIntelligentTieringConfigurationsOutput"
    return await list_all(call, request, _TIERING, root, "IntelligentTieringConfiguration")


@operation("DELETE", "/{Bucket}?intelligent-tiering", DeleteBucketIntelligentTieringConfiguration, action=_PUT_TIERING)
async def delete_bucket_intelligent_tiering_configuration(
    call: Call, request: DeleteBucketIntelligentTieringConfiguration
) -> Response:
    return await delete(call, request, _TIERING)


# --- metrics -----------------------------------------------------------------------------------------------------
class MetricsAnd(And, frozen=True):
    access_point: Annotated[str | None, Element("AccessPointArn")] = None


class MetricsFilter(msgspec.Struct, frozen=True):
    prefix: Annotated[str | None, Element("Prefix")] = None
    tag: Annotated[Tag | None, Element("Tag")] = None
    access_point: Annotated[str | None, Element("AccessPointArn")] = None  # there are none, so it fits no request
    both: Annotated[MetricsAnd | None, Element("And")] = None


class MetricsConfiguration(msgspec.Struct, frozen=True):
    """LIMIT: it is stored and returned. Metrics have no labels that users choose, so /metrics does not know it."""

    id: Annotated[str, Element("Id")]
    filter: Annotated[MetricsFilter | None, Element("Filter")] = None


_METRICS: Final = Document("metrics", MetricsConfiguration)


class PutBucketMetricsConfiguration(OfOne, frozen=True):
    configuration: Annotated[MetricsConfiguration, XmlBody("MetricsConfiguration", limits.xml_setting_bytes_max)]


class GetBucketMetricsConfiguration(OfOne, frozen=True):
    pass


class ListBucketMetricsConfigurations(OfAll, frozen=True):
    pass


class DeleteBucketMetricsConfiguration(OfOne, frozen=True):
    pass


@operation("PUT", "/{Bucket}?metrics", PutBucketMetricsConfiguration, action="s3:PutMetricsConfiguration")
async def put_bucket_metrics_configuration(call: Call, request: PutBucketMetricsConfiguration) -> Response:
    return await put(call, request, _METRICS, request.configuration)


@operation("GET", "/{Bucket}?metrics", GetBucketMetricsConfiguration, action="s3:GetMetricsConfiguration")
async def get_bucket_metrics_configuration(call: Call, request: GetBucketMetricsConfiguration) -> Response:
    return await get(call, request, _METRICS, "MetricsConfiguration")


@operation("GET", "/{Bucket}?metrics", ListBucketMetricsConfigurations, action="s3:GetMetricsConfiguration")
async def list_bucket_metrics_configurations(call: Call, request: ListBucketMetricsConfigurations) -> Response:
    return await list_all(call, request, _METRICS, "ListMetricsConfigurationsResult", "MetricsConfiguration")


@operation("DELETE", "/{Bucket}?metrics", DeleteBucketMetricsConfiguration, action="s3:PutMetricsConfiguration")
async def delete_bucket_metrics_configuration(call: Call, request: DeleteBucketMetricsConfiguration) -> Response:
    return await delete(call, request, _METRICS)
