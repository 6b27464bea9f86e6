"""Requests to S3 by a user whose policies came through `mc admin`. `make minio-policies` compares many more."""

import json
import re
from dataclasses import replace
from typing import Any

import msgspec
import pytest

from mys3d.admin import calls
from mys3d.admin.access import rights
from mys3d.errors import Unavailable
from mys3d.operations.dispatch import dispatch
from mys3d.policy import minio
from mys3d.registry import codec, keys, queries
from mys3d.registry.commands import PutPolicy
from mys3d.registry.documents import put_bucket_policy
from tests.minio.conftest import Attach, Caller
from tests.operations.conftest import Body, Client, read_answer
from tests.policy.from_minio import EVERYTHING, allow, deny, text_with

USUAL = allow("s3:GetObject s3:PutObject s3:DeleteObject s3:ListBucket", "one/*")


def s3_of(caller: Caller) -> Client:
    return replace(caller.store, region="us-east-1")


async def give(root: Caller, *statements: dict[str, Any]) -> None:
    await root("PUT", "add-canned-policy", text_with(*statements).encode(), name="hers")
    await root("PUT", "set-user-or-group-policy", userOrGroup="ann", policyName="hers", isGroup="false")


async def unsigned(store: Client, url: str) -> int:
    request = store.signed("GET", url)
    headers = [each for each in request.headers if each[0] == b"host"]
    return (await read_answer(await dispatch(store.services, replace(request, headers=headers), Body()))).status


@pytest.fixture
async def store(root: Caller, ann: Caller) -> Client:
    """Root, with three buckets and one tagged object."""
    store = s3_of(root)
    for name in ("one", "other", "two"):
        await store("PUT", f"/{name}")
    await store("PUT", "/one/tagged", b"x", {"x-amz-tagging": "team=red"})
    return store


async def test_the_usual_policy_allows_what_it_did(root: Caller, ann: Caller, store: Client) -> None:
    await give(root, USUAL, deny("s3:PutObjectTagging"))
    hers = s3_of(ann)
    assert (await hers("GET", "/one?versions")).status == 200
    assert (await hers("PUT", "/one/copy", b"", {"x-amz-copy-source": "one/tagged"})).status == 200
    assert (await hers("PUT", "/one/new", b"x", {"x-amz-acl": "public-read", "x-amz-tagging": "a=b"})).status == 200
    assert await unsigned(store, "/one/new") == 403
    assert (await hers("GET", "/one/tagged?tagging")).status == 403
    await give(root, allow("s3:GetObject", "one/*"), allow("s3:CreateBucket"))
    assert [(await hers("GET", url)).status for url in ("/one/missing", "/two/missing")] == [404, 403]
    assert (await hers("PUT", "/new", b"", {"x-amz-bucket-object-lock-enabled": "true"})).status == 403


async def test_only_usable_buckets_are_listed(root: Caller, ann: Caller, store: Client) -> None:
    async def listed(query: str = "") -> list[str]:
        return re.findall(
            r"<(?:Name|Code|ContinuationToken)>(.*?)<", (await s3_of(ann)("GET", f"/{query}")).body.decode()
        )

    await give(root, USUAL, allow("s3:GetBucketLocation", "two"))
    assert await listed() == ["one", "two"]
    (token,) = set(await listed("?max-buckets=1")) - {"one"}
    assert await listed(f"?max-buckets=1&continuation-token={token}") == ["two"]
    await give(root, allow("s3:GetObject"))
    assert await listed() == ["AccessDenied"]


async def test_a_policy_from_minio_shows_no_buckets_that_another_one_hides(
    root: Caller, ann: Caller, store: Client
) -> None:
    ports, hers = root.parts.ports, s3_of(ann)
    await rights.put_policy(ports, calls.PutPolicy("fence", text_with(allow("s3:ListBucket"))))
    await rights.put_policy(ports, calls.PutPolicy("limit", minio.wrap(text_with(EVERYTHING))))
    await rights.change_rights(ports, calls.ChangeRights("ann", attach=("fence",), boundary="limit"))
    assert [(await hers("GET", url)).status for url in ("/one", "/")] == [200, 403]
    await give(root, USUAL)
    assert (await hers("GET", "/")).status == 200
    await rights.change_rights(ports, calls.ChangeRights("ann", boundary="fence"))
    assert [(await hers("GET", url)).status for url in ("/one", "/")] == [200, 403]


async def test_a_bucket_policy_that_takes_long_to_translate_is_refused(store: Client) -> None:
    actions = " ".join(["s3:GetObjec?"] * 110)
    answer = await store("PUT", "/one?policy", minio.wrap(text_with(allow(actions, "one/*", Principal="*"))).encode())
    assert (answer.code, b"split the policy" in answer.body) == ("MalformedPolicy", True)


async def test_a_copy_does_not_get_around_a_condition_on_tags(root: Caller, ann: Caller, store: Client) -> None:
    await give(root, EVERYTHING, deny("s3:GetObject", Condition={"StringEquals": {"s3:ExistingObjectTag/team": "red"}}))
    assert (await s3_of(ann)("PUT", "/one/copy", b"", {"x-amz-copy-source": "one/tagged"})).status == 403
    await give(root, EVERYTHING, deny("s3:*", "one/tagged", Condition={"Null": {"s3:RequestObjectTag/team": True}}))
    assert (await s3_of(ann)("GET", "/one/tagged")).status == 200
    assert (await s3_of(ann)("PUT", "/one/copy", b"", {"x-amz-copy-source": "one/tagged"})).status == 403


@pytest.mark.slow  # each encrypted answer takes a key derivation
async def test_a_service_account_is_limited_and_shown_as_at_minio(root: Caller, store: Client, attach: Attach) -> None:
    await attach("ann", "readwrite")
    policy = json.loads(text_with(USUAL))
    await root(
        "PUT",
        "add-service-account",
        {"targetUser": "ann", "accessKey": "job", "secretKey": "a secret", "policy": policy},
    )
    job = root.as_key("job", "a secret")
    assert [await job.s3("GET", url) for url in ("/one", "/two")] == [200, 403]
    assert json.loads((await root("GET", "info-service-account", accessKey="job"))["policy"]) == policy


async def test_a_policy_can_limit_how_long_new_keys_last(root: Caller, ann: Caller) -> None:
    longer = {"NumericGreaterThanIfExists": {"svc:DurationSeconds": "1500"}}
    await give(root, {"Effect": "Deny", "Action": ["admin:CreateServiceAccount"], "Condition": longer})
    assert (await ann.refused("PUT", "add-service-account", {"expiration": "2099-01-01T00:00:00Z"}))[
        0
    ] == "AccessDenied"
    assert (await ann.refused("PUT", "add-service-account", {}))[0] == "AccessDenied"


async def test_a_bucket_policy_from_minio_locks_nobody_out_even_after_an_edit(store: Client) -> None:
    everyone = {"Principal": {"AWS": ["*"]}}
    closed = deny("s3:*", "one/*", **everyone)
    assert (await store("PUT", "/one?policy", minio.wrap(text_with(closed)).encode())).status == 204
    assert (await store("GET", "/one?policy")).body.decode() == text_with(closed)
    edited = text_with(closed, allow("s3:ListBucket", "one", **everyone))
    assert (await store("PUT", "/one?policy", edited.encode())).status == 204
    assert (await store("GET", "/one/tagged")).status == 200
    assert [await unsigned(store, url) for url in ("/one?versions", "/one/tagged", "/one/missing")] == [200, 403, 403]


async def test_a_bucket_policy_may_name_the_actions_of_minio(store: Client) -> None:
    policy = text_with(deny("s3:HeadBucket s3:DeleteBucketCors", "one", Principal="*"))
    assert (await store("PUT", "/one?policy", policy.encode())).status == 204
    assert (await store("DELETE", "/one?cors")).status == 403
    by_claim = text_with(allow("s3:GetObject", "one/${jwt:sub}/*", Principal="*"))
    assert (await store("PUT", "/one?policy", by_claim.encode())).code == "MalformedPolicy"


async def test_a_node_of_release_0_2_gets_nothing_that_it_would_read_as_wider(root: Caller, store: Client) -> None:
    ports: Any = root.parts.ports
    member = queries.members(ports.registry.view())[0]
    ports.registry.rows.commit([(keys.member(member.id), codec.encode(msgspec.structs.replace(member, level=2)))])
    weak = text_with(EVERYTHING, deny("s3:DeleteObject"))
    assert (
        f"upgrade {member.name} first" in (await root.refused("PUT", "add-canned-policy", weak.encode(), name="p"))[1]
    )
    await ports.registry.propose(PutPolicy("p", weak))  # as release 0.2 does
    for name, text in (("p", weak), ("simple", text_with(USUAL))):
        await root("PUT", "add-canned-policy", text.encode(), name=name)
        assert queries.policy(ports.registry.view(), name).text == text
    bucket = queries.bucket(ports.registry.view(), "one")
    stored = put_bucket_policy(ports.registry.view(), bucket.id, minio.wrap(weak))
    for command in (PutPolicy("q", minio.wrap(weak)), stored):
        with pytest.raises(Unavailable, match="upgrade"):
            await ports.registry.propose(command)
    with pytest.raises(Unavailable, match="upgrade"):
        await rights.put_policy(ports, calls.PutPolicy("q", text_with(allow("s3:*", "${jwt:sub}"))))
    ports.registry.rows.commit([(keys.member(member.id), codec.encode(member))])
    await root("PUT", "add-canned-policy", weak.encode(), name="p")
    assert queries.policy(ports.registry.view(), "p").text == minio.wrap(weak)
