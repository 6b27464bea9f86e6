"""`survive` and `disk`: the protection of a node's disks, and their life.

Invariant: the plan is shown before anything moves, and nothing begins without confirmation. Once begun, it continues
without this command. After waiting, exit code 0 means that every copy, shard and mirror is made.
"""

import time
from collections.abc import Iterator
from pathlib import PurePath
from typing import Any

import click
import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import DiskList, LeavingDisk, Protection, StoragePlan, StorageProgress, Tiering
from mys3d.cli.calling import confirm_plan, data_option, plan_options, warning_lines
from mys3d.cli.client import call
from mys3d.cli.cluster.coding_lines import coding_state_lines, comparison_lines
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit
from mys3d.cli.following import Job, Running, follow
from mys3d.cli.output import echo, json_of, rich_console
from mys3d.cli.profiles import path_at_node
from mys3d.cli.suggestions import with_data
from mys3d.config.cluster_settings import DiskTiering, ErasureCoding
from mys3d.config.minio_server import expanded
from mys3d.health.states import DiskState, mount_name
from mys3d.messages import Message
from mys3d.messages.units import counted, size, span
from mys3d.runtime.countdown import Countdown, Remaining

_State = Protection | DiskList | Tiering  # the responses that have the progress

_force_option = click.option("--force", is_flag=True, help="Use a path that does not seem to be a disk of its own.")
_loss_option = click.option(
    "--accept-data-loss",
    is_flag=True,
    help="Give up a failed disk even if some erasure-coded data cannot be read without it.",
)


def _options(command: Any) -> Any:
    no_wait = click.option(
        "--no-wait", is_flag=True, help="Return once the work has started; the node continues by itself."
    )
    return plan_options(no_wait(command))


@click.command()
@_options
@click.option(
    "--erasure-coding/--no-erasure-coding",
    multiple=True,
    help="Store objects above 512 KiB as data and parity shards, or as copies. Default: as it is.",
)
@click.argument("failures", metavar="[N]", type=click.IntRange(0, limits.replicas_max - 1), required=False)
def survive(failures: int | None, erasure_coding: tuple[bool, ...], **chosen: Any) -> None:
    """Show or set how many simultaneous failures lose no data.

    N is 0, 1 or 2. One machine keeps every object on N + 1 of its disks. Each of two machines keeps it on N, and one
    of the failures may then be a whole machine. Three machines keep three copies whatever N is.

    With erasure coding, large objects get the parity that survives N failures, on any number of machines. One of the
    failures may be a whole machine. That leaves more space usable, and is less durable than three copies.

    It shows the plan, asks, and waits until the copies are made and shards have moved. It does not wait for copies to
    become shards, which goes on in the background. Exit code 8: the work is blocked.
    """
    if len(set(erasure_coding)) > 1:
        raise click.UsageError("--erasure-coding and --no-erasure-coding exclude each other: give one of them")
    coding = None if not erasure_coding else ErasureCoding.ON if erasure_coding[0] else ErasureCoding.OFF
    if failures is None and coding is not None:
        failures = call(admin_access(chosen["data"]), calls.ShowProtection()).survive
    if failures is not None:
        _change(calls.Survive(failures, erasure_coding=coding), calls.ShowProtection(), **chosen)
        return
    state = call(admin_access(chosen["data"]), calls.ShowProtection())
    echo(*([json_of(state)] if chosen["as_json"] else map(with_data, state_lines(state))))


@click.group()
def disk() -> None:
    """List, add, replace and remove the disks of a node.

    A change applies to the node of this machine, or of the profile. Changes are remembered, so the command
    that starts the node stays as it is.
    """


@disk.command("list")
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
def list_disks(data: str | None, as_json: bool) -> None:
    """Show the disks of all nodes, each with its state and the next step."""
    answer = call(admin_access(data), calls.ListDisks())
    if as_json:
        echo(json_of(answer))
        return
    from mys3d.cli.cluster.status_table import disks_table

    rich_console().print(disks_table(answer.nodes), crop=False)
    if any(str(each.reason) or str(each.next_step) for node in answer.nodes for each in node.disks):
        echo(*map(with_data, _problems_of_disks(call(admin_access(data), calls.Status()))))
    echo(*map(with_data, _below_the_table(answer)))


def _problems_of_disks(status: calls.ClusterStatus) -> Iterator[str]:
    """Yield them in the words of `status`. A failed mirror on a disk that is being removed has no problem there."""
    from mys3d.admin.monitoring.disk_failures import failure_of
    from mys3d.admin.monitoring.plain_problems import disk_name, plain_problems

    for problem in plain_problems(status):
        if problem.disk is not None:
            text, risk, step = problem.explanation
            yield from (f"{text} {risk}".rstrip(), f"    {step}")
    for node in status.nodes:
        for each in node.disks:
            if each.state == "leaving" and not each.reason.is_empty:
                what = Message(failure_of(each.reason).value)
                yield str(Message("plain_problems.metadata-out", disk=disk_name(node.name, [each]), what=what))


def _below_the_table(answer: DiskList) -> Iterator[str]:
    from mys3d.cli.cluster.status_table import waiting_lines

    for node in answer.nodes:
        if not node.reachable:
            yield f"{node.name} does not answer, so its disks are not known"
    yield from dict.fromkeys(line for each in (answer.progress, answer.removal) if each for line in waiting_lines(each))
    yield f"the cluster survives {answer.survives}"


@disk.command()
@_options
@_force_option
@click.argument("paths", nargs=-1, required=True, metavar="PATH...")
def add(paths: tuple[str, ...], force: bool, **chosen: Any) -> None:
    """Give this machine's node further disks, and rebalance.

    PATH is where a disk is mounted: /mnt/disk5, or /mnt/disk{5...8}. Its blobs go into PATH/blobs, as with `server`.
    """
    try:
        named = tuple(_absolute(path, chosen["data"]) for pattern in paths for path in expanded(pattern))
    except ValueError as error:
        raise click.UsageError(str(error)) from error
    _change(calls.AddDisks(named, force), calls.ListDisks(), **chosen)


@disk.command()
@_options
@_force_option
@_loss_option
@click.argument("path")
@click.argument("new", metavar="[NEW]", required=False)
def replace(path: str, new: str | None, force: bool, accept_data_loss: bool, **chosen: Any) -> None:
    """Replace a disk with another one.

    Without NEW, the disk at PATH has failed, and another one is mounted there now. With NEW, the disk that is mounted
    there takes over; if the one at PATH still works, it is emptied first.
    """
    new_path = "" if new is None else _absolute(new, chosen["data"])
    request = calls.ReplaceDisk(_absolute(path, chosen["data"]), new_path, force, accept_data_loss=accept_data_loss)
    _change(request, calls.ListDisks(), **chosen)


@disk.command()
@_options
@_loss_option
@click.argument("path")
def remove(path: str, accept_data_loss: bool, **chosen: Any) -> None:
    """Move everything off a disk, and stop using it.

    A disk that has failed is forgotten at once.
    """
    _change(
        calls.RemoveDisk(_absolute(path, chosen["data"]), accept_data_loss=accept_data_loss),
        calls.ListDisks(),
        **chosen,
    )


@disk.command()
@_options
@click.argument("state", metavar="[on|off]", type=click.Choice(["on", "off"]), required=False)
def tiering(state: str | None, **chosen: Any) -> None:
    """Show or set how SSDs and hard disks share the data.

    With `on`, each node that has both keeps its metadata and objects of up to 512 KiB on the SSDs, and larger objects
    on the hard disks, as far as `mys3d survive` allows. With `off`, all objects are spread over all disks.

    It shows the plan, asks, and waits until the data has moved. It does not wait for the next maintenance
    window. Exit code 8: the work is blocked.
    """
    if state is not None:
        _change(calls.SetTiering(DiskTiering(state)), calls.ShowTiering(), **chosen)
        return
    answer = call(admin_access(chosen["data"]), calls.ShowTiering())
    echo(*([json_of(answer)] if chosen["as_json"] else map(with_data, tiering_lines(answer))))


def tiering_lines(answer: Tiering) -> Iterator[str]:
    yield f"disk tiering is {answer.state}"
    yield from (f"  in progress   {work}" for work in answer.progress.waits_for)
    yield from (f"  blocked by    {blocker}" for blocker in answer.progress.obstacles)
    yield from (f"  note: {note}" for note in answer.notes)


def _absolute(path: str, data: str | None) -> str:
    """Links stay as they are: they may outlive the disk that they lead to."""
    if not path:
        raise click.UsageError("expected the path of a disk, found an empty argument")
    return path_at_node(admin_access(data), path)


def _change(
    request: calls.Survive | calls.AddDisks | calls.ReplaceDisk | calls.RemoveDisk | calls.SetTiering,
    poll: calls.Request[_State],
    *,
    data: str | None,
    yes: bool,
    dry_run: bool,
    as_json: bool,
    no_wait: bool,
) -> None:
    """`poll`: the call whose response has the progress."""
    plan = call(admin_access(data), request)
    if not as_json:
        echo(*map(with_data, plan_lines(plan)), err=True)
    if not dry_run:
        confirm_plan(yes)
        plan = call(admin_access(data), msgspec.structs.replace(request, dry_run=False))
    state = None if dry_run or no_wait else _follow(data, poll)
    if as_json:
        echo(json_of(plan if state is None else msgspec.structs.asdict(plan) | {"progress": state.progress}))
    elif state is not None:
        echo(*map(with_data, _result_lines(state)))
        if plan.leaving is not None and isinstance(state, DiskList):
            echo(*_release_lines(plan.leaving, state))
    elif not dry_run:
        echo(with_data("begun: `mys3d survive` shows the progress"))
    if state is not None and state.progress.obstacles:
        click.get_current_context().exit(Exit.DEGRADED)


def _follow(data: str | None, poll: calls.Request[_State]) -> _State:
    """The response once the work is done or stays blocked.

    The mirror from which this command reads the node's address and key may be on the disk that is being removed. So
    the directory is looked up for each poll, and failures to read it are retried too.
    """
    job = Job(
        name="the change",
        hint="to see its progress: mys3d survive",
        poll_seconds=limits.disks_poll_seconds,
        shown_seconds=limits.disks_shown_seconds,
        silence_seconds=limits.disks_silence_seconds,
        blocked_polls=limits.disks_obstacle_polls + 1,
        announces=True,
        transient=(Exit.UNREACHABLE, Exit.TIMEOUT, Exit.NOT_FOUND, Exit.DENIED, Exit.FAILED),
    )
    countdown = Countdown(time.monotonic)

    def progress_of(state: _State) -> Running | None:
        progress = state.progress
        is_working = len(progress.waits_for) > len(_postponed(progress))
        if not is_working and not progress.obstacles:
            return None
        countdown.note(progress.left_bytes, is_counting=not progress.left_bytes)
        remaining = countdown.remaining()
        share = remaining.percent / 100 if progress.left_bytes else None
        return Running(progress_line(progress, remaining), share, is_blocked=not is_working)

    return follow(job, lambda: call(admin_access(data), poll), progress_of).state


def _postponed(progress: StorageProgress) -> list[Message]:
    """Work that may not begin for hours, and is not waited for."""
    return [work for work in progress.waits_for if work.is_a("tiering.awaits-window")]


def progress_line(progress: StorageProgress, remaining: Remaining) -> str:
    """`remaining`: of all its bytes, as far as this command has followed them."""
    work = "; ".join(map(str, progress.waits_for))
    if not work:
        return "; ".join(map(str, progress.obstacles))
    if not 0 < remaining.left_bytes < remaining.total_bytes:
        return work
    time_left = "" if remaining.seconds is None else f", about {span(remaining.seconds)} left"
    return f"{remaining.percent} %{time_left}: {work}"


def plan_lines(plan: StoragePlan) -> Iterator[str]:
    before, after = size(plan.usable_before_bytes), size(plan.usable_after_bytes)
    yield f"plan: {plan.action}"
    yield f"  usable space   {before} now, about {after} afterwards; {size(plan.stored_bytes)} are stored"
    yield f"  to be copied   {_copying(plan)}"
    if plan.coding:
        yield f"  now survives   {plan.coding.before.survives}"
    yield f"  then survives  {plan.survives}"
    if plan.coding:
        yield from comparison_lines(plan.coding, plan.stored_bytes)
    yield from warning_lines(plan.lowers, plan.notes)


def _copying(plan: StoragePlan) -> str:
    if not plan.copied_bytes:
        return "no objects"
    if plan.seconds_most < 60:
        return f"about {size(plan.copied_bytes)}, probably within a minute"
    times = f"from {span(plan.seconds_least)} on idle SSDs to {span(plan.seconds_most)} on busy hard disks"
    return f"about {size(plan.copied_bytes)}, {times}"


def state_lines(state: Protection) -> Iterator[str]:
    setup = f"{counted(state.machines_count, 'machine')} with {counted(state.disks_count, 'disk')} in service"
    yield f"survive {state.survive} is set, for {setup}"
    yield f"  survives now  {state.survives}"
    yield f"  usable space  {size(state.usable_bytes)}, of which {size(state.free_bytes)} are free"
    yield from coding_state_lines(state)
    yield from (f"  in progress   {work}" for work in state.progress.waits_for)
    yield from (f"  blocked by    {blocker}" for blocker in state.progress.obstacles)
    yield from (f"  note: {note}" for note in state.notes)


def _result_lines(state: _State) -> Iterator[str]:
    blockers = state.progress.obstacles
    yield from (f"not finished: {blocker}" for blocker in blockers)
    yield from (f"not finished: {work}" for work in _postponed(state.progress))
    if blockers or _postponed(state.progress):
        yield f"until then the cluster survives {state.survives}"
    elif state.survives.is_a("plans.survives-nothing", "plans.survives-nodes-only"):
        yield "done: the change is complete"
        yield f"warning: the cluster survives {state.survives}"
    else:
        yield f"done: the cluster survives {state.survives}"
    coding = state.coding if isinstance(state, Protection) and state.code else None
    if coding and (coding.bytes_to_convert or coding.is_counting) and not blockers:
        yield "large objects are converted to shards in the background: `mys3d survive` shows the progress"


def _release_lines(leaving: LeavingDisk, state: DiskList) -> Iterator[str]:
    """Say whether the old disk may be unmounted. The list decides, because a removal can be blocked or cancelled."""
    disks = [each for node in state.nodes if node.name == leaving.node for each in node.disks]
    point = leaving.mount_point
    if not disks:
        return
    if any(each.path == leaving.path for each in disks):
        yield f"{leaving.node} still uses {leaving.path}: keep its disk mounted"
    elif point == "/" or point not in (leaving.path, mount_name("", leaving.path)):  # as /home, which has much more
        yield f"{leaving.node} no longer uses {leaving.path}"
    elif leaving.has_backups:
        yield f"{leaving.node} no longer uses {leaving.path}, but keep {point} mounted: a backup schedule uses it"
    elif any(_may_need(each, leaving) for each in disks):
        yield f"{leaving.node} no longer uses {leaving.path}, but keep {point} mounted: the node may have more on it"
    else:
        yield f"{leaving.node} no longer uses {point}, which may now be unmounted"


def _may_need(other: DiskState, leaving: LeavingDisk) -> bool:
    """The list does not say on which disk a separate registry lies."""
    is_inside = PurePath(other.path).is_relative_to(leaving.mount_point)
    return is_inside or other.mount_point == leaving.mount_point or other.has_separate_registry
