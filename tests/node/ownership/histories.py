"""Random histories of what an operator does to the disks of a node, checked against a model of what each disk holds.

The model knows which disks belong together and which writes each has seen. It reads no stamp and no list.
Usage: python -m tests.node.ownership.histories FIRST_SEED COUNT
"""

import itertools
import shutil
import sys
import tempfile
from collections import Counter
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random

import trio

from mys3d.model.lineage import Mark
from tests.node.ownership.machine import REFUSALS, Machine, Run, listing, machine_in

Writes = tuple[str, ...]
ACTS_COUNT = 12
PEER = "ab" * 16


@dataclass(eq=False)
class Disk:
    role: str  # the same for all copies of one disk
    at: str  # its mount point
    writes: Writes = ()  # of the node that used it last
    is_named: bool = True  # False: it came by `disk add`, and the command leaves it out


@dataclass(eq=False)
class Store:
    """Disks that belong together: the original, or one copy."""

    disks: list[Disk]
    images: list[list[Disk]] = field(default_factory=list)
    is_intact: bool = True  # it is complete and current, so it must start
    has_moved: bool = False  # since its last start, so the command must name every disk


class NewDirectory(Exception):
    """The command named an empty path that the node has never used, which is a way to add a disk."""


def _end_unless_failed(kind, *_) -> None:
    if kind is None:
        raise NewDirectory


class History:
    def __init__(self, machine: Machine, seed: int) -> None:
        self.machine, self.dice, self.counts = machine, Random(seed), Counter[str]()
        self.story: list[str] = []
        self.disks: list[Disk] = []
        self.stores: list[Store] = []
        self.is_member = self.dice.random() < 0.2
        self.noted: dict[Path, Writes] = {}  # what the machine's notes can know, by data directory
        self.peer_saw: tuple[Mark, Writes] | None = None
        self.used_at: dict[str, set[str]] = {}  # the mount points of the node at each write
        self._numbers = itertools.count(1)

    async def play(self) -> None:
        await self._found()
        acts = {
            self.start: 6, self.start_mixture: 2, self.start_without_a_disk: 1, self.copy: 3, self.move: 1,
            self.reorder: 1, self.roll_back: 2, self.lose_state: 1,
        }  # fmt: skip
        for act in self.dice.choices(list(acts), list(acts.values()), k=ACTS_COUNT):
            self.counts[act.__name__] += 1
            await act(self.dice.choice(self.stores))
        await self.start(self.stores[0])

    async def _found(self) -> None:
        store = Store([self._new_disk() for _ in range(self.dice.randint(1, 3))])
        added_count = self.dice.randint(0, 2)
        self.machine.survive = self.dice.randrange(min(3, len(store.disks) + added_count))
        self.stores.append(store)
        self.story.append(f"found {names(store.disks)}, survive {self.machine.survive}, member: {self.is_member}")
        async with self.machine.server(names(store.disks), is_new=True) as run:
            if self.is_member:
                identity = run.metadata.identity
                identity.with_seeds({**identity.seeds, PEER: "127.0.0.1:1"}, {})
            for _ in range(added_count):
                await self._add(store, run)
            self._write(run)
        if self.dice.random() < 0.3:
            self.story.append("all this was release 0.12")
            self.machine.as_of_0_12()
            self.noted, self.peer_saw = {}, None
        store.images.append(self._copies(store.disks))

    # --- While the node is stopped

    async def copy(self, store: Store) -> None:
        disks = store.disks if self.dice.random() < 0.7 else self._some(store.disks)
        is_intact = store.is_intact and len(disks) == len(store.disks) and not self.is_member
        self.stores.append(Store(self._copies(disks), is_intact=is_intact, has_moved=True))

    async def move(self, store: Store) -> None:
        for disk in self._some(store.disks):
            self._remount(disk, self._name("e"))
        store.has_moved = True

    async def reorder(self, store: Store) -> None:
        """In the command, or at the mount points."""
        self.dice.shuffle(store.disks)
        if len(store.disks) > 1 and self.dice.random() < 0.6:
            one, other = store.disks[:2]
            for disk, point in ((one, self._name("x")), (other, one.at), (one, other.at)):
                self._remount(disk, point)
            store.has_moved = True

    async def roll_back(self, store: Store) -> None:
        """One disk or all of them, in place."""
        images = {each.role: each for each in self.dice.choice(store.images or [[]])}
        for disk in store.disks if self.dice.random() < 0.3 else [self.dice.choice(store.disks)]:
            if (image := images.get(disk.role)) is not None:
                self.story.append(f"roll {disk.at} back to {image.at}")
                self.machine.copy(image.at, disk.at)
                disk.writes, store.is_intact = image.writes, False

    async def lose_state(self, _: Store) -> None:
        self.story.append("lose the state directory")
        shutil.rmtree(self.machine.state, ignore_errors=True)
        self.noted = {}

    # --- Starts

    async def start(self, store: Store) -> None:
        named = [each for each in store.disks if each.is_named or store.has_moved] or store.disks
        is_short = self.dice.random() < 0.25
        named = [self.dice.choice(store.disks)] if is_short else named
        await self._start(store, named, must_start=store.is_intact and not is_short)

    async def start_without_a_disk(self, store: Store) -> None:
        disk = self.dice.choice(store.disks)
        point, named = disk.at, [replace(each, writes=()) if each is disk else each for each in store.disks]
        self._remount(disk, self._name("x"))
        await self._start(store, named, empty=point)
        self._remount(disk, point)

    async def start_mixture(self, store: Store) -> None:
        other = self.dice.choice(self.stores)
        twins = {each.role: each for each in other.disks}
        named = [self.dice.choice((each, twins.get(each.role, each))) for each in store.disks]
        if all(each in store.disks for each in named) or all(each in other.disks for each in named):
            return
        mixture = Store(named, is_intact=False)
        if await self._start(mixture, named, also=[*store.disks, *other.disks]):
            self.stores = [mixture, *(each for each in self.stores if each not in (store, other))]

    async def _start(self, store: Store, named: list[Disk], *, must_start: bool = False, also=(), empty="") -> bool:
        self.story.append(f"server {names(named)}")
        before, knew = self._listings(), {each: each.writes for each in self.disks}
        async with AsyncExitStack() as stack:
            try:
                run = await stack.enter_async_context(self.machine.server(names(named)))
            except REFUSALS as refusal:
                self.story.append(f"  refused: {refusal}")
                self.counts["refused starts"] += 1
                assert self._listings() == before, "a refused start wrote to a disk"
                assert not must_start, "an intact node was refused"
                return False
            self.story.append(f"  serves {run.writes} from {[each.parent.name for each in run.folders]} {run.warnings}")
            served, allowed = run.writes, [*store.disks, *also]
            if is_new := self._may_be_new(run, empty):
                self.disks.append(new := Disk(empty, empty))
                knew[new], allowed = (), [*allowed, new]
            self._check_changes(before, knew, allowed, served)
            if is_new:
                stack.push(_end_unless_failed)
            if self.peer_saw and run.metadata.stamper.history.lineage.is_refuted_by(self.peer_saw[0]):
                assert not must_start, "a peer refused an intact member"
                self.counts["starts that a peer refused"] += 1
                run.crashes = True
                return True
            self._check_state(run, named, must_start)
            if is_new:
                return True
            used = {each.parent.name for each in run.folders}
            store.disks += [each for each in also if each.at in used and each not in store.disks]
            self._write(run)
            self._check_changes(before, knew, allowed, served)
            await self._work(store, run)
        if self.dice.random() < 0.3:
            store.images.append(self._copies(store.disks))
        return True

    def _may_be_new(self, run: Run, empty: str) -> bool:
        """The node has never used this path, and no other disk has moved to suggest that a missing one is meant."""
        known = {point for word in run.writes for point in self.used_at[word]}
        new = {each.parent.name for each in run.folders} - known
        return bool(known) and empty in new and (new == {empty} or not run.missing)

    def _check_changes(self, before: dict, knew: dict[Disk, Writes], allowed: list[Disk], served: Writes) -> None:
        for point in (point for point, files in self._listings().items() if files != before.get(point)):
            disk = next((each for each in self.disks if each.at == point), None)
            assert disk is not None, f"it wrote into the empty mount point {point}"
            assert disk in allowed, f"it changed {point}, a disk of another copy"
            assert includes(served, knew[disk]), f"it changed {point}, which had {knew[disk]}"

    def _check_state(self, run: Run, named: list[Disk], is_intact: bool) -> None:
        self.counts["starts"] += 1
        assert run.writes, "it began a new cluster"
        assert all(includes(run.writes, each.writes) for each in named), "a disk proves a newer state"
        assert not self.peer_saw or includes(run.writes, self.peer_saw[1]), "a peer proves a newer state"
        if not includes(run.writes, self.noted.get(run.metadata.config.named_data, ())):
            assert any("rolled back" in each or "copy" in each for each in run.warnings), (
                "the note proves a newer state"
            )
            self.counts["rollbacks with a warning"] += 1
        assert not (is_intact and run.missing), f"{run.missing} is a phantom"

    # --- While the node runs

    async def _work(self, store: Store, run: Run) -> None:
        is_whole = not run.missing and {each.parent.name for each in run.folders} == {each.at for each in store.disks}
        store.is_intact, store.has_moved = is_whole or (store.is_intact and not store.has_moved), not is_whole
        for other in (each for each in self.stores if self.is_member and each is not store):
            other.is_intact = False
        home = run.metadata.config.named_data.name
        if not self.machine.survive:  # without mirrors, no other disk leads to the data directory
            for each in store.disks:
                each.is_named |= each.at == home
        removable = [each for each in store.disks if self.machine.survive or each.at != home]
        act = self.dice.choice(("add", "replace", "remove", "snapshot", "", "")) if is_whole else ""
        self.counts[act] += bool(act)
        if act in ("add", "replace") and len(store.disks) < 5:
            await self._add(store, run)
        if act in ("replace", "remove") and removable and len(store.disks) > self.machine.survive + 1:
            store.disks.remove(disk := self.dice.choice(removable))
            self.story.append(f"  disk remove {disk.at}")
            await run.remove(self.machine.root / disk.at)
            self._remount(disk, self._name("x"))
        if act == "snapshot":
            store.images.append(self._copies(store.disks))
            await self.copy(store)
            if not self.is_member:
                await self.start(self.stores[-1])  # beside its running original
        if act:
            self._write(run)
        run.crashes = self.dice.random() < 0.3
        self.story.append(f"  {'crashes' if run.crashes else 'stops'} with {run.writes}")

    async def _add(self, store: Store, run: Run) -> None:
        store.disks.append(disk := self._new_disk())
        disk.is_named = False
        self.story.append(f"  disk add {disk.at}")
        await run.blobs.disks.add(str(self.machine.root / disk.at), insists=True)

    def _write(self, run: Run) -> None:
        run.write(self._name("w"))
        used = {each.parent.name for each in run.folders}
        self.used_at[run.writes[-1]] = used
        for disk in (each for each in self.disks if each.at in used):
            disk.writes = run.writes
        self.noted[run.metadata.config.named_data] = run.writes
        if self.is_member:
            self.peer_saw = run.metadata.stamper.history.lineage.mark, run.writes

    # --- Directories

    def _name(self, letter: str) -> str:
        return f"{letter}{next(self._numbers)}"

    def _some(self, disks: list[Disk]) -> list[Disk]:
        return self.dice.sample(disks, self.dice.randint(1, len(disks)))

    def _new_disk(self) -> Disk:
        self.disks.append(Disk(name := self._name("d"), name))
        (self.machine.root / name).mkdir()
        return self.disks[-1]

    def _copies(self, disks: list[Disk]) -> list[Disk]:
        copies = [replace(each, at=self._name("c")) for each in disks]
        self.story.append(f"copy {names(disks)} to {names(copies)}")
        self.machine.copy(names(disks), names(copies))
        self.disks += copies
        return copies

    def _remount(self, disk: Disk, point: str) -> None:
        self.story.append(f"mount {disk.at} at {point}")
        self.machine.remount(disk.at, point)
        disk.at = point

    def _listings(self) -> dict[str, dict]:
        return {path.name: listing(path) for path in self.machine.root.iterdir() if path != self.machine.state}


def names(disks: list[Disk]) -> str:
    return " ".join(each.at for each in disks)


def includes(writes: Writes, earlier: Writes) -> bool:
    return writes[: len(earlier)] == earlier


def play(seed: int, parent: Path | None = None) -> Counter[str]:
    """Raises AssertionError, with the acts that led to it."""
    with tempfile.TemporaryDirectory(dir=parent) as name, machine_in(Path(name).resolve()) as machine:
        history = History(machine, seed)
        try:
            trio.run(history.play)
        except NewDirectory:  # the missing disk cannot be mounted there again
            history.counts["ended by a new directory"] += 1
        except Exception as error:
            story = "\n".join([f"seed {seed}: {error!r}", *history.story])
            raise AssertionError(story.replace(f"{machine.root}/", "")) from error
        return history.counts


def main(first: int, count: int) -> int:
    counts = Counter[str]()
    for seed in range(first, first + count):
        try:
            counts += play(seed)
        except AssertionError as failure:
            print(failure, end="\n\n")
            counts["FAILED"] += 1
    print(f"{count} histories:", ", ".join(f"{number} {what}" for what, number in sorted(counts.items())))
    return bool(counts["FAILED"])


if __name__ == "__main__":
    sys.exit(main(*map(int, sys.argv[1:])))
