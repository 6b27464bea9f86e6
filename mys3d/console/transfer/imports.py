"""Import another store: source, plan, progress, comparison.

Nothing is copied before the plan was shown and confirmed. The import runs in the cluster, so its page can be closed.
No page shows the keys of the source again.
"""

import re
from typing import Final

import trio
from msgspec.structs import replace
from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls import ImportFindings, ImportState
from mys3d.admin.transfer.targets import mistake_in_authority
from mys3d.console.frame import drawing
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.duties.duty import own_name
from mys3d.errors import Reason, Rejected
from mys3d.model.imports import Phase
from mys3d.remote.address import split_url

_SEPARATORS: Final = re.compile(r"[\s,;]+")


@page("/imports")
async def show(visit: Visit) -> Response:
    status = await visit.visitor.ask(calls.ShowImport())
    job, after, listed = status.job, int(visit.given.get("after", "0")), ImportFindings([], 0)
    if job is not None and job.phase in (Phase.PLANNED, Phase.DONE):
        listed = await visit.visitor.ask(calls.ListImportFindings(job.id, after))
    return await visit.show_list(
        "imports.html",
        job=job,
        paused=status.paused_buckets,
        finish_refusal=status.finish_refusal,
        listed=listed,
        is_continued=after > 0,
    )


@page("/import-source")
async def show_form(visit: Visit) -> Response:
    """It begins with the options of the last import."""
    job = (await visit.visitor.ask(calls.ShowImport())).job
    if job is not None and job.phase.is_running:
        return visit.go("imports")
    is_locked_out = await visit.visitor.is_locked_out(calls.BeginImport)
    return visit.show("import_source.html", job=job, node=own_name(visit.visitor.ports), is_locked_out=is_locked_out)


@page("/begin-import", "POST")
async def begin(visit: Visit) -> Response:
    """Wait a moment for the first answer of the source, so that a mistake is shown in the form."""
    request = _request(visit)
    place = "url" if request.url else "path"
    with visit.field(place):
        job = (await visit.visitor.ask(request)).job
    with trio.move_on_after(limits.console_import_wait_seconds):
        while job is not None and job.phase.is_running and job.source.is_empty:
            await trio.sleep(limits.console_import_poll_seconds)
            job = (await visit.visitor.ask(calls.ShowImport())).job
    if job is not None and job.phase is Phase.FAILED:
        raise FieldError(job.error.field or place, drawing.as_sentence(visit.say(job.error)))
    return visit.go("imports")


@page("/confirm-import", "POST")
async def confirm(visit: Visit) -> Response:
    job, ignores_space = await _shown_job(visit), "ignore_space" in visit.given
    if job.space is not None and not job.space.fits and not ignores_space:
        raise FieldError("ignore_space", visit.t("The import does not fit. Add disks, or choose fewer buckets."))
    if deleted := job.plan.deleted_versions:  # otherwise the plan has said all, and nothing is lost
        loss = visit.tn(
            deleted,
            "This deletes {count} imported version that the source no longer has.",
            "This deletes {count} imported versions that the source no longer has.",
        )
        visit.confirm(visit.t("Import from {source}?", source=job.address), loss, button=visit.t("Start the import"))
    await visit.visitor.ask(calls.ConfirmImport(job.id, ignores_space))
    return visit.go("imports")


@page("/cancel-import", "POST")
async def cancel(visit: Visit) -> Response:
    job = await _shown_job(visit)
    if job.pass_number:
        visit.confirm(
            visit.t("Cancel the import?"),
            visit.t("Objects that were not copied yet stay missing, and the keys of the source are discarded."),
            visit.t("What was copied stays. Another import continues from there."),
            button=visit.t("Cancel the import"),
        )
    await visit.visitor.ask(calls.CancelImport(job.id))
    return visit.go("imports")


@page("/finish-import", "POST")
async def finish(visit: Visit) -> Response:
    if not visit.is_confirmed():
        paused = (await visit.visitor.ask(calls.ShowImport())).paused_buckets
        shown = limits.console_examples_max
        resumed = visit.tn(
            len(paused),
            "The lifecycle rules of {count} bucket start to delete objects: {names}",
            "The lifecycle rules of {count} buckets start to delete objects: {names}",
            names=", ".join(paused[:shown]) + (", …" if len(paused) > shown else "."),
        )
        forgotten = visit.t("A later import no longer updates or deletes the objects that were imported so far.")
        effects = (resumed, forgotten) if paused else (forgotten,)
        visit.confirm(visit.t("Finish the migration?"), *effects, button=visit.t("Finish the migration"))
    await visit.visitor.ask(calls.FinishImport())
    return visit.go("imports", visit.t("The migration is finished."))


async def _shown_job(visit: Visit) -> ImportState:
    """The import that the page showed. Raises Rejected NO_SUCH_IMPORT if another one has replaced it."""
    job = (await visit.visitor.ask(calls.ShowImport())).job
    if job is None or job.id != int(visit.given["id"]):
        raise Rejected(Reason.NO_SUCH_IMPORT)
    return job


def _request(visit: Visit) -> calls.BeginImport:
    """Raises FieldError."""
    given = visit.given
    buckets = tuple(filter(None, _SEPARATORS.split(given.get("buckets", ""))))
    if len(buckets) > limits.import_buckets_max:
        raise FieldError("buckets", visit.t("Name at most {most} buckets, or none.", most=limits.import_buckets_max))
    request = calls.BeginImport(
        buckets=buckets,
        no_users="no_users" in given,
        keep_deleted="keep_deleted" in given,
        only_compare="only_compare" in given,
    )
    if given.get("kind") != "volume":
        return _with_store(visit, request)
    path = given.get("path", "").strip()
    if not path.startswith("/") or not path.isprintable():
        raise FieldError("path", visit.t("Enter an absolute path, such as {example}.", example="/old/data"))
    return replace(request, path=path)


def _with_store(visit: Visit, request: calls.BeginImport) -> calls.BeginImport:
    """A bucket in the URL becomes the only one that is imported."""
    names = ("access_key", "secret_key", "session_token", "authority")
    fields = {name: visit.given.get(name, "").strip() for name in names}
    expected = FieldError("url", visit.t("Enter the URL of the S3 API, such as http://minio.example.org:9000."))
    try:
        endpoint, bucket, prefix = split_url(visit.given.get("url", "").strip(), "")
    except ValueError as error:
        raise expected from error
    if not endpoint or prefix or (bucket and request.buckets):
        raise expected
    for name in ("access_key", "secret_key"):
        if not fields[name]:
            raise FieldError(name, visit.t("Enter the access key and its secret key."))
    if mistake_in_authority(fields["authority"]):
        raise FieldError("authority", visit.t("Paste certificates in PEM format, without a private key."))
    region = visit.given.get("region", "").strip() or request.region
    return replace(request, url=endpoint, buckets=(bucket,) if bucket else request.buckets, region=region, **fields)
