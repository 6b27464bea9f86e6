"""A request's whole life: every way it can end."""

from dataclasses import replace
from typing import Any

import pytest
from trio.testing import MockClock

from mys3d import limits
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Damaged, OutcomeUnknown, Reason, Rejected, S3Error, Unavailable
from mys3d.messages import Message
from mys3d.operations.dispatch import explained, in_room
from mys3d.policy import decide
from mys3d.policy.decide import Effect, Finding, Resource
from mys3d.policy.facts import Context, Principal
from mys3d.registry import queries
from mys3d.s3 import errors
from mys3d.s3.message import Request, Response
from mys3d.s3.router import ROUTES, Route
from mys3d.s3.table import TABLE


async def test_every_answer_names_its_request_and_node(bucket: Any) -> None:
    for method, url in (("GET", "/"), ("HEAD", "/none"), ("GET", "/none"), ("PATCH", "/x"), ("DELETE", "/photos/k")):
        request = bucket.signed(method, url)
        told = (await bucket.send(request)).headers
        assert told["x-amz-request-id"] == request.id
        assert told["x-amz-id-2"] == "host"
        assert told["server"] == "mys3d"


async def test_an_error_body_names_its_request(client: Any) -> None:
    request = client.signed("GET", "/none/a%20b")
    found = await client.send(request)
    assert found.headers["content-type"] == "application/xml"
    assert found.xml["RequestId"] == request.id == found.headers["x-amz-request-id"]
    assert found.xml["Resource"] == "/none/a%20b"
    assert found.xml["HostId"] == "host"


@pytest.mark.parametrize("route", [route for route in ROUTES if route.name not in TABLE], ids=lambda route: route.name)
async def test_what_is_not_built_answers_by_its_aws_name(bucket: Any, route: Route) -> None:
    path = {"service": "/", "bucket": "/photos", "key": "/photos/k"}[route.level]
    query = "&".join([f"{name}={value or 'x'}" for name, value in route.queries])
    found = await bucket(route.method, f"{path}?{query}" if query else path, headers=dict.fromkeys(route.headers, "x"))
    assert (found.status, found.code) == (501, "NotImplemented")
    assert route.name in found.message


async def test_unsigned_requests_do_not_learn_which_operations_exist(client: Any) -> None:
    request = client.signed("GET", "/photos?metadataTable")
    unsigned = replace(request, headers=tuple(pair for pair in request.headers if pair[0] != b"authorization"))
    found = await client.send(unsigned)
    assert (found.status, found.code) == (403, "AccessDenied")


async def test_an_unknown_operation_is_not_allowed(client: Any) -> None:
    found = await client("PATCH", "/photos/k")
    assert (found.status, found.code) == (405, "MethodNotAllowed")


@pytest.mark.parametrize(
    ("method", "query", "code"),
    [
        ("PUT", "partNumber=1", "InvalidArgument"),
        ("PUT", "uploadId=x", "MethodNotAllowed"),
        ("PUT", "policy", "InvalidRequest"),
        ("PUT", "torrent", "MethodNotAllowed"),
        ("DELETE", "uploads", "MethodNotAllowed"),
        ("DELETE", "acl", "MethodNotAllowed"),
        ("DELETE", "versions", "InvalidRequest"),
    ],
)
async def test_an_object_is_not_touched_by_what_means_something_else(
    bucket: Any, method: str, query: str, code: str
) -> None:
    await bucket("PUT", "/photos/k", b"kept")
    assert (await bucket(method, f"/photos/k?{query}", b"other" if method == "PUT" else b"")).code == code
    assert (await bucket("GET", "/photos/k")).body == b"kept"


PAST = "Wed, 21 Oct 2009 07:28:00 GMT"


@pytest.mark.parametrize(
    ("method", "headers"),
    [
        ("PUT", {"If-Unmodified-Since": PAST}),
        ("PUT", {"If-Modified-Since": PAST}),
        ("PUT", {"If-Unmodified-Since": PAST, "x-amz-copy-source": "/photos/a"}),
        ("DELETE", {"If-Unmodified-Since": PAST}),
        ("DELETE", {"If-None-Match": '"x"'}),
    ],
)
async def test_a_condition_that_a_write_does_not_know_protects_the_object(
    bucket: Any, method: str, headers: dict[str, str]
) -> None:
    await bucket("PUT", "/photos/a", b"other")
    await bucket("PUT", "/photos/k", b"kept")
    found = await bucket(method, "/photos/k", b"", headers)
    assert (found.status, found.code, found.xml["Header"]) == (501, "NotImplemented", next(iter(headers)))
    assert (await bucket("GET", "/photos/k")).body == b"kept"


async def test_an_upload_may_say_its_condition_with_each_request(bucket: Any) -> None:
    once = {"If-None-Match": "*"}
    upload = (await bucket("POST", "/photos/k?uploads", headers=once)).xml["UploadId"]
    assert (await bucket("PUT", f"/photos/k?uploadId={upload}&partNumber=1", b"x", once)).status == 200


async def test_a_bucket_is_not_touched_by_what_means_something_else(bucket: Any) -> None:
    for method, url in (("DELETE", "/photos?acl"), ("DELETE", "/photos/?uploadId=x"), ("PUT", "/others?uploads")):
        assert (await bucket(method, url)).code in ("MethodNotAllowed", "InvalidRequest")
    assert (await bucket("HEAD", "/photos")).status == 200
    assert (await bucket("HEAD", "/others")).status == 404


@pytest.mark.parametrize("url", ["/photos/%zz", "/photos/%ff", "/photos?prefix=%ff"])
async def test_a_target_that_cannot_be_read_is_refused(client: Any, url: str) -> None:
    assert (await client("GET", url)).code == "InvalidURI"


async def test_a_user_is_denied_what_is_roots(bucket: Any) -> None:
    user = replace(bucket, access_key="ANN")
    for method, url in (("GET", "/photos?location"), ("GET", "/photos/k"), ("PUT", "/photos/k"), ("DELETE", "/photos")):
        found = await user(method, url, b"x" if method == "PUT" else b"")
        assert (found.status, found.code) == (403, "AccessDenied")


class Failing:
    """A registry whose barrier fails."""

    def __init__(self, registry: Any, failure: Exception) -> None:
        self._registry = registry
        self._failure = failure

    def __getattr__(self, name: str) -> Any:
        return getattr(self._registry, name)

    async def barrier(self) -> None:
        raise self._failure


@pytest.mark.parametrize(
    ("failure", "status", "code", "retry"),
    [
        (Unavailable("no leader"), 503, "SlowDown", "1"),
        (OutcomeUnknown(b"o" * 16), 503, "ServiceUnavailable", "1"),
        (Damaged(b"d" * 32), 503, "ServiceUnavailable", "1"),
        (S3Error("RequestTimeout"), 400, "RequestTimeout", None),
        (S3Error("SlowDown"), 503, "SlowDown", "1"),
        (S3Error("NoSuchCodeOfOurs"), 500, "InternalError", None),
        (ValueError("a fault of ours"), 500, "InternalError", None),
        (AssertionError("a broken promise"), 500, "InternalError", None),
    ],
)
async def test_every_failure_has_its_answer(
    bucket: Any, with_ports: Any, failure: Exception, status: int, code: str, retry: str | None
) -> None:
    broken = with_ports(bucket, registry=Failing(bucket.services.ports.registry, failure))
    found = await broken("GET", "/photos/k")
    assert (found.status, found.code, found.headers.get("retry-after")) == (status, code, retry)
    assert "fault of ours" not in found.body.decode()
    assert ("connection" in found.headers) == isinstance(failure, Unavailable | OutcomeUnknown)
    head = await broken("HEAD", "/photos/k")
    assert (head.status, head.body) == (status, b"")


@pytest.mark.parametrize("url", ["/photos/k", "/photos", "/photos?list-type=2"])
async def test_a_row_that_does_not_decode_is_503_and_its_node_answers_no_more(bucket: Any, url: str) -> None:
    registry = bucket.services.ports.registry
    assert (await bucket("PUT", "/photos/k", b"x")).status == 200
    broken = [
        (key, b"\xc1") for key, _ in registry.rows.scan(b"b", b"c" if url == "/photos" else b"p") if key[:1] in b"bo"
    ]
    registry.rows.commit(broken)
    for _ in range(2):
        found = await bucket("GET", url)
        assert (found.status, found.code, found.headers["retry-after"]) == (503, "SlowDown", "1")
        assert found.headers["connection"] == "close", "so that a load balancer chooses a node again"
    with pytest.raises(Unavailable, match="does not decode"):
        await registry.barrier()


@pytest.mark.parametrize("reason", list(Reason))
async def test_every_refusal_by_the_rules_has_its_status(bucket: Any, with_ports: Any, reason: Reason) -> None:
    broken = with_ports(bucket, registry=Failing(bucket.services.ports.registry, Rejected(reason, "why")))
    found = await broken.send_unchecked(broken.signed("GET", "/photos/k"))
    assert found.code == errors.code_of(reason)
    assert found.status == errors.CATALOGUE[found.code].status


@pytest.mark.parametrize("method", ["GET", "HEAD", "DELETE"])
async def test_a_body_where_none_belongs_is_not_read(bucket: Any, method: str) -> None:
    request = bucket.signed(method, "/photos", b"x")
    assert (await bucket.send(request, AssertionError("the body was asked for"))).status in (200, 204)


async def test_metadata_that_comes_twice_is_joined(bucket: Any) -> None:
    request = bucket.signed("PUT", "/photos/k", b"x", {"x-amz-meta-a": "1,2"})
    first = tuple((name, b"1" if name == b"x-amz-meta-a" else value) for name, value in request.headers)
    assert (await bucket.send(replace(request, headers=(*first, (b"x-amz-meta-a", b"2"))), b"x")).status == 200
    assert (await bucket("HEAD", "/photos/k")).headers["x-amz-meta-a"] == "1,2"


async def test_no_half_of_a_signed_header_that_was_cut_in_two_lines_counts_alone(bucket: Any) -> None:
    """What is signed is one list with commas (S3 API, "CanonicalHeaders")."""
    for key in ("a", "a,b"):
        await bucket("PUT", f"/photos/{key}", key.encode())
    request = bucket.signed("PUT", "/photos/copy", b"", {"x-amz-copy-source": "/photos/a,b"})
    whole = (b"x-amz-copy-source", b"/photos/a,b")
    cut = tuple(pair for pair in request.headers if pair != whole)
    cut += ((b"x-amz-copy-source", b"/photos/a"), (b"x-amz-copy-source", b"b"))
    assert (await bucket.send(replace(request, headers=cut))).code == "InvalidArgument"
    assert (await bucket("GET", "/photos/copy")).status == 404
    assert (await bucket.send(request)).status == 200


async def test_a_header_in_two_lines_is_one_list(bucket: Any) -> None:
    request = bucket.signed("PUT", "/photos/k", b"x")
    lines = ((b"cache-control", b"private"), (b"cache-control", b"max-age=0"))
    assert (await bucket.send(replace(request, headers=(*request.headers, *lines)), b"x")).status == 200
    assert (await bucket("HEAD", "/photos/k")).headers["cache-control"] == "private,max-age=0"


async def test_metadata_in_utf8_comes_back_as_rfc_2047_says(bucket: Any) -> None:
    request = bucket.signed("PUT", "/photos/k", b"x", {"x-amz-meta-a": "é"})
    assert (b"x-amz-meta-a", "é".encode()) in request.headers
    assert (await bucket.send(request, b"x")).status == 200
    assert (await bucket("HEAD", "/photos/k")).headers["x-amz-meta-a"] == "=?UTF-8?Q?=C3=A9?="


async def test_a_header_that_is_not_utf8_is_read_as_latin_1(bucket: Any) -> None:
    request = bucket.signed("GET", "/photos")
    assert (await bucket.send(replace(request, headers=(*request.headers, (b"x-other", b"\xe9"))))).status == 200


async def test_a_bucket_may_be_named_by_the_host(bucket: Any) -> None:
    client = replace(bucket, services=replace(bucket.services, domains=("s3.example.org",)))
    host = {"Host": "photos.s3.example.org:9000"}
    assert (await client("PUT", "/a/b", b"data", host)).status == 200
    assert (await client("GET", "/photos/a/b")).body == b"data"
    assert "a/b" in (await client("GET", "/?list-type=2", headers=host)).body.decode()
    assert (await client("HEAD", "/", headers={"Host": "none.s3.example.org"})).status == 404


def request(method: str, path: str, query: str = "", host: str = "localhost:9000") -> Request:
    return Request(method, path.encode(), query.encode(), ((b"host", host.encode()),), "http", "127.0.0.1", "0" * 16)


@pytest.mark.parametrize(
    ("code", "fields"),
    [
        ("NoSuchBucket", {"BucketName": "photos"}),
        ("BucketNotEmpty", {"BucketName": "photos"}),
        ("NoSuchKey", {"Key": "a b"}),
        ("NoSuchVersion", {"Key": "a b", "VersionId": "null"}),
        ("NoSuchUpload", {"UploadId": "u"}),
        ("MethodNotAllowed", {"Method": "PUT"}),
        ("AccessDenied", {}),
    ],
)
def test_an_error_names_what_it_is_about(code: str, fields: dict[str, str]) -> None:
    told = explained(S3Error(code), request("PUT", "/photos/a%20b", "uploadId=u&versionId=null"), ())
    assert (told.code, told.fields) == (code, fields)
    above = request("PUT", "/a%20b", "uploadId=u&versionId=null", "photos.s3.example")
    assert explained(S3Error(code), above, ("s3.example",)).fields == fields


def test_what_was_said_where_the_error_arose_counts_more() -> None:
    source = S3Error("NoSuchKey", "The source is gone.", Key="source").with_headers(("x-amz-delete-marker", "false"))
    assert explained(source, request("PUT", "/photos/target"), ()) is source
    named = S3Error("NoSuchVersion", Key="source").with_headers(("x-amz-delete-marker", "false"))
    told = explained(named, request("PUT", "/photos/target", "versionId=null"), ())
    assert (told.fields, told.headers) == ({"VersionId": "null", "Key": "source"}, named.headers)


def test_for_an_invalid_target_only_the_method_is_returned() -> None:
    assert explained(S3Error("NoSuchKey"), request("GET", "/photos/%zz"), ()).fields == {}
    assert explained(S3Error("MethodNotAllowed"), request("GET", "/photos/%zz"), ()).fields == {"Method": "GET"}


MFA = b"<VersioningConfiguration><Status>Enabled</Status><MfaDelete>Enabled</MfaDelete></VersioningConfiguration>"
BOTH = {"If-Match": '"a"', "If-None-Match": '"b"'}


@pytest.mark.parametrize(
    ("method", "url", "headers", "body", "named"),
    [
        ("GET", "/photos?metadataTable", {}, b"", "GetBucketMetadataTableConfiguration ?metadataTable"),
        ("POST", "/photos/k?restore", {}, b"", "RestoreObject ?restore"),
        ("PUT", "/photos/k", BOTH, b"x", "If-Match,If-None-Match"),
        ("PUT", "/photos/k", {"x-amz-acl": "aws-exec-read"}, b"x", "aws-exec-read is not implemented: x-amz-acl"),
        ("PUT", "/photos/k", {"x-amz-content-sha256": "STREAMING-X"}, b"x", "STREAMING-X"),
        ("PUT", "/photos/k", {"x-amz-copy-source": "arn:aws:s3:x"}, b"", "x-amz-copy-source"),
        ("PUT", "/photos?versioning", {}, MFA, "MfaDelete"),
        ("GET", "/photos/k?X-Amz-Algorithm=AWS4-ECDSA-P256-SHA256", {}, b"", "X-Amz-Algorithm"),
    ],
)
async def test_a_501_says_in_its_message_what_is_not_built(
    bucket: Any, method: str, url: str, headers: dict[str, str], body: bytes, named: str
) -> None:
    found = await bucket(method, url, body, headers)
    assert (found.status, found.code) == (501, "NotImplemented")
    assert named in found.message


async def test_two_conditions_are_named_as_the_reason(bucket: Any) -> None:
    found = await bucket("PUT", "/photos/k", b"x", BOTH)
    assert found.xml["additionalMessage"].startswith("Multiple conditional request headers")


async def page(size: int, budget: BufferBudget) -> Response:
    async def make() -> Response:
        assert limits.pages_bytes_max - budget.free_bytes >= limits.page_bytes_max, (
            "memory is taken before it is needed"
        )
        return Response(200, [], b"x" * size)

    return await in_room(budget, make)


async def test_a_short_page_holds_nothing() -> None:
    budget = BufferBudget(limits.pages_bytes_max)
    assert (await page(limits.read_piece_bytes, budget)).body == b"x" * limits.read_piece_bytes
    assert budget.free_bytes == limits.pages_bytes_max


@pytest.mark.parametrize("is_read", [True, False])
async def test_a_long_page_holds_its_size_until_it_is_closed(is_read: bool) -> None:
    budget, size = BufferBudget(limits.pages_bytes_max), 3 * limits.read_piece_bytes + 1
    response = await page(size, budget)
    assert response.length == size
    assert limits.pages_bytes_max - budget.free_bytes == size
    assert not isinstance(response.body, bytes)
    if is_read:
        assert b"".join([bytes(piece) async for piece in response.body]) == b"x" * size
    for _ in range(2):
        await response.body.aclose()  # type: ignore[attr-defined]
        assert budget.free_bytes == limits.pages_bytes_max


async def test_a_page_that_finds_no_memory_in_time_is_not_made(autojump_clock: MockClock) -> None:
    budget = BufferBudget(limits.pages_bytes_max)
    held = [await page(limits.page_bytes_max, budget) for _ in range(limits.pages_bytes_max // limits.page_bytes_max)]
    with pytest.raises(Unavailable):
        await page(1, budget)
    await held[0].body.aclose()  # type: ignore[union-attr]
    assert (await page(1, budget)).body == b"x"


async def test_a_page_that_cannot_be_made_holds_nothing() -> None:
    budget = BufferBudget(limits.pages_bytes_max)

    async def refuse() -> Response:
        raise S3Error("NoSuchBucket")

    with pytest.raises(S3Error):
        await in_room(budget, refuse)
    assert budget.free_bytes == limits.pages_bytes_max


async def test_a_decision_knows_the_object_and_the_facts_of_the_request(
    bucket: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    seen: list[tuple[str, str, str, str | None, str | None]] = []

    def listen(_principal: Principal, action: str, resource: Resource, context: Context, _: object) -> Finding:
        headers, query = context.headers, context.query
        seen.append((action, resource.key, context.address, headers.get("x-amz-meta-a"), query.get("x-id")))
        assert context.now() == bucket.services.ports.clock.now()
        return Finding(Effect.DENY if "x-amz-meta-refuse" in headers else None, "no")

    monkeypatch.setattr(decide, "SOURCES", (listen, *decide.SOURCES))
    assert (await bucket("PUT", "/photos/a/b?x-id=PutObject", b"", {"x-amz-meta-a": "1"})).status == 200
    assert seen == [("s3:PutObject", "a/b", "127.0.0.1", "1", "PutObject")]
    assert (await bucket("PUT", "/photos/k", b"", {"x-amz-meta-refuse": ""})).code == "AccessDenied"
    seen.clear()
    listed = b"<Object><Key>a/b</Key></Object><Object><Key>k</Key><VersionId>null</VersionId></Object>"
    assert (await bucket("POST", "/photos?delete", b"<Delete>" + listed + b"</Delete>")).status == 200
    assert [row[:2] for row in seen] == [
        ("s3:DeleteObject", ""),
        ("s3:DeleteObject", ""),  # again after the body, since policies may have changed
        ("s3:DeleteObjectVersion", ""),
    ]


async def test_the_bucket_of_a_request_is_looked_up_once(bucket: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    found = queries.bucket
    names: list[str] = []
    monkeypatch.setattr(queries, "bucket", lambda reader, name: (names.append(name), found(reader, name))[1])
    tagging = b"<Tagging><TagSet><Tag><Key>a</Key><Value>1</Value></Tag></TagSet></Tagging>"
    for method, url, body, headers in (
        ("PUT", "/photos?tagging", tagging, {}),
        ("PUT", "/photos/k", b"x", {}),
        ("PUT", "/photos/k?acl", b"", {"x-amz-acl": "public-read"}),
        ("GET", "/photos/k", b"", {}),
        ("GET", "/photos/none", b"", {}),
        ("GET", "/photos?list-type=2", b"", {}),
    ):
        names.clear()
        await bucket(method, url, body, headers)
        assert (url, names) == (url, ["photos"])


async def test_a_busy_node_keeps_its_connections(bucket: Any, with_ports: Any) -> None:
    busy = Failing(bucket.services.ports.registry, Unavailable(Message("requests.cpu-busy", seconds=5)))
    found = await with_ports(bucket, registry=busy)("GET", "/photos/k")
    assert (found.status, found.headers.get("connection")) == (503, None)
