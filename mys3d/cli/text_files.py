"""Reads the text files that options and arguments name, and standard input in their place.

Invariant: every command accepts the encodings of `config.saved_text`, and refuses any other with a sentence that names
the file. No character of a policy or a secret is replaced.
"""

import locale
import sys
from contextlib import suppress
from dataclasses import dataclass
from typing import IO, Any, Final

import click

from mys3d import limits
from mys3d.cli.failure import Failure
from mys3d.config.saved_text import decode, encoding_of, why_not_text

_STANDARD_INPUT: Final = "standard input"


@dataclass(frozen=True, slots=True)
class TextFile:
    """An open file. Nothing is read before the command asks, so a usage error does not wait for standard input."""

    name: str
    stream: IO[bytes]

    def read(self) -> str:
        """Return the text with `\\n` as its only line end. Ends the command if it is not text, or too long."""
        return _text_of(self.name, self._content())

    def read_secret(self) -> str:
        """Return the text without the line ends that an editor adds."""
        return self.read().rstrip("\n")

    def read_pem(self) -> str:
        """Return certificates. The comments between them may have any encoding, since nothing reads them."""
        return decode(self._content(), errors="replace")

    def _content(self) -> bytes:
        data = self.stream.read(limits.configuration_bytes_max + 1)
        if len(data) > limits.configuration_bytes_max:
            raise Failure(f"{self.name} is too long: expected at most {limits.configuration_bytes_max} bytes")
        return data


class _TextFileType(click.File):
    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return TextFile(_STANDARD_INPUT if value == "-" else str(value), super().convert(value, param, ctx))


TEXT_FILE: Final = _TextFileType("rb")  # the type of an option whose value is a TextFile


def first_line_of_input() -> str:
    """Return the first line of standard input, without its end. The writer need not close it, unless it is UTF-16."""
    stream, bytes_max = sys.stdin.buffer, limits.configuration_bytes_max
    data = stream.readline(bytes_max)
    if encoding_of(data)[1] != "utf-8":  # the byte 0x0A is only half of a character there
        data += stream.read(bytes_max)
    return _text_of(_STANDARD_INPUT, data).partition("\n")[0]


def _text_of(name: str, data: bytes) -> str:
    try:
        return decode(data)
    except UnicodeDecodeError as error:
        with suppress(UnicodeDecodeError):  # on a machine whose locale is not UTF-8, editors save in that of the locale
            return decode(data.decode(locale.getpreferredencoding(do_setlocale=False)).encode())
        raise Failure(f"{name} {why_not_text(error)}") from error
