"""The limit on the policies of one caller.

Invariant: no change lets the policies of a user or role grow beyond `limits.caller_policy_bytes_max`. A change that
does not add to them is always accepted, so a caller that release 0.2 left above the limit can detach.
LIMIT: changes through several nodes at the same moment can together exceed it. Decisions stay bounded by their budget.
"""

import re
from collections.abc import Iterator
from typing import Final

import trio

from mys3d import limits
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.access import Rights, is_minio_policy
from mys3d.model.names import UserId
from mys3d.ports import ObjectPorts
from mys3d.registry import members, queries
from mys3d.registry.commands import PutPolicy, SetRights
from mys3d.registry.rights import holders_of, of_group, of_user
from mys3d.registry.transaction import Reader
from mys3d.runtime.per_run import per_run

_CLAIM: Final = re.compile(r'("|\$\{ *)jwt:', re.IGNORECASE)
_turn: Final = per_run(trio.Lock)


async def propose_within_limit(ports: ObjectPorts, command: SetRights | PutPolicy) -> None:
    """Raises Rejected (TOO_LARGE, and those of the command), Unavailable, OutcomeUnknown."""
    async with _turn():  # or two changes could each find room for itself
        await ports.registry.barrier()
        await ports.registry.scan(lambda reader: check_sizes(reader, command))
        await ports.registry.propose(command)


def check_sizes(reader: Reader, command: SetRights | PutPolicy) -> None:
    """Raises Rejected TOO_LARGE; Unavailable, as `check_understood`."""
    for text in _new_texts(reader, command):
        check_understood(reader, text)
    before, after = _Sizes(reader, None), _Sizes(reader, command)
    holders = [command.holder] if isinstance(command, SetRights) else holders_of(reader, command.name)
    for holder in _with_members(reader, holders):
        size = after.of_caller(holder)
        if size > limits.caller_policy_bytes_max and size > before.of_caller(holder):
            name = queries.called(reader, UserId(holder[1:])) if holder == of_user(UserId(holder[1:])) else holder[1:]
            expected = Message("users.policies-too-large", most=limits.caller_policy_bytes_max, name=name, size=size)
            raise Rejected(Reason.TOO_LARGE, expected)


def _new_texts(reader: Reader, command: SetRights | PutPolicy) -> set[str]:
    if isinstance(command, PutPolicy):
        row = queries.policy(reader, command.name)
        return {command.text} - {"", "" if row is None else row.text}
    before = queries.rights(reader, command.holder) or Rights(0, 0)
    return {command.trust, *dict(command.inline).values()} - {before.trust, *dict(before.inline).values()}


def check_understood(reader: Reader, text: str) -> None:
    """Raise Unavailable while some member could not read a new policy, or would give its `jwt:` keys no value."""
    old = members.below(reader, members.MINIO_POLICIES)
    if old and (is_minio_policy(text) or _CLAIM.search(text)):
        raise Unavailable(Message("users.policy-needs-upgrade", nodes=", ".join(old)))


def _with_members(reader: Reader, holders: list[str]) -> Iterator[str]:
    for holder in holders:
        yield holder
        if holder == of_group(holder[1:]):
            yield from map(of_user, queries.members_of(reader, holder[1:]))


class _Sizes:
    """Bytes of policies, as they are or after a command. Each policy and each holder is read once."""

    def __init__(self, reader: Reader, command: SetRights | PutPolicy | None) -> None:
        self._reader: Final = reader
        self._command: Final = command if isinstance(command, SetRights) else None
        self._policies: Final = {command.name: len(command.text.encode())} if isinstance(command, PutPolicy) else {}
        self._holders: Final[dict[str, tuple[int, tuple[str, ...]]]] = {}

    def of_caller(self, holder: str) -> int:
        size, groups = self._of_holder(holder)
        return size + sum(self._of_holder(of_group(name))[0] for name in groups)

    def _of_holder(self, holder: str) -> tuple[int, tuple[str, ...]]:
        """Its own bytes, and its groups."""
        if holder not in self._holders:
            changed = self._command if self._command is not None and self._command.holder == holder else None
            rights = changed or queries.rights(self._reader, holder) or Rights(0, 0)
            named = sum(self._of_policy(name) for name in (*rights.policies, rights.boundary) if name)
            self._holders[holder] = named + sum(len(text.encode()) for _, text in rights.inline), rights.groups
        return self._holders[holder]

    def _of_policy(self, name: str) -> int:
        """Ready-made policies have no row, and do not count."""
        if name not in self._policies:
            row = queries.policy(self._reader, name)
            self._policies[name] = 0 if row is None else len(row.text.encode())
        return self._policies[name]
