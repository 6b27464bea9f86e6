"""What is attached to a caller."""

import json
from itertools import islice

import pytest

from mys3d.auth.identities import identified, identified_briefly, identifying
from mys3d.errors import Unavailable
from mys3d.model.access import NamedPolicy, Rights
from mys3d.model.names import AccessKey, Instant, UserId
from mys3d.policy.decide import ANONYMOUS, Context, Effect, Resource, decide
from mys3d.policy.facts import Principal
from mys3d.policy.ready_made import text_of
from mys3d.policy.work import finish
from mys3d.registry import keys
from mys3d.registry.codec import FORMAT, encode
from mys3d.registry.memory import MemoryRows
from mys3d.registry.rights import of_group, of_user

ANN = UserId("a" * 64)
CONSIDERED = Principal(AccessKey(""), ANN, is_root=False)


def rows_of(**holders: Rights) -> MemoryRows:
    rows = MemoryRows()
    names = {"ann": of_user(ANN), "team": of_group("team")}
    rows.commit([(keys.rights(names[name]), encode(rights)) for name, rights in holders.items()])
    return rows


def test_nothing_is_attached_to_root_to_no_one_and_to_most_users() -> None:
    root = Principal(AccessKey("R"), UserId("R"), is_root=True)
    for caller in (root, ANONYMOUS, CONSIDERED):
        assert identified(MemoryRows(), caller) is caller


def test_a_reason_names_the_policy_and_where_it_is_from() -> None:
    team = Rights(FORMAT, 1, inline=(("own", text_of("read-only")),))
    caller = identified(rows_of(ann=Rights(FORMAT, 2, boundary=":write-only", groups=("team",)), team=team), CONSIDERED)
    verdict = decide(caller, "s3:GetObject", Resource(name="photos"), Context())
    assert not verdict.is_allowed
    assert [(each.effect, str(each.reason)) for each in verdict.trace[-2:]] == [
        (Effect.ALLOW, "Statement[0] of the policy own of the group team allows s3:GetObject"),
        (Effect.DENY, "the boundary write-only does not allow s3:GetObject"),
    ]


def test_what_cannot_be_found_allows_nothing() -> None:
    """As a ready-made policy that only a later release has."""
    for rights in (Rights(FORMAT, 1, (":later",)), Rights(FORMAT, 1, ("gone",)), Rights(FORMAT, 1, boundary="gone")):
        caller = identified(rows_of(ann=rights), CONSIDERED)
        assert not decide(caller, "s3:CreateBucket", Resource(name="photos"), Context()).is_allowed
    deleted = identified(MemoryRows(), Principal(AccessKey("GONE"), ANN, is_root=False))
    assert not decide(deleted, "s3:CreateBucket", Resource(name="photos"), Context()).is_allowed


def test_a_caller_with_many_stored_policies_is_read_whole_in_steps_and_as_of_one_moment() -> None:
    names = tuple(f"p{number}" for number in range(300))
    rows = rows_of(ann=Rights(FORMAT, 2, names))

    def put(name: str, effect: str) -> None:
        text = json.dumps({"Statement": {"Sid": name, "Effect": effect, "Action": "*", "Resource": "*"}})
        rows.commit([(keys.policy(name), encode(NamedPolicy(FORMAT, name, text, Instant(0))))])

    for name in names:
        put(name, "Deny" if name == names[-1] else "Allow")
    assert identified_briefly(rows, CONSIDERED) is None
    verdict = decide(finish(identifying(lambda: rows, CONSIDERED)), "s3:CreateBucket", Resource(name="b"), Context())
    assert verdict.is_denied and "p299 of the policy p299" in str(verdict.trace[3].reason)
    steps = identifying(lambda: rows, CONSIDERED)
    assert len(list(islice(steps, 10))) == 10
    put(names[0], "Deny")
    with pytest.raises(Unavailable, match="changed while they were read"):
        finish(steps)
