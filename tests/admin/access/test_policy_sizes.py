"""The limit on the policies of one caller, on each way to exceed it."""

import json
from types import SimpleNamespace

import pytest

from mys3d import limits
from mys3d.admin.access.policy_sizes import propose_within_limit
from mys3d.errors import Rejected
from mys3d.model.names import NodeId, UserId
from mys3d.registry import queries
from mys3d.registry.commands import CreateUser, PutPolicy, SetRights
from mys3d.registry.rights import changed, of_group, of_user
from tests.consensus.memory import MemoryCluster

ANN = UserId("a" * 64)


def text(size):
    return json.dumps({"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}).ljust(size)


async def test_policies_of_a_caller_do_not_grow_beyond_the_limit_and_may_always_shrink(monkeypatch):
    monkeypatch.setattr(limits, "caller_policy_bytes_max", 1000)
    registry = MemoryCluster().registry(NodeId("1" * 32))
    ports, ann, team = SimpleNamespace(registry=registry), of_user(ANN), of_group("team")
    await registry.propose(CreateUser(ANN, "ann", ""))
    for name in "abcd":
        await registry.propose(PutPolicy(name, text(400)))
    await registry.propose(SetRights(team, 0, ("a",)))
    await registry.propose(SetRights(of_group("other"), 0, ("c",)))
    await propose_within_limit(ports, SetRights(ann, 0, ("b",), groups=("team",)))

    def change(holder, **fields):
        return changed(holder, queries.rights(registry.view(), holder), **fields)

    for command in (
        change(ann, policies=("b", "c")),
        change(ann, inline=(("own", text(400)),)),
        change(ann, boundary="c"),
        change(ann, groups=("team", "other")),
        change(team, policies=("a", "c")),
        PutPolicy("a", text(601)),
    ):
        with pytest.raises(Rejected, match="at most 1000 bytes of policies for ann"):
            await propose_within_limit(ports, command)
    await registry.propose(change(ann, policies=("b", "c", "d")))  # as release 0.2 allowed
    await propose_within_limit(ports, change(ann, policies=("b", "c")))
    assert queries.rights(registry.view(), ann).policies == ("b", "c")
