"""What buckets hold, in MinIO's words: `datausageinfo`.        Floor: minio. Called by: front, info, metrics."""

from collections.abc import Mapping
from typing import Final

from mys3d.admin.monitoring.status import cluster_status
from mys3d.errors import Unavailable
from mys3d.minio.calls import Desk, Fields, call
from mys3d.minio.info import set_of
from mys3d.model.declarations import Impact
from mys3d.model.usage import Held
from mys3d.s3 import dates

# By size, as `model.usage.SIZES`. The overlapping one is MinIO's too.
_RANGES: Final = (
    "LESS_THAN_1024_B",
    "BETWEEN_1024_B_AND_64_KB",
    "BETWEEN_64_KB_AND_256_KB",
    "BETWEEN_256_KB_AND_512_KB",
    "BETWEEN_512_KB_AND_1_MB",
    "BETWEEN_1_MB_AND_10_MB",
    "BETWEEN_10_MB_AND_64_MB",
    "BETWEEN_64_MB_AND_128_MB",
    "BETWEEN_128_MB_AND_512_MB",
    "GREATER_THAN_512_MB",
)
_SMALL: Final = "BETWEEN_1024B_AND_1_MB"


class DataUsage(Fields, frozen=True):
    capacity: str = ""  # clients always send it


@call("GET", "datausageinfo", DataUsage, "admin:DataUsageInfo", Impact.READ)
async def data_usage(desk: Desk, _: DataUsage) -> object:
    """Raises Unavailable."""
    census = await desk.parts.usage.census()
    if not census.is_whole:
        raise Unavailable("the objects are still being counted")
    found = await cluster_status(desk.ports, desk.parts.missing, desk.parts.scrub)
    (count, parity), held = set_of(found), census.total
    counted = {name: each.held for name, each in census.buckets.items()}
    size = sum(node.disk.size_bytes for node in found.nodes if not node.is_witness) * (count - parity) // count
    free = sum(node.disk.free_bytes for node in found.nodes if not node.is_witness) * (count - parity) // count
    return {
        "lastUpdate": dates.iso_date(desk.ports.clock.now()),
        "objectsCount": held.objects_count,
        "objectsTotalSize": held.bytes_count,
        "bucketsCount": len(counted),
        "bucketsUsageInfo": {name: _shown(each) for name, each in counted.items()},
        "bucketsSizes": {name: each.bytes_count for name, each in counted.items()},
        "capacity": size,
        "freeCapacity": free,
        "usedCapacity": size - free,
    }


def _shown(held: Held) -> Mapping[str, object]:
    return {
        "size": held.bytes_count,
        "objectsCount": held.objects_count,
        "versionsCount": held.versions_count,
        "deleteMarkersCount": held.markers_count,
        "objectsSizesHistogram": ranges_of(held),
    }


def ranges_of(held: Held) -> dict[str, int]:
    """Objects by the names that MinIO has for their sizes."""
    return {**dict(zip(_RANGES, held.sizes, strict=True)), _SMALL: sum(held.sizes[1:5])}
