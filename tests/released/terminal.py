"""A script that runs many commands of the `mys3d` on its path in one process: a line of JSON in, and one out.

Its first line lists the commands and admin calls of that software. It uses only what the last release has too.
"""

import http.client
import json
import os
import sys
import traceback
from collections.abc import Iterator
from typing import Any

import click
from click.testing import CliRunner

from mys3d.admin.calls import CALLS
from mys3d.cli.root import root

_refusals: list[tuple[int, str]] = []


class _Response(http.client.HTTPResponse):
    """Notes the error responses that a command gets from its node."""

    def read(self, amount: int | None = None) -> bytes:
        body = super().read(amount)
        if self.status >= 400 and body.startswith(b"{") and "error" in (document := json.loads(body)):
            _refusals.append((self.status, document["error"]))
        return body


def _commands(command: Any, words: tuple[str, ...] = ()) -> Iterator[tuple[str, bool]]:
    """Each command that can be run, and whether it has --json."""
    has_arguments = any(isinstance(each, click.Argument) for each in command.params)
    if not isinstance(command, click.Group) or command.invoke_without_command or has_arguments:
        yield " ".join(words), any("--json" in each.opts for each in command.params)
    if hasattr(command, "list_commands"):
        context = click.Context(command)
        for name in command.list_commands(context):
            yield from _commands(command.get_command(context, name), (*words, name))


def _run(words: list[str], typed: str, environment: dict[str, str], folder: str) -> dict[str, Any]:
    os.chdir(folder)
    _refusals.clear()
    result = CliRunner().invoke(root, words, input=typed, env=environment, prog_name="mys3d")
    has_crashed = not isinstance(result.exception, SystemExit | None)
    return {
        "exit": result.exit_code,
        "stdout": result.stdout,
        "output": result.output,
        "refusals": _refusals,
        "crash": "".join(traceback.format_exception(result.exception)) if has_crashed else "",
    }


if __name__ == "__main__":
    http.client.HTTPConnection.response_class = _Response
    print(json.dumps({"commands": dict(_commands(root)), "calls": list(CALLS)}), flush=True)
    for line in sys.stdin:
        print(json.dumps(_run(*json.loads(line))), flush=True)
