"""Commands that come from the table of the admin API."""

import json
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli import admin_client
from mys3d.cli.calling import lines_of


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """What a node was sent; it answers with the same."""
    found: list[Any] = []

    def answer(_data: Path, method: str, path: str, fields: Any, *_: object) -> Any:
        found.append((method, path, fields))
        return fields or {"health": "healthy"}

    monkeypatch.setattr(admin_client, "ask_any", answer)
    return found


def test_flags_become_the_fields_of_a_call(mys3d: Any, sent: list[Any], tmp_path: Path) -> None:
    assert mys3d("admin", "status", "--data", tmp_path).stdout == "health: healthy\n"
    words = ["--access-keys", "K1", "--access-keys", "K2", "--keep-seconds", "60", "--yes", "--json"]
    shown = json.loads(mys3d("admin", "key-rotate", *words, "--data", tmp_path).stdout)
    assert shown == {"access_keys": ["K1", "K2"], "keep_seconds": 60}
    assert sent == [("GET", "/status", None), ("POST", "/key-rotate", {**shown, "access_keys": ("K1", "K2")})]


def test_secrets_are_no_arguments(mys3d: Any, sent: list[Any], tmp_path: Path) -> None:
    (tmp_path / "secret").write_text("minio123\n")
    words = ["admin", "key-create", "--user", "ann", "--access-key", "K", "--data", tmp_path]
    file = ["--secret-key-file", tmp_path / "secret"]
    assert mys3d(*words, "--secret-key", "minio123", "--yes").exit_code == 2
    assert "minio123" not in mys3d(*words, *file, "--dry-run").output
    assert sent == []
    mys3d(*words, *file, "--yes")
    assert sent == [("POST", "/key-create", {"user": "ann", "access_key": "K", "secret_key": "minio123"})]


def test_nothing_is_changed_without_a_yes(mys3d: Any, sent: list[Any], tmp_path: Path) -> None:
    result = mys3d("admin", "remove", "--node", "n3", "--data", tmp_path)
    assert (result.exit_code, sent) == (7, [])
    result = mys3d("admin", "remove", "--node", "n3", "--dry-run", "--data", tmp_path)
    assert (result.exit_code, result.stdout, sent) == (0, 'POST remove {"node":"n3"}\n', [])
    assert mys3d("admin", "settings", "--data", tmp_path).exit_code == 0  # it only shows them


def test_a_node_that_can_plan_returns_its_plan_first(mys3d: Any, sent: list[Any], tmp_path: Path) -> None:
    words = ["admin", "depart", "--act", "drain", "--node", "n3", "--data", tmp_path]
    assert mys3d(*words, "--dry-run").exit_code == 0
    assert mys3d(*words).exit_code == 7
    assert all("dry_run" not in fields for _, _, fields in sent)
    assert mys3d(*words, "--yes").exit_code == 0
    assert sent[-1][2] == {"act": "drain", "node": "n3", "dry_run": False}


def test_a_value_that_a_call_does_not_take_is_a_usage_error(mys3d: Any, sent: list[Any], tmp_path: Path) -> None:
    result = mys3d("admin", "user-create", "--name", "", "--yes", "--data", tmp_path)
    assert (result.exit_code, sent) == (2, [])
    assert "name: expected 1 to 64 characters" in result.stderr
    assert mys3d("admin", "scrub", "--data", tmp_path).exit_code == 2
    assert mys3d("admin", "backup-rows", "--data", tmp_path).exit_code == 2  # bytes are not for a terminal


def test_an_answer_is_text_with_a_line_for_each_value() -> None:
    answer = {"a": 1, "b": True, "c": None, "d": {"e": []}, "f": [{"g": "x", "h": 2}, "y"]}
    assert [*lines_of(answer)] == [
        "a: 1",
        "b: yes",
        "c: none",
        "d:",
        "  e: none",
        "f:",
        "  - g: x",
        "    h: 2",
        "  - y",
    ]


@pytest.mark.parametrize(
    "words",
    [
        ("target-add", "--name", "hook", "--kind", "webhook", "--address", "http://here"),
        ("replication-add", "--bucket", "photos", "--url", "http://here/copy", "--access-key", "K", "--secret-file=-"),
    ],
)
def test_a_call_with_an_optional_test_is_made_once_and_only_after_a_yes(
    mys3d: Any, sent: list[Any], tmp_path: Path, words: tuple[str, ...]
) -> None:
    command = ("admin", *words, "--data", tmp_path)
    assert mys3d(*command, "--dry-run", given="secret").stdout.startswith(f"POST {words[0]} ")
    assert (mys3d(*command, given="secret").exit_code, sent) == (7, [])
    assert (mys3d(*command, "--yes", given="secret").exit_code, len(sent)) == (0, 1)
