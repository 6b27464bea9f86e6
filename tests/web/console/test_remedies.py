"""Commands that allow something, as calls of a page."""

import pytest

from mys3d.admin.calls import ChangeKey, ChangeRights, KeyState
from mys3d.web.console.remedies import S3Change, deed_of


@pytest.mark.parametrize(
    ("command", "deed"),
    [
        ("mys3d key change MYKEY --drop-limits", ChangeKey("MYKEY", drop_limits=True)),
        ("mys3d key enable MYKEY", ChangeKey("MYKEY", KeyState.ENABLED)),
        ("mys3d user limit 'a b' --none", ChangeRights(user="a b", boundary="")),
        ("mys3d user detach ann keep", ChangeRights(user="ann", detach=("keep",))),
        ("mys3d group detach team keep", ChangeRights(group="team", detach=("keep",))),
        (
            "mys3d user attach bob read-only --bucket photos",
            ChangeRights(user="bob", attach=("read-only",), buckets=("photos",)),
        ),
        (
            "echo '{\"a\": 1}' | mys3d user attach bob allow-1 --file -",
            ChangeRights(user="bob", attach=("allow-1",), text='{"a": 1}'),
        ),
        (
            "aws s3api put-bucket-policy --bucket photos --policy '{}'",
            S3Change("s3:PutBucketPolicy", "PUT", "photos", "policy", b"{}"),
        ),
        (
            "aws s3api delete-bucket-policy --bucket photos",
            S3Change("s3:DeleteBucketPolicy", "DELETE", "photos", "policy"),
        ),
        ("aws iam put-role-policy --role-name r --policy-name own --policy-document x", None),
        ("mys3d user delete ann", None),
        ("mys3d key enable 'MYKEY", None),
        ("", None),
    ],
)
def test_a_button_does_what_the_command_does(command: str, deed: object) -> None:
    assert deed_of(command) == deed


def test_a_public_access_block_keeps_its_other_settings() -> None:
    said = "BlockPublicAcls=true,IgnorePublicAcls=true,BlockPublicPolicy=false,RestrictPublicBuckets=false"
    command = f"aws s3api put-public-access-block --bucket photos --public-access-block-configuration {said}"
    found = deed_of(command)
    assert isinstance(found, S3Change)
    assert b"<BlockPublicPolicy>false</BlockPublicPolicy>" in found.body
    assert b"<BlockPublicAcls>true</BlockPublicAcls>" in found.body


def test_a_command_that_is_longer_than_any_policy_is_not_read() -> None:
    assert deed_of("mys3d key enable K") is not None
    assert deed_of("mys3d key enable " + "K" * 100_000) is None
