"""The parts of an upload become an object.        Floor: objects. Called by: operations.

Law: an upload is completed from one consistent snapshot of it, and only if no part changed since; otherwise it is read
and decided again.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.imports import Imported
from mys3d.model.names import UploadId, UserId
from mys3d.model.objects import Checksum, Replica
from mys3d.model.uploads import Part, Upload, table_of
from mys3d.objects.copy import Place
from mys3d.objects.write import NewObject
from mys3d.ports import ObjectPorts
from mys3d.registry import queries
from mys3d.registry.commands import CompleteUpload, CreateUpload, Precondition
from mys3d.registry.outcomes import UploadBegun, VersionPut
from mys3d.registry.transaction import Reader
from mys3d.registry.uploads import Completed


class Seen(msgspec.Struct, frozen=True):
    """An upload as one snapshot has it: open with its parts by number, completed, or neither."""

    upload: Upload | None
    parts: dict[int, Part]
    completed: Completed | None


@dataclass(frozen=True, slots=True)
class Completion:
    """The object to make of an upload."""

    numbers: Sequence[int]  # of its parts, ascending
    etag: str
    checksums: tuple[Checksum, ...] = ()  # as they are stored
    precondition: Precondition = Precondition()  # noqa: RUF009 # it is frozen
    replica: Replica | None = None
    imported: Imported | None = None


Decide = Callable[[Seen], Completion | Completed]


async def begin(
    ports: ObjectPorts, new: NewObject, token: bytes, owner: UserId, algorithm: str, is_composite: bool
) -> UploadId:
    """Raises Rejected, Unavailable, OutcomeUnknown."""
    fields = token, owner, new.content, algorithm, is_composite, new.acl, new.lock, new.codec.sealing
    begun = (await ports.registry.propose(CreateUpload(new.bucket.id, new.key, *fields))).detail
    assert isinstance(begun, UploadBegun), f"an upload was begun, found {begun}"
    return begun.upload


async def complete(
    ports: ObjectPorts, place: Place, upload: UploadId, numbers: Sequence[int], decide: Decide
) -> VersionPut:
    """Complete an upload as `decide` says. It raises when that is impossible, or returns the earlier answer.

    It sees the parts of these ascending `numbers` at least.

    It runs in the thread of a reader: checking 10,000 parts takes 40 ms.

    Raises Rejected, Unavailable, OutcomeUnknown, and what `decide` raises.
    """

    def command_of(reader: Reader) -> CompleteUpload | Completed:
        record = queries.upload(reader, place.bucket, place.key, upload)
        parts = {} if record is None else queries.named_parts(reader, upload, numbers)
        wanted = decide(Seen(record, parts, queries.completed(reader, upload) if record is None else None))
        if isinstance(wanted, Completed):
            return wanted
        assert record is not None, "only an open upload is completed"
        runs, size, length, has_lengths = table_of([(number, parts[number]) for number in wanted.numbers])
        rest = wanted.etag, wanted.checksums, wanted.precondition, length, wanted.replica, has_lengths
        return CompleteUpload(place.bucket, place.key, upload, record.revision, runs, size, *rest, wanted.imported)

    await ports.registry.barrier()
    for _ in range(limits.commit_retries_max + 1):
        decided = await ports.registry.scan(command_of)
        if isinstance(decided, Completed):
            return decided.made
        try:
            applied = await ports.registry.propose(decided)
        except Rejected as refusal:
            # NO_SUCH_UPLOAD: it may have been completed a moment ago, by the same request sent twice.
            if refusal.reason not in (Reason.UPLOAD_CHANGED, Reason.NO_SUCH_UPLOAD):
                raise
            continue
        assert isinstance(applied.detail, VersionPut), f"a version was put, found {applied.detail}"
        return applied.detail
    raise Unavailable(Message("requests.upload-changing", upload=upload, count=limits.commit_retries_max + 1))
