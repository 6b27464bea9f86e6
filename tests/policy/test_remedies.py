"""Commands that allow what was refused, as a shell reads them."""

import json
import shlex

import pytest
from msgspec.structs import replace

from mys3d.messages import Message
from mys3d.model.acl import PublicAccessBlock
from mys3d.model.names import UserId
from mys3d.policy import minio
from mys3d.policy.decide import ANONYMOUS, Attached, Resource, decide
from mys3d.policy.facts import Context, Identity
from mys3d.policy.origins import Origin
from mys3d.policy.ready_made import parsed, text_of
from mys3d.policy.reasons import explain, policy_of
from mys3d.policy.stored import Kind, stored
from tests.policy.test_decide import BOB
from tests.policy.test_reasons import PHOTOS, attached, statement


def pasted(command: Message) -> list[str]:
    """The words of a command, as a shell reads them."""
    return shlex.split(str(command))


def test_a_denial_of_the_bucket_is_taken_out_and_the_rest_of_its_policy_stays() -> None:
    kept = statement("Allow", "s3:ListBucket", "arn:aws:s3:::photos")
    policy = attached(kept, statement("Deny", Sid="it's mine"))
    found = explain(decide(BOB, "s3:GetObject", Resource(PHOTOS, "k", attached=policy), Context()), {})
    first, last = map(pasted, found.commands)
    assert first == ["mys3d", "user", "attach", "bob", "read-only", "--bucket", "photos"]
    assert last[:-1] == ["aws", "s3api", "put-bucket-policy", "--bucket", "photos", "--policy"]
    assert json.loads(last[-1])["Statement"] == [kept]
    alone = Resource(PHOTOS, "k", attached=attached(statement("Deny")))
    found = explain(decide(replace(BOB, user=UserId("ann")), "s3:GetObject", alone, Context()), {})
    assert tuple(map(str, found.commands)) == ("aws s3api delete-bucket-policy --bucket photos",)


def test_a_bucket_policy_from_minio_is_rewritten_with_its_meaning() -> None:
    kept = statement("Allow", "s3:*", "arn:aws:s3:::photos/*")
    text = minio.wrap(json.dumps({"Statement": [kept, statement("Deny", Sid="closed")]}))
    resource = Resource(PHOTOS, "k", attached=Attached(stored(text, Kind.BUCKET), frozenset("*"), ""))
    found = explain(decide(ANONYMOUS, "s3:GetObject", resource, Context()), {})
    assert [each.decision for each in found.statements] == ["allows", "denies"]
    assert json.loads(pasted(found.commands[-1])[-1])["MinIO"]["Statement"] == [kept]


@pytest.mark.parametrize(
    ("place", "command"),
    [
        (Origin("origin.user-policy", "own"), "mys3d user detach bob own"),
        (Origin("origin.user-policy", "a of the group b"), "mys3d user detach bob 'a of the group b'"),
        (Origin("origin.group-policy", "own", "team"), "mys3d group detach team own"),
        (Origin("origin.account-policy", "own"), None),
    ],
)
def test_what_denies_is_taken_away_where_a_command_can(place: Origin, command: str | None) -> None:
    text = '{"Statement": {"Effect": "Deny", "Action": "*", "Resource": "*"}}'
    denied = replace(BOB, identity=Identity("bob", ((place, parsed(text)),)))
    found = explain(decide(denied, "s3:GetObject", Resource(PHOTOS, "k"), Context()), {})
    attach = "mys3d user attach bob read-only --bucket photos"
    assert tuple(map(str, found.commands)) == ((attach,) if command is None else (command, attach))
    assert str(found.change) == f"remove or narrow Statement[0] in {place.message}, and {attach}"


@pytest.mark.parametrize(
    ("place", "command"),
    [
        (Origin("origin.boundary", "small"), "mys3d user limit bob --none"),
        (Origin("origin.key-policy"), "mys3d key change BK --drop-limits"),
        (Origin("origin.disabled-key"), "mys3d key enable BK"),
    ],
)
def test_what_limits_is_taken_away(place: Origin, command: str) -> None:
    own, small = (Origin("origin.user-policy", "all"), parsed(text_of("administrator"))), parsed(text_of("write-only"))
    limited = replace(BOB, identity=Identity("bob", (own,), ((place, small),)))
    found = explain(decide(limited, "s3:GetObject", Resource(PHOTOS, "k"), Context()), {})
    assert tuple(map(str, found.commands)) == (command,)


def test_a_right_to_no_bucket_is_given_by_a_policy_of_its_own() -> None:
    member = replace(BOB, member="uc", identity=Identity("cay"))
    for action, resource in (("s3:ListAllMyBuckets", "*"), ("s3:CreateBucket", "arn:aws:s3:::new")):
        place = Resource(name="new" if action == "s3:CreateBucket" else "")
        found = explain(decide(member, action, place, Context()), {"c": "cay"})
        assert found.document == policy_of({"Effect": "Allow", "Action": action, "Resource": resource})
        (command,) = found.commands
        echo, text, *words = pasted(command)
        assert (echo, json.loads(text)) == ("echo", found.document)
        assert (words[:5], words[6:]) == (["|", "mys3d", "user", "attach", "cay"], ["--file", "-"])


def test_a_bucket_that_blocks_public_policies_is_opened_first() -> None:
    closed = replace(PHOTOS, public_access=PublicAccessBlock(block_acls=True, block_policy=True))
    found = explain(decide(ANONYMOUS, "s3:GetObject", Resource(closed, "k"), Context()), {})
    assert pasted(found.commands[0])[-1] == (
        "BlockPublicAcls=true,IgnorePublicAcls=false,BlockPublicPolicy=false,RestrictPublicBuckets=false"
    )
