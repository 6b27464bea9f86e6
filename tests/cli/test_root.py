"""The list of commands."""

import json
import re
import resource
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

import click
import pytest

from mys3d.cli.root import COMMANDS, root
from mys3d.filesystem.manual import pages
from mys3d.messages.catalogue import all_entries


@pytest.mark.parametrize("name", COMMANDS)
def test_every_listed_command_exists_and_says_the_same_of_itself(name: str) -> None:
    command = root.get_command(click.Context(root), name)
    assert command is not None
    assert command.help is not None
    assert command.help.startswith(COMMANDS[name][2].rstrip("."))


def test_an_unknown_command_is_a_usage_error(mys3d: Any) -> None:
    result = mys3d("strat")
    assert result.exit_code == 2
    assert "No such command 'strat'" in result.stderr


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("stauts", "status"),
        ("bucket lsit", "list"),
        ("admin stauts", "status"),
        ("backup verfy here", "verify"),
        ("help stauts", "status"),
        ("help key craete", "create"),
    ],
)
def test_a_mistyped_command_gets_a_suggestion(mys3d: Any, typed: str, meant: str) -> None:
    result = mys3d(*typed.split())
    assert result.exit_code == 2
    assert meant in result.stderr.lower().partition("did you mean")[2]


def without_json(command: click.Command, words: str) -> Iterator[str]:
    """The commands at and below this one that do something, and have no --json."""
    context = click.Context(command)
    only_groups = isinstance(command, click.Group) and not command.invoke_without_command and not command.params
    if command is not root and not only_groups and not any("--json" in each.opts for each in command.params):
        yield words
    if isinstance(command, click.Group):
        for name in command.list_commands(context):
            inner = command.get_command(context, name)
            assert inner is not None
            yield from without_json(inner, f"{words} {name}".strip())


def test_every_command_that_prints_a_result_has_json(mys3d: Any) -> None:
    run_until_stopped, print_text = {"dev", "start", "join", "kubernetes rollout"}, {"help", "completion"}
    of_the_chart = {"kubernetes check", "kubernetes apply", "kubernetes apply-here"}
    assert set(without_json(root, "")) == run_until_stopped | print_text | of_the_chart
    assert json.loads(mys3d("version", "--json").stdout).keys() == {"version", "python"}
    assert json.loads(mys3d("config", "check", "--json").stdout)["capacity_bytes"] is None


def test_help_imports_no_room_of_the_server() -> None:
    code = (
        "import sys; sys.argv = ['mys3d', '--help']\n"
        "import mys3d.cli\n"
        "try: mys3d.cli.main()\n"
        "except SystemExit: pass\n"
        "heavy = ('trio', 'quart', 'hypercorn', 'mys3d.node', 'rich', 'msgspec')\n"
        "print([name for name in sys.modules if name in heavy])"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.splitlines()[-1] == "[]"


@pytest.mark.slow
def test_help_is_quick() -> None:
    def seconds(*words: str) -> float:
        """Of CPU, which a busy machine stretches, too: so it is compared with what the library for commands takes."""
        before = resource.getrusage(resource.RUSAGE_CHILDREN)
        subprocess.run([sys.executable, *words], capture_output=True, check=True)
        after = resource.getrusage(resource.RUSAGE_CHILDREN)
        return after.ru_utime - before.ru_utime + after.ru_stime - before.ru_stime

    runs = [(seconds("-m", "mys3d", "--help"), seconds("-c", "import click")) for _ in range(4)]
    assert min(ours for ours, _ in runs) < 3 * min(least for _, least in runs)


@pytest.mark.parametrize(("error", "code"), [(KeyboardInterrupt, 130), (click.Abort, 1)])
def test_ctrl_c_has_another_exit_code_than_a_declined_question(
    mys3d: Any, monkeypatch: pytest.MonkeyPatch, error: type[BaseException], code: int
) -> None:
    def end(**_: object) -> None:
        raise error

    monkeypatch.setattr(root.get_command(click.Context(root), "version"), "callback", end)
    assert mys3d("version").exit_code == code


@pytest.mark.parametrize("word", ["operate/backups", "docs/operate/backups.md", "operate/backups.md#verify"])
def test_a_page_of_the_manual_is_printed(mys3d: Any, word: str) -> None:
    assert mys3d("help", word).stdout.startswith("# Backup and restore\n")


def test_a_page_that_does_not_exist_is_corrected(mys3d: Any) -> None:
    assert mys3d("help", "operate/backup").stderr.endswith("-> did you mean operate/backups?\n")
    assert mys3d("help", "../pyproject.toml").exit_code == 2


def test_messages_name_pages_that_are_installed() -> None:
    texts = [text for entry in all_entries().values() for text in (entry.line, entry.fr or "")]
    assert [text for text in texts if "docs/" in text] == []
    named = {name for text in texts for name in re.findall(r"mys3d help (\w+/[\w-]+)", text)}
    assert named and named <= pages().keys()
