"""Sends HTTP requests to a store, and calls its admin API with an access key.

Invariant: the secret key is never sent, and no proxy or redirect is followed.
Source: Signature Version 4; docs/decisions/0112-profiles-sign-admin-calls-with-access-keys.md.
"""

import hashlib
import hmac
import http.client
import json
import time
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass, field
from typing import Any, Final
from urllib.parse import urlsplit

from .errors import Refused, StoreError

REQUEST_SECONDS: Final = 60.0  # machines that run tests are busy

_API_PATH: Final = "/_mys3d/api/v1"
_ERROR_BYTES_SHOWN: Final = 500
_RESPONSE_BYTES_MAX: Final = 256 * 1024 * 1024  # the largest is the list of a test's requests


@dataclass(frozen=True, slots=True)
class Response:
    status: int
    headers: http.client.HTTPMessage
    body: bytes

    def json(self) -> Any:
        """None: the body is not JSON."""
        try:
            return json.loads(self.body)
        except ValueError:
            return None

    def require_known_outcome(self, action: str) -> None:
        """Raise StoreError for a 5xx status, because the request may or may not have been applied."""
        if self.status >= 500:
            text = self.body[:_ERROR_BYTES_SHOWN].decode(errors="replace")
            raise StoreError(f"{action} got the status {self.status}: {text}")


def send(
    method: str, url: str, body: bytes = b"", headers: Mapping[str, str] | None = None, seconds: float = REQUEST_SECONDS
) -> Response:
    """Send an HTTP request on a new connection. Raises StoreError on a connection error or timeout."""
    parts = urlsplit(url)
    connect = http.client.HTTPSConnection if parts.scheme == "https" else http.client.HTTPConnection
    try:
        with closing(connect(parts.netloc, timeout=seconds)) as connection:
            connection.request(method, f"{parts.path}?{parts.query}".removesuffix("?"), body or None, headers or {})
            with connection.getresponse() as response:
                return Response(response.status, response.headers, response.read(_RESPONSE_BYTES_MAX))
    except (OSError, http.client.HTTPException) as error:
        raise StoreError(f"{parts.scheme}://{parts.netloc} does not respond: {error}") from error


@dataclass(frozen=True, slots=True)
class Client:
    """An endpoint, and the key that signs the requests to it."""

    endpoint: str
    access_key: str
    secret_key: str = field(repr=False)
    region: str = "us-east-1"  # the admin API accepts any

    def call(self, name: str, /, **fields: object) -> Any:
        """Make a call of the admin API, and return its JSON. Raises Refused, StoreError."""
        body = json.dumps(fields).encode()
        response = self.request("POST", f"{_API_PATH}/{name}", body, {"content-type": "application/json"})
        response.require_known_outcome(f"{name} at {self.endpoint}")
        document = response.json()
        if response.status == 200 and document is not None:
            return document
        if not isinstance(document, dict) or "error" not in document:
            raise Refused(f"{self.endpoint} is not the admin port of mys3d: it responded with {response.status}")
        if response.status == 401 and "code" not in document:
            raise Refused(f"{self.endpoint} runs a release of mys3d before 0.13, which the fixtures need: upgrade it")
        subject = f"the access key {self.access_key}" if response.status in (401, 403) else name
        raise Refused(f"{self.endpoint} refused {subject}: {document['error']}")

    def request(
        self, method: str, target: str, body: bytes = b"", more: Mapping[str, str] | None = None, service: str = "s3"
    ) -> Response:
        """Send a signed request. `target` and the headers in `more` are in canonical form. Raises StoreError."""
        path, _, query = target.partition("?")
        now, body_hash = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime()), hashlib.sha256(body).hexdigest()
        usual = {"host": urlsplit(self.endpoint).netloc, "x-amz-content-sha256": body_hash, "x-amz-date": now}
        headers = dict(sorted({**usual, **(more or {})}.items()))
        names, scope = ";".join(headers), f"{now[:8]}/{self.region}/{service}/aws4_request"
        lines = [f"{name}:{value}" for name, value in headers.items()]
        canonical = "\n".join([method, path, query, *lines, "", names, body_hash])
        text = "\n".join(["AWS4-HMAC-SHA256", now, scope, hashlib.sha256(canonical.encode()).hexdigest()])
        digest = f"AWS4{self.secret_key}".encode()
        for part in (*scope.split("/"), text):
            digest = hmac.digest(digest, part.encode(), "sha256")
        headers["authorization"] = (
            f"AWS4-HMAC-SHA256 Credential={self.access_key}/{scope}, SignedHeaders={names}, Signature={digest.hex()}"
        )
        return send(method, self.endpoint + target, body, headers)
