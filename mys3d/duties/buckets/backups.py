"""Starts the backups and verifications that are due.

Invariant: a run holds a lease in the registry, and ends before that can pass to another node. Leases are timed by how
long a node has seen them unchanged, so the clocks of nodes need not agree. A node has one run at a time, and needs not
lead.
Source: docs/decisions/0061.
"""

from collections.abc import Sequence
from typing import Final

import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth.schedules import secret_of
from mys3d.auth.vault import Vault
from mys3d.duties.clock import schedule_time
from mys3d.duties.duty import NEVER, Duty, own_name
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.alerts import plain
from mys3d.model.members import Intent, Member
from mys3d.model.schedules import Attempt, Report, Result, Run, Runs, Schedule, Task, due_task, next_local_time
from mys3d.ports import Ports
from mys3d.ports.backups import Lease
from mys3d.registry import queries, schedules
from mys3d.registry.commands import FinishRun, PauseSchedule, PutSchedule, RenewRun, RequestRun, StartRun

log = structlog.get_logger("mys3d.duties")


def candidates(schedule: Schedule, runs: Runs, members: Sequence[Member]) -> list[str]:
    """The ids of the members that may run a schedule, in the order of their turns.

    The node that ran last comes first, or last if it failed: the fault may be its own.
    """
    if schedule.node:
        return [member.id for member in members if member.id == schedule.node]
    storage = [member for member in members if member.is_storage()]
    ids: list[str] = [member.id for member in [each for each in storage if each.intent is Intent.STAY] or storage]
    first = ids.index(runs.last_node) + bool(runs.failures_count) if runs.last_node in ids else 0
    return ids[first:] + ids[:first]


class ScheduledBackups:
    """The part of one node."""

    def __init__(self, ports: Ports, vault: Vault) -> None:
        self._ports: Final = ports
        self._vault: Final = vault
        self._seen: dict[str, tuple[object, float]] = {}  # by schedule: a due run or a lease, and since when
        self._unrecorded: FinishRun | None = None  # the result of this node's last run, until it is committed
        self._has_schedules = True  # as of the last step
        changes = (PutSchedule, PauseSchedule, RequestRun)
        self.duty: Final = Duty(ports, "backups", self.look, self._rest_seconds, changes=changes)
        ports.registry.on_replaced(self.duty.wake)

    def _rest_seconds(self) -> float:
        return limits.schedule_tick_seconds if self._has_schedules else NEVER

    async def look(self) -> None:
        """Raises Unavailable, OutcomeUnknown."""
        await self._record()
        ports, view = self._ports, self._ports.registry.view()
        states = [(each, schedules.runs(view, each.name)) for each in schedules.schedules(view)]
        self._has_schedules = bool(states)
        self._seen = {each.name: self._seen[each.name] for each, _ in states if each.name in self._seen}
        if not ports.backups.is_ready():
            return
        for schedule, runs in sorted(states, key=lambda state: state[1].run_id):  # the one that ran longest ago first
            if runs.running is not None:
                await self._release_if_dead(schedule, runs.run_id, runs.running)
            elif (task := due_task(schedule, runs, self._now())) and self._has_turn(schedule, runs, task):
                await self._run(schedule, runs, task)
                return

    def _now(self) -> int:
        return schedule_time(self._ports)

    def _unchanged_seconds(self, name: str, state: object) -> float:
        """For how long this node has seen a schedule in this state."""
        if name not in self._seen or self._seen[name][0] != state:
            self._seen[name] = (state, trio.current_time())
        return trio.current_time() - self._seen[name][1]

    def _has_turn(self, schedule: Schedule, runs: Runs, task: Task) -> bool:
        ports = self._ports
        members = queries.members(ports.registry.view())
        up = {each.id for each in members if each.id == ports.node or ports.peers.reachable(each.id)}
        order = [node for node in candidates(schedule, runs, members) if node in up]
        waited = self._unchanged_seconds(schedule.name, (task, schedule.revision, runs.run_id))
        return ports.node in order and waited >= order.index(ports.node) * limits.schedule_turn_seconds

    async def _release_if_dead(self, schedule: Schedule, run_id: int, run: Run) -> None:
        """A run of this node is dead at once: no step is taken while one is in progress."""
        waited = self._unchanged_seconds(schedule.name, (run_id, run.renewed_at))
        if run.node == self._ports.node or waited >= limits.schedule_lease_seconds:
            report = Report(Result.INTERRUPTED, str(Message("backups.runner-gone", node=run.node_name)))
            attempt = Attempt(run.node_name, run.started_at, self._now(), report)
            next_at = next_local_time(schedule, attempt.ended_at)
            await self._propose(FinishRun(schedule.name, run_id, attempt, run.renewed_at, next_at))

    async def _run(self, schedule: Schedule, runs: Runs, task: Task) -> None:
        ports, now = self._ports, self._now()
        lease = Lease(trio.current_time() + limits.schedule_unrenewed_seconds)
        run = Run(task, ports.node, own_name(ports), schedule.revision, now, now)
        run_id = await self._propose(StartRun(schedule.name, runs.run_id, run))
        if run_id is None:
            return
        log.info("backup.started", schedule=schedule.name, task=task.value)
        report = await self._supervise(schedule, run_id, task, lease)
        report = replace(report, detail=plain(report.detail, limits.schedule_text_bytes_max))
        say = log.info if report.result is Result.SUCCEEDED else log.warning
        say("backup.ended", schedule=schedule.name, task=task.value, result=report.result.value, why=report.detail)
        attempt = Attempt(run.node_name, now, self._now(), report)
        self._unrecorded = FinishRun(
            schedule.name, run_id, attempt, next_at=next_local_time(schedule, attempt.ended_at)
        )
        await self._record()

    async def _supervise(self, schedule: Schedule, run_id: int, task: Task, lease: Lease) -> Report:
        """Run the task for as long as its lease can be kept."""
        try:
            secret = secret_of(self._vault, schedule)
        except Unavailable as error:
            return Report(Result.FAILED, str(error))
        reports: list[Report] = []
        success = schedules.runs(self._ports.registry.view(), schedule.name).last_success
        newest = "" if success is None else success.report.backup

        async def work() -> None:
            try:
                reports.append(await self._ports.backups.run(task, schedule, secret, lease, newest))
            except Unavailable as error:
                reports.append(Report(Result.FAILED, str(error)))
            nursery.cancel_scope.cancel()

        name = own_name(self._ports)
        async with trio.open_nursery() as nursery:  # an error in here would be wrapped in a group, and end the node
            nursery.start_soon(work)
            why = await self._keep_lease(schedule, run_id, lease, name)
            reports.append(Report(Result.INTERRUPTED, str(why)))
            nursery.cancel_scope.cancel()
        return reports[0]

    async def _keep_lease(self, schedule: Schedule, run_id: int, lease: Lease, node_name: str) -> Message:
        """Renew the lease until the run has to end, and return why it has to."""
        ports, renewed = self._ports, trio.current_time()
        with trio.move_on_at(lease.valid_until) as scope:
            while True:
                await trio.sleep(limits.schedule_tick_seconds)
                try:
                    present, now = schedules.schedule(ports.registry.view(), schedule.name), trio.current_time()
                    if present is None or present.revision != schedule.revision:
                        return Message("backups.schedule-changed")
                    if now - renewed < limits.schedule_renewal_seconds:
                        continue
                    progress = plain(lease.progress, limits.schedule_text_bytes_max)
                    if await self._propose(RenewRun(schedule.name, run_id, self._now(), progress)) is None:
                        break
                except (Rejected, Unavailable, OutcomeUnknown) as error:
                    log.debug("backup.not_renewed", schedule=schedule.name, why=str(error))
                    continue
                renewed = now
                scope.deadline = lease.valid_until = now + limits.schedule_unrenewed_seconds
        return Message("backups.lease-lost", node=node_name)

    async def _record(self) -> None:
        if self._unrecorded is not None:
            await self._propose(self._unrecorded)
            self._unrecorded = None

    async def _propose(self, command: StartRun | RenewRun | FinishRun) -> int | None:
        """The log index. None: another node was faster, or the schedule was changed."""
        try:
            return (await self._ports.registry.propose(command)).index
        except Rejected as refusal:
            if refusal.reason is not Reason.PRECONDITION_FAILED:
                raise
            return None
