"""Signs requests and links.        Floor: s3 (pure). Called by: the console, remote.

Law: a signature covers all headers and the whole query that are sent with it.
Source: S3 API, "Authenticating Requests: Using the Authorization Header", "... Using Query Parameters".
"""

import hashlib
import hmac
from collections.abc import Mapping
from typing import Final

import msgspec

from mys3d.model.names import Instant
from mys3d.s3 import dates, sigv4
from mys3d.s3.uri import encode

_EMPTY: Final = hashlib.sha256().hexdigest()
_UNSIGNED: Final = "UNSIGNED-PAYLOAD"
_KEYS: Final = sigv4.SigningKeys()


class Signer(msgspec.Struct, frozen=True):
    """Someone's credentials. `token`: of temporary ones; empty: they last."""

    access_key: str
    secret: str
    token: str
    region: str

    def headers(
        self, method: str, path: str, query: str, given: Mapping[str, str], body: bytes | None, now: Instant
    ) -> dict[str, str]:
        """All headers of a request, signed. `path` and `query` are encoded, `given` has a host. No body: unsigned."""
        digest = _UNSIGNED if body is None else hashlib.sha256(body).hexdigest() if body else _EMPTY
        return self.signed(method, path, query, {**given, "x-amz-content-sha256": digest}, now)

    def signed(self, method: str, path: str, query: str, given: Mapping[str, str], now: Instant) -> dict[str, str]:
        """As `headers`, where `given` has x-amz-content-sha256 already. Values have a character for each byte."""
        stamp, digest = dates.amz_date(now), given["x-amz-content-sha256"]
        headers = {**given, "x-amz-date": stamp}
        if self.token:
            headers["x-amz-security-token"] = self.token
        names = ";".join(sorted(headers))
        signature = self._sign(method, path, query, headers, digest, stamp)
        credential = f"{self.access_key}/{self._scope(stamp)}"
        headers["authorization"] = (
            f"{sigv4.ALGORITHM} Credential={credential}, SignedHeaders={names}, Signature={signature}"
        )
        return headers

    def link(self, method: str, host: str, path: str, query: Mapping[str, str], seconds: int, now: Instant) -> str:
        """Path and query of a link that is good for `seconds`, on the host `host`. `path` is encoded."""
        stamp = dates.amz_date(now)
        fields = {
            **query,
            "X-Amz-Algorithm": sigv4.ALGORITHM,
            "X-Amz-Credential": f"{self.access_key}/{self._scope(stamp)}",
            "X-Amz-Date": stamp,
            "X-Amz-Expires": str(seconds),
            "X-Amz-SignedHeaders": "host",
        }
        if self.token:
            fields["X-Amz-Security-Token"] = self.token
        written = query_of(fields)
        signature = self._sign(method, path, written, {"host": host}, _UNSIGNED, stamp)
        return f"{path}?{written}&X-Amz-Signature={signature}"

    def _scope(self, stamp: str) -> str:
        return f"{stamp[:8]}/{self.region}/s3/aws4_request"

    def _sign(self, method: str, path: str, query: str, headers: Mapping[str, str], digest: str, stamp: str) -> str:
        lines = "".join(f"{name}:{trim_header(headers[name])}\n" for name in sorted(headers))
        canonical = f"{method}\n{path}\n{query}\n{lines}\n{';'.join(sorted(headers))}\n{digest}"
        found = hashlib.sha256(canonical.encode("latin-1")).hexdigest()
        text = f"{sigv4.ALGORITHM}\n{stamp}\n{self._scope(stamp)}\n{found}"
        return hmac.digest(_KEYS.key(self.secret, stamp[:8], self.region), text.encode(), "sha256").hex()


def trim_header(text: str) -> str:
    """Trim a value as `sigv4` does. Only ASCII spaces count: the second byte of an "à" is U+00A0 here."""
    text = text.strip(" \t")
    return b" ".join(text.encode("latin-1").split()).decode("latin-1") if "  " in text else text


def path_of(bucket: str = "", key: str = "") -> str:
    """The encoded path of a bucket or an object, in path style."""
    if not bucket:
        return "/"
    return f"/{encode(bucket.encode())}" + (f"/{encode(key.encode(), safe='/')}" if key else "")


def query_of(fields: Mapping[str, str]) -> str:
    """Encode a query as signatures want it: sorted."""
    return sigv4.canonical_query(tuple((name.encode(), value.encode()) for name, value in fields.items()))
