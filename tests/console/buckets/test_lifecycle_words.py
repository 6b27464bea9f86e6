"""What the question before a lifecycle rule says."""

import json
from typing import Any

import pytest

from mys3d import limits
from mys3d.console.buckets.bucket_documents import write
from mys3d.console.buckets.documents import LIFECYCLE, VERSIONING
from tests.console.buckets.test_bucket_documents import save, text_of


async def test_the_question_counts_what_is_due_now(root: Any, visitor: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    async def asked(**actions: Any) -> str:
        rule = {"Status": "Enabled", "Filter": {"Prefix": "tmp/"}, **actions}
        answer = await save(root, visitor, "set-lifecycle", LIFECYCLE, text=json.dumps(rule))
        assert answer.is_question, answer.text
        return str(answer.text)

    for key in ("tmp/a", "tmp/b", "keep"):
        await visitor.s3("PUT", "pictures", key, body=b"12345")
    past = {"Date": "2001-01-01"}
    text = await asked(Expiration=past)
    assert "This deletes 2 objects, 10 bytes now." in text
    assert ("For as long as the rule" in text, "permanent" in text) == (True, True)
    assert "deleted now. To be deleted later, when old enough: 2 objects." in await asked(Expiration={"Days": 1})
    await write(visitor, "pictures", VERSIONING, {"Status": "Enabled"})
    for _ in range(2):
        await visitor.s3("PUT", "pictures", "tmp/a", body=b"1")
    assert "deletes 1 old version, 5 bytes" in await asked(NoncurrentVersionExpiration={"NewerNoncurrentVersions": 1})
    monkeypatch.setattr(limits, "lifecycle_preview_rows", 1)
    assert "This deletes at least 1 object" in await asked(Expiration=past)
    assert "too large to check completely" in await asked(Expiration={"Days": 1})
    assert await text_of(visitor, LIFECYCLE) == ""
