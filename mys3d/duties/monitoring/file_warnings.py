"""The warnings of `status` about a managed file."""

from collections.abc import Iterator
from typing import Final

from mys3d import limits
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.registry.declared import managed
from mys3d.registry.transaction import Reader

IGNORED: Final = Template(
    "file-ignored", Kind.FILE_NOT_APPLIED, Severity.WARNING, "declared.ignored", "", "declared.ignored-remedy"
)
REFUSED: Final = Template(
    "file-refused", Kind.FILE_NOT_APPLIED, Severity.WARNING, "declared.refused", "", "declared.refused-remedy"
)
UNFINISHED: Final = Template(
    "file-unfinished",
    Kind.FILE_NOT_APPLIED,
    Severity.WARNING,
    "declared.unfinished",
    "declared.unfinished-risk",
    "declared.unfinished-remedy",
)


def of_unfinished(reader: Reader, now: int) -> Iterator[Problem]:
    state = managed(reader)
    # A beginning in the future was dated by a wrong clock, and must not hide the warning until then.
    if state.finished < state.revision and abs(now - state.begun_at) > 1000 * limits.declared_unfinished_seconds:
        yield UNFINISHED.problem("", state.begun_at, revision=state.revision)
