"""The doctor's warning about policies that grant access by tags."""

import json

import pytest

from mys3d.admin.access.tag_warnings import tag_warnings
from mys3d.messages.wire import to_plain
from mys3d.model.access import NamedPolicy
from mys3d.registry import keys
from mys3d.registry.codec import FORMAT, encode
from mys3d.registry.memory import MemoryRows


@pytest.mark.parametrize("is_strict", [False, True])
def test_access_by_tags_is_warned_of_while_uploaders_may_set_tags(is_strict):
    by_tag = {"Action": "s3:GetObject", "Condition": {"StringEquals": {"s3:ExistingObjectTag/reviewed": "yes"}}}
    rows = MemoryRows()
    for name, fields in (("read", by_tag), ("upload", {"Action": "s3:PutObject"})):
        text = json.dumps({"Statement": {"Effect": "Allow", "Resource": "*", **fields}})
        rows.commit([(keys.policy(name), encode(NamedPolicy(FORMAT, name, text, 0, is_strict=is_strict)))])
    expected = "the policy read grants access by the tags of objects, and the policy upload lets uploaders set tags"
    assert [each[: len(expected)] for each in to_plain(tag_warnings(rows))] == ([] if is_strict else [expected])
