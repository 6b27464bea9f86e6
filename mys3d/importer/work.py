"""Connects an import to its source, runs it, and saves its progress meanwhile."""

import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin.transfer import import_control
from mys3d.api.services import Services
from mys3d.config.sources import EMPTIED_NAME
from mys3d.errors import Unavailable
from mys3d.importer.job import Job
from mys3d.importer.live.store import open_store
from mys3d.importer.progress import Progress, shortened
from mys3d.importer.setup import Setup
from mys3d.importer.source import OpenSource, Source, Unusable
from mys3d.importer.transfer import Transfers
from mys3d.importer.volume.reader import open_volume
from mys3d.importer.walk import first_of
from mys3d.messages import Message
from mys3d.model.imports import Import, Options, Phase
from mys3d.ports import Ports
from mys3d.ports.asking import statuses
from mys3d.remote.address import Address, Credentials

log = structlog.get_logger("mys3d.importer")

OwnJob = Callable[[], Import | None]  # the job that this node has to run now


async def open_source(ports: Ports, options: Options, address: Address, credentials: Credentials) -> Source:
    # What is missing in a volume whose files we have deleted was not deleted by a client.
    may_delete = not (options.keeps_deleted or options.only_compares)
    if options.node:
        if may_delete and await trio.to_thread.run_sync(os.path.lexists, Path(options.address, EMPTIED_NAME)):
            raise Unusable(Message("takeover.files-deleted", path=options.address))
        return await open_volume(ports, Path(options.address))
    store = await open_store(ports, address, credentials)
    if may_delete:
        await _refuse_emptied(ports, store.identity)
    return store


async def _refuse_emptied(ports: Ports, identity: str) -> None:
    """Raises Unusable if this is a MinIO that runs on a volume which a member has emptied."""
    with suppress(Unavailable):  # a volume that cannot be read must not stop the import of another store
        await ports.takeover().refresh()
    for state in (ports.takeover().state, *(each.takeover for each in (await statuses(ports)).values())):
        if state is not None and state.emptied_source == identity:
            raise Unusable(Message("takeover.files-deleted", path=state.path))


async def run_import(ports: Ports, services: Services, opener: OpenSource, progress: Progress, own_job: OwnJob) -> None:
    """Return when the job has ended, was cancelled, or belongs to another node. Raises its first error."""
    try:
        source = await opener(ports, progress.job.options, *import_control.source_of(ports, services.vault))
        setup = Setup(services, source.identity)
        transfers = Transfers(ports, services.budget, source, setup.encryption_for)
        async with trio.open_nursery() as nursery:
            nursery.start_soon(_keep_saving, progress, transfers, own_job, nursery.cancel_scope)
            await Job(ports, source, setup, transfers, progress).run()
            nursery.cancel_scope.cancel()
    except ExceptionGroup as group:
        raise first_of(group) from None


async def _keep_saving(progress: Progress, transfers: Transfers, own_job: OwnJob, work: trio.CancelScope) -> None:
    """Also ends the work when the job was cancelled, or this node no longer leads."""
    counted_before = progress.job.copied.copied_bytes + _copied_in_walk(progress.job)
    while True:
        await trio.sleep(limits.import_save_seconds)
        own, job = own_job(), progress.job
        if own is None or own.id != job.id:
            work.cancel()
            return
        counted = job.copied.copied_bytes + _copied_in_walk(job) - counted_before
        moving = max(0, transfers.moved_bytes - counted) if job.phase is Phase.COPYING else 0
        error_text = shortened(transfers.retry_error) or ("" if moving > job.moving_bytes else job.error)
        progress.job = replace(job, moving_bytes=moving, error=error_text)
        try:
            await progress.save()
        except Unavailable as error:  # an election must not end the copy of a large object
            log.debug("import.not_saved", why=str(error))


def _copied_in_walk(job: Import) -> int:
    return job.walk.copied_bytes if job.phase is Phase.COPYING else 0
