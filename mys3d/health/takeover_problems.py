"""What the takeover of a MinIO volume needs a person for."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from mys3d.health import import_problems
from mys3d.model.imports import Import, Phase, TakeoverState
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.ports import NodeStatus

MINIO_RAN: Final = Template(
    "minio-ran", Kind.MINIO_RAN, Severity.WARNING, "takeover.ran", "takeover.ran-risk", "takeover.ran-remedy"
)
UNREADY: Final = Template(
    "takeover-unready",
    Kind.IMPORT_DIFFERS,
    Severity.WARNING,
    "job_problems.import-differs",
    "takeover.unready-risk",
    "takeover.differs-remedy",
)
DIFFERS: Final = Template(
    "takeover-differs",
    Kind.IMPORT_DIFFERS,
    Severity.WARNING,
    "job_problems.import-differs",
    "takeover.differs-risk",
    "takeover.differs-remedy",
)
# In place of the warnings that suggest `import finish`, while that is refused.
_WITHOUT_FINISH: Final = {
    each.name: replace(each, name=f"{each.name}-after-takeover", remedy=remedy, calls=())
    for each, remedy in (
        (import_problems.DIFFERS, "takeover.later-differs-remedy"),
        (import_problems.PAUSED, "takeover.later-paused-remedy"),
    )
}


def takeover_among(answers: Iterable[NodeStatus]) -> TakeoverState | None:
    """Only the node that founded a cluster can have taken over a volume."""
    return next((each.takeover for each in answers if each.takeover is not None), None)


def with_takeover(of_import: list[Problem], state: TakeoverState | None, job: Import | None) -> list[Problem]:
    """Return the warnings of an import. If it is that of a takeover, another command accepts its differences."""
    if state is None:
        return of_import
    problems = [MINIO_RAN.problem(state.path)] if state.has_minio_run else []
    if job is None or job.id != state.job or job.phase is not Phase.DONE:
        return problems + [_without_finish(each) if state.needs_records else each for each in of_import]
    if job.differences_count and not state.is_accepted:
        template = DIFFERS if state.is_complete else UNREADY
        problems.append(template.problem(state.path, job.changed_at, count=job.differences_count))
    if state.is_complete:  # it has resumed its own rules, so these are of another import
        paused = (each for each in of_import if each.kind is Kind.LIFECYCLE_PAUSED)
        problems += [_without_finish(each) if state.needs_records else each for each in paused]
    return problems


def _without_finish(problem: Problem) -> Problem:
    template = _WITHOUT_FINISH.get(problem.template)
    values = {name: value for name, value in problem.values.items() if name != "subject"}
    return problem if template is None else template.problem(problem.subject, problem.since, **values)
