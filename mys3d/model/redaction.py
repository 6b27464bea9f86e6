"""Credentials in text that is about to be logged.        Floor: model (pure). Called by: every log.

Invariant: the value of a parameter that carries a signature, token or password becomes `hidden`, also in a URL that is
percent-encoded inside another one. A value ends before a quote or a backslash, so JSON stays valid.
"""

import re
from typing import Final

_NAMES: Final = ("signature", "token", "customer-key", "password", "secret", "secretkey", "secretaccesskey")
_ENCODED: Final = "%(?:25){0,3}"  # a percent sign, itself encoded up to three times
_SECRET_CHARS_MIN: Final = 32  # generated access keys have 20 characters, and their secrets 40
_SHOWN_CHARS: Final = 8


def _spelled(word: str) -> str:
    """Return a pattern for a word of which any letter may be percent-encoded."""
    return "".join(f"(?:{letter}|{_ENCODED}(?:{ord(letter):x}|{ord(letter.upper()):x}))" for letter in word)


_NAME: Final = "|".join(map(_spelled, _NAMES))
_FIRST: Final = "".join(name[0] for name in _NAMES)  # looking for these alone is several times as fast
_PARAMETER: Final = re.compile(
    rf"""(?=[{_FIRST}%])(?<!continuation-)((?:{_NAME}){_spelled("=")})[^&\s"'\\]+""", re.IGNORECASE | re.ASCII
)
_PASSWORD: Final = re.compile(r"""(://[^/:@\s"\\]*:)[^/@\s"\\]+(?=@)""")


def hide_secrets(text: str) -> str:
    """Return a text without the credentials of the URLs in it."""
    if "=" in text or "%" in text:
        text = _PARAMETER.sub(r"\1hidden", text)
    return _PASSWORD.sub(r"\1hidden", text) if "@" in text else text


def claimed_key(key: str, code: str) -> str:
    """Return what a log says of the access key of a request that failed with `code`.

    A long key that does not exist is probably a secret that was typed into the wrong field.
    """
    return f"{key[:_SHOWN_CHARS]}..." if len(key) >= _SECRET_CHARS_MIN and code.startswith("Invalid") else key
