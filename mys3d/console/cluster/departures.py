"""Maintenance, draining, replacement and removal of a node.

Each has a page with its plan. A node is removed only after its name was typed.
"""

from http import HTTPStatus

from quart import Response

from mys3d.admin.calls import Act, Depart, NodeState, Remove, Status, call_of
from mys3d.admin.topology.members import INSIST
from mys3d.auth.admission import member_called, name_or_id
from mys3d.console.cluster.advice import refusal_at
from mys3d.console.cluster.nodes import join_command
from mys3d.console.frame.drawing import size
from mys3d.console.frame.durations import estimate
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import NO_MAJORITY, Rejected, Unavailable, message_of
from mys3d.registry import queries


@page("/plan")
async def show_plan(visit: Visit) -> Response:
    """What would move, and what may fail meanwhile."""
    act = Act(visit.given["act"])
    node = await _node(visit)
    locks = {"is_locked_out": await visit.visitor.is_locked_out(Depart), "join_command": join_command}
    try:
        plan = await visit.visitor.ask(Depart(act=act, node=node.id))
    except Unavailable as error:
        if not message_of(error).find(*NO_MAJORITY):
            raise
        return visit.show("recover.html", HTTPStatus.SERVICE_UNAVAILABLE)
    except Rejected as error:
        if _needs_successor(error):
            return visit.show("successor.html", HTTPStatus.OK, node=node, removal=Remove(node.id, INSIST), **locks)
        refusal = visit.say(message_of(error))
        return visit.show("plan.html", HTTPStatus.CONFLICT, node=node, act=act.value, refusal=refusal)
    notes = [visit.say(note) for note in plan.notes if not note.is_a("plans.then-survives")]  # `lowers` says it
    time, members = estimate(visit, plan.seconds), queries.members(visit.visitor.ports.registry.view())
    begin = Depart(act=act, node=name_or_id(members, member_called(members, node.id)), dry_run=False)
    shown = {
        "plan": plan,
        "notes": notes,
        "time": time,
        "begin": begin if call_of(begin).endangers_locks(begin) else None,
    }
    return visit.show("plan.html", HTTPStatus.OK, node=node, act=act.value, refusal="", **shown, **locks)


async def _node(visit: Visit) -> NodeState:
    """The node that the field `node` names. Raises FieldError."""
    nodes = {node.id: node for node in (await visit.visitor.ask(Status())).nodes}
    name = visit.given["node"]
    try:
        member = member_called(queries.members(visit.visitor.ports.registry.view()), name)
        return nodes[member.id]
    except (Rejected, KeyError) as error:
        raise FieldError("", visit.t("There is no node {name}.", name=name), status=HTTPStatus.NOT_FOUND) from error


def _needs_successor(error: Rejected) -> bool:
    """True if the only reason against removing a node is that fewer than three would remain."""
    return message_of(error).is_a("members.too-few-remain")


@page("/depart", "POST")
async def depart(visit: Visit) -> Response:
    """Begin what was planned, or take it back."""
    act, node = Act(visit.given["act"]), visit.given["node"]
    with refusal_at(visit, ""):
        if act in (Act.LEAVE, Act.REPLACE):
            plan = await visit.visitor.ask(Depart(act=act, node=node))
            moved = size(plan.moved_bytes, visit.language)
            effects = [visit.t("About {size} will be copied to other nodes.", size=moved)] if plan.moved_bytes else []
            _confirm_removal(visit, plan.name, effects)
        name = (await visit.visitor.ask(Depart(act=act, node=node, dry_run=False))).name
    said = {
        Act.DRAIN: visit.t("{node} is being drained.", node=name),
        Act.LEAVE: visit.t("{node} is being drained, and then leaves the cluster.", node=name),
        Act.REPLACE: visit.t("{node} was removed. The other nodes rebuild its copies.", node=name),
        Act.PAUSE: visit.t("{node} is in maintenance.", node=name),
        Act.STAY: visit.t("{node} is back in service.", node=name),
    }
    return visit.go("nodes", said[act])


def _confirm_removal(visit: Visit, name: str, effects: list[str]) -> None:
    visit.confirm(
        visit.t("Remove {node}", node=name),
        visit.t("{node} leaves the cluster permanently. To return, it needs a new join token.", node=name),
        *effects,
        visit.t("The cluster then changes its keys. All temporary credentials end, and everyone has to sign in again."),
        button=visit.t("Remove permanently"),
        name=name,
    )


@page("/remove-node", "POST")
async def remove(visit: Visit) -> Response:
    """Remove a lost node without a replacement, although fewer than three remain. Nothing else is overridden."""
    node, force = await _node(visit), 0
    with refusal_at(visit, ""):
        try:
            await visit.visitor.ask(Depart(act=Act.REPLACE, node=node.id))
        except Rejected as error:
            if not _needs_successor(error):
                raise
            force = INSIST
        fewer = visit.t("Fewer than three nodes remain, so requests can stop when one of them is offline.")
        _confirm_removal(visit, node.name, [fewer] if force else [])
        await visit.visitor.ask(Remove(node.id, force))
    return visit.go("nodes", visit.t("{node} was removed.", node=node.name))
