"""Errors as sentences."""

import pytest

from mys3d.errors import Reason, Rejected, S3Error
from mys3d.s3.errors import CATALOGUE, error_of
from mys3d.web.console.messages import explain


@pytest.mark.parametrize("language", ["en", "fr"])
def test_no_sentence_has_an_error_code_or_a_complaint_about_xml(language: str) -> None:
    for code in CATALOGUE:
        sentence = explain(S3Error(code), language, "")[1]
        assert "XML" not in sentence
        assert code not in sentence
    for reason in Reason:
        sentence = explain(Rejected(reason, "{ann}"), language, "")[1]
        assert sentence.endswith(".") or "mys3d lost" in sentence
        assert "-" not in reason or reason not in sentence


def test_a_specific_message_is_kept() -> None:
    assert explain(S3Error("InvalidArgument", "Days must be above 0."), "en", "") == (400, "Days must be above 0.")
    assert explain(Rejected(Reason.NO_SUCH_USER, "{ann}"), "en", "") == (409, "There is no user {ann}.")
    assert "Object lock protects" in explain(error_of(Reason.LOCKED), "en", "")[1]
