"""Forms of browsers through dispatch, made as boto3 makes them."""

import base64
import hashlib
import json
import math
from dataclasses import replace
from typing import Any

import pytest
from botocore.auth import HmacV1PostAuth, S3SigV4PostAuth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

from mys3d import limits
from mys3d.model.objects import LATIN_HEADERS
from mys3d.operations.dispatch import dispatch
from mys3d.registry import members, queries
from mys3d.s3.message import Request
from tests.operations.conftest import Body, read_answer, with_session

ORIGIN = "http://localhost:9000"
LATER = "2015-10-21T08:00:00Z"
TYPE = "multipart/form-data; boundary=BOUNDARY"
ANY: list[Any] = [{"bucket": "photos"}, ["starts-with", "$key", ""]]


def made(fields: dict[str, str], file: bytes | None = b"hello", filename: str = "cat.jpg") -> bytes:
    """A form as a browser sends it."""
    part = '--BOUNDARY\r\nContent-Disposition: form-data; name="{}"{}\r\n\r\n'
    body = b"".join(part.format(name, "").encode() + value.encode() + b"\r\n" for name, value in fields.items())
    if file is not None:
        body += part.format("file", f'; filename="{filename}"').encode() + file + b"\r\n"
    return body + b"--BOUNDARY--\r\n"


def request_of(body: bytes, bucket: str = "photos", content_type: str = TYPE) -> Request:
    given = {"host": "localhost:9000", "content-type": content_type, "content-length": str(len(body))}
    raw = tuple((name.encode(), value.encode()) for name, value in given.items())
    return Request("POST", f"/{bucket}".encode(), b"", raw, "http", "", "0" * 16)


def signed_form(access_key: str, secret: str, token: str | None, fields: dict[str, str]) -> dict[str, str]:
    """For any bucket, with a policy that allows exactly these fields."""
    asked = AWSRequest("POST", "http://localhost:9000/")
    conditions = [["starts-with", "$bucket", ""], *({name: text} for name, text in fields.items())]
    asked.context["s3-presign-post-fields"] = signed = dict(fields)
    asked.context["s3-presign-post-policy"] = {"expiration": "2099-01-01T00:00:00Z", "conditions": conditions}
    HmacV1PostAuth(Credentials(access_key, secret, token or None)).add_auth(asked)
    return signed


@pytest.fixture(params=["v2", "v4"])
def sign(request: Any) -> Any:
    """Sign the fields of a form as boto3 does, in both versions."""

    def signed(client: Any, fields: dict[str, str], conditions: Any = ANY, **changes: Any) -> dict[str, str]:
        credentials = Credentials(client.access_key, client.secret, client.token)
        asked = AWSRequest("POST", "http://localhost:9000/photos")
        policy = {"expiration": LATER, "conditions": list(conditions)} | changes
        asked.context["s3-presign-post-fields"] = dict(fields)
        asked.context["s3-presign-post-policy"] = policy
        if request.param == "v2":
            HmacV1PostAuth(credentials).add_auth(asked)
        else:
            S3SigV4PostAuth(credentials, "s3", client.region).add_auth(asked)
        found: dict[str, str] = asked.context["s3-presign-post-fields"]
        return found

    return signed


async def post(client: Any, fields: dict[str, str], file: bytes | None = b"hello", filename: str = "cat.jpg") -> Any:
    body = made(fields, file, filename)
    return await client.send(request_of(body), *[body[at : at + 100] for at in range(0, len(body), 100)])


async def test_a_form_stores_its_file(bucket: Any, sign: Any) -> None:
    fields = {"key": "a/${filename}", "Content-Type": "image/jpeg", "x-amz-meta-a": "b", "x-ignore-x": "y"}
    fields |= {"x-amz-storage-class": "GLACIER"}
    conditions = [*ANY, {"Content-Type": "image/jpeg"}, {"x-amz-meta-a": "b"}, {"x-amz-storage-class": "GLACIER"}]
    found = await post(bucket, sign(bucket, fields, conditions), filename="C:\\photos\\cat.jpg")
    assert (found.status, found.body) == (204, b"")
    assert found.headers["etag"] == f'"{hashlib.md5(b"hello").hexdigest()}"'
    assert found.headers["location"] == f"{ORIGIN}/photos/a/cat.jpg"
    stored = await bucket("GET", "/photos/a/cat.jpg")
    assert stored.body == b"hello"
    assert (stored.headers["content-type"], stored.headers["x-amz-meta-a"]) == ("image/jpeg", "b")
    assert stored.headers["x-amz-storage-class"] == "GLACIER"


async def test_temporary_credentials_sign_forms(bucket: Any, sign: Any) -> None:
    session = with_session(bucket)
    fields = {"key": "k", "x-amz-security-token": session.token}
    assert (await post(bucket, sign(session, fields, [*ANY, {"x-amz-security-token": session.token}]))).status == 204
    assert (await bucket("GET", "/photos/k")).body == b"hello"


async def test_a_file_without_a_name_leaves_its_place_in_a_key_as_it_is(bucket: Any, sign: Any) -> None:
    assert (await post(bucket, sign(bucket, {"key": "a/${filename}"}), filename="")).status == 204
    assert (await bucket("GET", "/photos/a/%24%7Bfilename%7D")).body == b"hello"


async def test_an_unsigned_policy_is_not_reported_as_a_missing_argument(bucket: Any, sign: Any) -> None:
    fields = sign(bucket, {"key": "k"})
    assert await refused(bucket, {name: fields[name] for name in ("key", "policy")}) == (403, "AccessDenied")


async def test_the_name_of_a_file_is_not_put_in_place_without_end(bucket: Any, sign: Any) -> None:
    fields = sign(
        bucket, {"key": "k", "x-amz-meta-a": "${filename}" * 1_000}, [*ANY, ["starts-with", "$x-amz-meta-a", ""]]
    )
    found = await post(bucket, fields, filename="f" * 3_000)
    assert (found.status, found.code) == (400, "MaxPostPreDataLengthExceededError")


async def test_a_form_of_version_2_is_refused_where_that_is_turned_off(bucket: Any, sign: Any) -> None:
    fields = sign(bucket, {"key": "k"})
    found = await post(replace(bucket, services=replace(bucket.services, accepts_v2=False)), fields)
    if "x-amz-signature" in fields:
        assert found.status == 204
    else:
        assert (found.status, found.code) == (400, "InvalidRequest")
        assert "s3.signature_v2" in found.xml["additionalMessage"]


async def test_a_large_file_streams_through(bucket: Any, sign: Any) -> None:
    file = bytes(range(256)) * 20_000  # more than one blob
    body = made(sign(bucket, {"key": "k"}), file)
    assert len(file) > limits.blob_bytes_max
    found = await bucket.send(request_of(body), *[body[at : at + 65536] for at in range(0, len(body), 65536)])
    assert found.status == 204
    assert (await bucket("GET", "/photos/k")).body == file


@pytest.mark.parametrize(("wanted", "status"), [("200", 200), ("201", 201), ("204", 204), ("404", 204)])
async def test_a_form_says_how_it_is_answered(bucket: Any, sign: Any, wanted: str, status: int) -> None:
    fields = {"key": "a b.jpg", "success_action_status": wanted}
    found = await post(bucket, sign(bucket, fields, [*ANY, {"success_action_status": wanted}]))
    assert found.status == status
    if status == 201:
        etag = f'"{hashlib.md5(b"hello").hexdigest()}"'
        assert found.xml == {
            "Location": f"{ORIGIN}/photos/a%20b.jpg",
            "Bucket": "photos",
            "Key": "a b.jpg",
            "ETag": etag,
        }
    else:
        assert found.body == b""


@pytest.mark.parametrize(
    ("page", "place"),
    [
        ("https://example.com/done", "https://example.com/done?"),
        ("http://example.com/?a=b", "http://example.com/?a=b&"),
        ("javascript:alert(1)", ""),
        ("http://[", ""),
        ("http://e x", ""),
        ("/done", ""),
    ],
)
async def test_a_form_goes_on_to_another_page(bucket: Any, sign: Any, page: str, place: str) -> None:
    fields = {"key": "k", "success_action_redirect": page}
    found = await post(bucket, sign(bucket, fields, [*ANY, {"success_action_redirect": page}]))
    if not place:
        assert found.status == 204
        return
    assert found.status == 303
    etag = hashlib.md5(b"hello").hexdigest()
    assert found.headers["location"] == f"{place}bucket=photos&key=k&etag=%22{etag}%22"


async def refused(client: Any, fields: dict[str, str], file: bytes = b"hello") -> tuple[int, str]:
    found = await post(client, fields, file)
    assert (await client("GET", "/photos/k")).status == 404, "a refused form stored its file"
    return found.status, found.code


async def test_a_form_of_another_user_is_refused(bucket: Any, sign: Any) -> None:
    fields = {"key": "k"}
    assert await refused(bucket, sign(replace(bucket, secret="x"), fields)) == (403, "SignatureDoesNotMatch")
    assert await refused(bucket, sign(replace(bucket, access_key="UNKNOWN"), fields)) == (403, "InvalidAccessKeyId")
    assert await refused(bucket, sign(replace(bucket, access_key="ANN"), fields)) == (403, "AccessDenied")
    assert await refused(bucket, fields) == (403, "AccessDenied")


async def test_a_form_that_its_policy_does_not_allow_is_denied(bucket: Any, sign: Any) -> None:
    for conditions in (
        [{"bucket": "other"}, ["starts-with", "$key", ""]],
        [{"bucket": "photos"}, ["starts-with", "$key", "x"]],
        [["starts-with", "$key", ""]],
        [{"bucket": "photos"}],
    ):
        assert await refused(bucket, sign(bucket, {"key": "k"}, conditions)) == (403, "AccessDenied")
    assert await refused(bucket, sign(bucket, {"key": "k", "x-amz-meta-a": "b"})) == (403, "AccessDenied")
    expired = sign(bucket, {"key": "k"}, expiration="2015-10-21T07:00:00Z")
    assert await refused(bucket, expired) == (403, "AccessDenied")


async def test_a_policy_that_was_changed_is_refused(bucket: Any, sign: Any) -> None:
    fields = sign(bucket, {"key": "k"})
    document = json.loads(base64.b64decode(fields["policy"]))
    document["expiration"] = "2030-01-01T00:00:00Z"
    changed = fields | {"policy": base64.b64encode(json.dumps(document).encode()).decode()}
    assert await refused(bucket, changed) == (403, "SignatureDoesNotMatch")
    assert await refused(bucket, sign(bucket, {"key": "k"}, conditions=[{}])) == (400, "InvalidPolicyDocument")


@pytest.mark.parametrize(
    ("bounds", "code"), [((0, 4), "EntityTooLarge"), ((0, 0), "EntityTooLarge"), ((6, 9), "EntityTooSmall")]
)
async def test_a_file_has_the_size_that_its_policy_says(bucket: Any, sign: Any, bounds: Any, code: str) -> None:
    fields = sign(bucket, {"key": "k"}, [*ANY, ["content-length-range", *bounds]])
    assert await refused(bucket, fields) == (400, code)
    exact = sign(bucket, {"key": "k"}, [*ANY, ["content-length-range", 5, 5]])
    assert (await post(bucket, exact)).status == 204


async def test_a_form_without_one_of_its_fields_is_refused(bucket: Any, sign: Any) -> None:
    fields = sign(bucket, {"key": "k"})
    for name in fields:
        if name != "policy":
            found = await refused(bucket, {each: value for each, value in fields.items() if each != name})
            assert found == (400, "InvalidArgument"), name
    assert await refused(bucket, fields | {"x-amz-security-token": "t"}) == (400, "InvalidToken")


async def test_a_form_of_another_version_or_region_is_refused(bucket: Any) -> None:
    fields = {
        "key": "k",
        "policy": "e30=",
        "x-amz-algorithm": "AWS4-HMAC-SHA256",
        "x-amz-credential": f"{bucket.access_key}/20151021/us-east-1/s3/aws4_request",
        "x-amz-date": "20151021T072800Z",
        "x-amz-signature": "0" * 64,
    }
    assert await refused(bucket, fields) == (403, "SignatureDoesNotMatch")
    assert await refused(bucket, fields | {"x-amz-algorithm": "AWS4-ECDSA"}) == (400, "InvalidArgument")
    abroad = fields | {"x-amz-credential": fields["x-amz-credential"].replace("us-east-1", "eu-west-3")}
    assert await refused(bucket, abroad) == (400, "AuthorizationQueryParametersError")
    assert await refused(bucket, fields | {"x-amz-date": "20151022T072800Z"}) == (
        400,
        "AuthorizationQueryParametersError",
    )


async def test_tags_and_checksums_of_a_form_count(bucket: Any, sign: Any) -> None:
    tags = "<Tagging><TagSet><Tag><Key>a+b</Key><Value>c d</Value></Tag></TagSet></Tagging>"
    sha256 = base64.b64encode(hashlib.sha256(b"hello").digest()).decode()
    fields = {"key": "k", "tagging": tags, "x-amz-checksum-sha256": sha256}
    conditions = [*ANY, ["starts-with", "$tagging", ""], ["starts-with", "$x-amz-checksum-sha256", ""]]
    wrong = sign(bucket, fields, conditions) | {"x-amz-checksum-sha256": base64.b64encode(b"x" * 32).decode()}
    assert await refused(bucket, wrong) == (400, "BadDigest")
    assert await refused(bucket, wrong | {"tagging": "<Tagging>"}) == (400, "MalformedXML")
    found = await post(bucket, sign(bucket, fields, conditions))
    assert (found.status, found.headers["x-amz-checksum-sha256"]) == (204, sha256)
    assert (await bucket("GET", "/photos/k?tagging")).xml["TagSet"]["Tag"] == {"Key": "a+b", "Value": "c d"}


async def test_a_field_of_what_is_not_built_is_refused(bucket: Any, sign: Any) -> None:
    fields = sign(bucket, {"key": "k", "x-amz-object-lock-mode": "COMPLIANCE"}, [*ANY, ["starts-with", "$acl", ""]])
    status, _ = await refused(bucket, fields)
    assert status in (403, 501)


async def test_an_invalid_form_is_refused(bucket: Any) -> None:
    found = await bucket.send(request_of(b"x", content_type="text/plain"), b"x")
    assert (found.status, found.code) == (412, "PreconditionFailed")
    assert (await post(bucket, {"key": "k"}, file=None)).code == "InvalidArgument"
    cut = made({"key": "k"})[:60]
    assert (await bucket.send(request_of(cut), cut)).code == "MalformedPOSTRequest"


async def test_a_form_that_ends_inside_its_file_stores_nothing(bucket: Any, sign: Any) -> None:
    body = made(sign(bucket, {"key": "k"}))[:-20]
    assert (await bucket.send(request_of(body), body)).code == "IncompleteBody"
    assert (await bucket("GET", "/photos/k")).status == 404


async def test_a_form_may_be_sent_by_a_signed_request_without_a_policy(bucket: Any) -> None:
    body = made({"key": "k"})
    whole = {"content-type": TYPE}
    assert (await bucket("POST", "/photos", body, whole)).code == "InvalidRequest"
    assert (await bucket("GET", "/photos/k")).status == 404
    unsigned = whole | {"x-amz-content-sha256": "UNSIGNED-PAYLOAD"}
    assert (await bucket("POST", "/photos", body, unsigned)).status == 204
    found = await replace(bucket, access_key="ANN")("POST", "/photos", body, unsigned)
    assert (found.status, found.code) == (403, "AccessDenied")


@pytest.mark.parametrize(
    ("name", "value"), [("x-amz-meta-a b", "v"), ("Expires", "v\r\nx: y"), ("Content-Type", "a\nb")]
)
async def test_a_field_that_could_not_be_a_header_is_refused(bucket: Any, sign: Any, name: str, value: str) -> None:
    fields = sign(bucket, {"key": "k", name: value}, [*ANY, ["starts-with", f"${name}", ""]])
    assert await refused(bucket, fields) == (400, "InvalidArgument")


async def test_a_form_without_a_policy_is_accepted_where_everyone_may_write(bucket: Any) -> None:
    assert (await post(bucket, {"key": "k"})).code == "AccessDenied"
    assert (await bucket("PUT", "/photos?acl", headers={"x-amz-acl": "public-read-write"})).status == 200
    found = await post(bucket, {"key": "k", "acl": "public-read"})
    assert (found.status, found.body) == (204, b"")
    assert (await bucket("GET", "/photos/k")).body == b"hello"
    assert (await post(bucket, {"key": "k", "acl": "public-ready"})).code == "InvalidArgument"
    assert (await post(bucket, {"key": "k", "AWSAccessKeyId": "foo", "policy": "x", "signature": "y"})).status == 403


async def test_the_fields_of_a_form_are_not_waited_for_as_its_file_is(bucket: Any, sign: Any) -> None:
    whole = made(sign(bucket, {"key": "k"}))
    start = whole.index(b"hello")
    body = Body(whole[:9], whole[9:start], whole[start:])
    assert (await read_answer(await dispatch(bucket.services, request_of(whole), body))).status == 204
    assert body.reads[:2] == [limits.form_head_seconds] * 2
    assert set(body.reads[2:]) == {math.inf}


async def test_the_policy_of_the_bucket_is_about_the_fields_of_the_form(bucket: Any, sign: Any) -> None:
    statement = {"Effect": "Deny", "Principal": "*", "Action": "s3:PutObject", "Resource": "arn:aws:s3:::photos/*"}
    statement["Condition"] = {"StringEquals": {"s3:x-amz-acl": "public-read"}}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]}).encode()
    assert (await bucket("PUT", "/photos?policy", policy)).status == 204
    for acl, status in (("public-read", 403), ("private", 204)):
        fields = sign(bucket, {"key": "k", "acl": acl}, [*ANY, {"acl": acl}])
        body = made(fields)
        request = request_of(body)
        headers = (*request.headers, (b"x-amz-acl", b"private" if status == 403 else b"public-read"))
        assert (await bucket.send(replace(request, headers=headers), body)).status == status


async def test_a_form_is_announced_as_a_post(bucket: Any, sign: Any) -> None:
    entries: list[Any] = []
    bucket.services.ports.registry.subscribe(entries.extend)
    await post(bucket, sign(bucket, {"key": "k"}))
    assert [change.what for entry in entries for change in entry.effects.changes] == ["post"]


async def test_fields_are_returned_in_latin_1_and_stored_whole(bucket: Any, sign: Any) -> None:
    async def sent(url: str, **headers: str) -> dict[bytes, bytes]:
        return dict((await dispatch(bucket.services, bucket.signed("HEAD", url, headers=headers), Body())).headers)

    given = {"Content-Disposition": "inline; filename=grün—猫.txt", "Cache-Control": "ü"}
    await post(bucket, sign(bucket, {"key": "k"} | given, [*ANY, *({name: text} for name, text in given.items())]))
    await bucket("PUT", "/photos/copy", headers={"x-amz-copy-source": "/photos/k"})
    for url in ("/photos/k", "/photos/copy"):
        found = await sent(url)
        assert (found[b"content-disposition"], found[b"cache-control"]) == (b"inline; filename=gr\xfcn  .txt", b"\xfc")
        assert LATIN_HEADERS.encode() not in found
    assert (await sent("/photos/k", **{"If-None-Match": "*"}))[b"cache-control"] == b"\xfc"
    assert (await sent("/photos/k?response-cache-control=%C3%A9"))[b"cache-control"] == b"\xe9"
    assert (await sent("/photos/k?response-cache-control=%E7%8C%AB"))[b"cache-control"] == "猫".encode()
    view = bucket.services.ports.registry.view()
    content = queries.live(view, queries.bucket(view, "photos").id, "k").content
    assert content.described() == {"content-type": content.content_type} | {n.lower(): v for n, v in given.items()}
    await bucket("PUT", "/photos/k", headers=given)
    assert (await sent("/photos/k"))[b"cache-control"] == "ü".encode()


async def test_a_content_type_does_not_become_that_of_a_page(bucket: Any, sign: Any) -> None:
    given = {"Content-Type": "猫text/html"}
    await post(bucket, sign(bucket, {"key": "k"} | given, [*ANY, given]))
    assert (await bucket("HEAD", "/photos/k")).headers["content-type"] == "猫text/html"


async def test_fields_stay_utf_8_until_all_members_are_upgraded(bucket: Any, sign: Any, monkeypatch: Any) -> None:
    monkeypatch.setattr(members, "lowest_level", lambda view: members.LATIN_FIELDS - 1)
    await post(bucket, sign(bucket, {"key": "k", "Cache-Control": "ü"}, [*ANY, {"Cache-Control": "ü"}]))
    assert (await bucket("HEAD", "/photos/k")).headers["cache-control"] == "ü"
