"""Moves small bodies from the log into volumes, many with one sync.        Floor: duties. Called by: node.

Law: a node reports a body as stored only after its sync, and serves it from memory until then. Bodies travel in the log
only while the majority that commits an entry is also a write quorum of their homes, and few wait for any member.
A write to volumes costs one sync, and the reports of three nodes up to three on each. Waiting costs no durability, so
at a low rate both wait until several bodies share them.
Source: docs/decisions/0042-small-bodies-travel-in-the-log.md, docs/decisions/0054-slow-and-idle-disks.md.
"""

import math
from collections.abc import Sequence
from contextlib import suppress
from typing import Final

import trio

from mys3d import limits
from mys3d.duties.duty import Duty, is_witness
from mys3d.engine.scheme import copy_scheme
from mys3d.errors import Unavailable
from mys3d.model.digest import Digest, digest_of
from mys3d.model.names import Partition
from mys3d.ports import AppliedEntry, Ports
from mys3d.registry import carried, members, queries
from mys3d.registry.carried import Queue
from mys3d.registry.commands import BeginLayout, JoinMember, ReportStored
from mys3d.registry.outcomes import Carried
from mys3d.runtime.meters import Counter

STORED: Final = Counter(
    "mys3d_carried_bodies_total", "Small objects that arrived in the Raft log and were written to a volume."
)


class CarriedBodies:
    """Those that this node has not stored yet. Implements ports.Carrier."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._waiting: Final[dict[Digest, Carried]] = {}
        self._has_all = False  # False: rows may hold bodies that are not in `_waiting`
        self._bytes_max = 0
        self._decided_at = -math.inf
        self._credit = limits.carried_credit_max  # a token bucket: each body adds one, each write takes several
        self._store_at = -math.inf  # from then on, a write needs no credit
        self._report_at = -math.inf  # infinite while there is nothing to report
        pace = limits.carried_pace_seconds
        self.duty: Final = Duty(ports, "small-bodies", self._look, self._rest_seconds, pace_seconds=pace)
        self.duty.wake()
        ports.registry.subscribe(self._on_applied)
        ports.registry.on_replaced(self._on_replaced)

    def bytes_max(self) -> int:
        now = self._ports.clock.monotonic()
        if now - self._decided_at >= limits.carried_pace_seconds:
            self._bytes_max, self._decided_at = self._decide(), now
        return self._bytes_max

    def find(self, digest: Digest) -> bytes | None:
        self._load()
        found = self._waiting.get(digest)
        return found.data if found is not None and digest_of(found.data) == digest else None

    async def store(self) -> None:
        self._load()
        if self._waiting and not self._keeps_blobs():  # they are from before it joined
            self._waiting.clear()
            self._has_all = is_witness(self._ports)  # else it may still need them, and reads their rows again
        bodies = list(self._waiting.values())
        for start in range(0, len(bodies), limits.commit_blobs_max):
            some = bodies[start : start + limits.commit_blobs_max]
            touch = queries.gc_epoch(self._ports.registry.view())
            await self._ports.blobs.put_many([(body.digest, body.data) for body in some], touch)
            STORED.add(len(some))
            for body in some:
                if self._waiting.get(body.digest) is body:  # else the same bytes came again meanwhile
                    del self._waiting[body.digest]
            self._credit = max(0, self._credit - limits.carried_store_bodies)
            self._store_at = self._ports.clock.monotonic() + limits.carried_store_seconds

    async def settle(self) -> None:
        registry, node = self._ports.registry, self._ports.node
        stop = carried.queue(registry.view()).stop if self._keeps_blobs() else 0
        await self.store()
        found = carried.queue(registry.view())
        is_news = stop > self._reported(found)
        while is_news or carried.needed_from(registry.view(), found) > found.start:
            await registry.propose(ReportStored(node, stop))
            found, is_news = carried.queue(registry.view()), False
        self._report_at = math.inf
        self.duty.wake()  # bodies may have come meanwhile

    async def finish(self) -> None:
        """Leave the volumes complete at a planned stop. If that fails, the next start completes them."""
        with trio.move_on_after(limits.carried_stop_seconds), suppress(Unavailable):
            await self.store()

    async def _look(self) -> None:
        """Raises Unavailable, OutcomeUnknown."""
        self._load()
        view, now = self._ports.registry.view(), self._ports.clock.monotonic()
        found = carried.queue(view)
        unreported_count = found.stop - self._reported(found)
        self._report_at = min(self._report_at, now + limits.carried_report_seconds) if unreported_count else math.inf
        is_due = now >= self._report_at or unreported_count >= limits.carried_report_bodies
        if is_due or carried.needed_from(view, found) > found.start:
            await self.settle()
        elif now >= self._store_at or self._credit >= limits.carried_store_bodies:
            await self.store()

    def _rest_seconds(self) -> float:
        if self.duty.work.trouble:  # what is overdue is tried again at the pace of every failing duty
            return limits.carried_rest_seconds
        due_at = min(self._report_at, self._store_at if self._waiting else math.inf)
        return min(limits.carried_rest_seconds, due_at - self._ports.clock.monotonic())

    def _keeps_blobs(self) -> bool:
        """False on a witness, and on a node that has not applied its own join yet: it may be one."""
        own = queries.member(self._ports.registry.view(), self._ports.node)
        return own is not None and not own.is_witness

    def _reported(self, found: Queue) -> int:
        """The rows below this number need no report of this node."""
        return max(found.start, dict(found.stored).get(self._ports.node, 0))

    def _decide(self) -> int:
        """With more members than homes, all of them would log and store what only some should hold."""
        view = self._ports.registry.view()
        scheme, found, everyone = copy_scheme(view), carried.queue(view), queries.members(view)
        if scheme is None or scheme.layout.target or found.stop - found.start >= limits.carried_rows_max:
            return 0
        homes, voters = scheme.homes(Partition(0)), self._ports.registry.status().voters
        if not set(homes) == set(voters) == {member.id for member in everyone}:
            return 0
        if not all(member.is_storage() and member.level >= members.CARRIED for member in everyone):
            return 0
        if len(voters) // 2 + 1 < scheme.write_quorum or not self._ports.blobs.usage().is_writable:
            return 0
        return queries.settings(view).small_body_bytes

    def _on_applied(self, entries: Sequence[AppliedEntry]) -> None:
        for entry in entries:
            command, effects = entry.command, entry.effects
            for body in effects.carried:
                self._waiting[body.digest] = body
                self._credit = min(self._credit + 1, limits.carried_credit_max)
            for blob in effects.new_blobs:
                if blob.length > self._bytes_max > 0:  # it may have taken the last room on the disk
                    self._decided_at = -math.inf
            if isinstance(command, BeginLayout) or (isinstance(command, JoinMember) and command.is_witness):
                # A change ends only when the homes have all blobs in their volumes, and a witness is to hold none.
                self._decided_at = self._report_at = -math.inf
                self.duty.wake()
            elif not (effects.changes or effects.carried or isinstance(command, ReportStored)):
                self._decided_at = -math.inf  # settings or members may have changed
        if self._waiting:
            self.duty.wake()

    def _on_replaced(self) -> None:
        self._has_all, self._decided_at, self._report_at = False, -math.inf, -math.inf
        self.duty.wake()

    def _load(self) -> None:
        """Read the rows, after a start or a snapshot. Raises Unavailable."""
        if not self._has_all:
            self._waiting.update({body.digest: body for body in carried.bodies(self._ports.registry.view())})
            self._has_all = True
