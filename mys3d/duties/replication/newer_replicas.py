"""Keeps a restored cluster from replacing what its former history has replicated since.

Invariant: a request for a version that was written before replication was resumed replaces, hides or deletes an object
at the target only if that was just seen to be a version that this cluster has. No date decides this. A mys3d needs no
such check: it keeps all versions, and orders them by their origins.
Source: docs/decisions/0132.
"""

from itertools import islice
from typing import Final, NamedTuple

from mys3d import limits
from mys3d.duties.replication.remote_bucket import Stored, version_in
from mys3d.duties.replication.replica_comparison import Kind, has_bytes_of, has_description_of, tags_there
from mys3d.duties.replication.route import Route, Unsupported, has_customer_key
from mys3d.messages import Message
from mys3d.model.locks import Lock
from mys3d.model.names import ObjectKey, VersionId
from mys3d.model.objects import Edits, Origin, Version
from mys3d.registry import histories, replica_status, replicas
from mys3d.registry.histories import History
from mys3d.registry.listing import Entry
from mys3d.registry.replication import Copy, Job, State

HELD_BACK: Final = Message("replication.held-back")


class Finding(NamedTuple):
    """How a version differs from what the target has."""

    differences: dict[Kind, Message]
    can_repair: bool = True  # False: sending it again would be held back, or would change nothing


class NewerReplicas:
    """The checks of one job. They raise Unsupported to hold it back, and Unavailable if the target does not tell."""

    def __init__(self, route: Route, job: Job) -> None:
        view = route.ports.registry.view()
        self._route, self._job = route, job
        history = histories.current(view)
        self._history: Final = history
        self._may_overwrite: Final = history is not None and _may_overwrite(route, history)

    def is_inherited(self) -> bool:
        """True if the job's version is from before the present history, and newer replicas are protected."""
        return self._history is not None and not self._may_overwrite and self._job.version <= self._history.branch.index

    def overwriting_origin(self, origin: Origin) -> Origin:
        """The origin with which a mys3d takes a version that it has refused as superseded, if that is allowed."""
        if self._history is None or not self._may_overwrite or self._job.version > self._history.branch.index:
            return origin
        return histories.adopted_origin(self._history, origin, self._job.version)

    async def check_upload(self, version: Version) -> None:
        """Before a version or a marker becomes current at the target."""
        route, key = self._route, self._job.key
        # A client has deleted what it saw here, which need not be what the target has.
        history = self._protecting(self._last_sent() if version.is_marker else version.id)
        if history is None or (version.id > history.branch.index and self._keeps_versions(key)):
            return
        stored = await route.remote.stored(key)
        if stored is None or (stored.is_marker and version.is_marker):
            return
        await self._require_known(history, stored, "", compares_description=True)

    async def check_change(self, version_id: str = "", *, was_sent: bool = True) -> None:
        """Before a deletion or an edit. An id names a single version, but any write can replace the null version."""
        concerned = self._job.version if was_sent else self._last_sent()
        history = self._protecting(concerned) if version_id in ("", "null") else None
        stored = None if history is None else await self._route.remote.stored(self._job.key, version_id)
        if history is not None and stored is not None and not stored.is_marker:
            await self._require_known(history, stored, version_id, compares_description=False)

    async def check_edits(self, version: Version, sent: Edits, version_id: str) -> None:
        """The former history may also have changed the tags or the legal hold of this very copy again."""
        await self.check_change(version_id)
        if (history := self._protecting(version.id)) is None:
            return
        edits, route = version.edits, self._route
        if sent.tags != edits.tags <= history.began_at:
            tags = await tags_there(route, self._job.key, version_id)
            if tags and tags != dict(version.content.tags):
                raise Unsupported(HELD_BACK)
        if 0 < edits.hold <= history.began_at and edits.hold != sent.hold and not (version.lock or Lock()).is_held:
            stored = await route.remote.stored(self._job.key, version_id)
            if stored is not None and stored.may_be_held:
                raise Unsupported(HELD_BACK)

    def _last_sent(self) -> VersionId:
        """The nearest version beneath the job's that has reached the target. 0: none has, so anything may be there."""
        older = self._route.neighbours(self._job.key, self._job.version, older=True)
        return next((version for version, copy in older if copy.remote.state is State.PRESENT), VersionId(0))

    def _protecting(self, version: VersionId) -> History | None:
        """None: requests for this version need no check."""
        history = self._history
        if history is None or self._may_overwrite or self._route.remote.site or version > history.resumed_index:
            return None
        return history

    def _keeps_versions(self, key: ObjectKey) -> bool:
        """MinIO keeps only one version of a key that ends with a slash."""
        capabilities = self._route.capabilities
        return capabilities.obeys_version_ids and capabilities.versioning == "Enabled" and not key.endswith("/")

    async def _require_known(
        self, history: History, stored: Stored, version_id: str, *, compares_description: bool
    ) -> None:
        route, key = self._route, self._job.key
        if stored.etag and stored.etag == self._job.replaces:
            return
        newest = replicas.newest_first(route.ports.registry.view(), route.bucket, key)
        for version in list(islice(newest, limits.replication_step_max)):
            if stored.is_marker and version.is_marker:
                return
            if stored.is_marker or version.is_marker or has_customer_key(version):
                continue
            # An operator who has uploaded the replica again has decided what to keep of it.
            is_exact = compares_description and version.id <= history.branch.index
            if await has_bytes_of(route, key, version, stored, version_id) and (
                not is_exact or await has_description_of(route, key, version, stored)
            ):
                return
        raise Unsupported(HELD_BACK)


async def explain(route: Route, entry: Entry, copy: Copy, differences: dict[Kind, Message]) -> Finding:
    """Distinguish damage from later writes of the former history, without a download. Raises Unavailable."""
    key, version, history = entry.key, entry.version, histories.current(route.ports.registry.view())
    if history is None or version.id > history.resumed_index or (current := await route.remote.stored(key)) is None:
        return Finding(differences)
    copy_id = route.version_id(key, version.id, copy)
    has_copy = bool(copy_id) and await route.remote.stored(key, copy_id) is not None
    # Even with consent, a mys3d takes no version twice, and only the newest one on top of a later one.
    is_taken = not route.remote.site or (entry.is_latest and bool(copy_id) and not has_copy)
    can_overwrite = is_taken and _may_overwrite(route, history)
    if entry.is_latest and has_copy and current.is_marker:
        return Finding({Kind.NEWER: Message("replica_differences.newer-marker")}, can_overwrite)
    if entry.is_latest and has_copy and current.head and (version_in(current.head) or "null") != copy_id:
        return Finding({Kind.NEWER: Message("replica_differences.newer-version")}, can_overwrite)
    known = _known_version(route, key, current)
    is_edited = known == version.id and bool(differences.keys() & {Kind.TAGS, Kind.METADATA})
    if known is not None and not is_edited:
        return Finding(differences, not route.remote.site or known < version.id)
    doubts = {kind: Message("replica_differences.may-be-newer", cause=each) for kind, each in differences.items()}
    return Finding(doubts, can_overwrite)


def _may_overwrite(route: Route, history: History) -> bool:
    consent = replica_status.consent_of(route.ports.registry.view(), route.bucket, route.remote.target)
    return consent.overwrites == history.branch.offset


def _known_version(route: Route, key: ObjectKey, stored: Stored) -> VersionId | None:
    """The newest local version that matches the target's object by its ETag."""
    newest = replicas.newest_first(route.ports.registry.view(), route.bucket, key)
    for version in islice(newest, limits.replication_step_max):
        if version.is_marker == stored.is_marker and (version.is_marker or version.etag == stored.etag):
            return version.id
    return None
