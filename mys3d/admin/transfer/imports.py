"""Begin, confirm, follow, cancel and finish an import.

Invariant: each call can be repeated after a lost response. No response contains the keys of the source. A plan that
does not fit is confirmed only if the caller insists. Each function raises Rejected, Unavailable or OutcomeUnknown.
"""

from pathlib import PurePosixPath
from typing import Final

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import (
    ImportCounts,
    ImportFinding,
    ImportFindings,
    ImportFit,
    ImportKeyCheck,
    ImportState,
    ImportStatus,
)
from mys3d.admin.handlers import handles
from mys3d.admin.transfer import import_control
from mys3d.admin.transfer.import_fixes import fix_of
from mys3d.admin.transfer.targets import mistake_in_authority
from mys3d.auth import authors, needs
from mys3d.auth.vault import Vault
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.errors import Reason, Rejected, Unavailable, message_of
from mys3d.health.import_problems import obstacle_of, paused_buckets
from mys3d.health.reports import Reports, collect_reports
from mys3d.health.space import needed_bytes, usable_bytes
from mys3d.health.takeover_problems import takeover_among
from mys3d.messages import Message, verbatim
from mys3d.messages.adapter import recognize
from mys3d.model.authors import Author
from mys3d.model.imports import Import, Options, Phase
from mys3d.model.members import MemberState
from mys3d.model.names import AccessKey, NodeId
from mys3d.policy.decide import admin_resource
from mys3d.ports import Ports
from mys3d.ports.asking import statuses
from mys3d.registry import imports, members, queries
from mys3d.registry.transaction import Reader
from mys3d.remote.address import Credentials, split_url

_EXPECTED_URL: Final = Message("imports.expected-url")
_GRANTING: Final = calls.right_to(calls.ChangeRights)  # an import gives users whatever permissions the source has


@handles(calls.BeginImport)
async def begin_import(
    ports: Ports,
    vault: Vault,
    missing: MissingCopies,
    scrub: Scrub,
    request: calls.BeginImport,
    caller: Author | None = None,
) -> ImportStatus:
    await _check_caller(ports, caller)
    if old := members.below(ports.registry.view(), members.IMPORTS):
        raise _refusal(Message("imports.needs-upgrade", nodes=tuple(old)))
    if mistake := mistake_in_authority(request.authority):
        raise Rejected(Reason.INVALID_COMMAND, mistake)
    options, job = _options_of(request, ports.node), imports.current(ports.registry.view())
    if imports.is_forgetting(ports.registry.view()):
        raise Unavailable(Message("imports.still-forgetting"))
    # A repeated call may reach another node.
    if job is None or not job.phase.is_running or replace(job.options, node=options.node) != options:
        keys = Credentials(request.access_key, request.secret_key, request.session_token)
        given = keys if request.url else None
        await import_control.begin(ports, vault, options, given, request.region, request.authority)
    return await show_import(ports, missing, scrub)


@handles(calls.CheckImportKey)
async def check_key(ports: Ports, request: calls.CheckImportKey) -> ImportKeyCheck:
    await ports.registry.barrier()
    return ImportKeyCheck(queries.credential(ports.registry.view(), AccessKey(request.access_key)) is not None)


@handles(calls.ConfirmImport)
async def confirm_import(
    ports: Ports, missing: MissingCopies, scrub: Scrub, request: calls.ConfirmImport, caller: Author | None = None
) -> ImportStatus:
    await _check_caller(ports, caller)
    job = _job(ports.registry.view(), request.id)
    if job.phase in (Phase.PLANNING, Phase.FAILED, Phase.CANCELLED):
        raise _refusal(Message("imports.no-plan", phase=job.phase))
    if job.phase is Phase.PLANNED:
        fit = _fit(await collect_reports(ports, missing, scrub), job)
        if not (fit.fits or request.ignore_space):
            raise _refusal(Message("imports.does-not-fit", needed=fit.needed_bytes, usable=fit.usable_bytes))
        await import_control.confirm(ports, job.id)
    return await show_import(ports, missing, scrub)


@handles(calls.ShowImport)
async def show_import(ports: Ports, missing: MissingCopies, scrub: Scrub) -> ImportStatus:
    await ports.registry.barrier()
    job = imports.current(ports.registry.view())
    refusal = await _finish_refusal(ports) if job is None or job.phase.has_ended else verbatim("")
    if job is None:
        return ImportStatus(None, await paused_buckets(ports), finish_refusal=refusal)
    needs_reports = job.phase is Phase.PLANNED or _may_lack_its_node(job, ports)  # too costly for each poll
    reports = await collect_reports(ports, missing, scrub) if needs_reports else None
    takeover = ports.takeover().state
    own = takeover if takeover is not None and takeover.job == job.id else None
    return ImportStatus(state_of(ports.registry.view(), job, reports), await paused_buckets(ports), own, refusal)


async def _finish_refusal(ports: Ports) -> Message:
    """Empty: no takeover needs the records of imports. Only the node that runs on the volume knows that."""
    view, takeover = ports.registry.view(), ports.takeover().state
    if takeover is None:
        answers = await statuses(ports)
        takeover = takeover_among(answers.values())
        others = [each for each in queries.members(view) if each.id != ports.node and each.id not in answers]
        silent = [each.name for each in others if each.state is not MemberState.LEAVING]
        if takeover is None and silent and queries.settings(view).has_minio_access:  # a takeover turns that on
            return Message("takeover.may-need-records", nodes=", ".join(silent))
    if takeover is not None and takeover.needs_records:
        return Message("takeover.needs-records", path=takeover.path)
    return verbatim("")


@handles(calls.ListImportFindings)
async def list_findings(ports: Ports, request: calls.ListImportFindings) -> ImportFindings:
    await ports.registry.barrier()
    view = ports.registry.view()
    job = _job(view, request.id)
    page = imports.findings(view, request.after, limits.import_findings_page_max)
    end = request.after + len(page)
    findings = []
    for each in page:
        text = recognize(each.text)
        findings.append(
            ImportFinding(each.verdict, each.kind, each.name, text, each.bucket, fix_of(each.verdict, text))
        )
        await trio.lowlevel.checkpoint()  # recognising a whole page at once would hold up other requests
    return ImportFindings(findings, end if page and end < job.findings_count else 0)


@handles(calls.CancelImport)
async def cancel_import(
    ports: Ports, missing: MissingCopies, scrub: Scrub, request: calls.CancelImport
) -> ImportStatus:
    await ports.registry.barrier()
    job = _job(ports.registry.view(), request.id)
    if not job.phase.has_ended:
        await import_control.cancel(ports, job.id)
    return await show_import(ports, missing, scrub)


@handles(calls.FinishImport)
async def finish_import(ports: Ports, missing: MissingCopies, scrub: Scrub) -> ImportStatus:
    await ports.takeover().refresh()
    await ports.registry.barrier()
    if not (refusal := await _finish_refusal(ports)).is_empty:
        raise _refusal(refusal)
    await import_control.finish(ports)
    return await show_import(ports, missing, scrub)


def state_of(reader: Reader, job: Import, reports: Reports | None) -> ImportState:
    """`reports`: None: the other members were not asked."""
    options = job.options
    node = members.member(reader, NodeId(options.node)) if options.node else None
    return ImportState(
        id=job.id,
        phase=job.phase,
        address=options.address,
        node=options.node if node is None else node.name,
        source=recognize(job.source),
        buckets=options.buckets,
        includes_users=options.includes_users,
        keeps_deleted=options.keeps_deleted,
        only_compares=options.only_compares,
        began_at=job.began_at,
        changed_at=job.changed_at,
        pass_number=job.pass_number,
        plan=ImportCounts.of(job.plan),
        walk=ImportCounts.of(replace(job.walk, copied_bytes=job.walk.copied_bytes + job.moving_bytes)),
        copied=ImportCounts.of(job.copied),
        differences_count=job.differences_count,
        error=recognize(job.error),
        problem=obstacle_of(reader, job, frozenset() if reports is None else reports.down),
        space=_fit(reports, job) if reports is not None and job.phase is Phase.PLANNED else None,
    )


async def _check_caller(ports: Ports, caller: Author | None) -> None:
    """Raises S3Error AccessDenied for a visitor of the console who may not grant permissions."""
    await ports.registry.barrier()
    await authors.check(ports, caller, [needs.Need(_GRANTING, admin_resource(_GRANTING, ""))])


def _options_of(request: calls.BeginImport, node: NodeId) -> Options:
    if bool(request.url) == bool(request.path):
        raise _refusal(Message("imports.url-or-path"))
    if request.path and (not request.path.startswith("/") or "\0" in request.path):
        raise _refusal(Message("imports.relative-path"))
    if request.url and not (request.access_key and request.secret_key):
        raise _refusal(Message("imports.no-keys"))
    return Options(
        str(PurePosixPath(request.path)) if request.path else _endpoint(request.url),
        node if request.path else "",
        tuple(sorted(set(request.buckets))),
        includes_users=not request.no_users,
        keeps_deleted=request.keep_deleted,
        only_compares=request.only_compare,
    )


def _endpoint(url: str) -> str:
    try:
        endpoint, bucket, _ = split_url(url, _EXPECTED_URL)
    except ValueError as error:
        raise _refusal(message_of(error)) from error
    if bucket or not endpoint:
        raise _refusal(Message("imports.bucket-in-url"))
    return endpoint


def _job(reader: Reader, job_id: int) -> Import:
    job = imports.current(reader)
    if job is None:
        raise _refusal(Message("imports.not-found"))
    if job_id not in (0, job.id):
        raise _refusal(Message("imports.replaced"))
    return job


def _may_lack_its_node(job: Import, ports: Ports) -> bool:
    is_elsewhere = job.phase.is_running and job.options.node not in ("", ports.node)
    return is_elsewhere and ports.clock.now() - job.changed_at > 1000 * limits.import_stalled_seconds


def _fit(reports: Reports, job: Import) -> ImportFit:
    needed, usable = needed_bytes(reports, job.plan.copied_bytes, job.plan.copied_versions), usable_bytes(reports)
    return ImportFit(needed, usable, needed <= usable)


def _refusal(message: Message) -> Rejected:
    return Rejected(Reason.INVALID_COMMAND, message)
