"""How a request to another store fails, beside a broken connection."""

from typing import Final

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.ports import HttpAnswer

# By whether the response has an error code, and a text.
_REFUSALS: Final = {
    (False, False): "remote.status",
    (False, True): "remote.status-text",
    (True, False): "remote.status-code",
    (True, True): "remote.status-code-text",
}
_THROTTLED: Final = ("SlowDown", "Throttling", "ThrottlingException", "RequestLimitExceeded", "TooManyRequests")
_UNREADABLE: Final = "SlowDownRead"  # MinIO's 503 for an object with a wrong checksum, which has a Retry-After too
REFUSED: Final = tuple(_REFUSALS.values())  # the ids of a `Refused`, for `Message.find`


class Refused(Unavailable):
    """The store answered with an error."""

    def __init__(
        self,
        status: int,
        code: str,
        message: str,
        *,
        region: str = "",
        is_transient: bool = False,
        answer: HttpAnswer | None = None,
    ) -> None:
        self.answer: Final = answer or HttpAnswer(status)
        self.message: Final = printable(message)
        self.status: Final = status
        self.code: Final = code  # empty if the answer had no error document
        self.region: Final = region  # that of the bucket, if the answer named it
        self.is_transient: Final = is_transient  # the same request may succeed later
        self.summary: Final = printable(f"{f'{status} {code}'.strip()}: {message}".strip(": "))  # the store's own words
        text = self.message.rstrip(": ")
        record = Message(_REFUSALS[bool(code), bool(text)], status=status, code=code, text=text)
        super().__init__(record.received_as(printable(str(record))))

    @property
    def is_throttled(self) -> bool:
        """True when the store asks for fewer requests, which says nothing about the object."""
        asks_to_wait = self.is_transient and "retry-after" in self.answer.headers and self.code != _UNREADABLE
        return self.status == 429 or self.code in _THROTTLED or asks_to_wait


class ChecksumMismatch(Unavailable):
    """The store accepted an upload, but its ETag is the MD5 of other bytes."""

    def __init__(self, sent: str, found: str, version: str) -> None:
        self.version: Final = version  # the x-amz-version-id of what it stored
        super().__init__(Message("remote.checksum-mismatch", sent=sent, found=found))


def is_like_web_server(status: int) -> bool:
    """True for what a web server answers to a request of S3: a redirect, or no such page or method."""
    return 300 <= status < 400 or status in (404, 405)


def foreign_cause(failure: Message) -> str:
    """What the operating system, OpenSSL or a client library has reported. Empty: the cause is a message of ours."""
    while isinstance(cause := failure.values.get("cause"), Message):
        failure = cause
    return str(failure) if failure.is_a("general.verbatim") else ""


def printable(text: str) -> str:
    """Shorten text from another store, so that it can be stored and shown on a terminal."""
    short = text.encode(errors="replace")[: limits.replication_reason_bytes_max].decode(errors="ignore")
    return "".join(each if each.isprintable() else " " for each in short)


def bounded(message: Message) -> Message:
    """Apply `printable` to a message that quotes another store. The result is what a stored row would give back."""
    text = printable(str(message))
    return message if text == str(message) else recognize(text)
