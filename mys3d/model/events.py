"""Which changes of a bucket go to which target.        Floor: model (pure). Called by: registry, s3, duties.

Law: a rule keeps what its owner wrote, and beside it what that meant when it was written. The registry reads only the
latter, so nodes of different releases decide alike.
"""

from typing import NamedTuple

import msgspec

from mys3d.model.authors import Author
from mys3d.model.changes import What


class Selection(msgspec.Struct, frozen=True, array_like=True):
    """Some kinds of changes of some keys."""

    whats: tuple[What, ...]
    prefix: str = ""
    suffix: str = ""

    def has(self, what: What, key: str) -> bool:
        return what in self.whats and key.startswith(self.prefix) and key.endswith(self.suffix)

    def overlaps(self, other: "Selection") -> bool:
        """True when some change is in both."""
        return (
            (self.prefix.startswith(other.prefix) or other.prefix.startswith(self.prefix))
            and (self.suffix.endswith(other.suffix) or other.suffix.endswith(self.suffix))
            and any(what in other.whats for what in self.whats)
        )


class Rule(msgspec.Struct, frozen=True, array_like=True):
    """One entry of a notification configuration."""

    id: str
    target: str
    selection: Selection
    is_minio: bool = False  # its messages have MinIO's form
    element: str = ""  # as written, and so are the next: Queue, Topic or CloudFunction
    arn: str = ""
    events: tuple[str, ...] = ()
    filters: tuple[tuple[str, str], ...] = ()


class Rules(msgspec.Struct, frozen=True, array_like=True):
    """The document of a bucket."""

    rules: tuple[Rule, ...]
    author: Author | None = None  # None: release 0.2 stored it


class Message(NamedTuple):
    """One event as a target receives it."""

    key: str  # BUCKET/KEY: messages with the same one stay in order
    body: bytes  # JSON
