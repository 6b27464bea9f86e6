"""Copies at replication targets that may be all that is left of a version that was given up as lost.

Invariant: a link has a row for a key only from the giving up of a version, whose copy an older version would replace,
until the link ends or a copy without an id takes its place. A newer copy with an id only covers it: if the target has
gained versioning, it stays there as the null version.
LIMIT: a resync begins a new link, which has no such rows. Before level 4 none are written.
"""

from typing import Final

import msgspec

from mys3d.model.names import BucketId, ObjectKey, VersionId
from mys3d.registry import keys, members
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.transaction import Reader, Transaction

KIND: Final = b"l"  # after the link in a key


class LostCopy(msgspec.Struct, frozen=True, array_like=True):
    format: int
    version: VersionId
    is_covered: bool = False  # a newer version was sent, and got an id


_lost_copy: Final = decoder(LostCopy).decode


def is_newer(reader: Reader, link: int, key: ObjectKey, version: VersionId) -> bool:
    """True when the current object at the target is such a copy of a later version than this one."""
    found = _find(reader, link, key)
    return found is not None and found.version > version and not found.is_covered


def has_replaced(reader: Reader, link: int, key: ObjectKey, version: VersionId) -> bool:
    """True when the null version at the target is such a copy of a later version than this one, current or not."""
    found = _find(reader, link, key)
    return found is not None and found.version > version


def keep(tx: Transaction, link: int, key: ObjectKey, lost: VersionId, *, is_covered: bool) -> None:
    """Protect the copy of this version, unless that of a later one has replaced it."""
    is_gone = has_replaced(tx, link, key, lost) if is_covered else is_newer(tx, link, key, lost)
    if members.lowest_level(tx) >= members.LOST_COPIES and not is_gone:
        tx.put(_row_key(link, key), encode(LostCopy(FORMAT, lost, is_covered)))


def note_sent(tx: Transaction, link: int, key: ObjectKey, sent: VersionId, *, has_id: bool) -> None:
    """Note that the copy of `sent` has covered or replaced a protected one."""
    found = _find(tx, link, key)
    if found is None or not (found.is_covered or found.version < sent):
        return
    if has_id:
        tx.put(_row_key(link, key), encode(LostCopy(FORMAT, found.version, is_covered=True)))
    else:
        tx.delete(_row_key(link, key))


def _find(reader: Reader, link: int, key: ObjectKey) -> LostCopy | None:
    row = reader.get(_row_key(link, key))
    return None if row is None else _lost_copy(row)


def _row_key(link: int, key: ObjectKey) -> bytes:
    return keys.REPLICATION_LINKS + keys.number(link) + KIND + keys.name(BucketId(0), key)[8:]
