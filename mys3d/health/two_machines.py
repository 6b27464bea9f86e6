"""The problems of two machines and of their witness.

Invariant: two machines without a witness work as they always have, so the advice to add one is a warning. Writes that
only one machine has degrade the cluster until another one has them.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from mys3d.auth.admission import name_or_id
from mys3d.health.reports import Reports
from mys3d.messages import Remedy
from mys3d.messages.units import size
from mys3d.model.problems import Kind, Problem, Severity, Template, ValueOf
from mys3d.registry.members import WITNESSES

_CRITICAL, _DEGRADED, _WARNING = Severity

NO_WITNESS: Final = Template(
    "no-witness",
    Kind.NO_WITNESS,
    _WARNING,
    "cluster_problems.no-witness",
    "cluster_problems.no-witness-risk",
    "cluster_problems.no-witness-remedy",
    (Remedy("token", {}),),
)
WITNESS_UNNEEDED: Final = Template(
    "witness-unneeded",
    Kind.WITNESS_UNNEEDED,
    _WARNING,
    "cluster_problems.witness-unneeded",
    "cluster_problems.witness-unneeded-risk",
    "cluster_problems.witness-unneeded-remedy",
    (Remedy("remove", {"node": ValueOf("word")}),),
)
SINGLE_COPIES: Final = Template(
    "single-copies",
    Kind.SINGLE_MACHINE_WRITES,
    _DEGRADED,
    "cluster_problems.single-copies",
    "cluster_problems.single-copies-risk",
    "cluster_problems.single-copies-remedy",
)
SINGLE_COPIES_COMING: Final = replace(
    SINGLE_COPIES, name="single-copies-coming", remedy="cluster_problems.single-copies-coming-remedy"
)
SINGLE_COPIES_BLOCKED: Final = replace(
    SINGLE_COPIES, name="single-copies-blocked", remedy="cluster_problems.single-copies-blocked-remedy"
)
SINGLE_COPIES_AWAY: Final = replace(
    SINGLE_COPIES,
    name="single-copies-away",
    severity=_CRITICAL,
    risk="cluster_problems.blobs-unfound-risk",
    remedy="cluster_problems.single-copies-away-remedy",
)


def witness_problems(reports: Reports) -> Iterator[Problem]:
    yield from _single_copies(reports)
    members = reports.members
    if not reports.is_confirmed or reports.layout.target or reports.down:
        return
    machines_count = sum(member.is_storage() for member in members)
    if len(members) == machines_count == reports.copies_count == 2 and all(each.level >= WITNESSES for each in members):
        yield NO_WITNESS.problem()
    for member in members:
        if member.is_witness and member.is_staying() and member.id not in reports.voters and machines_count != 2:
            yield WITNESS_UNNEEDED.problem(member.name, node=member.name, word=name_or_id(members, member))


def _single_copies(reports: Reports) -> Iterator[Problem]:
    homes = set(reports.scheme.final_loads())
    for each in reports.single_copies:
        others = homes - {each.node}
        if each.node not in reports.up:
            template = SINGLE_COPIES_AWAY
        elif reports.up.isdisjoint(others):
            template = SINGLE_COPIES
        else:
            template = SINGLE_COPIES_BLOCKED if others & reports.up <= reports.full else SINGLE_COPIES_COMING
        values = {"count": each.blobs_count, "size": size(each.bytes_count), "others": reports.named(others)}
        yield template.problem(reports.named([each.node]), 0, **values)
