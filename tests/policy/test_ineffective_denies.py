"""Which Deny statements can match nothing."""

import json

import pytest

from mys3d.operations.dispatch import FAMILIES
from mys3d.policy import minio
from mys3d.policy.ineffective_denies import ineffective_deny
from mys3d.s3.table import TABLE

B = "arn:aws:s3:::b"


def fault(statement, *, is_minio=False):
    text = json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Deny", **statement}]})
    policy = minio.parse_policy(minio.wrap(text) if is_minio else text, has_principals=False)
    found = ineffective_deny(policy, lambda name: name == "dropping")
    return found and found.id.removeprefix("policy_warnings.")


@pytest.mark.parametrize(
    ("action", "resource", "expected"),
    [
        ("s3:Delte*", f"{B}/*", "unknown-action"),
        (["s3:GetObject", "s3:DeleteObjects"], "*", "unknown-action"),
        ("s3:DeleteObject*", B, "unfit-resources"),
        (["s3:GetObject", "s3:ListBucket"], f"{B}/*", "unfit-resources"),
        ("s3:*", "arn:aws:s3:::dropping//a/*", "unfit-resources"),
        ("s3:*", f"{B}//a/*", None),
        ("s3:Delete*", B, None),
        (["s3:GetObject", "s3:ListBucket"], [B, f"{B}/*"], None),
        (["s3:GetObject", "s3:ListBucket"], f"{B}*", None),
        ("s3:GetObject", "arn:aws:s3:::${aws:username}", None),
        ("s3:ListAllMyBuckets", "*", None),
        (["iam:Anything", "mys3d:Status", "*"], B, None),
    ],
)
def test_an_action_must_exist_and_fit_one_of_the_resources(action, resource, expected):
    assert fault({"Action": action, "Resource": resource}) == expected


def test_an_allow_and_a_negated_statement_are_not_reported():
    assert fault({"Effect": "Allow", "Action": "s3:Delte*", "Resource": B}) is None
    assert fault({"NotAction": "s3:Delte*", "Resource": B}) is None
    assert fault({"Action": "s3:GetObject", "NotResource": B}) is None


def test_a_statement_from_minio_is_reported_only_if_nothing_of_it_matches():
    assert fault({"Action": ["s3:ListBucket"], "Resource": [f"{B}/*"]}, is_minio=True) is None
    assert fault({"Action": ["s3:*"], "Resource": [B]}, is_minio=True) is None
    assert fault({"Action": ["s3:GetObject"], "Resource": ["arn:aws:s3:::dropping//a"]}, is_minio=True)


def test_no_permission_of_an_operation_is_taken_for_a_typing_error():
    assert FAMILIES
    assert not {row.action for row in TABLE.values() if fault({"Action": row.action, "Resource": "*"})}
