"""What a managed file has declared of each bucket, setting, policy, group, user, key and target.

Invariant: a record says that the file has disabled a key only until someone else disables it too.
Source: docs/decisions/0151.
"""

from collections.abc import Iterator
from typing import Final

import msgspec

from mys3d.model.names import AccessKey
from mys3d.registry import keys
from mys3d.registry.codec import decoder, encode
from mys3d.registry.transaction import Reader, Transaction


class Subject(msgspec.Struct, frozen=True, array_like=True, order=True):
    """What a record is about."""

    table: str  # as in the file: buckets, policies, groups, users, keys or targets
    name: str
    setting: str = ""  # of a bucket

    def __str__(self) -> str:
        return ".".join(filter(None, (self.table, self.name, self.setting)))

    @property
    def row(self) -> bytes:
        return keys.DECLARED + "\0".join((self.table, self.name, self.setting)).encode()


class Record(msgspec.Struct, frozen=True, array_like=True):
    """The row of what the file has declared of one subject. That of a removed user or key stays."""

    format: int
    subject: Subject
    revision: int = 0  # that wrote it
    created_in: int = 0  # the revision that created the subject; 0: it was there before
    identity: str = ""  # tells the subject from a later one of the same name
    policies: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    secrets: tuple[bytes, ...] = ()  # of a key: keyed digests of those that the file gave it, the latest first
    has_limits: bool = False  # of a key
    is_removed: bool = False
    is_disabled: bool = False  # by the file, and not by hand


decode_record: Final = decoder(Record).decode


def record(reader: Reader, subject: Subject) -> Record | None:
    row = reader.get(subject.row)
    return None if row is None else decode_record(row)


def records(reader: Reader) -> Iterator[Record]:
    return (decode_record(row) for _, row in reader.scan(*keys.stretch(keys.DECLARED)))


def note_disabled_by_hand(tx: Transaction, key: AccessKey) -> None:
    """A revision enables only what the file alone has disabled, so none enables this key from now on."""
    found = record(tx, Subject("keys", key))
    if found is not None and found.is_disabled:
        tx.put(found.subject.row, encode(msgspec.structs.replace(found, is_disabled=False)))
