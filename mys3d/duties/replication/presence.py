"""Notices a target that was replaced or emptied, by looking for copies that it received earlier.

Invariant: only a copy that was sent before the last successful check counts, so new copies cannot hide a loss. One such
copy is enough, because a target may remove some by rules of its own. A check only reads, usually with one request for
the same object as before, and writes to the registry only when its result changes.
Source: docs/decisions/0134.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from itertools import islice
from typing import Final

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.auth.vault import Vault
from mys3d.duties.duty import NEVER, Duty
from mys3d.duties.replication.route import Route, has_customer_key, route_of
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable, message_of
from mys3d.messages import Message
from mys3d.model.names import BucketId, ObjectKey, VersionId
from mys3d.ports import Ports
from mys3d.registry import (
    faults,
    histories,
    listing,
    lost_copies,
    members,
    replica_status,
    replication,
    targets,
    versions,
)
from mys3d.registry.commands import RecordCopies, SetReplication
from mys3d.registry.lifecycle import Step
from mys3d.registry.replica_status import LOSS, Loss, Sample
from mys3d.registry.replication import REPLICATION, Link, State
from mys3d.registry.transaction import Reader
from mys3d.remote.errors import Refused, printable

log = structlog.get_logger("mys3d.duties")


class CopiesMissing(Unavailable):
    """The target has none of the copies that were looked for."""


@dataclass(slots=True)
class _Known:
    """What the last successful check of a link has left for the next one."""

    samples: Sequence[Sample] = ()
    copied_count: int | None = None  # of the link; None: this node has not checked it, and has sent it nothing
    sequence: int = -1  # of the link; the samples are reused until this or `copied_count` changes
    lock: trio.Lock = field(default_factory=trio.Lock)


class _Wanted(msgspec.Struct, frozen=True):
    """What the target has to report for a sample, and under which version id."""

    size: int
    version_id: str  # empty: the target has no reliable version id for it
    is_current: bool  # nothing later was sent for its key
    may_be_replaced: bool  # by a later replica of a former history

    def may_have(self, size: int) -> bool:
        return size == self.size or self.may_be_replaced


class Presence:
    """Checks each link before it sends, before a lifecycle rule relies on it, and periodically."""

    def __init__(self, ports: Ports, vault: Vault) -> None:
        self._ports, self._vault = ports, vault
        self._known: dict[int, _Known] = {}
        self._term = 0  # in which `_known` was learned: another leader may have sent more since
        self.duty: Final = Duty(
            ports, "replica-presence", self._look, self._rest_seconds, leader_only=True, changes=(SetReplication,)
        )
        ports.registry.on_replaced(self.duty.wake)

    def _rest_seconds(self) -> float:
        return limits.replication_presence_seconds if replication.is_used(self._ports.registry.view()) else NEVER

    async def _look(self) -> None:
        """Raises Unavailable."""
        links = await self._ports.registry.scan(_links)
        self._known = {link.id: self._known[link.id] for _, link, _ in links if link.id in self._known}
        idle = iter([(bucket, link) for bucket, link, is_idle in links if is_idle])

        async def work() -> None:
            for bucket, link in idle:
                await self._is_confirmed(bucket, link, is_needed=False)

        async with trio.open_nursery() as nursery:
            for _ in links[: limits.replication_links_max]:
                nursery.start_soon(work)

    async def removable(self, bucket: BucketId, steps: Sequence[Step]) -> tuple[Step, ...]:
        """Those steps of lifecycle rules whose versions have copies only at targets that pass a check now."""
        view = self._ports.registry.view()
        plan, rules = replication.plan(view, bucket), REPLICATION.of(view, bucket)
        if plan is None or rules is None or members.lowest_level(view) < replica_status.LEVEL:
            return tuple(steps)
        for link in (each for each in plan.links if each.target):
            others = await self._ports.registry.scan(partial(_without_copies, link=link, steps=steps))
            is_stopped = bool(link.trouble) and rules.is_enabled(link.target)  # the scheduler keeps trying it
            if len(others) < len(steps) and (is_stopped or not await self._is_confirmed(bucket, link, is_needed=True)):
                steps = others
        return tuple(steps)

    async def _is_confirmed(self, bucket: BucketId, link: Link, *, is_needed: bool) -> bool:
        """Check a link, and stop it if that fails. `is_needed`: something waits for the result."""
        view = self._ports.registry.view()
        rules = REPLICATION.of(view, bucket)
        if rules is None or histories.is_paused(view, targets.target(view, link.target)):
            return False
        try:
            route = route_of(self._ports, self._vault, bucket, link, rules)
            if is_needed:
                await route.remote.check()
            await self.check(route)
        except (Unavailable, OutcomeUnknown, Rejected) as error:
            # A target that is off while nothing waits has lost nothing, and a log entry would wake the disks here.
            if (is_needed or _is_replaced(error)) and rules.is_enabled(link.target):
                await self._stop(bucket, link, printable(str(error)))
            return False
        return True

    async def _stop(self, bucket: BucketId, link: Link, trouble: str) -> None:
        log.warning("replication.stopped", target=link.target, why=trouble)
        try:
            await self._ports.registry.propose(RecordCopies(bucket, link.id, (), trouble))
        except (Unavailable, OutcomeUnknown, Rejected) as error:  # the next check finds the same
            log.info("replication.interrupted", bucket=bucket, why=str(error))

    async def check(self, route: Route) -> None:
        """Raises CopiesMissing; Unavailable, Rejected or OutcomeUnknown if the target or the registry fails."""
        registry = self._ports.registry
        if members.lowest_level(registry.view()) < replica_status.LEVEL:
            return
        if self._term != registry.status().term:
            self._term, self._known = registry.status().term, {}
        known = self._known.setdefault(route.link.id, _Known())
        async with known.lock:
            loss = replica_status.loss_of(registry.view(), route.bucket, route.link)
            if not replica_status.consent_of(registry.view(), route.bucket, route.remote.target).accepts_missing:
                if loss is None or _is_outdated(registry.view(), route, loss):
                    await self._look_for_loss(route, known)
                elif loss.is_mixed or (await _search(route, [*loss.missing, *await _choose(route)]))[0] is None:
                    raise _missing(loss)
            if loss is not None:
                known.samples, known.copied_count, known.sequence = (), None, -1
                await registry.propose(LOSS.drop(route.bucket, route.link.target))

    async def _look_for_loss(self, route: Route, known: _Known) -> None:
        registry, link = self._ports.registry, _link_now(route)
        is_same = (known.copied_count, known.sequence) == (link.copied_count, link.sequence)
        fresh = known.samples if is_same else await _choose(route)
        found, missing = await _search(route, known.samples)
        if found is None and not missing and not is_same:
            found, missing = await _search(route, fresh)
        if missing:
            await route.remote.check()  # a missing bucket has a better message
            listed = await _listed(route)
            await registry.barrier()  # a job may have deleted them meanwhile
            missing = [each for each in missing if _wanted(registry.view(), route, each) is not None]
            sent_count = 0 if known.copied_count is None else _link_now(route).copied_count - known.copied_count
            if len(listed) > sent_count:  # so one of them was there before
                found = listed[0]
            elif missing:
                loss = Loss(link.id, tuple(missing), is_mixed=sent_count > 0)
                await registry.propose(LOSS.put(route.bucket, loss, link.target))
                raise _missing(loss)
        samples = dict.fromkeys([*([] if found is None else [found]), *fresh])
        known.samples = tuple(samples)[: 1 + limits.replication_samples_max]
        known.copied_count, known.sequence = link.copied_count, link.sequence


def _is_replaced(error: Exception) -> bool:
    """True if something answers at the address that is not the bucket, or that does not know the access key."""
    refusal = error.__cause__
    is_refused = isinstance(refusal, Refused) and not refusal.is_transient
    is_other = message_of(error).is_a("remote.not-s3", "remote.same-bucket")
    return isinstance(error, CopiesMissing) or is_refused or is_other


def _missing(loss: Loss) -> CopiesMissing:
    key = loss.missing[0].key[: limits.replication_reason_bytes_max // 8]  # a shortened sentence is not recognized
    return CopiesMissing(Message("replication.copies-missing", count=len(loss.missing), key=key))


def _link_now(route: Route) -> Link:
    plan = replication.plan(route.ports.registry.view(), route.bucket)
    return (plan.link(route.link.id) if plan else None) or route.link


def _links(reader: Reader) -> list[tuple[BucketId, Link, bool]]:
    """All links, each with whether it is idle. The scheduler checks those that send or have stopped."""
    links = []
    for plan in replication.plans(reader):
        rules = REPLICATION.of(reader, plan.bucket)
        for link in (each for each in plan.links if each.target):
            is_enabled = rules is not None and rules.is_enabled(link.target)
            links.append((plan.bucket, link, is_enabled and not link.trouble and not link.pending_count))
    return links


def _without_copies(reader: Reader, link: Link, steps: Sequence[Step]) -> list[Step]:
    def has_copy(step: Step) -> bool:
        copy = None if step.is_upload else replication.copy_of(reader, link.id, step.key, VersionId(step.index))
        return copy is not None and copy.remote.state is State.PRESENT

    return [step for step in steps if not has_copy(step)]


def _is_outdated(reader: Reader, route: Route, loss: Loss) -> bool:
    """True once `verify --repair` has queued missing copies again, or the other site may have deleted them here too."""
    here = (versions.made_at(reader, route.bucket, each.key, each.version) for each in loss.missing)
    if route.capabilities.is_mys3d and all(version is None for version in here):
        return True
    copies = (replication.copy_of(reader, route.link.id, each.key, each.version) for each in loss.missing)
    return any(copy is not None and copy.is_resent for copy in copies)


def _wanted(reader: Reader, route: Route, sample: Sample) -> _Wanted | None:
    """None: the target need not show this version, or no request can ask for it."""
    version = versions.made_at(reader, route.bucket, sample.key, sample.version)
    copy = replication.copy_of(reader, route.link.id, sample.key, sample.version)
    if version is None or copy is None or copy.remote.state is not State.PRESENT or version.is_marker:
        return None
    capabilities = route.capabilities
    if has_customer_key(version) or capabilities.fault_of_key(sample.key):
        return None
    has_id = capabilities.obeys_version_ids and not sample.key.endswith("/")  # MinIO keeps one version of such a key
    is_covered = any(replication.neighbours(reader, route.link.id, sample.key, version.id, older=False))
    is_current = not is_covered and not lost_copies.has_replaced(reader, route.link.id, sample.key, version.id)
    history = histories.current(reader)
    is_inherited = history is not None and version.id <= history.branch.index
    wanted = _Wanted(version.length, copy.remote.version if has_id else "", is_current, is_inherited)
    return wanted if wanted.version_id or is_current else None


async def _choose(route: Route) -> list[Sample]:
    """Choose samples from both ends of the bucket, because where keys begin with a date, the last ones expire last."""

    def read(reader: Reader) -> list[Sample]:
        samples: list[Sample] = []
        for last in (True, False):
            rows = (Sample(*each) for each in replication.outermost_copies(reader, route.link.id, last=last))
            usable = (each for each in rows if _wanted(reader, route, each) is not None)
            samples += islice(usable, limits.replication_samples_max // 2)
        if not samples:  # both ends have only deleted keys, or changes that wait
            page = listing.list_objects(reader, route.bucket, _prefix(route), "", "", limits.replication_step_max)
            rows = (Sample(each.key, each.version.id) for each in page.entries)
            usable = (each for each in rows if _wanted(reader, route, each) is not None)
            samples += islice(usable, limits.replication_samples_max)
        return list(dict.fromkeys(samples))

    return await route.ports.registry.scan(read)


def _prefix(route: Route) -> str:
    """The first prefix among the rules of the link."""
    return min((rule.prefix for rule in route.rules.rules if rule.target == route.link.target), default="")


async def _search(route: Route, samples: Iterable[Sample]) -> tuple[Sample | None, list[Sample]]:
    """The first sample that the target has; if there is none, those that it lacks. Raises Unavailable."""
    missing, refusals = [], []
    for sample in dict.fromkeys(samples):
        if (wanted := _wanted(route.ports.registry.view(), route, sample)) is None:
            continue
        try:
            if await _is_there(route, sample.key, wanted):
                return sample, []
            missing.append(sample)
        except Refused as error:
            refusals.append(error)
    if refusals and not missing:
        await route.remote.check()  # another store would not know the access key
    if busy := next((each for each in refusals if each.is_transient), None):
        raise busy
    return None, missing


async def _is_there(route: Route, key: ObjectKey, wanted: _Wanted) -> bool:
    """Raises Unavailable."""
    if wanted.is_current:
        current = await route.remote.stored(key)
        if current is not None and not current.is_marker and wanted.may_have(current.size):
            return True
        # A mys3d may have clients of its own, whose deletions only cover the copy.
        if current is None or (current.is_marker and not route.capabilities.is_mys3d):
            return False
    try:
        stored = await route.remote.stored(key, wanted.version_id) if wanted.version_id else None
    except Refused as error:
        if error.status != 400:  # another kind of store has other ids
            raise
        return False
    return stored is not None and not stored.is_marker and stored.size == wanted.size


async def _listed(route: Route) -> list[Sample]:
    """The copies on the first page of the target's listing, the latest first. Raises Unavailable."""
    try:
        page = await route.remote.client.call("ListObjectsV2", Prefix=_prefix(route), EncodingType="url")
    except Refused as error:
        if error.is_transient:
            raise
        return []
    entries = sorted(page.get("Contents", ()), key=lambda each: str(each.get("LastModified")), reverse=True)

    def read(reader: Reader) -> list[Sample]:
        samples, link = [], route.link.id
        for entry in entries[: limits.scan_rows_max]:
            key = ObjectKey(entry.get("Key", ""))
            for version, _ in islice(replication.neighbours(reader, link, key, faults.NUMBER_STOP, older=True), 1):
                wanted = _wanted(reader, route, Sample(key, version))
                if wanted is not None and wanted.may_have(entry.get("Size", -1)):
                    samples.append(Sample(key, version))
        return samples

    return await route.ports.registry.scan(read)
