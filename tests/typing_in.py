"""Types a command of `mys3d` at a node in memory."""

import os
import shlex
from pathlib import Path
from typing import Any

import msgspec
import pytest
import trio
from click.testing import CliRunner, Result

import mys3d.admin.services  # noqa: F401 (it imports all handlers)
from mys3d.admin.calls import CALLS
from mys3d.admin.handlers import handler_of
from mys3d.cli import admin_client, calling
from mys3d.cli.root import root
from mys3d.messages.wire import to_plain


class _Unanswered(Exception):
    """The command makes a call for the first time."""


async def type_in(command: str, given: str = "", **parts: Any) -> Result:
    """`parts`: of the node, as its calls name them. Questions are answered with yes.

    The command cannot wait for the node, so it runs again for each call, with the answers so far.
    """
    answers: list[Any] = []
    while True:
        left = list(answers)

        def ask_any(
            _data: Path, _method: str, path: str, fields: object = None, *_: object, left: list[Any] = left
        ) -> Any:
            if not left:
                raise _Unanswered(path[1:], fields or {})
            return left.pop(0)

        with pytest.MonkeyPatch.context() as patch:
            patch.setenv("MYS3D_STATE", os.devnull)  # or the command finds the nodes that other tests have noted
            patch.setattr(admin_client, "ask_any", ask_any)
            patch.setattr("click.testing._NamedTextIOWrapper.isatty", lambda _: True)
            patch.setattr(calling, "ask_yes", lambda *_, **__: True)
            patch.setattr("mys3d.cli.cluster.alerts.ask", lambda *_, **__: given)
            patch.setattr("mys3d.limits.reclaim_poll_seconds", 0)
            patch.setattr("mys3d.limits.restore_poll_seconds", 0)
            patch.setattr("mys3d.limits.import_poll_seconds", 0)
            result = CliRunner().invoke(root, shlex.split(command)[1:], given, prog_name="mys3d")
        if not isinstance(result.exception, _Unanswered):
            assert result.exception is None or isinstance(result.exception, SystemExit), repr(result.exception)
            return result
        name, fields = result.exception.args
        if name in ("reclaim", "snapshot-restore-status", "import-status"):  # the command polls, and the run needs time
            await trio.sleep(2.0)
        request = msgspec.convert(fields, CALLS[name].record)
        function, names = handler_of(request)
        offered = {"request": request, "caller": None, **parts}
        answers.append(to_plain(await function(**{n: offered[n] for n in names})))
