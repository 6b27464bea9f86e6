"""The doctor's list of policies that read audiences as release 0.2 did."""

import json

import pytest

from mys3d import limits
from mys3d.admin.access.audience_warnings import audience_warnings
from mys3d.messages.wire import to_plain
from mys3d.model.access import NamedPolicy, Rights
from mys3d.registry import keys
from mys3d.registry.codec import FORMAT, encode
from mys3d.registry.memory import MemoryRows
from mys3d.registry.rights import of_role


def rows_with(*, is_new: bool) -> MemoryRows:
    rows, provider = MemoryRows(), "arn:aws:iam::000000000000:oidc-provider/id.example"
    for name, principal in (("123456789012/ci", {"Federated": provider}), ("deploy", {"AWS": "123456789012"})):
        trust = json.dumps({"Statement": {"Effect": "Allow", "Action": "sts:*", "Principal": principal}})
        role = Rights(FORMAT, 1, trust=trust, name=name, trust_maps_audience=is_new)
        rows.commit([(keys.rights(of_role(name)), encode(role))])
    for claim in ("aud", "sub"):
        condition = {"StringEquals": {f"id.example:{claim}": "x"}}
        text = json.dumps({"Statement": {"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": condition}})
        rows.commit([(keys.policy(claim), encode(NamedPolicy(FORMAT, claim, text, 0, is_strict=is_new)))])
    return rows


def test_old_policies_are_named_if_a_change_would_give_them_another_meaning(monkeypatch: pytest.MonkeyPatch):
    assert audience_warnings(rows_with(is_new=True)) == []
    assert [each.partition(" treats")[0] for each in to_plain(audience_warnings(rows_with(is_new=False)))] == [
        "the trust policy of the role ci in the account 123456789012",
        "the policy aud",
    ]
    monkeypatch.setattr(limits, "audience_warnings_max", 1)
    assert to_plain(audience_warnings(rows_with(is_new=False)))[-1].startswith("more policies")
