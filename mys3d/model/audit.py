"""The lines of the audit log, searches in it, and recent requests."""

import enum
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.messages.wire import as_verbatim, with_sentence, without_sentence
from mys3d.model.names import Instant

REFUSED_KEY: Final = "AccessDenied"  # the code of a key that DeleteObjects may not remove

_SUBJECTS: Final = ("origin", "reasons", "remedies")  # a Sid must not pass for a message about something else
_RECORDED_MAX: Final = 8  # rulings of one list whose records are stored; part of the format of a line


class Decision(enum.StrEnum):
    """The values are stored in the audit log: never change one."""

    ALLOWS = "allows"
    DENIES = "denies"
    DOES_NOT_ALLOW = "does not allow"  # only of a source of permissions
    DOES_NOT_APPLY = "does not apply"  # only of a statement


class Ruling(msgspec.Struct, frozen=True):
    """What one source of permissions, or one statement of a policy, decided."""

    decision: Decision
    reason: Message


class Reasons(msgspec.Struct, frozen=True, omit_defaults=True):
    """The explanation of an access decision."""

    is_allowed: bool
    permission: str  # as policies name it: an action
    resource: str  # its ARN
    sources: tuple[Ruling, ...]
    statements: tuple[Ruling, ...] = ()  # of the bucket's policy, in its order
    change: Message | None = None  # what would allow the request; None: it is allowed
    document: dict[str, object] | None = None  # to be pasted: one more statement, or a first policy
    own_statements: tuple[Ruling, ...] = ()  # of the policies of the user, its groups and its access key
    commands: tuple[Message, ...] = ()  # that make the change, as far as any can; each has its call as a remedy

    def records(self) -> tuple[object, ...]:
        """What the audit log stores beside the sentences, from which no remedy could be recovered."""
        lists = (self.sources, self.statements, self.own_statements)
        reasons = (each.reason for rulings in lists for each in rulings[:_RECORDED_MAX])
        return tuple(map(without_sentence, filter(None, (*reasons, self.change, *self.commands))))

    def with_records(self, records: Sequence[object]) -> "Reasons":
        """Give stored sentences their `records` again. A line of an older release has none."""
        remaining = iter(records)

        def restore(sentence: Message) -> Message:
            return with_sentence(next(remaining, None), str(sentence), _SUBJECTS)

        def restore_all(rulings: tuple[Ruling, ...]) -> tuple[Ruling, ...]:
            first = [Ruling(each.decision, restore(each.reason)) for each in rulings[:_RECORDED_MAX]]
            rest = [Ruling(each.decision, recognize(str(each.reason), _SUBJECTS)) for each in rulings[_RECORDED_MAX:]]
            return *first, *rest

        return replace(
            self,
            sources=restore_all(self.sources),
            statements=tuple(
                restored if stored.decision is Decision.DOES_NOT_APPLY else stored  # that is only its Sid
                for stored, restored in zip(self.statements, restore_all(self.statements), strict=True)
            ),
            own_statements=restore_all(self.own_statements),
            change=None if self.change is None else restore(self.change),
            commands=tuple(map(restore, self.commands)),
        )


class Key(msgspec.Struct, omit_defaults=True):
    """One of the keys of DeleteObjects."""

    key: str
    version: str = ""
    code: str = ""  # of its error; empty: it was removed


class Line(msgspec.Struct, omit_defaults=True, rename={"remote": "from"}):
    """One line of the audit log. Its messages are stored as their sentences."""

    at: str = ""
    operation: str = ""
    request: str = ""
    user: str = ""  # empty: the request was not signed, or its key or signature was refused
    access_key: str = ""
    remote: str = ""
    bucket: str = ""
    key: str = ""
    version: str = ""
    status: int = 0
    code: str = ""
    message: Message | None = None
    agent: str = ""
    keys: Sequence[Key] = ()
    fields: Mapping[str, object] = {}
    why: Reasons | None = None
    records: Sequence[object] = ()  # of `why`, if there is room for them
    is_claimed: bool = False  # the request named `access_key`, but did not prove that it has it
    keys_count: int = 0  # of this line and the others like it of its request; 0: there are no others
    is_shortened: bool = False  # `fields` or `why` were too long
    left_out: int = 0  # so many events have no line of their own. It stays the last field: a check looks for it there


class FoundLine(Line):
    """A line that was read from the log of a node."""

    digest: str = ""
    node: str = ""


decode_line: Final = msgspec.json.Decoder(FoundLine, dec_hook=as_verbatim).decode
"""Read a stored line. Its sentences stay `verbatim`, which costs little."""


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
