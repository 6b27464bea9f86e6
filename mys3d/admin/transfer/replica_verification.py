"""Compares a bucket with its replication target, page by page.

Invariant: one call compares a bounded number of versions and bytes, and returns where the next one continues. No copy
is deleted or written here: a repair only queues versions. One that changes meanwhile is not reported.
"""

import os.path

import msgspec
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.calls.replication import ReplicaDifference, VerifiedPage
from mys3d.admin.handlers import handles
from mys3d.admin.transfer.replication import route_to
from mys3d.auth.vault import Vault
from mys3d.duties.replication import probing
from mys3d.duties.replication.newer_replicas import Finding, explain
from mys3d.duties.replication.replica_comparison import Kind, compare, compare_bytes
from mys3d.duties.replication.route import Route, has_customer_key
from mys3d.errors import Damaged, Reason, Rejected, Unavailable, message_of
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.names import ObjectKey, VersionId
from mys3d.ports import Ports
from mys3d.registry import faults, histories, listing, replication, versions
from mys3d.registry.commands import ResendCopies
from mys3d.registry.listing import Entry
from mys3d.registry.replication import Copy, State
from mys3d.remote.errors import Refused, bounded
from mys3d.s3 import version_ids


class _Cursor(msgspec.Struct, frozen=True, omit_defaults=True):
    """Where a comparison continues.

    It has two phases. The first walks the versions of this bucket, and can stop inside a large one, so that a call
    reads a bounded number of bytes. The second walks the listing of the target, because only that shows the keys which
    this bucket does not have.
    """

    key: str = ""  # after this version
    version: int | None = None
    reading: int = 0  # the next version, if a part of its bytes was compared
    offset: int = 0
    token: str | None = None  # of the target's listing; None: the versions here come first


@handles(calls.VerifyReplication)
async def verify(ports: Ports, vault: Vault, request: calls.VerifyReplication) -> VerifiedPage:
    """Raises Rejected, Unavailable, OutcomeUnknown."""
    cursor = _parse(request.cursor)
    route = await route_to(ports, vault, request.bucket, request.name)
    await probing.refresh(ports, route.bucket, route.remote, route.rules)
    page = _Page(route, request)
    following = await (page.compare_versions(cursor) if cursor.token is None else page.find_extras(cursor.token))
    page.result.cursor = "" if following is None else msgspec.json.encode(following).decode()
    page.result.awaits_resume = histories.is_paused(ports.registry.view(), route.remote.target)
    page.result.differences.sort(key=lambda each: (each.key, each.version))
    return page.result


def _parse(text: str) -> _Cursor:
    try:
        cursor = msgspec.json.decode(text or "{}", type=_Cursor)
    except msgspec.DecodeError as error:
        raise Rejected(Reason.INVALID_COMMAND, Message("replica_differences.invalid-cursor")) from error
    if faults.number(cursor.version or 0) or faults.number(cursor.offset):
        raise Rejected(Reason.INVALID_COMMAND, Message("replica_differences.invalid-cursor"))
    return cursor


class _Page:
    def __init__(self, route: Route, request: calls.VerifyReplication) -> None:
        self.result = VerifiedPage(
            compared_count=0, read_bytes=0, uncompared_count=0, retained_count=0, differences=[], cursor=""
        )
        self._route, self._request, self._registry = route, request, route.ports.registry
        self._rules = route.rules
        if not route.rules.is_enabled(route.link.target):  # a paused target lacks what is written meanwhile
            self._rules = replace(
                route.rules, rules=tuple(replace(each, is_enabled=True) for each in route.rules.rules)
            )
        self._prefixes = [rule.prefix for rule in route.rules.rules if rule.target == route.link.target]
        self._prefix = os.path.commonprefix(self._prefixes)  # noqa: RUF071 # keys are not paths
        self._requests = trio.Semaphore(limits.replication_requests_max)
        self._outage: Unavailable | None = None

    async def compare_versions(self, cursor: _Cursor) -> _Cursor:
        start = listing.Start(cursor.key, None if cursor.version is None else VersionId(cursor.version))
        page = await self._registry.scan(
            lambda rows: listing.list_versions(
                rows, self._route.bucket, self._prefix, "", start, limits.replication_verify_versions_max
            )
        )
        spans, following = self._spans(page, cursor)
        found: list[tuple[Entry, Copy | None, Finding]] = []
        async with trio.open_nursery() as nursery:
            for entry, span in spans:
                nursery.start_soon(self._compare, entry, span, found)
        if self._outage is not None:
            raise self._outage
        await self._registry.barrier()
        for entry, copy, finding in [each for each in found if self._is_unchanged(*each[:2])]:
            await self._report(entry, copy, finding)  # a repair changes the copies of newer versions too
        if following.offset and any(entry.version.id == following.reading for entry, _, _ in found):
            return _Cursor(spans[-1][0].key, following.reading)  # the rest of its bytes would tell nothing new
        return following

    def _spans(self, page: listing.Page, cursor: _Cursor) -> tuple[list[tuple[Entry, range]], _Cursor]:
        """The versions that this call compares, each with the bytes that it reads."""
        spans, room = [], limits.replication_verify_bytes_max
        for entry in page.entries:
            start = cursor.offset if cursor.reading == entry.version.id else 0
            span = range(start, entry.version.length if self._request.read_data else 0)[:room]
            spans.append((entry, span))
            room -= len(span)
            if self._request.read_data and span.stop < entry.version.length:
                if not span:
                    return spans[:-1], cursor
                return spans, _Cursor(cursor.key, cursor.version, entry.version.id, span.stop)
            cursor = _Cursor(entry.key, entry.version.id)
        return spans, cursor if page.is_truncated else _Cursor(token="")

    def _copy_of(self, entry: Entry) -> Copy | None:
        return replication.copy_of(self._registry.view(), self._route.link.id, entry.key, entry.version.id)

    def _is_unchanged(self, entry: Entry, copy: Copy | None) -> bool:
        view, bucket = self._registry.view(), self._route.bucket
        if entry.is_latest:
            now = versions.newest(view, bucket, entry.key)
        else:
            now = versions.made_at(view, bucket, entry.key, entry.version.id)
        return now == entry.version and self._copy_of(entry) == copy

    async def _compare(self, entry: Entry, span: range, found: list[tuple[Entry, Copy | None, Finding]]) -> None:
        async with self._requests:
            if self._outage is not None:
                return
            copy, can_repair = self._copy_of(entry), True
            try:
                differences = self._known_differences(entry, copy)
                if differences is None:
                    assert copy is not None, "a version without a copy row needs no request"
                    if differences := await self._compare_with_target(entry, copy, span):
                        differences, can_repair = await explain(self._route, entry, copy, differences)
            except Unavailable as error:
                if not isinstance(error, Refused) or error.is_transient:
                    self._outage = error
                differences = {Kind.UNREADABLE: message_of(error)}
            except (Rejected, Damaged) as error:
                cause = message_of(error).received_as(str(error))
                differences = {Kind.UNREADABLE: Message("replica_differences.unreadable", cause=cause)}
        if differences:
            found.append((entry, copy, Finding(differences, can_repair)))

    def _known_differences(self, entry: Entry, copy: Copy | None) -> dict[Kind, Message] | None:
        """What the registry tells. None: the target has to be asked."""
        route, version = self._route, entry.version
        if version.is_replica:
            return {}
        if copy is None and self._rules.rule_for(route.link.target, entry.key, version, route.link.since) is None:
            return {}
        if copy is not None and copy.has_failed:
            job = replication.job_of(self._registry.view(), route.link.id, copy)
            return {Kind.FAILED: recognize(job.failure if job else "")}
        if copy is None or copy.sequence or (copy.remote.state is State.PRESENT and copy.remote.edits != version.edits):
            return {Kind.PENDING: Message("replica_differences.pending")}
        if fault := route.capabilities.fault_of_key(entry.key):
            return {Kind.KEY: fault}
        if copy.remote.state is State.SKIPPED and route.capabilities.obeys_version_ids:
            return {Kind.MISSING: Message("replica_differences.skipped")}
        return None

    async def _compare_with_target(self, entry: Entry, copy: Copy, span: range) -> dict[Kind, Message]:
        route, key, version = self._route, entry.key, entry.version
        version_id = "" if entry.is_latest else route.version_id(key, version.id, copy)
        is_kept = entry.is_latest or (version_id and not version.is_marker)
        if not is_kept or copy.remote.state is not State.PRESENT or has_customer_key(version):
            self.result.uncompared_count += not span.start
            return {}
        differences = {}
        if not span.start:
            differences = (await compare(route, key, version, version_id)).differences
            self.result.compared_count += 1
        if span and not differences.keys() & {Kind.MISSING, Kind.SIZE}:
            if detail := await compare_bytes(route, key, version, version_id, span):
                differences[Kind.DATA] = detail
            self.result.read_bytes += len(span)
        return differences

    async def _report(self, entry: Entry, copy: Copy | None, finding: Finding) -> None:
        route, differences, is_queued = self._route, finding.differences, False
        can_repair = finding.can_repair and not differences.keys() & {Kind.PENDING, Kind.FAILED, Kind.UNREADABLE}
        if route.remote.site and copy is not None and copy.remote.state is State.SKIPPED:
            can_repair = False  # a mys3d takes no version beneath a newer one
        if self._request.repair and can_repair:
            try:
                await self._registry.propose(ResendCopies(route.bucket, route.link.id, entry.key, entry.version.id))
                is_queued = True
            except Rejected as refusal:
                if refusal.reason is not Reason.TOO_MANY:
                    raise
        for kind, detail in differences.items():
            self._add(
                entry.key, version_ids.of(entry.version), kind, detail, can_repair=can_repair, is_queued=is_queued
            )

    def _add(self, key: str, version: str, kind: Kind, detail: Message, *, can_repair: bool, is_queued: bool) -> None:
        self.result.differences.append(
            ReplicaDifference(
                key=key,
                version=version,
                kind=kind,
                detail=bounded(detail),
                can_repair=can_repair,
                is_queued=is_queued,
            )
        )

    async def find_extras(self, token: str) -> _Cursor | None:
        """Look for current objects at the target whose key has no version here."""
        route = self._route
        page = await route.remote.client.call(
            "ListObjectsV2",
            Prefix=self._prefix,
            EncodingType="url",
            MaxKeys=limits.replication_verify_versions_max,
            **({"ContinuationToken": token} if token else {}),  # type: ignore[arg-type] # not one of its own options
        )
        await self._registry.barrier()
        for key in (ObjectKey(each.get("Key", "")) for each in page.get("Contents", ())):
            is_covered = key.startswith(tuple(self._prefixes)) and probing.PROBE_NAME not in key
            if not is_covered or versions.newest(self._registry.view(), route.bucket, key) is not None:
                continue
            if route.rules.copies_deletes(route.link.target, key):
                self._add(key, "", Kind.EXTRA, Message("replica_differences.extra"), can_repair=False, is_queued=False)
            else:
                self.result.retained_count += 1
        if page.get("IsTruncated") is False:
            return None
        if page.get("NextContinuationToken", token) in ("", token):
            raise Unavailable(Message("replica_differences.no-next-page"))
        return _Cursor(token=page["NextContinuationToken"])
