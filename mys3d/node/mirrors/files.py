"""The small files that every mirror has: identity, keys, settings and notes.        Floor: composition root.

Called by: keeper, placing. Law: `identity` is written last and removed first, so a directory that has it is complete.
A directory without its list is an empty mount point, or a deleted one, and nothing is written there.
"""

import shutil
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Final

import structlog

from mys3d.blobs.volume import SCARCE
from mys3d.config.credentials import CREDENTIALS_NAME
from mys3d.config.remembered import REMEMBERED_NAME
from mys3d.config.sources import IDENTITY_MARK, IDENTITY_NAME, LOOPBACK_NAME, NODE_FILE
from mys3d.consensus.mirrors.filling import JOURNAL_FILES
from mys3d.consensus.mirrors.mirror_set import Place, empty_place
from mys3d.filesystem.durable import exists, list_matching, sync_folder, write_if_mounted
from mys3d.filesystem.format_numbers import renumbered
from mys3d.filesystem.own_files import remove_own
from mys3d.model.digest import digest_of
from mys3d.node.files import (
    ALERTS_FILE,
    CHARTS_FILE,
    CONVERSION_FILE,
    FILLING_FILE,
    LABELS_FILE,
    PROGRESS_FILE,
    SCRUB_FILE,
)
from mys3d.node.identity import founding, rebirth, rejoining
from mys3d.node.minio_access import PREVIOUS_NAME
from mys3d.node.mirror_lists.finding import FOLDER, LIST_NAME
from mys3d.node.ownership.stamps import HISTORY_NAME
from mys3d.peers.identity import BAR_NAME

_TLS: Final = "tls"
_KEYS: Final = (
    *(f"{_TLS}/{name}" for name in ("ca.pem", "ca.key", "node.pem", "node.key", "members.pem")), "cluster.key",
)  # fmt: skip
NAMES: Final = (
    *_KEYS, CREDENTIALS_NAME, LOOPBACK_NAME, REMEMBERED_NAME, founding.ROSTER_NAME, founding.BEGUN_NAME,
    ALERTS_FILE, CHARTS_FILE, CONVERSION_FILE, FILLING_FILE, LABELS_FILE, PROGRESS_FILE, SCRUB_FILE, NODE_FILE,
    HISTORY_NAME, PREVIOUS_NAME, IDENTITY_NAME,
)  # fmt: skip

Contents = dict[str, bytes | None]  # None: there is no such file

log = structlog.get_logger("mys3d.node")


def read_all(place: Path) -> Contents:
    """Raises OSError."""
    require_list(place)
    contents = {name: _content(place / name) for name in NAMES}
    require_list(place)  # if the disk went meanwhile, its files would count as removed, in the other mirrors too
    return _with_identity_format(contents, IDENTITY_MARK)


def digests_of(contents: Contents) -> dict[str, str]:
    """Of identity, keys and roster. Operators may edit the other files."""
    # Marking the identity must not make it look rotten.
    contents = _with_identity_format(contents, {new: old for old, new in IDENTITY_MARK.items()})
    guarded = [name for name in (*_KEYS, founding.ROSTER_NAME, IDENTITY_NAME) if name in contents]
    return {name: digest_of(contents[name] or b"").hex() for name in guarded}


def _with_identity_format(contents: Contents, changes: Mapping[int, int]) -> Contents:
    identity = contents.get(IDENTITY_NAME)
    return contents if identity is None else contents | {IDENTITY_NAME: renumbered(identity, changes)}


def best_of(copies: Sequence[Contents], digests: Mapping[str, str]) -> Contents:
    """The files of the first mirror, except those that are rotten there and whole in another one.

    A missing roster is taken from another one too: without it, the disks that were added would be forgotten.
    """
    best = dict(copies[0])
    for contents in reversed(copies):
        best |= {name: contents[name] for name, found in digests_of(contents).items() if found == digests.get(name)}
    rosters = (contents[founding.ROSTER_NAME] for contents in (best, *copies))
    best[founding.ROSTER_NAME] = next((roster for roster in rosters if roster is not None), None)
    return best


def reconciled(found: Mapping[Path, Contents | OSError], digests: Mapping[str, str]) -> Contents:
    """The files that all mirrors are to have. Raises OSError if only a mirror that was not read may have one."""
    copies = {place: each for place, each in found.items() if not isinstance(each, OSError)}
    errors = [each for each in found.values() if isinstance(each, OSError)]
    raise_if_scarce(errors)
    if not copies:
        raise errors[0]
    best = best_of(list(copies.values()), digests)
    lost = [name for name, data in best.items() if data is None and is_expected(name, digests)]
    if lost and errors:
        raise errors[0]
    if founding.ROSTER_NAME in lost:
        log.warning("no mirror in use has the list of directories: name the added disks", file=founding.ROSTER_NAME)
    for place, contents in copies.items():
        if names := sorted(name for name, _ in digests_of(best).items() - digests_of(contents).items()):
            log.warning("files of a mirror are replaced by those of another one", path=str(place), files=names)
    return best


def raise_if_scarce(errors: Iterable[OSError]) -> None:
    """Too many open files are no fault of a disk, so they must not cost a mirror."""
    for error in errors:
        if error.errno in SCARCE:
            raise error


def is_expected(name: str, digests: Mapping[str, str]) -> bool:
    """True if these digests prove that there is such a file."""
    return name in digests and digests[name] != digests_of({name: None})[name]


def write_all(place: Path, contents: Contents) -> None:
    """Write or remove the files that differ. Raises OSError."""
    require_list(place)
    for name, data in contents.items():
        path = place / name
        if data == _content(path):
            continue
        if data is None:
            path.unlink()
            sync_folder(path.parent)
            continue
        if not exists(path.parent):
            require_list(place)
            path.parent.mkdir(mode=0o700)
            sync_folder(place)
        write_if_mounted(path, data, place / LIST_NAME)
    require_list(place)  # if the disk went meanwhile, a file that was to be removed may still be on it


def write_new(place: Path, contents: Contents) -> None:
    """The files of a mirror that has just been filled. Raises OSError."""
    require_list(place)
    _remove_unfinished(place)
    write_all(place, contents)


def require_list(place: Path) -> None:
    """Raises OSError when the disk is gone, or cannot be read."""
    (place / LIST_NAME).read_bytes()


def wipe(place: Path, mirror: Place) -> None:
    """Remove a mirror that is not current, with its keys. Its list and its audit log stay. Raises OSError."""
    require_list(place)
    if place.name != FOLDER and not exists(place / BAR_NAME):  # without its identity, it would pass for a new directory
        (place / BAR_NAME).mkdir(mode=0o700)
    write_all(place, dict.fromkeys(reversed(NAMES)))
    _remove_unfinished(place)
    empty_place(mirror)
    former = list_matching(mirror.registry, rejoining.ASIDE_NAME)
    for path in rebirth.aside(place):
        remove_own(path, JOURNAL_FILES)
    for path in (*rebirth.quarantined(mirror.registry), *former):
        shutil.rmtree(path)


def _remove_unfinished(place: Path) -> None:
    """The node went on elsewhere after an interrupted rejoin or recover: a later start must not finish that."""
    for folder in (place / rejoining.FOLDER, place / founding.REFOUNDING_NAME):
        if exists(folder):
            shutil.rmtree(folder)
            sync_folder(place)


def _content(path: Path) -> bytes | None:
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return None
