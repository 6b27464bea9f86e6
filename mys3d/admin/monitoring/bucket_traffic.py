"""Requests, errors and bytes of buckets, collected from the counters of all nodes.

Invariant: a node that does not tell its counters is left out, and never taken for one without requests. Nodes tell how
long they have counted and not since when, so their clocks need not agree.
"""

from typing import Final

import msgspec

from mys3d.admin import calls
from mys3d.admin.buckets.contents import bucket_of
from mys3d.admin.handlers import handles
from mys3d.duties.monitoring.bucket_counters import BucketCounters, Counted, Counts
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.members import Member
from mys3d.model.names import BucketId
from mys3d.ports import Ports
from mys3d.ports.asking import ask_all
from mys3d.registry import queries
from mys3d.registry.members import BUCKET_COUNTERS

QUESTION: Final = b"bucket-counters:"  # then JSON: the id of a bucket, or null for all


@handles(calls.BucketTraffic)
async def bucket_traffic(
    ports: Ports, bucket_counters: BucketCounters, request: calls.BucketTraffic
) -> calls.TrafficOfBucket:
    """Raises Rejected NO_SUCH_BUCKET, Unavailable."""
    bucket = bucket_of(ports.registry.view(), request.bucket)
    parts, now, total = await collect(ports, bucket_counters, bucket.id), ports.clock.now(), Counts()
    if not parts:
        raise Unavailable(Message("activity.no-cluster"))
    for part in parts.values():
        for counts in part[bucket.id].operations.values():
            total.add(counts)
    starts = [max(bucket.created_at, now - round(1000 * part[bucket.id].seconds)) for part in parts.values()]
    told = {member.id for member in parts}
    silent = [member for member in queries.members(ports.registry.view()) if member.id not in told]
    return calls.TrafficOfBucket(
        nodes=tuple(sorted(member.name for member in parts)),
        away=tuple(sorted(member.name for member in silent if member.level >= BUCKET_COUNTERS)),
        outdated=tuple(sorted(member.name for member in silent if member.level < BUCKET_COUNTERS)),
        since=min(starts),
        complete_since=max(starts),
        **msgspec.structs.asdict(total),
    )


async def collect(
    ports: Ports, own: BucketCounters, bucket: BucketId | None = None
) -> dict[Member, dict[BucketId, Counted]]:
    """The counters of each member that tells them, for one bucket or for all."""
    question = QUESTION + msgspec.json.encode(bucket)

    async def ask(member: Member) -> dict[BucketId, Counted]:
        data = answer(own, question) if member.id == ports.node else await ports.peers.ask(member.id, question)
        return msgspec.msgpack.decode(data, type=dict[BucketId, Counted])

    members = queries.members(ports.registry.view())
    able = [member for member in members if member.id == ports.node or member.level >= BUCKET_COUNTERS]
    return (await ask_all(able, ask))[0]


def answer(own: BucketCounters, question: bytes) -> bytes:
    """Tell the counters of this node. No row is read, so no sleeping disk wakes. Raises Unavailable."""
    try:
        bucket = msgspec.json.decode(question.removeprefix(QUESTION), type=BucketId | None)
    except msgspec.DecodeError as error:
        raise Unavailable(Message("activity.unknown-question", error=str(error))) from error
    return msgspec.msgpack.encode(own.of_all() if bucket is None else {bucket: own.of(bucket)})
