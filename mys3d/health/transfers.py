"""The progress and the remaining time of repairs and moves.

Invariant: a time is given only while every node concerned has measured progress lately, and it is that of the slowest.
Nothing here enters into what the cluster is said to survive.
Source: docs/decisions/0156-progress-is-counted-in-bytes.md.
"""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.duties.repair.progress import DISK_COPIES, NODE_COPIES, SHARDS
from mys3d.health.reports import Reports
from mys3d.health.shard_moves import move_of
from mys3d.health.states import MoveProgress, Transfer, TransferKind, TransferState
from mys3d.messages import Message
from mys3d.model.names import NodeId
from mys3d.ports import NodeStatus
from mys3d.runtime.countdown import Remaining, percent_done

_WORK: Final[dict[TransferKind, str]] = {
    "shard-rebuild": "transfers.shard-rebuild",
    "shard-rebalance": "transfers.shard-rebalance",
    "disk-repair": "transfers.disk-repair",
    "disk-rebalance": "transfers.disk-rebalance",
    "node-copies": "transfers.node-copies",
}
# What holds up one node holds up all, and the first of these is named.
_WAITS: Final[dict[TransferState, str]] = {
    "node-down": "transfers.node-down",
    "blocked": "transfers.blocked",
    "awaits-window": "transfers.awaits-window",
    "awaits-conversion": "transfers.awaits-conversion",
    "counting": "transfers.counting",
    "stalled": "transfers.stalled",
}


class _Part(NamedTuple):
    """The share of one node."""

    node: NodeId
    left_bytes: int
    wait: TransferState | None
    remaining: Remaining | None  # None: it does not answer, or runs a release that measures nothing

    @property
    def state(self) -> TransferState:
        if self.wait is not None or self.remaining is None:
            return self.wait or "running"
        if self.remaining.is_counting:
            return "counting"
        return "stalled" if self.remaining.idle_seconds >= limits.progress_stalled_seconds else "running"


def transfers_of(reports: Reports, layout: MoveProgress | None = None) -> tuple[Transfer, ...]:
    """`layout`: the progress of a running change of the layout."""
    return (*_of_shards(reports), *_of_disks(reports), *_of_nodes(reports, layout))


def _of_shards(reports: Reports) -> Iterator[Transfer]:
    plan, health = reports.plan, reports.shards
    if plan is None or not reports.coded.blobs_count:
        return
    move = move_of(plan, reports.coded, reports.answers)
    missing = {node: reports.answers[node].coding.bytes_missing for node in health.lacking}
    parts = []
    for node in sorted(move.left.keys() | missing.keys()):
        answer, left_bytes = reports.answers.get(node), move.left.get(node, 0) + missing.get(node, 0)
        wait = "node-down" if answer is None else _shard_wait(answer, plan.number)
        parts.append(_Part(node, left_bytes, wait, _remaining(answer, SHARDS)))
    if not parts:
        return
    total_bytes = move.total_bytes + sum(missing.values())
    percent = percent_done(sum(each.left_bytes for each in parts), total_bytes) if plan.moving else None
    is_rebuild = bool(missing or health.replaced)
    kind: TransferKind = "shard-rebuild" if is_rebuild else "shard-rebalance"
    yield _transfer(reports, kind, parts, percent, is_partial=is_rebuild and bool(health.stranded))


def _shard_wait(answer: NodeStatus, plan_number: int) -> TransferState | None:
    coding = answer.coding
    if coding.is_checking or coding.plan_number != plan_number:
        return "counting"
    return "blocked" if coding.repair_obstacle else "awaits-window" if coding.awaits_window else None


def _of_disks(reports: Reports) -> Iterator[Transfer]:
    """A node makes its lacking copies first, and its figures include the moves that follow."""
    repairs, moves = list[_Part](), list[_Part]()
    for node, answer in sorted(reports.answers.items()):
        if left_bytes := answer.copies.bytes_lacking + answer.copies.bytes_moving:
            part = _Part(node, left_bytes, _disk_wait(answer), _remaining(answer, DISK_COPIES))
            (repairs if answer.copies.bytes_lacking else moves).append(part)
    if repairs:
        yield _transfer(reports, "disk-repair", repairs)
    if moves:
        yield _transfer(reports, "disk-rebalance", moves)


def _disk_wait(answer: NodeStatus) -> TransferState | None:
    copies = answer.copies
    if copies.is_checking:
        return "counting"
    if copies.is_stuck:
        return "blocked"
    if copies.bytes_lacking:
        return "awaits-conversion" if answer.coding.awaits_conversion else None
    return "awaits-window" if copies.awaits_window else None


def _of_nodes(reports: Reports, layout: MoveProgress | None) -> Iterator[Transfer]:
    parts = [
        _Part(node, found.left_bytes, None if answer.disk.is_writable else "blocked", found)
        for node, answer in sorted(reports.answers.items())
        if (found := _remaining(answer, NODE_COPIES)) is not None
    ]
    if not parts:
        return
    for node, name in reports.names.items() if layout is not None else ():
        answer = reports.answers.get(node)
        if layout is not None and name in layout.waits_for and (answer is None or answer.remaining is None):
            parts.append(_Part(node, 0, "node-down" if answer is None else None, None))
    yield _transfer(reports, "node-copies", parts, None if layout is None else layout.percent)


def _remaining(answer: NodeStatus | None, kind: str) -> Remaining | None:
    return None if answer is None or answer.remaining is None else answer.remaining.get(kind)


def _transfer(
    reports: Reports,
    kind: TransferKind,
    parts: Sequence[_Part],
    percent: int | None = None,
    *,
    is_partial: bool = False,
) -> Transfer:
    """`percent`: None: that of the node which is furthest behind. A sum would fall whenever a node has finished."""
    measured = [each.remaining for each in parts if each.remaining is not None]
    if percent is None and len(measured) == len(parts):
        percent = min(each.percent for each in measured)
    if any(each.state == "counting" for each in parts):
        percent = None
    states = {each.state for each in parts}
    state: TransferState = next(filter(states.__contains__, _WAITS), "running")
    times = [each.seconds for each in measured if each.seconds is not None]
    seconds = max(times) if state == "running" and len(times) == len(parts) else None
    if state == "running":
        time = Message("transfers.time-unknown") if seconds is None else Message("transfers.time", seconds=seconds)
    else:
        waiting = [each for each in parts if each.state == state]
        idle_seconds = max((each.remaining.idle_seconds for each in waiting if each.remaining), default=0)
        time = Message(_WAITS[state], nodes=reports.named(each.node for each in waiting), seconds=idle_seconds)
    left_bytes, names = sum(each.left_bytes for each in parts), sorted(reports.named([each.node]) for each in parts)
    work = Message(_WORK[kind], nodes=", ".join(names))
    if percent is None:
        sentence = Message("transfers.left", work=work, size=left_bytes, time=time)
    else:
        sentence = Message("transfers.done-and-left", work=work, percent=percent, size=left_bytes, time=time)
    sentence = Message("transfers.partial", transfer=sentence) if is_partial else sentence
    return Transfer(kind, tuple(names), state, left_bytes, percent, seconds, is_partial, sentence)
