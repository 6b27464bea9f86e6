"""Confirms the time when there is proof: a synchronised kernel, or a member that kept running during the gap.

Invariant: it proposes nothing while this node and the registry both believe the clock, so an idle node stays idle.
Source: docs/decisions/0127.
"""

from functools import partial
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.duties.duty import Duty
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable
from mys3d.model.access import Credential
from mys3d.model.cluster_time import is_gap
from mys3d.model.names import Instant
from mys3d.objects.proposals import commit_time
from mys3d.ports import Ports
from mys3d.registry import entries, members, queries
from mys3d.registry.commands import ChangeKey, ConfirmTime, Replacement, ReplaceSecrets

log = structlog.get_logger("mys3d.duties")


def schedule_time(ports: Ports) -> Instant:
    """The time by which schedules are due.

    Members before level 5 go by their clocks. If this one did not, each would find the other's last run due again.
    """
    reading = ports.registry.time()
    earlier = members.ids_below(ports.registry.view(), members.COUNTED_TIME)
    return reading.wall if earlier - {ports.node} else reading.date


def _is_counted(ports: Ports) -> bool:
    """True once all members run a release that keeps a counted time."""
    return members.lowest_level(ports.registry.view()) >= members.COUNTED_TIME


class Timekeeping:
    """Compares the clock of this node with the counted time, and proposes what follows from a difference."""

    def __init__(self, ports: Ports, vault: Vault) -> None:
        self._ports: Final = ports
        self._vault: Final = vault
        self._rest_seconds = 0.0
        self._logged_offset_ms = 0
        self._first_offset_ms = ports.registry.time().offset_ms
        self._keys_checked_for = 0  # the latest date for which the access keys were looked at
        self._date = 0  # of the registry, at the last look
        self.duty: Final = Duty(ports, "clock", self.look, lambda: self._rest_seconds, slows_down=True, is_aligned=True)

    async def look(self) -> None:
        """Raises Rejected, Unavailable, OutcomeUnknown."""
        registry = self._ports.registry
        self._rest_seconds = limits.clock_look_seconds
        if not _is_counted(self._ports):
            return
        if registry.time().offset_ms or entries.clock(registry.view()).offset_ms:
            try:
                await self._prove()
            except (Rejected, Unavailable, OutcomeUnknown) as error:
                # Another node was faster, or this one may not write. Status reports that, and a wrong clock, by itself.
                log.debug("clock.not_proven", why=str(error))
        self._log_change()
        await self._expire_keys()

    async def finish(self) -> None:
        """Commit the time before a planned stop.

        Otherwise the next start would count an idle period as a stop, and not know that the clock was set forward.
        """
        registry = self._ports.registry
        with trio.move_on_after(limits.clock_stop_seconds):
            try:
                reading, committed = registry.time(), entries.clock(registry.view()).reading
                was_idle = reading.counted - committed.counted > limits.clock_uncommitted_ms_max
                step_ms = reading.offset_ms - max(committed.offset_ms, self._first_offset_ms)
                if _is_counted(self._ports) and (was_idle or step_ms > limits.clock_gap_ms_max):
                    await commit_time(self._ports)
            except (Unavailable, OutcomeUnknown) as error:
                log.info("clock.not_committed", why=str(error))

    async def _prove(self) -> None:
        ports, registry = self._ports, self._ports.registry
        await registry.barrier()
        reading, committed = registry.time(), entries.clock(registry.view())
        if reading.offset_ms and await ports.clock.is_synchronized():
            await registry.propose(ConfirmTime(reading.wall, committed.confirmations_count))
            return
        is_alone = len(queries.members(registry.view())) == 1
        # A node that has just started learns from the answer of one that kept running.
        if is_gap(reading.offset_ms - committed.offset_ms) and not (is_alone and reading.offset_ms):
            await commit_time(ports)

    def _log_change(self) -> None:
        offset_ms = self._ports.registry.time().offset_ms
        if is_gap(offset_ms - self._logged_offset_ms):
            self._logged_offset_ms = offset_ms
            if offset_ms:
                log.warning("clock.unconfirmed", offset_seconds=offset_ms // 1000)
            else:
                log.info("clock.believed")

    async def _expire_keys(self) -> None:
        """A key that was made and expired while the clock was ahead would be valid until that date comes again."""
        registry = self._ports.registry
        row, after = entries.clock(registry.view()), ""
        if row.time < self._date:  # a jump that is smaller than an earlier one leaves the latest date as it is
            self._keys_checked_for = 0
        latest, self._date = row.latest, row.time
        if latest in (0, self._keys_checked_for) or not registry.status().is_leader:
            return
        while page := await registry.scan(partial(queries.credentials, after=after, limit=limits.watch_page_rows)):
            reading, after = registry.time(), page[-1].access_key
            for key in (each for each in page if _expired_in_future(each, reading.date, latest)):
                await registry.propose(ChangeKey(key.access_key, expires_at=reading.trusted))
            for key in page:
                await self._drop_former_secret(key, reading.date)
        self._keys_checked_for = latest

    async def _drop_former_secret(self, key: Credential, now: Instant) -> None:
        """One that a clock ahead has kept would be accepted again in the days before its wrong end."""
        ports, vault, name = self._ports, self._vault, key.access_key
        try:
            if not vault.keeps_former_too_long(name, key.sealed_secret, now):
                return
        except Unavailable:
            if vault.generation != queries.key_generation(ports.registry.view()):
                raise
            return  # it is damaged, so no secret of this key is accepted
        sealed = vault.seal(name, vault.open(name, key.sealed_secret), ports.entropy.token(NONCE_BYTES))
        await ports.registry.propose(ReplaceSecrets(vault.generation, (Replacement(name, key.sealed_secret, sealed),)))


def _expired_in_future(key: Credential, now: int, latest: int) -> bool:
    """An idle cluster commits no time, so a key whose whole life is shorter than the error may have expired too."""
    ahead_ms = key.created_at - now
    if key.expires_at is None or ahead_ms <= limits.clock_gap_ms_max:
        return False
    return key.created_at <= key.expires_at <= max(latest, key.created_at + ahead_ms)
