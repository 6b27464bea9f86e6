"""Calls that import another store."""

from typing import Annotated

import msgspec
from msgspec import Meta

from mys3d import limits
from mys3d.admin.calls.table import Request, Right, call
from mys3d.messages import Message, verbatim
from mys3d.model.declarations import Secrecy, hidden
from mys3d.model.imports import Phase as ImportPhase
from mys3d.model.imports import TakeoverState
from mys3d.model.imports import Totals as ImportTotals
from mys3d.model.imports import Verdict as ImportVerdict
from mys3d.model.problems import Problem

_Id = Annotated[int, Meta(ge=0, le=2**62, description="The id of the import. 0: the latest.")]


class ImportCounts(ImportTotals, frozen=True, array_like=False):
    """The totals of a walk over the source, as a JSON object."""

    @classmethod
    def of(cls, totals: ImportTotals) -> "ImportCounts":
        return cls(*msgspec.structs.astuple(totals))


class ImportFit(msgspec.Struct, frozen=True):
    """In bytes of objects, as the usable free space of `status`."""

    needed_bytes: int
    usable_bytes: int
    fits: bool


class ImportState(msgspec.Struct, frozen=True):
    """One import. Times are milliseconds since 1970."""

    id: int
    phase: ImportPhase
    address: str
    node: str  # the name of the node that reads the volume; empty: the source is a running store
    source: Message
    buckets: tuple[str, ...]
    includes_users: bool
    keeps_deleted: bool
    only_compares: bool
    began_at: int
    changed_at: int
    pass_number: int
    plan: ImportCounts
    walk: ImportCounts
    copied: ImportCounts
    differences_count: int
    error: Message  # why it has failed or is blocked; its text is empty otherwise
    problem: Problem | None  # why it cannot continue
    space: ImportFit | None  # only while it waits for confirmation


class ImportStatus(msgspec.Struct, frozen=True):
    job: ImportState | None  # None: there was no import since the last `import-finish`
    paused_buckets: list[str]  # whose lifecycle rules stay paused; empty while an import is running
    takeover: TakeoverState | None = None  # None: it is not the import of a takeover on the node that answers
    finish_refusal: Message = verbatim("")  # why `import-finish` is refused after the job has ended; empty: it is not


class ImportKeyCheck(msgspec.Struct, frozen=True):
    is_own: bool


class ImportFinding(msgspec.Struct, frozen=True):
    """One line of a plan or a comparison."""

    verdict: ImportVerdict
    kind: str
    name: str
    text: Message
    bucket: str = ""
    fix: Message = verbatim("")  # of what is left out or differs; empty: `text` names it


class ImportFindings(msgspec.Struct, frozen=True):
    findings: list[ImportFinding]
    after: int  # 0: this is the last page


@call(
    "import-begin",
    Right.ACCESS,
    secrets=hidden("secret_key", "session_token") | {"url": Secrecy.URL},
    changes_machines=lambda request: bool(request.path),  # a volume of plain files may contain the data directory
)
class BeginImport(Request[ImportStatus], frozen=True):
    """Plan an import from another store, or compare both sides. Nothing is copied before `import-confirm`."""

    url: Annotated[
        str,
        Meta(max_length=limits.import_text_chars_max, description="The URL of a running store: http[s]://HOST[:PORT]."),
    ] = ""
    path: Annotated[
        str,
        Meta(
            max_length=limits.import_text_chars_max,
            description="Instead of a URL, a MinIO volume on the node that is called.",
        ),
    ] = ""
    buckets: Annotated[
        tuple[str, ...], Meta(max_length=limits.import_buckets_max, description="The buckets to import. Default: all.")
    ] = ()
    no_users: Annotated[bool, Meta(description="Leave out users, groups, service accounts and policies.")] = False
    keep_deleted: Annotated[bool, Meta(description="Keep imported objects that the source has deleted.")] = False
    only_compare: Annotated[bool, Meta(description="Compare both sides, and change nothing.")] = False
    region: Annotated[str, Meta(max_length=64, description="The region of the source.")] = "us-east-1"
    authority: Annotated[str, Meta(description="PEM certificates to trust. Default: those of the system.")] = ""
    access_key: Annotated[str, Meta(max_length=256, description="An access key of the source.")] = ""
    secret_key: Annotated[str, Meta(max_length=4096, description="Its secret key.")] = ""
    session_token: Annotated[str, Meta(max_length=16384, description="The token of temporary credentials.")] = ""


@call("import-key-check", Right.READ)
class CheckImportKey(Request[ImportKeyCheck], frozen=True):
    """Tell whether an access key belongs to this cluster, and so may have been given for the source by mistake."""

    access_key: Annotated[str, Meta(max_length=256, description="The access key.")]


@call("import-confirm", Right.ACCESS)
class ConfirmImport(Request[ImportStatus], frozen=True):
    """Start to copy what an import has planned."""

    id: Annotated[int, Meta(ge=1, le=2**62, description="The id of the import, as in its plan.")]
    ignore_space: Annotated[bool, Meta(description="Start although it does not fit.")] = False


@call("import-status", Right.READ)
class ShowImport(Request[ImportStatus], frozen=True):
    """Show the plan, the progress or the result of the latest import."""


@call("import-findings", Right.READ)
class ListImportFindings(Request[ImportFindings], frozen=True):
    """List the entries of an import's plan or, once it compares, its differences. Each call returns one page."""

    id: _Id = 0
    after: Annotated[int, Meta(ge=0, le=2**31, description="Continue: `after` of the previous response.")] = 0


@call("import-cancel", Right.CHANGE)
class CancelImport(Request[ImportStatus], frozen=True):
    """Cancel an import, and discard the keys of its source. What it has copied stays."""

    id: _Id = 0


@call("import-finish", Right.CHANGE)
class FinishImport(Request[ImportStatus], frozen=True):
    """Resume the lifecycle rules of imported buckets, and forget which objects were imported."""
