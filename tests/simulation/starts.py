"""A mirror's disk fails during a start, at a chosen lookup of a path.

Invariant: the node comes up without being started again, serves what it had, and leaves the mount point empty.
`python -m tests.simulation.starts HOW` tries each place in the code that looks up a path, in about ten minutes.
"""

import argparse
import sys
import traceback
from collections.abc import Callable
from random import Random

import trio
from trio.testing import MockClock

from mys3d.node.identity import rebirth
from tests.simulation.archive import attempt
from tests.simulation.disk_operator import DiskOperator
from tests.simulation.drives import Failure
from tests.simulation.files import Disk
from tests.simulation.install import installed
from tests.simulation.machine_world import MachineWorld
from tests.simulation.machines import Machine
from tests.simulation.node import OUTSIDE
from tests.simulation.profiles import PROFILES
from tests.simulation.run import silent_logs
from tests.simulation.storm import Storm
from tests.simulation.world import until

UNPLUGGED = "unplugged"
SETTLE_SECONDS = 8.0  # for the duties that begin when the node is ready

Site = tuple[str, ...]  # the calls of the product that led to a lookup, as "function:line", the innermost first
Moment = Callable[[list[Site]], bool]  # by the lookups so far: does the disk fail before the last of them?


class FailingStart(MachineWorld):
    """`mirror`: whose disk fails during the second start; 0 is the preferred one."""

    def __init__(self, how: str, moment: Moment, seed: int = 1, profile: str = "four-disks", mirror: int = 0) -> None:
        super().__init__(Random(seed), 0.0, lambda _: None, PROFILES[profile])
        self.sites: list[Site] = []
        self.has_failed = False
        self._how, self._moment, self._mirror = how, moment, mirror
        self._is_watched = False

    async def _tell_the_story(self) -> None:
        await self._found()
        self.storm = Storm(self)
        machine = self.machines()[0]
        await until(lambda: machine.services is not None and len(machine.mirrors()) > 1, 30.0)
        assert not await self.archive.put(machine)
        name = machine.node.files.current[self._mirror].parts[3]
        async with DiskOperator(self, machine, self.dice).stopped("stop"):
            self._watch(machine, name)
        await until(lambda: machine.services is not None and machine.node.begun.is_set(), 60.0)
        await trio.sleep(1.0)
        self._is_watched = False
        await trio.sleep(SETTLE_SECONDS)
        (key,) = self.archive.kept
        assert not await attempt(machine, self.archive.reading(key))
        for place in machine.node.files.places:
            if rebirth.quarantined(place.registry):
                self.problems.append(f"the sound registry in {place.registry} was put aside")
        for stray in machine.strays():
            self.problems.append(f"the mount point {stray} got {list(machine.disk.top.entries[stray].entries)}")

    def _watch(self, machine: Machine, name: str) -> None:
        system, at = machine.disk, machine.disk.at
        machine.harmed[name] = drive = system.drives[name]

        def watched(path: str) -> Disk:
            if self._is_watched and system.is_on and at(path) is drive:
                self.sites.append(_site())
                if self._moment(self.sites):
                    self._is_watched, self.has_failed = False, True
                    system.unmount(name) if self._how == UNPLUGGED else drive.fail(Failure(self._how))
            return at(path)

        self._is_watched, system.at = True, watched


def _site() -> Site:
    frames = traceback.walk_stack(sys._getframe())
    return tuple(f"{frame.f_code.co_name}:{line}" for frame, line in frames if _is_of_product(frame.f_globals))


def _is_of_product(names: dict[str, object]) -> bool:
    return str(names.get("__name__")).startswith("mys3d.")


def at_lookup(number: int) -> Moment:
    return lambda sites: len(sites) == number


def within(*functions: str, skipped_count: int = 0) -> Moment:
    """At a lookup that is made while all these functions run."""

    def is_within(site: Site) -> bool:
        return set(functions) <= {call.partition(":")[0] for call in site}

    return lambda sites: is_within(sites[-1]) and sum(map(is_within, sites)) > skipped_count


def run(how: str, moment: Moment, seed: int = 1, profile: str = "four-disks", mirror: int = 0) -> FailingStart:
    with silent_logs(), installed(seed, OUTSIDE):
        world = FailingStart(how, moment, seed, profile, mirror)
        trio.run(world.run, clock=MockClock(autojump_threshold=0))
    return world


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("how", choices=[UNPLUGGED, *(each.value for each in Failure if each is not Failure.HUNG)])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--profile", default="four-disks")
    parser.add_argument("--mirror", type=int, default=0)
    given = parser.parse_args()
    machine = (given.seed, given.profile, given.mirror)
    sites = run(given.how, lambda _: False, *machine).sites
    numbers = sorted({site: number for number, site in reversed(list(enumerate(sites, 1)))}.values())
    failed_count = 0
    for number in numbers:
        if problems := run(given.how, at_lookup(number), *machine).problems:
            failed_count += 1
            print(f"lookup {number}, in {' '.join(sites[number - 1][:5])}: {problems[0]}", flush=True)
    print(f"{len(numbers) - failed_count} of {len(numbers)} starts succeeded")
    return int(failed_count > 0)


if __name__ == "__main__":
    sys.exit(main())
