"""The metrics of a node in Prometheus' text format.        Floor: web. Called by: app.

Law: a scrape costs the loop a copy of the counts; the text is written in a thread, and the library that writes it is
loaded by the first scrape. The token for metrics is valid for nothing else.
Source: Prometheus, "Exposition formats", "Metric and label naming".
"""

import hmac
from collections.abc import Awaitable, Callable, Mapping
from http import HTTPStatus
from itertools import accumulate
from typing import TYPE_CHECKING, Final

import msgspec
import trio
from quart import Blueprint, Response, request

from mys3d.errors import Unavailable
from mys3d.ports import NodeStatus
from mys3d.runtime.meters import METERS, Counter, Gauge, Histogram, Labels, Meter
from mys3d.runtime.software import import_library

if TYPE_CHECKING:
    from prometheus_client import Metric

METRICS_PATH: Final = "/metrics"
_REFUSED: Final = (
    "The metrics of this node need the bearer token of its setting admin.metrics_token. Set it, restart the node, and "
    "give it to Prometheus as credentials; or set admin.metrics_open in a network that no one else reaches.\n"
)

BUILD = Gauge("mys3d_build_info", "Always 1; the labels have the version and the node ID.", "version", "node")
TERM = Gauge("mys3d_raft_term", "The Raft term, as this node knows it.")
IS_LEADER = Gauge("mys3d_raft_is_leader", "1 on the Raft leader.")
HAS_LEADER = Gauge("mys3d_raft_has_leader", "1 while this node knows a leader. Without one nothing can be written.")
APPLIED = Gauge("mys3d_raft_applied_index", "The last log entry that this node has applied.")
COMMITTED = Gauge("mys3d_raft_commit_index", "The last log entry that this node knows to be committed.")
STALLED = Gauge("mys3d_registry_stalled", "1 while this node cannot write its registry to disk.")
DISK_SIZE = Gauge("mys3d_disk_size_bytes", "Size of the file system of a blob directory.", "directory")
DISK_FREE = Gauge("mys3d_disk_free_bytes", "Free bytes in the file system of a blob directory.", "directory")
DISK_RECLAIMABLE = Gauge(
    "mys3d_disk_reclaimable_bytes", "Bytes of deleted blobs that still take space in volumes.", "directory"
)
DISK_BLOBS = Gauge("mys3d_disk_blobs", "Blobs in a directory.", "directory")
DISK_SHARDS = Gauge("mys3d_disk_shards", "Shards of erasure-coded blobs in a directory.", "directory")
DISK_OFFLINE = Gauge("mys3d_disk_offline", "1 for a blob directory that is out of service.", "directory")
DISK_WRITABLE = Gauge("mys3d_disk_writable", "1 for a directory that takes new blobs.", "directory")
DISK_DAMAGED = Counter("mys3d_disk_damaged_blobs_total", "Blobs found damaged.", "directory")
DISK_ERRORS = Counter("mys3d_disk_errors_total", "Disk operations that failed or hung.", "directory")
DISK_LEAVING = Gauge("mys3d_disk_leaving", "1 for a directory that is being emptied for its removal.", "directory")
MIRROR_CURRENT = Gauge(
    "mys3d_mirror_current",
    "1 for a directory with a current mirror of the metadata; 0 while it is being filled, or has failed.",
    "directory",
)
COPIES_WANTED = Gauge("mys3d_disk_copies_wanted", "On how many of its disks this node should keep each blob.")
COPIES_LEAST = Gauge("mys3d_disk_copies_least", "On how many of its disks each blob is known to be.")
COPIES_LACKING = Gauge("mys3d_disk_copies_lacking_bytes", "Bytes that are still to be copied to further disks.")
DISKS_MOVING = Gauge("mys3d_disk_moving_bytes", "Bytes that are still to be moved between the disks of this node.")
SINGLE = Gauge(
    "mys3d_single_machine_blobs", "Blobs that one of two machines acknowledged alone and that lack their second copy."
)
MISSING = Gauge("mys3d_missing_blobs", "Blobs that this node should hold and does not hold yet.")
COMING = Gauge("mys3d_coming_blobs", "Missing blobs that are fully replicated elsewhere, and come here in a rebalance.")
UNFOUND = Gauge("mys3d_unfound_blobs", "Missing blobs of which no node has a copy.")
SHARDS_MISSING = Gauge("mys3d_missing_shards", "Shards that this node should hold on disks in service, and lacks.")
SHARDS_COMING = Gauge("mys3d_coming_shard_bytes", "Bytes of shards that this node has yet to receive in a rebalance.")
SCRUB_PROGRESS = Gauge("mys3d_scrub_progress_ratio", "Progress of the current scrub, from 0 to 1.")
SCRUB_FINISHED = Gauge("mys3d_scrub_finished_timestamp_seconds", "When the last full scrub ended; 0: never.")
SCRUB_OPEN = Gauge("mys3d_scrub_open_blobs", "Damaged copies that were found and are not replaced yet.")
GARBAGE = Gauge("mys3d_garbage_bytes", "Bytes of unreferenced blobs that remained after the last garbage collection.")
GARBAGE_DELETED = Counter("mys3d_garbage_deleted_bytes_total", "Bytes that garbage collection has deleted.")
_OF_DIRECTORIES: Final[tuple[Counter | Gauge, ...]] = (
    DISK_SIZE, DISK_FREE, DISK_RECLAIMABLE, DISK_BLOBS, DISK_OFFLINE, DISK_WRITABLE, DISK_LEAVING, DISK_DAMAGED,
    DISK_ERRORS, DISK_SHARDS, MIRROR_CURRENT,
)  # fmt: skip

DUTY_DONE = Gauge("mys3d_duty_done_timestamp_seconds", "When a background task last succeeded; 0: never.", "duty")
DUTY_FAILING = Gauge("mys3d_duty_failing", "1 for a background task whose last step failed.", "duty")
DUTY_PROGRESS = Gauge(
    "mys3d_duty_progress_ratio", "Progress of a background task, from 0 to 1; 1 while it is idle.", "duty"
)


class Scrape(msgspec.Struct, frozen=True):
    """The sources of a scrape, and who may request one."""

    status: Callable[[], NodeStatus]
    token: str | None = None  # None: none is accepted
    is_open: bool = False  # to everyone who reaches the port
    measures: tuple[Callable[[], Awaitable[None]], ...] = ()  # set gauges for which rows have to be read


def metrics_routes(scrape: Scrape) -> Blueprint:
    routes = Blueprint("metrics", __name__)

    @routes.get(METRICS_PATH)
    async def metrics() -> Response:
        if not scrape.is_open and not _is_admitted(scrape.token, request.headers.get("Authorization", "")):
            headers = {"www-authenticate": "Bearer", "cache-control": "no-store"}
            return Response(_REFUSED, HTTPStatus.UNAUTHORIZED.value, headers, content_type="text/plain; charset=utf-8")
        for measure in scrape.measures:
            await measure()
        _read(scrape.status())
        counted = [(meter, _copied(meter)) for meter in METERS.values()]
        try:
            text, content_type = await trio.to_thread.run_sync(_write, counted)
        except Unavailable as error:
            return refusal(HTTPStatus.SERVICE_UNAVAILABLE, str(error))
        return Response(text, HTTPStatus.OK.value, {"cache-control": "no-store"}, content_type=content_type)

    return routes


def refusal(status: HTTPStatus, why: str) -> Response:
    return Response(f"{why}\n", status.value, {"cache-control": "no-store"}, content_type="text/plain; charset=utf-8")


def _is_admitted(token: str | None, authorization: str) -> bool:
    expected = f"Bearer {token}"
    return token is not None and hmac.compare_digest(authorization.encode("latin-1", "replace"), expected.encode())


def _read(status: NodeStatus) -> None:
    """Set the gauges that are read from the state of the node."""
    raft, scrub = status.raft, status.scrub
    BUILD.set(1, status.version, status.node)
    TERM.set(raft.term)
    IS_LEADER.set(raft.is_leader)
    HAS_LEADER.set(raft.leader is not None)
    APPLIED.set(raft.applied_index)
    COMMITTED.set(raft.commit_index)
    STALLED.set(raft.is_stalled)
    MISSING.set(status.blobs_missing)
    SINGLE.set(sum(each.blobs_count for each in status.single_copies))
    COMING.set(status.blobs_coming)
    UNFOUND.set(len(status.unfound))
    SHARDS_MISSING.set(status.coding.shards_missing)
    SHARDS_COMING.set(status.coding.bytes_coming)
    GARBAGE.set(status.garbage.bytes_count)
    GARBAGE_DELETED.reach(status.garbage.deleted_bytes_count)
    for name, work in status.duties.items():
        DUTY_DONE.set(work.looked_at / 1000, name)
        DUTY_FAILING.set(bool(work.trouble), name)
        DUTY_PROGRESS.set(1 if work.share is None else work.share, name)
    _read_disks(status)
    if scrub is not None:
        SCRUB_PROGRESS.set(scrub.progress)
        SCRUB_FINISHED.set(scrub.finished_at / 1000)
        SCRUB_OPEN.set(scrub.open_count)


def _read_disks(status: NodeStatus) -> None:
    """A directory that was removed has no series, or its last values would keep alerts firing."""
    for meter in _OF_DIRECTORIES:
        meter.series.clear()
    for each in status.disk.directories:
        DISK_SIZE.set(each.size_bytes, each.path)
        DISK_FREE.set(each.free_bytes, each.path)
        DISK_RECLAIMABLE.set(each.reclaimable_bytes, each.path)
        DISK_BLOBS.set(each.blobs_count, each.path)
        DISK_SHARDS.set(each.shards_count, each.path)
        DISK_OFFLINE.set(bool(each.offline), each.path)
        DISK_WRITABLE.set(each.is_writable, each.path)
        DISK_LEAVING.set(each.is_leaving, each.path)
        DISK_ERRORS.reach(each.errors_count, each.path)
        DISK_DAMAGED.reach(each.damages_count, each.path)
    for mirror in status.mirrors.each:
        MIRROR_CURRENT.set(mirror.is_current, mirror.path)
    COPIES_WANTED.set(status.copies.wanted_count)
    COPIES_LEAST.set(status.copies.least_count)
    COPIES_LACKING.set(status.copies.bytes_lacking)
    DISKS_MOVING.set(status.copies.bytes_moving)


_Series = Mapping[Labels, float | list[float]]


def _copied(meter: Meter) -> _Series:
    """A copy that another thread may read."""
    if isinstance(meter, Histogram):
        return {labels: list(row) for labels, row in meter.series.items()}
    assert isinstance(meter, Counter | Gauge)
    return dict(meter.series)


def _write(counted: list[tuple[Meter, _Series]]) -> tuple[bytes, str]:
    """Return the text of all metrics, and its content type. Raises Unavailable."""
    import_library("prometheus_client.core")
    from prometheus_client import CollectorRegistry, ProcessCollector

    registry = CollectorRegistry()
    ProcessCollector(registry=registry)
    families = [_family(meter, series) for meter, series in counted]
    return text_of([*families, *registry.collect()])


def text_of(families: list["Metric"]) -> tuple[bytes, str]:
    """Return families as text, and its content type."""
    from prometheus_client import CONTENT_TYPE_PLAIN_0_0_4, generate_latest

    return generate_latest(_Collected(families)), CONTENT_TYPE_PLAIN_0_0_4


class _Collected(msgspec.Struct, frozen=True):
    """Families as the library wants them."""

    families: list["Metric"]

    def collect(self) -> list["Metric"]:
        return self.families


def _family(meter: Meter, series: _Series) -> "Metric":
    from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, HistogramMetricFamily

    if isinstance(meter, Histogram):
        histogram = HistogramMetricFamily(meter.name, meter.text, labels=meter.labels)
        names = [*map(str, meter.bounds), "+Inf"]
        for labels, row in series.items():
            assert isinstance(row, list)
            histogram.add_metric(labels, list(zip(names, accumulate(row[:-1]), strict=True)), row[-1])
        return histogram
    kind = CounterMetricFamily if isinstance(meter, Counter) else GaugeMetricFamily
    family = kind(meter.name, meter.text, labels=meter.labels)
    for labels, value in series.items():
        assert not isinstance(value, list)
        family.add_metric(labels, value)
    return family
