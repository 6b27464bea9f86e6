"""Denies that protect less with Amazon's meaning than with MinIO's."""

from typing import Any

import pytest

from mys3d.policy.language import parse_policy
from mys3d.policy.weaker_denies import weaker_deny
from tests.policy.from_minio import EVERYTHING, S3, deny, text_with

NO_GUESTS = {"StringEquals": {"jwt:groups": "guests"}}


@pytest.mark.parametrize(
    ("denies", "gap"),
    [
        ([deny("s3:DeleteObject", "b/*")], f"s3:DeleteObjectVersion on {S3}b/*"),
        ([deny("s3:GetObject", "b/${aws:username}/*")], f"s3:GetObjectVersion on {S3}b/*/*"),
        ([deny("s3:*", "b/*")], f"s3:ListBucket on {S3}b"),
        ([deny("admin:*")], "admin:* on *"),
        ([deny("s3:*", Condition=NO_GUESTS)], "what Statement[1] denies by jwt:groups, a key without a value"),
        ([], ""),
        ([deny("s3:DeleteObject s3:DeleteObjectVersion", "b/file")], ""),
        ([deny("s3:*", "b/*"), deny("s3:*", "b")], ""),
        ([{"Effect": "Deny", "Action": "*", "Resource": "*"}], ""),
        ([deny("s3:DeleteObject ec2:StopInstances")], ""),  # it never was a policy for MinIO
    ],
)
def test_an_example_shows_the_difference(denies: list[dict[str, Any]], gap: str) -> None:
    found = weaker_deny(parse_policy(text_with(EVERYTHING, *denies), has_principals=False), is_of_bucket=False)
    assert str(found or "") == gap
