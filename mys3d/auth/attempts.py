"""How often someone may try to sign in.        Floor: auth. Called by: iam, the console.

    seconds = attempts.begin(name, address, clock.monotonic())
    if seconds: ...  # say when to try again, and do not look at the password
    ...
    attempts.succeeded(name, address)

Law: guessing is slow: for a name from one address, and ten times faster for all names from one address, and for a name
from everywhere. Nobody waits for longer than `limits.sign_in_seconds` at a time, and where a name has signed in before,
nothing that others try can lock it out. Each node counts for itself, in bounded memory.
Source: OWASP Authentication Cheat Sheet, "Login Throttling"; OWASP, "Slow Down Online Guessing Attacks with Device
Cookies".
"""

import math
from typing import Final, NamedTuple

from blake3 import blake3

from mys3d import limits
from mys3d.runtime.connection_slots import origin_of

_NAME_BYTES: Final = 16
_MANY: Final = 10


class _Place(NamedTuple):
    """What attempts are counted for."""

    name: bytes  # its digest, because names may be long; empty: all
    origin: str  # empty: all

    @property
    def scale(self) -> int:
        """How many times as many attempts it may have."""
        return 1 if self.name and self.origin else _MANY


class Attempts:
    """Those of one node. An attempt counts from its beginning, so many at the same time gain nothing."""

    def __init__(self) -> None:
        self._forgotten_at: Final[dict[_Place, float]] = {}  # when all attempts there will be, the latest last
        self._known: Final[dict[_Place, None]] = {}  # where a name has signed in, the latest last

    def begin(self, name: str, address: str, now: float) -> int:
        """Count an attempt. Returns for how many seconds it is refused; 0: it may go on."""
        places = self._places(name, address)
        wait = max(self._wait(place, now) for place in places)
        if wait > 0:
            return math.ceil(wait)
        for place in places:
            self._put(place, max(now, self._forgotten_at.get(place, now)) + limits.sign_in_seconds / place.scale)
        return 0

    def succeeded(self, name: str, address: str) -> None:
        """Take back the attempt that `begin` has counted, and forget those before it for this name and address."""
        pair, *others = self._places(name, address)
        self._forgotten_at.pop(pair, None)
        for place in others:
            if place in self._forgotten_at:
                self._forgotten_at[place] -= limits.sign_in_seconds / place.scale
        self._known.pop(pair, None)
        self._known[pair] = None
        if len(self._known) > limits.sign_ins_kept:
            del self._known[next(iter(self._known))]

    def _places(self, name: str, address: str) -> tuple[_Place, ...]:
        origin, digest = origin_of(address), blake3(name.lower().encode()).digest(_NAME_BYTES)
        pair, everyone_there = _Place(digest, origin), _Place(b"", origin)
        return (pair, everyone_there) if pair in self._known else (pair, everyone_there, _Place(digest, ""))

    def _wait(self, place: _Place, now: float) -> float:
        """For how many seconds no further attempt is free."""
        counted = max(0.0, self._forgotten_at.get(place, now) - now)
        return counted - (limits.sign_ins_at_once - 1 / place.scale) * limits.sign_in_seconds

    def _put(self, place: _Place, forgotten_at: float) -> None:
        self._forgotten_at.pop(place, None)
        self._forgotten_at[place] = forgotten_at
        if len(self._forgotten_at) > limits.sign_ins_kept:
            del self._forgotten_at[next(iter(self._forgotten_at))]
