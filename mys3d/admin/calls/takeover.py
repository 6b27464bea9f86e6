"""Calls about the MinIO volume that a node has taken over."""

from typing import Annotated

import msgspec
from msgspec import Meta

from mys3d.admin.calls.table import Bucket, Request, Right, call
from mys3d.model.imports import TakeoverState


class TakeoverStatus(msgspec.Struct, frozen=True):
    takeover: TakeoverState | None  # None: the node that is called has not taken over a volume


class ImportRecords(msgspec.Struct, frozen=True):
    versions: dict[str, list[str]]  # by key: for each imported version, digests of its source, identity, tags and lock
    after: str  # empty: this is the last page


@call("takeover-status", Right.READ, needs_majority=False)
class ShowTakeover(Request[TakeoverStatus], frozen=True):
    """Look at the MinIO volume that this node has taken over."""


@call("takeover-accept", Right.ACCESS)
class AcceptTakeover(Request[TakeoverStatus], frozen=True):
    """Accept that the differences of a takeover's import are missing here, so that the node becomes ready."""

    id: Annotated[int, Meta(ge=1, le=2**62, description="The id of the import whose differences were read.")]


@call("import-records", Right.ACCESS, is_local=True, reads=lambda _: True)
class ListImportRecords(Request[ImportRecords], frozen=True):
    """List the versions that imports have copied into a bucket. Each call returns one page."""

    bucket: Bucket
    after: Annotated[str, Meta(description="Continue: `after` of the previous response.")] = ""
    deleted: Annotated[bool, Meta(description="Also those that this cluster no longer has.")] = False
