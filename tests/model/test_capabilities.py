"""Only a proven feature counts."""

import pytest

from mys3d.model.capabilities import KEY_SHAPES, Capabilities, Feature, Support
from mys3d.model.names import Instant
from mys3d.model.targets import Kind, mistake

UNKNOWN = Capabilities(Instant(0), 0)


@pytest.mark.parametrize("feature", KEY_SHAPES)
def test_an_odd_key_may_be_sent_only_once_its_form_is_proven(feature: Feature) -> None:
    for key in (sample.format("p") for sample in KEY_SHAPES[feature].samples):
        assert "has not proven" in str(UNKNOWN.fault_of_key(key))
        assert "does not support" in str(UNKNOWN.with_result(feature, Support.NO).fault_of_key(key))
        assert UNKNOWN.with_result(feature, Support.YES).fault_of_key(key) is None


def test_ordinary_keys_need_no_proof() -> None:
    assert [key for key in ("a", "a/b.c", ".a/..b/c.", "a/...", "a b+é") if UNKNOWN.fault_of_key(key)] == []
    assert all(UNKNOWN.fault_of_key(key) for key in (".", "..", "../a", "a/.."))


def test_an_operator_can_waive_only_the_optional_features() -> None:
    def wrong(allowed: str) -> str:
        return str(
            mistake("t", Kind.S3, "http://b", {"bucket": "b", "access-key": "k", "allow-without": allowed}) or ""
        )

    assert (wrong("encryption,tags"), "encryption, tags, locks, metadata" in wrong("tags,versions")) == ("", True)
