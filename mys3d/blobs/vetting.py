"""Check a path before it becomes a directory of a running node, and the room before a directory leaves.

Invariant: nothing is written. What belongs to someone else is refused; what only looks like a mistake is a doubt, which
the operator may override. A directory that this node has had before needs no further proof.
"""

import os
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from dataclasses import replace
from pathlib import Path
from typing import Final

from mys3d import limits
from mys3d.blobs import identity
from mys3d.blobs.directories import BlobDirectories
from mys3d.blobs.record import record_bytes
from mys3d.blobs.roster import BLOBS, is_same_place
from mys3d.blobs.serving.directory import BlobDirectory
from mys3d.blobs.volume import list_volumes
from mys3d.disks import devices
from mys3d.disks.backing import backing_of
from mys3d.errors import Reason, Rejected, Unavailable, own_message_of
from mys3d.filesystem import modes
from mys3d.filesystem.durable import exists, is_directory, nearest_existing
from mys3d.messages import Message, Remedy
from mys3d.placement.copies import usable_bytes
from mys3d.ports import NewDisk

_ROOT: Final = Path("/")
# These names are no content, and neither are hidden ones.
_HARMLESS: Final = ("lost+found", "mirror", identity.FILE + ".new", identity.STAMP_FILE, identity.STAMP_FILE + ".new")
_NAMED_MAX: Final = 3  # entries in a message


def vet(directories: BlobDirectories, given: Path, replaced: Path | None) -> NewDisk:
    """Waits for the disk. Raises Rejected, Unavailable, OSError.

    A doubt comes before missing permissions: no one should be told to hand over an empty mount point.
    """
    disk = given.parent if given == replaced and given.name == BLOBS else given
    if os.path.isdir(disk) and not os.access(disk, os.R_OK | os.X_OK):
        raise _refusal(modes.why_unwritable(disk))
    with _naming_container(given) if replaced in (given, given / BLOBS) else nullcontext():
        new = _examine(directories, given, replaced)
    if not new.doubts:
        refuse_unwritable(Path(new.path))
    return new


def refuse_unwritable(folder: Path) -> None:
    """Waits for the disk. Raises Rejected, OSError."""
    if not modes.is_writable(folder):
        # On a new disk, the metadata may belong beside the blobs.
        is_alone = folder.name == BLOBS and not exists(folder) and not _content(folder.parent)
        raise _refusal(modes.why_unwritable(folder.parent if is_alone else folder))


@contextmanager
def _naming_container(folder: Path) -> Iterator[None]:
    """Add to the errors of an unreadable disk that a container still has it, also after the host has swapped it."""
    try:
        yield
    except (OSError, Rejected) as error:
        cause, is_refusal = own_message_of(error), isinstance(error, Rejected)
        is_unreadable = not is_refusal or cause.is_a("disks.damaged-identity", "disks.damaged-identity-with-data")
        if not is_unreadable or not backing_of(folder).is_held_by_container:
            raise
        why = Message("hosts.held-by-container", path=folder, cause=cause)
        raise (_refusal(why) if is_refusal else Unavailable(why)) from error


def _examine(directories: BlobDirectories, given: Path, replaced: Path | None) -> NewDisk:
    folder = _folder_at(directories, given, replaced)
    _refuse_overlap(directories, folder, replaced)
    disk, space = directories.disk_of(folder), directories.world.space(nearest_existing(folder))
    room_bytes, disk_class = max(0, space.disk_room_bytes), directories.hardware.local.class_of(folder)
    new = NewDisk(str(folder), disk, space.device, space.size_bytes, room_bytes, disk_class=disk_class)
    found = _directory_in(directories, folder, replaced)
    if found is not None and (directories.roster.path_of(found) is not None or directories.roster.was_removed(found)):
        is_back = replaced is not None and directories.roster.id_at(replaced) == found
        return replace(new, is_back=is_back)
    if found is None:
        _refuse_content(folder)
        if folder != replaced and directories.roster.removed_at(folder) is None:
            _refuse_content(given, BLOBS)
    has_blobs = found is not None and bool(list_volumes(folder))
    is_full = space.disk_room_bytes < record_bytes(limits.blob_bytes_max)
    if is_full and (replaced is not None or not has_blobs):  # a disk that is added for its blobs may be full
        raise Rejected(Reason.STILL_NEEDED, Message("disks.too-small", path=folder, bytes=space.free_bytes))
    doubts = _doubts_of_disk(directories, folder, disk, replaced)
    if has_blobs:
        doubts.append(Message("disks.unknown-blobs", path=folder))
    if is_full:
        doubts.append(Message("disks.added-full", path=folder))
    return replace(new, doubts=tuple(doubts))


def _folder_at(directories: BlobDirectories, given: Path, replaced: Path | None) -> Path:
    """Follow the custom of the other directories, so that the same path can be configured later."""
    if replaced is not None and is_same_place(given, replaced):
        return replaced
    if (removed := directories.roster.removed_at(given)) is not None:
        return removed
    is_inside = given.name != BLOBS and all(path.name == BLOBS for path in directories.folders)
    return given / BLOBS if is_inside and not identity.is_there(given) else given


def _refuse_overlap(directories: BlobDirectories, folder: Path, replaced: Path | None) -> None:
    real = Path(os.path.realpath(folder))
    for path in directories.folders:
        other = Path(os.path.realpath(path))
        if path == folder == replaced:
            if any(directory.folder == path and directory.offline is None for directory in directories.each):
                raise _refusal(Message("disks.directory-in-service", path=path))
        elif is_same_place(path, folder):
            raise _refusal(Message("disks.already-a-directory", path=path))
        elif real.is_relative_to(other) or other.is_relative_to(real):
            raise _refusal(Message("disks.nested", path=folder, other=path))


def _directory_in(directories: BlobDirectories, folder: Path, replaced: Path | None) -> bytes | None:
    """The id of the directory of this cluster that is there. None: there is no identity."""
    if not identity.is_there(folder):
        return None
    found, cluster = identity.directory_of(folder), identity.cluster_of(folder)
    if found is None or cluster is None:
        if list_volumes(folder):
            raise _refusal(Message("disks.damaged-identity-with-data", path=folder / identity.FILE))
        raise _refusal(Message("disks.damaged-identity", path=folder / identity.FILE))
    if cluster != directories.world.cluster_id:
        raise _refusal(
            Message("disks.other-cluster", path=folder, other=cluster.hex(), cluster=directories.world.cluster_id.hex())
        )
    if other := directories.hardware.other_node_at(folder):
        if identity.may_hold_shards(folder):
            raise _refusal(Message("disks.other-node-with-shards", path=folder, node=other))
        raise _refusal(Message("disks.other-node", path=folder, node=other))
    if directories.owner is not None and (objection := directories.owner.objection(folder)):
        raise _refusal(Message("disks.other-copy-of-node", objection=objection))
    home = directories.roster.path_of(found)
    is_open = any(directory.id == found and directory.offline is None for directory in directories.each)
    if is_open:
        raise _refusal(Message("disks.duplicate", path=folder, other=str(home)))
    if home not in (None, replaced):
        if folder == replaced:  # `disk replace` cannot give it a path that another directory has
            raise _refusal(Message("disks.at-other-mount-point", path=folder, other=str(home)))
        remedy = Remedy("disk-replace", {"path": str(home), "new_path": str(folder)})
        raise _refusal(Message("disks.moved", path=folder, other=str(home)).with_remedy(remedy))
    return found


def _refuse_content(folder: Path, *allowed: str) -> None:
    if not exists(folder):
        return
    if not is_directory(folder):
        raise _refusal(Message("disks.not-a-directory", path=folder))
    if names := [name for name in _content(folder) if name not in allowed]:
        shown = (*names[:_NAMED_MAX], "...") if len(names) > _NAMED_MAX else tuple(names)
        raise _refusal(Message("disks.not-empty", path=folder, names=shown))


def _content(folder: Path) -> list[str]:
    names = sorted(os.listdir(folder)) if exists(folder) else []
    return [name for name in names if name not in _HARMLESS and name[0] != "."]


def _doubts_of_disk(directories: BlobDirectories, folder: Path, disk: str, replaced: Path | None) -> list[Message]:
    if (point := devices.missing_mount(folder)) is not None:
        return [Message("disks.not-mounted", path=folder, point=point)]
    others = [directory for directory in directories.each if directory.offline is None and directory.folder != replaced]
    names = devices.merged([disk, *(directory.own_disk for directory in others)])
    for directory in others:
        if names[directory.own_disk] == names[disk]:
            return [Message("disks.same-disk", path=folder, disk=disk, other=directory.folder)]
    for place in (_ROOT, *(devices.mount_of(directory.folder).parent for directory in others)):
        if devices.overlap(directories.disk_of(place), disk) and not _is_mounted_below(folder, place):
            return [Message("disks.same-file-system", path=folder, place=place)]
    return []


def _is_mounted_below(folder: Path, place: Path) -> bool:
    return devices.mount_of(Path(os.path.realpath(folder))) != devices.mount_of(place)


def _refusal(why: Message) -> Rejected:
    return Rejected(Reason.INVALID_COMMAND, why)


def check_rest(directories: BlobDirectories, leaving: BlobDirectory, new: NewDisk | None) -> None:
    """Raise Rejected unless the directories that stay can hold all copies.

    Shards may go to other nodes, so their room is judged for the whole cluster (admin/topology/replanning.py)."""
    lineup, folder = directories.lineup(), leaving.folder
    staying = [directory for directory in lineup.serving if directory is not leaving and not directory.is_leaving]
    sizes: Counter[str] = Counter({} if new is None else {new.disk: new.room_bytes})
    for directory in staying:
        sizes[directory.disk] += _copy_bytes(directory) + directory.storage.reclaimable_bytes
    for directory in {(directory.disk, directory.device): directory for directory in staying}.values():
        sizes[directory.disk] += max(0, directory.storage.space().disk_room_bytes)
    count = lineup.copies_count
    if len(sizes) < count:
        refusal = Message("disks.too-few-for-copies", path=folder, count=count, left=len(sizes))
        raise Rejected(Reason.STILL_NEEDED, refusal)
    needed = sum(map(_copy_bytes, lineup.serving)) // count
    if (usable := usable_bytes(list(sizes.values()), count)) < needed:
        raise Rejected(Reason.STILL_NEEDED, Message("disks.no-room-left", path=folder, room=usable, held=needed))


def _copy_bytes(directory: BlobDirectory) -> int:
    return directory.index.held_bytes - directory.index.shards.held_bytes
