"""Commands that take a node out of the cluster's work, for a while or for good.        Floor: top. Called by: root.

Law: the plan is shown before anything moves, and nothing begins without confirmation. Once begun, it continues without
this command.
"""

import json
import shlex
import time
from pathlib import Path
from typing import Any, Final

import click

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import Act
from mys3d.cli.calling import (
    CONTINUES,
    call_node,
    call_through_restarts,
    confirm_plan,
    data_option,
    plan_options,
    warning_lines,
)
from mys3d.cli.configuration import data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import echo, echo_result, json_option, progress_display
from mys3d.cli.suggestions import with_data
from mys3d.messages.units import size, span

_WORDS: Final = {
    "drain": "everything is moved off {name}; it stays a member without a vote, and may then be stopped or removed",
    "leave": "everything is moved off {name}; then it is no member any more, and ends",
    "replace": "the copies of {name} are made again on other nodes; {name} is removed for good",
    "pause": "{name} will be away: it is not taken for dead, no copies are moved, and another node leads",
    "stay": "{name} takes part again as before",
}


_NEXT: Final = {
    "drain": "begun: {name} may be stopped when `mys3d status` calls it drained",
    "leave": "begun: {name} ends by itself when it is no member any more",
    "replace": "begun: it is done when `mys3d status` does not show {name} any more. Its disk holds the secrets of "
    "access keys: if others can get at it, mys3d key rotate --all",
    "pause": "{name} may be stopped when `mys3d safe-to-stop {name}` says so; when it is back: "
    "mys3d maintenance off {name}",
    "stay": "{name} takes part again",
}
_DONE: Final = {
    "drain": "{name} is drained, and may be stopped; to end its membership: mys3d remove {name}",
    "replace": "{name} is replaced. Its disk holds the secrets of access keys: if others can get at it, "
    "mys3d key rotate --all",
    "stay": "{name} takes part again, and has its copies",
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
@click.option("--force", count=True, help="Give it twice to remove a node that answers, or one of the last three.")
@click.argument("node", metavar="NODE")
def remove(data: str | None, as_json: bool, force: int, node: str) -> None:
    """Remove a node that will not come back.

    NODE is its name or id. It loses its vote, its partitions and its certificate, and the cluster gets other keys.
    """
    found = call_node(data_directory(data), calls.Remove(node, force))
    done = f"{found['name']} ({found['node']}) leaves; it is gone when `mys3d status` no longer shows it"
    echo_result(found, as_json, with_data(done))
    echo(
        f"keys of the cluster: {found.get('keys', 'not rotated')}. {found['name']} could read the secrets of all "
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
    found = call_node(data_directory(data), calls.MayStop(node))
    if as_json:
        echo(json.dumps(found))
    else:
        echo(f"{found['name']}: {'yes, it may be stopped' if found['is_safe'] else 'no'}")
        for reason in found["reasons"]:
            echo(f"  {reason}")
    context.exit(Exit.OK if found["is_safe"] else Exit.REFUSED)


def _depart(
    act: Act, node: str | None, *, data: str | None, yes: bool, dry_run: bool, as_json: bool, wait: bool = False
) -> None:
    directory = data_directory(data)
    plan = call_node(directory, calls.Depart(act, node))
    if not as_json:
        echo(*_plan_lines(plan), err=True)
    if not dry_run:
        confirm_plan(yes)
        # The plan named one node: should names have changed since, it is still the one that was meant.
        plan = call_node(directory, calls.Depart(act, plan["node"], dry_run=False))
    waits = wait and plan["is_begun"]
    if waits:
        _follow(directory, act, plan["node"])
    if as_json:
        echo(json.dumps(plan))
    elif plan["is_begun"]:
        echo(with_data((_DONE if waits else _NEXT)[plan["act"]].format(name=shlex.quote(plan["name"]))))


def _follow(directory: Path, act: Act, node: str) -> None:
    """Return once the change is done. Ends the command when it was taken back, or stays blocked."""
    echo(CONTINUES, err=True)
    blocked_count = 0
    with progress_display(limits.progress_shown_seconds) as show:
        while True:
            time.sleep(limits.departure_poll_seconds)
            status = call_through_restarts(
                directory, calls.Status(), limits.departure_silence_seconds, limits.departure_poll_seconds
            )
            if _is_done(status, act, node):
                return
            obstacle = _obstacle(status, act, node)
            blocked_count = blocked_count + 1 if obstacle else 0
            if blocked_count >= limits.departure_blocked_polls:
                raise Failure(f"the change is not finished: {obstacle}", "look at: mys3d status", Exit.DEGRADED)
            if moving := status["layout"].get("progress"):
                show(f"moving copies: about {moving['percent']} %", moving["percent"] / 100)
            elif moving_count := _coding(status).get("moving_partitions"):
                left = f"about {size(_coding(status)['bytes_to_move'])} left"
                show(f"moving shards: {left}", 1 - moving_count / limits.partitions_count)
            else:
                show("waiting for the nodes")


def _coding(status: dict[str, Any]) -> dict[str, Any]:
    """Empty without erasure coding."""
    return status.get("coding") or {}


def _state_of(status: dict[str, Any], node: str) -> str | None:
    """None: it is not a member."""
    return next((str(each["state"]) for each in status["nodes"] if each["id"] == node), None)


def _is_done(status: dict[str, Any], act: Act, node: str) -> bool:
    state = _state_of(status, node)
    if act is Act.STAY:
        homes = [each for each in status["nodes"] if each["state"] == "active" and not each.get("is_witness")]
        has_homes = status["copies"]["target"] >= min(len(homes), limits.replicas_max)
        is_moving = status["layout"]["in_transition"] or _coding(status).get("moving_partitions")
        return state == "active" and has_homes and not is_moving
    return state is None or (act is Act.DRAIN and state == "drained")


def _obstacle(status: dict[str, Any], act: Act, node: str) -> str:
    """What keeps the change from ending by itself. Empty: nothing."""
    state = _state_of(status, node)
    if (act is Act.STAY) != (state == "active"):
        return "someone has taken it back"
    if not status["writable"]:
        return "the cluster accepts no writes"
    if act is Act.STAY and not all(each["reachable"] for each in status["nodes"] if each["id"] == node):
        return "the node does not answer"
    coding = _coding(status)
    awaited = dict.fromkeys(
        (*(status["layout"].get("progress") or {}).get("waits_for", ()), *coding.get("waits_for", ()))
    )
    if not awaited and act is not Act.STAY and coding.get("obstacles"):  # nothing moves, and shards may be the reason
        return "; ".join(coding["obstacles"])
    subjects = {each["subject"] for each in status.get("problems", ()) if each["severity"] != "warning"}
    troubled = [name for name in awaited if name in subjects]
    return f"it waits for {', '.join(troubled)}, where there is a problem" if troubled else ""


def _plan_lines(plan: dict[str, Any]) -> list[str]:
    lines = [f"plan: {_WORDS[plan['act']].format(name=plan['name'])}"]
    if plan["act"] != "stay":
        which = ", of those that are not erasure-coded" if plan.get("has_shards") else ""
        lines += [
            f"  to be copied       about {size(plan['moved_bytes'])}, {span(plan['seconds'])} or more",
            f"  copies of objects  {plan['copies_now']} meanwhile, {plan['copies_after']} afterwards{which}",
            f"  may fail meanwhile {_nodes(plan['may_fail'])}",
        ]
    if plan.get("stops_requests"):  # releases up to 0.2 do not say
        lines.append("  the other nodes are too few: requests will fail while it is stopped")
    return [*lines, *map(with_data, warning_lines(plan.get("lowers", ()), plan.get("notes", ())))]


def _nodes(count: int) -> str:
    return "no further node" if count == 0 else f"{count} further node{'s' if count > 1 else ''}"
