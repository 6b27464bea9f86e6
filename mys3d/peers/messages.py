"""The messages between nodes.

Invariant: records are msgpack maps, and the handshake has a format number, so later versions may add fields. Blob bytes
are not part of the msgpack: they follow a fixed head, and are never copied for encoding.
"""

import struct
from typing import Final, TypeVar

import msgspec

from mys3d import limits
from mys3d.errors import Damaged, Reason, Rejected, Unavailable, record_of
from mys3d.messages import wire
from mys3d.model.audit import Answer
from mys3d.model.body import BlobRef
from mys3d.model.copies import Copy
from mys3d.model.digest import DIGEST_BYTES, Digest, digest_of
from mys3d.model.lineage import Lineage, Mark
from mys3d.model.members import PLAIN_JOIN, Addresses, JoinOptions
from mys3d.model.names import GcEpoch, LogIndex, NodeId
from mys3d.model.scrub import ScrubReport
from mys3d.ports import Buffer, Bytes, NodeStatus, SnapshotOffer

T = TypeVar("T")

FORMAT: Final = 1
CONTROL: Final = "control"
BULK: Final = "bulk"
PLAIN: Final = "plain"  # bulk without encryption, between nodes that are both configured for it

PUSH_HEAD: Final = struct.Struct(f">{DIGEST_BYTES}sQ")  # digest, touch; the blob follows
FETCH: Final = struct.Struct(f">{DIGEST_BYTES}sII")  # digest, start, stop
SEGMENT_HEAD: Final = struct.Struct(">H")  # bytes of the Segment that follows; then come those of the blob
_REQUEST: Final = struct.Struct(">I")


class Provenance(msgspec.Struct, frozen=True):
    """The part of a greeting by which a copy of a member is recognised."""

    process: bytes  # random, and the same until the sender stops
    lineage: Lineage  # abridged
    seen: Mark | None  # the last mark that the receiver has announced to the sender


class Hello(msgspec.Struct, frozen=True, omit_defaults=True):
    """The first frame on a connection of a member."""

    format: int
    cluster_id: bytes
    node: NodeId
    incarnation: bytes
    lane: str
    secret: bytes = b""  # of a bulk or plain lane: its keys are derived from this and the secret in Welcome
    address: str = ""  # where this node listens for peers; earlier releases do not send it
    provenance: Provenance | None = None  # releases up to 0.12 send none, and do not accept MARK


class Welcome(msgspec.Struct, frozen=True, omit_defaults=True):
    """The answer to Hello."""

    format: int
    cluster_id: bytes
    node: NodeId
    incarnation: bytes
    has_plain: bool = False  # it accepts a plain lane; earlier releases have none
    secret: bytes = b""  # see Hello; earlier releases send none on a bulk lane, which then stays in TLS
    has_chains: bool = False  # it accepts SEGMENT and RECEIPT; 0.1 and 0.2 do not
    provenance: Provenance | None = None


class Refused(msgspec.Struct, frozen=True):
    """Why a connection is closed. `reason` is a Reason, or empty if the peer may try again."""

    message: str
    reason: str = ""
    provenance: Provenance | msgspec.UnsetType = msgspec.UNSET  # with NO_SUCH_MEMBER, which an old copy may say too
    record: bytes | msgspec.UnsetType = msgspec.UNSET  # of a refused join, as in `Failure`


class Join(msgspec.Struct, frozen=True):
    """The only frame a peer without certificate may send."""

    format: int
    secret: bytes
    request_der: bytes  # certificate signing request
    node: NodeId
    name: str
    incarnation: bytes
    addresses: Addresses
    zone: str
    capacity_bytes: int | None  # None: a witness. 0.1 and 0.2 refuse that, and would else make it a storage member
    level: int = 0  # of commands that the software knows (registry/levels.py)
    now: int = 0  # its clock, milliseconds since 1970; 0: earlier releases do not send it
    options: JoinOptions = PLAIN_JOIN  # 0.1 and 0.2 neither send nor read it


class Grant(msgspec.Struct, frozen=True):
    """The ids, keys and certificates for a new member."""

    format: int
    cluster_id: bytes
    cluster_key: bytes
    authority_pem: bytes
    authority_key_pem: bytes
    certificate_pem: bytes
    seeds: dict[NodeId, str]  # peers addresses of all members
    certificates: dict[NodeId, bytes] = {}  # DER; empty while members run the first release


class Have(msgspec.Struct, frozen=True, array_like=True):
    blobs: tuple[BlobRef, ...]
    touch: GcEpoch


class Segment(msgspec.Struct, frozen=True, array_like=True):
    """Describes the next bytes of a blob that travels along a chain of nodes."""

    origin: NodeId  # gets the receipts
    transfer: int
    head: NodeId  # the node to which the origin sent it
    followers: tuple[NodeId, ...]  # that come after the receiver
    offset: int
    digest: Digest = Digest(b"")  # empty: the origin is still receiving the blob, and the next fields mean nothing
    touch: GcEpoch = GcEpoch(0)
    length: int = limits.blob_bytes_max  # of the whole blob

    def may_be_declined(self) -> bool:
        """A busy link begins no blob and takes nothing ahead, but finishes a blob that is complete at its origin."""
        return self.offset == 0 or not self.digest


class Piece(msgspec.Struct, frozen=True, array_like=True):
    """Bytes [start, stop) of a file of a snapshot."""

    snapshot: int
    file: int
    start: int
    stop: int


class Failure(msgspec.Struct, frozen=True, array_like=True):
    """An error that is sent to the caller: `u` Unavailable, `r` Rejected, `d` Damaged."""

    kind: str
    message: str
    reason: str = ""
    digest: bytes = b""
    node: str = ""
    record: bytes = b""  # of `message`, see `wire.pack`; older nodes neither send nor read it


def encode(message: object) -> bytes:
    return msgspec.msgpack.encode(message)


def decode(payload: Buffer, kind: type[T]) -> T:
    """Raises ValueError (msgspec.DecodeError is one) if the payload is malformed."""
    return msgspec.msgpack.decode(payload, type=kind)


def push_head(digest: Digest, touch: GcEpoch) -> bytes:
    return PUSH_HEAD.pack(digest, touch)


def parse_push(payload: Buffer) -> tuple[Digest, GcEpoch, memoryview]:
    """Raises ValueError if there is no blob."""
    if len(payload) <= PUSH_HEAD.size:
        raise ValueError(f"a push of {len(payload)} bytes holds no blob")
    digest, touch = PUSH_HEAD.unpack_from(payload)
    return Digest(digest), GcEpoch(touch), memoryview(payload)[PUSH_HEAD.size :]


def segment_head(segment: Segment) -> bytes:
    encoded = encode(segment)
    return SEGMENT_HEAD.pack(len(encoded)) + encoded


def segment_head_bytes(payload: Buffer) -> int:
    """How much of a SEGMENT payload comes before the blob's bytes. Raises ValueError."""
    if len(payload) < SEGMENT_HEAD.size:
        raise ValueError(f"a segment of {len(payload)} bytes has no head")
    size: int = SEGMENT_HEAD.unpack_from(payload)[0]
    return SEGMENT_HEAD.size + size


def parse_segment(payload: Buffer) -> tuple[Segment, memoryview]:
    """Raises ValueError."""
    whole, size = memoryview(payload), segment_head_bytes(payload)
    segment, data = decode(whole[SEGMENT_HEAD.size : size], Segment), whole[size:]
    if not 0 <= segment.offset <= segment.offset + len(data) <= segment.length <= limits.blob_bytes_max:
        raise ValueError(f"{len(data)} bytes at {segment.offset} are not part of a blob of {segment.length} bytes")
    if len(segment.digest) not in (0, DIGEST_BYTES) or len(segment.followers) >= limits.replicas_max:
        raise ValueError("a segment has a malformed digest, or more followers than a blob has homes")
    return segment, data


def parse_fetch(payload: Buffer) -> tuple[Digest, int, int]:
    """Raises ValueError."""
    if len(payload) != FETCH.size:
        raise ValueError(f"a fetch has {FETCH.size} bytes, found {len(payload)}")
    digest, start, stop = FETCH.unpack(payload)
    return Digest(digest), start, stop


def fetched(data: Buffer | None) -> tuple[bytes, Buffer]:
    """The two pieces of a FETCHED payload: whether the blob is held, and its bytes."""
    return (b"\0", b"") if data is None else (b"\1", data)


def parse_fetched(payload: Buffer) -> Bytes | None:
    """Return the blob: a view of the payload if it is large, else a copy. None: not held. Raises ValueError."""
    if not payload or payload[0] > 1:
        raise ValueError("a fetched blob begins with 0 or 1")
    if not payload[0]:
        return None
    data = memoryview(payload)[1:]
    return data if len(data) > limits.receive_bytes else bytes(data)


def parse_held(payload: Buffer) -> tuple[bool, ...]:
    return decode(payload, tuple[bool, ...])


def parse_since(payload: Buffer) -> LogIndex:
    """The oldest log entry at which a snapshot is useful. Earlier releases send nothing: any is. Raises ValueError."""
    return LogIndex(decode(payload, int) if payload else 0)


def parse_offer(payload: Buffer) -> SnapshotOffer:
    return decode(payload, SnapshotOffer)


def pieced(data: bytes) -> tuple[bytes, bytes]:
    """The two pieces of a PIECED payload: the digest of the bytes, and the bytes."""
    return digest_of(data), data


def parse_piece(node: NodeId, payload: Buffer) -> bytes:
    """Raises ValueError; Damaged if the bytes are not those that `node` read."""
    if len(payload) < DIGEST_BYTES:
        raise ValueError(f"a piece of a snapshot of {len(payload)} bytes")
    digest, data = bytes(payload[:DIGEST_BYTES]), bytes(memoryview(payload)[DIGEST_BYTES:])
    if digest_of(data) != digest:
        raise Damaged(digest, node, f"a piece of {len(data)} bytes of a snapshot of node {node} was changed on its way")
    return data


def parse_status(payload: Buffer) -> NodeStatus:
    return decode(payload, NodeStatus)


def parse_scrub_report(payload: Buffer) -> ScrubReport:
    return decode(payload, ScrubReport)


def parse_audit_answer(payload: Buffer) -> Answer:
    return decode(payload, Answer)


def parse_copies(payload: Buffer) -> tuple[Copy, ...]:
    return decode(payload, tuple[Copy, ...])


def pushed(requests: list[int]) -> bytes:
    """One frame that acknowledges all of these pushes."""
    return struct.pack(f">{len(requests)}I", *requests)


def parse_pushed(payload: Buffer) -> list[int]:
    """Raises ValueError."""
    if len(payload) % _REQUEST.size:
        raise ValueError(f"acknowledgements are {_REQUEST.size} bytes each, found {len(payload)}")
    return [request for (request,) in _REQUEST.iter_unpack(payload)]


def failure(error: Unavailable | Rejected | Damaged, node: NodeId) -> Failure:
    match error:
        case Rejected(reason=reason, detail=detail):
            return Failure("r", detail, str(reason), record=wire.pack(error.record))
        case Damaged(digest=digest):
            return Failure("d", str(error), digest=digest, node=error.node or node)
        case _:
            return Failure("u", str(error), record=wire.pack(record_of(error)))


def error_of(payload: Buffer) -> Exception:
    """The error in a FAILED frame. Raises ValueError if its kind is unknown."""
    found = decode(payload, Failure)
    match found.kind:
        case "r":
            return Rejected(Reason(found.reason), wire.unpack(found.record, found.message))
        case "d":
            return Damaged(found.digest, found.node, found.message)
        case "u":
            return Unavailable(wire.unpack(found.record, found.message))
        case _:
            raise ValueError(f"an unknown kind of failure: {found.kind!r}")
