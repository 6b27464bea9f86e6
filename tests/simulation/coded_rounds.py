"""Hardware changes and is destroyed, as far as status says that it may be.        Floor: tests. Called by: coded_world.

Whatever status claims to survive without loss is compared with the drives, for every combination of failures. Then
mostly the worst one happens. Blobs of the last seconds are excused, as in `claims`, and are not destroyed. No round
waits for the repair after the one before, and none takes the majority of the voters away.
"""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import combinations
from random import Random
from typing import TYPE_CHECKING

import trio

from mys3d.admin.calls import ClusterStatus
from mys3d.blobs import record
from mys3d.config.cluster_settings import DiskTiering
from mys3d.model.digest import Digest
from mys3d.model.scrub import ScrubAction
from mys3d.registry import queries
from tests.simulation.archive import attempt
from tests.simulation.claims import FRESH_SECONDS, RECOVERY_SECONDS, RETRY_SECONDS, status_of
from tests.simulation.disk_faults import WHILE_STOPPED, Harm, inflict
from tests.simulation.disk_operator import LOOK_SECONDS, PATIENCE_SECONDS, DiskOperator, GaveUp
from tests.simulation.inventory import DiskName, Found, Holdings, records_on
from tests.simulation.machines import Machine
from tests.simulation.storm import JOINS_MAX
from tests.simulation.workload import KEYS, REQUEST_SECONDS, read_key

if TYPE_CHECKING:
    from tests.simulation.coded_world import CodedWorld

MACHINES_MAX = 6
DISKS_MAX = 6
FAILURES_MAX = 3  # of a higher claim, so many are tested
LOOKS_COUNT = 12  # at the status, until it claims something
ROTTEN_RECORDS = 12
_HARMS = (Harm.FAILS, Harm.FAILS, Harm.UNPLUGGED, Harm.HANGS, Harm.MISSING, Harm.EMPTY, Harm.DEAD)

Finish = Callable[[], Awaitable[None]]


@dataclass(frozen=True, slots=True)
class Loss:
    """One combination of failures."""

    claim: str
    machines: tuple[Machine, ...]  # also those whose metadata is on `disks` alone
    disks: tuple[DiskName, ...]  # of other machines

    def all_disks(self) -> set[DiskName]:
        return {*self.disks, *((machine, name) for machine in self.machines for name in machine.names)}

    def __str__(self) -> str:
        lost = [*(each.id[:4] for each in self.machines), *(f"{each.id[:4]}/{name}" for each, name in self.disks)]
        return f"{self.claim}: {', '.join(lost)}"


class CodedRound:
    def __init__(self, world: "CodedWorld", dice: Random) -> None:
        self._world, self._dice = world, dice
        self._changing: Machine | None = None  # it is not destroyed as a whole
        self._harms: dict[DiskName, Harm] = {}
        self._rotten: list[Found] = []

    async def run(self) -> None:
        """Raises GaveUp."""
        weights = self._world.profile.rounds
        change = self._dice.choices(list(weights), list(weights.values()))[0]
        finish = None if change == "failures" else await getattr(self, f"_{change}")()
        await trio.sleep(self._dice.uniform(0.0, 2.0))
        for _ in range(self._dice.choice((1, 1, 2) if change == "failures" else (0, 1))):
            if not self._rotten:
                await self._strike()
                await trio.sleep(self._dice.uniform(0.2, 4.0))
        await self._mend()
        if finish is not None:
            await finish()

    def _operator(self, machine: Machine) -> DiskOperator:
        return DiskOperator(self._world, machine, self._dice)

    async def _within_patience(self, what: str, work: Callable[[], Awaitable[object]]) -> None:
        with trio.move_on_after(2 * PATIENCE_SECONDS):
            await work()
            return
        self._world.laws.note(f"{what} did not end; {await self._world.describe_status()}")
        raise GaveUp

    # --- changes that an operator wants

    async def _survive(self) -> None:
        """Often again before the shards have moved."""
        for number in range(self._dice.randint(1, 4)):
            await trio.sleep(self._dice.uniform(0.3, 2.5) if number else 0.0)
            survive = self._world.survive = 3 - self._world.survive
            await self._world.change_settings(survive=survive)
            self._world.count("changes of survive")

    async def _tiering(self) -> None:
        await self._world.change_settings(disk_tiering=self._dice.choice(list(DiskTiering)))
        self._world.count("switches of tiering")

    async def _add(self) -> None:
        machine = self._dice.choice(self._world.nodes)
        if len(machine.names) < DISKS_MAX:
            await self._operator(machine).add()
            self._world.count("disks added")

    async def _remove(self) -> Finish | None:
        machine = self._changing = self._dice.choice(self._world.nodes)
        name, operator = self._dice.choice(machine.blob_disks()), self._operator(machine)
        if len(machine.blob_disks()) > (4 if len(self._world.nodes) < 3 else 2) and self._dice.random() < 0.5:
            await operator.begin_removal(name)
            self._world.count("working disks removed")
        else:
            await operator.begin_replacement(name)
            self._world.count("working disks replaced")
        return partial(operator.finish_removal, name)

    async def _join(self) -> None:
        if len(self._world.nodes) < MACHINES_MAX and self._world.joins_count < JOINS_MAX - 2:
            await self._within_patience("a join", self._world.join)
            self._world.count("machines joined")

    async def _drain(self) -> Finish | None:
        """For good, or until the operator thinks better of it."""
        world, done = self._world, trio.Event()
        machine = self._changing = world.departures.choose()
        if machine is None:
            return None
        is_final, seconds = self._dice.random() < 0.6, self._dice.uniform(0.5, 8.0)

        async def depart() -> None:
            await (world.departures.leave(machine, False) if is_final else world.departures.drain(machine, seconds))
            done.set()

        world.nursery.start_soon(depart)
        world.count("machines that left" if is_final else "drains called off")
        return partial(self._within_patience, f"the drain of {machine.id[:4]}", done.wait)

    # --- failures

    async def _strike(self) -> None:
        world = self._world
        for _ in range(LOOKS_COUNT):
            with world.hold.on():
                world.storm.disarm()
                if (loss := await self._choose()) is not None:
                    is_tested = world.is_faultless() and self._dice.random() < 0.5
                    self._destroy(loss)
                    if is_tested and Harm.HANGS not in self._harms.values():
                        await self._expect_reads(loss)
                    return
            await trio.sleep(2 * LOOK_SECONDS)

    async def _choose(self) -> Loss | None:
        """Check what some node claims, and return a loss that is claimed and may happen. Raises GaveUp."""
        world, asked_at = self._world, trio.current_time()
        running = [each for each in world.nodes if each.services is not None]
        lives = [each.disk.life for each in running]
        told = await status_of(self._dice.choice(running)) if running else None
        is_same = lives == [each.disk.life for each in running if each.services is not None]
        if told is None or not is_same or any(each.services and each not in running for each in world.nodes):
            return None
        losses = self._claimed(told, running) if _knows_harm(told, running) else []
        if not losses:
            return None
        laws, holdings = world.laws, Holdings(records_on(running))
        named = [digest for digest in laws.named() if digest not in laws.in_rows]
        settled = [digest for digest in named if laws.named_at.get(digest, 0.0) <= asked_at - FRESH_SECONDS]
        self._compare(told, losses, holdings, settled)
        needed = [*named, *world.uncommitted(asked_at - REQUEST_SECONDS)]

        def spare_count(loss: Loss) -> int:
            lost = loss.all_disks()
            return min((holdings.spare_count(digest, lost) for digest in needed), default=0)

        claim = self._dice.choice(sorted({loss.claim for loss in losses}))
        possible = [loss for loss in losses if loss.claim == claim and self._may_happen(loss)]
        self._dice.shuffle(possible)
        possible = [(count, loss) for loss in possible[:40] if (count := spare_count(loss)) >= 0]
        if possible and self._dice.random() < 0.7:
            return min(possible, key=lambda each: each[0])[1]
        return possible[0][1] if possible else None

    def _claimed(self, told: ClusterStatus, running: Sequence[Machine]) -> list[Loss]:
        """Every combination of exactly as many failures as each figure allows."""
        disks, tolerance = [(each, name) for each in running for name in each.working()], told.tolerance
        losses = [
            *(_loss(f"{len(lost)} machines", lost, ()) for lost in _choices(running, tolerance.nodes_without_loss)),
            *(_loss(f"{len(lost)} disks", (), lost) for lost in _choices(disks, tolerance.disks_without_loss)),
        ]
        # Until a second machine has its copies, the figure counts only the disks of the first one.
        if told.copies.target == 1 or tolerance.failures_without_loss < 2:
            return losses
        for domain in self._world.domains(told):
            machines = tuple(each for each in running if each in domain)
            losses += [_loss("a machine and a disk", machines, [disk]) for disk in disks if disk[0] not in domain]
        return losses

    def _compare(self, told: ClusterStatus, losses: list[Loss], holdings: Holdings, blobs: Sequence[Digest]) -> None:
        world = self._world
        for loss in losses:
            lost = loss.all_disks()
            why = "all metadata" if all(each in loss.machines for each in world.nodes) else ""
            if digest := next((each for each in blobs if holdings.spare_count(each, lost) < 0), None):
                form = queries.form_of(world.laws.newest_rows(), digest).name
                why = f"blob {digest.hex()[:8]} ({form}; {holdings.describe(digest)})"
            if why:
                said = f"{told.tolerance}, {told.coding}"
                world.laws.note(f"status claims to survive the loss of {loss}, which loses {why}; {said}")
                raise GaveUp
        world.laws.counts["claims compared with the drives"] += 1

    def _may_happen(self, loss: Loss) -> bool:
        """The cluster can go on without `mys3d recover`, and a replacement can join."""
        world, reader = self._world, self._world.laws.newest_rows()
        if len(world.nodes) == 1 and not world.dead:
            return True
        hit = [*(machine for machine, _ in loss.disks), *(each for each in world.nodes if each.harmed)]
        if len(set(hit)) < len(hit) or any(machine in hit for machine in loss.machines):
            return False  # a machine stops if it loses more disks at once than it has mirrors to spare
        if self._changing in loss.machines or world.joins_count + len(world.dead) + len(loss.machines) > JOINS_MAX:
            return False
        voters = queries.voters(reader)
        demoted = [machine for machine, name in loss.disks if machine.may_lose_vote_without(name)]
        lost = [*loss.machines, *demoted[len(voters) == 2 :]]  # a pair goes on with one voter that lost its journal
        left = [each.node for each in world.nodes if each.id in voters and each not in lost]
        return 2 * sum(each is not None and each.consensus.raft.is_voter() for each in left) > len(voters)

    def _destroy(self, loss: Loss) -> None:
        """Rot that no one has noticed must not exceed `survive`, for which shards are dropped and moved meanwhile."""
        world = self._world
        may_rot = len(self._harms) + len(world.dead) + len(loss.disks) + len(loss.machines) <= world.survive
        harms = {disk: self._dice.choice(_HARMS + (Harm.ROTTEN_BLOBS,) * 2 * may_rot) for disk in loss.disks}
        world.count(f"lost {loss.claim}", str(loss))
        for machine in loss.machines:
            world.bury(machine)
        for disk in (disk for disk, harm in harms.items() if harm is Harm.ROTTEN_BLOBS):
            self._rot(disk)
        for machine in dict.fromkeys(disk[0] for disk, harm in harms.items() if harm in WHILE_STOPPED):
            machine.crash(power=True)
        for (machine, name), harm in harms.items():
            world.count(f"a disk {harm}", f"{machine.id[:4]}/{name}")
            if harm is not Harm.ROTTEN_BLOBS:
                self._harms[machine, name] = harm
                inflict(machine, name, harm, self._dice, None)

    def _rot(self, disk: DiskName) -> None:
        records = [each for each in records_on([disk[0]]) if each.disk == disk and each.data() is not None]
        for each in self._dice.sample(records, min(ROTTEN_RECORDS, len(records))):
            size = record.header_bytes(each.place.length) + each.place.length
            each.file.rot(each.place.offset + self._dice.randrange(size), 1 << self._dice.randrange(8))
            self._rotten.append(each)
            disk[0].rotten.add((disk[0].disk.drives[disk[1]], each.key))  # a node may count on it until it is read

    async def _expect_reads(self, loss: Loss) -> None:
        """During a hold, with all other machines up: every object is read through one of them."""
        world = self._world
        machine = self._dice.choice([each for each in world.nodes if each is not self._changing] or world.nodes)
        reads = {key: partial(read_key, world, key=key) for key in KEYS}
        reads |= {key: world.archive.reading(key) for key in world.archive.kept}
        until = trio.current_time() + RECOVERY_SECONDS
        for key, read in reads.items():
            while why := await attempt(machine, read):
                if trio.current_time() > until:
                    raise self._operator(machine).give_up(f"after the loss of {loss}, {key} fails: {why}")
                await trio.sleep(RETRY_SECONDS)
        world.count("everything read after a loss")

    # --- mending

    async def _mend(self) -> None:
        steps = [partial(self._mend_disk, *disk) for disk in self._harms]
        steps += [partial(self._replace_machine, machine) for machine in self._world.dead]
        async with trio.open_nursery() as nursery:
            for step in steps:
                nursery.start_soon(step)
        await self._within_patience("the repair of rot", self._scrub)

    async def _mend_disk(self, machine: Machine, name: str) -> None:
        operator, luck = self._operator(machine), self._dice.random()
        await trio.sleep(self._dice.uniform(0.0, 1.0))
        if luck < 0.3 or name in machine.leaving:
            async with operator.stopped():
                if name in machine.disk.drives:
                    machine.disk.unmount(name)
                machine.disk.mount(name, drive := machine.harmed.pop(name))
                drive.recover()
            self._world.count("stale disks returned")
        else:
            await operator.replace(name)
            self._world.count("failed disks replaced")

    async def _replace_machine(self, machine: Machine) -> None:
        """As `mys3d replace`, or a join that comes first."""
        world = self._world

        async def remove() -> None:
            await trio.sleep(self._dice.choice((0.0, 1.0, 6.0)))
            await world.departures.remove(machine)

        async def replace() -> None:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(remove)
                await trio.sleep(self._dice.uniform(0.0, 2.0))
                await world.join(machine.hardware.zone)

        await self._within_patience(f"the replacement of {machine.id[:4]}", replace)
        world.dead.remove(machine)
        world.count("machines replaced")

    async def _scrub(self) -> None:
        """Until no index names a rotten record any more."""
        for machine in dict.fromkeys(each.disk[0] for each in self._rotten):
            while machine in self._world.nodes and (machine.services is None or self._has_rot(machine)):
                await attempt(machine, lambda _, machine=machine: machine.node.scrub.act(ScrubAction.START))
                await trio.sleep(2.0)
                if machine.services is not None and _has_given_up_a_disk(machine):
                    async with self._operator(machine).stopped():
                        self._world.count("disks back in service after rot")
            self._world.count("rot repaired")

    def _has_rot(self, machine: Machine) -> bool:
        return _has_given_up_a_disk(machine) or any(each.data() is None for each in records_on([machine]))


def _has_given_up_a_disk(machine: Machine) -> bool:
    """A directory without shards is out of service until the next start if its records are damaged too often."""
    return machine.has_failed_directory("damaged records")


def _choices(things: Sequence[object], count: int) -> list[tuple]:
    return list(combinations(things, min(count, FAILURES_MAX))) if count else []


def _loss(claim: str, machines: Sequence[Machine], disks: Sequence[DiskName]) -> Loss:
    hit = dict.fromkeys(machine for machine, _ in disks)
    fatal = [each for each in hit if all((each, name) in disks for name in _mirrored_on(each))]
    return Loss(claim, (*machines, *fatal), tuple(disk for disk in disks if disk[0] not in fatal))


def _mirrored_on(machine: Machine) -> list[str]:
    return [each.path.split("/")[3] for each in machine.ports.mirrors().each if each.is_current]


def _knows_harm(told: ClusterStatus, running: Sequence[Machine]) -> bool:
    """False while it reports a failed disk as working."""
    working = [each.path for node in told.nodes for each in node.disk.directories if not each.offline]
    working += [each.path for machine in running for each in machine.ports.mirrors().each if each.is_current]
    harmed = [machine.path_of(name) for machine in running for name in machine.harmed]
    return not any(f"{path}/".startswith(f"{mount}/") for path in working for mount in harmed)
