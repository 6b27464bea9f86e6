"""Check a path before it becomes a directory of a running node.        Floor: blobs (driver). Called by: blobs.disks.

Law: nothing is written. What belongs to someone else is refused; what only looks like a mistake is a doubt, which the
operator may override. A directory that this node has had before needs no further proof.
"""

import os
from pathlib import Path
from typing import Final

from mys3d import devices, limits
from mys3d.blobs import identity
from mys3d.blobs.depots import Depots
from mys3d.blobs.record import record_bytes
from mys3d.blobs.roster import BLOBS, is_same_place
from mys3d.blobs.volume import list_volumes
from mys3d.errors import Reason, Rejected
from mys3d.ports import NewDisk

_ROOT: Final = Path("/")
# These names are no content, and neither are hidden ones.
_HARMLESS: Final = ("lost+found", "mirror", identity.FILE + ".new", identity.STAMP_FILE, identity.STAMP_FILE + ".new")
_KEEP_SHARDS: Final = "empty the disk only when `mys3d status` reports that no shards are missing"
_NAMED_MAX: Final = 3  # entries in a message


def vet(depots: Depots, given: Path, replaced: Path | None) -> NewDisk:
    """Waits for the disk. Raises Rejected, OSError."""
    folder = _folder_at(depots, given, replaced)
    _refuse_overlap(depots, folder, replaced)
    disk, space = depots.hardware.disk_of(folder), depots.world.space(devices.nearest_existing(folder))
    found = _directory_in(depots, folder, replaced)
    if found is not None and (depots.roster.path_of(found) is not None or depots.roster.was_removed(found)):
        is_back = replaced is not None and depots.roster.id_at(replaced) == found
        return NewDisk(
            str(folder), disk, space.device, space.size_bytes, max(0, space.disk_room_bytes), is_back=is_back
        )
    if found is None:
        _refuse_content(folder)
        if folder != replaced and depots.roster.removed_at(folder) is None:
            _refuse_content(given, BLOBS)
    if space.disk_room_bytes < record_bytes(limits.blob_bytes_max):
        raise Rejected(Reason.STILL_NEEDED, f"{folder} has too little free space: {space.free_bytes} bytes")
    doubts = _doubts_of_disk(depots, folder, disk, replaced)
    if found is not None and list_volumes(folder):
        doubts.append(f"{folder} holds blobs of this cluster that may belong to another node")
    return NewDisk(str(folder), disk, space.device, space.size_bytes, space.disk_room_bytes, tuple(doubts))


def _folder_at(depots: Depots, given: Path, replaced: Path | None) -> Path:
    """Follow the custom of the other directories, so that the same path can be configured later."""
    if replaced is not None and is_same_place(given, replaced):
        return replaced
    if (removed := depots.roster.removed_at(given)) is not None:
        return removed
    is_inside = given.name != BLOBS and all(path.name == BLOBS for path in depots.folders)
    return given / BLOBS if is_inside and not identity.is_there(given) else given


def _refuse_overlap(depots: Depots, folder: Path, replaced: Path | None) -> None:
    real = Path(os.path.realpath(folder))
    for path in depots.folders:
        other = Path(os.path.realpath(path))
        if path == folder == replaced:
            if any(depot.directory.folder == path and depot.offline is None for depot in depots.each):
                raise _refusal(f"{path} is in service: name another path to replace it with")
        elif is_same_place(path, folder):
            raise _refusal(f"{path} is a directory of this node already; `mys3d disk replace` renews a failed one")
        elif real.is_relative_to(other) or other.is_relative_to(real):
            raise _refusal(f"{folder} and {path}, a directory of this node, would lie within each other")


def _directory_in(depots: Depots, folder: Path, replaced: Path | None) -> bytes | None:
    """The id of the directory of this cluster that is there. None: there is no identity."""
    if not identity.is_there(folder):
        return None
    found, cluster = identity.directory_of(folder), identity.cluster_of(folder)
    if found is None or cluster is None:
        advice = "empty the directory first"
        advice += ", unless objects need its data: `mys3d export` can read it" if list_volumes(folder) else ""
        raise _refusal(f"{folder / identity.FILE} is damaged or unreadable: {advice}")
    if cluster != depots.world.cluster_id:
        raise _refusal(f"{folder} belongs to cluster {cluster.hex()}, this is {depots.world.cluster_id.hex()}")
    if other := depots.hardware.other_node_at(folder):
        if identity.may_hold_shards(folder):
            advice = f"start that node, or let it rejoin; {_KEEP_SHARDS}"
            raise _refusal(f"{folder} may hold shards of the node {other} of this cluster: {advice}")
        raise _refusal(f"{folder} belongs to the node {other} of this cluster: empty the disk first")
    if depots.owner is not None and (objection := depots.owner.objection(folder)):
        raise _refusal(f"{objection}: use an empty disk instead")
    home = depots.roster.path_of(found)
    is_open = any(depot.id == found and depot.offline is None for depot in depots.each)
    if is_open or home not in (None, replaced):
        advice = "" if is_open else f": `mys3d disk replace {home} {folder}` takes it back"
        raise _refusal(f"{folder} holds the directory that this node knows as {home}{advice}")
    return found


def _refuse_content(folder: Path, *allowed: str) -> None:
    if not folder.exists():
        return
    if not folder.is_dir():
        raise _refusal(f"{folder} is not a directory")
    names = [name for name in sorted(os.listdir(folder)) if name not in (*allowed, *_HARMLESS) and name[0] != "."]
    if names:
        found = ", ".join(names[:_NAMED_MAX]) + (", ..." if len(names) > _NAMED_MAX else "")
        raise _refusal(f"{folder} is not empty ({found}): name an empty directory")


def _doubts_of_disk(depots: Depots, folder: Path, disk: str, replaced: Path | None) -> list[str]:
    if (point := devices.missing_mount(folder)) is not None:
        return [f"nothing is mounted at {point}, where /etc/fstab has the disk of {folder}"]
    others = [depot for depot in depots.each if depot.offline is None and depot.directory.folder != replaced]
    names = devices.merged([disk, *(depot.own_disk for depot in others)])
    for depot in others:
        if names[depot.own_disk] == names[disk]:
            return [f"{folder} is on the same disk ({disk}) as {depot.directory.folder}, so they would fail together"]
    for place in (_ROOT, *(devices.mount_of(depot.directory.folder).parent for depot in others)):
        if devices.overlap(depots.hardware.disk_of(place), disk) and not _is_mounted_below(folder, place):
            return [f"{folder} is on the same file system as {place}: is its own disk mounted?"]
    return []


def _is_mounted_below(folder: Path, place: Path) -> bool:
    return devices.mount_of(Path(os.path.realpath(folder))) != devices.mount_of(place)


def _refusal(why: str) -> Rejected:
    return Rejected(Reason.INVALID_COMMAND, why)
