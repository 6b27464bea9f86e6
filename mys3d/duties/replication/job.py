"""One job of replication: brings the copy of one version up to date.

Invariant: a job compares the version as it is now with what the target is known to have, so it can run late or twice. A
version is sent only after the older ones of its key, unless those were refused for good, and never after a newer one. A
mys3d knows a replica by its origin. Another store knows it by the id that it gave, or has only the newest. After a
deletion there, the version that is current here is checked, and sent again if the target does not show it.
"""

from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from itertools import chain
from typing import Final

import msgspec
import structlog
from msgspec.structs import replace

from mys3d.auth import authors, needs
from mys3d.auth.needs import Need
from mys3d.duties.replication.newer_replicas import HELD_BACK, NewerReplicas
from mys3d.duties.replication.remote_bucket import ENCRYPTION, encryption_headers, version_in
from mys3d.duties.replication.replica_comparison import compare
from mys3d.duties.replication.route import Blocked, Route, Unsupported, has_customer_key, is_given_up, is_there
from mys3d.duties.replication.uploading import Upload, has_uneven_parts, retained_until
from mys3d.errors import S3Error, Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket
from mys3d.model.capabilities import Feature, Support
from mys3d.model.encryption import Method
from mys3d.model.locks import Lock
from mys3d.model.names import VersionId
from mys3d.model.objects import Edits, Replica, Version
from mys3d.model.replication import Replication, ReplicationRule, origin_of
from mys3d.policy.decide import Resource
from mys3d.ports import HttpAnswer
from mys3d.registry import buckets, members, versions
from mys3d.registry.commands import ResendCopies
from mys3d.registry.replication import Copy, Job, Remote, State
from mys3d.registry.transaction import Reader
from mys3d.remote.errors import Refused
from mys3d.s3 import replicas, xml
from mys3d.s3.replicas import ReplicaChange

_GONE: Final = ("NoSuchKey", "NoSuchVersion", "NoSuchUpload")
_NOT_SENT: Final = -1  # in `Edits`: differs from the time of every change, and from "never changed"

log = structlog.get_logger("mys3d.duties")


def needs_of(bucket: Bucket, rules: Iterable[ReplicationRule]) -> Iterator[Need]:
    """What the author of these rules needs, as far as it is known before the objects are."""
    for rule in (each for each in rules if each.is_enabled):
        place = Resource(bucket, rule.prefix + needs.ANY, tags=rule.tags)
        yield from (Need("s3:GetObject", place), Need("s3:GetObjectVersion", place))
        if rule.copies_markers:
            yield Need("s3:DeleteObject", place)
        if rule.copies_deletes:
            yield Need("s3:DeleteObjectVersion", place)


def with_authors(reader: Reader, rules: Replication, by_target: Mapping[str, Author | None]) -> Replication:
    """LIMIT: a node of release 0.2 would read over them, so while one is a member the rules are stored without."""
    if members.lowest_level(reader) < members.AUTHORS:
        return rules
    return replace(rules, authors=tuple((name, author) for name in rules.targets() if (author := by_target.get(name))))


def _needs_to_send(bucket: Bucket, key: str, version: Version | None) -> Iterator[Need]:
    """`version`: None for the deletion of one."""
    if version is None or version.is_marker:
        yield Need("s3:DeleteObjectVersion" if version is None else "s3:DeleteObject", Resource(bucket, key))
        return
    place, lock = needs.place_of(bucket, key, version), version.lock or Lock()
    yield from needs.to_read(bucket, key, version)
    yield Need("s3:GetObjectVersion", place)
    if lock.mode is not None:
        yield Need("s3:GetObjectRetention", place)
    if lock.is_held:
        yield Need("s3:GetObjectLegalHold", place)


class Copying:
    """`known` is what the target has, also after `run` has raised, and `origin` the name under which it has it."""

    def __init__(self, route: Route, job: Job, copy: Copy, save: Callable[[Remote], Awaitable[None]]) -> None:
        """`save` stores the id of an upload while the job goes on."""
        self.known, self.origin = copy.remote, copy.origin
        self._newer = NewerReplicas(route, job)
        self._route, self._job, self._copy, self._save = route, job, copy, save
        self._remote, self._registry = route.remote, route.ports.registry
        self._refused_tags: Message | None = None  # why, unless the operator accepts copies without them

    async def run(self) -> Remote | None:
        """None: the copy is deleted, or no longer wanted. Raises Unavailable, Rejected, OutcomeUnknown."""
        if self._copy.is_deleted:
            await self._abort()
            await self._delete()
            return None
        version = self._version(self._job.version)
        if version is None:
            raise Blocked(Message("replication.deletion-unread"))
        if self.known.state is not State.ABSENT:
            await self._check_allowed(version)
            await self._edit(version)
            return self.known
        rule = self._rule(version)
        if rule is None and self._copy.is_resent:  # otherwise a deleted or older version would stay current there
            rule = ReplicationRule(self._route.link.target)
        if rule is None:
            await self._abort()
            return None
        return await self._create(version, rule)

    async def _check_allowed(self, version: Version | None) -> None:
        """Raise Blocked unless the author of the rules may send this version; None: its deletion."""
        route = self._route
        bucket = buckets.bucket_by_id(self._registry.view(), route.bucket)
        if bucket is None:
            raise Blocked(Message("replication.bucket-deleted"))
        needed = _needs_to_send(bucket, self._job.key, version)
        try:
            await authors.check(route.ports, route.rules.author_for(route.link.target), needed)
        except S3Error as refusal:
            raise Blocked(message_of(refusal)) from refusal

    def _version(self, version: VersionId) -> Version | None:
        return versions.made_at(self._registry.view(), self._route.bucket, self._job.key, version)

    def _rule(self, version: Version) -> ReplicationRule | None:
        link = self._route.link
        return self._route.rules.rule_for(link.target, self._job.key, version, link.since)

    def _check_order(self) -> None:
        view = self._registry.view()
        for version_id, each in self._route.neighbours(self._job.key, self._job.version, older=True):
            if is_there(each):
                return
            older = self._version(version_id) if each.remote.state is State.ABSENT else None
            can_come = older is not None and (self._remote.site or not has_customer_key(older))
            if can_come and not is_given_up(view, self._route.link.id, each):
                raise Blocked(Message("replication.waits-for-version"))

    def _check_time(self, lock: Lock) -> None:
        """Raise Blocked if only an unconfirmed clock has ended the retention.

        It cannot be sent meanwhile: a target that accepts this node's signatures takes its date for a past one too.
        """
        now = self._registry.time()
        if lock.is_retained(now.trusted) and not lock.is_retained(now.wall) and not self._route.omits(Feature.LOCKS):
            raise Blocked(Message("replication.waits-for-time"))

    def _check_sendable(self, version: Version, rule: ReplicationRule) -> None:
        """Raise Blocked if nothing of this version may be sent."""
        route = self._route
        if has_customer_key(version) and not self._remote.site:
            raise Unsupported(Message("replication.customer-key"))
        route.check_key(self._job.key)
        is_protected = version.sealing is None or self._encryption(version, rule) or self._remote.site
        if not is_protected and not self._remote.target.allows_without(Feature.ENCRYPTION):
            feature = Feature.KMS if _key_id(version, rule) else Feature.ENCRYPTION
            raise _not_sent(route.capabilities.lack_of(feature), Feature.ENCRYPTION)
        if version.content.metadata and route.omits(Feature.METADATA) and route.lacks(Feature.METADATA):
            raise _not_sent(route.capabilities.lack_of(Feature.METADATA), Feature.METADATA)

    def _encryption(self, version: Version, rule: ReplicationRule) -> dict[str, str]:
        """The headers that ask for it. Empty: the version needs none, or the target has not proven it."""
        if version.sealing is None or has_customer_key(version):
            return {}
        key_id, capabilities = _key_id(version, rule), self._route.capabilities
        if not capabilities.has(Feature.KMS) and self._remote.target.allows_without(Feature.ENCRYPTION):
            key_id = ""  # the target's own key is better than none
        return encryption_headers(key_id) if capabilities.has(Feature.KMS if key_id else Feature.ENCRYPTION) else {}

    async def _create(self, version: Version, rule: ReplicationRule) -> Remote:
        if self._route.has_lost_copy(self._job.key, version.id):
            raise Unsupported(Message("replication.lost-copy-stays"))
        # A mys3d decides itself whether it has a newer version.
        is_covered = not self._remote.site and self._route.is_covered(self._job.key, version.id)
        if not is_covered or self._route.capabilities.obeys_version_ids:  # a skip would hide the reason
            self._check_sendable(version, rule)
        if is_covered:
            await self._abort()
            return self._skip()
        self._check_order()
        self._check_time(version.lock or Lock())
        await self._newer.check_upload(version)
        edits, former = self.known.edits if self.known.upload else version.edits, self.known.version
        try:
            self.known = Remote(State.PRESENT, edits, await self._store(version, rule, edits))
        except Refused as error:
            if error.code == "NoSuchUpload" or not (error.is_transient or error.status in (401, 403)):
                await self._abort()
            if error.code == "ReplicaExists":  # without edits: the first attempt may have been before them
                return Remote(State.PRESENT, version=former)
            if error.code == "ReplicaSuperseded":
                return await self._overwrite_or_skip(version, rule)
            raise
        self._check_complete(version)
        await self._delete_replaced(former)
        return self.known

    async def _delete_replaced(self, former: str) -> None:
        """The copy that a repair has replaced would become current again when its version is deleted."""
        route = self._route
        is_another = former not in ("", self.known.version) and not self._remote.site and not self._is_shared(former)
        if is_another and self._has_id() and self._copies_deletes():  # the next upload overwrites a copy without an id
            try:
                await self._unless_gone("DELETE", {"versionId": former})
            except Refused as error:  # it may be locked, and the new copy is complete all the same
                log.warning("replication.replaced_copy_stays", target=route.link.target, why=str(error))

    def _check_complete(self, version: Version) -> None:
        """Raise Unsupported if the copy lacks tags or a lock, and note that they are still to be sent."""
        route, lock = self._route, version.lock or Lock()
        if version.content.tags and (route.lacks(Feature.TAGS) or self._refused_tags):
            lack = self._refused_tags or route.capabilities.lack_of(Feature.TAGS)
            self.known = replace(self.known, edits=replace(self.known.edits, tags=_NOT_SENT))
            failure = _incomplete(lack, Feature.TAGS)
        else:
            failure = None
        if (lock.is_held or lock.is_retained(self._registry.time().trusted)) and route.lacks(Feature.LOCKS):
            self.known = replace(self.known, edits=replace(self.known.edits, retention=_NOT_SENT, hold=_NOT_SENT))
            failure = _incomplete(route.capabilities.lack_of(Feature.LOCKS), Feature.LOCKS)
        if failure is not None:
            raise failure

    async def _overwrite_or_skip(self, version: Version, rule: ReplicationRule) -> Remote:
        """A mys3d has refused the version, because it has a later one."""
        origin = self._newer.overwriting_origin(self.origin)
        if origin == self.origin or not self._is_newest():
            return self._skip()
        self.origin = origin
        return await self._create(version, rule)

    def _is_newest(self) -> bool:
        newest = versions.newest(self._registry.view(), self._route.bucket, self._job.key)
        return newest is not None and newest.id == self._job.version

    def _skip(self) -> Remote:
        """The newest version is never given up: the later one may be deleted there before it arrives here."""
        if self._is_newest():
            raise Blocked(HELD_BACK if self._newer.is_inherited() else Message("replication.superseded"))
        return Remote(State.SKIPPED)

    async def _store(self, version: Version, rule: ReplicationRule, edits: Edits) -> str:
        """Return the id of the copy."""
        await self._check_allowed(version)
        route, key = self._route, self._job.key
        newest = versions.newest(self._registry.view(), route.bucket, key) or version
        replica = Replica(self.origin, edits, origin_of("", newest).site)
        if version.is_marker and self._remote.site:
            return await self._change(ReplicaChange("mark", replica))
        if version.is_marker:
            return "" if await self._may_be_directory() else version_in(await self._remote.send("DELETE", key))

        async def before_part(upload: str) -> None:
            if upload != self.known.upload:
                self.known = replace(self.known, edits=self._edits_of_upload(version, edits), upload=upload)
                await self._save(self.known)
            if self._version(version.id) is None or not route.is_current():
                raise Blocked(Message("replication.changed"))
            await self._check_allowed(version)

        is_uneven = not self._remote.site and has_uneven_parts(self._registry.view(), version)
        upload = Upload(
            route.ports,
            self._remote,
            key,
            version,
            replica,
            rule,
            await route.open(version),
            self._encryption(version, rule),
            frozenset(filter(route.omits, (Feature.TAGS, Feature.LOCKS))),
            is_uneven,
            is_uneven and route.capabilities.of(Feature.UNEVEN_PARTS) is Support.NO,
        )
        answer = await self._send(upload, before_part)
        if upload.encryption:
            has_key = upload.encryption[ENCRYPTION] == Method.NAMED
            await self._confirm_encryption(answer, Feature.KMS if has_key else Feature.ENCRYPTION)
        return version_in(answer)

    def _edits_of_upload(self, version: Version, edits: Edits) -> Edits:
        """Note what an upload in parts was begun without. The attempt that completes it may be another one."""
        if version.content.tags and (self._refused_tags or self._route.omits(Feature.TAGS)):
            edits = replace(edits, tags=_NOT_SENT)
        if version.lock is not None and self._route.omits(Feature.LOCKS):
            edits = replace(edits, retention=_NOT_SENT, hold=_NOT_SENT)
        return edits

    async def _send(self, upload: Upload, before_part: Callable[[str], Awaitable[None]]) -> HttpAnswer:
        """Send again without refused tags, and once after refused parts: in even ones, if they were not."""
        has_repeated = False
        while True:
            try:
                answer = await upload.send(self.known.upload, before_part)
                break
            except Refused as error:
                if error.code == "InvalidTag" and Feature.TAGS not in upload.omitted:
                    self._note_refused_tags(error)
                    upload = replace(upload, omitted=upload.omitted | {Feature.TAGS})
                elif error.code == "InvalidPart" and not has_repeated:
                    has_repeated, upload = True, replace(upload, evens_parts=upload.is_uneven)
                else:
                    raise
            await self._abort()
        self.known = replace(self.known, upload="")
        if upload.is_uneven:
            await self._route.learn(Feature.UNEVEN_PARTS, Support.NO if upload.evens_parts else Support.YES)
        return answer

    def _note_refused_tags(self, error: Refused) -> None:
        if not self._remote.target.allows_without(Feature.TAGS):
            self._refused_tags = Message("replication.tags-refused", code=error.code)

    async def _confirm_encryption(self, answer: HttpAnswer, feature: Feature) -> None:
        """Remove a copy that the target stored unencrypted, although the probe had found that it encrypts."""
        version_id = version_in(answer)  # a store that ignores it takes the current object, which is this one too
        query = {"versionId": version_id} if version_id else {}
        # Some stores do not repeat the header when they complete an upload in parts.
        if ENCRYPTION in answer.headers or ENCRYPTION in (await self._head(query) or {}):
            return
        await self._route.learn(feature, Support.NO)
        if self._remote.target.allows_without(Feature.ENCRYPTION):
            return
        try:
            await self._unless_gone("DELETE", query)
        except Unavailable as error:
            raise Unsupported(Message("replication.plaintext-stays", cause=message_of(error))) from error
        raise _not_sent(Message("replication.plaintext-deleted"), Feature.ENCRYPTION)

    async def _head(self, query: dict[str, str]) -> Mapping[str, str] | None:
        """The headers of a copy. None: there is none, or the access key may not read it."""
        try:
            return (await self._remote.send("HEAD", self._job.key, query)).headers
        except Refused as error:
            if error.is_transient:
                raise
            return None

    async def _abort(self) -> None:
        if self.known.upload:
            await self._unless_gone("DELETE", {"uploadId": self.known.upload})
            self.known = replace(self.known, upload="")

    async def _change(self, change: ReplicaChange) -> str:
        body = msgspec.json.encode(change)
        return version_in(await self._remote.send("POST", self._job.key, {replicas.QUERY: ""}, body=body))

    async def _edit(self, version: Version) -> None:
        route, key = self._route, self._job.key
        if self.known.state is State.REPLICA and self._rule(version) is None:
            pass
        elif self._remote.site:
            replica, lock = Replica(self._copy.origin, version.edits), version.lock or Lock()
            lock = replace(lock, is_held=bool(lock.is_held))  # a site of release 0.2 reads no other value
            await self._change(ReplicaChange("edit", replica, self.known.version, version.content.tags, lock))
        elif self.known.state is State.PRESENT:
            version_id = route.version_id(key, version.id, replace(self._copy, remote=self.known))
            is_covered = route.is_covered(key, version.id)
            if version_id or not is_covered:
                route.check_key(key)
                named = version_id if is_covered or self._has_id() else ""
                await self._newer.check_edits(version, self.known.edits, named)
                await self._send_edits(version, {"versionId": named} if named else {})
                self.known = replace(self.known, edits=version.edits)
                self._check_complete(version)
            else:
                self._check_ids_are_proven()
        self.known = replace(self.known, edits=version.edits)

    def _has_id(self) -> bool:
        return bool(self.known.version) and self._route.capabilities.obeys_version_ids

    def _check_ids_are_proven(self) -> None:
        """A change of a noncurrent copy must not be dropped silently where that copy may exist."""
        capabilities = self._route.capabilities
        if self.known.version and capabilities.of(Feature.VERSIONS) is Support.UNPROVEN:
            lack = capabilities.lack_of(Feature.VERSIONS)
            raise Unsupported(Message("replication.needs-permissions", lack=lack))

    async def _send_edits(self, version: Version, query: dict[str, str]) -> None:
        route, lock, sent = self._route, version.lock or Lock(), self.known.edits
        has_locks = not route.omits(Feature.LOCKS)
        if has_locks and version.edits.hold != sent.hold:
            await self._put(query, "legal-hold", "LegalHold", {"Status": "ON" if lock.is_held else "OFF"})
        if version.edits.tags != sent.tags and not route.omits(Feature.TAGS):
            await self._send_tags(version, query)
        if not has_locks or version.edits.retention == sent.retention:
            return
        if not self._refused_tags:  # a job that waits runs with each pass, and must not repeat these requests
            self.known = replace(self.known, edits=replace(version.edits, retention=sent.retention))
        self._check_time(lock)
        if lock.mode is None and sent.retention != _NOT_SENT:
            await self._put(query, "retention", "Retention", {})
        elif lock.is_retained(route.ports.clock.now()):
            retention: xml.Tree = {"Mode": str(lock.mode), "RetainUntilDate": retained_until(lock)}
            await self._put(query, "retention", "Retention", retention)

    async def _send_tags(self, version: Version, query: dict[str, str]) -> None:
        listed: list[xml.Node] = [{"Key": key, "Value": text} for key, text in version.content.tags]
        if listed:
            try:
                await self._put(query, "tagging", "Tagging", {"TagSet": {"Tag": listed}})
                return
            except Refused as error:
                if error.code != "InvalidTag":
                    raise
                self._note_refused_tags(error)
        await self._unless_gone("DELETE", {"tagging": "", **query})  # some stores refuse to put an empty set

    async def _put(self, query: dict[str, str], resource: str, root: str, tree: xml.Tree) -> None:
        await self._unless_gone("PUT", {resource: "", **query}, xml.write(root, tree))

    def _copies_deletes(self) -> bool:
        return self._route.rules.copies_deletes(self._route.link.target, self._job.key)

    async def _delete(self) -> None:
        route, key, is_copied = self._route, self._job.key, self._copies_deletes()
        if fault := route.capabilities.fault_of_key(key):  # the request would reach another object
            if self.known.state is State.PRESENT and is_copied:  # it was sent before the probe
                if not route.capabilities.changes_key(key):
                    raise Unsupported(Message("replication.deletion-not-sent"))
                log.warning("replication.deletion_not_sent", target=route.link.target, key=key, why=str(fault))
            return
        if not is_copied:
            # A copy without an id has replaced the version beneath. MinIO gives none to a key that ends with a slash.
            if not (self._remote.site or self._has_id()):
                await self._restore_top()
            return
        await self._check_allowed(None)
        if self._remote.site:  # also if it is not known to be there: an answer may have been lost
            await self._change(ReplicaChange("delete", Replica(self._copy.origin), self.known.version))
            return
        version_id = route.version_id(key, self._job.version, self._copy)
        if version_id and not self._is_shared(version_id):
            await self._newer.check_change(version_id)
            await self._unless_gone("DELETE", {"versionId": version_id})
        if not await self._restore_top() and await self._needs_plain_delete() and not await self._may_be_directory():
            await self._newer.check_change(was_sent=self.known.state is State.PRESENT or self._copy.is_resent)
            await self._unless_gone("DELETE", {})
        if not version_id:
            self._check_ids_are_proven()

    async def _may_be_directory(self) -> bool:
        """True if a store that keeps keys as paths has no object of this key, so that a DELETE could hit a directory.

        SeaweedFS removes an emptied directory some seconds later, and with it an object that has taken its place.
        While the directory exists it refuses that object, which is then sent again.
        """
        capabilities = self._route.capabilities
        if capabilities.has(Feature.NESTED_KEYS) or capabilities.versioning != "Off":
            return False
        try:
            await self._remote.send("HEAD", self._job.key)
        except Refused as error:
            if error.is_transient:
                raise
            return error.status == 404
        return False

    def _is_shared(self, version_id: str) -> bool:
        """MinIO adds no delete marker on top of another one, and answers with the id of the first."""
        around = (self._route.neighbours(self._job.key, self._job.version, older=older) for older in (False, True))
        return any(is_there(each) and each.remote.version == version_id for _, each in chain(*around))

    async def _needs_plain_delete(self) -> bool:
        """True if the current object at the target may be a deleted version.

        A store with versions can hold a second copy of one, whose id was lost with its answer. It gets a delete marker.
        """
        route, key = self._route, self._job.key
        if route.has_lost_copy(key, self._job.version):
            return False
        has_ids = route.capabilities.obeys_version_ids
        if not has_ids and (self.known.state is State.PRESENT or self._copy.is_resent):
            return True
        try:
            route.check_key(key)
        except Blocked:  # then it was never sent
            return False
        if versions.newest(self._registry.view(), route.bucket, key) is not None:
            return False
        if not has_ids:
            return True
        headers = await self._head({})  # SeaweedFS answers for a directory as for an empty object without a version id
        return headers is not None and (headers.get("x-amz-version-id"), headers.get("content-length")) != ("null", "0")

    async def _restore_top(self) -> bool:
        """Have the newest remaining copy sent again unless it is current at the target. False: there is none."""
        route, key = self._route, self._job.key
        if (top := route.top(key)) is None:
            return False
        version, copy = top
        if version.id < self._job.version and not copy.is_resent and not await self._is_current_there(version, copy):
            await self._registry.propose(ResendCopies(route.bucket, route.link.id, key, version.id, self._job.replaces))
        return True

    async def _is_current_there(self, version: Version, copy: Copy) -> bool:
        has_id = bool(copy.remote.version) and self._route.capabilities.obeys_version_ids
        try:
            comparison = await compare(self._route, self._job.key, version)
        except Refused as error:
            if error.is_transient:
                raise
            return has_id and self._has_id()  # the access key may not read, so the probe has to be believed
        if has_id and not version.is_marker:
            return comparison.version == copy.remote.version
        return comparison.is_proven and not comparison.differences

    async def _unless_gone(self, method: str, query: dict[str, str], body: bytes = b"") -> None:
        """The target may have removed its copy, for example by a lifecycle rule of its own."""
        try:
            await self._remote.send(method, self._job.key, query, body=body)
        except Refused as error:
            if error.code not in _GONE:
                raise


def _key_id(version: Version, rule: ReplicationRule) -> str:
    """The KMS key of the copy. Empty: the target's own key encrypts it, if any does."""
    return rule.key_id if version.sealing is not None and version.sealing.method == Method.NAMED else ""


def _not_sent(lack: Message, feature: Feature) -> Unsupported:
    return Unsupported(Message("replication.not-sent", lack=lack, feature=feature))


def _incomplete(lack: Message, feature: Feature) -> Unsupported:
    return Unsupported(Message("replication.incomplete", lack=lack, feature=feature))
