"""Stored lines of the audit log, read back."""

import pytest

from mys3d.audit.lines import lines_of
from mys3d.messages import Message, verbatim
from mys3d.messages.wire import to_plain
from mys3d.model.audit import Decision, Reasons, Ruling, decode_line
from mys3d.model.names import Instant
from mys3d.policy.reasons import explain
from tests.audit.test_lines import refusal


def test_the_reasons_of_a_line_come_back_as_records_with_their_remedies() -> None:
    line = decode_line(lines_of(Instant(0), refusal(), {})[0])
    read, explained = line.why.with_records(line.records), explain(refusal().refusal, {})
    assert read == explained
    assert [each.remedies for each in read.commands] == [each.remedies for each in explained.commands] != []


@pytest.mark.parametrize("record", [None, 7, {"id": "newer.reason"}, {"id": "reasons.not-owner"}])
def test_a_sentence_without_a_usable_record_stays_and_has_no_remedy(record: object) -> None:
    line = decode_line(lines_of(Instant(0), refusal(), {})[0])
    read = line.why.with_records([record] * 20)
    assert to_plain(read) == to_plain(line.why)
    assert [each.remedies for each in read.commands] == [(), ()]


def test_a_sid_does_not_pass_for_a_message() -> None:
    sid = verbatim(str(Message("reasons.no-bucket-policy", bucket="photos")))
    of_bucket, own = Ruling(Decision.DENIES, sid), Ruling(Decision.DENIES, verbatim("x cannot be used: y"))
    stored = Reasons(False, "s3:GetObject", "*", (), (of_bucket,) * 10, own_statements=(own,) * 10)
    assert stored.with_records(()) == stored
