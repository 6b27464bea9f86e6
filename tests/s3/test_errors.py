"""The error catalogue."""

import pytest
import xmltodict

from mys3d import limits
from mys3d.errors import Reason, S3Error
from mys3d.s3 import errors

# S3 API Reference, "Error responses", by status. All codes of the catalogue are listed here.
BY_STATUS = {
    400: """
        AccessControlListNotSupported AuthorizationHeaderMalformed AuthorizationQueryParametersError BadDigest
        BadRequest EntityTooLarge EntityTooSmall ExpiredToken IllegalLocationConstraintException
        IllegalVersioningConfigurationException IncompleteBody InvalidArgument InvalidBucketAclWithObjectOwnership
        InvalidBucketName InvalidDigest InvalidEncryptionAlgorithmError InvalidLocationConstraint InvalidPart
        InvalidPartOrder InvalidPolicyDocument InvalidRedirectLocation InvalidRequest InvalidRetentionPeriod
        InvalidStorageClass InvalidTag InvalidToken InvalidURI InvalidWriteOffset KeyTooLongError MalformedACLError
        MalformedPOSTRequest MalformedPolicy MalformedTrailerError MalformedXML MaxMessageLengthExceeded
        MaxPostPreDataLengthExceededError MetadataTooLarge MissingRequestBodyError MissingSecurityHeader
        RequestTimeout TooManyConfigurations UnexpectedContent UnresolvableGrantByEmailAddress XAmzContentSHA256Mismatch
        IdMismatch InvalidBucketNamespace InvalidBucketOwnerAWSAccountID InvalidTargetBucketForLogging TooManyParts
        InvalidS3DestinationBucket KMS.NotFoundException
    """,
    403: """
        AccessDenied AccessForbidden InvalidAccessKeyId InvalidChunkSizeError InvalidObjectState QuotaExceeded
        RequestTimeTooSkewed SignatureDoesNotMatch
    """,
    404: """
        MetadataConfigurationNotFound NoSuchBucket NoSuchBucketPolicy NoSuchCORSConfiguration NoSuchConfiguration
        NoSuchKey NoSuchLifecycleConfiguration NoSuchResource
        NoSuchObjectLockConfiguration NoSuchPublicAccessBlockConfiguration NoSuchTagSet NoSuchUpload
        NoSuchVersion NoSuchWebsiteConfiguration ObjectLockConfigurationNotFoundError
        OwnershipControlsNotFoundError ReplicationConfigurationNotFoundError
        ServerSideEncryptionConfigurationNotFoundError
    """,
    405: "MethodNotAllowed",
    409: """
        BucketAlreadyExists BucketAlreadyOwnedByYou BucketNotEmpty
        ReplicaExists ReplicaSuperseded ConditionalRequestConflict
        InvalidBucketState OperationAborted
    """,
    411: "MissingContentLength",
    412: "PreconditionFailed",
    416: "InvalidPartNumber InvalidRange",
    500: "InternalError",
    501: "NotImplemented",
    503: "ServiceUnavailable SlowDown ReplicaEarly",
}
STATUSES = {code: status for status, codes in BY_STATUS.items() for code in codes.split()}


@pytest.mark.parametrize("code", sorted(errors.CATALOGUE))
def test_a_code_has_the_status_that_s3_gives_it(code: str) -> None:
    assert errors.CATALOGUE[code].status == STATUSES[code]


@pytest.mark.parametrize("reason", list(Reason))
def test_every_refusal_by_the_registry_has_a_code(reason: Reason) -> None:
    assert errors.code_of(reason) in errors.CATALOGUE


@pytest.mark.parametrize("code", sorted(errors.CATALOGUE))
def test_every_code_has_a_message(code: str) -> None:
    assert errors.CATALOGUE[code].message


def test_an_error_is_rendered_as_s3_does() -> None:
    document = errors.render(S3Error("NoSuchKey", Key="a<b"), "/bucket/a%3Cb", "0123456789ABCDEF", "node")
    assert document.startswith(b'<?xml version="1.0" encoding="UTF-8"?>')
    assert xmltodict.parse(document) == {
        "Error": {
            "Code": "NoSuchKey",
            "Message": "The specified key does not exist.",
            "Key": "a<b",
            "Resource": "/bucket/a%3Cb",
            "RequestId": "0123456789ABCDEF",
            "HostId": "node",
        }
    }


def test_a_message_of_its_own_replaces_the_default() -> None:
    assert b"<Message>because</Message>" in errors.render(S3Error("InvalidRequest", "because"), "/", "1", "h")


def test_a_field_that_xml_cannot_hold_is_left_out() -> None:
    document = errors.render(S3Error("NoSuchKey", Key="a\x01b"), "/bucket/a%01b", "1", "h")
    assert "Key" not in xmltodict.parse(document)["Error"]


def test_a_message_that_xml_cannot_hold_is_replaced_by_the_default() -> None:
    found = xmltodict.parse(errors.render(S3Error("InvalidBucketName", "not \x01"), "/", "1", "h"))["Error"]
    assert found["Message"] == "The specified bucket is not valid."


def test_a_field_that_is_too_long_is_left_out() -> None:
    longest = "x" * limits.error_field_chars_max
    document = errors.render(S3Error("InvalidArgument", longest + "x", A=longest, B=longest + "x"), "/", "1", "h")
    found = xmltodict.parse(document)["Error"]
    assert (found["A"], "B" in found, found["Message"]) == (longest, False, "Invalid Argument")


def test_the_signed_text_is_shown_byte_by_byte() -> None:
    assert errors.signed("StringToSign", "GET\né".encode()) == {
        "StringToSign": "GET\né",
        "StringToSignBytes": "47 45 54 0a c3 a9",
    }


@pytest.mark.parametrize(
    "data",
    [
        b"GET\nx-amz-security-token:abc",
        b"X-Amz-Security-Token=abc",
        b"x-amz-server-side-encryption-customer-key:abc",
        b"x" * (limits.signed_text_bytes_max + 1),
    ],
)
def test_neither_secrets_nor_very_long_texts_are_shown(data: bytes) -> None:
    assert errors.signed("CanonicalRequest", data) == {}


def test_the_longest_text_that_is_shown_fits_a_field() -> None:
    fields = errors.signed("CanonicalRequest", b"x" * limits.signed_text_bytes_max)
    assert max(map(len, fields.values())) <= limits.error_field_chars_max


def test_a_code_has_its_status() -> None:
    assert errors.status_of(S3Error("NoSuchBucket")) == 404
    assert errors.status_of(S3Error("InvalidRange")) == 416


INTERNAL = """
DISKS_UNFIT NOT_IN_TRASH NO_SUCH_SCHEDULE DESTINATION_UNFIT
ALREADY_INITIALISED INVALID_COMMAND MEMBER_VOTES NO_SUCH_ACCESS_KEY NO_SUCH_GROUP NO_SUCH_MEMBER NO_SUCH_POLICY
NO_TRANSITION RIGHTS_CHANGED SOFTWARE_TOO_OLD STILL_NEEDED TOKEN_INVALID TRANSITION_RUNNING USER_EXISTS
NO_SUCH_IMPORT NO_SUCH_RESTORE NO_SUCH_TARGET USER_OWNS_BUCKETS
"""


def test_a_new_reason_is_looked_at_here() -> None:
    """No S3 operation proposes what these refuse; any other reason needs a code that helps the client."""
    found = {reason.name for reason in Reason if errors.code_of(reason) == "InternalError"}
    assert found == set(INTERNAL.split())
