"""Comparing a bucket with its target, step by step."""

import re
from html import unescape
from typing import Any

import pytest

import tests.console.outside
from tests.console.outside import REMOTE, Outside
from tests.console.transfer.test_replication import BOTH, copy_until

outside = tests.console.outside.outside


async def verify(root: Any, **form: str) -> str:
    """What all steps say."""
    said = ""
    while True:
        answer = await root.post("verify-replication", **form)
        said += answer.text
        if 'hx-trigger="load"' not in answer.html:
            return said
        form = {name: unescape(value) for name, value in re.findall(r'name="(\w+)" value="([^"]*)"', answer.html)}


@pytest.mark.slow
async def test_differences_are_found_and_repaired_after_a_question(root: Any, visitor: Any, outside: Outside) -> None:
    b = await outside.sites.open("b")
    await root.post("add-replication", **REMOTE, confirmed="yes")
    for key in ("kept", "lost"):
        await visitor.s3("PUT", "pictures", key, body=b"12345")
    await copy_until(root, visitor, copied_count=2, pending_count=0)
    assert "No differences found. 2 versions were compared. Data read: 10 bytes." in await verify(
        root, **BOTH, data="on"
    )
    await b("DELETE", f"/lost?versionId={(await b('HEAD', '/lost')).headers['x-amz-version-id']}")
    said = await verify(root, **BOTH)
    assert "lost Missing at the target" in said and "1 difference found." in said
    assert (await root.post("verify-replication", **BOTH, repair="on")).is_question
    assert "being sent again: 1." in await verify(root, **BOTH, repair="on", confirmed="yes")
    b.is_down = True
    assert "interrupted. The connection was refused." in await verify(root, **BOTH)
