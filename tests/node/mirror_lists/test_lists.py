"""The list of current mirrors: whatever fails and returns, a proven start has every acknowledged write."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import count
from random import Random

import pytest
from msgspec.structs import replace

from mys3d.node.mirror_lists.lists import FORMAT, Changes, MirrorList, Record, TooFewDisks, evidence_of, without


class Crash(Exception):
    pass


@dataclass
class Machine:
    """Disks that go and come back as they were, at any moment, and a note that may be lost or read-only."""

    names: str
    survive: int
    dice: Random = field(default_factory=Random)
    trouble: float = 0.0  # the chance of each fault at each write
    records: dict[str, Record] = field(default_factory=dict)
    note: Record | None = None
    is_note_writable: bool = True
    away: set[str] = field(default_factory=set)
    writes: dict[str, int] = field(default_factory=dict)  # by mirror: the last one that it has
    acknowledged: int = 0

    def __post_init__(self) -> None:
        mirrors = tuple(self.names[: self.survive + 1])
        self.writes = dict.fromkeys(mirrors, 0)
        self.changes = Changes(self, None)
        self.changes.change(MirrorList("h", 0, "n", "/", {name: name for name in self.names}, mirrors, self.survive))

    def to_disks(self, disks, committed, proposed, only=None) -> set[str]:
        failed, disks = set(), disks if only is None else only
        for disk in self.dice.sample(sorted(disks), len(disks)):
            self._may_crash()
            if disk not in self.away:
                fails = self.dice.random() < self.trouble
                if not fails or self.dice.random() < 0.5:  # a write that reports an error may have happened
                    self.records[disk] = Record(FORMAT, disk, committed, proposed)
                if fails:
                    self.away.add(disk)
            failed |= self.away & {disk}
        return failed

    def to_note(self, committed, proposed) -> bool:
        self._may_crash()
        if self.is_note_writable:
            self.note = Record(FORMAT, "", committed, proposed)
        return self.is_note_writable

    def _may_crash(self) -> None:
        if self.dice.random() < self.trouble:
            raise Crash

    def start(self) -> bool:
        present = [record for disk, record in self.records.items() if disk not in self.away]
        if not present or not (evidence := evidence_of(present, self.note)).is_proven:
            return False
        assert all(self.writes[disk] == self.acknowledged for disk in evidence.usable), "rolled back"
        self.changes = Changes(self, evidence)
        disks = {record.disk: record.disk for record in present}
        self.changes.change(replace(evidence.newest, disks=disks, mirrors=evidence.usable))
        return True

    def write(self) -> None:
        if self.away & set(self.changes.committed.mirrors):
            lost = self.away if self.dice.random() < 0.5 else self.away & set(self.changes.committed.mirrors)
            self.changes.change(without(self.changes.committed, lost))
        self.acknowledged += 1
        self.writes |= dict.fromkeys(self.changes.committed.mirrors, self.acknowledged)

    def mirror_again(self) -> None:
        present = self.changes.committed
        spare = [disk for disk in self.names if disk not in self.away and disk not in present.mirrors]
        if spare and len(present.mirrors) <= self.survive:
            disk = self.dice.choice(spare)
            self.writes[disk] = self.acknowledged
            self.changes.change(replace(present, disks=present.disks | {disk: disk}, mirrors=(*present.mirrors, disk)))

    def remove_spare(self) -> None:
        present = self.changes.committed
        removed = {disk: disk for disk in present.disks if disk not in present.mirrors and self.dice.random() < 0.5}
        self.changes.change(without(present, removed), removed)


def run_at_random(seed: int) -> int:
    dice = Random(seed)
    machine = Machine("abcdef"[: dice.randint(2, 6)], 1, dice)
    machine = Machine(machine.names, dice.randint(1, min(2, len(machine.names) - 1)), dice)
    machine.trouble, starts_count = dice.choice((0.0, 0.03, 0.1)), 0
    for _ in range(40):
        machine.away = set(dice.sample(machine.names, dice.randrange(len(machine.names))))
        machine.note = None if dice.random() < 0.15 else machine.note
        try:
            if not machine.start():
                continue
            starts_count += 1
            for _ in range(dice.randrange(5)):
                machine.is_note_writable = dice.random() < 0.8
                machine.away |= set(dice.sample(machine.names, dice.choice((0, 1, 1, 2))))
                if dice.random() < 0.2:
                    machine.remove_spare()
                machine.write()
                if dice.random() < 0.5:
                    machine.mirror_again()
        except (Crash, TooFewDisks):
            continue
    return starts_count


def test_no_schedule_of_failures_rolls_a_node_back() -> None:
    assert sum(map(run_at_random, range(200))) > 800, "most schedules should get somewhere"


@pytest.mark.slow
def test_nor_do_many_more() -> None:
    assert sum(map(run_at_random, range(200, 6_000))) > 0


@pytest.mark.parametrize(
    ("names", "survive", "away", "has_note", "starts"),
    [
        ("ab", 1, "a", True, True),
        ("ab", 1, "a", False, False),
        ("abc", 1, "a", False, True),
        ("abcd", 2, "a", False, True),
        ("abcd", 2, "ab", True, True),
        ("abcd", 2, "ab", False, False),
        ("abcdef", 2, "ab", False, True),
        ("abcdef", 2, "abd", True, False),
        ("abcdef", 2, "def", False, True),
    ],
)
def test_which_starts_are_proven(names, survive, away, has_note, starts) -> None:
    machine = Machine(names, survive, away=set())
    machine.away, machine.note = set(away), machine.note if has_note else None
    assert machine.start() is starts


@pytest.mark.parametrize("lost", "ab")
def test_a_crash_while_a_disk_is_added_leaves_a_node_that_starts_without_any_one_disk(lost: str) -> None:
    for seed in range(60):
        machine = Machine("ab", 1, Random(seed))
        listed, machine._may_crash = machine.changes.committed, crashing_after(seed % 10)
        with suppress(Crash):
            machine.changes.change(replace(listed, disks=listed.disks | {"c": "c"}))
        del machine._may_crash
        machine.away = {lost}
        assert machine.start(), seed


def crashing_after(writes_count: int) -> Callable[[], None]:
    counter = count()

    def may_crash() -> None:
        if next(counter) == writes_count:
            raise Crash

    return may_crash


def test_the_disk_that_remained_starts_alone_and_the_stale_one_does_not() -> None:
    machine = Machine("ab", 1)
    machine.away = {"a"}
    machine.write()
    machine.away = {"b"}
    assert not machine.start()
    machine.note = None
    assert not machine.start()
    machine.away = {"a"}
    assert machine.start()


def test_the_note_refuses_old_images_of_all_disks() -> None:
    machine = Machine("abc", 1)
    images = dict(machine.records)
    assert machine.start()
    machine.records = images
    assert not machine.start()


def test_a_node_stops_when_more_disks_fail_at_once_than_it_survives() -> None:
    machine = Machine("abcd", 1)
    machine.away = {"a", "c"}
    with pytest.raises(TooFewDisks, match="2 disks failed at once"):
        machine.write()


def test_a_note_that_cannot_be_changed_would_confirm_the_stale_disk() -> None:
    machine = Machine("ab", 1)
    machine.away, machine.is_note_writable = {"a"}, False
    with pytest.raises(TooFewDisks, match="the note"):
        machine.write()
