"""Debian's OpenID provider Glewlwyd on loopback, with TLS under a private authority. It is only unpacked."""

import json
import os
import re
import sqlite3
import ssl
from collections.abc import Iterator
from contextlib import ExitStack, closing, contextmanager
from http.cookiejar import CookieJar
from pathlib import Path
from typing import Any, Final
from urllib.error import HTTPError
from urllib.parse import parse_qs, urlencode, urlsplit
from urllib.request import HTTPCookieProcessor, HTTPRedirectHandler, HTTPSHandler, ProxyHandler, Request, build_opener

from cryptography.hazmat.primitives.asymmetric import rsa
from jwt.algorithms import RSAAlgorithm

from mys3d.cli.bench.targets import guarded
from tests.clients.cache import debian_tree
from tests.free_ports import free_port_run
from tests.harness.waiting import eventually
from tests.web.certificates import write_pair

CLIENT_SECRET: Final = "secret-of-the-client"
PASSWORD: Final = "password"  # of every user; the package gives it to `admin`
SCOPES: Final = "openid groups"
# Glewlwyd puts the claims of scopes into ID tokens too. Only this parameter keeps them at UserInfo.
_AT_USER_INFO: Final = urlencode({"claims": json.dumps({"userinfo": {"email": None, "groups": None}})})


class _NoRedirects(HTTPRedirectHandler):
    def redirect_request(self, *_: Any) -> None:
        return None


class Browser:
    """Keeps cookies, and leaves redirects to its caller."""

    def __init__(self, ca_file: Path) -> None:
        secure = HTTPSHandler(context=ssl.create_default_context(cafile=ca_file))
        self._opener = build_opener(ProxyHandler({}), secure, HTTPCookieProcessor(CookieJar()), _NoRedirects())

    def send(self, method: str, url: str, document: Any = None) -> tuple[int, str]:
        """The status, and the location of a redirect or else the body."""
        body = None if document is None else json.dumps(document).encode()
        try:
            answer = self._opener.open(
                Request(url, body, {"content-type": "application/json"}, method=method), timeout=60
            )
        except HTTPError as error:
            answer = error
        with answer:
            return answer.status, answer.headers.get("location") or answer.read().decode()


class Glewlwyd:
    """One instance. The claims `email` and `groups` are only at its UserInfo endpoint."""

    def __init__(self, folder: Path) -> None:
        self._folder, self._root, self._process = folder, debian_tree("glewlwyd"), ExitStack()
        self._port = free_port_run(1)
        self._api = f"https://127.0.0.1:{self._port}/api"
        self.issuer = f"{self._api}/oidc"
        self.ca_file = write_pair(folder / "chain.pem", folder / "key.pem")
        self._admin = Browser(self.ca_file)
        self._keys: dict[str, dict[str, Any]] = {}

    def prepare(self) -> None:
        with closing(sqlite3.connect(self._folder / "db")) as database:
            database.executescript((self._root / "usr/share/dbconfig-common/data/glewlwyd/install/sqlite3").read_text())
            (formats,) = database.execute("select gumi_parameters from g_user_module_instance").fetchone()
            parameters = json.loads(formats)
            parameters["data-format"]["groups"] = {"multiple": True, "read": True, "write": True, "profile-read": True}
            database.execute("update g_user_module_instance set gumi_parameters = ?", (json.dumps(parameters),))
            database.commit()
        (self._folder / "conf").write_text(self._configuration())
        self.start()
        self._call(self._admin, "POST", "auth/", username="admin", password=PASSWORD)
        self._call(
            self._admin, "POST", "scope/", name="groups", display_name="groups", password_required=True, scheme={}
        )
        self._call(self._admin, "POST", "mod/plugin/", **self._plugin("first"))

    def start(self) -> None:
        libraries = os.pathsep.join(map(str, self._root.glob("usr/lib/*-linux-*")))
        words = [str(self._root / "usr/bin/glewlwyd"), f"--config-file={self._folder / 'conf'}"]
        log = self._folder / "log"
        process = self._process.enter_context(guarded(words, log, {"LD_LIBRARY_PATH": libraries}, 2))

        def is_ready() -> bool:
            assert process.poll() is None, log.read_text()
            try:
                return self._admin.send("GET", f"https://127.0.0.1:{self._port}/config")[0] == 200
            except OSError:
                return False

        eventually(is_ready, 60, "Glewlwyd is ready")

    def stop(self) -> None:
        self._process.close()

    def use_keys(self, *ids: str) -> None:
        """Publish these keys only, and sign with the first."""
        self._call(self._admin, "POST", "auth/", username="admin", password=PASSWORD)
        self._call(self._admin, "PUT", "mod/plugin/oidc", **self._plugin(*ids))
        self._call(self._admin, "PUT", "mod/plugin/oidc/reset")

    def add_user(self, name: str, *groups: str) -> None:
        fields = {"username": name, "password": PASSWORD, "email": f"{name}@example.com", "scope": SCOPES.split()}
        self._call(self._admin, "POST", "user/", groups=groups, enabled=True, **fields)

    def add_client(self, name: str, redirect_uri: str) -> None:
        self._call(
            self._admin, "POST", "client/", client_id=name, confidential=True, password=CLIENT_SECRET, enabled=True,
            redirect_uri=[redirect_uri], authorization_type=["code", "id_token"], scope=[],
            token_endpoint_auth_method=["client_secret_basic"],
        )  # fmt: skip

    def authorise(self, user: str, url: str) -> str:
        """Do what its login page does for a person who was sent to `url`. Returns where the browser goes next."""
        browser, client = Browser(self.ca_file), parse_qs(urlsplit(url).query)["client_id"][0]
        self._call(browser, "POST", "auth/", username=user, password=PASSWORD)
        self._call(browser, "PUT", f"auth/grant/{client}", scope=SCOPES)
        status, location = browser.send("GET", f"{url}&{_AT_USER_INFO}&g_continue")
        assert status == 302, location
        return location

    def id_token(self, user: str, client: str, redirect_uri: str) -> str:
        query = {"response_type": "id_token", "client_id": client, "redirect_uri": redirect_uri, "scope": SCOPES}
        location = self.authorise(user, f"{self.issuer}/auth?{urlencode(query)}&nonce={os.urandom(16).hex()}")
        match = re.search(r"id_token=([^&]+)", location)
        assert match, location
        return match[1]

    def _call(self, browser: Browser, method: str, path: str, **fields: Any) -> None:
        status, text = browser.send(method, f"{self._api}/{path}", fields)
        assert status == 200, f"{path}: {status} {text} {(self._folder / 'log').read_text()[-1000:]}"

    def _plugin(self, *ids: str) -> dict[str, Any]:
        for kid in set(ids) - set(self._keys):
            key = RSAAlgorithm.to_jwk(rsa.generate_private_key(65537, 2048), as_dict=True)
            self._keys[kid] = {name: key[name] for name in key if name != "key_ops"} | {"kid": kid, "alg": "RS256"}
        parameters = {
            "iss": self.issuer,
            "jwks-private": json.dumps({"keys": [self._keys[kid] for kid in ids]}),
            "default-kid": ids[0],
            "jwks-show": True,
            "access-token-duration": 3600,
            "auth-type-code-enabled": True,
            "auth-type-id-token-enabled": True,
            "pkce-allowed": True,
            "oauth-as-iss-id": True,
            "subject-type": "public",
            "allowed-scope": SCOPES.split(),
            "email-claim": "on-demand",
            "claims": [{"name": "groups", "user-property": "groups", "type": "string", "on-demand": True}],
        }
        return {"module": "oidc", "name": "oidc", "display_name": "OpenID", "enabled": True, "parameters": parameters}

    def _configuration(self) -> str:
        modules, folder = self._root / "usr/lib/glewlwyd", self._folder
        (folder / "empty").mkdir()
        settings = {
            "port": self._port,
            "bind_address": "127.0.0.1",
            "external_url": f"https://127.0.0.1:{self._port}",
            "api_prefix": "api",
            "login_url": "login.html",
            "log_mode": "console",
            "log_level": "DEBUG",
            "cookie_secure": 1,
            "admin_scope": "g_admin",
            "profile_scope": "g_profile",
            "user_module_path": f"{modules}/user",
            "user_middleware_module_path": f"{folder}/empty",
            "client_module_path": f"{modules}/client",
            "user_auth_scheme_module_path": f"{folder}/empty",
            "plugin_module_path": f"{modules}/plugin",
            "use_secure_connection": True,
            "secure_connection_key_file": f"{folder}/key.pem",
            "secure_connection_pem_file": f"{folder}/chain.pem",
            "hash_algorithm": "SHA512",
        }
        lines = [f"{name}={json.dumps(value)}" for name, value in settings.items()]
        return "\n".join([*lines, f'database={{type="sqlite3"; path="{folder}/db";}};', ""])


@contextmanager
def running(folder: Path) -> Iterator[Glewlwyd]:
    provider = Glewlwyd(folder)
    try:
        provider.prepare()
        yield provider
    finally:
        provider.stop()
