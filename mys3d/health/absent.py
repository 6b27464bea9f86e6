"""The problem of a member that is down, and its remedy in each state.

Invariant: no command is suggested that the cluster would refuse. Without a leader nothing can be changed, so the only
remedy is then to start the node.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from mys3d.auth.admission import name_or_id
from mys3d.duties.membership.changes import holds_nothing
from mys3d.duties.membership.rebuilds import Rebuild, Stage
from mys3d.health.reports import Reports
from mys3d.messages import Remedy
from mys3d.messages.units import size, span
from mys3d.model.members import Intent, Member, MemberState
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf

_JOIN: Final = Remedy("token", {"replace": ValueOf("word")})
_REPLACE: Final = Remedy("depart", {"act": "replace", "node": ValueOf("word")})
_REMOVE: Final = Remedy("remove", {"node": ValueOf("word")})


def _down(name: str, risk: str, remedy: str, *calls: Remedy, severity: Severity = Severity.DEGRADED) -> Template:
    return Template(f"node-down-{name}", Kind.NODE_DOWN, severity, "cluster_problems.node-down", risk, remedy, calls)


SILENT: Final = _down("silent", "", "cluster_problems.start-remedy")
LOST: Final = _down("lost", "", "cluster_problems.start-or-join-remedy", _JOIN)
REMOVED: Final = _down(
    "removed", "cluster_problems.node-down-removed-risk", "cluster_problems.node-down-removed-remedy"
)
EMPTY: Final = _down(
    "empty", "cluster_problems.node-down-empty-risk", "cluster_problems.start-or-remove-remedy", _REMOVE
)
JOINING: Final = _down(
    "joining",
    "cluster_problems.node-down-joining-risk",
    "cluster_problems.start-or-remove-remedy",
    _REMOVE,
    severity=Severity.WARNING,
)
PAUSED: Final = _down(
    "maintenance",
    "cluster_problems.node-down-maintenance-risk",
    "cluster_problems.node-down-maintenance-remedy",
    Remedy("depart", {"act": "stay", "node": ValueOf("word")}),
)
WITNESS: Final = _down(
    "witness", "cluster_problems.node-down-witness-risk", "cluster_problems.start-or-join-remedy", _JOIN
)
SPARE_WITNESS: Final = _down(
    "spare-witness", "cluster_problems.node-down-spare-witness-risk", "cluster_problems.start-or-remove-remedy", _REMOVE
)
SOLE_HOLDER: Final = _down(
    "sole-holder",
    "cluster_problems.node-down-sole-holder-risk",
    "cluster_problems.node-down-sole-holder-remedy",
    Remedy("remove", {"node": ValueOf("word"), "force": 2}),
)
FORMER: Final = _down(
    "former",
    "cluster_problems.node-down-former-risk",
    "cluster_problems.node-down-former-remedy",
    Remedy("token", {}),
    _REPLACE,
)
_BY_STAGE: Final = {
    Stage.WAITING: _down(
        "waiting", "cluster_problems.node-down-waiting-risk", "cluster_problems.start-or-replace-remedy", _REPLACE
    ),
    Stage.DUE: _down(
        "due", "cluster_problems.node-down-due-risk", "cluster_problems.start-or-replace-remedy", _REPLACE
    ),
    Stage.RUNNING: _down(
        "rebuilding", "cluster_problems.node-down-rebuilding-risk", "cluster_problems.start-or-replace-remedy", _REPLACE
    ),
    Stage.DONE: _down(
        "rebuilt", "cluster_problems.node-down-rebuilt-risk", "cluster_problems.start-or-replace-remedy", _REPLACE
    ),
    Stage.TOO_FEW: _down(
        "too-few", "cluster_problems.node-down-too-few-risk", "cluster_problems.start-or-join-remedy", _JOIN
    ),
    Stage.SWITCHED_OFF: _down(
        "switched-off",
        "cluster_problems.node-down-switched-off-risk",
        "cluster_problems.start-or-replace-remedy",
        _REPLACE,
    ),
    Stage.OLD_SOFTWARE: _down(
        "old-software",
        "cluster_problems.node-down-old-software-risk",
        "cluster_problems.start-or-replace-remedy",
        _REPLACE,
    ),
    Stage.TOO_MANY_AWAY: _down(
        "many-away", "cluster_problems.node-down-many-away-risk", "cluster_problems.start-or-join-remedy", _JOIN
    ),
    Stage.ZONE_AWAY: _down(
        "zone-away", "cluster_problems.node-down-zone-away-risk", "cluster_problems.start-or-join-remedy", _JOIN
    ),
    Stage.TAKER_AWAY: _down(
        "taker-away", "cluster_problems.node-down-taker-away-risk", "cluster_problems.start-or-join-remedy", _JOIN
    ),
    Stage.NO_ROOM: _down(
        "no-room", "cluster_problems.node-down-no-room-risk", "cluster_problems.node-down-no-room-remedy", _JOIN
    ),
}
RETURNED_FULL: Final = Template(
    "returned-full",
    Kind.DISK_FULL,
    Severity.WARNING,
    "cluster_problems.returned-full",
    "cluster_problems.returned-full-risk",
    "cluster_problems.returned-full-remedy",
)


def absent_members(reports: Reports, rebuilds: Iterable[Rebuild], now: int) -> Iterator[Problem]:
    by_node = {rebuild.node: rebuild for rebuild in rebuilds}
    for member in reports.members:
        rebuild = by_node.get(member.id)
        if member.id in reports.up:
            if rebuild is not None and rebuild.stage is Stage.RETURNED_FULL:
                yield RETURNED_FULL.problem(member.name, node=member.name, lacking=size(rebuild.lacking_bytes))
            continue
        values = {"word": name_or_id(reports.members, member)}
        if rebuild is not None:
            values |= {"nodes": reports.named(rebuild.nodes), "wait": span((rebuild.starts_at - now) / 1000)}
        yield _template(reports, member, rebuild).problem(member.name, member.away_since, **values)


def _template(reports: Reports, member: Member, rebuild: Rebuild | None) -> Template:
    if not reports.is_confirmed:
        return SILENT
    if member.state is MemberState.LEAVING:
        return REMOVED
    if member.is_former:
        return FORMER
    if member.state is MemberState.JOINING:
        return JOINING
    if member.intent is Intent.PAUSE:
        return PAUSED
    if holds_nothing(reports.voters, reports.layout, reports.plan, member):
        return EMPTY
    if member.is_witness:
        return WITNESS if sum(each.is_storage() for each in reports.members) == 2 else SPARE_WITNESS
    if any(each.node == member.id for each in reports.single_copies):
        return SOLE_HOLDER
    if reports.needs_hardware(member.id):
        return LOST  # only a new machine can take its place
    if rebuild is not None and rebuild.stage is Stage.DONE and member.id in reports.shards.nodes:
        return _BY_STAGE[Stage.RUNNING]  # its shards are not rebuilt yet
    return LOST if rebuild is None else _BY_STAGE.get(rebuild.stage, LOST)
