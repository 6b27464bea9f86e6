"""The warnings that follow from the registry.

Invariant: they are made from the rows that this node has applied, without waiting, so they are known without a
majority.
"""

from collections.abc import Iterable
from itertools import islice
from typing import Final

from msgspec.structs import replace

from mys3d import limits
from mys3d.admin.transfer.backup_status import backup_warnings
from mys3d.duties.buckets.restores import restore_warnings
from mys3d.duties.monitoring.file_warnings import of_unfinished
from mys3d.duties.monitoring.registry_warnings import (
    FINDERS,
    of_backlogs,
    of_dropped_events,
    of_events,
    of_paused_targets,
)
from mys3d.duties.monitoring.snapshot_warnings import of_mass_changes, of_pending_schedules
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.ports import Ports

# It takes the kind of the warnings that it stands for.
MORE: Final = Template(
    "more-of-a-kind",
    Kind.EVENTS_FAIL,
    Severity.WARNING,
    "service_problems.more-of-a-kind",
    "",
    "service_problems.more-of-a-kind-remedy",
)


def cluster_warnings(ports: Ports) -> list[Problem]:
    """At most `limits.warnings_of_kind_max` of each kind, and one that says that there are more."""
    view, now = ports.registry.view(), ports.clock.now()
    found = [*of_paused_targets(view), *_first(Kind.EVENTS_FAIL, of_events(view))]
    found += _first(Kind.EVENTS_BACKLOG, of_backlogs(view)) + _first(Kind.EVENTS_DROPPED, of_dropped_events(view))
    found += _first(Kind.RESTORE_BLOCKED, restore_warnings(view))
    found += _first(Kind.MASS_CHANGE, of_mass_changes(view))
    found += _first(Kind.SCHEDULE_WEAKENED, of_pending_schedules(view))
    for kind, finder in FINDERS.items():
        found += _first(kind, (problem for each in ports.watched.get(kind, ()) for problem in finder(view, each, now)))
    return [*found, *backup_warnings(view, now), *of_unfinished(view, now)]


def _first(kind: Kind, problems: Iterable[Problem]) -> list[Problem]:
    found = list(islice(problems, limits.warnings_of_kind_max + 1))
    if len(found) > limits.warnings_of_kind_max:
        found[-1] = replace(MORE.problem(kind=kind), kind=kind)
    return found
