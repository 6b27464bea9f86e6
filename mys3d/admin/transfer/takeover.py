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
    """A version that a client has deleted since keeps its record. A bucket that was deleted has none."""
    await ports.registry.barrier()
    view = ports.registry.view()
    bucket = queries.bucket(view, BucketName(request.bucket))
    if bucket is None or imports.is_forgetting(view):
        return ImportRecords({}, "")
    page = await ports.registry.scan(partial(imported.local_page, bucket=bucket.id, after=request.after))
    versions = {
        str(local.key): [(it.source + it.stamp + it.state).hex() for it in local.ledger.values() if not it.failure]
        for local in page
        if local.ledger
    }
    return ImportRecords(versions, page[-1].key if page else "")
