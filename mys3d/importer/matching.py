"""Matches the versions of a key at the source with those here.

Invariant: versions can only be added on top of a key. So the source's versions are matched in order, and once one was
added, all later ones are added as well. Imported versions that were not matched are surplus.
"""

from collections.abc import Sequence
from typing import Final

from mys3d.importer.source import NULL, Details, SourceVersion
from mys3d.messages import Message
from mys3d.model.locks import Lock
from mys3d.model.names import Instant, VersionId
from mys3d.model.objects import Content, Version
from mys3d.registry.imported import NO_VERSION, LocalKey, digest, is_untouched, state_of

PLACEHOLDER: Final = digest("placeholder")  # the stamp of a delete marker in place of an unreadable current version
_STATE_OF_MARKER: Final = state_of(Content(""), None)


def stamp_of(version: SourceVersion) -> bytes:
    if version.is_marker:
        return digest(version.id, version.modified_at)
    return digest(version.id, version.modified_at, version.size, version.etag)


def fingerprint_of(version: SourceVersion) -> bytes:
    """The stamp and the state that the ledger has of an imported copy of this version."""
    details = version.details
    return stamp_of(version) + (state_of(details.content, details.lock) if details else _STATE_OF_MARKER)


class Matching:
    """One key here, for one source."""

    def __init__(self, local: LocalKey, source: bytes) -> None:
        self.local: Final = local
        own = {index: entry for index, entry in local.ledger.items() if entry.source == source}
        self._failure: Final = own.pop(NO_VERSION, None)
        self._ledger: Final = own
        self.newest: Final = local.versions[-1].id if local.versions else NO_VERSION
        newest_entry = max(local.ledger, default=NO_VERSION)
        self.is_imported: Final = bool(own)
        self.is_own: Final = newest_entry == self.newest and all(each.id in own for each in local.versions)
        self._positions: Final[dict[bytes, list[int]]] = {}
        for position, version in enumerate(local.versions):
            if version.id in own:
                self._positions.setdefault(own[version.id].stamp, []).append(position)
        self._deleted: Final = {entry.stamp for entry in own.values()} - self._positions.keys()
        self._next = 0
        self._kept: Final[set[VersionId]] = set()

    def stamps_of(self, versions: Sequence[SourceVersion]) -> list[bytes]:
        """An unreadable version may have another size or ETag than when it was imported, so its date identifies it.

        That is so in the volume of a MinIO for each version that MinIO has encrypted.
        """
        stamps = [stamp_of(each) for each in versions]
        if not any(each.obstacle for each in versions):
            return stamps
        listed = set(stamps)
        own = (each for each in self.local.versions if each.id in self._ledger and not each.is_marker)
        by_date = {(each.modified_at, each.is_null): self.stamp(each) for each in own if self.stamp(each) not in listed}
        for position, version in enumerate(versions):
            if version.obstacle and not self.has(stamps[position]):
                stamps[position] = by_date.pop((version.modified_at, version.id == NULL), stamps[position])
        return stamps

    def is_deleted_by(self, version: SourceVersion) -> bool:
        """True for a delete marker with the id "null" that would replace an object here."""
        is_null_marker = version.is_marker and version.id == NULL
        return is_null_marker and any(each.is_null and not each.is_marker for each in self.local.versions)

    def take(self, stamp: bytes) -> Version | None:
        """The imported version with this stamp, if it lies above all that were taken or added."""
        position = next((each for each in self._positions.get(stamp, ()) if each >= self._next), None)
        if position is None:
            return None
        self._next, version = position + 1, self.local.versions[position]
        self._kept.add(version.id)
        return version

    def added(self, *, is_null: bool) -> None:
        """A version was put on top. One with the id "null" has replaced the former one."""
        self._next = len(self.local.versions)
        if is_null:
            self._kept.update(each.id for each in self.local.versions if each.is_null)

    def has(self, stamp: bytes) -> bool:
        return stamp in self._positions

    def was_deleted(self, stamp: bytes) -> bool:
        """True when it was imported, and a client or a lifecycle rule has deleted it here."""
        return stamp in self._deleted

    def failure_of(self, stamp: bytes) -> str:
        return self._failure.failure if self._failure is not None and self._failure.stamp == stamp else ""

    def is_untouched(self, version: Version) -> bool:
        return is_untouched(version, self._ledger[version.id])

    def stamp(self, version: Version) -> bytes:
        return self._ledger[version.id].stamp

    def other_than(self, stamps: Sequence[bytes]) -> list[Version]:
        """The imported versions that have none of these stamps."""
        others = self._positions.keys() - {*stamps, PLACEHOLDER}
        return [self.local.versions[position] for stamp in others for position in self._positions[stamp]]

    def is_pinned(self, now: Instant) -> bool:
        """True when a version that is not matched yet could not be replaced by another copy of it further up."""
        rest = self.local.versions[self._next :]
        return any((each.lock or Lock()).forbids(now, bypasses=True) or not self.is_untouched(each) for each in rest)

    def surplus(self) -> list[Version]:
        """Oldest first, so that none of them becomes current while they are deleted."""
        return [each for each in self.local.versions if each.id not in self._kept]


def is_same(here: Version, there: SourceVersion) -> bool:
    """For versions that the ledger does not connect."""
    if (here.is_marker, here.is_null, here.modified_at) != (there.is_marker, there.id == NULL, there.modified_at):
        return False
    return here.is_marker or (here.length, here.etag) == (there.size, there.etag)


def unequal_details(here: Version, there: Details) -> tuple[Message, ...]:
    """The details in which they differ, such as the tags."""
    own, lock = here.lock or Lock(is_held=None), there.lock or Lock(is_held=None)
    ours, theirs = here.content, there.content
    pairs = {
        "imports.detail-content-type": (ours.content_type, theirs.content_type),
        "imports.detail-headers": (ours.headers, theirs.headers),
        "replication.feature-metadata": (ours.metadata, theirs.metadata),
        "replication.feature-tags": (ours.tags, theirs.tags),
        "imports.detail-retention": (own.mode and (own.mode, own.until), lock.mode and (lock.mode, lock.until)),
        "imports.detail-legal-hold": (own.is_held, lock.is_held),
    }
    return tuple(Message(name) for name, (first, second) in pairs.items() if first != second)
