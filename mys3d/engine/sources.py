"""One blob, read from copies or from shards.        Floor: engine. Called by: get, stripes, holdings, repair.

The row of a blob only says which form is tried first. It may be old or gone, and the blob may be converted while it is
read. So a read fails only after both forms were looked for on every member.
"""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

import trio

from mys3d import limits
from mys3d.engine.coded import CodedBlob
from mys3d.engine.hashing import names
from mys3d.engine.scheme import Capacity, RemoteBlob
from mys3d.errors import Damaged, NoGoodCopy, Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.shards import Form
from mys3d.ports import Bytes, GatewayPorts, ObjectPorts, Ports
from mys3d.registry import coding_plans, queries


async def read_here(ports: ObjectPorts, digest: Digest, start: int, stop: int) -> Bytes | None:
    """As `Blobs.read`, also for a small body that is not in a volume yet."""
    carried = ports.carrier.find(digest)
    return await ports.blobs.read(digest, start, stop) if carried is None else carried[start:stop]


def has_plan(ports: ObjectPorts) -> bool:
    return queries.coding_plan(ports.registry.view()) is not None


def is_coded_by_row(ports: Ports, digest: Digest) -> bool:
    """A blob without a row counts as coded: missing shards are noticed sooner than missing copies."""
    return has_plan(ports) and queries.form_of(ports.registry.view(), digest) is not Form.COPIES


def want_copy(ports: ObjectPorts, blob: BlobRef) -> None:
    """Queue the repair of this node's copy, unless the blob is coded. For a gateway its node decides that."""
    needs_no_row = blob.length < limits.coded_bytes_min or isinstance(ports, GatewayPorts)
    if needs_no_row or queries.form_of(ports.registry.view(), blob.digest) is not Form.SHARDS:
        ports.repairs.want(blob)


async def source_of(ports: ObjectPorts, blob: BlobRef, *, is_background: bool = False) -> "BlobSource":
    """For a blob of which this node has no copy. Raises Unavailable."""
    if blob.length < limits.coded_bytes_min or not has_plan(ports):
        is_coded = False
    elif isinstance(ports, GatewayPorts):
        is_coded = await ports.delegate.is_coded(blob.digest)
    else:
        is_coded = is_coded_by_row(ports, blob.digest)
    return BlobSource(ports, blob, Form.SHARDS if is_coded else Form.COPIES, is_background=is_background)


class BlobSource:
    """Read by any number of tasks. When one form fails, all of them turn to the other one."""

    def __init__(self, ports: ObjectPorts, blob: BlobRef, form: Form, *, is_background: bool) -> None:
        self.blob: Final = blob
        self._ports: Final = ports
        self._is_background: Final = is_background
        self._errors: Final[list[tuple[bool, str]]] = []  # of the attempts: whether all members answered, and why
        self._is_exhausted = False
        self._reader = self._open(form)

    @property
    def coded(self) -> CodedBlob | None:
        """None: it is being read from copies."""
        return self._reader if isinstance(self._reader, CodedBlob) else None

    def capacity(self) -> Capacity:
        return self._reader.capacity()

    def stripe_stop(self, start: int, stop: int, size: int) -> int:
        """Where the first request for bytes [start, stop) ends, if requests should have about `size` bytes."""
        coded = self.coded
        if coded is None:
            return min(start + size, stop)
        is_whole = coded.can_join(start, stop) or coded.must_decode(start, stop)
        return stop if is_whole else min(start + size, stop, coded.shard_stop(start))

    def is_one_request(self, start: int, stop: int) -> bool:
        """True when stripes would not bring these bytes sooner."""
        size = stop - start
        if isinstance(self._reader, CodedBlob):
            return self.stripe_stop(start, stop, limits.read_piece_bytes) == stop
        return size <= limits.read_piece_bytes or (
            size <= limits.read_piece_bytes_max and self._reader.expected_seconds(size) <= limits.fetch_piece_seconds
        )

    def forget(self) -> None:
        """Drop the bytes that were kept for decoding, or were decoded."""
        if (coded := self.coded) is not None:
            coded.forget()

    async def read(self, start: int, stop: int, *, is_stripe: bool = False) -> Bytes:
        """Return verified bytes [start, stop). `is_stripe`: concurrent calls spread over the holders of copies.

        Raises Unavailable, which is a NoGoodCopy if all members have answered."""
        while not self._is_exhausted:
            reader = self._reader
            try:
                if isinstance(reader, CodedBlob):
                    return await reader.read(start, stop)
                if self._errors and (local := await self._read_new_copy(start, stop)) is not None:
                    return local
                return await (reader.read_from_quickest if is_stripe else reader.read)(start, stop)
            except Unavailable as error:
                if reader is self._reader and not self._is_exhausted:
                    self._turn(error)
        kind = NoGoodCopy if all(have_all_answered for have_all_answered, _ in self._errors) else Unavailable
        raise kind("; ".join(dict.fromkeys(why for _, why in self._errors)))

    async def read_after_mismatch(self) -> Bytes:
        """Return the verified blob, after its ranges did not add up to its digest. Raises Unavailable.

        Only a whole copy shows which holder sent other bytes. A decoding may choose other shards and never meet the
        wrong one, so the blob is reported first."""
        if self.coded is not None:
            self.coded.report_mismatch()
        return await self.read(0, self.blob.length)

    async def _read_new_copy(self, start: int, stop: int) -> Bytes | None:
        """The shards may be gone because the blob has copies again, and one of them is here."""
        with suppress(Damaged):
            return await read_here(self._ports, self.blob.digest, start, stop)
        return None

    def _turn(self, error: Unavailable) -> None:
        """A form that was missing everywhere is tried again at the end: the blob may have been converted to it."""
        self._errors.append((isinstance(error, NoGoodCopy), str(error)))
        if self.blob.length < limits.coded_bytes_min:
            attempts_max = 1
        else:
            attempts_max = 3 if self._errors[0][0] and coding_plans.plan_number(self._ports.registry.view()) else 2
        if len(self._errors) >= attempts_max:
            self._is_exhausted = True
        else:
            self._reader = self._open(Form.SHARDS if self.coded is None else Form.COPIES)

    def _open(self, form: Form) -> RemoteBlob | CodedBlob:
        kind = CodedBlob if form is Form.SHARDS else RemoteBlob
        return kind(self._ports, self.blob, is_background=self._is_background)


async def rebuild(
    ports: ObjectPorts,
    blob: BlobRef,
    pieces: list[Bytes],
    admit: Callable[[int], Awaitable[int]],
    fetched: Callable[[int, float], None],
) -> list[Bytes]:
    """Return the verified bytes of a blob, from copies or shards. Raises Unavailable, and what `admit` raises.

    `pieces` keeps the progress of an attempt that fails. `admit` waits, and returns how many of the remaining bytes to
    fetch now; `fetched` learns how many seconds they took.
    """
    remote, start = await source_of(ports, blob, is_background=True), sum(map(len, pieces))
    while start < blob.length:
        size = await admit(blob.length - start)
        began = trio.current_time()
        pieces.append(await remote.read(start, start + size))
        fetched(size, trio.current_time() - began)
        start += size
    whole, pieces[:] = pieces[:], []
    if len(whole) == 1 or await names(blob.digest, whole):
        return whole
    return [await (await source_of(ports, blob, is_background=True)).read_after_mismatch()]
