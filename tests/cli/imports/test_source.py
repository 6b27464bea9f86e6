"""The source of an import, and where its keys come from."""

from pathlib import Path
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.calls import BeginImport
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.imports import source as import_source
from mys3d.cli.imports.source import request_for, with_keys

OLD = BeginImport("http://old.example")


def test_a_source_is_a_store_with_at_most_one_bucket_or_a_path() -> None:
    assert request_for("http://old.example/", ()) == OLD
    assert request_for("http://old.example/photos/", ()).buckets == ("photos",)
    assert request_for("./old/", ("b", "a")) == BeginImport(path=f"{Path.cwd()}/old", buckets=("a", "b"))


@pytest.mark.parametrize(
    ("source", "buckets"),
    [
        ("", ()),
        ("/old", ("",)),
        ("old.example:9000", ()),
        ("s3://photos", ()),
        ("ftp://old.example", ()),
        ("http://ann:hush@old.example", ()),
        ("http://old.example/photos/2026", ()),
        ("http://old.example/photos", ("logs",)),
    ],
)
def test_anything_else_is_a_usage_error(source: str, buckets: tuple[str, ...]) -> None:
    with pytest.raises(Failure) as failure:
        request_for(source, buckets)
    assert failure.value.code is Exit.USAGE and "hush" not in failure.value.message


@pytest.fixture
def asked(monkeypatch: Any) -> list[tuple[str, bool]]:
    """The prompts at a terminal whose user denies every question. The cluster has the key OWN."""
    prompts: list[tuple[str, bool]] = []

    def ask(question: str, *, is_secret: bool = False) -> str:
        prompts.append((question, is_secret))
        return "typed"

    monkeypatch.setattr("sys.stdin.isatty", lambda: True)
    monkeypatch.setattr(import_source, "ask", ask)
    monkeypatch.setattr(import_source, "ask_yes", lambda _: False)
    monkeypatch.setattr(import_source, "call", lambda _, request: calls.ImportKeyCheck(request.access_key == "OWN"))
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "hush")
    monkeypatch.setenv("AWS_DEFAULT_REGION", "eu-1")
    monkeypatch.delenv("AWS_PROFILE", raising=False)
    return prompts


def test_the_variables_are_used_with_their_region(asked: Any, monkeypatch: Any) -> None:
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "OLD")
    request, hint = with_keys(Path(), OLD, None, yes=False)
    assert (request.access_key, request.secret_key, request.region, hint, asked) == ("OLD", "hush", "eu-1", "", [])


def test_a_key_of_this_cluster_is_questioned_unless_nothing_may_be_asked(asked: Any, monkeypatch: Any) -> None:
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "OWN")
    request, hint = with_keys(Path(), OLD, None, yes=True)
    assert (request.access_key, request.region, asked) == ("OWN", "us-east-1", []) and "key of this cluster" in hint
    assert with_keys(Path(), OLD, None, yes=False).request.secret_key == "typed"
    assert asked == [("access key of http://old.example", False), ("secret key", True)]


def test_without_keys_and_questions_only_a_volume_can_be_imported(asked: Any, monkeypatch: Any) -> None:
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    with pytest.raises(Failure, match="no keys were given"):
        with_keys(Path(), OLD, None, yes=True)
    assert with_keys(Path(), BeginImport(path="/old"), None, yes=False).request == BeginImport(path="/old")
    assert asked == []


def test_a_named_profile_has_the_keys(asked: Any, monkeypatch: Any, tmp_path: Path) -> None:
    (tmp_path / "keys").write_text("[old]\naws_access_key_id = OLD\naws_secret_access_key = of-the-profile\n")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    monkeypatch.delenv("AWS_ACCESS_KEY_ID", raising=False)
    monkeypatch.setenv("AWS_SHARED_CREDENTIALS_FILE", str(tmp_path / "keys"))
    monkeypatch.setenv("AWS_PROFILE", "old")
    assert with_keys(Path(), OLD, None, yes=True).request.secret_key == "of-the-profile"
    monkeypatch.setenv("AWS_PROFILE", "missing")
    with pytest.raises(Failure, match="missing"):
        with_keys(Path(), OLD, None, yes=True)
