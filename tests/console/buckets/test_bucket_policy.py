"""The forms for a bucket policy."""

import json
from typing import Any

import pytest

from mys3d.admin.calls import CreateUser
from mys3d.console.buckets.bucket_documents import write
from mys3d.console.buckets.bucket_policy import principal_of
from mys3d.console.buckets.documents import POLICY
from mys3d.policy import minio
from tests.console.buckets.test_bucket_documents import save, text_of
from tests.console.objects.test_public_effects import DENY, READ


async def test_statements_are_added_and_deleted_and_the_rest_stays(root: Any, visitor: Any) -> None:
    await visitor.ask(CreateUser("ann"))
    policy = {"Id": "mine", "Statement": [DENY | {"Sid": "<One>"}]}
    await save(root, visitor, "set-bucket-policy", POLICY, text=json.dumps({"Policy": json.dumps(policy)}))
    assert (await save(root, visitor, "change-bucket-statement", POLICY, who="ann")).field == "may"
    assert (await save(root, visitor, "change-bucket-statement", POLICY, who="bob", may="read")).field == "who"
    await save(root, visitor, "change-bucket-statement", POLICY, who="ann", may="read", prefix="a")
    page = await root.get("bucket-access?name=pictures")
    assert ("&lt;One&gt;" in page.html, "Allow user/ann s3:GetObject pictures/a/*" in page.text) == (True, True)
    assert (await save(root, visitor, "change-bucket-statement", POLICY, position="1")).is_question
    await save(root, visitor, "change-bucket-statement", POLICY, position="1", confirmed="yes")
    assert json.loads(await text_of(visitor, POLICY)) == policy
    for wrong in ('{"Statement": <b>}', '{"Statement": 1}', "[]"):
        assert (await save(root, visitor, "set-bucket-policy", POLICY, text=wrong)).field == "text"
    assert (await save(root, visitor, "set-bucket-policy", POLICY, text=" ")).is_question
    await save(root, visitor, "set-bucket-policy", POLICY, text=" ", confirmed="yes")
    assert await text_of(visitor, POLICY) == ""


@pytest.mark.slow
async def test_an_edit_that_ends_the_meaning_of_minio_warns(root: Any, visitor: Any) -> None:
    await write(visitor, "pictures", POLICY, minio.wrap(json.dumps({"Statement": [READ, DENY]})))
    assert "Imported from MinIO" in (await root.get("bucket-access?name=pictures")).text
    assert (await save(root, visitor, "set-bucket-policy", POLICY, text=await text_of(visitor, POLICY))).status == 303
    answer = await save(root, visitor, "change-bucket-statement", POLICY, who="ann", may="read")
    assert (answer.is_question, "came from MinIO" in answer.text) == (True, True)


def test_a_policy_names_users_by_their_arn() -> None:
    assert principal_of("a/b") == "arn:aws:iam::000000000000:user/a%2Fb"
    for name in ("*", "arn:aws:iam::1:root", "123456789012"):
        assert principal_of(name) == name
