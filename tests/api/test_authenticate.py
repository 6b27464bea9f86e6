"""Who sent this request: what is refused, and how."""

import hashlib
import hmac
from dataclasses import replace
from typing import Any

import pytest
import trio
import trio.testing

from mys3d.config.minio_compatibility import Compatibility
from mys3d.model.names import AccessKey, NodeId
from mys3d.registry.commands import PutCredential
from mys3d.s3 import sigv4
from tests.consensus.memory import MemoryCluster

UNSIGNED_TRAILER = {
    "x-amz-content-sha256": "STREAMING-UNSIGNED-PAYLOAD-TRAILER",
    "x-amz-decoded-content-length": "5",
    "Content-Encoding": "aws-chunked",
}
FRAMED = b"5\r\nhello\r\n0\r\n\r\n"


async def test_a_right_signature_is_accepted(client: Any) -> None:
    assert (await client("GET", "/")).status == 200


async def test_a_wrong_secret_is_refused(client: Any) -> None:
    found = await replace(client, secret="wrong")("GET", "/")
    assert (found.status, found.code) == (403, "SignatureDoesNotMatch")
    assert found.xml["StringToSign"].startswith("AWS4-HMAC-SHA256")


async def test_an_unknown_key_is_refused_whatever_its_signature(client: Any) -> None:
    for secret in (client.secret, "the secret that an unknown access key is compared with"):
        found = await replace(client, access_key="UNKNOWN", secret=secret)("GET", "/")
        assert (found.status, found.code) == (403, "InvalidAccessKeyId")


async def test_a_client_that_comes_before_the_first_start_is_over_tries_again(client: Any) -> None:
    registry = MemoryCluster().registry(client.services.ports.node)
    early = replace(client.services, ports=replace(client.services.ports, registry=registry))
    found = await replace(client, services=early)("GET", "/")
    assert found.status == 503


async def test_a_refusal_names_the_key_only_where_its_signature_is_wrong(client: Any) -> None:
    assert (await replace(client, secret="wrong")("GET", "/")).xml["AWSAccessKeyId"] == client.access_key
    request = client.signed("GET", "/")
    unsigned = await client.send(replace(request, headers=(*request.headers, (b"x-amz-acl", b"private"))))
    assert unsigned.xml["HeadersNotSigned"] == "x-amz-acl"
    assert "AWSAccessKeyId" not in unsigned.xml


@pytest.mark.parametrize("access_key", ["A" * 5000, "é", "a/b", "..", "\\"])
async def test_a_strange_key_is_refused_like_any_other(client: Any, access_key: str) -> None:
    request = client.signed("GET", "/")
    headers = tuple(
        (name, value.replace(client.access_key.encode(), access_key.encode())) for name, value in request.headers
    )
    assert (await client.send(replace(request, headers=headers))).status in (400, 403)


async def test_a_client_of_a_region_works_with_buckets_of_that_region(client: Any) -> None:
    body = b"<CreateBucketConfiguration><LocationConstraint>eu-west-3</LocationConstraint></CreateBucketConfiguration>"
    abroad = replace(client, region="eu-west-3")
    assert (await abroad("HEAD", "/in-paris")).status == 404
    assert (await abroad("PUT", "/in-paris", body)).status == 200
    assert (await abroad("PUT", "/in-paris/k", b"x")).status == 200
    assert (await abroad("GET", "/")).xml["Buckets"]["Bucket"]["Name"] == "in-paris"


async def test_the_region_is_that_of_the_cluster_or_of_the_bucket(bucket: Any) -> None:
    for region, url in (("eu-west-3", "/photos"), ("mars-north-1", "/"), ("mars-north-1", "/new")):
        found = await replace(bucket, region=region)("GET", url)
        assert (found.status, found.code, found.xml["Region"]) == (400, "AuthorizationHeaderMalformed", "us-east-1")
        assert f"the region '{region}' is wrong; expecting 'us-east-1'" in found.message


async def test_a_signature_for_a_wrong_region_gets_the_right_one_in_a_header(bucket: Any) -> None:
    """The answer to HEAD has no body, and SDKs sign again for the region that they find in the header."""
    stray = replace(bucket, region="eu-west-3")
    for method, url in (("HEAD", "/photos"), ("HEAD", "/photos/k"), ("GET", "/photos/k"), ("PUT", "/photos")):
        found = await stray(method, url)
        assert (found.status, found.headers["x-amz-bucket-region"]) == (400, "us-east-1")
    assert "x-amz-bucket-region" not in (await replace(bucket, region="mars-north-1")("GET", "/")).headers


async def test_a_bucket_without_a_constraint_may_be_meant_by_the_default_region(bucket: Any) -> None:
    services = replace(bucket.services, own_region="home")
    for region, status in (("home", 200), ("us-east-1", 200), ("eu-west-3", 400)):
        found = await replace(bucket, services=services, region=region)("GET", "/photos")
        assert found.status == status


@pytest.mark.parametrize("change", [(b"Signature=", b"Signature=0"), (b"us-east-1", b"us-east-2")])
async def test_an_unsigned_trailer_needs_a_right_signature_of_its_head(
    bucket: Any, change: tuple[bytes, bytes]
) -> None:
    request = bucket.signed("PUT", "/photos/k", b"", {**UNSIGNED_TRAILER, "Content-Length": str(len(FRAMED))})
    headers = tuple((name, value.replace(*change)) for name, value in request.headers)
    found = await bucket.send(replace(request, headers=headers), AssertionError("the body was asked for"))
    assert found.status in (400, 403)
    assert (await bucket("GET", "/photos/k")).status == 404


async def test_an_unsigned_trailer_with_credentials_in_the_query_alone_stores_nothing(bucket: Any) -> None:
    credential = b"AKIAIOSFODNN7EXAMPLE%2F20151021%2Fus-east-1%2Fs3%2Faws4_request"
    query = b"X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=" + credential
    request = bucket.signed("PUT", "/photos/k", b"", UNSIGNED_TRAILER)
    headers = tuple(pair for pair in request.headers if pair[0] != b"authorization")
    found = await bucket.send(
        replace(request, headers=headers, raw_query=query), AssertionError("the body was asked for")
    )
    assert (found.status, found.code) == (400, "AuthorizationQueryParametersError")
    assert (await bucket("GET", "/photos/k")).status == 404


async def test_signed_chunks_with_a_forged_seed_store_nothing(bucket: Any) -> None:
    headers = {
        "x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
        "x-amz-decoded-content-length": "5",
        "Content-Encoding": "aws-chunked",
    }
    forged = b"0" * 64
    framed = b"5;chunk-signature=%b\r\nhello\r\n0;chunk-signature=%b\r\n\r\n" % (forged, forged)
    request = bucket.signed("PUT", "/photos/k", b"", {**headers, "Content-Length": str(len(framed))})
    found = await bucket.send(request, framed)
    assert (found.status, found.code) == (403, "SignatureDoesNotMatch")
    assert (await bucket("GET", "/photos/k")).status == 404


async def test_signed_chunks_are_accepted_and_one_changed_byte_is_not(bucket: Any) -> None:
    headers = {
        "x-amz-content-sha256": "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
        "x-amz-decoded-content-length": "5",
        "Content-Encoding": "aws-chunked",
    }
    request = bucket.signed("PUT", "/photos/k", b"", headers)
    claim = sigv4.read_claim(request, bucket.services.ports.clock.now())
    key = sigv4.SigningKeys().key(bucket.secret, claim.date, claim.region)
    previous, framed = claim.signature, b""
    empty = hashlib.sha256(b"").hexdigest()
    for data in (b"hel", b"lo", b""):
        digest = hashlib.sha256(data).hexdigest()
        text = f"AWS4-HMAC-SHA256-PAYLOAD\n{claim.timestamp}\n{claim.scope}\n{previous}\n{empty}\n{digest}"
        previous = hmac.digest(key, text.encode(), "sha256").hex()
        framed += f"{len(data):x};chunk-signature={previous}\r\n".encode() + data + b"\r\n"
    changed = await bucket.send(request, framed.replace(b"\r\nhel", b"\r\nhal"))
    assert (changed.status, changed.code) == (403, "SignatureDoesNotMatch")
    assert (await bucket("GET", "/photos/k")).status == 404
    assert (await bucket.send(request, framed)).status == 200
    assert (await bucket("GET", "/photos/k")).body == b"hello"


async def test_the_name_of_the_payload_need_not_be_among_the_signed_headers(
    bucket: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    """It is signed in any case: S3 asks for it as the last line of the canonical request."""
    monkeypatch.setattr("botocore.auth.SIGNED_HEADERS_BLACKLIST", ["x-amz-content-sha256"])
    request = bucket.signed("PUT", "/photos/k", b"hello")
    assert b"SignedHeaders=content-length;host;x-amz-date," in dict(request.headers)[b"authorization"]
    assert (await bucket.send(request, b"hello")).status == 200
    assert (await bucket.send(request, b"hallo")).code == "XAmzContentSHA256Mismatch"
    headers = tuple((k, b"UNSIGNED-PAYLOAD" if k == b"x-amz-content-sha256" else v) for k, v in request.headers)
    assert (await bucket.send(replace(request, headers=headers), b"hallo")).code == "SignatureDoesNotMatch"


async def test_a_spoofed_forwarded_header_changes_nothing(client: Any) -> None:
    request = client.signed("GET", "/")
    spoofed = (*request.headers, (b"x-forwarded-for", b"127.0.0.1"), (b"x-forwarded-host", b"evil"))
    assert (await client.send(replace(request, headers=spoofed))).status == 200


async def test_a_key_made_through_another_node_a_moment_ago_is_known(client: Any, with_ports: Any) -> None:
    cluster = MemoryCluster()
    here, there = cluster.registry(NodeId("1" * 32)), cluster.registry(NodeId("2" * 32))
    sealed = client.services.vault.seal(AccessKey("FRESH"), client.secret, bytes(12))
    cluster.pause(NodeId("2" * 32))
    await here.propose(PutCredential(AccessKey("FRESH"), sealed, "ann", True, replace=False))

    async def heal_soon() -> None:
        await trio.testing.wait_all_tasks_blocked()
        cluster.heal(NodeId("2" * 32))

    async with trio.open_nursery() as nursery:
        nursery.start_soon(heal_soon)
        found = await replace(with_ports(client, registry=there), access_key="FRESH")("GET", "/")
    assert found.status == 200


@pytest.mark.parametrize("region", ["eu-west-1", "auto", ""])
async def test_a_node_in_the_place_of_a_minio_without_a_region_accepts_any(bucket: Any, region: str) -> None:
    node = replace(bucket, services=replace(bucket.services, own_compatibility=Compatibility(True)), region=region)
    assert (await node("PUT", "/photos/k", b"x")).status == 200
    assert (await node("GET", "/")).status == 200
    assert (await replace(node, secret="another secret")("GET", "/photos/k")).code == "SignatureDoesNotMatch"
