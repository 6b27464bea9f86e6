"""What a document declares, and all that is wrong with it at once."""

import json
import random
from datetime import date
from typing import Any

import pytest

from mys3d.admin.declared.state import Bucket, Group, Key, Policy, User, read_state
from mys3d.model.access import ReadyMade
from mys3d.model.names import BucketName

KEEP = {"Statement": [{"Effect": "Deny", "Action": "s3:DeleteObject*", "Resource": "*"}]}
OPEN = {
    "Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::other/*"}]
}
WHOLE: dict[str, Any] = {
    "buckets": {"photos": {"public": "download", "versioning": True, "tags": {"b": "2", "a": "1"}}, "plain": {}},
    "policies": {"keep": KEEP},
    "groups": {"team": {"policies": ["read-only"]}},
    "users": {
        "app": {"secret": "a-secret", "policies": ["read-write@photos"]},
        "ann": {
            "groups": ["team"],
            "keys": {"K": {"new_secret_file": "k", "only": "read-only", "buckets": ["photos"]}},
        },
    },
}


def test_a_whole_document_is_read_in_the_order_in_which_it_is_added() -> None:
    state = read_state(WHOLE)
    assert state.faults == []
    assert state.things == [
        Bucket(BucketName("photos"), "read", versioning=True, tags=(("a", "1"), ("b", "2"))),
        Bucket(BucketName("plain")),
        Policy("keep", json.dumps({"Version": "2012-10-17", **KEEP})),
        Group("team", ("read-only",)),
        User("app", policies=("read-write@photos",)),
        Key("app", "app", ("users", "app"), "a-secret"),
        User("ann", groups=("team",)),
        Key(
            "K",
            "ann",
            ("users", "ann", "keys", "K"),
            new_secret_file="k",
            only=ReadyMade.READ_ONLY,
            buckets=("photos",),
        ),
    ]


@pytest.mark.parametrize(
    ("document", "path", "message"),
    [
        ({"bucket": {}}, "bucket", 'unknown name "bucket" - did you mean "buckets"?'),
        ({"buckets": []}, "buckets", "expected a table"),
        ({"buckets": {"photos": 1}}, "buckets.photos", "expected a table"),
        ({"buckets": {"A": {}}}, "buckets.A", "a bucket name has 3 to 63 characters, found 1"),
        ({"buckets": {"photos": {"public": True}}}, "buckets.photos.public", 'expected "read", "write", '),
        ({"buckets": {"photos": {"versioning": "on"}}}, "buckets.photos.versioning", "expected true or false"),
        ({"buckets": {"photos": {"tags": ["a"]}}}, "buckets.photos.tags", "expected texts by name"),
        ({"buckets": {"photos": {"tags": {"aws:x": "1"}}}}, "buckets.photos.tags", "Your TagKey cannot be prefixed"),
        ({"buckets": {"photos": {"policy": KEEP}}}, "buckets.photos.policy", "Statement[0]"),
        (
            {"buckets": {"photos": {"policy": OPEN}}},
            "buckets.photos.policy",
            "Statement[0].Resource: expected a resource",
        ),
        (
            {"buckets": {"other": {"policy": OPEN, "public": "read"}}},
            "buckets.other.policy",
            "expected public or policy",
        ),
        ({"policies": {"keep": {"Statement": date(2026, 1, 1)}}}, "policies.keep", "Object of type date"),
        ({"policies": {"read-only": KEEP}}, "policies.read-only", "read-only is a ready-made policy"),
        ({"policies": {"keep": {}}}, "policies.keep", "expected"),
        ({"groups": {"a/b": {}}}, "groups.a/b", "expected a name of 1 to 128 printable characters"),
        ({"users": {"ann": {"policies": "read-only"}}}, "users.ann.policies", 'expected a list such as ["a", "b"]'),
        ({"users": {"ann": {"email": ""}}}, "users.ann.email", "expected text"),
        ({"users": {"ann": {"email": "ann"}}}, "users.ann.email", "not an e-mail address: ann"),
        ({"users": {"ann": {"groups": ["g"] * 21}}}, "users.ann.groups", "expected at most 20, found 21"),
        ({"users": {"ann": {"secret": "short"}}}, "users.ann", "expected a secret of 8 to 128 printable characters"),
        ({"users": {"ann": {"keys": {"K": 1}}}}, "users.ann.keys.K", "expected a table"),
        ({"users": {"ann": {"keys": {"K": {"only": "all"}}}}}, "users.ann.keys.K.only", "expected one of read-only, "),
        ({"users": {"ann": {"keys": {"K": {"buckets": ["A"]}}}}}, "users.ann.keys.K.buckets", "a bucket name has"),
        (
            {"users": {"ann": {"secret_env": "A", "secret_file": "b"}}},
            "users.ann.secret_file",
            "expected one secret, found secret_env and secret_file",
        ),
        (
            {"users": {"a": {"keys": {"K": {}}}, "b": {"keys": {"K": {}}}}},
            "users.b.keys.K",
            "the access key K is declared twice",
        ),
    ],
)
def test_a_fault_has_its_place_and_what_was_expected(document: Any, path: str, message: str) -> None:
    (fault,) = read_state(document).faults
    assert ".".join(fault.path) == path
    assert str(fault.message).startswith(message)


def test_all_faults_are_found_at_once() -> None:
    faults = read_state({"buckets": {"A": {}, "photos": {"public": 1, "x": 2}}, "users": {"a/b": {}}}).faults
    assert [fault.path[-1] for fault in faults] == ["A", "public", "x", "a/b"]


def test_any_document_is_read_to_its_end() -> None:
    """A file that says something else entirely must not end a node."""
    rng = random.Random(7)
    leaves = [None, 1, 1.5, True, "", "read", [], {}, [1], ["a"], "ä" * 200]

    def spoiled(value: Any) -> Any:
        if rng.random() < 0.2:
            return rng.choice(leaves)
        if isinstance(value, dict):
            return {name: spoiled(each) for name, each in value.items()}
        return value

    for _ in range(500):
        document = spoiled(WHOLE)
        if isinstance(document, dict):
            read_state(document)
