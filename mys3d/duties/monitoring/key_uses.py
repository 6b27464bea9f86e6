"""When access keys were last used.

Invariant: a request costs no write. A node remembers keys whose row is more than an hour old and writes them down
together, so a key costs one row an hour on each node at most. What a node had not written down when it ended is lost.
"""

from itertools import islice
from typing import Final

from mys3d import limits
from mys3d.duties.duty import Duty
from mys3d.model.access import Credential
from mys3d.model.names import AccessKey, Instant
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import NoteKeyUses
from mys3d.registry.members import KEY_USES, below


class KeyUses:
    """Access keys that were used on this node and whose rows do not say so yet."""

    def __init__(self) -> None:
        self._used: Final[dict[AccessKey, Instant]] = {}

    def note(self, credential: Credential, now: Instant) -> None:
        """A key of a user has signed a request."""
        if now - credential.used_at < limits.key_use_ms or credential.is_root:
            return
        if len(self._used) < limits.key_uses_kept:
            self._used.setdefault(credential.access_key, now)

    def take(self) -> dict[AccessKey, Instant]:
        """Remove all uses, for `add` in another process."""
        used = dict(self._used)
        self._used.clear()
        return used

    def add(self, used: dict[AccessKey, Instant]) -> None:
        for name, used_at in islice(used.items(), limits.key_uses_kept - len(self._used)):
            self._used.setdefault(name, used_at)

    def duty(self, ports: Ports) -> Duty:
        async def look() -> None:
            if not below(ports.registry.view(), KEY_USES):  # older software would not know the command
                while self._used:
                    await self._write_some(ports)

        return Duty(ports, "key-uses", look, limits.key_uses_seconds)

    async def _write_some(self, ports: Ports) -> None:
        """Another node may have written some of them. They stay remembered until they are stored."""
        some, view = dict(islice(self._used.items(), limits.secrets_replaced_max)), ports.registry.view()
        new = tuple(
            (name, used_at) for name, used_at in some.items() if _is_new(queries.credential(view, name), used_at)
        )
        if new:
            await ports.registry.propose(NoteKeyUses(new))
        for name in some:
            del self._used[name]


def _is_new(found: Credential | None, used_at: Instant) -> bool:
    return found is not None and used_at - found.used_at >= limits.key_use_ms
