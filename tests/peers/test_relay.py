"""Segments are forwarded as they arrive, only whole blobs are stored, and each node speaks for its own copy."""

from random import Random

import pytest
import trio

from mys3d import limits
from mys3d.errors import Damaged, Unavailable
from mys3d.model.digest import digest_of
from mys3d.peers import messages
from mys3d.peers.relay import Relay
from mys3d.ports.chains import Receipt, Result, Route

BLOB = b"0123456789"
NAME = digest_of(BLOB)


class Outlet:
    def __init__(self):
        self.segments, self.receipts, self.is_open = [], [], True

    def forward(self, node, segment, pieces):
        if self.is_open:
            self.segments.append((node, segment, b"".join(pieces)))
        return self.is_open

    def confirm(self, node, receipt):
        self.receipts.append((node, receipt.node, receipt.result))


@pytest.fixture
def outlet():
    return Outlet()


def segments(*nodes, transfer=1):
    parts = Relay("s", None, 0).split(Route(transfer, nodes, 4), NAME, [BLOB[:3], BLOB[3:]], 7)
    return [(segment, b"".join(pieces)) for segment, pieces in parts]


async def test_each_segment_is_forwarded_before_the_next_arrives(outlet):
    relay = Relay("a", outlet, 0)
    for count, (segment, data) in enumerate(segments("a", "b", "c"), 1):
        blob = relay.receive(segment, data)
        assert len(outlet.segments) == count
        assert list(relay.incoming()) == ([NAME] if blob is None else [])
    assert blob == [b"0123", b"4567", b"89"] == [data for _, _, data in outlet.segments]
    assert {(node, segment.followers) for node, segment, _ in outlet.segments} == {("b", ("c",))}


@pytest.mark.parametrize("count", range(len(BLOB) + 1))
async def test_any_number_of_bytes_can_be_sent_ahead(outlet, count):
    origin, head, route = Relay("s", outlet, 0), Relay("a", outlet, 0), Route(1, ("a",), 4)
    route = route._replace(start=origin.send_ahead(route, [BLOB[: count // 2]]))
    route = route._replace(start=origin.send_ahead(route, [BLOB[:1], BLOB[1:count]] if count else []))
    assert [head.receive(segment, data) for _, segment, data in outlet.segments] == [None] * len(outlet.segments)
    rest = origin.split(route, NAME, [BLOB[:7], BLOB[7:]], 7)
    assert route.start == count and not list(head.incoming())
    assert b"".join([head.receive(segment, b"".join(pieces)) for segment, pieces in rest][-1]) == BLOB


async def test_the_origin_hears_once_that_a_blob_is_not_forwarded_and_the_node_keeps_it(outlet):
    relay, (first, *rest) = Relay("a", outlet, 0), segments("a", "b")
    relay.receive(*first)
    outlet.is_open = False
    assert b"".join([relay.receive(*each) for each in rest][-1]) == BLOB
    assert outlet.receipts == [("s", "b", Result.SKIPPED)]


@pytest.mark.parametrize("kept", [(0, 2), (1, 2), (0, 1, 1, 2), (2,)])
async def test_a_blob_with_a_gap_is_not_stored(room, outlet, kept):
    service, parts = room.Service("a"), segments("a")
    head, follower = Relay("a", outlet, 0), Relay("b", outlet, 0)
    with pytest.raises(Damaged, match="segments"):
        await head.store(service, parts[-1][0], [head.receive(*parts[number]) for number in kept][-1])
    await follower.store(service, parts[-1][0], [follower.receive(*parts[number]) for number in kept][-1])
    assert service.pushes_begun == 0 and outlet.receipts == [("s", "b", Result.SKIPPED)]


async def test_a_follower_confirms_only_after_its_copy_is_durable(room, outlet, nursery):
    service, relay = room.Service("b"), Relay("b", outlet, 0)
    service.gate = trio.Event()
    nursery.start_soon(relay.store, service, segments("a")[-1][0], [BLOB])
    await trio.testing.wait_all_tasks_blocked()
    assert not outlet.receipts
    service.gate.set()
    await trio.testing.wait_all_tasks_blocked()
    assert outlet.receipts == [("s", "b", Result.STORED)] and service.touches == {NAME: 7}
    service.error = Unavailable("disk full")
    await relay.store(service, segments("a")[-1][0], [BLOB])
    assert outlet.receipts[-1] == ("s", "b", Result.REFUSED)


def test_a_receipt_counts_only_from_its_own_node_and_for_its_own_blob():
    relay, heard = Relay("s", None, 0), []
    transfer = relay.new_transfer()
    with relay.expect(transfer, NAME, heard.append):
        own = Receipt(transfer, NAME, "a", "b", Result.STORED)
        relay.on_receipt("a", own)
        relay.on_receipt("b", Receipt(transfer, digest_of(b"other"), "a", "b", Result.STORED))
        relay.on_receipt("b", Receipt(transfer + 1, NAME, "a", "b", Result.STORED))
        assert not heard
        relay.on_receipt("b", own)
    relay.on_receipt("b", own)
    assert heard == [own]


async def test_incomplete_blobs_are_bounded_in_size_and_in_time(outlet, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "chain_arriving_bytes_max", 12)
    relay = Relay("a", outlet, 0)
    for transfer in range(5):
        relay.receive(*segments("a", transfer=transfer)[0])
    assert len(list(relay.incoming())) == 3
    await trio.sleep(limits.chain_arriving_seconds + 1)
    assert not list(relay.incoming())
    relay.sweep(trio.current_time())
    assert [relay.receive(*each) for each in segments("a", transfer=4)[1:]] == [None, ()]


@pytest.mark.parametrize(
    ("offset", "length", "data"), [(-1, 9, b"x"), (8, 9, b"xy"), (0, limits.blob_bytes_max + 1, b"x")]
)
def test_a_segment_outside_its_blob_is_malformed(offset, length, data):
    head = messages.segment_head(messages.Segment("s", 1, "a", (), offset, NAME, 7, length))
    for payload in (head + data, head[:1], head[:-1]):
        with pytest.raises(ValueError):  # each has its own text
            messages.parse_segment(payload)


@pytest.mark.parametrize(
    ("has_plain", "ahead_bytes"),
    [
        (True, 1_000),
        *(pytest.param(*each, marks=pytest.mark.slow) for each in ((False, 0), (False, 70_000), (True, 70_000))),
    ],
)
async def test_a_blob_travels_along_real_connections(room, cluster, has_plain, ahead_bytes):
    nodes = (room.A, room.B, room.C)
    peers = [await cluster.start(node, has_plain=has_plain) for node in nodes]
    for each in peers:
        each.set_members([cluster.member(node) for node in nodes])
    links = [link for each in peers for link in each._links.values()]
    await room.until(lambda: all(link.control.is_up and link.bulk.is_up for link in links))
    await room.until(lambda: all(link.plain.is_up == has_plain for link in links))
    assert peers[0].supports_chains(room.B)
    body, heard = Random(1).randbytes(ahead_bytes if ahead_bytes > 1_000 else 700_000), []
    digest = digest_of(body)
    route = Route(transfer := peers[0].new_transfer(), nodes[1:], 256 * limits.KIB)
    route = route._replace(start=peers[0].send_ahead(route, [body[:ahead_bytes]]))
    assert route.start >= min(ahead_bytes, route.segment_bytes)
    with peers[0].expect(transfer, digest, heard.append):
        await peers[0].push_chain(route, digest, [body], 7)
        assert cluster.services[room.B].blobs == {digest: body}
        await room.until(lambda: heard)
    assert heard == [Receipt(transfer, digest, room.B, room.C, Result.STORED)]
    assert cluster.services[room.C].blobs == {digest: body} and cluster.services[room.C].touches == {digest: 7}
    assert peers[0]._links[room.C].lane_for(len(body))._session.connection.written_bytes == 0
