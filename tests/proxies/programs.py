"""Run the configurations of docs/deploy/behind-a-proxy.md on loopback, with the ports and the certificate of a test."""

import http.client
import os
import re
import ssl
import subprocess
from collections.abc import Callable, Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import pytest

from tests.clients.cache import NotInstallable, conda, debian, debian_tree
from tests.harness.nodes import START_SECONDS
from tests.harness.software import clean_environment
from tests.harness.waiting import eventually

PAGE = Path(__file__).resolve().parents[2] / "docs" / "deploy" / "behind-a-proxy.md"
DOMAIN = "example.test"  # conftest.py resolves its names to loopback
PROXIES = ("nginx", "caddy-debian", "caddy", "traefik", "haproxy")

# What each program needs around the page's lines to stay in its folder, and to contact no other machine.
NGINX = """
daemon off; master_process off; pid {0}/nginx.pid; error_log stderr;
events {{}}
http {{
    access_log off; client_body_temp_path {0}/a; proxy_temp_path {0}/b; fastcgi_temp_path {0}/c;
    uwsgi_temp_path {0}/d; scgi_temp_path {0}/e;
    {1}
}}
"""
CADDY = "{\n    admin off\n    auto_https off\n    ocsp_stapling off\n}\n"
TRAEFIK = "global: {checkNewVersion: false, sendAnonymousUsage: false}\n"


def blocks(title: str) -> list[str]:
    """The code blocks under a heading of the page."""
    section = re.search(rf"^##+ {title}\n(.*?)(?=^##+ |\Z)", PAGE.read_text(), re.S | re.M | re.I)
    assert section is not None, f"the page has no section {title}"
    return re.findall(r"^```\w+\n(.*?)^```", section[1], re.S | re.M)


@dataclass(frozen=True)
class Site:
    """Where a proxy listens. `folder` has chain.pem, key.pem and chain.authority.pem."""

    folder: Path
    port: int

    @property
    def s3(self) -> str:
        return f"https://s3.{DOMAIN}:{self.port}"

    @property
    def console(self) -> str:
        return f"https://console.{DOMAIN}:{self.port}"

    @property
    def authority(self) -> Path:
        return self.folder / "chain.authority.pem"

    def send(self, method: str, url: str, body: Any = None, headers: Any = None) -> tuple[int, Any, bytes]:
        """One request with no other headers than these, Host and the body's length."""
        parts, headers = urlsplit(url), dict(headers or {})
        context = ssl.create_default_context(cafile=self.authority)
        with closing(http.client.HTTPSConnection(parts.netloc, timeout=120, context=context)) as connection:
            connection.putrequest(method, url.removeprefix(f"https://{parts.netloc}"), skip_accept_encoding=True)
            is_chunked = "Transfer-Encoding" in headers
            if isinstance(body, bytes) and not is_chunked:
                headers.setdefault("Content-Length", str(len(body)))
            for name, value in headers.items():
                connection.putheader(name, value)
            connection.endheaders(body, encode_chunked=is_chunked)
            response = connection.getresponse()
            return response.status, response.headers, response.read()

    def is_ready(self) -> bool:
        try:
            return self.send("GET", f"{self.s3}/minio/health/ready")[0] == 200
        except OSError:
            return False

    @contextmanager
    def proxy(
        self, name: str, s3_ports: Sequence[int], *, has_path: bool = False, edit: Callable[[str], str] = str
    ) -> Iterator[None]:
        """Run a proxy before these nodes. `has_path`: with the console under a path. `edit` changes the page's text."""
        kind = name.partition("-")[0]
        texts = [edit(each) for each in blocks(kind)]
        if has_path:
            anchor, added = {"nginx": ("    location / {", 0), "caddy": ("    reverse_proxy ", 1)}[kind]
            texts[0] = texts[0].replace(anchor, blocks("Under a path")[added] + anchor, 1)
        try:
            program, settings = installed(name)
        except NotInstallable as error:
            pytest.skip(str(error))
        words = self._configure(kind, [self._localized(each, s3_ports) for each in texts])
        with running([str(program), *words], self.folder / f"{name}.log", **settings) as process:

            def serves() -> bool:
                assert process.poll() is None, (self.folder / f"{name}.log").read_text()
                return self.is_ready()

            eventually(serves, START_SECONDS, f"{name} serves")
            yield

    def _localized(self, text: str, s3_ports: Sequence[int]) -> str:
        def address(found: re.Match[str]) -> str:
            return f"127.0.0.1:{s3_ports[(int(found[1]) - 1) % len(s3_ports)] + int(found[2])}"

        text = re.sub(r"10\.0\.0\.(\d):900([01])", address, text).replace("example.org", DOMAIN)
        text = re.sub(r"(?<=listen )443|:443", f"127.0.0.1:{self.port}", text)
        text = text.replace("/etc/ssl/s3.pem", "/etc/ssl/chain.pem").replace("/etc/ssl/s3.key", "/etc/ssl/key.pem")
        return re.sub(r"/etc/(ssl|traefik)", str(self.folder), text)

    def _configure(self, kind: str, texts: list[str]) -> list[str]:
        """Write the files of a program. Returns its arguments."""
        folder, file = self.folder, self.folder / f"{kind}.{'yml' if kind == 'traefik' else 'conf'}"
        match kind:
            case "nginx":
                file.write_text(NGINX.format(folder, texts[0]))
                return ["-p", str(folder), "-e", "stderr", "-c", str(file)]
            case "caddy":
                site = rf"https://\1:{self.port} {{\n    bind 127.0.0.1\n    tls {folder}/chain.pem {folder}/key.pem"
                file.write_text(CADDY + re.sub(r"^(\S+) \{$", site, texts[0], flags=re.M))
                return ["run", "--config", str(file), "--adapter", "caddyfile"]
            case "traefik":
                file.write_text(TRAEFIK + texts[0])
                (folder / "mys3d.yml").write_text(texts[1])
                return [f"--configFile={file}"]
        (folder / "s3-with-key.pem").write_text((folder / "chain.pem").read_text() + (folder / "key.pem").read_text())
        file.write_text(texts[0])
        return ["-db", "-f", str(file)]


def installed(name: str) -> tuple[Path, dict[str, str]]:
    """A program, and the variables that it needs. Raises NotInstallable."""
    if name == "haproxy":
        root = debian_tree("haproxy")
        return root / "usr/sbin/haproxy", {"LD_LIBRARY_PATH": os.pathsep.join(map(str, root.glob("usr/lib/*-gnu")))}
    if name in ("caddy", "traefik"):
        return conda({"caddy": "caddy=2.11.2", "traefik": "traefik=3.7.1"}[name]) / name, {}
    return debian(name.removesuffix("-debian")), {}


@contextmanager
def running(words: list[str], log: Path, **settings: str) -> Iterator[subprocess.Popen[bytes]]:
    """A process that ends with the test."""
    with log.open("wb") as sink:
        environment = clean_environment() | {"HOME": str(log.parent)} | settings
        process = subprocess.Popen(words, env=environment, stdin=subprocess.PIPE, stdout=sink, stderr=sink)
    try:
        yield process
    finally:
        process.terminate()
        process.communicate(timeout=60)
