"""How a blob is read: one interface, with copies and shards behind it. `scheme` says where they belong.

Invariant: a read fails only after both forms were looked for on every member. The row of a blob only says which form is
tried first, because it may be old or gone, and the blob may be converted while it is read.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final, Protocol

import trio

from mys3d import limits
from mys3d.engine.coded import CodedBlob
from mys3d.engine.hashing import matches_digest
from mys3d.engine.replicated import ReplicatedBlob
from mys3d.engine.speeds import Capacity
from mys3d.errors import Damaged, NoGoodCopy, Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.names import NodeId
from mys3d.model.shards import Form
from mys3d.ports import Bytes, GatewayPorts, ObjectPorts, Ports
from mys3d.registry import coding_plans, queries
from mys3d.registry.transaction import Reader


class BlobReader(Protocol):
    """Reads one blob in one form, for any number of tasks. Ranges are bytes [start, stop) of the blob."""

    @property
    def blob(self) -> BlobRef: ...

    @property
    def needs_final_check(self) -> bool:
        """True when ranges that their holders have verified may still not add up to the blob's digest."""

    def capacity(self) -> Capacity:
        """What the holders can send now."""

    def stripe_stop(self, start: int, stop: int, size: int) -> int:
        """Where the first request for a range ends, if requests should have about `size` bytes."""

    def is_one_request(self, start: int, stop: int) -> bool:
        """True when stripes would not bring a range sooner."""

    def needs_whole_blob(self, start: int, stop: int) -> bool:
        """True when reading a range costs as much as reading the whole blob."""

    def is_local(self, start: int, stop: int) -> bool:
        """True when `read_local` is expected to find a range."""

    def is_one_local_read(self, start: int, stop: int) -> bool:
        """True when `read` gets a range from this node's disks in one step, which is cheaper than `read_local`."""

    async def read_local(self, start: int, stop: int) -> Bytes | None:
        """Return the first verified bytes of a range from a disk of this node. None: `read` has to find them."""

    async def read(self, start: int, stop: int, *, is_stripe: bool = False) -> Bytes:
        """Return a verified range. `is_stripe`: other ranges are being read concurrently. Raises Unavailable."""

    def cached_stop(self, position: int) -> int | None:
        """Up to where the bytes from `position` are most worth taking before `forget`. None: the blob is not cached."""

    def forget(self) -> None:
        """Drop the cached bytes."""

    def report_mismatch(self) -> None:
        """Record that the ranges did not add up to the blob's digest."""

    def report_no_local_copy(self) -> None:
        """Queue a repair if this form wants a copy here."""


async def read_here(ports: ObjectPorts, digest: Digest, start: int, stop: int) -> Bytes | None:
    """As `Blobs.read`, also for a small body that is not in a volume yet."""
    carried = ports.carrier.find(digest)
    return await ports.blobs.read(digest, start, stop) if carried is None else carried[start:stop]


def has_plan(ports: ObjectPorts) -> bool:
    return queries.coding_plan(ports.registry.view()) is not None


def may_be_coded(view: Reader, digest: Digest) -> bool:
    """True when a read may depend on shards of the blob. The form of an unreferenced blob is not known."""
    return queries.form_of(view, digest) is not Form.COPIES


def is_coded_by_row(ports: Ports, digest: Digest) -> bool:
    """A blob without a row counts as coded: missing shards are noticed sooner than missing copies."""
    return has_plan(ports) and may_be_coded(ports.registry.view(), digest)


async def is_coded(ports: ObjectPorts, blob: BlobRef) -> bool:
    """As `is_coded_by_row`, in any process. Raises Unavailable."""
    if blob.length < limits.coded_bytes_min or not has_plan(ports):
        return False
    if isinstance(ports, GatewayPorts):
        return await ports.delegate.is_coded(blob.digest)
    return may_be_coded(ports.registry.view(), blob.digest)


async def source_of(ports: ObjectPorts, blob: BlobRef, *, is_background: bool = False) -> "BlobSource":
    """Open a blob of which this node has no copy. Raises Unavailable."""
    form = Form.SHARDS if await is_coded(ports, blob) else Form.COPIES
    return BlobSource(ports, blob, form, is_background=is_background)


class BlobSource:
    """Reads a blob in whichever form it has, for any number of tasks.

    `reader` is that of the form being tried. When it fails, all tasks switch to a new reader of the other form, so look
    at `reader` again after an await. After the last attempt the source is exhausted, and every read raises the errors
    of all attempts.
    """

    def __init__(self, ports: ObjectPorts, blob: BlobRef, form: Form, *, is_background: bool) -> None:
        self.blob: Final = blob
        self._ports: Final = ports
        self._is_background: Final = is_background
        self._errors: Final[list[tuple[bool, Message]]] = []  # of each attempt: whether all answered, and why
        self._is_exhausted = False
        self._form = form
        self.reader = self._open()

    async def read(self, start: int, stop: int, *, is_stripe: bool = False) -> Bytes:
        """Return verified bytes [start, stop). `is_stripe`: concurrent calls spread over the holders of copies.

        Raises Unavailable, which is a NoGoodCopy if all members have answered."""
        while not self._is_exhausted:
            reader = self.reader
            try:
                if self._errors and (local := await self._read_new_copy(start, stop)) is not None:
                    return local
                return await reader.read(start, stop, is_stripe=is_stripe)
            except Unavailable as error:
                if reader is self.reader and not self._is_exhausted:
                    self._switch_form(error)
        kind = NoGoodCopy if all(have_all_answered for have_all_answered, _ in self._errors) else Unavailable
        raise kind(Message("status.clauses", clauses=tuple(dict.fromkeys(why for _, why in self._errors))))

    async def read_after_mismatch(self) -> Bytes:
        """Return the verified blob, after its ranges did not add up to its digest. Raises Unavailable.

        Only a whole copy shows which holder sent other bytes. A decoding may choose other shards and never meet the
        wrong one, so the blob is reported first."""
        self.reader.report_mismatch()
        return await self.read(0, self.blob.length)

    async def _read_new_copy(self, start: int, stop: int) -> Bytes | None:
        """The shards may be gone because the blob has copies again, and one of them is here."""
        if self._form is Form.COPIES:
            with suppress(Damaged, Unavailable):  # the other holders are asked instead
                return await read_here(self._ports, self.blob.digest, start, stop)
        return None

    def _switch_form(self, error: Unavailable) -> None:
        """A form that was missing everywhere is tried again at the end: the blob may have been converted to it."""
        self._errors.append((isinstance(error, NoGoodCopy), message_of(error)))
        if self.blob.length < limits.coded_bytes_min:
            attempts_max = 1
        else:
            attempts_max = 3 if self._errors[0][0] and coding_plans.plan_number(self._ports.registry.view()) else 2
        if len(self._errors) >= attempts_max:
            self._is_exhausted = True
        else:
            self._form = Form.SHARDS if self._form is Form.COPIES else Form.COPIES
            self.reader = self._open()

    def _open(self) -> BlobReader:
        kind = CodedBlob if self._form is Form.SHARDS else ReplicatedBlob
        return kind(self._ports, self.blob, is_background=self._is_background)


async def rebuild(
    ports: ObjectPorts,
    blob: BlobRef,
    pieces: list[Bytes],
    admit: Callable[[int], Awaitable[int]],
    fetched: Callable[[int, float], None],
    first: NodeId | None = None,
) -> list[Bytes]:
    """Return the verified bytes of a blob, from copies or shards. Raises Unavailable, and what `admit` raises.

    `pieces` keeps the progress of an attempt that fails. `admit` waits, and returns how many of the remaining bytes to
    fetch now; `fetched` learns how many seconds they took. `first`: the holder to ask before equally good ones.
    """
    remote, start = await source_of(ports, blob, is_background=True), sum(map(len, pieces))
    if first is not None and isinstance(remote.reader, ReplicatedBlob):
        remote.reader.prefer(first)
    while start < blob.length:
        size = await admit(blob.length - start)
        began = trio.current_time()
        pieces.append(await remote.read(start, start + size))
        fetched(size, trio.current_time() - began)
        start += size
    whole, pieces[:] = pieces[:], []
    if len(whole) == 1 or await matches_digest(blob.digest, whole):
        return whole
    return [await (await source_of(ports, blob, is_background=True)).read_after_mismatch()]
