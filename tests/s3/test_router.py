"""From a request to the AWS name of its operation."""

import re
from itertools import combinations, product

import botocore.session
import pytest

from mys3d.errors import S3Error
from mys3d.s3 import uri
from mys3d.s3.router import _ALIASES, LISTENING, MARKS, NAMES, ROUTES, SUB_RESOURCES, Route, route
from mys3d.s3.uri import Target

MODEL = botocore.session.get_session().get_service_model("s3")


def go(method: str, url: str, **headers: str) -> str:
    path, _, query = url.partition("?")
    named = {name.replace("_", "-"): value for name, value in headers.items()}
    return route(method, uri.split_path(path.encode()), uri.query_texts(uri.query_pairs(query.encode())), named)


def test_every_operation_of_the_model_is_known_by_name() -> None:
    assert len(MODEL.operation_names) == 116
    newer = {"GetBucketDefaultStorageClass", "GetPart", "PutBucketDefaultStorageClass"}  # than the locked botocore
    assert set(MODEL.operation_names) == NAMES - newer - {"PostObject", "ChangeReplica"}  # a browser form, and our own


def example(row: Route) -> tuple[str, dict[str, str]]:
    path = {"service": "/", "bucket": "/b", "key": "/b/k"}[row.level]
    query = "&".join([f"{name}={value or 'x'}" for name, value in row.queries])
    return f"{path}?{query}", dict.fromkeys(row.headers, "x")


@pytest.mark.parametrize("row", ROUTES, ids=lambda row: row.name)
def test_every_route_leads_to_itself(row: Route) -> None:
    url, headers = example(row)
    assert route(row.method, *_parts(url), headers) == row.name


def _parts(url: str) -> tuple[Target, dict[str, str]]:
    path, _, query = url.partition("?")
    return uri.split_path(path.encode()), uri.query_texts(uri.query_pairs(query.encode()))


@pytest.mark.parametrize("name", [row.name for row in ROUTES if row.name in MODEL.operation_names])
def test_every_route_has_the_method_and_the_marks_of_the_model(name: str) -> None:
    row = next(row for row in ROUTES if row.name == name)
    http = MODEL.operation_model(name).http
    path, _, query = http["requestUri"].partition("?")
    assert http["method"] == row.method
    assert {"/": "service", "/{Bucket}": "bucket", "/{Bucket}/{Key+}": "key"}[path] == row.level
    marks = {name for name, _ in row.queries}
    # `select&select-type=2`: the first of the two is enough.
    assert {re.split("[=&]", query)[0]} - {""} <= marks


def test_an_alias_cannot_be_reached_and_hides_nothing() -> None:
    assert not {row.name for row in ROUTES} & _ALIASES


@pytest.mark.parametrize(
    ("method", "url", "name"),
    [
        ("GET", "/", "ListBuckets"),
        ("GET", "/?x-id=ListBuckets", "ListBuckets"),
        ("PUT", "/bucket/", "CreateBucket"),
        ("PUT", "/bucket/key?x-id=PutObject", "PutObject"),
        ("PUT", "/bucket//", "PutObject"),
        ("GET", "/bucket/?list-type=2", "ListObjectsV2"),
        ("GET", "/bucket?list-type=1", "ListObjects"),
        ("GET", "/bucket?prefix=a", "ListObjects"),
        ("GET", "/bucket/key?part&uploadId=u&partNumber=1", "GetPart"),
        ("GET", "/bucket/key?uploadId=u&partNumber=1", "ListParts"),
        ("GET", "/bucket/key?part=1", "GetObject"),
        ("PUT", "/bucket?default-storage-class", "PutBucketDefaultStorageClass"),
        ("GET", "/bucket?prefix=acl", "ListObjects"),
        ("GET", "/?prefix=a&max-buckets=2", "ListBuckets"),
        ("GET", "/bucket?id=7&annotationName=n", "ListObjects"),
        ("GET", "/bucket/key?partNumber=2", "GetObject"),
        ("HEAD", "/bucket/key?partNumber=2&versionId=null", "HeadObject"),
        ("GET", "/bucket/key?Acl", "GetObject"),
        ("PUT", "/bucket/key?partNumber=1&uploadId=u", "UploadPart"),
        ("GET", "/bucket/key?uploadId=u", "ListParts"),
        ("GET", "/bucket/%3Facl", "GetObject"),
        ("POST", "/WriteGetObjectResponse", "WriteGetObjectResponse"),
    ],
)
def test_what_clients_send_is_recognised(method: str, url: str, name: str) -> None:
    assert go(method, url) == name


def test_a_copy_is_recognised_by_its_header() -> None:
    assert go("PUT", "/bucket/key", x_amz_copy_source="/b/k") == "CopyObject"
    assert go("PUT", "/bucket/key?partNumber=1&uploadId=u", x_amz_copy_source="/b/k") == "UploadPartCopy"


LEVELS = {"service": Target("", ""), "bucket": Target("b", ""), "key": Target("b", "k")}
METHODS = ("GET", "HEAD", "PUT", "POST", "DELETE", "PATCH")
SOURCE = {"x-amz-copy-source": "/b/a"}
OTHERS = {
    "x-id": "GetObject", "versionId": "null", "response-expires": "0", "X-Amz-Signature": "0", "AWSAccessKeyId": "x",
    "x-amz-acl": "private", "max-parts": "", "select-type": "2", "made-up": "1",
}  # fmt: skip


def found(method: str, target: Target, query: dict[str, str], headers: dict[str, str]) -> Route | str:
    """The operation (of MinIO's only the name), or the code of the refusal."""
    try:
        name = route(method, target, query, headers)
    except S3Error as refused:
        return refused.code
    return name if name in LISTENING.values() else next(row for row in ROUTES if row.name == name)


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("method", METHODS)
def test_a_request_is_an_operation_on_the_sub_resource_it_names_or_refused(method: str, level: str) -> None:
    """With any combination of queries, no request becomes the plain GET, PUT or DELETE of a bucket or an object."""
    queries = [chosen for count in range(3) for chosen in combinations(sorted(MARKS), count)]
    queries += [("acl", "partNumber", "uploadId"), ("analytics", "id", "list-type")]
    for marks, headers in product(queries, ({}, SOURCE)):
        query = dict.fromkeys(marks, "2")
        row = found(method, LEVELS[level], query, headers)
        assert found(method, LEVELS[level], query | OTHERS, headers) == row, f"{marks}: other parameters change nothing"
        if isinstance(row, Route):
            known = {name for name, _ in row.queries} | row.optional
            assert SUB_RESOURCES & set(marks) <= known, f"{marks} became {row.name}"
            assert bool(headers) == bool(row.headers), f"{row.name} takes no source"
            assert (row.method, row.level) == (method, level)


@pytest.mark.parametrize(
    ("method", "url", "code", "shown"),
    [
        ("PUT", "/b/k?partNumber=1", "InvalidArgument", "partNumber without uploadId"),
        ("DELETE", "/b/k?partNumber=1", "InvalidArgument", "partNumber without uploadId"),
        ("PUT", "/b/k?uploadId=x", "MethodNotAllowed", "DELETE, GET, POST"),
        ("DELETE", "/b/k?uploads", "MethodNotAllowed", "POST"),
        ("DELETE", "/b/k?acl", "MethodNotAllowed", "GET, PUT"),
        ("HEAD", "/b/k?acl", "MethodNotAllowed", "GET, PUT"),
        ("DELETE", "/b?versioning", "MethodNotAllowed", "GET, PUT"),
        ("PUT", "/b/k?policy", "InvalidRequest", "no such thing as the ?policy sub-resource for a key"),
        ("GET", "/b/k?versions", "InvalidRequest", "no such thing as the ?versions sub-resource for a key"),
        ("DELETE", "/b/?uploadId=x", "InvalidRequest", "no such thing as the ?uploadId sub-resource for a bucket"),
        ("GET", "/b?acl&versioning", "InvalidArgument", "Conflicting query string parameters: acl, versioning"),
        ("PUT", "/b/k?partNumber=1&uploadId=x&tagging", "InvalidArgument", "partNumber, tagging, uploadId"),
        ("GET", "/?list-type=2&prefix=a", "InvalidRequest", "s3.domain"),
        ("GET", "/?delimiter=%2F", "InvalidRequest", "s3.domain"),
        ("POST", "/?delete", "InvalidRequest", "s3.domain"),
    ],
)
def test_a_refusal_names_what_is_allowed(method: str, url: str, code: str, shown: str) -> None:
    with pytest.raises(S3Error) as refused:
        go(method, url)
    assert refused.value.code == code
    assert shown in f"{refused.value.message}{dict(refused.value.headers)}"


@pytest.mark.parametrize(("method", "url"), [("GET", "/b/k"), ("PUT", "/b/"), ("POST", "/b/k?uploadId=x")])
def test_only_copies_have_a_source(method: str, url: str) -> None:
    with pytest.raises(S3Error) as refused:
        go(method, url, x_amz_copy_source="/b/a")
    assert (refused.value.code, refused.value.fields["ArgumentValue"]) == ("InvalidArgument", "/b/a")


@pytest.mark.parametrize(
    ("method", "url", "allowed", "resource"),
    [
        ("PUT", "/", "GET", "SERVICE"),
        ("HEAD", "/", "GET", "SERVICE"),
        ("PATCH", "/b", "DELETE, GET, HEAD, POST, PUT", "BUCKET"),
        ("POST", "/b/k", "DELETE, GET, HEAD, PUT", "OBJECT"),
        ("PATCH", "/b/k?uploads", "POST", "UPLOADS"),
    ],
)
def test_an_unknown_operation_is_not_allowed(method: str, url: str, allowed: str, resource: str) -> None:
    with pytest.raises(S3Error) as refused:
        go(method, url)
    assert refused.value.code == "MethodNotAllowed"
    assert refused.value.fields == {"Method": method, "ResourceType": resource}
    assert dict(refused.value.headers) == {"allow": allowed}


def test_events_are_no_list_of_objects_and_objects_may_have_any_query() -> None:
    assert go("GET", "/b?events=s3:ObjectCreated:*&ping=10") == "ListenBucketNotification"
    assert go("GET", "/?events=s3:ObjectCreated:*") == "ListenNotification"
    assert go("GET", "/b/k?events=1") == "GetObject"
