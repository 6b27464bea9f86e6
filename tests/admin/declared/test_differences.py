"""Who may use a bucket, as `mc` writes it."""

import json

import pytest

from mys3d.admin.declared.settings import access_text
from mys3d.admin.declared.values import PUBLIC
from mys3d.policy.language import parse_policy
from mys3d.policy.of_buckets import check_of_bucket


@pytest.mark.parametrize(
    ("public", "actions"),
    [
        ("read", [["s3:GetBucketLocation", "s3:ListBucket"], ["s3:GetObject"]]),
        (
            "write",
            [
                ["s3:GetBucketLocation", "s3:ListBucketMultipartUploads"],
                ["s3:AbortMultipartUpload", "s3:DeleteObject", "s3:ListMultipartUploadParts", "s3:PutObject"],
            ],
        ),
    ],
)
def test_a_word_lets_everyone_do_what_mc_means_by_it(public: str, actions: list[list[str]]) -> None:
    assert [each["Action"] for each in json.loads(access_text("photos", public))["Statement"]] == actions


@pytest.mark.parametrize("public", sorted({*PUBLIC.values()} - {"none"}))
def test_a_bucket_takes_the_policy(public: str) -> None:
    policy = parse_policy(access_text("photos", public), has_principals=True)
    check_of_bucket(policy, "arn:aws:s3:::photos")
    assert policy.is_public


def test_none_needs_no_policy() -> None:
    assert access_text("photos", "none") == ""
