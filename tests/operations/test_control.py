"""S3 Control's calls for the tags of a bucket, and the permissions that tags need."""

import json
from dataclasses import replace
from functools import partial
from typing import Any

import pytest

from mys3d.model.access import account_number
from mys3d.model.names import UserId
from mys3d.operations import control
from mys3d.operations.dispatch import dispatch
from mys3d.registry.commands import CreateKey
from mys3d.registry.rights import of_user
from mys3d.s3.xml import CONTROL_NAMESPACE
from tests.operations.conftest import SECRET, Answer, Body, read_answer
from tests.operations.test_identities import BOB, give, policy

ANN = UserId("a" * 64)
PHOTOS = "/v20180820/tags/arn%3Aaws%3As3%3A%3A%3Aphotos"


async def ask(client: Any, method: str, url: str = PHOTOS, body: Body | bytes = b"", **headers: str) -> Answer:
    """Send a request as an SDK does. The bucket belongs to ann in all tests."""
    request = client.signed(
        method, url, body if isinstance(body, bytes) else b"x", {"x-amz-account-id": account_number(ANN), **headers}
    )
    others = partial(dispatch, client.services)
    source = Body(body) if isinstance(body, bytes) else body
    return await read_answer(await control.serve(client.services, others, request, source))


def elements(**tags: str) -> str:
    return "".join(f"<Tag><Key>{key}</Key><Value>{value}</Value></Tag>" for key, value in tags.items())


async def tag(client: Any, **tags: str) -> Answer:
    document = f'<TagResourceRequest xmlns="{CONTROL_NAMESPACE}"><Tags>{elements(**tags)}</Tags></TagResourceRequest>'
    return await ask(client, "POST", body=document.encode())


async def tags_of(client: Any) -> dict[str, str]:
    listed = ((await ask(client, "GET")).xml["Tags"] or {}).get("Tag", [])
    return {each["Key"]: each["Value"] for each in (listed if isinstance(listed, list) else [listed])}


def error_of(answer: Answer) -> tuple[int, str]:
    assert b"<ErrorResponse>" in answer.body
    return answer.status, answer.xml["Error"]["Code"]


def conditional(action: str, condition: dict[str, Any]) -> str:
    statement = {"Effect": "Allow", "Action": action, "Resource": "*", "Condition": condition}
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


@pytest.fixture
async def photos(ann: Any) -> Any:
    """Ann, with her bucket."""
    await ann("PUT", "/photos")
    return ann


async def test_tags_are_added_overwritten_and_removed_and_s3_sees_the_same(photos: Any) -> None:
    assert await tags_of(photos) == {}
    assert (await tag(photos, a="1", b="1", c="1")).status == 204
    await tag(photos, b="2", d="2")
    assert (await ask(photos, "DELETE", f"{PHOTOS}?tagKeys=a&tagKeys=c&tagKeys=missing")).status == 204
    assert await tags_of(photos) == {"b": "2", "d": "2"}
    assert elements(b="2", d="2").encode() in (await photos("GET", "/photos?tagging")).body


@pytest.mark.parametrize("host", ["000000000000.127.0.0.1:9000", "000000000000.s3.test"])
async def test_the_account_before_the_host_is_not_taken_for_a_bucket(photos: Any, host: str) -> None:
    client = replace(photos, services=replace(photos.services, domains=("s3.test",)))
    assert (await ask(client, "GET", Host=host)).status == 200


async def test_a_bucket_with_the_name_of_the_path_keeps_its_objects(client: Any) -> None:
    await client("PUT", "/v20180820")
    await client("PUT", PHOTOS, b"data")
    others = partial(dispatch, client.services)
    response = await control.serve(client.services, others, client.signed("GET", PHOTOS), Body())
    assert (await read_answer(response)).body == b"data"


async def test_bad_requests_are_refused_and_change_nothing(photos: Any) -> None:
    await tag(photos, a="1")
    assert error_of(await ask(photos, "GET", f"{PHOTOS}-missing")) == (404, "NoSuchResource")
    assert error_of(await ask(photos, "GET", f"{PHOTOS}/key")) == (501, "NotImplemented")
    assert error_of(await ask(photos, "PUT")) == (501, "NotImplemented")
    assert error_of(await ask(photos, "GET", "/v20180820/accesspoint")) == (501, "NotImplemented")
    assert error_of(await ask(photos, "POST")) == (400, "MissingRequestBodyError")
    assert error_of(await ask(photos, "POST", body=b"<Tags/>")) == (400, "MalformedXML")
    assert error_of(await ask(photos, "DELETE", f"{PHOTOS}?tagKeys=%FF")) == (400, "InvalidURI")
    assert error_of(await ask(photos, "DELETE", f"{PHOTOS}?tagKeys={'k' * 129}")) == (400, "InvalidTag")
    assert error_of(await tag(photos, **{"aws:own": "1"})) == (400, "InvalidTag")
    assert error_of(await tag(photos, **{f"k{number}": "" for number in range(50)})) == (400, "BadRequest")
    assert error_of(await ask(photos, "GET", **{"x-amz-account-id": "111122223333"})) == (403, "AccessDenied")
    assert error_of(await ask(replace(photos, secret="wrong"), "GET")) == (403, "SignatureDoesNotMatch")
    assert await tags_of(photos) == {"a": "1"}


async def test_an_unsigned_request_is_refused_whatever_the_policy_allows(photos: Any) -> None:
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::photos"}
    await photos("PUT", "/photos?policy", json.dumps({"Statement": statement}).encode())
    signed = photos.signed("GET", PHOTOS, headers={"x-amz-account-id": account_number(ANN)})
    request = replace(signed, headers=tuple(each for each in signed.headers if each[0] != b"authorization"))
    response = await control.serve(photos.services, partial(dispatch, photos.services), request, Body())
    assert error_of(await read_answer(response)) == (403, "AccessDenied")


@pytest.mark.parametrize(
    ("method", "action", "counterpart"),
    [
        ("GET", "s3:ListTagsForResource", "s3:GetBucketTagging"),
        ("POST", "s3:TagResource", "s3:PutBucketTagging"),
        ("DELETE", "s3:UntagResource", "s3:PutBucketTagging"),
    ],
)
async def test_each_call_needs_its_permission_and_obeys_a_deny_of_s3s_own_operation(
    photos: Any, bob: Any, method: str, action: str, counterpart: str
) -> None:
    send = partial(tag, bob, a="1") if method == "POST" else partial(ask, bob, method)
    body = Body(b"x")
    assert (await ask(bob, method, body=body)).status == 403
    assert not body.was_read
    await give(bob, of_user(BOB), inline=(("other", policy("Allow", counterpart)),))
    refused = await send()
    assert f"is not authorized to perform: {action}" in refused.xml["Error"]["Message"], "Terraform looks for this"
    allow = ("allow", policy("Allow", action))
    await give(bob, of_user(BOB), inline=(allow,))
    assert (await send()).status in (200, 204)
    await give(bob, of_user(BOB), inline=(allow, ("deny", policy("Deny", counterpart))))
    assert error_of(await send()) == (403, "AccessDenied")


async def test_conditions_see_the_tags_of_the_request(photos: Any, bob: Any) -> None:
    adding = conditional("s3:TagResource", {"StringEquals": {"aws:RequestTag/team": "blue"}})
    removing = conditional("s3:UntagResource", {"ForAllValues:StringEquals": {"aws:TagKeys": ["note"]}})
    await give(bob, of_user(BOB), inline=(("adding", adding), ("removing", removing)))
    assert (await tag(bob, team="red")).status == 403
    assert (await tag(bob, team="blue", Team="red")).status == 403, "conditions would then see red in the bucket"
    assert (await tag(bob, team="blue", note="n")).status == 204
    assert (await ask(bob, "DELETE", f"{PHOTOS}?tagKeys=note&tagKeys=team")).status == 403
    assert (await ask(bob, "DELETE", f"{PHOTOS}?tagKeys=note")).status == 204
    assert await tags_of(photos) == {"team": "blue"}


async def limited_key(client: Any, text: str) -> Any:
    """A client with a further key of ann, which this policy restricts."""
    services = client.services
    sealed = services.vault.seal("LIMITED", SECRET, services.ports.entropy.token(12))
    await services.ports.registry.propose(CreateKey("LIMITED", sealed, ANN, policy=text))
    return replace(client, access_key="LIMITED")


async def test_a_new_bucket_with_tags_needs_the_permission_to_tag_it(ann: Any) -> None:
    document = f"<CreateBucketConfiguration><Tags>{elements(team='blue')}</Tags></CreateBucketConfiguration>".encode()
    await give(ann, of_user(ANN), inline=(("deny", policy("Deny", "s3:TagResource")),))
    refused = await ann("PUT", "/photos", document)
    assert "is not authorized to perform: s3:TagResource" in refused.message, "Terraform looks for this"
    assert (await ann("PUT", "/plain")).status == 200
    await give(ann, of_user(ANN))
    limited = await limited_key(ann, conditional("s3:*", {"StringEquals": {"aws:RequestTag/team": "blue"}}))
    assert (await limited("PUT", "/photos", document.replace(b"blue", b"red"))).status == 403
    assert (await limited("PUT", "/photos", document)).status == 200
    assert await tags_of(ann) == {"team": "blue"}
