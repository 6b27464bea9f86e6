"""The catalogue of IAM's errors."""

from mys3d.errors import Reason, Rejected, S3Error
from mys3d.iam.errors import CATALOGUE, of_rejected, of_s3
from mys3d.messages import Message


def test_every_refusal_has_a_status() -> None:
    assert all(of_rejected(Rejected(reason)).code in CATALOGUE for reason in Reason)


def test_an_error_of_a_signature_has_the_name_that_iam_gives_it() -> None:
    assert of_s3(S3Error("InvalidAccessKeyId")).code == "InvalidClientTokenId"
    assert of_s3(S3Error("SignatureDoesNotMatch", "no", StringToSign="x")).fields == {}
    assert of_s3(S3Error("MaxMessageLengthExceeded")).code == "ValidationError"


def test_a_name_is_told_as_its_owner_wrote_it() -> None:
    refusal = of_rejected(Rejected(Reason.USER_EXISTS, "123456789012/carol"))
    assert (refusal.code, refusal.message) == ("EntityAlreadyExists", "User with name carol already exists.")
    refusal = of_rejected(Rejected(Reason.STILL_NEEDED, "the group 123456789012/team has members"))
    assert (refusal.code, refusal.message) == ("DeleteConflict", "the group team has members")


def test_an_error_keeps_its_record_for_the_console() -> None:
    record = Message("sts.role-refused", action="sts:AssumeRole", role="reader")
    assert of_s3(S3Error("AccessDenied", record)).record == record
