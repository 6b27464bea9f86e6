"""What all background work has in common, and the one loop that does it.

Invariant: each step decides from the state applied at that moment. So it may fail, run late or run twice, another
leader can continue it, and only damage to the node itself ends a duty.
"""

import math
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.duties.window import Timing, closed_seconds, must_wait
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable
from mys3d.ports import Ports, Registry
from mys3d.registry import queries
from mys3d.registry.commands import Command
from mys3d.runtime.meters import Work
from mys3d.runtime.ticks import until_tick

NEVER: Final = math.inf  # the interval of a duty that only an event wakes

# How a duty keeps its progress in a small file of this node.
Load = Callable[[], Awaitable[bytes | None]]  # None: nothing was noted yet
Save = Callable[[bytes], Awaitable[None]]  # whole or not at all; raises Unavailable

log = structlog.get_logger("mys3d.duties")


class Duty:
    """One kind of background work, on every node or only on the leader.

    `look` is one step of it. It raises Rejected, Unavailable or OutcomeUnknown when it should be tried again: another
    leader was faster, or nothing can be committed now. A step may also run as long as the node does, and process a
    queue.
    """

    def __init__(
        self,
        ports: Ports,
        name: str,
        look: Callable[[], Awaitable[object]],
        rest_seconds: float | Callable[[], float],
        *,
        leader_only: bool = False,
        changes: tuple[type[Command], ...] = (),
        pace_seconds: float = 0.0,
        timing: Timing = Timing.ANYTIME,
        slows_down: bool = False,  # on a quiet node
        is_aligned: bool = False,  # rests end at multiples of their length, so that duties share their wake-ups
    ) -> None:
        """Wait `rest_seconds` between two steps, or less when one of `changes` is applied or `wake` is called, but at
        least `pace_seconds`. A step that failed is tried again within `limits.duty_again_seconds`. `timing` says when a
        step may begin; one that can take long has to watch for the end of the window itself."""
        self.name: Final = name
        self.work: Final = ports.duties.setdefault(name, Work())  # for status and metrics; `look` sets its share
        self._ports: Final = ports
        self._look: Final = look
        self._rest_seconds: Final = rest_seconds if callable(rest_seconds) else lambda: rest_seconds
        self._leader_only: Final = leader_only
        self._pace_seconds: Final = pace_seconds
        self._timing: Final = timing
        self._quiet_seconds: Final = limits.quiet_duty_seconds if slows_down else 0.0
        self._is_aligned: Final = is_aligned
        self._woken = trio.Event()
        self._failing_since = NEVER  # on the clock of trio
        self._is_known_to_fail = False  # it was logged
        if changes:
            on_commands(ports.registry, changes, self.wake)

    def wake(self) -> None:
        """Run the next step now, or right after the running one."""
        self._woken.set()

    async def run(self) -> None:
        """Run steps, with a pause after each, until cancelled."""
        while True:
            await self._rest()
            if self._timing is not Timing.ANYTIME:
                await self.wait_for_window(self._timing)
            try:
                if self._leader_only and not is_in_charge(self._ports):
                    self.note("")
                    continue
                await self._look()
            except (Rejected, Unavailable, OutcomeUnknown) as error:
                self.note(str(error) or type(error).__name__)
            else:
                self.work.looked_at = self._ports.clock.now()
                self.note("")

    async def wait_for_window(self, timing: Timing, is_urgent: Callable[[], bool] = lambda: False) -> None:
        """Return when work with this timing may go on. A duty that waits is not failing. `wake` has it ask again."""
        if is_urgent() or not await must_wait(self._ports, timing):
            return
        self.note("")
        self.work.awaits_window, was_woken = True, False
        while not is_urgent() and await must_wait(self._ports, timing):
            with trio.move_on_after(closed_seconds(self._ports)):
                await self._woken.wait()
                self._woken, was_woken = trio.Event(), True
        self.work.awaits_window = False
        await self._ports.disks.wake()  # a scan of RocksDB that met a sleeping disk would pause the whole node
        if was_woken:
            self.wake()

    async def _rest(self) -> None:
        """One timer, unless something happens: a wake-up costs more than most steps."""
        began, pace = trio.current_time(), self._pace_seconds
        try:
            rest = self._rest_seconds()
        except Unavailable as error:  # it may read the registry, and too many files may be open
            self.note(str(error))
            rest = limits.duty_again_seconds
        if self.work.trouble:
            pace, rest = max(pace, limits.duty_pace_seconds), min(rest, limits.duty_again_seconds)
        elif 1 <= rest < NEVER and self._ports.is_quiet():
            rest = round(began + max(rest, self._quiet_seconds)) - began  # at whole seconds, they share wake-ups
        elif self._is_aligned and 0 < rest < NEVER:
            rest = until_tick(rest)
        with trio.move_on_after(max(0.0, rest)):
            await self._woken.wait()
        early = began + pace - trio.current_time()
        if early > 0:
            await trio.sleep(early)
        self._woken = trio.Event()

    def note(self, trouble: str) -> None:
        """Record why a step failed; empty: it succeeded. A step that processes a queue calls this itself.

        Logs once that a duty has failed for longer than an election takes.
        """
        self.work.failing_since = (self.work.failing_since or self._ports.clock.now()) if trouble else 0
        self.work.trouble = trouble
        if not trouble:
            if self._is_known_to_fail:
                log.info("duty.recovered", duty=self.name)
            self._failing_since, self._is_known_to_fail = NEVER, False
            return
        self._failing_since = min(self._failing_since, trio.current_time())
        is_long = trio.current_time() - self._failing_since >= limits.duty_trouble_seconds
        if is_long and not self._is_known_to_fail:
            log.warning("duty.failing", duty=self.name, why=trouble)
            self._is_known_to_fail = True


def on_commands(registry: Registry, kinds: Iterable[type[Command]], listener: Callable[[], None]) -> None:
    """Call `listener` after each applied batch that has a command of one of these kinds."""
    registry.subscribe(lambda _: listener(), kinds)


def own_name(ports: Ports) -> str:
    """What status calls this node."""
    member = queries.member(ports.registry.view(), ports.node)
    return ports.node if member is None else member.name


def is_witness(ports: Ports) -> bool:
    own = queries.member(ports.registry.view(), ports.node)
    return own is not None and own.is_witness


def is_in_charge(ports: Ports) -> bool:
    """True when this node leads, and does the work of a leader. A witness leads only until another voter can."""
    return ports.registry.status().is_leader and not is_witness(ports)


def is_cut_off(ports: Ports) -> bool:
    """True when a failed fetch says nothing about its blob. Status would call all that is missing lost, until each blob
    has had its turn again."""
    others = [each.id for each in queries.members(ports.registry.view()) if each.id != ports.node]
    is_alone = bool(others) and not any(map(ports.peers.reachable, others))
    return is_alone and queries.voters(ports.registry.view()) != (ports.node,)


async def run_duties(duties: Iterable[Duty], *, task_status: trio.TaskStatus[None] = trio.TASK_STATUS_IGNORED) -> None:
    """Run all duties until cancelled."""
    async with trio.open_nursery() as nursery:
        for duty in duties:
            nursery.start_soon(duty.run, name=duty.name)
        task_status.started()


async def caught_up(ports: Ports) -> None:
    """Return once this node has applied everything that was committed before it started."""
    while True:
        try:
            await ports.registry.barrier()
        except Unavailable:  # no majority yet
            await trio.sleep(limits.membership_tick_seconds)
        else:
            return
