"""What an import needs a person for.        Floor: admin. Called by: imports, status.

Law: the warnings follow from the rows that this node has applied, so they are known without a majority.
"""

from collections.abc import Collection
from typing import Final

from mys3d import limits
from mys3d.model.imports import Import, Phase
from mys3d.model.names import Instant, NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.ports import Ports
from mys3d.registry import imports, members
from mys3d.registry.transaction import Reader

_INCOMPLETE: Final = "Objects of the source may be missing here."
_BLOCKED_TEXT: Final = "The import from {subject} cannot continue: {reason}"
STORE_BLOCKED: Final = Template(
    "import-blocked",
    Kind.IMPORT_BLOCKED,
    Severity.WARNING,
    _BLOCKED_TEXT,
    _INCOMPLETE,
    "It continues by itself once the source answers and this cluster has room. If the source no longer accepts the "
    "keys, run `mys3d import cancel`, and repeat the import with valid ones. What was copied is kept.",
)
VOLUME_BLOCKED: Final = Template(
    "import-volume-blocked",
    Kind.IMPORT_BLOCKED,
    Severity.WARNING,
    _BLOCKED_TEXT,
    _INCOMPLETE,
    "It continues by itself once {node} can read the volume and this cluster has room. `mys3d import cancel` cancels "
    "it. What was copied is kept.",
)
NODE_DOWN: Final = Template(
    "import-node-down",
    Kind.IMPORT_BLOCKED,
    Severity.WARNING,
    "The import from {subject} cannot continue, because {node}, which reads that volume, is down.",
    _INCOMPLETE,
    "Start that node, and the import continues. Otherwise run `mys3d import cancel`, and repeat the import on a node "
    "that has the volume. What was copied is kept.",
)
NODE_REMOVED: Final = Template(
    "import-node-removed",
    Kind.IMPORT_BLOCKED,
    Severity.WARNING,
    "The import from {subject} cannot continue, because the node that read that volume is no longer a member.",
    _INCOMPLETE,
    "Run `mys3d import cancel`, and repeat the import on a node that has the volume. What was copied is kept.",
)
UNCONFIRMED: Final = Template(
    "import-unconfirmed",
    Kind.IMPORT_UNCONFIRMED,
    Severity.WARNING,
    "The import from {subject} was planned, and nobody has confirmed it.",
    "Nothing is copied, and the cluster still holds the keys that it was given for the source.",
    "`mys3d import confirm` shows the plan and starts it. `mys3d import cancel` discards the plan and the keys.",
)
DIFFERS: Final = Template(
    "import-differs",
    Kind.IMPORT_DIFFERS,
    Severity.WARNING,
    "The last comparison with {subject} found differences: {count}.",
    "Some objects, settings or users of the source are missing or different here.",
    "`mys3d import status` lists them. Correct their causes and repeat the import, or accept them with "
    "`mys3d import finish`.",
)
PAUSED: Final = Template(
    "lifecycle-paused",
    Kind.LIFECYCLE_PAUSED,
    Severity.WARNING,
    "An import has paused the lifecycle rules of some buckets: {count}, such as {bucket}.",
    "Nothing expires in them.",
    "They resume when an import of these buckets ends without differences. `mys3d import finish` resumes them now, "
    "and ends the migration: a later import no longer updates what was imported before.",
)


async def import_warnings(ports: Ports, down: Collection[NodeId]) -> list[Problem]:
    """`down`: the members that do not answer."""
    paused, view = await paused_buckets(ports), ports.registry.view()
    job = imports.current(view)
    problem = None if job is None else _problem_of(view, job, ports.clock.now(), down)
    return [*filter(None, (problem,)), *([PAUSED.problem(count=len(paused), bucket=paused[0])] if paused else [])]


async def paused_buckets(ports: Ports) -> list[str]:
    """The buckets whose lifecycle rules stay paused although no import is running. This reads a row of each bucket."""
    job = imports.current(ports.registry.view())
    return [] if job is not None and job.phase.is_running else await ports.registry.scan(imports.paused_buckets)


def obstacle_of(reader: Reader, job: Import, down: Collection[NodeId]) -> Problem | None:
    """Why a running import cannot continue."""
    address, node_id = job.options.address, NodeId(job.options.node)
    if not job.phase.is_running:
        return None
    if not node_id:
        return STORE_BLOCKED.problem(address, reason=job.error) if job.error else None
    node = members.member(reader, node_id)
    if node is None:
        return NODE_REMOVED.problem(address)
    if node_id in down:
        return NODE_DOWN.problem(address, node=node.name)
    return VOLUME_BLOCKED.problem(address, node=node.name, reason=job.error) if job.error else None


def _problem_of(reader: Reader, job: Import, now: Instant, down: Collection[NodeId]) -> Problem | None:
    if job.phase is Phase.PLANNED and now - job.changed_at > 1000 * limits.import_plan_fresh_seconds:
        return UNCONFIRMED.problem(job.options.address, job.changed_at)
    if job.phase is Phase.DONE and job.differences_count:
        return DIFFERS.problem(job.options.address, job.changed_at, count=job.differences_count)
    return obstacle_of(reader, job, down)
