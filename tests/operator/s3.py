"""An S3 client that signs with the clock of a machine, which may be wrong, and never retries."""

import hashlib
import http.client
import time
from base64 import b64encode
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials

ACCESS_KEY: Final = "operator"
SECRET_KEY: Final = "a-secret-of-the-operator"
TIMEOUT_SECONDS: Final = 30.0


@dataclass(frozen=True, slots=True)
class Response:
    status: int  # 0: there was none
    headers: Mapping[str, str]
    body: bytes

    @property
    def is_ok(self) -> bool:
        return 200 <= self.status < 300


@dataclass(frozen=True, slots=True)
class Client:
    port: int
    shift_seconds: int = 0
    keys: tuple[str, str] = (ACCESS_KEY, SECRET_KEY)
    service: str = "s3"

    @property
    def url(self) -> str:
        return f"http://127.0.0.1:{self.port}"

    def send(self, method: str, path: str, body: bytes = b"", headers: Mapping[str, str] | None = None) -> Response:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=TIMEOUT_SECONDS)
        try:
            connection.request(method, f"/{path}", body, self._sign(method, path, body, headers or {}))
            response = connection.getresponse()
            return Response(response.status, {name.lower(): v for name, v in response.getheaders()}, response.read())
        except (OSError, http.client.HTTPException):
            return Response(0, {}, b"")
        finally:
            connection.close()

    def _sign(self, method: str, path: str, body: bytes, headers: Mapping[str, str]) -> dict[str, str]:
        """The steps of botocore's `add_auth`, which takes no time as an argument."""
        date = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime(time.time() + self.shift_seconds))
        signed = {**headers, "X-Amz-Date": date, "X-Amz-Content-SHA256": hashlib.sha256(body).hexdigest()}
        if body:
            signed["Content-MD5"] = b64encode(hashlib.md5(body).digest()).decode()
        request = AWSRequest(method, f"{self.url}/{path}", signed)
        request.context["timestamp"] = date
        signer = S3SigV4Auth(Credentials(*self.keys), self.service, "us-east-1")
        signature = signer.signature(signer.string_to_sign(request, signer.canonical_request(request)), request)
        names = signer.signed_headers(signer.headers_to_sign(request))
        parts = f"Credential={signer.scope(request)}, SignedHeaders={names}, Signature={signature}"
        return signed | {"Authorization": f"AWS4-HMAC-SHA256 {parts}"}
