"""Bucket policies of other stores."""

import json

import pytest

from mys3d.minio.migration.policies import statements_of, translate
from mys3d.policy.minio import is_same_text
from tests.minio.migration.world import PUBLIC, bucket_policy, statement

NAMED = {"Principal": {"AWS": "arn:aws:iam::000000000000:user/bob"}}
BY_NAME = {"Condition": {"StringNotEquals": {"aws:username": "bob"}}}
WITHOUT_TLS = statement("Deny", Condition={"Bool": {"aws:SecureTransport": "false"}})


def effects(text: str | None) -> list[bool]:
    return [each.is_deny for each in statements_of(text)]


def test_a_policy_for_everyone_keeps_its_text() -> None:
    assert translate(PUBLIC, "photos", is_minio=False) == (PUBLIC.decode(), None, ())


@pytest.mark.parametrize("foreign", [NAMED, BY_NAME, {"Unknown": 1}])
def test_an_allow_for_users_of_the_source_is_left_out_alone(foreign: dict[str, object]) -> None:
    translated = translate(bucket_policy(statement("Allow", **foreign), statement("Allow")), "photos", is_minio=False)
    assert effects(translated.text) == [False]
    assert str(translated.omitted[0]).startswith("Statement 1 ")


@pytest.mark.parametrize("foreign", [NAMED, BY_NAME, {"Unknown": 1}])
def test_no_allow_is_kept_without_every_deny(foreign: dict[str, object]) -> None:
    document = bucket_policy(statement("Allow"), statement("Deny", **foreign), WITHOUT_TLS)
    assert effects(translate(document, "photos", is_minio=False).text) == [True]


@pytest.mark.parametrize("document", [b"\xff", b"[]", b"{", b'{"Statement": [5]}'])
@pytest.mark.parametrize("is_minio", [True, False])
def test_what_is_not_a_policy_leaves_the_bucket_private(document: bytes, is_minio: bool) -> None:
    translated = translate(document, "photos", is_minio=is_minio)
    assert (translated.text, len(translated.omitted)) == (None, 1)


def test_the_order_of_actions_does_not_make_another_policy() -> None:
    one, other, third = (json.dumps({"Statement": [{"Action": each}]}) for each in (["a", "b"], ["b", "a"], ["a", "c"]))
    assert (is_same_text(one, other), is_same_text(one, third)) == (True, False)


@pytest.mark.parametrize(
    ("wrong", "beginning"), [({"Effect": "Maybe"}, "Effect: expected"), ({"NotAction": "s3:*"}, "expected")]
)
def test_a_fault_is_located_within_its_statement(wrong: dict[str, str], beginning: str) -> None:
    good = {"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::photos/*"}
    (omitted,) = translate(json.dumps({"Statement": [good, good | wrong]}).encode(), "photos", is_minio=False).omitted
    assert str(omitted).startswith(f"Statement 2 of the bucket policy is left out: {beginning}")
