"""What nodes do now and did lately: charts, requests, and when disks will be full.

Each node keeps its own chart history and recent requests; only the history survives a restart. The called node asks the
others and puts their parts together; an answer names the nodes that it is about, and those that did not tell theirs.
"""

import re
from collections.abc import Awaitable, Callable, Mapping
from functools import partial
from typing import Final, TypeVar

import msgspec

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import Filling, Fullness, ServedRequests
from mys3d.admin.handlers import handles
from mys3d.auth.admission import member_called
from mys3d.duties.free_space import room_bytes, with_pools_once
from mys3d.duties.monitoring.recent_requests import Recent
from mys3d.duties.monitoring.request_history import History, step_seconds
from mys3d.errors import Unavailable
from mys3d.health.charts import chart_of, together
from mys3d.health.space import usable_for_shards
from mys3d.health.states import Chart
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.audit import Served
from mys3d.model.members import Member
from mys3d.model.names import UserId
from mys3d.ports import Ports
from mys3d.ports.asking import ask_all
from mys3d.registry import queries
from mys3d.registry.members import LIVE

Part = TypeVar("Part")


@handles(calls.History)
async def history(ports: Ports, steps: History, request: calls.History) -> Chart:
    """Raises Rejected NO_SUCH_MEMBER, Unavailable."""
    behind = limits.history_behind_steps * step_seconds(request.seconds, request.points)
    asked = msgspec.structs.replace(request, after=max(0, request.after - behind))  # some had not ended these before
    charts, away = await _parts(ports, asked, request.node, partial(_chart, steps, asked), Chart)
    return together(charts, away, request.after)


async def _chart(steps: History, request: calls.History) -> Chart:
    return chart_of(await steps.over(request.seconds, request.points, request.after))


@handles(calls.RecentRequests)
async def requests(ports: Ports, recent: Recent, request: calls.RecentRequests) -> ServedRequests:
    """Raises Rejected NO_SUCH_MEMBER, Unavailable."""
    parts, away = await _parts(ports, request, request.node, partial(_requests, ports, recent, request), ServedRequests)
    found = [msgspec.structs.replace(each, node=name) for name, part in parts.items() for each in part.requests]
    found.sort(key=lambda each: each.at)
    left_out = max(0, len(found) - limits.recent_answer_max)
    places = _places(request.after)  # those of nodes that are away stay as they were
    for part in parts.values():
        places |= _places(part.next)
    return ServedRequests(
        tuple(parts),
        away,
        found[left_out:],
        left_out + sum(part.missed for part in parts.values()),
        ",".join(f"{node}={number}" for node, number in places.items()),
    )


async def _requests(ports: Ports, recent: Recent, request: calls.RecentRequests) -> ServedRequests:
    """Those of this node."""
    after = _places(request.after).get(ports.node, 0)
    found, missed = (recent.slow(after), 0) if request.show is calls.Shown.SLOW else recent.watch(after)
    view, room = ports.registry.view(), limits.recent_answer_bytes_max
    shown: list[Served] = []
    for each in reversed(found):
        user = queries.user(view, UserId(each.user)) if each.user else None
        shown.append(each if user is None else msgspec.structs.replace(each, user=user.name))
        room -= len(msgspec.json.encode(shown[-1]))
        if room < 0 or len(shown) > limits.recent_answer_max:
            shown.pop()
            break
    return ServedRequests((), (), shown[::-1], missed + len(found) - len(shown), f"{ports.node}={recent.number}")


def _places(text: str) -> dict[str, int]:
    """Up to which number the requests of each node were shown."""
    pairs = (each.partition("=") for each in text.split(","))
    return {node: int(number) for node, _, number in pairs if _NUMBER.fullmatch(number)}


_NUMBER: Final = re.compile("[0-9]{1,18}")


@handles(calls.Forecast)
async def forecast(ports: Ports, steps: History, request: calls.Forecast) -> Fullness:
    """Raises Unavailable."""
    parts, away = await _parts(ports, request, None, partial(_fullness, ports, steps), Fullness)
    full = {part.full_at: name for name, part in parts.items() if part.full_at is not None}
    speeds = [part.bytes_per_day for part in parts.values()]
    states = {part.state for part in parts.values()}
    return Fullness(
        tuple(parts),
        away,
        next(state for state in (Filling.UNKNOWN, Filling.GROWING, Filling.STEADY) if state in states),
        sum(part.used_bytes for part in parts.values()),
        sum(part.free_bytes for part in parts.values()),
        min(part.known_seconds for part in parts.values()),
        None if None in speeds else sum(filter(None, speeds)),
        min(full, default=None),
        full[min(full)] if full else "",
    )


async def _fullness(ports: Ports, steps: History) -> Fullness:
    """That of this node."""
    disk = with_pools_once(ports.blobs.usage())
    free, plan = room_bytes(disk), queries.coding_plan(ports.registry.view())
    is_alone = plan is not None and plan.nodes == {ports.node}
    for_shards = usable_for_shards(plan, {ports.node: disk}, {}) if is_alone else None
    raw_bytes = free * disk.copies_count
    if plan is not None and for_shards is not None:
        free, raw_bytes = for_shards, for_shards * len(plan.target[0]) // limits.data_shards_count
    speed, known_seconds = (None, 0) if steps.filling is None else steps.filling.speed()
    return Fullness(
        (),
        (),
        Filling.UNKNOWN if speed is None else Filling.GROWING if speed else Filling.STEADY,
        disk.size_bytes - disk.free_bytes,
        free,
        known_seconds,
        None if speed is None else round(86400 * speed),
        int(ports.clock.now() / 1000 + raw_bytes / speed) if speed else None,
        "",
    )


async def own_part(ports: Ports, steps: History, recent: Recent, question: bytes) -> bytes:
    """Answer another node for this one alone. Raises Unavailable when it asks for something else."""
    try:
        name, fields = msgspec.json.decode(question, type=tuple[str, msgspec.Raw])
        asked = msgspec.json.decode(fields, type=calls.CALLS[name].record)
    except (msgspec.DecodeError, KeyError) as error:
        raise Unavailable(Message("activity.unknown-question", error=str(error))) from error
    match asked:
        case calls.History():
            return msgspec.json.encode(await _chart(steps, asked))
        case calls.RecentRequests():
            return msgspec.json.encode(await _requests(ports, recent, asked))
        case calls.Forecast():
            return msgspec.json.encode(await _fullness(ports, steps))
    raise Unavailable(Message("activity.not-per-node", call=name))


async def _parts(
    ports: Ports, request: calls.Request[object], node: str | None, own: Callable[[], Awaitable[Part]], kind: type[Part]
) -> tuple[Mapping[str, Part], tuple[str, ...]]:
    """The part of one node, or of each, by its name; and the names of those that did not tell theirs.

    Raises Rejected NO_SUCH_MEMBER; Unavailable when there is no part at all.
    """
    members = queries.members(ports.registry.view())
    chosen = members if node is None else (member_called(members, node),)
    question = msgspec.json.encode((calls.call_of(request).name, request))

    async def ask(member: Member) -> Part:
        if member.id == ports.node:
            return await own()
        if member.level < LIVE:
            raise Unavailable(Message("activity.needs-upgrade"))
        return msgspec.json.decode(await ports.peers.ask(member.id, question), type=kind)

    parts, away = await ask_all(chosen, ask)
    if not parts:
        reasons = tuple(Message("activity.of-node", node=each.name, cause=recognize(why)) for each, why in away.items())
        raise Unavailable(Message("activity.all-away", reasons=reasons) if reasons else Message("activity.no-cluster"))
    return dict(sorted((member.name, part) for member, part in parts.items())), tuple(
        sorted(each.name for each in away)
    )
