"""Machines whose hard disks sleep outside a maintenance window.

Beside the promises of every cluster, these hold: an idle node leaves its hard disks alone outside the window; a spin-up
costs no disk, no mirror and no request, and status stays healthy; a disk that failed in its sleep is found in the next
window; repair does not wait for a window; and garbage goes in one.
"""

import contextlib
from collections import Counter
from collections.abc import AsyncIterator, Callable
from itertools import permutations
from random import Random

import trio

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.ports import AppliedEntry
from mys3d.registry import queries
from tests.simulation.archive import PUSHED_BYTES, attempt
from tests.simulation.claims import status_of
from tests.simulation.coded_world import CodedWorld
from tests.simulation.disk_operator import DiskOperator, GaveUp
from tests.simulation.drives import Drive, Failure
from tests.simulation.inventory import disorder, records_on
from tests.simulation.machine_world import MachineWorld
from tests.simulation.machines import Machine
from tests.simulation.motors import SPIN_UP_SECONDS, STANDBY_SECONDS, Calendar, Motor
from tests.simulation.storm import Storm
from tests.simulation.workload import Bodies, Client
from tests.simulation.world import FORM_SECONDS_MAX, until

SETTLE_SECONDS = 7.0  # after the last request, small bodies are stored and reported, and indexes flushed
IDLE_SECONDS = 12.0  # every duty of a simulated node has had its turn by then
POLL_SECONDS = 3.0
PATIENCE_SECONDS = 90.0
# What a campaign must have done at least once
EXERCISES = (
    "idle periods",
    "garbage that waited",
    "spin-ups for requests",
    "spin-ups for the window",
    "power cuts in a spin-up",
    "disks that failed asleep",
    "repairs outside the window",
    "runs with tiers",
)


class SleepingWorld(MachineWorld):
    """One day and one night: requests and crashes, an idle time, a spin-up, the window, and perhaps a new disk."""

    nodes: list[Machine]

    def __init__(self, *arguments: object, calendar: Calendar, **options: bool) -> None:
        super().__init__(*arguments, **options)
        self._calendar = calendar
        self._counts = Counter(dict.fromkeys(EXERCISES, 0))
        self._luck = Random(self.dice.random())

    def tested(self) -> Counter[str]:
        counts = Counter(self._counts)
        counts.update(+super().tested())
        return counts

    async def _tell_the_story(self) -> None:
        await self._found()
        for _ in self._zones[1:]:
            await self.join()
        await until(self.is_grown, FORM_SECONDS_MAX)
        self._prepare()
        async with trio.open_nursery() as watching:
            watching.start_soon(self._exchange_pongs)
            watching.start_soon(self._watch_disks)
            try:
                await self._day_and_night()
            except* GaveUp:
                assert self.problems, "a broken promise is noted before the story ends"
            watching.cancel_scope.cancel()
        if not self.problems:
            self._set_window(is_open=True)
            self._set_timers(may_stop=False)
            await self._lose_everything_but_disks()
            await self._heal()
            await self._judge()

    def _prepare(self) -> None:
        """Connections do not break at random, so that a failed request or a degraded status has no excuse."""
        self.storm, self._bodies = Storm(self), Bodies(self.dice, self.profile.blocks_count, self._compresses)
        self._clients = [Client(number, self, self._bodies) for number in range(self.profile.clients_count)]
        settings = queries.settings(self.laws.newest_rows())
        self._window = settings.window
        for one, other in permutations(self.nodes, 2):
            self.network.way(one.id, other.id).break_chance = 0.0
        for node in self.nodes:
            self.say(f"           {node.id[:4]}: {node.hardware}")
            node.survive = node.survive if isinstance(self, CodedWorld) else settings.survive
            for drive in node.disk.drives.values():
                drive.motor = Motor() if drive.is_rotational else None
        classes = [{drive.is_rotational for drive in node.disk.drives.values()} for node in self.nodes]
        self._counts["runs with tiers"] += settings.is_tiered and {True, False} in classes

    async def _day_and_night(self) -> None:
        self._set_window(is_open=self._luck.random() < 0.5)  # then it closes in the middle of routine work
        async with self._requests() as nursery:
            self.storm.begin(nursery)
            await trio.sleep(self._seconds / 2)
            self._set_window(is_open=False)
            await trio.sleep(self._seconds / 2)
        self.storm.disarm()
        await self._idle()
        if self._luck.random() < 0.5:
            await self._wake_by_requests()
            self._set_window(is_open=True)
        else:
            await self._wake_by_window()
        await self._expect("garbage is left in the window", self._garbage)

    @contextlib.asynccontextmanager
    async def _requests(self) -> AsyncIterator[trio.Nursery]:
        """Clients end their last request, so that none is in doubt for lack of patience alone."""
        async with trio.open_nursery() as nursery:
            for work in (self.archive, *self._clients):
                nursery.start_soon(work.run)
            yield nursery
            with self.clients_pause.on(), self.hold.on(), trio.move_on_after(PATIENCE_SECONDS):
                await trio.sleep(0.5)
                while any(node.requests for node in self.nodes):  # noqa: ASYNC110 # their end has no event
                    await trio.sleep(0.1)
                nursery.cancel_scope.cancel()
            nursery.cancel_scope.cancel()

    # --- the parts of the story

    async def _idle(self) -> None:
        """Status is polled all the time."""
        await self._expect_health("after the last crash")
        await self._expect("a member that is back still counts as away", self._absentees)
        await trio.sleep(SETTLE_SECONDS)
        applied: list[AppliedEntry] = []
        self.nodes[0].ports.registry.subscribe(applied.extend)
        self._set_timers(may_stop=True)
        motors = self._motors()
        for motor in motors.values():
            motor.accesses.clear()
        for _ in range(int(IDLE_SECONDS / POLL_SECONDS)):
            await trio.sleep(POLL_SECONDS)
            await self._expect_health("while idle", seconds=0)
        if used := {name: dict(motor.accesses) for name, motor in motors.items() if motor.accesses}:
            commands = [str(entry.command)[:200] for entry in applied[:5]]
            raise self._broken(f"idle hard disks were used outside the window, by the commands {commands}: {used}")
        assert IDLE_SECONDS > STANDBY_SECONDS and all(motor.is_asleep() for motor in motors.values())
        self._note("idle periods")
        self._counts["garbage that waited"] += bool(self._garbage())

    async def _wake_by_requests(self) -> None:
        node, cuts_power = self._luck.choice(self.nodes), self._luck.random() < 0.4
        async with self._requests() as nursery:
            if cuts_power:
                await trio.sleep(self._luck.uniform(0.0, SPIN_UP_SECONDS + 2))
                self._cut_power(self._luck.choice([[node], self.nodes]))
                await trio.sleep(2.0)
            else:
                nursery.start_soon(self._poll_health, "during a spin-up")
                if why := await self.archive.put(node, PUSHED_BYTES):
                    self._broken(f"an upload to sleeping disks failed: {why}")
                elif why := await attempt(node, self.archive.reading(self._luck.choice(list(self.archive.kept)))):
                    self._broken(f"a download after a spin-up failed: {why}")
        self._counts["spin-ups for requests"] += self._spin_ups_count()
        await self._expect_health("after a spin-up")

    async def _wake_by_window(self) -> None:
        machine = self._luck.choice(self.nodes)
        names = [name for name in machine.blob_disks() if machine.disk.drives[name].motor is not None]
        failed = self._luck.choice(names) if names and self._luck.random() < 0.7 else ""
        if failed:
            self._fail_asleep(machine, failed)
        self._set_window(is_open=True)
        async with trio.open_nursery() as nursery:
            if not failed:
                nursery.start_soon(self._poll_health, "while the window wakes the disks")
            await self._expect("the window has not woken all disks", self._sleepers)
            nursery.cancel_scope.cancel()
        self._counts["spin-ups for the window"] += self._spin_ups_count()
        if failed:
            await self._expect("the window has not found it", lambda: "" if machine.has_failed_directory() else failed)
            await self._repair_outside_window(machine, failed)

    async def _repair_outside_window(self, machine: Machine, name: str) -> None:
        self._set_window(is_open=False)
        await DiskOperator(self, machine, self._luck).replace(name)
        await self._expect("repair waits for the window", self._unrepaired)
        await self._expect_health("after a disk was replaced outside the window")
        machine.unlisted.clear()
        self._note("repairs outside the window")
        self._set_window(is_open=True)

    # --- what happens

    def _set_window(self, *, is_open: bool) -> None:
        self._calendar.skip_to(self._window, self.nodes[0].clock.now(), is_open=is_open)
        self.say(f"{trio.current_time():7.1f} s  the window is {'open' if is_open else 'closed'}")

    def _set_timers(self, *, may_stop: bool) -> None:
        for motor in self._motors().values():
            motor.may_stop, motor.used_at = may_stop, trio.current_time()

    def _cut_power(self, nodes: list[Machine]) -> None:
        self._counts["power cuts in a spin-up"] += not all(motor.is_ready() for motor in self._motors().values())
        for node in nodes:
            node.crash(power=True)

    def _fail_asleep(self, machine: Machine, name: str) -> None:
        drive: Drive = machine.disk.drives[name]
        machine.harmed[name] = drive
        machine.unlisted.add(name)
        drive.motor = None
        drive.fail(Failure.UNREADABLE)
        self._note("disks that failed asleep")

    async def _exchange_pongs(self) -> None:
        """The simulated network has no pings of its own."""
        while True:
            await trio.sleep(limits.peer_ping_seconds)
            for one, other in permutations(self.nodes, 2):
                if self.network.is_linked(one.id, other.id) and one.services and other.services:
                    one.spin_ups.hear(other.id, other.spin_ups.own())

    # --- what is checked

    async def _watch_disks(self) -> None:
        while True:
            await trio.sleep(0.5)
            for node in (each for each in self.nodes if each.services is not None):
                lost = [(str(each.folder), each.offline) for each in node.directories() if each.offline]
                lost += [(each.path, each.trouble) for each in node.ports.mirrors().each if each.trouble]
                for path, why in lost:
                    if path.split("/")[3] not in node.unlisted:
                        self._broken(f"{path} was given up, and has not failed: {why}")
                        return

    async def _poll_health(self, when: str) -> None:
        with contextlib.suppress(GaveUp):
            while True:
                await trio.sleep(POLL_SECONDS)
                await self._expect_health(when, seconds=0)

    async def _expect_health(self, when: str, seconds: float = PATIENCE_SECONDS) -> None:
        until_time = trio.current_time() + seconds
        for node in self.nodes:
            while (told := await status_of(node)) is None or told.health != "healthy":
                if trio.current_time() >= until_time:
                    said = told and f"{told.health}: {told.sentence} {[each.text for each in told.problems]}"
                    raise self._broken(f"{when} {node.id[:4]} says {said or 'nothing'}")
                await trio.sleep(0.5)

    async def _expect(self, problem: str, obstacle: Callable[[], str]) -> None:
        def found() -> str:
            return obstacle() if all(node.services for node in self.nodes) else "a node is down"

        try:
            await until(lambda: not found(), PATIENCE_SECONDS, every=1.0)
        except Unavailable:
            raise self._broken(f"{problem}: {found()}") from None

    def _garbage(self) -> str:
        named = set(self.laws.named())
        return next((str(each) for each in records_on(self.nodes) if each.digest not in named), "")

    def _unrepaired(self) -> str:
        reader, named, records = self.laws.newest_rows(), self.laws.named(), records_on(self.nodes)
        if isinstance(self, CodedWorld):
            return next((each for each in disorder(reader, named, records) if " lacks " in each), "")
        return self.nodes[0].shortfall()

    def _absentees(self) -> str:
        return " ".join(each.name for each in queries.members(self.laws.newest_rows()) if each.away_since)

    def _sleepers(self) -> str:
        """A data directory without blobs may have given its mirror to an SSD, and is then not needed."""
        needed = ((node, name) for node in self.nodes for name in node.blob_disks())
        return " ".join(f"{node.id[:4]}/{name}" for node, name in needed if node.disk.drives[name].may_sleep())

    def _motors(self) -> dict[str, Motor]:
        drives = ((node, *each) for node in self.nodes for each in node.disk.drives.items())
        return {f"{node.id[:4]}/{name}": drive.motor for node, name, drive in drives if drive.motor is not None}

    def _spin_ups_count(self) -> int:
        return sum(motor.spin_ups_count for motor in self._motors().values())

    def _note(self, what: str) -> None:
        self._counts[what] += 1
        self.trace.note("sleep", what)
        self.say(f"{trio.current_time():7.1f} s  {what}")

    def _broken(self, problem: str) -> GaveUp:
        self.laws.note(f"{problem}; {self.describe()}")
        return GaveUp()


class CodedSleepingWorld(SleepingWorld, CodedWorld):
    """The same with shards."""
