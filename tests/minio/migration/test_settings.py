"""Each document of a source becomes a value, or is named."""

import pytest

from mys3d.minio.migration.settings import SETTINGS, wanted_of
from mys3d.model.buckets import Versioning
from mys3d.model.imports import BucketSetup
from mys3d.model.locks import LockRules
from tests.minio.migration.world import PUBLIC, photos

BLOCK = b"<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets>"
BLOCK += b"</PublicAccessBlockConfiguration>"
PAID = b"<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>"


def acl(grantee: str) -> bytes:
    typed = '<Grantee xmlns:xsi="http://www.w3.org/2001/XMLSchema-instance" xsi:type="CanonicalUser">'
    grant = f"<Grant>{typed}<ID>{grantee}</ID></Grantee><Permission>READ</Permission></Grant>"
    inside = f"<Owner><ID>me</ID></Owner><AccessControlList>{grant}</AccessControlList>"
    return f"<AccessControlPolicy>{inside}</AccessControlPolicy>".encode()


@pytest.mark.parametrize("name", [*SETTINGS, "inventory"])
def test_a_malformed_document_is_named(name: str) -> None:
    wanted = wanted_of(BucketSetup("photos", None, True, {name: b"<Odd/>"}))
    assert wanted.values.get(name) is None
    assert [kind for kind, _ in wanted.omitted] == [name]


def test_minios_exclusions_from_versioning_are_named() -> None:
    inside = b"<Status>Enabled</Status><ExcludedPrefixes><Prefix>tmp/</Prefix></ExcludedPrefixes>"
    wanted = wanted_of(photos(versioning=b"<VersioningConfiguration>%s</VersioningConfiguration>" % inside))
    assert wanted.values["versioning"] is Versioning.ENABLED
    assert "every key keeps its versions" in str(wanted.omitted[0][1])


def test_a_bucket_locks_objects_also_if_its_default_retention_is_refused() -> None:
    rule = b"<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Years>9999</Years></DefaultRetention></Rule>"
    document = b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>%s</ObjectLockConfiguration>"
    wanted = wanted_of(photos(object_lock=document % rule))
    assert (wanted.values["object-lock"], len(wanted.omitted)) == (LockRules(), 1)


@pytest.mark.parametrize(
    "more", [{"publicAccessBlock": BLOCK}, {"requestPayment": PAID}, {"unreadable": ("publicAccessBlock",)}]
)
def test_a_public_policy_that_may_have_no_effect_at_the_source_is_left_out(more: dict[str, bytes]) -> None:
    assert wanted_of(photos(is_minio=False, policy=PUBLIC, **more)).values["policy"] is None


def test_grants_to_others_and_replication_are_named() -> None:
    assert wanted_of(photos(acl=acl("me"))).omitted == []
    wanted = wanted_of(photos(acl=acl("you"), replication=b"<ReplicationConfiguration><Rule></Rule>"))
    assert [kind for kind, _ in wanted.omitted] == ["acl", "replication"]
