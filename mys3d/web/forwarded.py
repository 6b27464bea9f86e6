"""What proxies say about the clients behind them.        Floor: web. Called by: app.

Law: only a configured proxy is believed, and of the addresses that a request names, only those that a chain of such
proxies has added. X-Forwarded-* headers count before Forwarded: most proxies write the former and pass the latter on as
the client sent it.
Source: RFC 7239; the documentation of nginx, Caddy, Traefik and HAProxy.
"""

import re
from collections.abc import Iterator, Sequence
from functools import lru_cache
from ipaddress import IPv4Network, IPv6Address, IPv6Network, ip_address
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.runtime.connection_slots import origin_of
from mys3d.web.exchange import EXCHANGE, TLS_VERSION
from mys3d.web.s3_front import Scope

_OURS: Final = (b"x-forwarded-for", b"x-forwarded-proto", b"x-forwarded-host")
_FORWARDED: Final = b"forwarded"
_NAMES: Final = frozenset((*_OURS, _FORWARDED))
_ADDRESS_CHARS_MAX: Final = 64  # of IPv6, with a zone and a port
_HOST: Final = re.compile(r"[A-Za-z0-9._:\[\]-]{1,261}")  # a name of 253 characters, and a port


class Told(NamedTuple):
    """Three lists, each in the order in which the proxies of a request wrote it."""

    clients: Sequence[str]
    schemes: Sequence[str]
    hosts: Sequence[str]


_NOTHING: Final = Told((), (), ())


class Proxies:
    """The proxies that are believed."""

    def __init__(self, networks: Sequence[IPv4Network | IPv6Network]) -> None:
        self._networks: Final = networks
        self._has: Final = lru_cache(maxsize=limits.proxies_known_max)(self._look_up)

    def apply(self, scope: Scope) -> None:
        """Make a request look as the client sent it, if a proxy of ours passed it on."""
        peer = scope["client"]
        if peer is None or not self._has(peer[0]):
            return
        told = _told_by(scope["headers"])
        client, hops = self._client(peer[0], told.clients)
        scope["client"] = (client, 0)
        scope["extensions"][EXCHANGE].origin = origin_of(client)
        scheme = _written(told.schemes, hops).lower()
        if scheme in ("http", "https"):
            scope["scheme"] = scheme
            scope["extensions"].pop(TLS_VERSION, None)  # that of the proxy's own connection
        host = _written(told.hosts, hops)
        if _HOST.fullmatch(host):
            others = [each for each in scope["headers"] if each[0] != b"host"]
            scope["headers"] = [(b"host", host.encode()), *others]

    def host_of(self, peer: str, headers: list[tuple[bytes, bytes]]) -> str:
        """The Host header that `apply` would set. Empty: it would leave it."""
        if not self._has(peer):
            return ""
        told = _told_by(headers)
        host = _written(told.hosts, self._client(peer, told.clients)[1])
        return host if _HOST.fullmatch(host) else ""

    def _client(self, peer: str, clients: Sequence[str]) -> tuple[str, int]:
        """Who sent a request, and how many proxies of ours passed it on."""
        found, hops = peer, 0
        for text in reversed(clients):
            address = _address(text) if len(text) <= _ADDRESS_CHARS_MAX else ""
            if not address:
                break
            found, hops = address, hops + 1
            if not self._has(address):
                break
        return found, max(1, hops)

    def _look_up(self, address: str) -> bool:
        found = ip_address(address.partition("%")[0])
        if isinstance(found, IPv6Address) and found.ipv4_mapped is not None:
            found = found.ipv4_mapped
        return any(found in network for network in self._networks)


def _told_by(headers: list[tuple[bytes, bytes]]) -> Told:
    found: dict[bytes, bytes] = {}
    for name, value in headers:
        if name in _NAMES and value:
            found[name] = found[name] + b"," + value if name in found else value
    if not found:
        return _NOTHING
    lists = [_list(found.get(name)) for name in _OURS]
    if any(lists):
        return Told(*lists)
    # Commas always divide: a quotation mark that a client left open must not hide what a proxy wrote after it.
    elements = [dict(_fields(element)) for element in _list(found[_FORWARDED])]
    return Told(*([each.get(name, "") for each in elements] for name in ("for", "proto", "host")))


def _list(value: bytes | None) -> list[str]:
    return [piece.strip() for piece in value.decode("latin-1").split(",")] if value else []


def _fields(element: str) -> Iterator[tuple[str, str]]:
    for field in element.split(";"):
        name, _, value = field.partition("=")
        yield name.strip().lower(), value.strip().strip('"')


def _written(values: Sequence[str], hops: int) -> str:
    """What the first of our proxies wrote. One that keeps what it got leaves a shorter list."""
    return values[-min(hops, len(values))] if values else ""


@lru_cache(maxsize=limits.proxies_known_max)
def _address(text: str) -> str:
    """An address without its port; empty when it is none."""
    if text.startswith("["):
        text = text[1:].partition("]")[0]
    elif text.count(":") == 1:
        text = text.partition(":")[0]
    try:
        return str(ip_address(text))
    except ValueError:
        return ""
