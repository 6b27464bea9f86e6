"""How a request to another store fails, beside a broken connection.        Floor: remote. Called by: client, duties."""

from typing import Final

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.ports import HttpAnswer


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
        super().__init__(printable(f"the target answered {f'{status} {code}'.strip()}: {message}".strip(": ")))


class ChecksumMismatch(Unavailable):
    """The store accepted an upload, but its ETag is the MD5 of other bytes."""

    def __init__(self, sent: str, found: str, version: str) -> None:
        self.version: Final = version  # the x-amz-version-id of what it stored
        super().__init__(f"expected the target to confirm the MD5 {sent}, found the ETag {found}")


def is_like_web_server(status: int) -> bool:
    """True for what a web server answers to a request of S3: a redirect, or no such page or method."""
    return 300 <= status < 400 or status in (404, 405)


def printable(text: str) -> str:
    """Shorten text from another store, so that it can be stored and shown on a terminal."""
    short = text.encode(errors="replace")[: limits.replication_reason_bytes_max].decode(errors="ignore")
    return "".join(each if each.isprintable() else " " for each in short)
