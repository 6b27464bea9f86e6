"""Text as people save it.        Floor: config (pure). Called by: sources, credentials, cli.

Law: a byte-order mark, UTF-16 and the line ends of other systems do not change what a file says. Any other encoding is
refused, never guessed. Source: Notepad and PowerShell save UTF-16 with a mark, `>` of PowerShell 5 as well.
"""

import codecs
from typing import Final

_MARKS: Final = ((codecs.BOM_UTF8, "utf-8"), (codecs.BOM_UTF16_LE, "utf-16-le"), (codecs.BOM_UTF16_BE, "utf-16-be"))


def decode(data: bytes, errors: str = "strict") -> str:
    """Return the text with `\\n` as its only line end. Raises UnicodeDecodeError."""
    mark, encoding = encoding_of(data)
    text = data[len(mark) :].decode(encoding, errors)
    return text.replace("\r\n", "\n").replace("\r", "\n")


def why_not_text(error: UnicodeDecodeError) -> str:
    """Say where `decode` has failed and what to do, as the rest of a sentence that begins with the file's name."""
    line = decode(error.object[: error.start], errors="replace").count("\n") + 1
    return f"cannot be read as text: line {line} is not {error.encoding.upper()}; save it as UTF-8"


def encoding_of(data: bytes) -> tuple[bytes, str]:
    """The mark at the beginning (empty: none) and the encoding.

    Configuration begins with ASCII: zeros between its characters are UTF-16, and their position tells which.
    """
    for mark, encoding in _MARKS:
        if data.startswith(mark):
            return mark, encoding
    zero = data.find(0)
    return b"", "utf-8" if zero < 0 else "utf-16-le" if zero % 2 else "utf-16-be"
