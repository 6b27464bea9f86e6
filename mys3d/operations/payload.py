"""The body of a request as its operation reads it.        Floor: operations. Called by: dispatch, operations.

Law: an operation sees object bytes only: framing is undone here, chunk signatures are checked here, and never more
bytes than the request declared.
"""

from functools import partial
from typing import Final

from mys3d import limits
from mys3d.config import saved_text
from mys3d.engine.budget import Reservation
from mys3d.engine.hashing import BodyHashes
from mys3d.engine.intake import KnownSource, Pause
from mys3d.errors import S3Error, Unavailable
from mys3d.messages import Message
from mys3d.runtime.threads import in_turn
from mys3d.s3 import promises, schema
from mys3d.s3.chunked import ChunkedDecoder, ChunkSigner
from mys3d.s3.message import BodySource, KnownBody
from mys3d.s3.promises import Promises


class Payload(KnownSource):
    """The bytes inside a body, pulled on demand. Given to the engine as the source of a PUT."""

    def __init__(self, body: BodySource, promised: Promises, signer: ChunkSigner | None = None) -> None:
        self.promised: Final = promised
        self._body: Final = body
        self._known: Final = body if promised.length and isinstance(body, KnownBody) else None
        self._decoder: Final = ChunkedDecoder(promised.trailers, signer) if promised.framing.is_chunked else None
        self._ready: list[bytes] = []  # decoded pieces not returned yet, last first
        self._left = promised.length  # None: no length was promised
        self._seen = 0  # bytes, while none was promised

    @property
    def trailers(self) -> dict[str, str]:
        return {} if self._decoder is None else self._decoder.trailers

    async def read(self) -> bytes:
        """Return the next object bytes, or b"" at the end. Raises S3Error."""
        piece = await self._body.read() if self._decoder is None else await self._decoded(self._decoder)
        if self._left is None:
            return self._counted(piece)
        self._left -= len(piece)
        if self._left < 0:
            raise S3Error("IncompleteBody", "The body is longer than the request promised.")
        if not piece and self._left > 0:
            raise self._ended_early()
        return piece

    def hurry(self, seconds: float) -> None:
        """See `BodySource`."""
        self._body.hurry(seconds)

    def pause_after(self, seconds: float) -> None:
        """See `KnownSource`."""
        self._body.pause_after(seconds)

    @property
    def expected(self) -> int:
        """How many object bytes are still to come, when `read_into` may be used; 0: it may not."""
        return self._left or 0 if self._known is not None else 0

    async def read_into(self, room: memoryview) -> int:
        """Put the next object bytes into `room`, at least one; there have to be so many. Raises S3Error."""
        assert self._known is not None and self._left is not None, "the length of the body is not known"
        if self._decoder is None:
            count = await self._known.fill(room)
        else:
            count = await self._decode_into(self._decoder, self._known, room)
        self._left -= count
        return count

    async def _decode_into(self, decoder: ChunkedDecoder, known: KnownBody, room: memoryview) -> int:
        """Within a long chunk there is no framing: its bytes can be read directly into the buffer."""
        certain = min(decoder.data_left, known.left)  # a chunk may promise more than the body has left
        if not self._ready and certain >= limits.receive_bytes:
            room = room[:certain]
            count = await known.fill(room)
            decoder.skip(room[:count])
            return count
        piece = await self._decoded(decoder)
        if not piece:
            raise self._ended_early()
        count = min(len(piece), len(room))
        room[:count] = piece[:count]
        if count < len(piece):
            self._ready.append(piece[count:])
        return count

    def _ended_early(self) -> S3Error:
        return S3Error("IncompleteBody", f"The body ended {self._left} bytes before its promised length.")

    def _counted(self, piece: bytes) -> bytes:
        """A body without a declared length is bounded too."""
        self._seen += len(piece)
        if self._seen > limits.put_bytes_max:
            raise S3Error("EntityTooLarge", MaxSizeAllowed=str(limits.put_bytes_max))
        return piece

    async def _decoded(self, decoder: ChunkedDecoder) -> bytes:
        while not self._ready:
            framed = await self._body.read()
            if not framed:
                decoder.finish()
                return b""
            self._ready = decoder.feed(framed)[::-1]
        return self._ready.pop()


async def _next_piece(payload: Payload, held: Reservation) -> bytes:
    """Raises Unavailable when the document waits for its client, and others for the memory that is kept for it."""
    while True:
        try:
            return await payload.read()
        except Pause:
            if held.is_wanted_elsewhere:
                raise Unavailable(Message("requests.slow-document")) from None
            payload.pause_after(limits.document_pause_seconds)


async def read_document(
    payload: Payload, root: str, record: type[object], bytes_max: int, held: Reservation
) -> object | None:
    """Read an XML body into its record, or None when the body is empty. Raises S3Error, Unavailable.

    `held` covers what the document costs, for as long as its record is in use.
    """
    document = await read_whole(payload, bytes_max, held)
    if not document:
        return None
    if len(document) <= limits.xml_slice_bytes:
        return schema.read(record, root, document)
    return await in_turn(partial(schema.read, record, root, document))


async def read_text(payload: Payload, bytes_max: int, held: Reservation) -> str | None:
    """Read a body that is a text, as editors save it, or None when it is empty. Raises S3Error, Unavailable."""
    document = await read_whole(payload, bytes_max, held)
    try:
        return saved_text.decode(document) if document else None
    except ValueError as error:
        raise S3Error("InvalidRequest", f"The body is no text: {error}") from error


async def read_whole(payload: Payload, bytes_max: int, held: Reservation) -> bytes:
    """A whole body, compared with the digests that the request gave. Raises S3Error, Unavailable."""
    promised = payload.promised
    if promised.length is not None and promised.length > bytes_max:
        raise S3Error("MaxMessageLengthExceeded", MaxMessageLengthBytes=str(bytes_max))
    pieces: list[bytes] = []
    size = 0
    while piece := await _next_piece(payload, held):
        pieces.append(piece)
        size += len(piece)
        if size > bytes_max:
            raise S3Error("MaxMessageLengthExceeded", MaxMessageLengthBytes=str(bytes_max))
        if size > limits.receive_bytes >= size - len(piece):
            payload.pause_after(limits.document_pause_seconds)
        await held.cover(size if size <= limits.receive_bytes else promised.length or bytes_max)
    await held.cover(limits.xml_memory_factor * size)  # not before: a slow client holds no more than it sends
    hashes = BodyHashes(promised.wanted())
    await hashes.update(pieces, size)
    promises.check(promised, payload.trailers, size, hashes.wanted())
    return b"".join(pieces)
