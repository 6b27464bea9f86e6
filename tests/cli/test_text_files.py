"""Commands read files as people save them."""

import base64
import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click
import pytest

from mys3d import limits
from mys3d.cli import admin_client
from mys3d.cli.backup.export import _customer_key
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.root import root
from mys3d.cli.text_files import TEXT_FILE

POLICY = '{\n"Id": "Büro",\n"Statement": []\n}\n'
ENCODINGS = ["utf-8", "utf-8-sig", "utf-16", "utf-16-le", "utf-16-be"]


@pytest.fixture
def sent(monkeypatch: pytest.MonkeyPatch) -> list[dict[str, Any]]:
    """The fields of each call. The command ends there."""
    found: list[dict[str, Any]] = []

    def ask(_nodes: object, _method: str, _path: str, fields: dict[str, Any], *_: object, **__: object) -> None:
        found.append(fields)
        raise Failure("the call was made")

    monkeypatch.setattr(admin_client, "ask_any", ask)
    return found


def saved(text: str, encoding: str) -> bytes:
    return text.replace("\n", "\r\n").encode(encoding)


def parameters_of(command: click.Command) -> Iterator[click.Parameter]:
    yield from command.params
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from parameters_of(command.get_command(context, name))


def test_no_command_opens_a_text_file_by_itself() -> None:
    kinds = [each.type for each in parameters_of(root) if isinstance(each.type, click.File)]
    assert kinds and set(kinds) == {TEXT_FILE}


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_a_policy_a_secret_and_a_password_arrive_unchanged(mys3d: Any, sent: Any, encoding: str) -> None:
    Path("policy.json").write_bytes(saved(POLICY, encoding))
    mys3d("policy", "create", "office", "policy.json")
    mys3d(
        "target",
        "add",
        "hook",
        "webhook",
        "http://127.0.0.1:1",
        "--secret-file",
        "-",
        given=saved("s3cret\n", encoding),
    )
    mys3d("user", "password", "ann", given=saved("Geheimß 2024\nnot this line\n", encoding))
    assert [sent[0]["text"], sent[1]["secret"], sent[2]["secret_password"]] == [POLICY, "s3cret", "Geheimß 2024"]


@pytest.mark.parametrize("encoding", ENCODINGS)
def test_a_customer_key_in_base64_is_read(tmp_path: Path, encoding: str) -> None:
    (tmp_path / "key").write_bytes(saved(f"{base64.b64encode(bytes(range(32))).decode()}\n", encoding))
    assert _customer_key(tmp_path / "key") == bytes(range(32))


def test_another_encoding_is_refused_with_its_line(mys3d: Any, sent: Any) -> None:
    Path("policy.json").write_bytes(saved(POLICY, "cp1252"))
    result = mys3d("policy", "create", "office", "policy.json")
    assert (result.exit_code, sent) == (Exit.FAILED, [])
    assert result.stderr == "mys3d: policy.json cannot be read as text: line 2 is not UTF-8; save it as UTF-8\n"


def test_the_encoding_of_the_locale_is_accepted(mys3d: Any, sent: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("locale.getpreferredencoding", lambda do_setlocale=True: "latin-1")
    mys3d("policy", "create", "office", "-", given=saved(POLICY, "latin-1"))
    assert json.loads(sent[0]["text"])["Id"] == "Büro"


def test_comments_between_certificates_may_have_any_encoding(mys3d: Any, sent: Any) -> None:
    Path("ca.pem").write_bytes(saved("# Büro\n-----BEGIN CERTIFICATE-----\n", "cp1252"))
    mys3d("target", "add", "hook", "webhook", "https://127.0.0.1:1", "--ca-file", "ca.pem")
    assert sent[0]["authority"].endswith("\n-----BEGIN CERTIFICATE-----\n")


def test_a_file_that_is_too_long_is_refused(mys3d: Any, sent: Any) -> None:
    result = mys3d("policy", "create", "office", "-", given=b" " * (limits.configuration_bytes_max + 1))
    assert (sent, result.stderr.startswith("mys3d: standard input is too long")) == ([], True)
