"""Writes a generated secret to the file that `new_secret_file` names.

Invariant: what the file held is kept beside it. It may be the only copy of another site's secret, or of another key's.
"""

from itertools import count
from pathlib import Path

from mys3d.filesystem.durable import exists, is_file, write_aside


def write_secret(path: Path, secret: str) -> Path | None:
    """Return where the former content is kept. None: it had no other. Raises OSError."""
    content, kept = f"{secret}\n".encode(), None
    try:
        former = path.read_bytes() if is_file(path) else b""
    except PermissionError:  # another account has written it
        kept = path.rename(_unused_name(path))
    else:
        if former.strip() not in (b"", content.strip()):
            kept = _unused_name(path)
            write_aside(kept, former)  # a copy, because another node may replace the file at this moment
    write_aside(path, content)
    return kept


def _unused_name(path: Path) -> Path:
    """It keeps the suffix, so that a pattern such as `*.secret` in .gitignore covers it."""
    names = (path.with_name(f"{path.stem}.old-{number}{path.suffix}") for number in count(1))
    return next(name for name in names if not exists(name))
