"""What a signature of Version 2 is good for: the operation that it was made for, and no other one on the same path."""

from collections.abc import Iterator
from dataclasses import replace
from itertools import product
from typing import Any

import pytest
from botocore.auth import HmacV1Auth, HmacV1QueryAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from mys3d.api.authenticate import authenticate
from mys3d.errors import S3Error
from mys3d.operations import dispatch as front
from mys3d.policy.decide import ANONYMOUS
from mys3d.s3.message import Request
from mys3d.s3.router import MARKS, ROUTES, Route, route
from mys3d.s3.signing import way_of
from mys3d.s3.sigv2 import SIGNED
from mys3d.s3.table import TABLE
from tests.operations.conftest import NOW, URL, Client

PATHS = {"service": "/", "bucket": "/photos", "key": "/photos/k"}
LISTS = {"ListObjects", "ListObjectsV2"}  # both show the same, and clients that sign like this ask for either
# What chooses a stretch of a list, or how it is written: the signer may see the whole list.
OF_LISTS = {
    "bucket-region", "continuation-token", "delimiter", "encoding-type", "fetch-owner", "key-marker", "marker",
    "max-buckets", "max-keys", "max-parts", "max-uploads", "part-number-marker", "prefix", "start-after",
    "upload-id-marker", "version-id-marker",
}  # fmt: skip


@pytest.fixture(autouse=True)
def _botocore_signs_now(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("botocore.auth.formatdate", lambda usegmt: "Wed, 21 Oct 2015 07:28:00 GMT")
    monkeypatch.setattr("botocore.auth.time.time", lambda: NOW / 1000)


def pieces_of(operation: Route) -> list[str]:
    return [f"{name}={value or '7'}" for name, value in operation.queries]


def signed(client: Client, operation: Route, auth: Any) -> Request:
    """A request for `operation` as clients of this version sign it."""
    url = f"{URL}{PATHS[operation.level]}?{'&'.join(pieces_of(operation))}"
    asked = AWSRequest(operation.method, url, headers=dict.fromkeys(operation.headers, "/photos/a"))
    auth(Credentials(client.access_key, client.secret)).add_auth(asked)
    path, _, query = asked.url.removeprefix(URL).partition("?")
    given = {"host": "localhost:9000", **dict(asked.headers.items())}
    raw = tuple((name.lower().encode(), value.encode()) for name, value in given.items())
    return Request(operation.method, path.encode(), query.encode(), raw, "http", "", "0" * 16)


def in_header(credentials: Credentials) -> HmacV1Auth:
    return HmacV1Auth(credentials)


def in_link(credentials: Credentials) -> HmacV1QueryAuth:
    return HmacV1QueryAuth(credentials, 60)


async def meant_and_believed(client: Client, request: Request) -> str | None:
    """The operation for which a signature is accepted; None: refused."""
    try:
        way = way_of(request)
        wire = front._wire(request, way, ())
        name = route(request.method, wire.target, wire.query, wire.headers)
        signer = await authenticate(client.services, request, way, wire)
    except S3Error:
        return None
    return None if signer.principal == ANONYMOUS else name


def turned_into(request: Request, operation: Route) -> Iterator[Request]:
    """Changes of a signed request that an attacker could try in order to run `operation`."""
    wanted = "&".join(pieces_of(operation)).encode()
    headers = (*request.headers, *[(name.encode(), b"/photos/b") for name in operation.headers])
    for query in (wanted, request.raw_query, b"&".join((request.raw_query, wanted))):
        yield replace(request, raw_query=query)
        yield replace(request, raw_query=query, headers=headers)


def spelled_otherwise(request: Request) -> Iterator[Request]:
    """The same query with some of its separators written as bytes of a name or value."""
    pieces = request.raw_query.split(b"&")
    for joints in product((b"&", b"%26"), repeat=len(pieces) - 1):
        query = pieces[0]
        for joint, piece in zip(joints, pieces[1:], strict=True):
            query += joint + (piece if joint == b"&" else piece.replace(b"=", b"%3D"))
        yield replace(request, raw_query=query)


def is_covered(operation: Route) -> bool:
    """False when what is signed reads like a plainer operation: no server can tell the two signatures apart."""
    return {name for name, _ in operation.queries} <= SIGNED | {"list-type"}


@pytest.mark.parametrize("auth", [in_header, in_link])
async def test_a_signature_is_good_for_no_other_operation_of_its_path(bucket: Client, auth: Any) -> None:
    tried = 0
    for operation in filter(is_covered, ROUTES):
        request = signed(bucket, operation, auth)
        good = LISTS if operation.name in LISTS else {operation.name}
        others = [other for other in ROUTES if (other.method, other.level) == (operation.method, operation.level)]
        changed = [each for other in others for each in turned_into(request, other)]
        for each in (*changed, *spelled_otherwise(request)):
            found = await meant_and_believed(bucket, each)
            assert found is None or found in good, f"{operation.name} became {found}: {each}"
            tried += 1
    assert tried > 8000


@pytest.mark.parametrize("auth", [in_header, in_link])
async def test_an_operation_header_is_accepted_if_the_signature_covers_it(bucket: Client, auth: Any) -> None:
    for operation in ROUTES:
        found = await meant_and_believed(bucket, signed(bucket, operation, auth))
        assert found == (operation.name if is_covered(operation) else None), operation.name


def test_every_query_of_an_operation_is_covered_or_refused_or_chooses_what_a_list_shows() -> None:
    for row in TABLE.values():
        refused_by_operation = {"metadata"} if row.name in ("ListObjectsV2", "ListObjectVersions") else set()
        assert row.queries.keys() <= SIGNED | MARKS | OF_LISTS | refused_by_operation | {"ping", "suffix"}, row.name


@pytest.mark.parametrize("name", ["ListObjectsV2", "ListObjectVersions"])
async def test_the_holder_of_a_link_to_a_list_cannot_add_its_metadata(bucket: Client, name: str) -> None:
    request = signed(bucket, next(row for row in ROUTES if row.name == name), in_link)
    assert (await bucket.send(request)).status == 200
    found = await bucket.send(replace(request, raw_query=request.raw_query + b"&metadata=true"))
    assert (found.status, found.code) == (403, "AccessDenied")


@pytest.mark.parametrize("auth", [in_header, in_link])
async def test_where_it_is_turned_off_the_refusal_says_so_and_names_version_4(bucket: Client, auth: Any) -> None:
    request = signed(bucket, next(row for row in ROUTES if row.name == "ListObjects"), auth)
    assert (await bucket.send(request)).status == 200
    without = replace(bucket, services=replace(bucket.services, accepts_v2=False))
    found = await without.send(request)
    assert (found.status, found.code) == (400, "InvalidRequest")
    assert "s3.signature_v2" in found.xml["additionalMessage"]
    assert found.message == (  # s3cmd compares the whole text
        "The authorization mechanism you have provided is not supported. Please use AWS4-HMAC-SHA256."
    )
    assert (await without("GET", "/photos")).status == 200


async def test_a_refusal_says_what_is_missing_and_what_helps(bucket: Client) -> None:
    request = signed(bucket, next(row for row in ROUTES if row.name == "DeletePublicAccessBlock"), in_header)
    found = await bucket.send(request)
    assert (found.status, found.code) == (403, "AccessDenied")
    assert "publicAccessBlock" in found.message
    assert "Signature Version 4" in found.message
    assert (await bucket("HEAD", "/photos")).status == 200


@pytest.mark.parametrize("name", ["GetObject", "PutObject", "UploadPart", "ListParts"])
async def test_a_link_may_have_a_parameter_part_of_its_own(bucket: Client, name: str) -> None:
    request = signed(bucket, next(row for row in ROUTES if row.name == name), in_link)
    assert await meant_and_believed(bucket, replace(request, raw_query=request.raw_query + b"&part=1")) == name


async def test_a_link_to_a_list_does_not_become_a_stream_of_events(bucket: Client) -> None:
    request = signed(bucket, next(row for row in ROUTES if row.name == "ListObjects"), in_link)
    found = await bucket.send(replace(request, raw_query=request.raw_query + b"&events=x"))
    assert "does not cover events" in found.message
