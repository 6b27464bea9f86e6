"""docs/reference/metrics.md, from the declarations of the metrics."""

import re
from collections.abc import Iterable
from importlib import import_module
from typing import Final

from mys3d import limits
from mys3d.minio.metrics import PAGES, TEXTS
from mys3d.runtime.meters import METERS, SECONDS, SERIES_MAX, Meter
from tests.manual.markdown import ROOT, code, meaning, page, paragraph, table

_INTRODUCTION: Final = f"""
This page describes every Prometheus metric. Each node serves its own at `/metrics` on the admin port, and
[metrics with MinIO's names](#minio-compatible-metrics) on the S3 port. [Monitoring](../operate/monitoring.md) explains
how to scrape them, and describes the alerts and the dashboard.

Counters start at zero when the node starts. A series with labels appears once it has a value. At `/metrics`, no label
contains a bucket, an object key or a user, and a metric has at most {SERIES_MAX:,} series; further ones are combined
under the label value `other`. The buckets of histograms end at {", ".join(f"{each:g}" for each in SECONDS)} seconds.
"""

_BUCKETS: Final = f"""
At `/minio/v2/metrics/bucket`, any node returns the requests and bytes of all nodes, with the label `server`. So give
this job one target, such as a load balancer; with several, sums count everything several times. A node that does not
answer, or runs a release before 0.14, has no series. The label `api` has MinIO's names, such as `putobjectpart`. The
busiest buckets are `topk(5, sum by (bucket) (rate(minio_bucket_requests_total[5m])))`.

The console shows the sums under a bucket's *Settings*, and `mys3d admin bucket-traffic --bucket NAME` prints them.
Both need the permission `mys3d:BucketTraffic` for `*`.

The counters are in memory, and start at zero with their node. They include its worker processes, of which a killed
one loses its last {limits.gateway_tick_seconds:g} seconds. A node counts up to {limits.bucket_counters_max:,} pairs
of a bucket and an operation. Beyond that it forgets the bucket that has had no request for longest, which starts at
zero with its next one. The series of a deleted bucket end, and a new bucket of the same name inherits nothing.

A request and its bytes are counted when it ends:
"""
_COUNTED: Final = {
    "refused, also for a wrong signature": "as a 4xx error of its bucket",
    "to a bucket that does not exist": "not at all",
    "virtual-hosted, or to a snapshot": "for its bucket",
    "to a website": "as `websitegetobject` or `websiteheadobject`",
    "a copy": "for its destination, without the bytes of the object",
    "aborted by its client": "as canceled, with the bytes that were transferred",
    "a download that the node cannot finish": "as a 5xx error",
    "a CORS preflight, one that names no operation, or one that an overloaded node turns away unread": "not at all",
    "from the console": "only if the browser uploads or downloads an object by a presigned URL",
}

# By the word after `mys3d_`.
_SECTIONS: Final = {
    "Cluster health": "build problems tolerated certificate alert duty",
    "S3 requests": "s3 read gateway gateways",
    "Raft and metadata": "raft registry mirror",
    "Disks": "disk",
    "Copies and repair": "missing coming away unfound single repair repaired late chain carried peers",
    "Erasure coding": "coded coding conversion converted shard degraded hedged",
    "Scrub and garbage collection": "scrub garbage",
    "Usage and lifecycle": "usage quota compression lifecycle trash",
    "Events and access logs": "events access",
    "Bucket replication": "replication",
    "Backups": "backup",
    "Key server": "key",
}
# From the process collector of prometheus_client.
PROCESS: Final = {
    "process_cpu_seconds_total": ("counter", "User and system CPU time."),
    "process_max_fds": ("gauge", "The limit of open file descriptors."),
    "process_open_fds": ("gauge", "Open file descriptors."),
    "process_resident_memory_bytes": ("gauge", "Resident memory."),
    "process_start_time_seconds": ("gauge", "When the process started, in Unix time."),
    "process_virtual_memory_bytes": ("gauge", "Virtual memory."),
}
# The first pattern that matches a name gives its labels, and the last words of the paths that serve it.
_MINIO: Final = {
    "minio_bucket_objects_size": ("bucket range", "bucket"),
    "minio_bucket_requests_": ("api bucket server", "bucket"),
    "minio_bucket_traffic_": ("bucket server", "bucket"),
    "(minio|mys3d)_bucket_": ("bucket", "bucket"),
    "mys3d_user_": ("user", "bucket"),
    "minio_cluster_objects_size": ("range", "cluster"),
    "minio_cluster_health_erasure": ("pool set", "cluster"),
    "minio_cluster_nodes_": ("", "cluster node"),
    "minio_(cluster|usage)_": ("", "cluster"),
    "minio_node_drive_.*_bytes": ("drive server", "node resource"),
    "minio_node_drive_": ("server", "node resource"),
    "minio_s3_requests_": ("api server", "cluster node"),
    "minio_software_": ("server version", "cluster node"),
    "minio_": ("server", "cluster node"),
}
_DECLARATION: Final = re.compile(r'(?:Counter|Gauge|Histogram)\(\s*"(mys3d_\w+)"')


def declared() -> dict[str, Meter]:
    """The metrics of mys3d by name, without any that tests have declared in this process."""
    meters = {}
    for path in (ROOT / "mys3d").rglob("*.py"):
        source = path.read_text()
        if '"mys3d_' in source and path.name != "meters.py":
            import_module(".".join(path.relative_to(ROOT).with_suffix("").parts))
            meters |= {name: METERS[name] for name in _DECLARATION.findall(source)}
    return dict(sorted(meters.items()))


def minio_labels_and_paths(name: str) -> tuple[list[str], list[str]]:
    labels, paths = next(found for pattern, found in _MINIO.items() if re.match(pattern, name))
    return labels.split(), paths.split()


def text() -> str:
    sections: dict[str, list[Meter]] = {title: [] for title in _SECTIONS}
    titles = {word: title for title, words in _SECTIONS.items() for word in words.split()}
    for name, meter in declared().items():
        sections[titles[name.split("_")[1]]].append(meter)
    blocks = [*map(paragraph, _INTRODUCTION.split("\n\n"))]
    for title, meters in sections.items():
        blocks += [f"## {title}", table(["metric", "type", "labels", "meaning"], map(_row, meters))]
    blocks += [
        "## Process",
        "These cover the main process of the node, without its gateways (worker processes).",
        table(["metric", "type", "meaning"], ([code(name), *about] for name, about in PROCESS.items())),
    ]
    return page("Metrics reference", "the declarations in mys3d and tests/manual/metrics.py", *blocks, *_minio())


def _row(meter: Meter) -> list[str]:
    return [code(meter.name), type(meter).__name__.lower(), code(*meter.labels), meaning(meter.name, meter.text)]


def _minio() -> Iterable[str]:
    yield "## MinIO-compatible metrics"
    yield paragraph(
        f"""The S3 port serves these at {code(*PAGES)}. The last path combines `cluster` and `resource`. All have the
        type `untyped`, because their names do not follow the conventions of Prometheus."""
    )
    rows = []
    for name, words in TEXTS.items():
        labels, paths = minio_labels_and_paths(name)
        rows.append([code(name), code(*labels), ", ".join(paths), meaning(name, words)])
    yield table(["metric", "labels", "paths", "meaning"], rows)
    yield "## Requests of each bucket"
    yield from map(paragraph, _BUCKETS.split("\n\n"))
    yield table(["request", "how it counts"], _COUNTED.items())
