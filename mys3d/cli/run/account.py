"""Which account a node runs as when a container starts it as root.

Invariant: the node owns its files and can do no more than its account. A mounted directory of any owner works: the node
becomes that owner, and what belongs to root is given to the account of the image. Outside the image, which names its
account in MYS3D_ACCOUNT, nothing is changed.
"""

import ctypes
import os
import stat
from itertools import islice
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo
from mys3d.config import NodeConfig
from mys3d.node.identity import belongings
from mys3d.node.mirror_lists.finding import NOTE_SUFFIX
from mys3d.node.ownership import stamps
from mys3d.node.ownership.survey import survey_for

VARIABLE: Final = "MYS3D_ACCOUNT"  # a user id, which is also that of its group; 0: root stays root
_IDS: Final = Path("/proc/self/uid_map")
_DUMPABLE: Final = 4  # PR_SET_DUMPABLE of prctl(2)


def settle(config: NodeConfig) -> None:
    """Leave root's account, if this is the image. Ends the command when the node could not use its directory."""
    named = os.environ.get(VARIABLE, "")
    if not named:
        return
    if not named.isdecimal():
        raise Failure(f"{VARIABLE} is the number of a user, found {named}", code=Exit.CONFIG)
    if os.geteuid() == 0 and named != "0" and not _is_mapped():
        is_in_volume = config.has_takeover and config.data == config.named_data
        user, group = (_reader_of_volume if is_in_volume else _owner_of)(config.data, int(named))
        try:
            if user:
                _hand_over(config, user, group)
                _become(user, group)
        except PermissionError:
            echo("mys3d: this container may not act for other users, so the node runs as root", err=True)
    _refuse_closed(config)


def _is_mapped() -> bool:
    """True where root is an ordinary account of the machine, as with a rootless engine. Source: user_namespaces(7)."""
    try:
        first = _IDS.read_text().split()
    except OSError:
        return False
    return first[:2] != ["0", "0"]


def _owner_of(data: Path, default: int) -> tuple[int, int]:
    """The owner of the data directory; the account of the image where that is root, or where there is none yet."""
    try:
        found = data.stat()
    except FileNotFoundError:
        return default, default
    return (found.st_uid, found.st_gid) if found.st_uid else (default, default)


def _reader_of_volume(data: Path, default: int) -> tuple[int, int]:
    """The first of the usual accounts that can read the volume of MinIO around `data`, whose modes must not change.

    Where only root can, the node stays root, as MinIO was.
    """
    volume, system = data.parent, data.parent / ".minio.sys"
    buckets = [
        each for each in islice(volume.iterdir(), limits.minio_batch_keys) if (system / "buckets" / each.name).exists()
    ]
    needed = dict.fromkeys([volume, system, *buckets], stat.S_IROTH | stat.S_IXOTH) | {
        system / "format.json": stat.S_IROTH
    }
    found = [(path.stat(), bits) for path, bits in needed.items() if path.exists()]
    owners = [_owner_of(path, 0) for path in (data, system, volume)]
    for user, group in (*(each for each in owners if each[0]), (default, default)):
        if all(status.st_uid == user or status.st_mode & bits == bits for status, bits in found):
            return user, group
    return 0, 0


def _hand_over(config: NodeConfig, user: int, group: int) -> None:
    """Give the node its directories, and what root has written there, as by a command typed in the container."""
    for place in _places(config):
        try:
            place.mkdir(mode=0o700, parents=True, exist_ok=True)
            _give([place, *belongings.within(config, place)], user, group)
        except OSError as error:
            if isinstance(error, PermissionError) or place in _needed(config):
                raise
    if config.state is not None:  # the directory itself is open to every account of the container
        suffixes = (".json", NOTE_SUFFIX, stamps.NOTE_SUFFIX)
        _give([path for suffix in suffixes for path in config.state.glob(f"*{suffix}")], user, group)


def _places(config: NodeConfig) -> list[Path]:
    """Of a node that exists, a stored path may be an empty mount point, or a disk of the original of a copy."""
    survey = survey_for(config)
    if survey.at(config.data) is None:
        return belongings.places(config)
    own = [
        each.path
        for each in survey.own
        if not each.is_inner_mirror and not (survey.is_copy and each in survey.uncopied)
    ]
    known = {path for each in survey.own for path in (each.path, *each.stored_paths)}
    return list(dict.fromkeys([config.data, *own, *(path for path in belongings.places(config) if path not in known)]))


def _give(paths: list[Path], user: int, group: int) -> None:
    for path in paths:
        if path.lstat().st_uid != user:  # else nothing is asked of a container or network disk that may refuse it
            os.chown(path, user, group, follow_symlinks=False)


def _needed(config: NodeConfig) -> list[Path]:
    """The directories without which the node does not start. One with mirrors reports a failed disk by itself."""
    found = survey_for(config).found
    if found is None or not found.records:
        return _places(config)
    has_other = any(place != config.data and os.access(place, os.W_OK | os.X_OK) for place in found.usable)
    return [] if has_other else [config.data, config.registry_path]


def _become(user: int, group: int) -> None:
    os.setgroups([each for each in os.getgroups() if each])  # those that the engine was told to add
    os.setgid(group)
    os.setuid(user)
    # A process that changed its user cannot read its own /proc/self until this is said: prctl(2), proc(5).
    ctypes.CDLL(None).prctl(_DUMPABLE, 1, 0, 0, 0)


def _remedy(closed: Path, user: int, group: int) -> str:
    """Root without its capabilities, as with `cap_drop: ALL`, cannot write for others, nor become them."""
    owner = closed.stat()
    if user == 0 and owner.st_uid:
        return f"give the container that user: --user {owner.st_uid}:{owner.st_gid}, or `user:` in compose"
    return f"on the host: chown -R {user}:{group} THE-DIRECTORY"


def _refuse_closed(config: NodeConfig) -> None:
    user, group = os.geteuid(), os.getegid()
    for place in _needed(config):
        existing = next(path for path in (place, *place.parents) if path.exists())
        if not os.access(existing, os.W_OK | os.X_OK):
            message = f"{existing} is not writable for user {user}"
            raise Failure(message, _remedy(existing, user, group), Exit.REFUSED)
    key = config.certificate[1] if config.certificate else None
    if key is not None and key.exists() and not os.access(key, os.R_OK):
        hint = f"on the host: chown {user} THE-FILE; or let the node run as root: {VARIABLE}=0"
        raise Failure(f"{key} is not readable for user {user}", hint, Exit.REFUSED)
