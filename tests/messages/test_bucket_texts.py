"""The messages about buckets, restores, targets and replication."""

from string import Formatter
from typing import Any

import pytest

from mys3d.errors import message_of
from mys3d.messages import Message, verbatim
from mys3d.messages.adapter import recognize, recognize_with_advice
from mys3d.messages.catalogue import entries_about
from mys3d.model.capabilities import Capabilities, Feature
from mys3d.model.names import parse_bucket_name
from mys3d.remote.errors import Refused, bounded

STORED = ("connection", "remote", "replication")  # as the failure of a target or of a copy
SUBJECTS = (*STORED, "buckets", "replica_differences", "restores", "snapshots", "targets", "trash")
ONLY_PUNCTUATION = ("connection.failed", "remote.invalid-url")
NESTED = {"lack": Capabilities(0, 0).lack_of(Feature.NESTED_KEYS), "cause": message_of(Refused(403, "Denied", "No."))}


def example(message_id: str, wording: str) -> Message:
    values: dict[str, Any] = {}
    for _, name, spec, _ in Formatter().parse(wording):
        if name is not None:
            values[name] = {"d": 7, "message": NESTED.get(name, verbatim("x"))}.get(spec or "", "x")
    return Message(message_id, **values)


def test_each_has_a_translation() -> None:
    assert [name for subject in SUBJECTS for name, entry in entries_about(subject).items() if not entry.fr] == []


@pytest.mark.parametrize("subject", STORED)
def test_a_failure_is_read_from_its_row_with_its_cause(subject: str) -> None:
    entries = entries_about(subject).items()
    examples = [example(name, entry.line) for name, entry in entries if name not in ONLY_PUNCTUATION]
    assert [(each, recognize(str(each))) for each in examples if recognize(str(each)) != each] == []


def test_a_failed_connection_is_read_from_its_row_as_its_cause() -> None:
    failed = Message("connection.failed", server=verbatim("hook:80"), cause=Message("connection.closed-early"))
    assert recognize(str(failed)).is_a("connection.closed-early")


def test_a_long_quotation_is_shortened_and_keeps_its_id() -> None:
    message = bounded(Message("connection.broker-refused", cause="\x1b" + "x" * 9999))
    assert message.is_a("connection.broker-refused")
    assert len(message.render()) == 300 and message.render().isprintable()


def test_a_refusal_in_two_fields_keeps_its_record() -> None:
    wrong, advice = recognize_with_advice("photos has 9 snapshots: delete one first")
    assert wrong.is_a("registry.too-many-snapshots")
    assert (str(wrong), str(advice)) == ("photos has 9 snapshots", "delete one first")
    assert not advice.is_empty and recognize_with_advice("photos")[1].is_empty


@pytest.mark.parametrize("name", ["a", "ABC", "a..b", "a.-b", "10.0.0.1", "sthree-a", "a-s3alias"])
def test_an_invalid_bucket_name_is_refused_with_a_record(name: str) -> None:
    with pytest.raises(ValueError, match=r"bucket name|reserved") as refused:
        parse_bucket_name(name)
    assert message_of(refused.value).id in entries_about("buckets")
