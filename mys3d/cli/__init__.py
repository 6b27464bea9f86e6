"""The command line.        Floor: top. Called by: the `mys3d` entry point.

Law: an operator's mistake never shows a traceback; only commands that run a server import it.
"""

import io
import os
import sys


def main() -> None:
    """Run the command line."""
    _cope_with_locale()
    from mys3d.cli.loading import prepare_imports, uncollected

    prepare_imports()
    with uncollected():
        from mys3d.cli.output import echo_traceback
        from mys3d.cli.root import root

    sys.excepthook = echo_traceback
    root(prog_name="mys3d")


def _cope_with_locale() -> None:
    """Under an ASCII locale, start again in Python's UTF-8 mode: no other path could be opened or stored.

    Under other legacy locales, characters that the terminal lacks are printed as escapes.
    """
    if sys.getfilesystemencoding() == "ascii" and os.environ.get("PYTHONUTF8") != "1":
        os.execve(sys.executable, sys.orig_argv, os.environ | {"PYTHONUTF8": "1"})
    if isinstance(sys.stdout, io.TextIOWrapper) and sys.stdout.encoding != "utf-8":
        sys.stdout.reconfigure(errors="backslashreplace")
