"""Records and raw payloads: encoded and decoded, or refused if malformed."""

import msgspec
import pytest

from mys3d.errors import Damaged, Reason, Rejected, Unavailable, message_of, record_of
from mys3d.messages import Message, verbatim
from mys3d.peers import messages
from mys3d.peers.messages import Failure, Hello, Welcome
from mys3d.ports import Compared, DiskUsage, NodeStatus, RaftStatus

DIGEST = bytes(range(32))


def test_a_push_carries_its_blob_outside_msgpack():
    payload = messages.push_head(DIGEST, 2**63) + b"blob"
    digest, touch, blob = messages.parse_push(payload)
    assert (digest, touch, bytes(blob)) == (DIGEST, 2**63, b"blob")


@pytest.mark.parametrize("size", [0, 39, 40])
def test_a_push_without_a_blob_is_refused(size):
    with pytest.raises(ValueError, match="no blob"):
        messages.parse_push(bytes(size))


def test_a_fetch_names_digest_and_range():
    assert messages.parse_fetch(messages.FETCH.pack(DIGEST, 5, 2**22)) == (DIGEST, 5, 2**22)
    with pytest.raises(ValueError, match="40 bytes"):
        messages.parse_fetch(bytes(39))


@pytest.mark.parametrize("data", [None, b"", b"bytes"])
def test_held_empty_and_missing_blobs_have_different_answers(data):
    assert messages.parse_fetched(b"".join(messages.fetched(data))) == data


@pytest.mark.parametrize("payload", [b"", b"\2abc"])
def test_a_fetched_blob_of_another_form_is_refused(payload):
    with pytest.raises(ValueError, match="0 or 1"):
        messages.parse_fetched(payload)


def test_acknowledgements_are_batched():
    assert messages.parse_pushed(messages.pushed([1, 2**32 - 1, 7])) == [1, 2**32 - 1, 7]
    with pytest.raises(ValueError, match="4 bytes each"):
        messages.parse_pushed(b"abcde")


@pytest.mark.parametrize(
    "error", [Unavailable("no disk"), Rejected(Reason.TOKEN_INVALID, "used"), Damaged(DIGEST, "", "rotten")]
)
def test_an_error_keeps_its_kind(error):
    found = messages.error_of(messages.encode(messages.failure(error, "b" * 32)))
    assert type(found) is type(error)
    if isinstance(found, Damaged):
        assert (found.digest, found.node) == (DIGEST, "b" * 32)


class OlderFailure(msgspec.Struct, array_like=True):
    kind: str
    message: str
    reason: str = ""
    digest: bytes = b""
    node: str = ""


RECORD = Message("registry.too-many-targets", most=5).about("name")


@pytest.mark.parametrize("error", [Unavailable(RECORD), Rejected(Reason.TOO_MANY, RECORD)])
def test_an_error_keeps_its_record_and_an_older_node_gets_its_text(error):
    frame = messages.encode(messages.failure(error, "b" * 32))
    record = record_of(messages.error_of(frame))
    assert (record, record.field) == (RECORD, "name")
    older = messages.decode(frame, OlderFailure)
    assert older.message == str(RECORD)
    assert message_of(messages.error_of(messages.encode(older))) == RECORD


def test_the_text_stands_in_for_a_record_that_is_unreadable_or_too_long():
    assert str(messages.error_of(messages.encode(Failure("u", "no disk", record=b"[1]")))) == "no disk"
    assert messages.failure(Unavailable(verbatim("x" * 10_000)), "b" * 32) == Failure("u", "x" * 10_000)


def test_an_unknown_kind_of_failure_or_reason_is_refused():
    for failure in (Failure("z", "later version"), Failure("r", "later version", "not-a-reason")):
        with pytest.raises(ValueError, match=r"unknown kind|not a valid Reason"):
            messages.error_of(messages.encode(failure))


def test_a_record_of_a_later_version_may_have_more_fields():
    now = {"format": 1, "cluster_id": b"c", "node": "a", "incarnation": b"i", "lane": "bulk", "later": 1}
    assert messages.decode(messages.encode(now), Hello) == Hello(1, b"c", "a", b"i", "bulk")


@pytest.mark.parametrize("payload", [b"", b"\xc1", b"\x80", messages.encode([1, 2])])
def test_a_malformed_record_is_a_value_error(payload):
    with pytest.raises(ValueError):  # the text is msgspec's
        messages.decode(payload, Hello)


def test_the_bytes_of_a_greeting_stay_readable():
    wire = bytes.fromhex(
        "85a6666f726d617401aa636c75737465725f6964c40163a46e6f6465a161ab696e6361726e6174696f6ec40169a46c616e65a462756c6b"
    )
    assert messages.decode(wire, Hello) == Hello(1, b"c", "a", b"i", "bulk")
    assert messages.encode(Hello(1, b"c", "a", b"i", "bulk")) == wire


def test_a_welcome_without_a_plain_lane_is_encoded_as_by_older_releases():
    old = {"format": 1, "cluster_id": b"c", "node": "a", "incarnation": b"i"}
    assert messages.decode(messages.encode(old), Welcome) == Welcome(1, b"c", "a", b"i", has_plain=False, secret=b"")
    assert messages.encode(Welcome(1, b"c", "a", b"i")) == messages.encode(old)


def test_a_status_of_an_older_node_has_no_checksums():
    raft = {"term": 1, "leader": None, "voters": [], "is_leader": False, "applied_index": 1, "commit_index": 1,
            "last_index": 1, "lag": {}}  # fmt: skip
    disk = {"size_bytes": 1, "free_bytes": 1, "blobs_count": 0, "is_writable": True}
    old = {"node": "n", "raft": raft, "disk": disk, "blobs_missing": 0, "reconciling": False, "version": "0"}
    assert messages.decode(messages.encode(old), NodeStatus).raft.compared == ()


def test_a_status_has_the_checksums_of_rows():
    raft = RaftStatus(1, None, (), False, 1, 1, 1, {}, (Compared(7, b"d" * 32, 3, b"\xff\x00"),))
    status = NodeStatus("n", raft, DiskUsage(1, 1, 0, True), 0, False, "0")
    assert messages.decode(messages.encode(status), NodeStatus).raft == raft


def test_an_earlier_release_requests_a_snapshot_of_any_entry():
    assert (messages.parse_since(b""), messages.parse_since(messages.encode(70_000))) == (0, 70_000)
    with pytest.raises(ValueError, match="str"):
        messages.parse_since(messages.encode("7"))


def test_a_changed_piece_of_a_snapshot_is_damaged():
    payload = b"".join(messages.pieced(b"rows"))
    assert messages.parse_piece("b" * 32, payload) == b"rows"
    for position in range(len(payload)):
        changed = bytearray(payload)
        changed[position] ^= 1
        with pytest.raises(Damaged, match="changed on its way"):
            messages.parse_piece("b" * 32, changed)
    with pytest.raises(ValueError, match="piece"):
        messages.parse_piece("b" * 32, payload[:31])
