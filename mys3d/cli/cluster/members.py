"""Commands that take a node out of the cluster's work, for a while or for good.

Invariant: the plan is shown before anything moves, and nothing begins without confirmation. Once begun, it continues
without this command.
"""

import itertools
import shlex
from typing import Any, Final

import click

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import Act, Departure
from mys3d.cli.calling import (
    confirm_plan,
    data_option,
    plan_options,
    warning_lines,
)
from mys3d.cli.client import call
from mys3d.cli.configuration import admin_access
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.following import Job, Running, follow
from mys3d.cli.output import echo, echo_result, json_of, json_option
from mys3d.cli.profiles import AdminAccess
from mys3d.cli.suggestions import node_option, with_data, with_option
from mys3d.messages.units import size, span

_WORDS: Final = {
    Act.DRAIN: "everything is moved off {name}; it stays a member without a vote, and may then be stopped or removed",
    Act.LEAVE: "everything is moved off {name}; then it is no member any more, and ends",
    Act.REPLACE: "the copies of {name} are made again on other nodes; {name} is removed for good",
    Act.PAUSE: "{name} will be away: it is not taken for dead, no copies are moved, and another node leads",
    Act.STAY: "{name} takes part again as before",
}


_NEXT: Final = {
    Act.DRAIN: "begun: {name} may be stopped when `mys3d status` calls it drained",
    Act.LEAVE: "begun: {name} ends by itself when it is no member any more",
    Act.REPLACE: "begun: it is done when `mys3d status` does not show {name} any more. Its disk holds the secrets of "
    "access keys: if others can get at it, mys3d key rotate --all",
    Act.PAUSE: "{name} may be stopped when `mys3d safe-to-stop {name}` says so; when it is back: "
    "mys3d maintenance off {name}",
    Act.STAY: "{name} takes part again",
}
_DONE: Final = {
    Act.DRAIN: "{name} is drained, and may be stopped; to end its membership, stop it and run on any other member: "
    "mys3d remove {name}",
    Act.REPLACE: "{name} is replaced. Its disk holds the secrets of access keys: if others can get at it, "
    "mys3d key rotate --all",
    Act.STAY: "{name} takes part again, and has its copies",
}
_wait_option: Final = click.option(
    "--wait", is_flag=True, help="Show the progress until it is done. Exit code 8: the work is blocked."
)


@click.command()
@plan_options
@_wait_option
@click.option("--undo", is_flag=True, help="Let it hold copies and vote again.")
@click.argument("node", metavar="NODE")
def drain(node: str, undo: bool, **chosen: Any) -> None:
    """Move all data off a running node, to decommission it.

    NODE is its name or id. It goes on serving requests. When mys3d status calls it drained, it may be stopped
    and removed.
    """
    _depart(Act.STAY if undo else Act.DRAIN, node, **chosen)


@click.command()
@plan_options
def leave(**chosen: Any) -> None:
    """Move everything off this node, and leave the cluster."""
    _depart(Act.LEAVE, None, **chosen)


@click.command()
@plan_options
@_wait_option
@click.argument("dead", metavar="DEAD")
def replace(dead: str, **chosen: Any) -> None:
    """Rebuild the copies of a dead node on the others.

    DEAD is its name or id; it is removed permanently. If fewer than three would remain, a new machine has to take its
    place: `mys3d join - --replace DEAD`.
    """
    _depart(Act.REPLACE, dead, **chosen)


@click.command()
@plan_options
@click.argument("switch", type=click.Choice(["on", "off"]))
@click.argument("node", metavar="NODE")
def maintenance(switch: str, node: str, **chosen: Any) -> None:
    """Start or end the maintenance of a node.

    While it is on, the node keeps its vote and its copies, however long it is away.
    """
    _depart(Act.PAUSE if switch == "on" else Act.STAY, node, **chosen)


@click.command()
@data_option
@json_option
@click.option(
    "--force",
    count=True,
    help="Give it twice to remove a node that answers, or one of the last three, even if data is lost with it.",
)
@click.argument("node", metavar="NODE")
def remove(data: str | None, as_json: bool, force: int, node: str) -> None:
    """Remove a node that will not come back.

    NODE is its name or id. It loses its vote, its partitions and its certificate, and the cluster gets other keys.
    """
    removed = call(admin_access(data), calls.Remove(node, force))
    done = f"{removed.name} ({removed.node}) leaves; it is gone when `mys3d status` no longer shows it"
    echo_result(removed, as_json, with_data(done))
    echo(
        f"keys of the cluster: {removed.keys}. {removed.name} could read the secrets of all "
        f"access keys: if others can get at its disk, change them: {with_data('mys3d key rotate --all')}",
        err=True,
    )


@click.command("safe-to-stop")
@data_option
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
@click.argument("node", metavar="[NODE]", required=False)
@click.pass_context
def safe_to_stop(context: click.Context, data: str | None, as_json: bool, node: str | None) -> None:
    """Ask whether a node may be stopped now. Exit code 7: no.

    Yes means that reads and writes go on while it is away. Without NODE it is about the node of this machine.
    """
    verdict = call(admin_access(data), calls.MayStop(node))
    if as_json:
        echo(json_of(verdict))
    else:
        echo(f"{verdict.name}: {'yes, it may be stopped' if verdict.is_safe else 'no'}")
        for reason in verdict.reasons:
            echo(f"  {reason}")
    context.exit(Exit.OK if verdict.is_safe else Exit.REFUSED)


def _depart(
    act: Act, node: str | None, *, data: str | None, yes: bool, dry_run: bool, as_json: bool, wait: bool = False
) -> None:
    access = admin_access(data)
    plan = call(access, calls.Depart(act, node))
    if not as_json:
        echo(*_plan_lines(plan), err=True)
    if not dry_run:
        confirm_plan(yes)
        # The plan named one node: should names have changed since, it is still the one that was meant.
        plan = call(access, calls.Depart(act, plan.node, dry_run=False))
    waits = wait and plan.is_begun
    if waits:
        _follow(access, act, plan.node)
    if as_json:
        echo(json_of(plan))
    elif plan.is_begun:
        echo(with_data((_DONE if waits else _NEXT)[plan.act].format(name=shlex.quote(plan.name))))


def _follow(access: AdminAccess, act: Act, node: str) -> None:
    """Return once the change is done. Ends the command when it was taken back, or stays blocked."""
    job = Job(
        name="the change",
        hint="look at: mys3d status",
        poll_seconds=limits.departure_poll_seconds,
        shown_seconds=limits.progress_shown_seconds,
        silence_seconds=limits.departure_silence_seconds,
        blocked_polls=limits.departure_blocked_polls,
        announces=True,
    )
    polls = itertools.count()

    def progress_of(status: calls.ClusterStatus) -> Running | None:
        # A node that has just returned looks finished, until the leader begins the layout that gives it copies.
        is_too_early = act is Act.STAY and next(polls) == 0
        return None if not is_too_early and _is_done(status, act, node) else _progress(status, act, node)

    status, is_blocked = follow(job, lambda: call(access, calls.Status()), progress_of)
    if is_blocked:
        raise Failure(f"the change is not finished: {_why_blocked(status, act, node)}", job.hint, Exit.DEGRADED)


def _progress(status: calls.ClusterStatus, act: Act, node: str) -> Running:
    is_blocked, coding = bool(_why_blocked(status, act, node)), status.coding
    kinds = ("node-copies",) if status.layout.progress else ("shard-rebuild", "shard-rebalance")
    for each in status.transfers:
        if each.kind in kinds and each.percent is not None:
            return Running(str(each.sentence), each.percent / 100, is_blocked)
    if moving := status.layout.progress:
        return Running(f"moving copies: about {moving.percent} %", moving.percent / 100, is_blocked)
    if coding and coding.moving_partitions:
        share = 1 - coding.moving_partitions / limits.partitions_count
        return Running(f"moving shards: about {size(coding.bytes_to_move)} left", share, is_blocked)
    return Running("waiting for the nodes", is_blocked=is_blocked)


def _state_of(status: calls.ClusterStatus, node: str) -> str | None:
    """None: it is not a member."""
    return next((each.state for each in status.nodes if each.id == node), None)


def _is_done(status: calls.ClusterStatus, act: Act, node: str) -> bool:
    state = _state_of(status, node)
    if act is Act.STAY:
        homes = [each for each in status.nodes if each.state == "active" and not each.is_witness]
        has_homes = status.copies.target >= min(len(homes), limits.replicas_max)
        is_moving = status.layout.in_transition or (status.coding and status.coding.moving_partitions)
        return state == "active" and has_homes and not is_moving
    return state is None or (act is Act.DRAIN and state == "drained")


def _why_blocked(status: calls.ClusterStatus, act: Act, node: str) -> str:
    """What keeps the change from ending by itself. Empty: nothing."""
    if (act is Act.STAY) != (_state_of(status, node) == "active"):
        return "someone has taken it back"
    if not status.writable:
        return "the cluster accepts no writes"
    if act is Act.STAY and not all(each.reachable for each in status.nodes if each.id == node):
        return "the node does not answer"
    coding, moving = status.coding, status.layout.progress
    awaited = dict.fromkeys((*(moving.waits_for if moving else ()), *(coding.waits_for if coding else ())))
    if not awaited and act is not Act.STAY and coding and coding.obstacles:
        return "; ".join(map(str, coding.obstacles))  # nothing moves, and shards may be the reason
    subjects = {each.subject for each in status.problems if each.severity != "warning"}
    troubled = [name for name in awaited if name in subjects]
    return f"it waits for {', '.join(troubled)}, where there is a problem" if troubled else ""


def _plan_lines(plan: Departure) -> list[str]:
    lines = [f"plan: {_WORDS[plan.act].format(name=plan.name)}"]
    if plan.act is not Act.STAY:
        which = ", of those that are not erasure-coded" if plan.has_shards else ""
        lines += [
            f"  to be copied       {_copying(plan)}",
            f"  copies of objects  {plan.copies_now} meanwhile, {plan.copies_after} afterwards{which}",
            f"  may fail meanwhile {_nodes(plan.may_fail)}",
        ]
    if plan.stops_requests is True:
        lines.append("  the other nodes are too few: requests will fail while it is stopped")
    option = node_option()
    if option and plan.act is Act.LEAVE:  # the option names the node that leaves, but the advice is for those that stay
        option = "--data DIR"
    return [*lines, *(with_option(line, option) for line in warning_lines(plan.lowers, plan.notes))]


def _copying(plan: Departure) -> str:
    if not plan.moved_bytes:
        return "no objects"
    return f"about {size(plan.moved_bytes)}" + (f", {span(plan.seconds)} or more" if plan.seconds else "")


def _nodes(count: int) -> str:
    return "no further node" if count == 0 else f"{count} further node{'s' if count > 1 else ''}"
