"""Refusals are shown as sentences."""

import pytest

from mys3d.cli.refusals import refusal_words, unavailable_words
from mys3d.errors import OutcomeUnknown, Reason


def test_every_reason_has_a_sentence_without_its_internal_name() -> None:
    for reason in Reason:
        for detail in ("", "photos"):
            sentence, _ = refusal_words(reason, detail)
            assert " " in sentence and not {"-", "{", "("} & set(sentence), reason


@pytest.mark.parametrize(
    ("reason", "detail", "sentence"),
    [
        (Reason.USER_OWNS_BUCKETS, "ann", "the user ann still owns buckets"),
        (Reason.NO_SUCH_BUCKET, "", "there is no such bucket"),
        (Reason.NO_SUCH_KEY, "my {file}.txt", "there is no object my {file}.txt"),
        (Reason.TOO_LARGE, "a user has at most 9 access keys", "a user has at most 9 access keys"),
        (Reason.TOO_MANY, "51 tags", "there would be too many: 51 tags"),
        (Reason.GC_EPOCH_OLD, "epoch 7", "the write took too long: try again"),
        ("not-invented-yet", "photos", "the cluster refused this (not invented yet photos)"),
    ],
)
def test_a_detail_is_a_name_or_a_sentence_or_left_out(reason: str, detail: str, sentence: str) -> None:
    assert refusal_words(reason, detail)[0] == sentence


def test_ids_of_nodes_and_operations_are_left_out() -> None:
    assert unavailable_words(f"node {'c' * 32}: no leader") == "no leader"
    assert unavailable_words(str(OutcomeUnknown(b"1234"))) == "it is not known whether the change was made"
