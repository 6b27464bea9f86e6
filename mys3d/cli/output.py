"""All that the command line prints or asks.

Invariant: text stays text. Names, keys and messages come from users, so every character that could steer a terminal,
end a line or turn its direction is printed as an escape sequence. The escapes are those of JSON, so a JSON document
keeps its value. No other module of the command line writes to standard output or standard error.
Source: Unicode Standard Annex 9, "Directional Formatting Characters"; RFC 8259, 7.
"""

import re
import shlex
import sys
import time
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from types import TracebackType
from typing import IO, TYPE_CHECKING, Any, Final, Protocol

import click

if TYPE_CHECKING:
    from rich.console import Console
    from rich.text import Text

# C0 without tab and line feed, DEL, C1, marks and overrides of direction, line separators, and lone surrogates.
_CONTROLS: Final = r"\x00-\x08\x0b-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff"
_IN_LINE: Final = re.compile(rf"[\t\n{_CONTROLS}]")
_IN_DOCUMENT: Final = re.compile(rf"[{_CONTROLS}]")
_PIPE_COLUMNS: Final = 200  # of a table that does not go to a terminal
_BAR_COLUMNS: Final = 20
_DRAWS_PER_SECOND: Final = 2  # hardly any CPU beside what the bench measures

json_option: Final = click.option("--json", "as_json", is_flag=True, help="Print JSON.")


def escape(line: str) -> str:
    """Return a line as it is printed. Needed only to measure its width: `echo` escapes."""
    return _IN_LINE.sub(_sequence, line)


def echo(*lines: str, err: bool = False, file: IO[Any] | None = None) -> None:
    """Print each argument as exactly one line, and nothing without arguments."""
    click.echo("".join(f"{escape(line)}\n" for line in lines), file, nl=False, err=err)


def echo_result(result: object, as_json: bool, *lines: str) -> None:
    """Print what a command has found or done: as one line of JSON, or else as these lines."""
    echo(*[json_of(result)] if as_json else lines)


def json_of(result: object, indent: int | None = None) -> str:
    """The JSON of responses, or of lists and dictionaries that contain them. Messages become their sentences."""
    import json  # --version and --help do without it

    from mys3d.messages.wire import to_plain

    return json.dumps(result, indent=indent, default=to_plain)


def echo_document(text: str, *, err: bool = False, file: IO[Any] | None = None) -> None:
    """Print a text whose line breaks and tabs are its own layout, such as a policy. Never for a text made of names."""
    text = _IN_DOCUMENT.sub(_sequence, text.replace("\r\n", "\n"))
    click.echo(text, file, nl=not text.endswith("\n"), err=err)


def echo_export(name: str, value: str) -> None:
    """Print a line from which a POSIX shell gets the exact value, whatever characters it has."""
    echo_document(f"export {name}={_IN_DOCUMENT.sub(_printf, shlex.quote(value))}")


def echo_traceback(kind: type[BaseException], error: BaseException, trace: TracebackType | None) -> None:
    """Replace `sys.excepthook`: the message of an exception may quote a user's text."""
    echo_document("".join(traceback.format_exception(kind, error, trace)), err=True)


def ask(question: str, *, is_secret: bool = False, twice: bool = False) -> str:
    """Ask for a line on standard error."""
    return str(click.prompt(escape(question), hide_input=is_secret, confirmation_prompt=twice, err=True))


def ask_yes(question: str, *, abort: bool = False) -> bool:
    """Ask for yes or no on standard error. `abort`: no ends the command."""
    return click.confirm(escape(question), abort=abort, err=True)


def rich_text(line: str, style: str = "") -> "Text":
    """Return a line or a cell for rich, which would otherwise read `[red]` in a name as markup."""
    from rich.text import Text

    return Text(escape(line), style)


def rich_console(*, err: bool = False) -> "Console":
    """Return a console for tables and progress bars. Give it text as `rich_text`."""
    from rich.console import Console

    width = None if (sys.stderr if err else sys.stdout).isatty() else _PIPE_COLUMNS
    return Console(stderr=err, width=width, highlight=False, markup=False, emoji=False)


class ShowProgress(Protocol):
    def __call__(self, line: str, share: float | None = None) -> None:
        """`share`: how much is done, from 0 to 1. None: that is not known."""


@contextmanager
def progress_display(every_seconds: float) -> Iterator[ShowProgress]:
    """Yield a function that shows progress on standard error.

    A terminal has a bar and a line that change in place, and are erased at the end. A file gets no bar, and the line
    every so many seconds if it has changed.
    """
    if sys.stderr.isatty() and (console := rich_console(err=True)).is_interactive:
        with _progress_bar(console) as show:
            yield show
        return
    shown, shown_at = "", time.monotonic()

    def log(line: str, share: float | None = None) -> None:
        nonlocal shown, shown_at
        if line not in ("", shown) and time.monotonic() - shown_at >= every_seconds:
            shown, shown_at = line, time.monotonic()
            echo(line, err=True)

    yield log


@contextmanager
def _progress_bar(console: "Console") -> Iterator[ShowProgress]:
    """A thread of rich draws the latest state, so a report costs next to nothing. Other output appears above it."""
    from rich.live import Live
    from rich.progress_bar import ProgressBar
    from rich.table import Table

    latest: tuple[str, float | None] = ("", None)

    def show(line: str, share: float | None = None) -> None:
        nonlocal latest
        latest = line, share

    def drawn() -> Table:
        (line, share), row = latest, Table.grid(padding=(0, 1))
        row.add_column(width=_BAR_COLUMNS, no_wrap=True)
        row.add_row(ProgressBar(None if share is None else 1.0, share or 0.0, _BAR_COLUMNS), rich_text(line))
        return row

    with Live(
        console=console,
        get_renderable=drawn,
        refresh_per_second=_DRAWS_PER_SECOND,
        transient=True,
        redirect_stdout=sys.stdout.isatty(),
    ):
        yield show


def _sequence(found: re.Match[str]) -> str:
    import json

    return json.dumps(found[0])[1:-1]


def _printf(found: re.Match[str]) -> str:
    """Close the single quotes, let the shell produce the character, and open them again."""
    octal = "".join(f"\\{byte:03o}" for byte in found[0].encode(errors="surrogateescape"))
    return f"'\"$(printf '{octal}')\"'"
