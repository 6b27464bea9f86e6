"""Lines of the audit log in words."""

from typing import Any

from msgspec import convert

from mys3d.admin.calls import CALLS
from mys3d.console.access.audit_sentences import TEXTS, sentence_of
from mys3d.console.frame import words
from mys3d.console.frame.visit import Visit
from mys3d.console.frame.visitor import Visitor
from mys3d.model.audit import Line

KEYS = [{"key": name} for name in "abcd"]
CASES: list[tuple[str, dict[str, Any], str]] = [
    ("PutObject", {"bucket": "b", "key": "{x}"}, "Upload b/{x}"),
    ("DeleteObjects", {"bucket": "b", "keys": KEYS[:1]}, "Delete b/a"),
    ("DeleteObjects", {"bucket": "b", "keys": KEYS, "keys_count": 1204}, "Delete 1,204 objects in b: a, b, c, …"),
    ("DeleteObjects", {"bucket": "b"}, "Delete objects in b"),
    ("PutBucketWebsite", {"bucket": "b"}, "Change a setting of b (PutBucketWebsite)"),
    ("settings", {"fields": {"audit_reads": True}}, "Change cluster settings: audit_reads = True"),
    ("rights", {"fields": {"user": "ann", "attach": ["no-own-buckets"]}}, "Forbid ann to create buckets"),
    (
        "rights",
        {"fields": {"user": "ann", "detach": ["read-only@b"], "join": ["team"]}},
        "Remove the permission Read only in b from ann; Add ann to the group team",
    ),
    ("rights", {"fields": {"user": "ann", "attach": ["user-is-disabled"]}}, "Disable the user ann"),
    ("key-change", {"fields": {"access_key": "K", "state": "disabled"}}, "Disable the access key K"),
    ("CreateAccessKey", {"user": "ann"}, "Create an access key for ann"),
    ("depart", {"fields": {"act": "pause", "node": "n2"}}, "Start maintenance of the node n2"),
    ("AttachRolePolicy", {"fields": {"RoleName": "staff"}}, "AttachRolePolicy: staff"),
    ("target-skip", {"fields": {"name": "hook"}}, "Discard the oldest events that wait for a target"),
]


async def test_a_line_says_what_was_tried_on_what(visitor: Visitor) -> None:
    visit = Visit(visitor.parts, visitor, {}, lambda _: [], "", "http", "", "en", "", "", is_part=False)
    for operation, line, expected in CASES:
        assert sentence_of(visit, convert({"operation": operation, **line}, Line)).striptags().startswith(expected)
    for name in (*CALLS, "DeleteObjects", "PutObject", "<b>"):
        line = {
            "operation": name,
            "bucket": "<b>",
            "fields": {"name": "<b>", "attach": "<b>"},
            "keys": [{"key": "<b>"}],
        }
        assert "<b>" not in sentence_of(visit, convert(line, Line))
    assert TEXTS - words.french().keys() == set()
