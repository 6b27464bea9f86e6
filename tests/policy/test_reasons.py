"""Reasons of decisions, and the changes that they propose."""

import json
import re
from typing import Any

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from mys3d.model.access import account_number
from mys3d.model.acl import PublicAccessBlock
from mys3d.model.names import AccessKey, UserId
from mys3d.policy.decide import ANONYMOUS, Attached, Context, Principal, Resource, decide
from mys3d.policy.facts import Identity
from mys3d.policy.language import EVERYONE, Policy, parse_policy
from mys3d.policy.origins import Origin
from mys3d.policy.ready_made import parsed, text_of
from mys3d.policy.reasons import explain, policy_of
from tests.policy.test_decide import BOB, bucket_of

PHOTOS = bucket_of("ann")
OWN = Origin("origin.user-policy", "own")


def attached(*statements: dict[str, Any], name: str = "bob") -> Attached:
    text = json.dumps({"Version": "2012-10-17", "Statement": list(statements)})
    names = {EVERYONE, f"arn:aws:iam::000000000000:user/{name}"} if name else {EVERYONE}
    return Attached(parse_policy(text, has_principals=True), frozenset(names), name)


def statement(effect: str, action: str = "s3:GetObject", resource: str = "*", **more: Any) -> dict[str, Any]:
    return {"Effect": effect, "Principal": "*", "Action": action, "Resource": resource} | more


def test_a_refusal_names_what_is_missing_and_the_command_that_grants_it() -> None:
    found = explain(decide(BOB, "s3:GetObject", Resource(PHOTOS, "a.txt"), Context()), {})
    assert (found.permission, found.resource) == ("s3:GetObject", "arn:aws:s3:::photos/a.txt")
    assert [each.decision for each in found.sources] == ["does not allow"] * 5
    assert (str(found.change), found.document) == ("mys3d user attach bob read-only --bucket photos", None)


@pytest.mark.parametrize(
    ("action", "name"),
    [("s3:PutObject", "write-only"), ("s3:DeleteObject", "read-write"), ("s3:ListBucket", "read-only")],
)
def test_the_least_ready_made_policy_that_fits_is_proposed(action: str, name: str) -> None:
    found = explain(decide(BOB, action, Resource(PHOTOS, "k"), Context()), {"bob": "Bob B"})
    assert str(found.change) == f"mys3d user attach 'Bob B' {name} --bucket photos"


def test_a_statement_is_proposed_where_no_ready_made_policy_fits_and_to_everyone() -> None:
    who: Any
    for who, action, principal in (
        (ANONYMOUS, "s3:GetObject", "*"),
        (BOB, "s3:PutBucketTagging", {"AWS": "arn:aws:iam::000000000000:user/Bob B"}),
    ):
        found = explain(decide(who, action, Resource(PHOTOS), Context()), {"bob": "Bob B"})
        allowed = {"Effect": "Allow", "Principal": principal, "Action": action, "Resource": "arn:aws:s3:::photos"}
        assert (str(found.change), found.document) == ("give photos this policy", policy_of(allowed))


def test_users_are_called_by_their_names() -> None:
    found = explain(decide(BOB, "s3:GetObject", Resource(PHOTOS, "k"), Context()), {"bob": "Bob B", "ann": "Ann A"})
    assert str(found.sources[0].reason) == "the bucket photos belongs to Ann A, not to Bob B"


def test_a_member_is_not_taken_for_the_head_of_its_account() -> None:
    ann, bob = "a" * 64, "b" * 64
    number = account_number(UserId(ann))
    member = Principal(AccessKey("K"), UserId(ann), is_root=False, member=f"u{bob}", identity=Identity("bob"))
    names = {ann: "ann", bob: f"{number}/bob"}
    found = explain(decide(member, "s3:GetObject", Resource(bucket_of(ann), "k"), Context()), names)
    assert str(found.change) == f"mys3d user attach {number}/bob read-only --bucket photos"
    found = explain(decide(member, "s3:PutBucketTagging", Resource(bucket_of(ann)), Context()), names)
    assert found.document is not None
    assert found.document["Statement"][0]["Principal"] == {"AWS": f"arn:aws:iam::{number}:user/bob"}
    abroad = explain(decide(member, "s3:GetObject", Resource(bucket_of("carl"), "k"), Context()), names)
    own, of_bucket = map(str, abroad.commands)
    assert own == f"mys3d user attach {number}/bob read-only --bucket photos"
    assert str(abroad.change) == f"{own}, and give photos this policy"
    assert of_bucket.startswith("aws s3api put-bucket-policy --bucket photos --policy '{")


def test_the_session_of_a_role_is_no_user() -> None:
    ann = "a" * 64
    role = Principal(
        AccessKey("K"), UserId(ann), is_root=False, member="rreader", session="s1", identity=Identity("r/s1")
    )
    found = explain(decide(role, "s3:GetObject", Resource(bucket_of(ann), "k"), Context()), {})
    assert ":assumed-role/reader/s1 is a member" in str(found.sources[0].reason)
    assert str(found.change) == "give photos this policy"
    found = explain(decide(role, "iam:ListUsers", Resource(arn="arn:aws:iam::000000000000:user/"), Context()), {})
    assert str(found.change) == "give the role r this policy"
    assert str(found.commands[0]).startswith(
        "aws iam put-role-policy --role-name r --policy-name own --policy-document '{"
    )


def test_each_statement_says_what_it_decided() -> None:
    policy = attached(statement("Allow", "s3:PutObject", Sid="Write"), statement("Deny", Sid="Closed"))
    found = explain(decide(BOB, "s3:GetObject", Resource(PHOTOS, "k", attached=policy), Context()), {})
    assert [(each.decision, str(each.reason)) for each in found.statements] == [
        ("does not apply", "Write: its Action does not fit the request"),
        ("denies", "Closed"),
    ]
    removal, addition = str(found.change).split(", and ")
    assert removal == "remove or narrow Closed in the policy of photos"
    assert addition == "mys3d user attach bob read-only --bucket photos"


def test_each_statement_of_the_user_says_what_it_decided_and_where_it_is_from() -> None:
    own = ((Origin("origin.group-policy", "read-only", "team"), parsed(text_of("read-only"))), (OWN, closed("Shut")))
    limits = ((Origin("origin.boundary", "write-only"), parsed(text_of("write-only"))),)
    caller = msgspec.structs.replace(BOB, identity=Identity("bob", own, limits))
    found = explain(decide(caller, "s3:GetObject", Resource(PHOTOS, "k"), Context()), {})
    assert [(each.decision, str(each.reason)) for each in found.own_statements] == [
        ("does not apply", "Statement[0] of the boundary write-only: its Action does not fit the request"),
        ("allows", "Statement[0] of the policy read-only of the group team"),
        ("denies", "Shut of the policy own of the user"),
    ]
    assert str(found.change) == (
        "remove or narrow Shut in the policy own of the user, and let the boundary write-only allow s3:GetObject"
    )


def closed(name: str) -> Policy:
    return parsed(json.dumps(policy_of({"Sid": name, "Effect": "Deny", "Action": "s3:Get*", "Resource": "*"})))


def test_a_denial_alone_is_all_that_has_to_go() -> None:
    policy = attached(statement("Allow"), statement("Deny", Sid="Closed"))
    found = explain(decide(BOB, "s3:GetObject", Resource(PHOTOS, "k", attached=policy), Context()), {})
    assert (str(found.change), found.document) == ("remove or narrow Closed in the policy of photos", None)


def test_what_no_statement_can_allow_is_said() -> None:
    found = explain(decide(ANONYMOUS, "s3:CreateBucket", Resource(), Context()), {})
    assert (str(found.change), found.document) == ("sign the request with an access key: mys3d key create USER", None)
    closed = msgspec.structs.replace(PHOTOS, public_access=PublicAccessBlock(restrict_buckets=True))
    found = explain(decide(ANONYMOUS, "s3:GetObject", Resource(closed, "k"), Context()), {})
    assert (str(found.change)[:30], found.document) == ("no policy of the bucket can al", None)
    blocked = msgspec.structs.replace(PHOTOS, public_access=PublicAccessBlock(block_policy=True))
    found = explain(decide(ANONYMOUS, "s3:GetObject", Resource(blocked, "k"), Context()), {})
    assert str(found.change).startswith("turn off BlockPublicPolicy")


@given(
    st.sampled_from((BOB, ANONYMOUS)),
    st.sampled_from(("s3:GetObject", "s3:PutObject", "s3:ListBucket", "s3:GetBucketAcl", "s3:PutBucketTagging")),
    st.text(st.characters(exclude_categories=("Cs",)), max_size=9) | st.text("*?${}a/:", max_size=9),
    st.sampled_from(((), ("Allow",), ("Deny",), ("Deny", "Allow"))),
    st.booleans(),
    st.booleans(),
)
def test_the_change_that_is_proposed_allows_the_request(
    who: Principal, action: str, key: str, effects: tuple[str, ...], names_version: bool, is_closed: bool
) -> None:
    name = "" if who == ANONYMOUS else "bob"
    before = [statement(each, "s3:Get*", "arn:aws:s3:::photos/a*", Sid=each) for each in effects]
    resource = Resource(PHOTOS, key, attached=attached(*before, name=name) if before else None)
    context = Context(query={"versionId": "null"} if names_version else {})
    if name and is_closed:
        who = msgspec.structs.replace(who, identity=Identity("bob", ((OWN, closed("Shut")),)))
    found = explain(decide(who, action, resource, context), {})
    if found.is_allowed:
        assert (found.change, found.document) == (None, None)
        return
    after = [each for each in before if each["Sid"] not in str(found.change)]
    if found.document is not None:
        after += found.document.get("Statement", [found.document])
    changed = msgspec.structs.replace(resource, attached=attached(*after, name=name) if after else None)
    if who.identity is not None and "Shut in the policy own of the user" in str(found.change):
        who = msgspec.structs.replace(who, identity=None)
    command = re.search(r"mys3d user attach bob (\S+) --bucket photos", str(found.change))
    if command is not None:
        own = who.identity or Identity("bob")
        more = (*own.rights, (OWN, parsed(text_of(command[1], ["photos"]))))
        who = msgspec.structs.replace(who, identity=msgspec.structs.replace(own, rights=more))
    assert decide(who, action, changed, context).is_allowed
