"""How a command fails.

Invariant: one sentence says what happened, one line gives the next command, and the exit code gives the kind; scripts
may rely on the codes, see docs/reference/cli.md.
"""

import enum
from collections.abc import Iterator
from contextlib import contextmanager
from typing import IO, Any, Final

import click

from mys3d.cli.installed_service import permission_hint
from mys3d.cli.output import echo, echo_document
from mys3d.cli.suggestions import node_option, with_option
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable, Unproven, message_of
from mys3d.messages import Message, verbatim


class Exit(enum.IntEnum):
    OK = 0
    FAILED = 1
    USAGE = 2
    CONFIG = 3
    UNREACHABLE = 4
    DENIED = 5
    NOT_FOUND = 6
    REFUSED = 7
    DEGRADED = 8
    TIMEOUT = 9
    INTERRUPTED = 130


class Failure(click.ClickException):
    """A sentence for the operator, a hint for the next step (may be empty), and the exit code.

    `details`: lines between the two, such as an excerpt of a file or of a log.
    `reason`: that of the node's refusal, if it was one. A message brings its own hint, unless `hint` is given.
    """

    def __init__(
        self, message: str | Message, hint: str = "", code: Exit = Exit.FAILED, details: str = "", *, reason: str = ""
    ) -> None:
        self.record = message if isinstance(message, Message) else verbatim(message)
        if isinstance(message, Message):
            message, hint = (message.render(), hint) if hint else message.sentence_and_hint()
        super().__init__(message)
        self.args = (self.record,)  # where `message_of` looks
        self.reason = reason
        self.hint = hint
        self.code = code
        self.details = details
        self._option = node_option()  # the command has ended when this is shown

    def __str__(self) -> str:
        return f"{self.message}\n{self.details}" if self.details else self.message

    @property
    def exit_code(self) -> int:  # type: ignore[override]  # click gives one code to a class, we give one to a failure
        return int(self.code)

    def show(self, file: IO[Any] | None = None) -> None:
        echo(f"mys3d: {self.message}", file=file, err=file is None)
        if self.details:
            echo_document(self.details, file=file, err=file is None)
        if self.hint:
            echo(f"  -> {with_option(self.hint, self._option)}", file=file, err=file is None)


HOW_TO_REJOIN: Final = (
    "bring back each former member whose disks still exist: run `mys3d token` here, and "
    "`mys3d join - --rejoin --data DIR` there"
)
WITHOUT_MAJORITY: Final = (
    "start the nodes that are down; if they are lost for good, keep their disks (any erasure-coded data needs them), "
    "stop the nodes that run, and run `mys3d recover`"
)


def without_ids(message: Message) -> Message:
    """Why a node cannot respond, without the ids of the node and of the operation, which only help in logs."""
    if message.is_a("refusals.at-node") and isinstance(cause := message.values.get("cause"), Message):
        return without_ids(cause)
    return Message("refusals.unknown-outcome") if message.is_a("general.unknown-outcome") else message


@contextmanager
def as_failures(*kinds: type[Exception]) -> Iterator[None]:
    """Turn errors that an operator can fix into a Failure; others, our own faults, are raised unchanged."""
    try:
        yield
    except kinds as error:
        failure = failure_of(error)
        if failure is None:
            raise
        raise failure from error


def failure_of(error: BaseException) -> Failure | None:
    """Translate errors that an operator can fix. None: a fault of our own, whose traceback is useful."""
    if isinstance(error, BaseExceptionGroup):
        found = [failure_of(inner) for inner in error.exceptions]
        return found[0] if found and all(found) else None
    match error:
        case Failure():
            return error
        case Rejected(reason=Reason.TOKEN_INVALID):
            message = "the join token was refused: it was used before, has expired, or belongs to another cluster"
            return Failure(message, "print a new one on a member: mys3d token", Exit.DENIED)
        case Rejected(reason=Reason.CLOCK_WRONG, detail=detail) if not message_of(error).is_a("registry.clock-behind"):
            return Failure(detail, "set the wrong clock, best by NTP, and join again: the token is good", Exit.REFUSED)
        case Rejected(reason=Reason.NO_SUCH_MEMBER) if message_of(error).is_a("start.left"):
            return Failure(message_of(error), code=Exit.DENIED)  # with this code, systemd does not start it again
        case Rejected(reason=Reason.NO_SUCH_MEMBER, detail=detail):
            message = f"{detail}: the others say that it is not a member any more"
            return Failure(message, "print a token on a member, and join again: mys3d join - --rejoin", Exit.DENIED)
        case Rejected(reason=Reason.NAME_TAKEN, detail=name) if message_of(error).is_a("reason.name-taken"):
            return Failure(f"another node is called {name}", "choose another name: --name NAME", Exit.REFUSED)
        case Rejected(reason=reason):
            return Failure(message_of(error), code=Exit.REFUSED, reason=reason)
        case Unproven():
            return Failure(error.risk, error.remedy, Exit.REFUSED)
        case Unavailable():
            return Failure(without_ids(message_of(error)), code=Exit.UNREACHABLE)
        case OutcomeUnknown():
            return Failure(without_ids(message_of(error)), "look at `mys3d status` before trying again", Exit.TIMEOUT)
        case UnicodeEncodeError(object=path) if path.startswith("/"):
            hint = "give it a name in UTF-8, and use a UTF-8 locale, such as LC_ALL=C.UTF-8"
            return Failure(f"the path {path} cannot be encoded as {error.encoding.upper()}", hint)
        case OSError():
            where = f" ({error.filename})" if error.filename else ""
            is_closed = isinstance(error, PermissionError) and bool(where)
            return Failure(f"{error.strerror or error}{where}", permission_hint() if is_closed else "")
    return None
