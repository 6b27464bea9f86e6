"""Refusals of the registry have codes that clients of MinIO compare."""

import pytest

from mys3d.errors import Reason, Rejected, S3Error
from mys3d.messages import Message
from mys3d.minio import errors
from tests.messages.nonsense import nonsense


@pytest.mark.parametrize("reason", Reason)
def test_every_refusal_has_a_code_and_a_sentence(reason: Reason) -> None:
    found = errors.of_rejected(Rejected(reason, "ann"))
    assert found.message
    assert errors.status_of(found.code) in (400, 404, 409, 503)


def test_a_name_gets_a_sentence_around_it_and_a_sentence_stays() -> None:
    assert errors.of_rejected(Rejected(Reason.NO_SUCH_USER, "123456789012/ann")).message == "there is no user ann"
    record = Message("reason.no-such-user", name="ann lee").received_as("ann lee")
    assert errors.of_rejected(Rejected(Reason.NO_SUCH_USER, record)).message == "there is no user ann lee"
    assert errors.of_rejected(Rejected(Reason.TOO_LARGE, "there are too many")).message == "there are too many"


def test_an_error_of_s3_keeps_its_code_and_has_its_sentence() -> None:
    found = errors.of_s3(S3Error("SlowDown"))
    assert (found.code, found.message, errors.status_of("SlowDown")) == (
        "SlowDown",
        "Please reduce your request rate.",
        503,
    )
    assert errors.status_of("unknown") == 500


def test_what_is_still_in_use_gets_its_code_by_the_record() -> None:
    with nonsense():
        records = [Message("registry.group-has-members", name="a"), Message("registry.policy-in-use", name="a")]
        codes = [errors.of_rejected(Rejected(Reason.STILL_NEEDED, record)).code for record in records]
    assert codes == ["XMinioAdminGroupNotEmpty", "XMinioIAMPolicyInUse"]
