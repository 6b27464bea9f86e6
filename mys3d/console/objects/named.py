"""Which object a page is about, in addresses and forms.

Invariant: a browser changes line breaks in the fields of a form, so a form names an object by its encoded path.
"""

from dataclasses import dataclass, replace
from urllib.parse import unquote, urlencode

from mys3d.console.frame.visit import Visit
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.registry.snapshot_buckets import real_bucket
from mys3d.s3.signer import path_of


@dataclass(frozen=True, slots=True)
class Named:
    """`version`: empty: the newest."""

    bucket: str
    key: str
    version: str = ""

    @property
    def path(self) -> str:
        """As a form says it."""
        return path_of(self.bucket, self.key)

    @property
    def query(self) -> dict[str, str]:
        """As addresses of the console say it, and `go` takes it."""
        fields = {"bucket": self.bucket, "key": self.key, "version": self.version}
        return {name: text for name, text in fields.items() if text}

    @property
    def address(self) -> str:
        """The rest of an address after its page."""
        return f"?{urlencode(self.query)}"

    @property
    def folder(self) -> str:
        """What the keys beside it begin with."""
        return self.key[: self.key.rstrip("/").rfind("/") + 1]

    @property
    def name(self) -> str:
        return self.key[len(self.folder) :]

    @property
    def versioned(self) -> dict[str, str]:
        """What a request to S3 adds to mean this version."""
        return {"versionId": self.version} if self.version else {}

    def copy_source(self, version: str = "") -> str:
        """The value of x-amz-copy-source."""
        return f"{self.path}?versionId={version}" if version else self.path


def in_address(visit: Visit) -> Named:
    """The object of a page. Raises KeyError."""
    return as_stored(visit, Named(visit.given["bucket"], visit.given["key"], visit.given.get("version", "")))


def in_form(visit: Visit) -> Named:
    """The object that a form is about. Raises KeyError, S3Error InvalidArgument."""
    return as_stored(visit, Named(*split(visit.given["path"]), visit.given.get("version", "")))


def as_stored(visit: Visit, named: Named) -> Named:
    """Return the object that S3 means by this name, for a page that also looks it up in the registry or in a list."""
    bucket = real_bucket(visit.visitor.ports.registry.view(), named.bucket) if named.key.startswith("/") else None
    return named if bucket is None else replace(named, key=bucket.stored_key(named.key))


def split(path: str) -> tuple[str, str]:
    """Bucket and key of an encoded path. Raises S3Error InvalidArgument."""
    bucket, _, key = path.removeprefix("/").partition("/")
    if not bucket or not key:
        raise S3Error("InvalidArgument", Message("pages.path", path=path))
    return unquote(bucket), unquote(key)
