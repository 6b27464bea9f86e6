"""What an import needs a person for.

Invariant: the warnings follow from the rows that this node has applied, so they are known without a majority.
"""

from collections.abc import Collection
from typing import Final

from mys3d import limits
from mys3d.messages import Remedy
from mys3d.model.imports import Import, Phase
from mys3d.model.names import Instant, NodeId
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.ports import Ports
from mys3d.registry import imports, members
from mys3d.registry.transaction import Reader

STORE_BLOCKED: Final = Template(
    "import-blocked",
    Kind.IMPORT_BLOCKED,
    Severity.WARNING,
    "job_problems.import-blocked",
    "job_problems.import-blocked-risk",
    "job_problems.import-blocked-remedy",
    (Remedy("import-cancel", {}),),
)
VOLUME_BLOCKED: Final = Template(
    "import-volume-blocked",
    Kind.IMPORT_BLOCKED,
    Severity.WARNING,
    "job_problems.import-blocked",
    "job_problems.import-blocked-risk",
    "job_problems.import-volume-blocked-remedy",
    (Remedy("import-cancel", {}),),
)
NODE_DOWN: Final = Template(
    "import-node-down",
    Kind.IMPORT_BLOCKED,
    Severity.WARNING,
    "job_problems.import-node-down",
    "job_problems.import-blocked-risk",
    "job_problems.import-node-down-remedy",
    (Remedy("import-cancel", {}),),
)
NODE_REMOVED: Final = Template(
    "import-node-removed",
    Kind.IMPORT_BLOCKED,
    Severity.WARNING,
    "job_problems.import-node-removed",
    "job_problems.import-blocked-risk",
    "job_problems.import-node-removed-remedy",
    (Remedy("import-cancel", {}),),
)
UNCONFIRMED: Final = Template(
    "import-unconfirmed",
    Kind.IMPORT_UNCONFIRMED,
    Severity.WARNING,
    "job_problems.import-unconfirmed",
    "job_problems.import-unconfirmed-risk",
    "job_problems.import-unconfirmed-remedy",
    (Remedy("import-cancel", {}),),
)
DIFFERS: Final = Template(
    "import-differs",
    Kind.IMPORT_DIFFERS,
    Severity.WARNING,
    "job_problems.import-differs",
    "job_problems.import-differs-risk",
    "job_problems.import-differs-remedy",
    (Remedy("import-status", {}), Remedy("import-finish", {})),
)
PAUSED: Final = Template(
    "lifecycle-paused",
    Kind.LIFECYCLE_PAUSED,
    Severity.WARNING,
    "job_problems.lifecycle-paused",
    "job_problems.lifecycle-paused-risk",
    "job_problems.lifecycle-paused-remedy",
    (Remedy("import-finish", {}),),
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
