"""What other accounts of this machine can read, and where this one cannot write.

Invariant: directories that mys3d makes are 0700 and its files 0600, whatever the umask is. It closes its own files when
it finds them open. A shared directory keeps its mode: only our own entries in it are closed.
"""

import os
import pwd
import shlex
import stat
from collections.abc import Callable, Iterable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from mys3d.filesystem.durable import nearest_existing
from mys3d.messages import Message

_OF_SYSTEM: Final = tuple(map(Path, ("/", "/home", "/root", "/mnt", "/media", "/srv", "/opt")))
_OTHERS: Final = 0o077  # everything that the group and all others may do
_READ: Final = 0o004  # what all others need to read a file
_SEARCH: Final = 0o011  # what they need to reach what lies in a directory


def keep_private() -> None:
    """Let this process and its children create files and directories that only its own account can use."""
    os.umask(_OTHERS)


@dataclass(frozen=True, slots=True)
class Exposed:
    """A file or directory that other accounts can read, and the command that closes it."""

    path: Path
    remedy: str

    def __str__(self) -> str:
        return f"other accounts of this machine can read {self.path}: {self.remedy}"


Ours = Callable[[str], object]  # truth, when this path within a directory is a name of ours, such as `journal/term-a`
_Mend = Callable[[Path], bool]  # True: it is closed now


def close(place: Path, ours: Ours) -> tuple[list[Path], list[Exposed]]:
    """Close what lies in the directory `place` under a name of ours; return what was closed, and what stays open.

    Never raises: the next use of the directory reports what is wrong with it.
    """
    closed: list[Path] = []

    def mend(path: Path) -> bool:
        is_closed = _take_from_others(path)
        if is_closed:
            closed.append(path)
        return is_closed

    return closed, list(_open_in(place, ours, mend))


def exposed(place: Path, ours: Ours) -> list[Exposed]:
    """What `close` would have to close there. Changes nothing."""
    return list(_open_in(place, ours, lambda _: False))


def exposed_file(path: Path) -> list[Exposed]:
    """Whether all others can read a file that the operator made. What its group may do is the operator's choice."""
    found = _status(path)
    is_open = found is not None and found.st_mode & _READ and _is_reachable(path)
    return [Exposed(path, f"chmod o= {shlex.quote(str(path))}")] if is_open else []


@contextmanager
def opened_without_links(top: Path, names: Iterable[str]) -> Iterator[tuple[int, int]]:
    """Yield descriptors of `top` and of the directory that `names` lead to from it. Raises OSError, also at a link."""
    with ExitStack() as stack:
        first = last = os.open(top, os.O_RDONLY | os.O_DIRECTORY)
        stack.callback(os.close, first)
        for name in names:
            last = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=last)
            stack.callback(os.close, last)
        yield first, last


def is_writable(folder: Path) -> bool:
    """Whether this process can write in a directory, or create it. Raises OSError."""
    return os.access(nearest_existing(folder), os.W_OK | os.X_OK)


def why_unwritable(folder: Path) -> Message:
    """With the command that makes it writable, unless that could lock others out of their files. Raises OSError."""
    if os.statvfs(nearest_existing(folder)).f_flag & os.ST_RDONLY:
        return Message("disks.read-only", path=folder)
    if not _is_unused(Path(os.path.realpath(folder))):
        return Message("disks.maybe-shared", path=folder, user=account_name())
    return Message("disks.not-writable", path=folder, user=account_name())


def is_of_system(real: Path) -> bool:
    """True for a home directory, and for one in which everything is mounted or kept. No hint may change those."""
    return real in _OF_SYSTEM or real.parent == Path("/home")


def _is_unused(real: Path) -> bool:
    if is_of_system(real):
        return False
    try:
        return set(os.listdir(real)) <= {"lost+found"}
    except FileNotFoundError:
        return True
    except PermissionError:  # a new disk can be closed, but only to the account that has formatted it
        return os.path.ismount(real) and real.stat().st_uid == 0


def account_name() -> str:
    """Of this process, as `chown` takes it."""
    try:
        return pwd.getpwuid(os.geteuid()).pw_name
    except KeyError:  # as in a container
        return str(os.geteuid())


def _open_in(place: Path, ours: Ours, mend: _Mend) -> Iterator[Exposed]:
    found = _status(place)
    if found is not None and stat.S_ISDIR(found.st_mode):
        yield from _walk(place.resolve(), "", found, ours, mend, is_told=not _is_reachable(place))


def _walk(
    directory: Path, within: str, found: os.stat_result, ours: Ours, mend: _Mend, *, is_told: bool
) -> Iterator[Exposed]:
    """Go through a directory from the outside in. `is_told`: no one reaches it, or its parent was already reported."""
    try:
        names = sorted(os.listdir(directory))
    except OSError:  # it is gone or unreadable, which is reported when it is used
        return
    known = [name for name in names if ours(within + name)]
    is_ours = len(known) == len(names) and bool(names or not within)  # an empty one is ours when it was configured
    if not found.st_mode & _OTHERS:
        is_told = True
    elif is_ours and not _is_common(directory, found):
        if not mend(directory) and not is_told:
            yield Exposed(directory, _remedy(directory, found))
        is_told = True
    for name in known:
        path = directory / name
        entry = _status(path, follow=False)
        if entry is None or stat.S_ISLNK(entry.st_mode):  # the target of a link is the operator's business
            continue
        if stat.S_ISDIR(entry.st_mode):
            yield from _walk(path, f"{within}{name}/", entry, ours, mend, is_told=is_told)
        elif entry.st_mode & _OTHERS and not mend(path) and not is_told:
            yield Exposed(path, _remedy(path, entry))


def _is_common(directory: Path, found: os.stat_result) -> bool:
    """True for /tmp, /srv and a mounted disk: others may use it, even if it holds nothing of theirs now."""
    return bool(found.st_mode & stat.S_ISVTX) or len(directory.parts) <= 2 or os.path.ismount(directory)


def _is_reachable(path: Path) -> bool:
    """False when a parent directory is closed to all other accounts."""
    above = [_status(parent) for parent in path.resolve().parents]
    return all(found is None or found.st_mode & _SEARCH for found in above)


def _take_from_others(path: Path) -> bool:
    """False: it belongs to another account, or its file system refuses or keeps no modes.

    The file is held while it is looked at and changed: where others may write, it could be replaced by a link to one of
    their files.
    """
    try:
        held = os.open(path, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC)
    except OSError:
        return False
    try:
        found = os.fstat(held)
        if found.st_uid != os.geteuid():
            return False
        os.fchmod(held, stat.S_IMODE(found.st_mode) & ~_OTHERS)
        return not os.fstat(held).st_mode & _OTHERS
    except OSError:
        return False
    finally:
        os.close(held)


def _remedy(path: Path, found: os.stat_result) -> str:
    """Its owner alone could use what is closed: another account that needs it has to own it first."""
    name, me = shlex.quote(str(path)), os.geteuid()
    chmod = f"chmod {'700' if stat.S_ISDIR(found.st_mode) else '600'} {name}"
    return chmod if me in (0, found.st_uid) else f"chown {me} {name} && {chmod}"


def _status(path: Path, *, follow: bool = True) -> os.stat_result | None:
    """None: it does not exist, or cannot be read."""
    try:
        return path.stat(follow_symlinks=follow)
    except OSError:
        return None
