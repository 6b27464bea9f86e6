"""A hand-over as it is printed."""

import json
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli import admin_client

MADE = {
    "bucket": "texts",
    "region": "us-east-1",
    "access_key": "K",
    "secret_key": "s",
    "expires_at": None,
    "user": "texts",
    "is_new_user": True,
    "allows": "this key may do anything in texts",
}
HERE = ("--endpoint", "https://s3.example.org")


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    found: list[Any] = []

    def answer(_data: Path, _method: str, _path: str, wanted: object, *_: Any) -> Any:
        found.append(wanted)
        return MADE

    monkeypatch.setattr(admin_client, "ask_any", answer)
    return found


def test_a_key_is_printed_with_all_that_a_client_needs(mys3d: Any, asked: list[Any]) -> None:
    found = mys3d("handover", "texts", "--user", "ann", "--expires", "7d", "--read-only", *HERE)
    assert found.stdout.splitlines() == [
        "endpoint    https://s3.example.org",
        "region      us-east-1",
        "bucket      texts",
        "access key  K",
        "secret key  s",
    ]
    assert found.stderr == "this key may do anything in texts\n"
    assert asked == [{"bucket": "texts", "user": "ann", "only": "read-only", "expires_seconds": 604800}]


def test_lines_for_one_program_are_printed_alone(mys3d: Any, asked: list[Any]) -> None:
    found = mys3d("handover", "texts", "--for", "boto3", "--expires", "never", *HERE)
    assert found.stdout.startswith("import boto3\n")
    assert asked == [{"bucket": "texts", "expires_seconds": 0}]
    assert json.loads(mys3d("handover", "texts", "--json", *HERE).stdout)["snippets"]["boto3"] == found.stdout


def test_nothing_is_made_when_the_time_or_the_node_is_wrong(mys3d: Any, asked: list[Any]) -> None:
    assert mys3d("handover", "texts", "--expires", "soon").exit_code == 2
    assert mys3d("handover", "texts", "--data", "nowhere").exit_code == 6
    assert asked == []
