"""Profiles are private, and no command reaches a node of this machine while one is chosen."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import click
import pytest

from mys3d.cli import admin_client, profiles
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.profiles import Profile, read_profile, write_profile
from mys3d.cli.root import root

NAS = Profile("nas", "http://127.0.0.1:1", "KEY", "the-secret")
ONLY_HERE = re.compile(
    r"start|server|join|dev.*|restore|recover|backup|backup (list|verify|prune)|export|config check|service.*|bench.*"
    r"|kubernetes.*|profile.*|completion|version|help|snapshot release|clock confirm"
)


@pytest.fixture
def asked(monkeypatch: pytest.MonkeyPatch) -> list[Any]:
    """Whom commands have called, and with which fields. Each call fails."""
    found: list[Any] = []

    def refuse(access: object, _method: str, _path: str, fields: object, *_: object) -> None:
        found.append((access, fields))
        raise Failure("there is no user ann", "mys3d user list")

    write_profile(NAS)
    monkeypatch.setattr(admin_client, "ask_any", refuse)
    return found


def test_only_the_owner_has_access_to_a_profile() -> None:
    write_profile(NAS)
    assert [path.stat().st_mode & 0o777 for path in (profiles.folder(), profiles.file_of("nas"))] == [0o700, 0o600]
    assert read_profile("nas") == NAS and "the-secret" not in repr(NAS)
    profiles.file_of("nas").chmod(0o640)
    with pytest.raises(Failure, match="other accounts have access"):
        read_profile("nas")


@pytest.mark.parametrize("text", [b"", b"\xff", b"[]", b'{"url": 1}'])
def test_a_damaged_profile_is_named(text: bytes) -> None:
    write_profile(NAS)
    profiles.file_of("nas").write_bytes(text)
    with pytest.raises(Failure, match=r"nas\.json is not a profile"):
        read_profile("nas")


@pytest.mark.parametrize(("name", "code"), [("other", Exit.NOT_FOUND), ("../nas", Exit.USAGE), ("", Exit.USAGE)])
def test_a_wrong_name_reaches_no_node(mys3d: Any, asked: list[Any], name: str, code: Exit) -> None:
    assert (mys3d("status", "--profile", name).exit_code, asked) == (code, [])


@pytest.mark.parametrize(
    "words", ["user list --profile nas", "--profile nas user list", "--profile=nas user delete -- a"]
)
def test_the_option_chooses_the_profile_and_suggestions_keep_it(mys3d: Any, asked: list[Any], words: str) -> None:
    assert mys3d(*words.split()).stderr.endswith("-> mys3d user list --profile nas\n")
    assert [access for access, _ in asked] == [NAS]


def test_an_option_wins_over_a_variable(mys3d: Any, asked: list[Any], monkeypatch: Any, tmp_path: Path) -> None:
    monkeypatch.setenv("MYS3D_PROFILE", "nas")
    mys3d("status")
    mys3d("status", "--data", tmp_path)
    monkeypatch.setenv("MYS3D_DATA", str(tmp_path))
    mys3d("status", "--profile", "nas")
    assert mys3d("status").exit_code == mys3d("status", "--profile", "nas", "--data", tmp_path).exit_code == Exit.USAGE
    assert [access for access, _ in asked] == [NAS, tmp_path, NAS]


@pytest.mark.parametrize(
    "words",
    [
        "start",
        "server",
        "join -",
        "dev",
        "dev kill n1",
        "restore /b",
        "recover",
        "backup /b",
        "doctor --files",
        "config check",
    ],
)
def test_a_command_for_this_machine_refuses_a_profile(
    mys3d: Any, asked: Any, monkeypatch: Any, tmp_path: Path, words: str
) -> None:
    by_option = mys3d(*words.split(), "--profile", "nas")
    monkeypatch.setenv("MYS3D_PROFILE", "nas")
    for result in (by_option, mys3d(*words.split())):
        assert result.exit_code == Exit.USAGE
        assert "works only on the machine where you type it" in result.stderr
    assert (asked, list(tmp_path.iterdir())) == ([], [])


@pytest.mark.parametrize("words", ["disk add", "disk remove", "disk replace", "backup schedule set", "import"])
def test_a_path_is_not_completed_with_a_directory_of_this_machine(mys3d: Any, asked: list[Any], words: str) -> None:
    result = mys3d(*words.split(), "./disk", "--profile", "nas")
    assert (result.exit_code, asked) == (Exit.USAGE, [])
    assert "expected an absolute path on the machine of nas" in result.stderr


def commands_of(command: Any, words: tuple[str, ...] = ()) -> Iterator[tuple[str, click.Command]]:
    if not isinstance(command, click.Group) or command.invoke_without_command:
        yield " ".join(words), command
    if isinstance(command, click.Group):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from commands_of(command.get_command(context, name), (*words, name))


def test_all_other_commands_take_a_profile() -> None:
    without = [name for name, each in commands_of(root) if all("--profile" not in one.opts for one in each.params)]
    assert [name for name in without if not ONLY_HERE.fullmatch(name)] == []


def test_a_profile_in_dotenv_is_refused_instead_of_ignored(
    mys3d: Any, asked: list[Any], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / ".env").write_text("MYS3D_PROFILE=nas\n")
    monkeypatch.chdir(tmp_path)
    done = mys3d("user", "create", "ann")
    assert (done.exit_code, asked, "export it" in done.stderr) == (Exit.CONFIG, [], True)
