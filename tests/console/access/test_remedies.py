"""Remedies, as the requests that a button sends."""

import pytest
from msgspec.structs import replace

from mys3d.admin.calls import ChangeKey, ChangeRights, KeyState
from mys3d.console.access.remedies import S3Change, change_in, form_value
from mys3d.messages import Message, Remedy
from mys3d.model.access import ReadyMade
from mys3d.model.acl import PublicAccessBlock
from mys3d.policy import remedies
from mys3d.policy.origins import Origin
from tests.policy.test_decide import BOB
from tests.policy.test_reasons import PHOTOS

POLICY = '{"Version": "2012-10-17", "Statement": [{}]}'


def lifted(*origin: str) -> Message | None:
    return remedies.lift(Origin(*origin), BOB, "a b")


@pytest.mark.parametrize(
    ("message", "command", "change"),
    [
        (lifted("origin.key-policy"), "mys3d key change BK --drop-limits", ChangeKey("BK", drop_limits=True)),
        (lifted("origin.disabled-key"), "mys3d key enable BK", ChangeKey("BK", KeyState.ENABLED)),
        (lifted("origin.boundary", "small"), "mys3d user limit 'a b' --none", ChangeRights("a b", boundary="")),
        (lifted("origin.user-policy", "keep"), "mys3d user detach 'a b' keep", ChangeRights("a b", detach=("keep",))),
        (
            lifted("origin.group-policy", "keep", "team"),
            "mys3d group detach team keep",
            ChangeRights(group="team", detach=("keep",)),
        ),
        (
            remedies.attach_level("bob", ReadyMade.READ_ONLY, "photos"),
            "mys3d user attach bob read-only --bucket photos",
            ChangeRights("bob", attach=("read-only",), buckets=("photos",)),
        ),
        (
            remedies.attach_document("bob", "{}"),
            "echo '{}' | mys3d user attach bob allow-a3a6bf43 --file -",
            ChangeRights("bob", attach=("allow-a3a6bf43",), text="{}"),
        ),
        (
            remedies.rewrite_bucket_policy(PHOTOS, "", (), {}),
            f"aws s3api put-bucket-policy --bucket photos --policy '{POLICY}'",
            S3Change("PutBucketPolicy", "PUT", "photos", "policy", POLICY.encode()),
        ),
        (
            remedies.rewrite_bucket_policy(PHOTOS, POLICY, (0,), None),
            "aws s3api delete-bucket-policy --bucket photos",
            S3Change("DeleteBucketPolicy", "DELETE", "photos", "policy"),
        ),
        (
            remedies.attach_to_role("r", "x"),
            "aws iam put-role-policy --role-name r --policy-name own --policy-document x",
            None,
        ),
    ],
)
def test_a_button_does_what_the_command_does(message: Message, command: str, change: object) -> None:
    assert (str(message), change_in(form_value(*message.remedies))) == (command, change)


@pytest.mark.parametrize(
    "value",
    [
        "",
        "mys3d key enable K",
        '["key-change", {"access_key": "K"',
        '["user-delete", {"user": "ann"}]',
        '["key-change", {"access_key": 7}]',
        '["key-change", {"access_key": "K", "state": "enabled", "expires_seconds": 0}]',
        '["rights", {"user": "ann", "attach": ["administrator"]}]',
        '["rights", {"user": "ann", "detach": ["a"], "join": ["admins"]}]',
        '["rights", {"user": "ann", "boundary": "wide"}]',
        '["PutBucketPolicy", {"Bucket": "photos"}]',
        pytest.param('["rights", {"user": ' + "[" * 20_000, id="nested"),
    ],
)
def test_a_change_that_is_never_proposed_is_not_made(value: str) -> None:
    assert change_in(value) is None


def test_a_public_access_block_keeps_its_other_settings() -> None:
    closed = replace(PHOTOS, public_access=PublicAccessBlock(block_acls=True, block_policy=True))
    change = change_in(form_value(*remedies.allow_public_policy(closed).remedies))
    assert isinstance(change, S3Change)
    assert b"<BlockPublicPolicy>false</BlockPublicPolicy>" in change.body
    assert b"<BlockPublicAcls>true</BlockPublicAcls>" in change.body


def test_a_remedy_that_is_longer_than_any_policy_is_not_read() -> None:
    short, long = (Remedy("key-change", {"access_key": key, "state": "enabled"}) for key in ("K", "K" * 100_000))
    assert change_in(form_value(short)) is not None
    assert change_in(form_value(long)) is None
