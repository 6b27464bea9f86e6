"""Limits the number of connections, and decides which one to close for a new one.

Invariant: below the limit no connection is closed. At the limit, a new one replaces an idle one: of the origin with the
most idle connections, the one that has been idle for the longest time. So no address can take all places, and a
connection that is being served stays. An origin is an IPv4 address, or the /64 of an IPv6 one: a host may use any
address of its /64 (RFC 4291, 2.5.1). Behind a proxy all clients are one origin, so an origin may use all places while
no other needs one.
"""

import ipaddress
import math
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final, Generic, TypeVar

import trio

_CROWD: Final = 8  # an origin with more than this part of all places cannot replace connections of others


class Visitor:
    """One connection. While it is idle, another may replace it from `yields_from` on."""

    __slots__ = ("is_busy", "origin", "scope", "yields_from")

    def __init__(self, origin: str = "") -> None:
        self.origin = origin  # known before it enters
        self.scope: Final = trio.CancelScope()  # around its whole life
        self.yields_from = math.inf  # by the clock of trio; inf: it is not idle
        self.is_busy = False  # in the middle of a request: closing it costs its client more than a new connection


_Who = TypeVar("_Who", bound=Visitor)


class Places(Generic[_Who]):
    """The connections that have a place. One that lost its place is cancelled, and must still call `leave`."""

    def __init__(self, count_max: int, look_seconds: float = 0.0) -> None:
        """`look_seconds`: search for connections to close at most this often, because that costs 1 us for each
        place."""
        assert count_max > 0, "with no place no connection would ever be served"
        self.count_max: Final = count_max
        self._look_seconds: Final = look_seconds
        self._visitors: Final[set[_Who]] = set()
        self._counts: Final[Counter[str]] = Counter()  # of the connections of each origin
        self._order: list[tuple[int, _Who]] = []
        self._ordered_at = -math.inf

    def __len__(self) -> int:
        return len(self._visitors)

    def __iter__(self) -> Iterator[_Who]:
        return iter(self._visitors)

    def enter(self, visitor: _Who) -> bool:
        """Add a connection; False: there is no place for it."""
        if len(self._visitors) >= self.count_max and not self._make_place(visitor.origin):
            return False
        self._visitors.add(visitor)
        self._counts[visitor.origin] += 1
        return True

    def leave(self, visitor: _Who) -> None:
        """Give the place back. Safe to call without one."""
        if visitor in self._visitors:
            self._visitors.remove(visitor)
            self._counts[visitor.origin] -= 1
            if not self._counts[visitor.origin]:
                del self._counts[visitor.origin]

    def _make_place(self, origin: str) -> bool:
        """Close the next connection in order, unless `origin` may not replace it.

        An origin with many connections cannot replace those of others, and no request is interrupted for another one of
        the same origin.
        """
        now = trio.current_time()
        if now >= self._ordered_at + self._look_seconds:
            self._order, self._ordered_at = by_turn(self._visitors, now), now
        while self._order:
            _, visitor = self._order[-1]
            if visitor in self._visitors and visitor.yields_from <= now:
                break
            self._order.pop()
        else:
            return False
        is_crowd = self._counts[origin] * _CROWD > self.count_max
        if visitor.is_busy if visitor.origin == origin else is_crowd:
            return False
        self._order.pop()
        visitor.scope.cancel()
        self.leave(visitor)
        return True


def by_turn(visitors: Iterable[_Who], now: float) -> list[tuple[int, _Who]]:
    """Return the connections that may be closed, the first one last, each with the number of its origin's that would be
    closed before it.

    The order is that of repeatedly closing one of the origin with the most: one between requests first, then the
    longest wait.
    """
    lines: dict[str, list[_Who]] = {}
    for visitor in visitors:
        if visitor.yields_from <= now:
            lines.setdefault(visitor.origin, []).append(visitor)
    order: list[tuple[int, _Who]] = []
    for line in lines.values():
        line.sort(key=lambda visitor: (visitor.is_busy, visitor.yields_from))
        order += zip(range(len(line), 0, -1), line, strict=True)
    order.sort(key=lambda place: (place[0], -place[1].yields_from))
    return order


def origin_of(host: str) -> str:
    """Return the origin of a client's address."""
    if ":" not in host:
        return host
    # Not by socket.inet_ntop: pysyncobj 0.3.17 puts one for Windows in its place, on every system.
    address = ipaddress.IPv6Address(host.partition("%")[0])
    if address.ipv4_mapped is not None:  # RFC 4291, 2.5.5.2: an IPv4 client of a socket that listens on IPv6
        return str(address.ipv4_mapped)
    return f"{ipaddress.IPv6Address(address.packed[:8] + bytes(8))}/64"
