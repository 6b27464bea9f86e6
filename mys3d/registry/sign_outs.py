"""Console sessions that were signed out before their end.        Floor: registry (pure). Called by: engine, web.

Law: a session that was signed out stays ended on every node. Each person has one row of bounded size: when it is full,
the oldest entry is replaced by a time, and all sessions of that person that began until then end too.
"""

from collections.abc import Iterator
from functools import lru_cache
from itertools import islice
from typing import Final

import msgspec
from blake3 import blake3

from mys3d import limits
from mys3d.model.names import Instant
from mys3d.model.sessions import Session
from mys3d.registry import faults, keys
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

_NAME_BYTES: Final = 16


class SignOuts(msgspec.Struct, frozen=True, array_like=True):
    """The row of one person."""

    format: int
    until: Instant  # all of these sessions have expired then, and the row may be removed
    ended: tuple[tuple[Instant, bytes], ...] = ()  # when each began, and its name; oldest first
    begun_until: Instant = Instant(0)  # every session that began until then is ended


_row: Final = lru_cache(maxsize=limits.rows_kept)(decoder(SignOuts).decode)


def is_signed_out(reader: Reader, session: Session) -> bool:
    row = reader.get(keys.sign_outs(_person(session)))
    if row is None:
        return False
    found = _row(row)
    return session.issued_at <= found.begun_until or (session.issued_at, _name(session)) in found.ended


def _person(session: Session) -> bytes:
    """People who share a role differ in the names of their sessions."""
    return _digest("\0".join((session.user, session.member, session.name)))


def _name(session: Session) -> bytes:
    return _digest(session.secret)


def _digest(text: str) -> bytes:
    return blake3(text.encode(), derive_key_context="mys3d 2026 sign-out").digest(_NAME_BYTES)


class SignOut(msgspec.Struct, frozen=True, array_like=True, tag="signout"):
    """End a session of the console. The same rule removes some rows whose sessions have all expired."""

    person: bytes
    session: bytes
    issued_at: Instant
    until: Instant  # every session that has begun has expired then

    def fault(self) -> str:
        if len(self.person) != _NAME_BYTES or len(self.session) != _NAME_BYTES:
            return f"a sign-out with names of {len(self.person)} and {len(self.session)} bytes"
        return faults.number(self.issued_at) or faults.number(self.until)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        key = keys.sign_outs(self.person)
        _drop_expired(tx, key, at.trusted)
        row = tx.get(key)
        before = SignOuts(FORMAT, self.until) if row is None else _row(row)
        ended = sorted({*before.ended, (self.issued_at, self.session)})
        dropped, kept = ended[: -limits.sign_outs_max], ended[-limits.sign_outs_max :]
        begun_until = max([before.begun_until, *(issued_at for issued_at, _ in dropped)])
        tx.put(key, encode(SignOuts(FORMAT, max(before.until, self.until), tuple(kept), begun_until)))
        return Applied(at.index)


def sign_out(session: Session, now: Instant) -> SignOut:
    until = Instant(max(session.ends_at, now + 1000 * limits.console_session_seconds))
    return SignOut(_person(session), _name(session), session.issued_at, until)


def _drop_expired(tx: Transaction, start: bytes, now: Instant) -> None:
    """Look at the rows from `start` on, and then at the first ones of the table."""
    first, stop = keys.stretch(keys.SIGN_OUTS)
    for stretch in ((start, stop), (first, start)):
        for key, row in list(islice(tx.scan(*stretch), limits.sign_outs_swept_max)):
            if _row(row).until <= now:
                tx.delete(key)


def check_sign_outs(reader: Reader) -> Iterator[str]:
    """No row has more entries than the limit."""
    for key, row in reader.scan(*keys.stretch(keys.SIGN_OUTS)):
        if len(_row(row).ended) > limits.sign_outs_max:
            yield f"row {key.hex()}: {len(_row(row).ended)} sign-outs"
