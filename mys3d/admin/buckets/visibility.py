"""What the caller of a search may see of one bucket.

Invariant: a key is visible only if a listing that the caller may request would show it, and no policy denies the
listing of its folder. A search starts only where the caller may list, so it cannot probe for hidden names.
Source: docs/decisions/0126-searches-scan-the-registry.md.
"""

from functools import partial
from typing import Final, NamedTuple

from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.auth import authors, needs
from mys3d.auth.descriptions import May
from mys3d.auth.needs import Need
from mys3d.errors import Reason, Rejected, S3Error
from mys3d.messages import Message
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket
from mys3d.model.objects import Version
from mys3d.model.snapshots import Snapshot
from mys3d.policy.decide import Verdict, admin_resource
from mys3d.policy.work import Exhausted
from mys3d.ports import Ports
from mys3d.registry.snapshot_buckets import view_of
from mys3d.registry.transaction import Reader


class Place(NamedTuple):
    """A prefix of a bucket, or of one of its snapshots."""

    name: str  # as the caller calls the bucket
    bucket: Bucket
    prefix: str
    snapshot: Snapshot | None = None

    def rows(self, reader: Reader) -> Reader:
        """Raises Rejected NO_SUCH_BUCKET: the snapshot was deleted meanwhile."""
        view = reader if self.snapshot is None else view_of(reader, self.bucket.id, self.snapshot)
        if view is None:
            raise Rejected(Reason.NO_SUCH_BUCKET, self.name)
        return view


class Listable:
    """The folders of a place in which a caller may list objects, or versions. `look` has to come first."""

    def __init__(self, ports: Ports, caller: Author | None, place: Place, *, has_versions: bool = False) -> None:
        self._ports: Final = ports
        self._caller: Final = caller
        self._place: Final = place
        self._need: Final = needs.to_list(place.bucket, place.prefix, has_versions=has_versions)
        self._known: Final[dict[str, bool]] = {}
        self._is_recursive = False  # it may list the place without a delimiter
        self.is_whole = caller is None  # every folder is visible

    async def look(self) -> bool:
        """False: the caller may not list the place itself, so none of it is visible."""
        if self._caller is None:
            return True
        verdict = await _decide(self._ports, self._caller, self._need)
        if verdict is not None and verdict.is_allowed:
            self._is_recursive, self.is_whole = True, not verdict.has_policies
        return self._is_recursive or await self.has("")

    async def has(self, folder: str) -> bool:
        """Whether the keys directly in a folder are visible."""
        if self.is_whole or self._caller is None:
            return True
        prefix = max(folder, self._place.prefix, key=len)
        if prefix not in self._known:
            if len(self._known) >= limits.search_results_max:
                self._known.clear()
            need = replace(self._need, query={"prefix": prefix, "delimiter": "/"})
            verdict = await _decide(self._ports, self._caller, need)
            is_visible = verdict is not None and (verdict.is_allowed or (self._is_recursive and not verdict.is_denied))
            self._known[prefix] = is_visible
        return self._known[prefix]


async def may_list_trash(ports: Ports, caller: Author | None, bucket: Bucket) -> bool:
    action = calls.right_to(calls.ListTrash)
    return await _has(ports, caller, Need(action, admin_resource(action, bucket.name)))


async def check_snapshots_readable(ports: Ports, caller: Author | None, bucket: Bucket) -> None:
    """Raises S3Error AccessDenied. It does not name the bucket, of which the caller may have given only the id."""
    need = needs.to_read_snapshots(bucket)
    if not await _has(ports, caller, need):
        raise S3Error("AccessDenied", Message("s3.snapshot-permission", name=need.action))


def may_with(ports: Ports, caller: Author | None, place: Place, key: str, version: Version) -> May:
    """The decisions on the current version of an object."""
    return partial(_may, ports, caller, place, key, version)


async def _may(ports: Ports, caller: Author | None, place: Place, key: str, version: Version, action: str) -> bool:
    if caller is None:
        return True
    resources = [needs.place_of(place.bucket, key, version)]
    if place.snapshot is not None:
        resources = needs.places_in_snapshot(ports.registry.view(), place.bucket, key, version)
    return all([await _has(ports, caller, Need(action, resource)) for resource in resources])


async def _has(ports: Ports, caller: Author | None, need: Need) -> bool:
    if caller is None:
        return True
    verdict = await _decide(ports, caller, need)
    return verdict is not None and verdict.is_allowed


async def _decide(ports: Ports, caller: Author, need: Need) -> Verdict | None:
    """None: the policies are too expensive, which S3 refuses too. An error would reveal that something is hidden."""
    try:
        return await authors.decide(ports, caller, need)
    except Exhausted:
        return None
