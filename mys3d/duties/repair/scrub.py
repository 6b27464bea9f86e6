"""Reads every blob again, to find damage while another copy is good.

Invariant: a round reads every blob that was held from its beginning to its end, across restarts. A damaged copy is
removed and queued for repair before the round continues. A round begins every 14 days, and whenever an operator starts
one. With a maintenance window an automatic round runs only inside it, at full speed while there are no requests.
Otherwise the scrub never uses more than half of a disk's time, and an automatic round stays below its rate. Shards are
read and counted like copies; their repair hears of damage from the store. Each coded blob is also compared with all its
shards, by one node and in addition to the rate. Blobs in which a read has met a wrong shard are checked even during a
pause, and outside the window.
"""

import dataclasses
import math
from contextlib import suppress
from typing import Final

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.config.maintenance_window import Window
from mys3d.duties.cluster_load import ClusterLoad
from mys3d.duties.duty import Duty, Load, Save
from mys3d.duties.repair.wrong_shards import check_next_suspect, check_scrubbed, seconds_to_next_suspect
from mys3d.duties.window import closed_seconds, is_closed, window_of
from mys3d.engine.scheme import is_lacking, scheme_of
from mys3d.engine.shard_holders import confirmed
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.copies import CopyState
from mys3d.model.digest import partition_of
from mys3d.model.names import Instant
from mys3d.model.scrub import CompleteCopies, ScrubAction, ScrubNote, ScrubReport, ScrubState
from mys3d.model.shards import ShardAt, Slot
from mys3d.ports import Ports, Verification
from mys3d.registry import queries
from mys3d.runtime.meters import Counter

VERIFIED: Final = Counter("mys3d_scrub_read_bytes_total", "Bytes that the scrub has read and verified.")
DAMAGED: Final = Counter("mys3d_scrub_damaged_blobs_total", "Damaged copies and shards that the scrub has found.")

log = structlog.get_logger("mys3d.scrub")

replace = msgspec.structs.replace


class Scrub:
    """The scrub of one node. `load` and `save` keep its note."""

    def __init__(self, ports: Ports, load: Load, save: Save) -> None:
        self._ports: Final = ports
        self._load: Final = load
        self._save: Final = save
        self._note = ScrubNote()
        self._rest_until = 0.0  # trio time of the next step
        self._saved_at = 0.0
        self._is_cycle_saved = True
        self._is_open_reread = True  # False: a restart may have undone the quarantine of what is open
        self._saving: Final = trio.Lock()  # so that an older note never replaces a newer one
        self._asked_at = -math.inf
        self._paced_bytes, self._paced_seconds = 0, 0.0  # of the steps of this round without a window, with their rests
        self._held_elsewhere: set[ShardAt] = set()  # open shards that other nodes have confirmed
        self._cluster_load: Final = ClusterLoad(ports)
        self.duty: Final = Duty(ports, "scrub", self._look, self._rest_seconds)
        self._suspects: Final = ports.downloads.suspects
        self._suspects.on_added = lambda _blob, _nodes: self.duty.wake()
        ports.shards.subscribe_losses(self._suspects.note_loss)

    async def remember(self) -> None:
        """Read the note saved before the restart. Call this before `report`."""
        self._note = _parse(await self._load())
        for blob, nodes in self._note.suspects:
            self._suspects.add(blob, nodes)
        self._is_open_reread = not self._open_count()
        self._check_cycle()
        if not self._is_cycle_saved:
            self.duty.wake()
        self._saved_at = trio.current_time()

    def _check_cycle(self) -> None:
        """On a new node, and after the clock was set back, a round is due in a cycle. The duty saves that date, or each
        restart would put the round off again."""
        now = self._ports.clock.now()
        if not 0 < self._note.began_at <= now:
            self._note, self._is_cycle_saved = replace(self._note, began_at=now), False

    @property
    def complete_copies(self) -> CompleteCopies | None:
        """The result of comparing the disks, which is saved with the other findings about the stored data."""
        return self._note.complete_copies

    async def keep_complete_copies(self, found: CompleteCopies | None) -> None:
        if found != self._note.complete_copies:
            await self._keep(replace(self._note, complete_copies=found))

    def _rest_seconds(self) -> float:
        """Until the next step or round; not for long while a damaged copy is to be replaced."""
        seconds = min(self._seconds_to_wait(), seconds_to_next_suspect(self._ports))
        return min(seconds, limits.scrub_look_seconds) if self._open_count() else seconds

    async def _look(self) -> None:
        await check_next_suspect(self._ports)
        suspects = tuple((blob, tuple(each.holders)) for blob, each in self._suspects.blobs.items())
        self._check_cycle()
        if suspects != self._note.suspects or not self._is_cycle_saved:
            await self._keep(replace(self._note, suspects=suspects))
        with suppress(Unavailable):  # the rows cannot be read now, so the shards stay open
            await self._ask_for_open_shards()
        if not self._is_open_reread:
            await self._reread_open()
        self._settle()
        if self._seconds_to_wait() > 0:
            return
        if self._note.is_running:
            if self._window() is not None:  # a step looks up shards on other disks than the one that it reads
                await self._ports.disks.wake()
            await self._step()
        else:
            await self._begin(is_fast=False)
        self.duty.work.share = self._progress() if self._note.is_running else None

    async def act(self, action: ScrubAction) -> ScrubReport:
        """Carry out an operator's request, and return the state."""
        now = self._ports.clock.now()
        if action is ScrubAction.START and not (self._note.is_running and self._note.is_fast):
            await self._begin(is_fast=True)
        elif action is ScrubAction.PAUSE:
            await self._keep(replace(self._note, paused_until=Instant(now + limits.scrub_pause_ms_max)))
        elif action in (ScrubAction.RESUME, ScrubAction.START):
            await self._keep(replace(self._note, paused_until=Instant(0)))
        self.duty.wake()
        self._settle()
        return self.report()

    def report(self) -> ScrubReport:
        note, now = self._note, self._ports.clock.now()
        is_paused = note.paused_until > now
        progress = self._progress() if note.is_running else 0.0
        awaits_window = not is_paused and self._is_due() and self._window() is not None and is_closed(self._ports)
        is_running = note.is_running and not is_paused and not awaits_window
        return ScrubReport(
            state=ScrubState.PAUSED if is_paused else ScrubState.RUNNING if is_running else ScrubState.WAITING,
            is_fast=note.is_fast,
            blobs_count=note.blobs_count,
            bytes_count=note.bytes_count,
            progress=progress,
            eta_seconds=self._eta_seconds(progress) if note.is_running else 0,
            next_at=Instant(0) if is_running else self._next_step_at(),
            finished_at=note.finished_at,
            found_count=note.found_count,
            healed_count=note.healed_count,
            open_count=self._open_count(),
            awaits_window=awaits_window,
            round_seconds=int(self._held_bytes() / self._window_rate()),
            late_seconds=max(0, now - self._next_round_at()) // 1000 if awaits_window else 0,
        )

    def _window(self) -> Window | None:
        """The window that the present or next round keeps to. An operator's round keeps to none."""
        return None if self._note.is_fast else window_of(self._ports)

    def _is_due(self) -> bool:
        return self._note.is_running or self._next_round_at() <= self._ports.clock.now()

    def _next_step_at(self) -> Instant:
        """Of a scrub that is not running now."""
        note, window, now = self._note, self._window(), self._ports.clock.now()
        at = note.paused_until if note.paused_until > now else now if note.is_running else self._next_round_at()
        return Instant(at if window is None else max(at, window.opens_at(max(at, now))))

    def _open_count(self) -> int:
        return len(self._note.open) + len(self._note.open_shards)

    def _seconds_to_wait(self) -> float:
        now = self._ports.clock.now()
        if self._note.paused_until > now:
            return (self._note.paused_until - now) / 1000
        if self._is_due() and self._window() is not None and (seconds := closed_seconds(self._ports)):
            return seconds
        if self._note.is_running:
            return self._rest_until - trio.current_time()
        return (self._next_round_at() - now) / 1000

    def _next_round_at(self) -> Instant:
        return Instant(self._note.began_at + limits.scrub_cycle_ms)

    async def _begin(self, *, is_fast: bool) -> None:
        """Begin a round at the first blob, once the rows of the registry were read."""
        try:
            await self._ports.registry.prove()
        except Unavailable as error:  # damaged: the node rebuilds its rows
            log.warning("scrub.registry", why=str(error))
        log.info("scrub.begins", is_fast=is_fast)
        self._rest_until, self._paced_bytes, self._paced_seconds = 0.0, 0, 0.0
        began = replace(self._note, is_running=True, is_fast=is_fast, began_at=self._ports.clock.now(), cursor="")
        await self._keep(replace(began, blobs_count=0, bytes_count=0, paused_until=Instant(0)))

    async def _step(self) -> None:
        """Verify some blobs, then rest as the rate demands, and at least for as long as it took."""
        if self._window() is not None:
            await self._cluster_load.refresh()
        cursor, started = self._note.cursor, trio.current_time()
        found = await self._ports.blobs.verify(cursor, limits.scrub_step_bytes)
        VERIFIED.add(found.bytes_count)
        wrong = await check_scrubbed(self._ports, found.shards)
        found = dataclasses.replace(found, damaged_shards=(*found.damaged_shards, *wrong))
        damaged_count = len(found.damaged) + len(found.damaged_shards)
        DAMAGED.add(damaged_count)
        if self._note.cursor != cursor or not self._note.is_running:
            self._note_damage(found)  # a new round was begun meanwhile: it reads these again
            return
        now = trio.current_time()
        if self._window() is None:
            self._rest_until = now + max(now - started, found.bytes_count / self._rate())
            self._paced_bytes += found.bytes_count
            self._paced_seconds += self._rest_until - started
        else:
            self._pace_in_window(found.bytes_count, now - started)
        self._note = replace(
            self._note,
            cursor=found.after or "",
            blobs_count=self._note.blobs_count + found.blobs_count,
            bytes_count=self._note.bytes_count + found.bytes_count,
        )
        self._note_damage(found)
        if found.after is None:
            await self._finish()
        elif damaged_count or now - self._saved_at >= limits.scrub_checkpoint_seconds or self._closes_in_rest():
            await self._keep(self._note)

    def _pace_in_window(self, bytes_count: int, seconds: float) -> None:
        """Set the rest after a step, and measure the rate that results."""
        yielded = min(limits.window_scrub_rest_factor * seconds, limits.yield_seconds_max)
        rest = max(yielded * self._cluster_load.is_busy, bytes_count / limits.scrub_fast_bytes_per_second - seconds, 0)
        self._rest_until = trio.current_time() + rest
        note = self._note
        share = 0.5 if note.window_seconds > limits.window_scrub_measured_seconds_max else 1.0
        counted = min(seconds, limits.yield_seconds_max) + rest  # a spin-up says nothing about the rate
        self._note = replace(
            note,
            window_bytes=int(share * note.window_bytes) + bytes_count,
            window_seconds=share * note.window_seconds + counted,
        )

    def _closes_in_rest(self) -> bool:
        """True after the last step of a window, whose position has to outlast a restart."""
        window, rest_ms = self._window(), int(1000 * (self._rest_until - trio.current_time()))
        return window is not None and not window.is_open(self._ports.clock.now() + rest_ms + 1)

    async def _finish(self) -> None:
        note = self._note
        log.info("scrub.finished", blobs=note.blobs_count, bytes=note.bytes_count, found=note.found_count)
        await self._keep(replace(note, is_running=False, is_fast=False, finished_at=self._ports.clock.now()))

    def _note_damage(self, found: Verification) -> None:
        """Queue damaged blobs for repair, and remember them until they are repaired."""
        for blob in found.damaged:
            log.warning("scrub.damaged", blob=blob.digest.hex(), bytes=blob.length)
            self._ports.repairs.want(blob)
        for at in found.damaged_shards:
            log.warning("scrub.damaged", blob=at.digest.hex(), shard=at.number, directory=at.directory)
        count = self._note.found_count + len(found.damaged) + len(found.damaged_shards)
        shards = (*self._note.open_shards, *found.damaged_shards)[: limits.scrub_open_max]
        kept = (*self._note.open, *found.damaged)[: limits.scrub_open_max]
        self._note = replace(self._note, found_count=count, open=kept, open_shards=shards)

    async def _reread_open(self) -> None:
        """A quarantine is durable only after a flush of the index, so what is held after a restart may be damaged."""
        ports = self._ports
        for blob in self._note.open:
            if (await ports.blobs.examine(blob.digest)).state is CopyState.DAMAGED:
                ports.repairs.want(blob)
        with suppress(Unavailable):  # a disk that does not respond must not hold up the scrub of the others
            await ports.shards.find(list(dict.fromkeys(at.digest for at in self._note.open_shards)), examines=True)
        self._is_open_reread = True

    def _settle(self) -> None:
        """Count what was repaired since the last step. Blobs that are no longer needed here count as repaired."""
        if not self._open_count() or not self._is_open_reread:
            return
        healed = sum(self._ports.blobs.holds(blob.digest) for blob in self._note.open)
        left = tuple(blob for blob in self._note.open if self._is_open(blob))
        suspected = {blob.digest for blob in self._suspects.blobs}  # a shard of these may be held, and wrong
        held = self._held_elsewhere.union(filter(self._ports.shards.holds, self._note.open_shards))
        lacking = [at for at in self._note.open_shards if at not in held or at.digest in suspected]
        healed += len(self._note.open_shards) - len(lacking)
        shards = tuple(filter(self._is_wanted, lacking))
        self._note = replace(self._note, open=left, open_shards=shards, healed_count=self._note.healed_count + healed)
        self._held_elsewhere.clear()

    def _is_open(self, blob: BlobRef) -> bool:
        try:
            return is_lacking(self._ports, blob)
        except Unavailable:  # this node does not know its cluster yet, or its rows cannot be read now
            return True

    async def _ask_for_open_shards(self) -> None:
        """Learn which of the wrong shards that this node found on others have been rebuilt. Raises Unavailable."""
        ports, suspected = self._ports, {blob.digest for blob in self._suspects.blobs}
        if not self._note.open_shards or trio.current_time() < self._asked_at + limits.scrub_look_seconds:
            return
        wanted = [
            (at.digest, slot)
            for at in self._note.open_shards
            if at.digest not in suspected and (slot := self._slot_of(at)) and slot.place.node != ports.node
        ]
        self._held_elsewhere = await confirmed(ports, wanted, queries.gc_epoch(ports.registry.view()))
        self._asked_at = trio.current_time()

    def _is_wanted(self, at: ShardAt) -> bool:
        try:
            return self._slot_of(at) is not None
        except Unavailable:  # the rows cannot be read now
            return True

    def _slot_of(self, at: ShardAt) -> Slot | None:
        """None: the plan does not want this shard there. Raises Unavailable."""
        slots = scheme_of(self._ports.registry.view(), at.digest).slots(partition_of(at.digest))
        return next((slot for slot in slots if slot.of(at.digest) == at), None)

    async def _keep(self, note: ScrubNote) -> None:
        """Take a new note and save it. If it cannot be saved, a restart repeats a part of the round."""
        self._note, self._is_cycle_saved = note, True
        self._saved_at = trio.current_time()
        try:
            async with self._saving:
                await self._save(msgspec.json.format(msgspec.json.encode(self._note)))
        except Unavailable as error:
            log.warning("scrub.note_not_saved", why=str(error))

    def _rate(self) -> float:
        """Bytes a second: fast for an operator's round, else slow, but fast enough for the cycle."""
        if self._note.is_fast:
            return limits.scrub_fast_bytes_per_second
        usage = self._ports.blobs.usage()
        needed = (usage.size_bytes - usage.free_bytes) / (limits.scrub_cycle_ms / 1000) * limits.scrub_headroom
        return max(limits.scrub_bytes_per_second, needed)

    def _progress(self) -> float:
        """Counted in copies and shards. Those stored meanwhile lie before the cursor and count on both sides."""
        usage = self._ports.blobs.usage()
        held = usage.blobs_count + sum(each.shards_count for each in usage.directories)
        return min(1.0, self._note.blobs_count / held) if held else 0.0

    def _eta_seconds(self, progress: float) -> int:
        """With a window, this includes the hours in which it is closed."""
        if progress == 0:
            return 0
        left_bytes, window = self._note.bytes_count / progress * (1 - progress), self._window()
        if window is None:
            is_measured = self._paced_bytes >= limits.scrub_step_bytes and self._paced_seconds > 0
            measured = self._paced_bytes / self._paced_seconds if is_measured else math.inf
            return int(left_bytes / min(measured, self._rate()))
        now = self._ports.clock.now()
        return (window.ends_work_at(now, int(1000 * left_bytes / self._window_rate())) - now) // 1000

    def _held_bytes(self) -> int:
        return sum(each.held_bytes for each in self._ports.blobs.usage().directories)

    def _window_rate(self) -> float:
        """Bytes a second inside the window, with the rests for requests."""
        note = self._note
        is_measured = note.window_seconds >= limits.window_scrub_measured_seconds_min and note.window_bytes > 0
        return note.window_bytes / note.window_seconds if is_measured else limits.window_scrub_bytes_per_second


def _parse(text: bytes | None) -> ScrubNote:
    """A note that cannot be read is replaced by an empty one: the round begins again."""
    if text is None:
        return ScrubNote()
    try:
        return msgspec.json.decode(text, type=ScrubNote)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        log.warning("scrub.note_unreadable", why=str(error))
        return ScrubNote()
