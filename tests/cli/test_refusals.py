"""Refusals are shown as sentences."""

import pytest

from mys3d.cli.failure import WITHOUT_MAJORITY, Exit, without_ids
from mys3d.cli.refusals import OUTCOMES, refused, unavailable
from mys3d.errors import OutcomeUnknown, Reason, message_of
from mys3d.messages.adapter import recognize, recognize_refusal, split_refusal
from mys3d.messages.catalogue import all_entries
from tests.messages.nonsense import nonsense


def test_every_reason_has_a_sentence_without_its_internal_name() -> None:
    for reason in Reason:
        for detail in ("", "photos"):
            sentence = refused(reason, recognize_refusal(reason, detail)).message
            assert " " in sentence and not {"-", "{", "("} & set(sentence), reason


@pytest.mark.parametrize(
    ("reason", "detail", "sentence"),
    [
        (Reason.USER_OWNS_BUCKETS, "ann", "the user ann still owns buckets"),
        (Reason.NO_SUCH_GROUP, "night shift", "there is no group night shift"),
        (Reason.NO_SUCH_BUCKET, "", "there is no such bucket"),
        (Reason.NO_SUCH_KEY, "my {file}.txt", "there is no object my {file}.txt"),
        (Reason.TOO_LARGE, "a user has at most 9 access keys", "a user has at most 9 access keys"),
        (Reason.TOO_MANY, "51 tags", "there would be too many: 51 tags"),
        (Reason.GC_EPOCH_OLD, "epoch 7", "the write took too long: try again"),
        ("not-invented-yet", "photos", "the cluster refused this (not invented yet photos)"),
    ],
)
def test_a_detail_is_a_name_or_a_sentence_or_left_out(reason: str, detail: str, sentence: str) -> None:
    assert refused(reason, recognize_refusal(reason, detail)).message == sentence


def test_ids_of_nodes_and_operations_are_left_out() -> None:
    assert str(without_ids(recognize(f"node {'c' * 32}: no leader"))) == "no leader"
    assert str(without_ids(message_of(OutcomeUnknown(b"1234")))) == "it is not known whether the change was made"


def test_the_table_lists_only_reasons_and_ids_that_exist() -> None:
    assert OUTCOMES.keys() - all_entries().keys() - set(Reason) == set()


def test_exit_codes_and_hints_do_not_depend_on_the_english() -> None:
    codes = {
        "too-many: photos has 256 snapshots: delete one first": Exit.REFUSED,
        "name-taken: photos already has a snapshot named a": Exit.REFUSED,
        "name-taken: there is a target snapshots of kind s3 already": Exit.FAILED,
        "not-in-trash: a is no longer in the trash": Exit.NOT_FOUND,
        "no-such-restore: photos": Exit.NOT_FOUND,
        "no-such-restore": Exit.FAILED,
    }
    with nonsense():
        assert {text: refused(*split_refusal(text)).code for text in codes} == codes
        assert refused(*split_refusal("no-such-user: ann")).hint == "mys3d user list"
        cause = recognize(f"node {'c' * 32}: no majority of the voters confirmed a leader")
        assert unavailable("n1", cause).hint == WITHOUT_MAJORITY


def test_a_failure_keeps_its_record_and_prints_its_hint_apart() -> None:
    failure = refused(*split_refusal("too-many: photos has 256 snapshots: delete one first"))
    assert (failure.message, failure.hint) == ("photos has 256 snapshots", "delete one first")
    assert (failure.reason, message_of(failure).values) == (Reason.TOO_MANY, {"bucket": "photos", "count": 256})
