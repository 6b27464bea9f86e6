"""The problem of a member that is down, and its remedy in each state.        Floor: admin (pure). Called by: problems.

Law: no command is suggested that the cluster would refuse. Without a leader nothing can be changed, so the only remedy
is then to start the node.
"""

from collections.abc import Iterable, Iterator
from typing import Final

from mys3d.auth.admission import name_or_id
from mys3d.duties.membership import holds_nothing
from mys3d.duties.rebuilds import Rebuild, Stage
from mys3d.health.reports import Reports
from mys3d.messages.units import size, span
from mys3d.model.members import Intent, Member, MemberState
from mys3d.model.problems import Kind, Problem, Severity, Template

_START: Final = "Start it, or check its network."
_JOIN: Final = (
    "If it is lost for good, run `mys3d token --replace {word}`, and `mys3d join - --replace {word}` on a new machine."
)
_REPLACE: Final = "If it is lost for good, run `mys3d replace {word}`."
_NOT_REBUILT: Final = "Its copies are not rebuilt, because "


def _down(name: str, risk: str, *remedies: str, severity: Severity = Severity.DEGRADED) -> Template:
    return Template(
        f"node-down-{name}", Kind.NODE_DOWN, severity, "{subject} does not answer.", risk, " ".join(remedies)
    )


SILENT: Final = _down("silent", "", _START)
LOST: Final = _down("lost", "", _START, _JOIN)
REMOVED: Final = _down("removed", "It is being removed.", "Wait until the other nodes have its copies.")
EMPTY: Final = _down("empty", "It holds nothing.", _START, "If it is not needed, run `mys3d remove {word}`.")
JOINING: Final = _down(
    "joining",
    "It was admitted, and has not finished joining.",
    _START,
    "If it is not needed, run `mys3d remove {word}`.",
    severity=Severity.WARNING,
)
PAUSED: Final = _down(
    "maintenance",
    _NOT_REBUILT + "it is in maintenance.",
    "When the work is done, start it and run `mys3d maintenance off {word}`.",
)
WITNESS: Final = _down(
    "witness",
    "It is the witness: until it returns, reads and writes stop if one of the two machines fails.",
    _START,
    _JOIN,
)
SPARE_WITNESS: Final = _down("spare-witness", "It is a witness, and the cluster no longer needs one.", EMPTY.remedy)
SOLE_HOLDER: Final = _down(
    "sole-holder",
    "Some writes are on no other machine.",
    _START,
    "If it is lost for good, accept the loss of those writes with `mys3d remove {word} --force --force`.",
)
FORMER: Final = _down(
    "former",
    "It has not returned since the recovery, and objects may need the shards on its disks.",
    "Run `mys3d token` here, and `mys3d join - --rejoin --data DIR` on that machine.",
    "If its disks are lost for good, run `mys3d replace {word}`.",
)
_BY_STAGE: Final = {
    Stage.WAITING: _down("waiting", "The other nodes begin to rebuild its copies in {wait}.", _START, _REPLACE),
    Stage.DUE: _down("due", "The other nodes are about to rebuild its copies.", _START, _REPLACE),
    Stage.RUNNING: _down("rebuilding", "The other nodes are rebuilding its copies.", _START, _REPLACE),
    Stage.DONE: _down("rebuilt", "The other nodes have rebuilt its copies.", _START, _REPLACE),
    Stage.TOO_FEW: _down("too-few", _NOT_REBUILT + "that needs three other nodes.", _START, _JOIN),
    Stage.SWITCHED_OFF: _down("switched-off", _NOT_REBUILT + "rebuild_after_ms is 0.", _START, _REPLACE),
    Stage.OLD_SOFTWARE: _down("old-software", _NOT_REBUILT + "the software of {nodes} is too old.", _START, _REPLACE),
    Stage.TOO_MANY_AWAY: _down(
        "many-away", _NOT_REBUILT + "so many nodes are away ({nodes}) that a network fault is likely.", _START, _JOIN
    ),
    Stage.ZONE_AWAY: _down("zone-away", _NOT_REBUILT + "its whole zone is away ({nodes}).", _START, _JOIN),
    Stage.TAKER_AWAY: _down("taker-away", _NOT_REBUILT + "{nodes} would have to take some.", _START, _JOIN),
    Stage.NO_ROOM: _down(
        "no-room", _NOT_REBUILT + "there is too little room on {nodes}.", _START, "Or delete objects there.", _JOIN
    ),
}
RETURNED_FULL: Final = Template(
    "returned-full",
    Kind.DISK_FULL,
    Severity.WARNING,
    "{subject} is back, and needs {lacking} more room for its share of the copies.",
    "Until then the other nodes keep them.",
    "Free space on its disks, or add a disk.",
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
