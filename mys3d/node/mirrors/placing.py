"""Decides which disks of a node have its mirrors, and fills and removes them.

The data directory has a mirror while its disk is in service. Further ones go to other disks, those without moving parts
first, because each write waits for the slowest. With disk tiering, SSDs come even before the data directory, and get
the audit log. Invariant: a new mirror is filled before an old one is given up, and no two lie on one disk. An empty
mount point is filled only after an operator has replaced its disk. Tiering takes the last mirror off the hard disks
only on a new node, or after a plan that has said so.
"""

from collections.abc import Callable, Collection, Sequence
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple, TypeVar

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.audit.log import AuditLog
from mys3d.blobs.identity import is_there
from mys3d.blobs.volume import SCARCE
from mys3d.config.cluster_settings import DiskTiering
from mys3d.consensus.mirrors.mirror_list import NOT_WANTED
from mys3d.consensus.mirrors.mirror_set import MirrorSet, Place, TargetFailed
from mys3d.disks import devices
from mys3d.duties.duty import NEVER, Duty, is_witness
from mys3d.duties.window import is_closed
from mys3d.errors import Unavailable, own_message_of
from mys3d.filesystem.durable import sync_folder
from mys3d.messages import Message
from mys3d.node.mirror_lists import finding
from mys3d.node.mirror_lists.at_once import at_once
from mys3d.node.mirrors import files
from mys3d.node.mirrors.audit_move import AuditMoving
from mys3d.node.mirrors.keeper import Keeper
from mys3d.placement.copies import replicas_of, wanted_per_node
from mys3d.ports import AppliedEntry, DirectoryUsage, Mirror, Mirrors, Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings
from mys3d.runtime.backoff import next_delay

log = structlog.get_logger("mys3d.node")

T = TypeVar("T")

_EMPTY: Final = Message("metadata_disks.lost-empty")


class Site(msgspec.Struct, frozen=True):
    """A directory that may have a mirror."""

    path: Path
    disks: tuple[str, ...]
    is_slow: bool = False
    free_bytes: int = 0


class _Backoff(NamedTuple):
    """The last filling failed, and not because of the new disk. The same sources are read again only after a pause."""

    sources: tuple[Place, ...]
    cause: Message
    pause_seconds: float
    due: float


def chosen(
    sites: Sequence[Site], current: Sequence[Path], home: Path, count: int, *firsts: Collection[Path]
) -> list[Path]:
    """The best `count` sites on different disks. Those in `firsts` come before all others, in that order."""

    def rank(site: Site) -> tuple[int, ...]:
        ranks = (site.path not in paths for paths in (*firsts, [home], current))
        return *ranks, site.is_slow, -site.free_bytes

    found: list[Site] = []
    for site in sorted(sites, key=rank):
        if all(set(site.disks).isdisjoint(other.disks) for other in found):
            found.append(site)
    return [site.path for site in found[:count]]


def tolerated_in_cluster(survive: int, disks_count: int) -> int:
    """How many disks of a cluster's node may fail at once while it continues on an intact mirror.

    Other machines have its data, so it outlasts two failures wherever it can still start without one disk and the note.
    """
    return max(survive, min(2, disks_count - 2))


class Placing:
    """The duty. It changes nothing before `begin`: until then the registry may lag behind the log."""

    def __init__(
        self, ports: Ports, keeper: Keeper, mirrors: MirrorSet, audit: AuditLog, on_home_changed: Callable[[], None]
    ) -> None:
        self._on_home_changed: Final = on_home_changed
        self._ports: Final = ports
        self.audit: Final = AuditMoving(ports, keeper, audit, self._on_disks_changed)
        self._keeper: Final = keeper
        self._mirrors: Final = mirrors
        self._home: Final = keeper.config.named_data
        self._looking: Final = trio.Lock()
        self._looked = trio.Event()
        self._has_begun = False
        self._wanted_count = len(keeper.current)
        self._uses_home = keeper.listed is None or keeper.listed.uses_home
        self._is_home_replaced = False  # an operator has said so, and it has no list yet
        self._is_home_empty = False  # or it holds metadata that is not this node's to overwrite
        self._why_empty = _EMPTY
        self._filling: Path | None = None
        self._is_moving = False  # a mirror belongs on a disk of another class
        self._is_confirmed = keeper.is_new_node  # the next look may move all mirrors to SSDs
        self._ssd_mirrors = set(map(Path, keeper.listed.ssd_mirrors if keeper.listed else ()))
        self._awaits_plan = False
        self._wiped: set[Path] = set()
        self._filled_too_late: set[Path] = set()  # their disks went out of service during the filling
        self._went_out: set[Path] = set()  # listed disks that were out of service, and may have been exchanged
        self._retries: dict[Path, tuple[float, float]] = {}  # of a lost mirror: when, and the pause before that
        self._backoff: _Backoff | None = None
        directories = ports.blobs.usage().directories
        self._disks = {path: self._disks_of(path, directories) for path in keeper.current}  # as last seen
        self._classes = {path: self._class_of(path) for path in keeper.current}
        self.duty: Final = Duty(
            ports, "mirrors", self._look, self._rest_seconds, changes=(ChangeSettings,), slows_down=True
        )
        self._arranged: object = None  # the state at the last look; None: the disks have changed since
        ports.disks.subscribe(self._on_disks_changed)
        ports.registry.subscribe(self._on_settings, (ChangeSettings,))

    def confirm_move(self) -> None:
        """An operator has confirmed a plan that moves the last mirror off the hard disks."""
        self._is_confirmed = True
        self._on_disks_changed()

    def _on_settings(self, entries: Sequence[AppliedEntry]) -> None:
        """Only the call with the plan proposes this value. Entries from before this start may know other disks."""
        commands = (each.command for each in entries if self._has_begun)
        if any(isinstance(each, ChangeSettings) and each.disk_tiering is DiskTiering.ON for each in commands):
            self.confirm_move()

    def _on_disks_changed(self) -> None:
        self._arranged = None
        self._went_out |= set(filter(self._has_failed, self._keeper.disks))
        self.duty.wake()

    async def begin(self) -> None:
        """The registry has caught up. Waits a while for the mirrors, so that the first write finds them."""
        self._has_begun = True
        self.duty.wake()
        with trio.move_on_after(limits.mirror_first_seconds):
            await self._looked.wait()

    def report(self) -> Mirrors:
        """A lost mirror is listed for as long as it is missed.

        A new one counts only when its filling has ended. Until then no failed disk leaves the list, so the next failure
        would be the second.
        """
        keeper, current = self._keeper, [path for path in self._current() if path != self._filling]
        causes = keeper.troubles.causes()
        staying_count = sum(not self._is_leaving(path) for path in current) if causes else len(current)
        troubles = dict(causes) if staying_count < self._wanted_count else {}
        if self._uses_home and (self._is_home_empty or self._home in causes):
            troubles[self._home] = causes.get(self._home, self._why_empty)
        paths = dict.fromkeys([*current, *filter(None, [self._filling]), *troubles])
        each = [
            Mirror(
                str(path),
                self._disks.get(path, ()),
                path in current,
                str(troubles.get(path, "")) * (path not in current),
                self._classes.get(path, ""),
            )
            for path in paths
        ]
        awaits_window = self._is_moving and is_closed(self._ports)
        return Mirrors(
            self._wanted_count, tuple(each), self._is_moving, awaits_window, self._awaits_audit(), self._awaits_plan
        )

    async def use_data_directory(self, is_used: bool) -> None:
        """Take a data directory on a disk of its own into service again, or out of it. Raises Unavailable."""
        if self._keeper.listed is None:
            raise Unavailable(Message("ownership.only-mirror", path=self._home))
        if not self._has_begun:
            raise Unavailable(Message("ownership.not-caught-up"))
        try:
            missing = await trio.to_thread.run_sync(devices.missing_mount, self._home) if is_used else None
        except OSError as error:
            raise Unavailable(str(error)) from error
        if missing is not None:
            raise Unavailable(Message("metadata_disks.mount-data", point=missing, path=self._home))
        async with self._looking:
            self._uses_home = self._is_home_replaced = is_used
            self._retries.pop(self._home, None)
            await trio.to_thread.run_sync(self._keeper.forgive, self._home)
            try:
                await self._describe()  # so that a crash does not undo it
            except OSError as error:
                raise Unavailable(Message("metadata_disks.list-unwritable", error=str(error))) from error
            finally:
                self.duty.wake()
                self._on_home_changed()

    def _rest_seconds(self) -> float:
        is_plain = self._keeper.listed is None and not queries.settings(self._ports.registry.view()).survive
        return NEVER if is_plain else limits.mirror_placing_seconds

    def _current(self) -> list[Path]:
        return [path for path in self._keeper.current if self._keeper.place_of(path) in self._mirrors.places]

    async def _look(self) -> None:
        if self._keeper.failure is not None:
            raise self._keeper.failure
        keeper = self._keeper
        state = (keeper.listed, self._mirrors.places, self._uses_home)
        is_settled = state == self._arranged and not keeper.troubles and not self._is_home_empty
        if not self._has_begun or (is_settled and not self.duty.work.trouble and self._ports.is_quiet()):
            return  # a look reads small files, which may have left the cache
        self._arranged = state
        try:
            async with self._looking:
                await self._arrange()
        finally:
            self._looked.set()

    async def _arrange(self) -> None:
        is_confirmed, self._is_confirmed = self._is_confirmed, False
        keeper, sites = self._keeper, await self._describe(is_confirmed=is_confirmed)
        if sites is None:
            return
        self._filled_too_late -= {site.path for site in sites}
        usable = [site for site in sites if site.path in keeper.disks and site.path not in keeper.troubles]
        ssds = self._preferred(sites)
        self._mirrors.store.prefer([keeper.place_of(path) for path in ssds])
        kept = await self._kept_off_ssds(usable, ssds, is_confirmed=is_confirmed)
        best = wanted = chosen(usable, self._current(), self._home, self._wanted_count, kept, ssds)
        may_move = not (self._has_both_classes(sites) and self._looked.is_set() and is_closed(self._ports))
        if not may_move:
            wanted = chosen(usable, self._current(), self._home, self._wanted_count, kept, self._current(), ssds)
        self._is_moving = self._has_both_classes(sites) and not set(best) <= set(self._current())
        for path in wanted:
            if path not in self._current():
                await self._fill(path)
                if path in self._filled_too_late:
                    return  # it must not replace another mirror, and the next look chooses again
        if surplus := [path for path in self._current() if path not in wanted]:
            await self._give_up(surplus, sites, self._ports.blobs.usage().directories)
            await self._describe()  # with a mirror too many, a start needed more disks than `survive` demands
        await self._wipe([path for path in keeper.disks if path not in (*self._current(), *wanted)])
        self._is_moving &= not set(best) <= set(self._current())
        fast = [path for path in self._current() if path in ssds]
        if self._is_leaving(self.audit.place):
            self.audit.aim_at(next((path for path in wanted if path in self._current()), None))
        else:
            self.audit.aim_at(fast[0] if fast and may_move and keeper.audit_place not in ssds else None)

    async def _kept_off_ssds(self, usable: Sequence[Site], ssds: Sequence[Path], *, is_confirmed: bool) -> list[Path]:
        """The mirror that stays on its hard disk for lack of a plan. Empty: none has to.

        The SSDs that once had all mirrors are remembered, so that a mirror returns to one that was away.
        """
        current, known = self._current(), self._ssd_mirrors
        best = set(chosen(usable, current, self._home, self._wanted_count, ssds))
        slow = chosen(
            [site for site in usable if site.path in current and site.path not in ssds], current, self._home, 1
        )
        is_all_fast = bool(ssds) and best <= set(ssds)
        if is_all_fast and (is_confirmed or set(current) <= set(ssds)):
            self._ssd_mirrors = set(ssds)
        elif not queries.settings(self._ports.registry.view()).is_tiered:
            self._ssd_mirrors = set()
        if self._ssd_mirrors != known:
            await self._describe()
        self._awaits_plan = is_all_fast and bool(slow) and not best <= self._ssd_mirrors
        return slow if self._awaits_plan else []

    def _awaits_audit(self) -> bool:
        """True while a disk that is being removed has the audit log. If that cannot be moved, the disk goes with it."""
        return self._is_leaving(self.audit.place) and not self.audit.has_failed

    def _is_leaving(self, place: Path) -> bool:
        """True for a listed directory whose disk works and is being removed."""
        if place not in self._keeper.disks or place in self._keeper.troubles:
            return False
        inner = self._blob_directories(place)
        if not inner:
            return place == self._home and not self._uses_home
        return all(each.is_leaving and not each.offline for each in inner)

    def _has_failed(self, place: Path) -> bool:
        inner = self._blob_directories(place)
        return place in self._filled_too_late or (bool(inner) and all(each.offline for each in inner))

    def _blob_directories(self, place: Path) -> list[DirectoryUsage]:
        around = place if place == self._home else place.parent
        return [each for each in self._ports.blobs.usage().directories if Path(each.path).is_relative_to(around)]

    def _has_both_classes(self, sites: Sequence[Site]) -> bool:
        return {self._classes.get(site.path) for site in sites} >= {devices.SSD, devices.HDD}

    def _preferred(self, sites: Sequence[Site]) -> list[Path]:
        """The sites on SSDs, with disk tiering and beside hard disks."""
        is_tiered = queries.settings(self._ports.registry.view()).is_tiered and self._has_both_classes(sites)
        return [site.path for site in sites if is_tiered and self._classes.get(site.path) == devices.SSD]

    async def _describe(self, *, is_confirmed: bool = False) -> list[Site] | None:
        """Bring the disks and the settings in the list up to date. None: the node needs no list."""
        keeper, view = self._keeper, self._ports.registry.view()
        layout, survive = queries.layout(view), queries.settings(view).survive
        replicas = 1 if layout is None else replicas_of(layout)
        copies_count, self._wanted_count = wanted_per_node(
            replicas, queries.settings(view), queries.coding_plan(view), is_witness=is_witness(self._ports)
        )
        directories = self._ports.blobs.usage().directories
        inner = [each.is_leaving for each in directories if Path(each.path).is_relative_to(self._home)]
        is_moving = bool(inner) and all(inner)  # its only mirror needs a list to move, too
        is_slow = queries.settings(view).is_tiered and self._classes.get(self._home) == devices.HDD
        has_better = is_slow and any(each.disk_class == devices.SSD and not each.offline for each in directories)
        is_moving |= has_better and is_confirmed
        if keeper.listed is None and self._wanted_count == 1 and not is_moving:
            self._awaits_plan = has_better
            return None
        (home,) = await _in_time([partial(self._home_site, directories)])
        sites = await trio.to_thread.run_sync(self._sites, None if isinstance(home, OSError) else home, directories)
        if keeper.listed is None and len(chosen(sites, (), self._home, 2)) < 2 - is_moving:
            return None
        await self._unlist_exchanged()
        await self._drop_lost()
        await self._end_pauses([site.path for site in sites])
        disks = await self._listable([site.path for site in sites])
        if replicas > 1:
            survive = tolerated_in_cluster(survive, len(disks))
        if self._awaits_audit():  # outside the list, a new log would begin
            disks.append(self.audit.place)
        describe = partial(keeper.describe, uses_home=self._uses_home, ssd_mirrors=self._ssd_mirrors)
        await trio.to_thread.run_sync(describe, disks, survive, copies_count)
        self._is_home_replaced = False
        return sites

    # --- Which directories may have one

    def _sites(self, home: Site | None, directories: Sequence[DirectoryUsage]) -> list[Site]:
        """One directory on each disk in service."""
        serving = [each for each in directories if not each.offline and not each.is_leaving]
        sites = [] if home is None else [home]
        known = (*self._keeper.current, *self._keeper.disks)
        for each in sorted(serving, key=lambda each: Path(each.path) / finding.FOLDER not in known):
            if all(site.disks[0] != each.disk for site in sites):
                sites.append(Site(Path(each.path) / finding.FOLDER, (each.disk,), each.is_hard_disk, each.free_bytes))
                self._classes[sites[-1].path] = each.disk_class
        self._disks = self._disks | {site.path: site.disks for site in sites}
        return sites

    def _home_site(self, directories: Sequence[DirectoryUsage]) -> Site | None:
        """A data directory follows the directories for blobs that lie in it."""
        inner = [each for each in directories if Path(each.path).is_relative_to(self._home)]
        is_served = any(not each.offline and not each.is_leaving for each in inner)
        if inner:
            self._uses_home = is_served or (self._uses_home and not all(each.is_leaving for each in inner))
        if not self._uses_home or (inner and not is_served):
            self._is_home_empty = False  # its disk is reported as that of these directories
            return None
        is_known = self._keeper.listed is None or is_served or self._is_home_replaced
        is_foreign = not is_known and self._keeper.has_unknown_writes(self._home)
        self._why_empty = Message("blobs.of-other-copy", path=self._home) if is_foreign else _EMPTY
        self._is_home_empty = is_foreign or (not is_known and finding.read(self._home / finding.LIST_NAME) is None)
        if self._is_home_empty:
            return None
        disks = self._disks_of(self._home, directories)
        if not disks:
            return None
        self._classes[self._home] = self._class_of(self._home)
        return Site(self._home, disks, self._classes[self._home] == devices.HDD)

    def _class_of(self, path: Path) -> str:
        return self._keeper.local_disks.class_of(path, self._keeper.place_of(path).registry)

    def _disks_of(self, path: Path, directories: Sequence[DirectoryUsage]) -> tuple[str, ...]:
        """Under the names that the directories for blobs give them. Empty: it cannot be read."""
        folders = path, self._keeper.place_of(path).registry
        try:
            disks = [self._keeper.local_disks.disk_of(folder) for folder in folders]
        except OSError:
            return ()
        named = ([each.disk for each in directories if devices.overlap(each.disk, disk)] or [disk] for disk in disks)
        return tuple(dict.fromkeys(name for names in named for name in names))

    async def _end_pauses(self, sites: Sequence[Path]) -> None:
        """A directory whose mirror has failed is tried again after a pause; at once if its disk was replaced."""
        now = trio.current_time()
        for path in self._keeper.troubles:
            due, pause = self._retries.get(path, (NEVER, 0.0))
            if path not in sites:
                self._retries.pop(path, None)
            elif due == NEVER:
                pause = next_delay(pause, limits.mirror_placing_seconds, limits.mirror_again_seconds_max)
                self._retries[path] = (now + pause, pause)
                continue
            elif due > now:
                continue
            else:
                self._retries[path] = (NEVER, pause)
            if path in sites or path != self._home or not self._is_home_empty:
                await trio.to_thread.run_sync(self._keeper.forgive, path)

    async def _listable(self, sites: Sequence[Path]) -> list[Path]:
        """A disk stays in the list for as long as it takes it, even without a mirror: else it would count as failed."""
        listed = self._keeper.disks
        new = [path for path in sites if path not in listed and path not in self._keeper.troubles]
        errors = await _in_time([partial(self._make, path) for path in new]) if new else []
        made = [path for path, error in zip(new, errors, strict=True) if error is None]
        return [path for path in sites if path in listed or path in made]

    def _make(self, path: Path) -> None:
        if path != self._home and not is_there(path.parent):
            raise FileNotFoundError(f"{path.parent} is no directory for blobs any more")
        path.mkdir(mode=0o700, parents=path == self._home and self._is_home_replaced, exist_ok=True)
        sync_folder(path.parent)

    # --- Changes

    async def _drop_lost(self) -> None:
        """Give up mirrors that have left the list, because a small file could not be written there."""
        for place in self._mirrors.places:
            if place not in self._keeper.places and place in self._mirrors.places:
                await self._mirrors.drop(place, Message("metadata_disks.lost-unlisted"))

    async def _unlist_exchanged(self) -> None:
        """A disk that was exchanged between two looks lacks the list, so the next failure would count as the second."""
        self._went_out &= set(self._keeper.disks)
        # Asking may reveal another failure, which `_on_disks_changed` adds to the set.
        if back := {path for path in tuple(self._went_out) if not self._has_failed(path)}:
            self._went_out -= back
            await trio.to_thread.run_sync(self._keeper.renew)

    async def _fill(self, path: Path) -> None:
        sources = self._mirrors.places
        backoff = self._backoff if self._backoff is not None and self._backoff.sources == sources else None
        if backoff is not None and trio.current_time() < backoff.due:
            raise Unavailable(backoff.cause)
        self._filling, self._backoff = path, None
        has_blobs = path != self._home or bool(self._blob_directories(path))  # they may be removed meanwhile
        self._wiped.discard(path)
        try:
            (error,) = await _in_time([partial(self._keeper.require_listed, path)])
            if error is not None:  # its disk was unmounted or exchanged since it was listed
                why = Message("metadata_disks.not-made", path=path, cause=own_message_of(error))
                if isinstance(error, FileNotFoundError):  # one that is only slow still has the list
                    await trio.to_thread.run_sync(self._keeper.unlist, path, why)
                raise (Unavailable if error.errno in SCARCE else TargetFailed)(why) from error
            await self._mirrors.add(self._keeper.place_of(path))
            await self._unlist_exchanged()  # before this mirror counts
        except TargetFailed as error:
            await trio.to_thread.run_sync(self._keeper.note_loss, path, own_message_of(error))
            raise
        except Unavailable as error:
            before = 0.0 if backoff is None else backoff.pause_seconds
            pause = next_delay(before, limits.mirror_placing_seconds, limits.mirror_again_seconds_max)
            self._backoff = _Backoff(sources, own_message_of(error), pause, trio.current_time() + pause)
            raise
        finally:
            self._filling = None
        keeper = self._keeper
        if keeper.place_of(path) in self._mirrors.places and path not in keeper.current and path in keeper.disks:
            # It was lost after it had been chosen, so the list has not taken it. The next look may be too late to
            # remove its keys: a disk that fails leaves the list, and is then not written to any more.
            await self._drop_lost()
            await self._wipe([path])
        elif has_blobs and all(each.offline for each in self._blob_directories(path)):
            # A disk that hung has answered again. The mirror's open files would keep it from being unmounted.
            self._filled_too_late.add(path)
            self._on_disks_changed()
        else:
            log.info("the metadata is mirrored to another disk", path=str(path))
        if path == self._home:
            self._on_home_changed()

    async def _give_up(
        self, paths: Sequence[Path], sites: Sequence[Site], directories: Sequence[DirectoryUsage]
    ) -> None:
        """Drop as many mirrors as are too many, those on a disk that is being removed, and those filled too late."""
        leaving = [Path(each.path) / finding.FOLDER for each in directories if each.is_leaving]
        possible_count = max(1, len(chosen(sites, (), self._home, self._wanted_count)))  # also after a failed filling
        for path in sorted(paths, key=lambda path: path not in self._filled_too_late):
            must_go = path in (*leaving, *self._filled_too_late) or (path == self._home and not self._uses_home)
            kept_count = possible_count if must_go else self._wanted_count
            if self._is_spare(path, kept_count):
                # A proposal cannot be taken back: if the mirrors that it keeps have failed, the node has none.
                await trio.to_thread.run_sync(self._keeper.renew)
            if self._is_spare(path, kept_count):
                await self._mirrors.drop(self._keeper.place_of(path), NOT_WANTED)
                await self._wipe([path])

    def _is_spare(self, path: Path, kept_count: int) -> bool:
        """True if enough mirrors remain without this one, and one of them is on a disk that is in service."""
        others = [each for each in self._current() if each != path]
        if path not in self._current() or self._is_removal_blocked(path):
            return False
        return len(others) >= kept_count and not all(map(self._has_failed, others))

    def _is_removal_blocked(self, path: Path) -> bool:
        """True for a disk that is being removed while the others are too few for its blobs, as after a failure."""
        listed, directories = self._keeper.listed, self._ports.blobs.usage().directories
        staying = {each.disk for each in directories if not each.offline and not each.is_leaving}
        own = {each.disk for each in self._blob_directories(path)}
        is_going = self._is_leaving(path) and bool(own - staying)
        return is_going and listed is not None and len(staying) < listed.copies_count

    async def _wipe(self, paths: Sequence[Path]) -> None:
        """An old mirror has the keys, and metadata that was deleted since."""

        def wipe(path: Path) -> None:
            self._keeper.require_listed(path)
            files.wipe(path, self._keeper.place_of(path))

        for path in paths:
            if path not in self._wiped:
                try:
                    with trio.move_on_after(limits.mirror_open_seconds):
                        await trio.to_thread.run_sync(wipe, path, abandon_on_cancel=True)
                except OSError as error:
                    log.warning("an old mirror of the metadata is not removed", path=str(path), why=str(error))
                self._wiped.add(path)


async def _in_time(works: Sequence[Callable[[], T]]) -> list[T | OSError]:
    return await trio.to_thread.run_sync(at_once, works, limits.mirror_files_seconds)
