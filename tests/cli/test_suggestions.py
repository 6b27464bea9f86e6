"""Suggested commands run as they are printed."""

import shlex
from typing import Any

import pytest

from mys3d.cli import admin_client
from mys3d.cli.failure import Failure
from mys3d.cli.suggestions import COMMAND, with_data


@pytest.mark.parametrize(
    ("text", "commands"),
    [
        ("look at: mys3d status", ["mys3d status"]),
        ("run `mys3d token`, and mys3d join - --replace n3; then wait", ["mys3d token", "mys3d join - --replace n3"]),
        ("Use: mys3d lost. Or (mys3d xray s3://a/b.jpg)", ["mys3d lost", "mys3d xray s3://a/b.jpg"]),
        ("mys3d token | ssh B mys3d join -", ["mys3d token", "mys3d join -"]),
        ("""mys3d start --data '/a; b'"'"'s', then wait""", ["""mys3d start --data '/a; b'"'"'s'"""]),
        ("mys3d: n1 serves", []),
    ],
)
def test_a_command_ends_at_punctuation_unless_that_is_quoted(text: str, commands: list[str]) -> None:
    assert COMMAND.findall(text) == commands


def test_the_directory_is_added_where_a_command_is_about_the_same_node() -> None:
    told = with_data("run `mys3d token --replace n3`, `mys3d join - --replace n3`; mys3d help key", "/srv/my s3")
    assert [shlex.split(command)[1:] for command in COMMAND.findall(told)] == [
        ["token", "--replace", "n3", "--data", "/srv/my s3"],
        ["join", "-", "--replace", "n3"],
        ["help", "key"],
    ]
    assert with_data(told, "/elsewhere") == told


def test_a_failure_names_the_directory_only_if_the_caller_did(mys3d: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> None:
        raise Failure("there is no user ann", "mys3d user list")

    monkeypatch.setattr(admin_client, "ask_any", refuse)
    assert mys3d("token", "--data", "a b").stderr.endswith("-> mys3d user list --data 'a b'\n")
    assert mys3d("token").stderr.endswith("-> mys3d user list\n")
