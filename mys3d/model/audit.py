"""What a node is asked about its audit log, and what it answers.        Floor: model (pure)."""

from typing import Final

import msgspec

from mys3d.model.names import Instant

REFUSED_KEY: Final = "AccessDenied"  # the code of a key that DeleteObjects may not remove


class Question(msgspec.Struct, frozen=True, omit_defaults=True):
    """Which lines are wanted: those that fit all that is given, the newest first."""

    request: str = ""  # the id that S3 gave it
    bucket: str = ""
    key: str = ""  # in `bucket`
    user: str = ""  # a name, or an access key
    since: Instant = Instant(0)
    only_refused: bool = False
    limit: int = 100
    is_check: bool = False  # read all lines and check their chain; nothing else counts then


class Removed(msgspec.Struct, frozen=True, omit_defaults=True, rename={"remote": "from"}):
    """Lines of one caller that a node removed to make room."""

    until: str  # the time of the newest of them
    kind: str  # reads, writes, deletions, others or refusals
    user: str = ""
    access_key: str = ""
    remote: str = ""  # of a caller without a key: the address in the newest of them


class Answer(msgspec.Struct, frozen=True, omit_defaults=True):
    """Lines of one node as they are in its files, or what is wrong with them."""

    lines: tuple[str, ...] = ()
    is_cut: bool = False  # there are more
    faults: tuple[str, ...] = ()  # a sentence for each place where lines are missing or changed
    count: int = 0  # of the lines that were checked
    newest: str = ""  # digests that vouch for all lines
    oldest: str = ""  # the time of the oldest line; empty: there is none, or the node has release 0.2
    complete_since: str = ""  # no line after this time was removed
    removed: tuple[Removed, ...] = ()  # the latest first
    left_out_count: int = 0  # of events that never got a line


class Served(msgspec.Struct, omit_defaults=True):
    """One request that has ended. Texts are as the client sent them, but bounded and without credentials."""

    number: int  # later ones have higher numbers, also after a restart of the node
    at: Instant  # milliseconds since 1970, when it had ended
    request: str  # its id
    method: str
    operation: str
    bucket: str = ""
    key: str = ""
    user: str = ""  # its id, or the ARN of a role; empty: it was not signed, or refused before that was known
    access_key: str = ""
    address: str = ""  # of the client
    agent: str = ""  # what the client calls itself
    status: int = 0  # 0: the client left before it was answered
    code: str = ""  # of the error
    ms: float = 0.0  # from its head to the end of its response
    received: int = 0  # bytes of its body
    sent: int = 0
    parts: dict[str, float] = {}  # where the time went, in milliseconds: `Spent`, and the rest
    node: str = ""  # the name of the node that served it
