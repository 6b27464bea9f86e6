"""Pages of other origins: rules of buckets, and headers for browsers.        Floor: operations. Called by: dispatch.

Law: a request without an Origin costs nothing here; one with it costs the rows that say whether its bucket has rules.
Source: S3 API, PutBucketCors, GetBucketCors, DeleteBucketCors; S3 User Guide, "Using cross-origin resource sharing".
"""

from typing import Annotated

import msgspec

from mys3d import limits
from mys3d.api.services import Services
from mys3d.errors import S3Error, Unavailable
from mys3d.model.buckets import Bucket
from mys3d.model.cors import CorsRule
from mys3d.operations.answers import XML_TYPE
from mys3d.operations.call import Call, bucket_for_write, bucket_now, propose_for
from mys3d.policy.decide import Resource
from mys3d.registry import commands, queries
from mys3d.registry.codec import RowDamaged
from mys3d.registry.snapshot_buckets import real_bucket
from mys3d.s3 import cors, uri, xml
from mys3d.s3.cors import CORSConfiguration
from mys3d.s3.message import Request, Response
from mys3d.s3.router import resource_type
from mys3d.s3.table import Uri, XmlBody, operation
from mys3d.s3.uri import Target


class PutBucketCors(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]
    configuration: Annotated[CORSConfiguration, XmlBody("CORSConfiguration", limits.cors_bytes_max)]


@operation("PUT", "/{Bucket}?cors", PutBucketCors, action="s3:PutBucketCORS")
async def put_bucket_cors(call: Call, request: PutBucketCors) -> Response:
    await _set(call, request.bucket, cors.rules_of(request.configuration))
    return Response(200)


class GetBucketCors(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("GET", "/{Bucket}?cors", GetBucketCors, action="s3:GetBucketCORS")
async def get_bucket_cors(call: Call, request: GetBucketCors) -> Response:
    registry = call.services.ports.registry
    await registry.barrier()
    rules = queries.cors(registry.view(), (await bucket_now(call, request.bucket)).id)
    if not rules:
        raise S3Error("NoSuchCORSConfiguration", BucketName=request.bucket)
    return Response(200, [XML_TYPE], xml.write("CORSConfiguration", {"CORSRule": [_shown(rule) for rule in rules]}))


def _shown(rule: CorsRule) -> dict[str, xml.Node]:
    tree: dict[str, xml.Node] = {"ID": rule.id} if rule.id else {}
    lists = (
        ("AllowedMethod", rule.methods),
        ("AllowedOrigin", rule.origins),
        ("AllowedHeader", rule.headers),
        ("ExposeHeader", rule.exposed),
    )
    tree |= {name: list(texts) for name, texts in lists if texts}
    if rule.max_age_seconds is not None:
        tree["MaxAgeSeconds"] = str(rule.max_age_seconds)
    return tree


class DeleteBucketCors(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Uri("Bucket")]


@operation("DELETE", "/{Bucket}?cors", DeleteBucketCors, action="s3:PutBucketCORS")
async def delete_bucket_cors(call: Call, request: DeleteBucketCors) -> Response:
    # MinIO has a right of its own for this. Only its exact name counts: s3:Delete* has never meant it here.
    verdict = await call.acting("s3:DeleteBucketCors").decide(Resource(await bucket_for_write(call, request.bucket)))
    ruling = verdict.rulings.of_bucket
    if ruling is not None and ruling.is_deny and "s3:deletebucketcors" in ruling.actions:
        call.event.refusal = verdict
        raise S3Error("AccessDenied")
    await _set(call, request.bucket, ())
    return Response(204)


async def _set(call: Call, name: str, rules: tuple[CorsRule, ...]) -> None:
    bucket = await bucket_for_write(call, name)
    await propose_for(call, bucket, commands.SetCors(bucket.id, rules))


async def preflight(services: Services, request: Request) -> Response:
    """Answer OPTIONS, which is never signed: a browser sends it before the request of the page.

    Raises S3Error: BadRequest, AccessForbidden, InvalidURI; Unavailable.
    """
    origin, method = request.header(b"origin"), request.header(_METHOD) or request.method
    if origin is None and services.has_minio_habits:  # `OPTIONS /` is HAProxy's default health check
        return Response(200)
    if origin is None:
        raise S3Error("BadRequest", "Insufficient information. Origin request header needed.")
    names = cors.requested_headers(request.listed(b"access-control-request-headers"))
    target = _target(services, request)
    if target.bucket:
        await services.ports.registry.barrier()
    elif not services.cors_rules:
        raise S3Error("AccessForbidden", Method=method, ResourceType=resource_type(target))
    found = _bucket(services, target.bucket)
    if found is None and not services.cors_rules:
        raise S3Error("AccessForbidden", "CORSResponse: Bucket not found", Method=method, ResourceType=cors.BUCKET)
    rules = _rules(services, found, request, origin)
    return Response(200, cors.preflight(rules, origin, method, names, resource_type(target)))


_METHOD = b"access-control-request-method"


def answered(services: Services, request: Request, origin: str) -> list[tuple[bytes, bytes]]:
    """The CORS headers of a response, for any status. Never raises."""
    try:
        found = _bucket(services, _target(services, request).bucket)
        rules = _rules(services, found, request, origin)
    except (S3Error, Unavailable):  # the target is none, or there are no rows to ask: the answer says so
        return []
    except RowDamaged as error:
        services.ports.registry.report_corruption(error)
        return []
    return cors.answered(rules, origin, request.header(_METHOD) or request.method)


def _target(services: Services, request: Request) -> Target:
    """Raises S3Error InvalidURI."""
    host = request.header(b"host") or ""
    site = uri.site_of(host, services.websites) if services.websites else ""
    if site:
        return Target(site, uri.decode_text(request.raw_path[1:]))
    return uri.target_of(request.raw_path, host, services.domains)


def _bucket(services: Services, name: str) -> Bucket | None:
    return real_bucket(services.ports.registry.view(), name) if name else None


def _rules(services: Services, bucket: Bucket | None, request: Request, origin: str) -> tuple[CorsRule, ...]:
    """The rules of a bucket; without any, or without a bucket, those of the node. The console may use each bucket."""
    if bucket is None:
        return services.cors_rules
    if services.console.is_of(origin, request.header(b"host") or ""):
        return (cors.rule_for((origin,)),)
    return queries.cors(services.ports.registry.view(), bucket.id) or services.cors_rules
