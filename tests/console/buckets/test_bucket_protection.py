"""Versioning, object lock and default encryption of a bucket."""

from typing import Any

import pytest

from mys3d.admin.calls import AddEncryptionKey
from mys3d.console.buckets.bucket_documents import write
from mys3d.console.buckets.documents import ENCRYPTION
from tests.console.buckets.test_bucket_documents import save, text_of

TAB = "bucket-protection?name=pictures"


async def test_object_lock_asks_first_and_turns_versioning_on(root: Any, visitor: Any) -> None:
    form = {"name": "pictures", "mode": "GOVERNANCE", "period": "30"}
    answer = await root.post("set-object-lock", **form)
    assert (answer.is_question, "Versioning is turned on too" in answer.text) == (True, True)
    assert "Versioning Off" in (await root.get(TAB)).text
    await root.post("set-object-lock", **form, confirmed="yes")
    text = (await root.get(TAB)).text
    assert ("Versioning On" in text, "Governance, 30 days" in text) == (True, True)
    form |= {"mode": "COMPLIANCE"}
    assert (await root.post("set-object-lock", **form, confirmed="yes")).is_question
    assert (await root.post("set-object-lock", **form, confirmed="pictures")).to == TAB
    assert "stays on" in (await root.post("set-versioning", name="pictures", status="Suspended")).text


async def test_suspending_versioning_asks_first(root: Any, visitor: Any) -> None:
    assert (await root.post("set-versioning", name="pictures", status="Enabled")).to == TAB
    await visitor.s3("PUT", "pictures", "a")
    assert "1 existing version is kept" in (await root.post("set-versioning", name="pictures", status="Suspended")).text
    await root.post("set-versioning", name="pictures", status="Suspended", confirmed="yes")
    assert "Versioning Suspended" in (await root.get(TAB)).text


@pytest.mark.slow
async def test_encryption_offers_the_keys_and_keeps_the_bucket_key(root: Any, visitor: Any) -> None:
    await visitor.ask(AddEncryptionKey("team"))
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms"}, "BucketKeyEnabled": "true"}
    await write(visitor, "pictures", ENCRYPTION, {"Rule": rule})
    assert '<option value="team">' in (await root.get(TAB)).html
    await save(root, visitor, "set-bucket-encryption", ENCRYPTION, method="aws:kms", key="team", blocks_customer_keys=1)
    assert "SSE-KMS Encryption key team SSE-C Blocked" in (await root.get(TAB)).text
    assert "<BucketKeyEnabled>true" in await text_of(visitor, ENCRYPTION)
    await save(root, visitor, "set-bucket-encryption", ENCRYPTION, method="")
    assert await text_of(visitor, ENCRYPTION) == ""


@pytest.mark.slow
async def test_suspending_says_that_versions_from_before_versioning_can_be_lost(root: Any, visitor: Any) -> None:
    await visitor.s3("PUT", "pictures", "a")
    await root.post("set-versioning", name="pictures", status="Enabled")
    asked = await root.post("set-versioning", name="pictures", status="Suspended")
    assert "written while versioning was off" in asked.text
