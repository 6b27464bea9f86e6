"""Requests of peers reach the part that answers them."""

from functools import partial
from typing import Any

from mys3d.model.audit import Question
from mys3d.model.digest import digest_of
from mys3d.model.members import PLAIN_JOIN, Addresses, Member, MemberState
from mys3d.model.names import GcEpoch, LogIndex, NodeId, Term
from mys3d.model.scrub import ScrubAction
from mys3d.node.inbound import Inbound
from mys3d.ports import DiskUsage, NodeStatus, RaftStatus

NODE = NodeId("a" * 32)


class Recorder:
    """Answers every call with its name and remembers the arguments."""

    def __init__(self) -> None:
        self.calls: list[tuple[Any, ...]] = []

    def __getattr__(self, name: str) -> Any:
        def heard(*arguments: Any) -> str:
            self.calls.append((name, *arguments))
            return name

        async def answered(*arguments: Any) -> str:
            return heard(*arguments)

        return heard if name in ("on_frame", "on_connected", "on_disconnected") else answered


async def test_each_call_is_handed_on_with_its_arguments() -> None:
    service, listener, inbound = Recorder(), Recorder(), Inbound()
    inbound.attach(service, listener, lambda _: None)
    node, digest, epoch = NodeId("b" * 32), digest_of(b"x"), GcEpoch(3)
    join: Any = "a join"
    await inbound.on_push(digest, [b"x"], epoch)
    assert await inbound.on_fetch(digest, 0, 1) == "on_fetch"
    assert await inbound.on_have([], epoch) == "on_have"
    assert await inbound.on_scrub(ScrubAction.START) == "on_scrub"
    assert await inbound.on_audit(Question()) == "on_audit"
    assert await inbound.on_ask(b"[]") == "on_ask"  # type: ignore[comparison-overlap] # of the recorder
    assert await inbound.on_join(join) == "on_join"
    inbound.on_frame(node, b"frame")
    inbound.on_connected(node)
    inbound.on_disconnected(node)
    assert await inbound.on_open_snapshot(LogIndex(7)) == "on_open_snapshot"
    assert await inbound.on_snapshot_piece(1, 2, 3, 4) == "on_snapshot_piece"
    assert service.calls == [
        ("on_push", digest, [b"x"], epoch),
        ("on_fetch", digest, 0, 1),
        ("on_have", [], epoch),
        ("on_scrub", ScrubAction.START),
        ("on_audit", Question()),
        ("on_ask", b"[]"),
        ("on_join", join, PLAIN_JOIN),
    ]
    assert listener.calls == [
        ("on_frame", node, b"frame"),
        ("on_connected", node),
        ("on_disconnected", node),
        ("on_open_snapshot", 7),
        ("on_snapshot_piece", 1, 2, 3, 4),
    ]


async def test_the_leader_is_named_where_this_node_reaches_it() -> None:
    row = Member(1, NODE, "n1", b"i" * 16, Addresses("s:1", "a:1", "old:1"), "z", 1, MemberState.ACTIVE, LogIndex(1))
    raft = RaftStatus(Term(1), NODE, (NODE,), False, LogIndex(1), LogIndex(1), LogIndex(1), {})
    for leader, address, named in [(row, "new:1", "new:1"), (row, None, "old:1"), (None, "new:1", None)]:
        service: Any = Recorder()
        service.on_status = partial(
            said, NodeStatus(NODE, raft, DiskUsage(1, 1, 1, True), 0, False, "1", leader=leader)
        )
        inbound = Inbound()
        inbound.attach(service, service, {NODE: address}.get)
        found = (await inbound.on_status()).leader
        assert (None if found is None else found.addresses.peers) == named


async def said(status: NodeStatus) -> NodeStatus:
    return status
