"""Where a bucket of another store is, and whose keys sign.        Floor: remote. Called by: client, environment."""

from dataclasses import dataclass, field
from urllib.parse import urlsplit

from mys3d.messages import Message


@dataclass(frozen=True, slots=True)
class Credentials:
    access_key: str
    secret_key: str = field(repr=False)
    token: str = field(default="", repr=False)  # of temporary credentials


@dataclass(frozen=True, slots=True)
class Address:
    url: str  # of the bucket, percent-encoded, without a slash at its end: https://HOST/BUCKET or https://BUCKET.HOST
    region: str = "us-east-1"
    authority: str = ""  # PEM of the only certificate authorities to trust. Empty: those of the system


def split_url(url: str, expected: Message | str) -> tuple[str, str, str]:
    """Return endpoint, bucket and prefix; an s3:// URL has no endpoint. A ValueError begins with `expected`."""
    try:
        parts = urlsplit(url)
        is_valid = parts.scheme in ("http", "https", "s3") and bool(parts.hostname) and parts.port != 0
    except ValueError:  # its text would quote the beginning of a password that has a slash
        raise ValueError(Message("remote.invalid-host", expected=expected)) from None
    if "@" in parts.netloc:
        raise ValueError(Message("remote.password-in-url", expected=expected))
    is_aws = parts.scheme == "s3"
    bucket, _, prefix = (url.partition("://")[2] if is_aws else parts.path).strip("/").partition("/")
    if not is_valid:
        raise ValueError(Message("remote.invalid-url", expected=expected, found=Message("remote.found-url", url=url)))
    return "" if is_aws else f"{parts.scheme}://{parts.netloc}", bucket, f"{prefix}/" if prefix else ""
