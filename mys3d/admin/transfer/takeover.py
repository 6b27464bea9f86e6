"""Answers the calls about a takeover. Each function raises Rejected or Unavailable."""

from functools import partial

from mys3d.admin import calls
from mys3d.admin.calls import ImportRecords, TakeoverStatus
from mys3d.admin.handlers import handles
from mys3d.model.names import BucketName
from mys3d.ports import Ports
from mys3d.registry import imported, imports, queries


@handles(calls.ShowTakeover)
async def show_takeover(ports: Ports) -> TakeoverStatus:
    takeover = ports.takeover()
    await takeover.refresh()
    return TakeoverStatus(takeover.state)


@handles(calls.AcceptTakeover)
async def accept_takeover(ports: Ports, request: calls.AcceptTakeover) -> TakeoverStatus:
    await ports.registry.barrier()
    await ports.takeover().accept(request.id)
    return await show_takeover(ports)


@handles(calls.ListImportRecords)
async def list_records(ports: Ports, request: calls.ListImportRecords) -> ImportRecords:
    """A bucket that was deleted has no records."""
    await ports.registry.barrier()
    view = ports.registry.view()
    bucket = queries.bucket(view, BucketName(request.bucket))
    if bucket is None or imports.is_forgetting(view):
        return ImportRecords({}, "")
    page = await ports.registry.scan(partial(imported.local_page, bucket=bucket.id, after=request.after))
    versions = {str(local.key): records for local in page if (records := _records_of(local, request.deleted))}
    return ImportRecords(versions, page[-1].key if page else "")


def _records_of(local: imported.LocalKey, includes_deleted: bool) -> list[str]:
    """A record does not say why its version is gone: a client may have deleted it, or it was given up as lost."""
    present = {version.id for version in local.versions}
    entries = (entry for version, entry in local.ledger.items() if includes_deleted or version in present)
    return [(entry.source + entry.stamp + entry.state).hex() for entry in entries if not entry.failure]
