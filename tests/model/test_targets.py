"""What a target may look like."""

from mys3d.model.names import Instant
from mys3d.model.targets import FORMS, Kind, Target, mistake


def test_each_kind_takes_its_own_schemes_and_options() -> None:
    for kind in Kind:
        options = dict.fromkeys(FORMS[kind].required, "x")
        assert [mistake("a", kind, f"{scheme}://[::1]:9", options) for scheme in FORMS[kind].schemes] == [None, None]
        assert "expected an address" in str(mistake("a", kind, "file://host", options))


def test_a_stored_key_is_not_used_for_another_bucket_of_its_store() -> None:
    target = Target(1, "copy", Kind.S3, "http://b", (("bucket", "copy"),), "", (), b"sealed", Instant(0))
    assert [target.is_at("http://b", "", {"bucket": name}) for name in ("copy", "other")] == [True, False]
