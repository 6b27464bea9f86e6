"""A simulated node with several disks, and what really lies on them.        Floor: tests. Called by: machine_world.

Law: every start has the same command line, that of `server /d{1...N}`, unless it leads to no disk any more. Copies are
counted in the bytes that the drives have synced, and not taken from what the node reports.
"""

import math
from collections import Counter
from dataclasses import dataclass, field, replace
from itertools import islice
from random import Random

import trio

from mys3d.api.services import Services
from mys3d.blobs import record
from mys3d.config.record import BlobsFolder, NodeConfig
from mys3d.consensus.disk import BASE, FileDisk
from mys3d.consensus.segments import JournalDamaged
from mys3d.errors import Unavailable
from mys3d.model.digest import DIGEST_BYTES, Digest, digest_of
from mys3d.node import running
from mys3d.node.identity.known_directories import doubt_of
from mys3d.node.mirrors.starting import Unproven, choose
from mys3d.peers import identity as identities
from mys3d.placement.copies import copies_per_node, default_survive, mirrors_per_node, replicas_of
from mys3d.registry import queries
from tests.simulation.drives import LIST_AREA, Drive, SystemDisk
from tests.simulation.files import File, Folder
from tests.simulation.machine import SimulatedPath
from tests.simulation.node import SimulatedNode

HOME = "d0"  # the disk of a data directory that has one of its own
NOTE = "state"
TWIN = ("d2", "twin")  # the disk that may have a second directory for blobs, and where
_DIGEST_AT = record.FIXED_BYTES - DIGEST_BYTES  # in the header of a record
_LENGTH_AT = 8


@dataclass(eq=False)
class Machine(SimulatedNode):
    """`names` are the mount points that its operator counts as the disks of the node."""

    names: list[str] = field(default_factory=list)
    harmed: dict[str, Drive] = field(default_factory=dict)  # by mount point, until it is mended: the drive that it had
    leaving: set[str] = field(default_factory=set)
    unlisted: set[str] = field(default_factory=set)  # new or stale: the node may not have made them current yet
    protected_at: float = math.inf  # since when all its copies have been complete; inf: they are not
    survive: int = 0  # what it has promised: raised once it is protected, lowered before the setting is
    other_survive: int = 0  # while the setting changes: the higher value, which a start may go by
    is_note_current: bool = False
    is_refusal_due: bool = False  # its next start must be refused
    cut_at_start: tuple[str, int] | None = None  # the area and the number of calls after which the power fails
    rotten: set[tuple[Drive, Digest]] = field(default_factory=set)
    counts: Counter[str] = field(default_factory=Counter)

    def __post_init__(self) -> None:
        super().__post_init__()
        self.disk.on_power_cut = self._cut_power_in_a_call

    def _made_disk(self, root: str) -> SystemDisk:
        disk = SystemDisk(root, Random(self.dice.random()))
        disk.flush_chance = self.profile.flush_chance
        disk.hard_disks = self.hardware.hard_disks
        first = 0 if self.hardware.is_data_apart else 1
        self.names = [f"d{number}" for number in range(first, len(self.hardware.drives) + 1)]
        for name, drive in zip(self.names, self.hardware.drives[:1] * (1 - first) + self.hardware.drives, strict=True):
            disk.mount(name, Drive(disk, *drive))
        return disk

    def _configured(self, data: SimulatedPath) -> NodeConfig:
        root, survive = data.parent, self.hardware.survive
        self.survive = default_survive(len(self.hardware.drives)) if survive is None else survive
        places = [root / name for name in self.names if name != HOME] + [root.joinpath(*TWIN)] * self.hardware.has_twin
        config = super()._configured(data)
        return replace(
            config,
            data=root / self.names[0],
            registry_path=root / self.names[0] / "registry",
            blobs=tuple(BlobsFolder(place / "blobs", None) for place in places),
            capacity_bytes=None,
            state=root / NOTE if self.hardware.has_note else None,
            cluster=config.cluster if survive is None else {**config.cluster, "survive": survive},
        )

    @property
    def survive_max(self) -> int:
        return max(self.survive, self.other_survive)

    def may_fill(self) -> bool:
        return any(drive.limit_bytes is not None for drive in self.disk.drives.values())

    def path_of(self, name: str) -> str:
        return f"{self.disk.root}/{name}"

    # --- starts

    async def _run(self) -> None:
        """An operator who is asked for their word gives it: no more is lost than `survive` allows."""
        if self.cut_at_start is not None and not self.is_refusal_due:
            (self.disk.cut_after_area, self.disk.trouble.calls_left), self.cut_at_start = self.cut_at_start, None
        self.config = replace(self.config, accepted_loss=0, blobs=self._named_folders())
        try:
            await self._start()
        except Unproven as refusal:
            if self.is_refusal_due:
                raise
            if self.is_note_current or len(self._listed()) > self.survive_max or not refusal.number:
                self.laws.note(f"{self.id[:4]} does not start without {self.describe_harm()}: {refusal}")
            self.promises.is_journal_harmed = len(self.laws.nodes) > 1  # among other voters it gives up its vote
            self.counts["starts on the operator's word"] += 1
            self.config = replace(self.config, accepted_loss=refusal.number)
            await self._start()

    def may_lose_vote_without(self, name: str) -> bool:
        """Without the note, too few disks are left to prove its mirrors current, and it starts as a learner."""
        return not self.is_note_current and len(self._listed() - {name}) <= self.survive_max

    def _listed(self) -> set[str]:
        """The working disks that must have the list of mirrors."""
        return self.working().keys() - self.unlisted - self.leaving

    def _named_folders(self) -> tuple[BlobsFolder, ...]:
        """Without the note, and without any disk that the command names, nothing leads to those that were added."""
        named = {path.parts[3] for path in (self.config.data, *(folder.path for folder in self.config.blobs))}
        at_hand = self.disk.drives.keys() if self.is_refusal_due else self._listed()
        if self.is_note_current or not named.isdisjoint(at_hand):
            return self.config.blobs
        self.counts["commands that had to name added disks"] += 1
        added = [
            BlobsFolder(SimulatedPath(self.path_of(name)) / "blobs", None) for name in self.names if name not in named
        ]
        return (*self.config.blobs, *added)

    async def _start(self) -> None:
        if self.is_refusal_due:
            await trio.to_thread.run_sync(self._refuse_beginning)
        await trio.to_thread.run_sync(running._prepare, self.config)
        await super()._run()

    def _refuse_beginning(self) -> None:
        """What the command checks before it runs a node."""
        config = choose(self.config).config
        if not identities.exists(config.data) and (doubt := doubt_of(config)) is not None:
            raise Unavailable(doubt.why)

    async def refuses_to_start(self) -> bool:
        """Try once. The node is down, and no one else starts it."""
        self.is_refusal_due, errors = True, []

        async def live() -> None:
            errors.append(await self.live())

        async with trio.open_nursery() as nursery:
            nursery.start_soon(live)
            while not errors and self.node is None:  # noqa: ASYNC110 # neither has an event
                await trio.sleep(0.02)
            self.crash(power=False)
        self.is_refusal_due, error = False, errors[0]
        while isinstance(error, BaseExceptionGroup):
            error = error.exceptions[0]
        return isinstance(error, Unavailable)

    def aim_power_cut(self, area: str, calls_count: int) -> None:
        """The power fails so many calls after the next one in an area: in this life, or else in the next one."""
        if self.disk.is_on:
            self.disk.cut_after_area, self.disk.trouble.calls_left = area, calls_count
        else:
            self.cut_at_start = area, calls_count

    def _cut_power_in_a_call(self) -> None:
        self.counts["power cuts in a change of the list"] += self.disk.last_area == LIST_AREA
        mirrors = () if self.ports is None else self.ports.mirrors().each
        self.counts["power cuts while a mirror is filled"] += any(not (m.is_current or m.trouble) for m in mirrors)
        self.crash(power=True)

    def began_to_serve(self, services: Services) -> None:
        super().began_to_serve(services)
        self.is_note_current = self.hardware.has_note
        self.counts["starts without a disk"] += bool(self.harmed)

    def lose_note(self) -> None:
        self.is_note_current = False
        self.disk.top.change(**{NOTE: None})
        self.disk.top.sync()

    def describe_harm(self) -> str:
        lost = ", ".join(self.harmed) or "no disk"
        return f"{lost} of {' '.join(self.names)}, survive {self.survive}, {'a' if self.is_note_current else 'no'} note"

    # --- what should be on its disks

    def working(self) -> dict[str, Drive]:
        """The disks of the node that no fault has touched."""
        return {name: self.disk.drives[name] for name in self.names if name not in self.harmed}

    def blob_disks(self) -> list[str]:
        """The working disks that are to hold blobs."""
        return [name for name in self.working() if name != HOME and name not in self.leaving]

    def wanted(self) -> tuple[int, int]:
        """On how many disks each blob, and the metadata, should be. The node is up."""
        layout = queries.layout(self.rows())
        replicas = 1 if layout is None else replicas_of(layout)
        return copies_per_node(replicas, self.survive), mirrors_per_node(replicas, self.survive)

    def copies_owed(self) -> int:
        """On how many disks a blob must be before it is acknowledged now."""
        if self.node is None or self.crashed.is_set():
            return 0
        return min(self.wanted()[0], len(self.blob_disks()))

    # --- what is on them

    def holders(self, digest: Digest) -> list[str]:
        """The working disks whose index names a blob, and that have synced it. The node is up."""
        directories = [(directory.folder.parts[3], directory) for directory in self.directories()]
        indexed = [
            name for name, directory in directories if name not in self.harmed and directory.lookups.find(digest)
        ]
        return [name for name, drive in self.disk.drives.items() if name in indexed and has_record(drive, digest)]

    def check_stored(self, digest: Digest, owed: int) -> None:
        """The node says that it holds a blob, for a write that began when it owed so many copies."""
        owed = min(owed, self.copies_owed())
        if owed < 2:
            return
        drives = {*self.disk.drives.values(), *self.harmed.values()}  # a disk may have failed since it took its copy
        holding = (drive for drive in drives if (drive, digest) in self.rotten or has_record(drive, digest))
        count = len(list(islice(holding, owed)))
        if count < owed:
            self.laws.note(f"{self.id[:4]} answered for blob {digest.hex()[:8]} with {count} of {owed} copies")

    def mirrors(self) -> list[str]:
        """The working disks with the identity, and a sound journal that continues their rows and lacks no write."""
        return [name for name in self.working() if any(map(self._is_whole, self.places_on(name)))]

    def places_on(self, name: str) -> list[SimulatedPath]:
        """The directories on a disk that have a journal."""
        root, drive = SimulatedPath(self.path_of(name)), self.disk.drives[name]
        places = (root, root / "blobs" / "mirror", root / TWIN[1] / "blobs" / "mirror")
        return [place for place in places if look(drive, place / "journal")]

    def _is_whole(self, place: SimulatedPath) -> bool:
        drive = self.disk.at(str(place))
        if not all(look(drive, place / name) for name in ("identity", "cluster.key", "tls/node.key", "registry")):
            return False
        try:
            found = FileDisk(place / "journal", self.node.identity.cluster_id).examine()
        except JournalDamaged:
            return False
        folders = [each for each in look(drive, place / "registry").entries.values() if isinstance(each, Folder)]
        flushed = [queries.applied(each.entries["LIVE"].durable)[0] for each in folders if "LIVE" in each.entries]
        is_continued = found.entries[0][1] <= max([BASE[1], *flushed])
        return is_continued and (found.entries[-1][2], found.entries[-1][1]) >= self.promises.end

    def shortfall(self, count: int = 0) -> str:
        """What is on fewer disks than `count`, or than its working disks could have. Empty: nothing. The node is up."""
        owed = count or self.copies_owed()
        mirrors_count = count or min(self.wanted()[1], len(self.working().keys() - self.leaving))
        for digest in self.laws.copied():
            if digest not in self.laws.in_rows and len(holders := self.holders(digest)) < owed:
                return f"blob {digest.hex()[:8]} is on {holders}, expected on {owed} disks"
        if len(mirrors := self.mirrors()) < mirrors_count:
            return f"the metadata is on {mirrors}, expected on {mirrors_count} disks"
        return ""

    def strays(self) -> list[str]:
        """Mount points without a disk into which something was written."""
        folders = {name: each for name, each in self.disk.top.entries.items() if name != NOTE}
        return [name for name, folder in folders.items() if folder.entries]


def look(drive: Drive, path: object) -> File | Folder | None:
    try:
        return drive.look(str(path))
    except FileNotFoundError:
        return None


def records_of(drive: Drive, digest: Digest) -> list[tuple[File, int, int]]:
    """The volumes that have synced a header of a blob, each with where its bytes begin and end."""
    folders, found = [look(drive, f"{drive.root}/{path}") for path in ("blobs", f"{TWIN[1]}/blobs")], []
    for name, file in (entry for folder in filter(None, folders) for entry in folder.entries.items()):
        data = file.durable.data if name.endswith(".volume") else b""
        at = data.find(digest)
        while at >= 0:
            header = at - _DIGEST_AT
            length = int.from_bytes(data[header + _LENGTH_AT : header + _LENGTH_AT + 4], "little")
            start = header + record.header_bytes(length)
            found.append((file, start, start + length))
            at = data.find(digest, at + DIGEST_BYTES)
    return found


def has_record(drive: Drive, digest: Digest) -> bool:
    return any(
        digest_of(bytes(file.durable.data[start:stop])) == digest for file, start, stop in records_of(drive, digest)
    )
