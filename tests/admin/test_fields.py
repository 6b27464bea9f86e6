"""What is wrong with a field is said in words."""

from typing import Any

import msgspec
import pytest

from mys3d.admin.calls import CALLS
from mys3d.admin.fields import refusal


@pytest.mark.parametrize(
    ("name", "fields", "why"),
    [
        ("user-create", {"name": ""}, "name: expected 1 to 64 characters"),
        ("user-create", {"name": "x" * 65}, "name: expected 1 to 64 characters"),
        ("user-create", {"name": "ann", "email": "a@" + "b" * 300}, "email: expected 0 to 254 characters"),
        ("user-create", {}, "Object missing required field `name`"),
        ("key-rotate", {"access_keys": ["K"] * 201}, "access_keys: expected a list of text, at most 200"),
        ("key-rotate", {"keep_seconds": -1}, "keep_seconds: expected a whole number from 0"),
        ("scrub", {"action": "stop"}, "action: expected status or start or pause or resume"),
        ("depart", {"act": "drain", "dry_run": 1}, "dry_run: expected true or false"),
        ("backup-blobs", {"blobs": 1}, "blobs: expected a list of [text, a whole number]"),
    ],
)
def test_a_field_out_of_its_bounds_is_named_with_what_was_expected(name: str, fields: dict[str, Any], why: str) -> None:
    record = CALLS[name].record
    with pytest.raises(msgspec.ValidationError) as error:
        msgspec.convert(fields, record)
    assert str(refusal(record, error.value)) == why
    assert refusal(record, error.value).field == why.rpartition(": expected")[0]
