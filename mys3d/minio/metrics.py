"""The cluster and its nodes in the names of MinIO's metrics.        Floor: minio. Called by: web, for Prometheus.

Law: a value that mys3d does not have is left out, never invented; docs/reference/alert-rules.md names those of
MinIO's dashboard. Each copy of an object is a whole one, so of the space of all drives a part can be used: one for each
copy.
Source: MinIO's documentation, "Metrics and alerts"; its dashboards for Grafana.
"""

from dataclasses import dataclass, field
from functools import partial
from heapq import nlargest
from typing import Final

import trio

from mys3d import limits
from mys3d.admin.calls import ClusterStatus, NodeState
from mys3d.admin.monitoring.bucket_traffic import collect
from mys3d.admin.monitoring.status import cluster_status
from mys3d.admin.services import Services as Parts
from mys3d.duties.monitoring.bucket_counters import Counted
from mys3d.errors import Unavailable
from mys3d.minio.info import directories_of, set_of
from mys3d.minio.usage import ranges_of
from mys3d.model.members import Member
from mys3d.model.names import BucketId, Instant
from mys3d.model.usage import Held
from mys3d.placement.copies import write_quorum
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.buckets import bucket_name
from mys3d.registry.transaction import Reader

Value = tuple[str, float, dict[str, str]]  # a name of `TEXTS`, and labels

TEXTS: Final = {
    "minio_bucket_objects_size_distribution": "Objects of a bucket by their size.",
    "minio_bucket_quota_total_bytes": "The size quota of a bucket that has one.",
    "minio_bucket_requests_4xx_errors_total": "Requests to a bucket with a 4xx response.",
    "minio_bucket_requests_5xx_errors_total": "Requests to a bucket with a 5xx response, or one that broke off.",
    "minio_bucket_requests_canceled_total": "Requests to a bucket whose client left before their end.",
    "minio_bucket_requests_total": "Requests to a bucket.",
    "minio_bucket_traffic_received_bytes": "Bytes of the bodies of requests to a bucket.",
    "minio_bucket_traffic_sent_bytes": "Bytes of the bodies of responses from a bucket.",
    "minio_bucket_usage_deletemarker_total": "Delete markers in a bucket.",
    "minio_bucket_usage_object_total": "Objects in a bucket.",
    "minio_bucket_usage_total_bytes": "Bytes of all versions in a bucket, each counted once.",
    "minio_bucket_usage_version_total": "Versions of objects in a bucket.",
    "minio_cluster_bucket_total": "Number of buckets.",
    "minio_cluster_capacity_raw_free_bytes": "Free bytes of all drives.",
    "minio_cluster_capacity_raw_total_bytes": "Size of all drives.",
    "minio_cluster_capacity_usable_free_bytes": "Free bytes of all drives, less those of copies or parity.",
    "minio_cluster_capacity_usable_total_bytes": "Size of all drives, less that of copies or parity.",
    "minio_cluster_drive_offline_total": "Drives out of service, or of nodes that are unreachable.",
    "minio_cluster_drive_online_total": "Drives in service.",
    "minio_cluster_drive_total": "Number of drives.",
    "minio_cluster_health_erasure_set_online_drives": "Drives in service.",
    "minio_cluster_health_erasure_set_read_quorum": "Copies that a download needs.",
    "minio_cluster_health_erasure_set_status": "1 while writes are accepted.",
    "minio_cluster_health_erasure_set_write_quorum": "Copies that an upload needs.",
    "minio_cluster_health_status": "1 while writes are accepted.",
    "minio_cluster_nodes_offline_total": "Nodes that are unreachable.",
    "minio_cluster_nodes_online_total": "Nodes that are reachable.",
    "minio_cluster_objects_size_distribution": "Objects by their size.",
    "minio_cluster_usage_deletemarker_total": "Number of delete markers.",
    "minio_cluster_usage_object_total": "Number of objects.",
    "minio_cluster_usage_total_bytes": "Bytes of all versions of objects, each counted once.",
    "minio_cluster_usage_version_total": "Versions of objects.",
    "minio_cluster_write_quorum": "Copies that an upload needs.",
    "minio_heal_time_last_activity_nano_seconds": "Time since copies were last checked.",
    "minio_inter_node_traffic_received_bytes": "Bytes from other nodes.",
    "minio_inter_node_traffic_sent_bytes": "Bytes to other nodes.",
    "minio_node_drive_free_bytes": "Free bytes of a drive.",
    "minio_node_drive_offline_total": "Drives out of service.",
    "minio_node_drive_online_total": "Drives in service.",
    "minio_node_drive_total": "Number of drives.",
    "minio_node_drive_total_bytes": "Size of a drive.",
    "minio_node_drive_used_bytes": "Used bytes of a drive.",
    "minio_node_file_descriptor_limit_total": "Files and sockets that the process may have open.",
    "minio_node_file_descriptor_open_total": "Open files and sockets of the process.",
    "minio_node_io_rchar_bytes": "Bytes that the process has read, from caches too.",
    "minio_node_io_read_bytes": "Bytes that the process has read from disks.",
    "minio_node_io_wchar_bytes": "Bytes that the process has written, to caches too.",
    "minio_node_io_write_bytes": "Bytes that the process has written to disks.",
    "minio_node_process_cpu_total_seconds": "CPU time of the process.",
    "minio_node_process_resident_memory_bytes": "Resident memory of the process.",
    "minio_node_process_starttime_seconds": "When the process started, in seconds since 1970.",
    "minio_node_syscall_read_total": "Read calls of the process.",
    "minio_node_syscall_write_total": "Write calls of the process.",
    "minio_s3_requests_4xx_errors_total": "Requests with a 4xx response.",
    "minio_s3_requests_5xx_errors_total": "Requests with a 5xx response.",
    "minio_s3_requests_errors_total": "Requests with a 4xx or 5xx response.",
    "minio_s3_requests_total": "S3 requests.",
    "minio_s3_traffic_received_bytes": "Bytes of request bodies.",
    "minio_s3_traffic_sent_bytes": "Bytes of response bodies.",
    "minio_software_version_info": "Always 1; a label has the version of the node.",
    "minio_usage_last_activity_nano_seconds": "Always 0, because every write updates the usage.",
    "mys3d_bucket_compression_saved_bytes": "Bytes that compression saves in a bucket.",
    "mys3d_bucket_quota_used_ratio": "How much of the nearer limit of its quota a bucket uses.",
    "mys3d_bucket_snapshot_bytes": "Bytes that only the snapshots of a bucket still hold.",
    "mys3d_bucket_trash_bytes": "Bytes in the trash of a bucket.",
    "mys3d_user_quota_used_ratio": "How much of the nearer limit of its quota a user uses.",
    "mys3d_user_usage_bytes": "Bytes in the buckets of a user, as its quota counts them.",
    "mys3d_user_usage_objects": "Objects in the buckets of a user, as its quota counts them.",
}  # in our own words
# Operations that MinIO does not name as Amazon does. The label `api` has the others in lower case.
_APIS: Final = {
    "CreateBucket": "putbucket",
    "CreateMultipartUpload": "newmultipartupload",
    "DeleteBucketReplication": "deletebucketreplicationconfig",
    "DeleteObjects": "deletemultipleobjects",
    "GetBucketAccelerateConfiguration": "getbucketaccelerate",
    "GetBucketLifecycleConfiguration": "getbucketlifecycle",
    "GetBucketNotificationConfiguration": "getbucketnotification",
    "GetBucketReplication": "getbucketreplicationconfig",
    "GetObjectLockConfiguration": "getbucketobjectlockconfig",
    "ListObjects": "listobjectsv1",
    "ListParts": "listobjectparts",
    "ListenBucketNotification": "listennotification",
    "PostObject": "postpolicybucket",
    "PutBucketLifecycleConfiguration": "putbucketlifecycle",
    "PutBucketNotificationConfiguration": "putbucketnotification",
    "PutBucketReplication": "putbucketreplicationconfig",
    "PutObjectLockConfiguration": "putbucketobjectlockconfig",
    "UploadPart": "putobjectpart",
    "UploadPartCopy": "copyobjectpart",
}
_CHECKS: Final = ("reconciling", "scrub")  # duties that find missing and damaged copies


@dataclass(slots=True)
class Page:
    """The values that one address shows."""

    server: str = ""  # the node that shows the page, if the values of its process belong to it
    values: list[Value] = field(default_factory=list)

    def add(self, name: str, value: float, **labels: str) -> None:
        assert name in TEXTS, f"{name} has no text"
        self.values.append((name, value, labels))


async def cluster(parts: Parts) -> Page:
    """What any node knows of all, and what each node has served."""
    found = await _status(parts)
    page = Page(_server(_own(found, parts.ports)))
    _add_cluster(page, found, parts.ports)
    count = await _buckets_count(parts.ports)
    if count is not None:
        page.add("minio_cluster_bucket_total", count)
    counted = await parts.usage.census()
    if counted.is_whole:
        _add_usage(page, "minio_cluster", counted.total)
        page.add("minio_usage_last_activity_nano_seconds", 0)
    for node in found.nodes:
        _add_traffic(page, node, parts.ports.clock.now())
    return page


def _add_usage(page: Page, start: str, held: Held, **labels: str) -> None:
    page.add(f"{start}_usage_total_bytes", held.bytes_count, **labels)
    page.add(f"{start}_usage_object_total", held.objects_count, **labels)
    page.add(f"{start}_usage_version_total", held.versions_count, **labels)
    page.add(f"{start}_usage_deletemarker_total", held.markers_count, **labels)
    for name, count in ranges_of(held).items():
        page.add(f"{start}_objects_size_distribution", count, **labels, range=name)


async def one_node(parts: Parts) -> Page:
    """This node and its drives."""
    found = await _status(parts)
    own = _own(found, parts.ports)
    page = Page(_server(own))
    _add_nodes(page, found)
    _add_traffic(page, own, parts.ports.clock.now())
    _add_drives(page, own)
    return page


async def drives(parts: Parts) -> Page:
    page = Page()
    _add_drives(page, _own(await _status(parts), parts.ports))
    return page


async def buckets(parts: Parts) -> Page:
    """What the largest buckets and users hold, and what each node has served for each bucket."""
    page, counted, most = Page(), await parts.usage.census(), limits.usage_buckets_max
    for name, bucket in nlargest(most, counted.buckets.items(), key=lambda each: each[1].held.total_bytes):
        _add_usage(page, "minio_bucket", bucket.held, bucket=name)
        page.add("mys3d_bucket_trash_bytes", bucket.held.trash_bytes, bucket=name)
        page.add("mys3d_bucket_snapshot_bytes", bucket.held.snapshot_bytes, bucket=name)
        if bucket.held.saved_bytes:
            page.add("mys3d_bucket_compression_saved_bytes", bucket.held.saved_bytes, bucket=name)
        if bucket.quota is not None:
            page.add("mys3d_bucket_quota_used_ratio", bucket.quota.share(bucket.held), bucket=name)
            if bucket.quota.bytes_max is not None:
                page.add("minio_bucket_quota_total_bytes", bucket.quota.bytes_max, bucket=name)
    for owner, user in nlargest(most, counted.users.items(), key=lambda each: each[1].held.total_bytes):
        page.add("mys3d_user_usage_bytes", user.held.total_bytes, user=owner)
        page.add("mys3d_user_usage_objects", user.held.total_count, user=owner)
        if user.quota is not None:
            page.add("mys3d_user_quota_used_ratio", user.quota.share(user.held), user=owner)
    served = await collect(parts.ports, parts.bucket_counters)
    page.values += await parts.ports.registry.scan(partial(_traffic_of_buckets, served))
    return page


def _traffic_of_buckets(served: dict[Member, dict[BucketId, Counted]], reader: Reader) -> list[Value]:
    """As at MinIO, a series of errors begins with its first error."""
    page = Page()
    for member, of_member in served.items():
        for bucket_id, counted in of_member.items():
            name = bucket_name(reader, bucket_id)
            if name is None:  # it was deleted
                continue
            labels, operations = {"bucket": name, "server": member.addresses.s3}, counted.operations.values()
            page.add("minio_bucket_traffic_received_bytes", sum(each.received_bytes for each in operations), **labels)
            page.add("minio_bucket_traffic_sent_bytes", sum(each.sent_bytes for each in operations), **labels)
            for operation, counts in counted.operations.items():
                for metric, count in (
                    ("minio_bucket_requests_total", counts.requests_count),
                    ("minio_bucket_requests_4xx_errors_total", counts.refused_count),
                    ("minio_bucket_requests_5xx_errors_total", counts.failed_count),
                    ("minio_bucket_requests_canceled_total", counts.canceled_count),
                ):
                    if count:
                        page.add(metric, count, api=_APIS.get(operation, operation.lower()), **labels)
    return page.values


async def everything(parts: Parts) -> Page:
    """The address of MinIO's first metrics, which had one for all."""
    page, more = await cluster(parts), await drives(parts)
    return Page(page.server, [*page.values, *more.values])


PAGES: Final = {
    "/minio/v2/metrics/cluster": cluster,
    "/minio/v2/metrics/node": one_node,
    "/minio/v2/metrics/bucket": buckets,
    "/minio/v2/metrics/resource": drives,
    "/minio/prometheus/metrics": everything,
}


async def _status(parts: Parts) -> ClusterStatus:
    """Raises Unavailable."""
    return await cluster_status(parts.ports, parts.missing, parts.scrub)


def _own(found: ClusterStatus, ports: Ports) -> NodeState:
    """Raises Unavailable."""
    own = next((each for each in found.nodes if each.id == ports.node), None)
    if own is None:
        raise Unavailable("this node is no member of its cluster any more")
    return own


def _server(node: NodeState) -> str:
    return node.s3.rpartition("/")[2]


def _add_cluster(page: Page, found: ClusterStatus, ports: Ports) -> None:
    (count, parity), disks = set_of(found), [node.disk for node in found.nodes if not node.is_witness]
    size, free = sum(disk.size_bytes for disk in disks), sum(disk.free_bytes for disk in disks)
    page.add("minio_cluster_capacity_raw_total_bytes", size)
    page.add("minio_cluster_capacity_raw_free_bytes", free)
    page.add("minio_cluster_capacity_usable_total_bytes", size * (count - parity) // count)
    page.add("minio_cluster_capacity_usable_free_bytes", free * (count - parity) // count)
    states = [not drive.offline for node in found.nodes for drive in directories_of(node)]
    page.add("minio_cluster_drive_total", len(states))
    page.add("minio_cluster_drive_online_total", sum(states))
    page.add("minio_cluster_drive_offline_total", len(states) - sum(states))
    quorum = write_quorum(max(1, found.copies.target), queries.settings(ports.registry.view()).write_quorum)
    page.add("minio_cluster_health_status", found.writable)
    page.add("minio_cluster_write_quorum", quorum)
    place = {"pool": "0", "set": "0"}
    page.add("minio_cluster_health_erasure_set_status", found.writable, **place)
    page.add("minio_cluster_health_erasure_set_online_drives", sum(states), **place)
    page.add("minio_cluster_health_erasure_set_read_quorum", count - parity, **place)
    page.add("minio_cluster_health_erasure_set_write_quorum", quorum, **place)
    _add_nodes(page, found)


def _add_nodes(page: Page, found: ClusterStatus) -> None:
    online = sum(node.reachable for node in found.nodes)
    page.add("minio_cluster_nodes_online_total", online)
    page.add("minio_cluster_nodes_offline_total", len(found.nodes) - online)


def _add_traffic(page: Page, node: NodeState, now: Instant) -> None:
    """What a node has served and repaired. One that does not answer has no values."""
    if not node.reachable:
        return
    server, traffic = _server(node), node.traffic
    page.add("minio_software_version_info", 1, server=server, version=node.version)
    page.add("minio_s3_traffic_received_bytes", sum(traffic.received.values()), server=server)
    page.add("minio_s3_traffic_sent_bytes", sum(traffic.sent.values()), server=server)
    page.add("minio_inter_node_traffic_received_bytes", traffic.peers_received, server=server)
    page.add("minio_inter_node_traffic_sent_bytes", traffic.peers_sent, server=server)
    for operation, statuses in traffic.requests.items():
        labels = {"server": server, "api": operation.lower()}
        refused, failed = (sum(statuses[each] for each in statuses if each[0] == first) for first in "45")
        page.add("minio_s3_requests_total", sum(statuses.values()), **labels)
        page.add("minio_s3_requests_4xx_errors_total", refused, **labels)
        page.add("minio_s3_requests_5xx_errors_total", failed, **labels)
        page.add("minio_s3_requests_errors_total", refused + failed, **labels)
    checked_at = max((node.duties[name].looked_at for name in _CHECKS if name in node.duties), default=0)
    if checked_at:
        page.add("minio_heal_time_last_activity_nano_seconds", 1e6 * max(0, now - checked_at), server=server)


def _add_drives(page: Page, node: NodeState) -> None:
    server, drives = _server(node), directories_of(node)
    online = sum(not drive.offline for drive in drives)
    page.add("minio_node_drive_total", len(drives), server=server)
    page.add("minio_node_drive_online_total", online, server=server)
    page.add("minio_node_drive_offline_total", len(drives) - online, server=server)
    for each in drives:
        labels = {"server": server, "drive": each.path}
        page.add("minio_node_drive_total_bytes", each.size_bytes, **labels)
        page.add("minio_node_drive_free_bytes", each.free_bytes, **labels)
        page.add("minio_node_drive_used_bytes", each.size_bytes - each.free_bytes, **labels)


async def _buckets_count(ports: Ports) -> int | None:
    """None: there are too many to count them for each scrape."""
    count, after = 0, ""
    while count < limits.buckets_counted_max:
        found = queries.buckets(ports.registry.view(), after, limits.buckets_counted_at_once)
        count += len(found)
        if len(found) < limits.buckets_counted_at_once:
            return count
        after = found[-1].name
        await trio.lowlevel.checkpoint()
    return None
