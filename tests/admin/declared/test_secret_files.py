"""A new secret replaces no other without keeping it."""

from pathlib import Path

import pytest

from mys3d.admin.declared.secret_files import write_secret


@pytest.mark.parametrize("former", ["", "\n", "new"])
def test_a_placeholder_or_the_same_secret_is_not_kept(tmp_path: Path, former: str) -> None:
    (tmp_path / "k").write_text(former)
    assert write_secret(tmp_path / "k", "new") is None
    assert [(each.name, each.read_text()) for each in tmp_path.iterdir()] == [("k", "new\n")]


def test_a_file_of_another_account_is_kept_unread(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(path: Path) -> bytes:
        raise PermissionError(path)

    (tmp_path / "k").write_text("old")
    monkeypatch.setattr(Path, "read_bytes", refuse)
    assert write_secret(tmp_path / "k", "new") == tmp_path / "k.old-1"
    assert [(tmp_path / name).read_text() for name in ("k", "k.old-1")] == ["new\n", "old"]
