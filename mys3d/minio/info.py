"""The cluster in MinIO's words: `mc admin info`.        Floor: minio. Called by: front.

Law: each copy of an object is a whole one, so a set of drives has as many as an object has copies, and one of them
counts for the space that can be used. MinIO's parity counts drives, so with erasure coding it is the number of drives
that may fail, in a set whose size gives about the same share of usable space as the code.
"""

from mys3d.admin.calls import ClusterStatus, NodeState
from mys3d.admin.monitoring.status import cluster_status
from mys3d.minio.calls import Desk, Fields, Nothing, call
from mys3d.model.declarations import Impact
from mys3d.model.targets import Kind
from mys3d.ports import DirectoryUsage
from mys3d.registry.targets import targets
from mys3d.registry.usage import Census
from mys3d.s3.notification import arns_of


class Info(Fields, frozen=True):
    metrics: str = ""  # clients always send it; drives have no further figures here


def _contents(found: Census) -> dict[str, object]:
    """What all buckets hold together. Without a count `mc` says nothing about it."""
    if not found.is_whole:
        return {}
    held = found.total
    return {
        "buckets": {"count": len(found.buckets)},
        "objects": {"count": held.objects_count},
        "versions": {"count": held.versions_count},
        "deletemarkers": {"count": held.markers_count},
        "usage": {"size": held.bytes_count},
    }


@call("GET", "info", Info, "admin:ServerInfo", Impact.READ)
async def info(desk: Desk, _: Info) -> object:
    found = await _status(desk)
    drives = _drives(found)
    set_count, parity = set_of(found)
    off = sum(drive["state"] != "ok" for each in drives.values() for drive in each)
    count = sum(map(len, drives.values()))
    return {
        "mode": "online",
        "region": found.cluster.region,
        "sqsARN": [arns_of(each)[1] for each in targets(desk.ports.registry.view()) if each.kind is not Kind.S3],
        "deploymentID": found.cluster.id,
        **_contents(await desk.parts.usage.census()),
        "backend": {
            "backendType": "Erasure",
            "onlineDisks": count - off,
            "offlineDisks": off,
            "standardSCParity": parity,
            "rrSCParity": parity,
            "totalSets": [-(-count // set_count)],
            "totalDrivesPerSet": [set_count],
        },
        "servers": [_server(desk, found, node, drives[node.id]) for node in found.nodes],
    }


@call("GET", "storageinfo", Nothing, "admin:StorageInfo", Impact.READ)
async def storage_info(desk: Desk, _: Nothing) -> object:
    found = await _status(desk)
    drives = _drives(found)
    set_count, parity = set_of(found)
    counts = {
        state: {
            node.s3: sum((drive["state"] == "ok") == (state == "OnlineDisks") for drive in drives[node.id])
            for node in found.nodes
        }
        for state in ("OnlineDisks", "OfflineDisks")
    }
    return {
        "Disks": [drive for each in drives.values() for drive in each],
        "Backend": {"Type": 2, **counts, "StandardSCParity": parity, "DrivesPerSet": [set_count]},
    }


async def _status(desk: Desk) -> ClusterStatus:
    return await cluster_status(desk.ports, desk.parts.missing, desk.parts.scrub)


def _server(desk: Desk, found: ClusterStatus, node: NodeState, drives: list[dict[str, object]]) -> dict[str, object]:
    scheme = desk.call.origin.partition("://")[0]
    return {
        "state": "online" if node.reachable else "offline",
        "endpoint": node.s3.rpartition("/")[2],
        "scheme": scheme,
        "uptime": node.up_seconds,
        "version": f"mys3d {node.version}",
        "network": {each.s3.rpartition("/")[2]: "online" if each.reachable else "offline" for each in found.nodes},
        "drives": drives,
        "poolNumber": 1,
        "poolNumbers": [1],
        "mem_stats": {},
        "edition": "mys3d",
    }


def _drives(found: ClusterStatus) -> dict[str, list[dict[str, object]]]:
    """The data directories of each node, by its id."""
    (set_count, _), index = set_of(found), 0
    drives: dict[str, list[dict[str, object]]] = {}
    for node in found.nodes:
        drives[node.id] = []
        for directory in directories_of(node):
            place = {"pool_index": 0, "set_index": index // set_count, "disk_index": index % set_count}
            drives[node.id].append(_drive(node, directory) | place)
            index += 1
    return drives


def set_of(found: ClusterStatus) -> tuple[int, int]:
    """The drives of a set, and how many of them count as parity."""
    drives_count = sum(len(directories_of(node)) for node in found.nodes)
    coding = found.coding
    if coding is not None and coding.parity_shards and (coding.goal == "shards" or coding.coded_blobs):
        parity = min(coding.survive, coding.parity_shards)
        count = max(1, min(drives_count, parity + max(1, round(parity * coding.data_shards / coding.parity_shards))))
        return count, min(parity, count - 1)
    copies = max(1, min(found.copies.target * found.copies_per_node, drives_count))
    return copies, copies - 1


def directories_of(node: NodeState) -> tuple[DirectoryUsage, ...]:
    """A node that does not answer has one that is offline. A witness has none."""
    if node.is_witness:
        return ()
    disk = node.disk
    offline = "" if node.reachable else "the node does not answer"
    unknown = DirectoryUsage("", 0, disk.size_bytes, disk.free_bytes, disk.blobs_count, node.reachable, offline)
    return disk.directories or (unknown,)


def _drive(node: NodeState, directory: DirectoryUsage) -> dict[str, object]:
    return {
        "endpoint": f"{node.s3}{directory.path}",
        "path": directory.path,
        "state": "offline" if directory.offline else "ok",
        "totalspace": directory.size_bytes,
        "usedspace": directory.size_bytes - directory.free_bytes,
        "availspace": directory.free_bytes,
    }
