"""The sizes of folders in the console."""

from typing import Any

from mys3d import limits
from mys3d.console.frame.visitor import Visitor
from tests.console.objects.test_searching import finished


async def test_folders_are_shown_by_size_with_what_is_left(root: Any, visitor: Visitor, monkeypatch: Any) -> None:
    for key, size in (("<a>/1", 2), ("<a>/deep/2", 3), ("b/1", 20), ("c/1", 4), ("top", 7)):
        await visitor.s3("PUT", "pictures", key, body=b"1" * size)
    monkeypatch.setattr(limits, "search_call_seconds", 0)
    page, count = await finished(root, "folder-sizes?bucket=pictures")
    assert count > 2
    assert "b/ 20 bytes 1 (20 bytes) – – <a>/ 5 bytes 2 (5 bytes) – – c/ 4 bytes" in page.text
    assert "Objects directly in this folder 7 bytes 1 (7 bytes) – – Total 36 bytes 5 (36 bytes)" in page.text
    assert "<a>/" not in page.html
    assert "pictures/ 36 bytes" in (await finished(root, "folder-sizes?bucket="))[0].text
    monkeypatch.setattr(limits, "console_rows", 1)
    page, _ = await finished(root, "folder-sizes?bucket=pictures")
    assert "b/ 20 bytes 1 (20 bytes) – – Everything else 16 bytes" in page.text
