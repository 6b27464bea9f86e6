"""Random histories of boots with wrong clocks, against the promises of the manual about rotation.

The judge knows the true time, and sees of the product only what a listing shows. `ROTATION_SEEDS=100:5000` plays those
seeds instead of the usual ones.
"""

import os
from dataclasses import dataclass
from random import Random

import pytest
from msgspec.structs import replace

from mys3d.backup.format import Manifest
from mys3d.backup.retention import _split
from mys3d.duties.buckets.snapshot_schedules import SnapshotSchedules
from mys3d.duties.clock import Timekeeping
from mys3d.model.schedules import Attempt, Report, Result, Runs, Schedule, after_backup, due_task
from mys3d.objects.proposals import commit_time
from mys3d.registry import entries, invariants, snapshots
from mys3d.registry.codec import FORMAT
from mys3d.registry.commands import ConfirmTime, SetProtectedSchedule, SetSnapshotSchedule, SweepSnapshots
from tests.jumping import DAY, HOUR, YEAR, Site, site  # noqa: F401 # a fixture
from tests.operations.conftest import NOW

# ruff: noqa: F811

# 212 and 395 fail if a snapshot that a jump has caused can replace one that was on schedule.
SEEDS = sorted({*range(*map(int, os.environ.get("ROTATION_SEEDS", "0:100").split(":"))), 212, 395})
MINUTE = HOUR // 60
UNNOTICED = 15 * MINUTE  # The manual says that a smaller error of the clock is believed.
PERIODS = {"hourly": HOUR, "daily": DAY, "weekly": 7 * DAY}
A_MONDAY = 4 * DAY


@dataclass(frozen=True)
class Run:
    """A snapshot or a backup."""

    id: int
    date: int
    true_time: int
    clock: int  # what the machine's clock showed
    is_regular: bool  # no boot or jump can have brought it forward


class Judge:
    """Follows one series, and fails when a promise is broken."""

    def __init__(self, period: int, keep: int, lock: int) -> None:
        self.period, self.keep, self.lock = period, keep, lock
        self.early = min(period // 10, UNNOTICED)  # Each run may come this much too soon.
        self.present: list[Run] = []
        self.taken: list[Run] = []
        self.steady_since = NOW  # the last boot, or change of the clock
        self.was_always_believed = True
        self.is_strict = False  # True: early runs never replace each other, and never count

    def number(self, time: int) -> int:
        return (time - A_MONDAY) // self.period

    def see(self, listing: dict[int, int], now: int, clock: int) -> None:
        """`listing` has the date of each run by its id, and `now` is the true time."""
        known = {each.id for each in self.present}
        is_regular = self.was_always_believed or now - self.steady_since >= self.period
        new = [Run(number, date, now, clock, is_regular) for number, date in listing.items() if number not in known]
        gone = [each for each in self.present if each.id not in listing]
        self.present = [each for each in self.present if each.id in listing] + new
        self.taken += new
        for run in gone:
            self.check_removal(run, now)
        self.check_progress(now, clock)
        self.check_number(now)

    def check_removal(self, run: Run, now: int) -> None:
        successors = [each for each in self.present if each.id > run.id and each.date >= run.date]
        assert len(successors) >= self.keep, f"{run} went for the sake of runs that are dated before it"
        if run.date == run.true_time:
            passed = self.number(now + self.keep * self.early) - self.number(run.true_time)
            assert passed >= self.keep, f"{run} went after {passed} periods"
        if run.date == run.true_time and (run.is_regular or self.is_strict):
            assert self.count_due(run, now) >= self.keep, f"{run} went for runs that a jump brought forward"
        may_continue_shutdown = run.clock < run.true_time and abs(run.date - run.clock) <= UNNOTICED
        assert may_continue_shutdown or now >= run.true_time + self.lock, f"{run} went while it was locked"

    def count_due(self, run: Run, now: int) -> int:
        """How many of the later runs count: one for each true period, and any whose date has passed.

        Nothing shows afterwards whether such a date was right, or which of two runs in one period had the right one.
        """
        count, last = 0, self.number(run.true_time)
        for each in self.taken[self.taken.index(run) + 1 :]:
            has_passed_wrong_date = each.true_time != each.date <= now
            if not has_passed_wrong_date and self.number(each.true_time + self.keep * self.early) > last:
                own = self.number(each.true_time) if each.date == each.true_time else 0  # else any that was missed
                count, last = count + 1, max(last + 1, own)
            elif each.date <= now and (has_passed_wrong_date or not self.is_strict):
                count += 1
        return count

    def check_progress(self, now: int, clock: int) -> None:
        last = self.taken[-1]
        assert now - max(last.true_time, self.steady_since) <= 2 * self.period, "the schedule has stopped"
        if clock == now and self.number(last.true_time) != self.number(now):
            # What a wrong clock has dated in this period or the next may stand for this one.
            ahead = {self.number(each.date) - self.number(now) for each in self.taken if each.date > each.true_time}
            assert ahead & {0, 1}, "the clock is right, and this period has no run"

    def check_number(self, now: int) -> None:
        slots = max(self.keep, -(-self.lock // self.period) + 1)
        recent = [each for each in self.present if each.true_time > self.steady_since]
        assert len(recent) <= 2 * slots + 2, "runs pile up under a steady clock"
        if self.was_always_believed and not self.lock:
            assert self.present == self.taken[-self.keep :], "a right clock keeps exactly the newest runs"

    def check_end(self, now: int) -> None:
        """The clock has been right and confirmed for more periods than the schedule keeps or locks."""
        long_ago = now - (self.keep + 2) * self.period - self.lock
        assert not [each for each in self.present if each.date < long_ago], "old runs stay"


class Snapshots:
    """A schedule of snapshots, which the real duty runs."""

    def __init__(self, site: Site, dice: Random) -> None:
        self.site, self.name = site, dice.choice(list(PERIODS))
        period = PERIODS[self.name]
        self.judge = Judge(period, dice.randint(1, 3), period * dice.choice([0, 0, 0, 1, 4]))
        self.zone = dice.choice([None, "Etc/UTC"])  # With a zone, an hour can get a second snapshot.

    async def begin(self) -> None:
        counts = SetSnapshotSchedule(self.site.bucket, time_zone=self.zone, **{self.name: self.judge.keep})
        locks = tuple(self.judge.lock // 1000 if each == self.name else None for each in PERIODS)
        await self.site.registry.propose(SetProtectedSchedule(counts, locks, alarm_percent=0))

    async def work(self) -> dict[int, int]:
        registry, bucket = self.site.registry, self.site.bucket
        await SnapshotSchedules(self.site.ports).take_due()
        if snapshots.sweep_of(registry.view(), bucket):
            await registry.propose(SweepSnapshots(bucket))
        return {each.id: each.created_at for each in snapshots.of_bucket(registry.view(), bucket)}


class Backups:
    """A schedule of backups with the real rules for what is due and what goes. Its backups are only manifests."""

    def __init__(self, site: Site, dice: Random) -> None:
        self.site, period = site, dice.choice(list(PERIODS.values()))
        self.judge = Judge(period, dice.randint(1, 3), 0)
        self.judge.is_strict = True
        self.schedule = Schedule(FORMAT, "default", "/backups", period // 1000, A_MONDAY)
        self.runs = Runs(FORMAT)
        self.newest_first: list[Manifest] = []

    async def begin(self) -> None:
        """The first backup is due at once."""

    async def work(self) -> dict[int, int]:
        now = self.site.registry.time().date
        if due_task(self.schedule, self.runs, now):
            await commit_time(self.site.ports)
            self.newest_first.insert(0, self.manifest())
            _, old, _ = _split(self.newest_first, self.judge.keep, lambda _: True)
            self.newest_first = [each for each in self.newest_first if each not in old]
            self.runs = after_backup(self.schedule, self.runs, Attempt("n1", now, now, Report(Result.SUCCEEDED)))
        return {each.index: each.taken_at for each in reversed(self.newest_first)}

    def manifest(self) -> Manifest:
        clock, index = entries.clock(self.site.registry.view()), self.site.registry.applied_index
        empty = Manifest(FORMAT, str(index), self.site.clock.now(), b"", "", index, 1, 5, None, (), 0, 0, 0, False)
        counted_at = clock.reading.counted if clock.offset_ms else 0
        return replace(empty, counted_at=counted_at, every_seconds=self.schedule.every_seconds)


class History:
    """What happens to one machine. Confirmations are right, since a wrong one is believed."""

    def __init__(self, site: Site, kind: type[Snapshots | Backups], seed: int) -> None:
        self.site, self.dice = site, Random(seed)
        self.series = kind(site, self.dice)
        self.judge, self.period = self.series.judge, self.series.judge.period
        self.boot_date = NOW + self.dice.choice([20 * YEAR, 20 * YEAR, 5 * self.period, -20 * YEAR])
        # Each history prefers some acts, so that long chains of rare ones occur.
        self.acts = [self.run_briefly, self.run_long, self.boot, self.boot_wrong, self.boot_same, self.correct]
        self.acts += [self.confirm, self.boot_stopped]
        self.weights = [self.dice.choice([0, 1, 1, 4]) + (act == self.run_briefly) for act in self.acts]

    @property
    def now(self) -> int:
        return self.site.clock.date - self.site.error_ms

    async def play(self) -> None:
        print(f"period {self.period / HOUR} h, keep {self.judge.keep}, lock {self.judge.lock / HOUR} h")
        await self.series.begin()
        await self.work()
        for act in self.dice.choices(self.acts, self.weights, k=30):
            print(act.__name__)
            await act()
        await self.confirm()
        await self.run((self.judge.keep + 3) * self.period + self.judge.lock)
        self.judge.check_end(self.now)
        assert invariants.violations(self.site.registry.view()) == []

    async def work(self) -> None:
        await Timekeeping(self.site.ports, self.site.vault).look()
        listing = await self.series.work()
        hours = {number: round((date - NOW) / HOUR, 2) for number, date in listing.items()}
        print(f"  at {(self.now - NOW) / HOUR:.2f} h, clock {self.site.error_ms / HOUR:+.2f} h: {hours}")
        self.judge.see(listing, self.now, self.site.clock.date)

    async def run(self, duration: int) -> None:
        """The duties work whenever a period begins, by the date that the cluster gives."""
        while duration:
            step = min(duration, self.period - (self.site.registry.time().date - A_MONDAY) % self.period)
            self.site.clock.advance(step)
            duration -= step
            await self.work()

    async def run_briefly(self) -> None:
        await self.run(self.dice.choice([MINUTE, self.part(0.3), self.part(1)]))

    async def run_long(self) -> None:
        await self.run(self.period + self.part(5))

    async def boot(self) -> None:
        await self.switch_off()
        await self.start(0)

    async def boot_wrong(self) -> None:
        await self.switch_off()
        await self.start(self.dice.choice([1, 1, -1]) * self.dice.choice([self.part(2), self.part(9), self.part(900)]))

    async def boot_same(self) -> None:
        await self.switch_off()
        await self.start(self.boot_date - self.now)

    async def boot_stopped(self) -> None:
        """The clock continues from the shutdown."""
        date = self.site.clock.date
        await self.switch_off()
        await self.start(date - self.now)

    async def correct(self) -> None:
        self.set_clock(0)
        await self.work()

    async def confirm(self) -> None:
        self.set_clock(0)
        self.judge.steady_since = self.now
        if self.dice.random() < 0.5:
            await self.work()
            count = entries.clock(self.site.registry.view()).confirmations_count
            await self.site.registry.propose(ConfirmTime(self.now, count))
        else:
            self.site.clock.has_time_source = True
        await self.work()
        self.site.clock.has_time_source = False

    async def switch_off(self) -> None:
        is_planned = self.dice.random() < 0.7  # Otherwise the power is cut.
        if is_planned:
            await Timekeeping(self.site.ports, self.site.vault).finish()
        duration = self.dice.choice([MINUTE, MINUTE, self.part(1), self.part(3), self.part(40)])
        self.site.clock.date += duration
        self.judge.steady_since = self.now
        self.judge.was_always_believed &= is_planned and duration == MINUTE

    async def start(self, error: int) -> None:
        self.set_clock(0 if 0 < error <= UNNOTICED else error)
        self.site.registry.restart_clock()
        await self.work()

    def set_clock(self, error: int) -> None:
        if error != self.site.error_ms:
            self.judge.steady_since, self.judge.was_always_believed = self.now, False
            self.site.clock.date += error - self.site.error_ms
            self.site.error_ms = error

    def part(self, periods: float) -> int:
        """A random duration of whole seconds, up to so many periods."""
        return 1000 * self.dice.randint(1, int(periods * self.period) // 1000)


@pytest.mark.parametrize("kind", [Snapshots, Backups])
@pytest.mark.parametrize("seed", SEEDS)
async def test_rotation_keeps_its_promises(site, kind, seed):
    await History(site, kind, seed).play()
