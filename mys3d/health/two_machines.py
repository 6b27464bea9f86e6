"""The problems of two machines and of their witness.        Floor: admin (pure). Called by: problems.

Law: two machines without a witness work as they always have, so the advice to add one is a warning. Writes that only
one machine has degrade the cluster until another one has them.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from mys3d.auth.admission import name_or_id
from mys3d.duties.layouts import nodes_of
from mys3d.health.reports import Reports
from mys3d.messages.units import size
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.registry.members import WITNESSES

_CRITICAL, _DEGRADED, _WARNING = Severity

NO_WITNESS: Final = Template(
    "no-witness",
    Kind.NO_WITNESS,
    _WARNING,
    "The cluster has two machines and no witness.",
    "Reads and writes stop while either machine is down.",
    "Add a third machine that votes and stores no objects: run `mys3d token`, and `mys3d join - --witness` on it.",
)
WITNESS_UNNEEDED: Final = Template(
    "witness-unneeded",
    Kind.WITNESS_UNNEEDED,
    _WARNING,
    "The witness {subject} has no vote, because a witness helps only beside exactly two machines.",
    "It still holds all metadata and the keys.",
    "Stop it, and then run `mys3d remove {word}` on another node.",
)
SINGLE_COPIES: Final = Template(
    "single-copies",
    Kind.SINGLE_MACHINE_WRITES,
    _DEGRADED,
    "Blobs that are only on {subject}, which acknowledged them alone: {count} ({size}).",
    "They are lost if that machine is lost.",
    "Start {others}, which then fetches them.",
)
SINGLE_COPIES_COMING: Final = replace(
    SINGLE_COPIES, name="single-copies-coming", remedy="Wait while {others} fetches them."
)
SINGLE_COPIES_BLOCKED: Final = replace(
    SINGLE_COPIES, name="single-copies-blocked", remedy="They are fetched when there is room on {others}."
)
SINGLE_COPIES_AWAY: Final = replace(
    SINGLE_COPIES,
    name="single-copies-away",
    severity=_CRITICAL,
    risk="Their objects cannot be read.",
    remedy="Start {subject}.",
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
    homes = nodes_of(reports.layout.target or reports.layout.base)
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
