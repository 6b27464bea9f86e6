"""The store under load: where it is, whose keys sign, whose certificates do.        Floor: bench. Called by: all of it.

Law: a certificate is verified, name and all, unless it was said explicitly that it need not be.
"""

import json
import socket
import ssl
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from mys3d.bench.sign import Keys
from mys3d.errors import Unavailable
from mys3d.messages import Message

_PROBE_SECONDS: Final = 5.0


@dataclass(frozen=True, slots=True)
class Trust:
    """Which authorities are trusted."""

    ca: Path | None = None  # the authorities of this file and no others; None: those of the system
    verifies: bool = True

    def context(self) -> ssl.SSLContext:
        """What connections to one target speak TLS with. Raises ValueError naming a file that has no certificates."""
        try:
            found = ssl.create_default_context(cafile=self.ca)
        except OSError as error:
            raise ValueError(f"{self.ca} holds no certificates in PEM: {error.strerror or error}") from error
        found.set_alpn_protocols(["http/1.1"])
        if not self.verifies:
            found.check_hostname = False
            found.verify_mode = ssl.CERT_NONE
        return found


SYSTEM: Final = Trust()


def dial(host: str, port: int, tls: ssl.SSLContext | None, seconds: float) -> socket.socket:
    """Connect, and shake hands if there is TLS; each step of it may take so long. Raises OSError."""
    plain = socket.create_connection((host, port), timeout=seconds)
    return plain if tls is None else tls.wrap_socket(plain, server_hostname=host)


@dataclass(frozen=True, slots=True)
class Target:
    """One store: where to send requests, as whom, and whose CPU to count."""

    name: str
    endpoints: tuple[str, ...]  # "host:port"; connections are shared out among them
    keys: Keys
    bucket: str
    pids: dict[str, int]  # name of a server process -> its id; empty: its CPU is not counted
    tls: ssl.SSLContext | None = None  # None: plain HTTP
    version: str = ""  # known only of stores that the bench started

    def url_of(self, endpoint: str) -> str:
        return f"{'http' if self.tls is None else 'https'}://{endpoint}"


def places_of(urls: Sequence[str], trust: Trust) -> tuple[tuple[str, ...], ssl.SSLContext | None]:
    """The endpoints of one store, and how TLS is spoken to it. Raises ValueError."""
    hosts = tuple(host_of(url) for url in urls)
    schemes = {url.startswith("https://") for url in urls}
    if len(schemes) > 1:
        raise ValueError("expected endpoints of one kind, found http and https")
    return hosts, trust.context() if True in schemes else None


def host_of(url: str) -> str:
    """`http://host:port`, `https://host:port` or `host:port` -> `host:port`. Raises ValueError for anything else."""
    host = url.removeprefix("https://" if url.startswith("https://") else "http://").rstrip("/")
    name, colon, port = host.rpartition(":")
    if "/" in host or not colon or not name or not port.isdigit() or not 0 < int(port) < 65536:
        raise ValueError(f"expected an endpoint http://HOST:PORT or https://HOST:PORT, found {url!r}")
    return host


def read_ready_file(name: str, path: Path, bucket: str, trust: Trust = SYSTEM) -> Target:
    """Read the file that `mys3d dev --ready-file` writes. Raises ValueError naming it."""
    try:
        found: dict[str, Any] = json.loads(path.read_text())
        keys = Keys(found["access_key"], found["secret_key"], found["region"])
        endpoints, tls = places_of([str(node["s3"]) for node in found["nodes"]], trust)
        pids = {str(node["name"]): int(node["pid"]) for node in found["nodes"]}
    except (ValueError, KeyError, TypeError) as error:
        raise ValueError(Message("bench.not-a-ready-file", path=path, why=str(error))) from error
    return Target(name, endpoints, keys, bucket, pids, tls)


def probe(target: Target) -> None:
    """Raises Unavailable when an endpoint takes no connection, or shows a certificate that does not verify."""
    for endpoint in target.endpoints:
        host, _, port = endpoint.rpartition(":")
        try:
            dial(host.strip("[]"), int(port), target.tls, _PROBE_SECONDS).close()
        except OSError as error:
            raise unanswered(target, endpoint, error) from error


def unanswered(target: Target, endpoint: str, error: OSError) -> Unavailable:
    """Why there is no connection."""
    where = target.url_of(endpoint)
    if isinstance(error, ssl.SSLCertVerificationError):
        return Unavailable(
            Message(
                "bench.untrusted-certificate", target=target.name, address=where, why=error.verify_message.rstrip(".")
            )
        )
    return Unavailable(f"target {target.name} does not answer at {where}: {error}")
