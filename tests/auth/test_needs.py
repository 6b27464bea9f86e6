"""What an object carries along needs its permissions, shown by a rename."""

import pytest

from tests.operations import conftest, test_authoring
from tests.operations.test_authoring import only
from tests.operations.test_locking import HELD, RETAINED, rules
from tests.sites import LOCKING

client, bucket, eve = conftest.client, conftest.bucket, test_authoring.eve
on_time, pytestmark = conftest.on_time, pytest.mark.usefixtures("on_time")


@pytest.mark.parametrize(
    ("headers", "action", "place"),
    [
        ({"x-amz-tagging": "a=b"}, "s3:GetObjectTagging", "vault/k"),
        ({"x-amz-tagging": "a=b"}, "s3:PutObjectTagging", "vault/new"),
        ({"x-amz-acl": "public-read"}, "s3:PutObjectAcl", "vault/new"),
        (RETAINED, "s3:PutObjectRetention", "vault/new"),
        (HELD, "s3:PutObjectLegalHold", "vault/new"),
    ],
)
async def test_a_rename_needs_the_permissions_for_what_it_carries(eve, bucket, headers, action, place) -> None:
    await bucket("PUT", "/vault", b"", LOCKING)
    await bucket("PUT", "/vault?object-lock", rules("<Mode>GOVERNANCE</Mode><Days>1</Days>"))
    await only(eve, "s3:*", action, place)
    for given, code in ((headers, 403), ({}, 200)):
        await bucket("PUT", "/vault/k", b"x", given)
        assert (await eve("PUT", "/vault/new?renameObject", headers={"x-amz-rename-source": "k"})).status == code


async def test_a_rename_says_why_it_would_make_a_retention_irreversible(bucket) -> None:
    await bucket("PUT", "/vault", b"", LOCKING)
    await bucket("PUT", "/vault?object-lock", rules("<Mode>COMPLIANCE</Mode><Days>1</Days>"))
    await bucket("PUT", "/vault/k", b"x", RETAINED)
    assert "copy it" in (await bucket("PUT", "/vault/new?renameObject", headers={"x-amz-rename-source": "k"})).message
