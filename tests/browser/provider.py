"""An OpenID Connect provider on loopback, where everybody who clicks is ann."""

import json
import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager
from html import escape
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, urlencode, urlsplit

import jwt

from tests.auth.test_issuers import jwk, private_key

ROLE = "arn:aws:iam::000000000000:role/staff"


class Provider:
    """What it was asked last, and what it answers."""

    def __init__(self, port: int) -> None:
        self.url = f"http://localhost:{port}"  # another site than the console at 127.0.0.1: cookies notice that
        self._nonce = ""

    @property
    def settings(self) -> dict[str, str]:
        """Of the nodes."""
        return {
            "MYS3D_OPENID_ISSUER": self.url,
            "MYS3D_OPENID_CLIENT": "mys3d",
            "MYS3D_OPENID_ROLE": ROLE,
            "MYS3D_OPENID_LABEL": "Example",
        }

    def answer(self, address: str) -> tuple[str, bytes]:
        """Kind and content of a page."""
        parts = urlsplit(address)
        if parts.path == "/login":
            asked = {name: values[0] for name, values in parse_qs(parts.query).items()}
            self._nonce = asked["nonce"]
            back = f"{asked['redirect_uri']}?{urlencode({'code': 'c0de', 'state': asked['state']})}"
            return "text/html", f"<a href='{escape(back, quote=True)}'>I am ann</a>".encode()
        return "application/json", json.dumps(self._document(parts.path)).encode()

    def _document(self, path: str) -> dict[str, object]:
        if path == "/keys":
            return {"keys": [jwk("ec1")]}
        if path == "/token":
            now = int(time.time())
            claims = {"iss": self.url, "aud": "mys3d", "sub": "7", "email": "ann@example.com", "nonce": self._nonce}
            token = jwt.encode({**claims, "iat": now, "exp": now + 60}, private_key("ec1"), "ES256", {"kid": "ec1"})
            return {"id_token": token, "token_type": "Bearer"}
        named = {"authorization_endpoint": "login", "token_endpoint": "token", "jwks_uri": "keys"}
        return {"issuer": self.url, **{name: f"{self.url}/{page}" for name, page in named.items()}}


@contextmanager
def running() -> Iterator[Provider]:
    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            kind, body = provider.answer(self.path)
            self.send_response(200)
            self.send_header("Content-Type", kind)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def do_POST(self) -> None:
            self.rfile.read(int(self.headers["Content-Length"]))
            self.do_GET()

        def log_message(self, *_: object) -> None:
            """It says nothing."""

    server = ThreadingHTTPServer(("127.0.0.1", 0), Handler)
    provider = Provider(server.server_port)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield provider
    finally:
        server.shutdown()
        thread.join()
        server.server_close()
