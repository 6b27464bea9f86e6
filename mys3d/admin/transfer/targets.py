"""Adds, lists and removes the targets of events and replication.

Invariant: the secret of a target is never shown again.
"""

import ssl
from contextlib import aclosing, suppress
from typing import Final

from msgspec.structs import asdict, replace

from mys3d.admin import calls
from mys3d.admin.calls.targets import (
    AcknowledgedEvents,
    DroppedEvents,
    NamedTarget,
    ResumedTargets,
    SavedTarget,
    SkippedEvents,
    TargetInfo,
    TriedTarget,
)
from mys3d.admin.handlers import handles
from mys3d.auth.targets import seal, secret_of
from mys3d.auth.vault import Vault
from mys3d.duties.events.delivery import discard_oldest, publisher_for
from mys3d.duties.replication.remote_bucket import RemoteBucket
from mys3d.errors import Reason, Rejected, S3Error, Unavailable, message_of
from mys3d.messages import Message, verbatim
from mys3d.messages.adapter import recognize
from mys3d.model.authors import Author
from mys3d.model.changes import Dropped, Stream
from mys3d.model.names import BucketId
from mys3d.model.targets import INTERNAL, EventBacklog, Kind, Target, mistake
from mys3d.ports import Ports
from mys3d.registry import buckets, dropped_events, histories, outbox, replication, schedules, targets
from mys3d.registry.codec import FORMAT
from mys3d.registry.commands import AcknowledgeDropped, PutTarget, RemoveTarget, ResumeTargets
from mys3d.registry.events import queue_of
from mys3d.registry.transaction import Reader
from mys3d.remote.errors import bounded
from mys3d.s3.dates import iso_date
from mys3d.s3.events import trial_message
from mys3d.s3.notification import arns_of

_NO_SITE: Final = "0" * 16  # in the place of a bucket's site, for a test on behalf of no bucket


@handles(calls.AddTarget)
async def add(ports: Ports, vault: Vault, request: calls.AddTarget) -> SavedTarget:
    """Raises Rejected (INVALID_COMMAND, NAME_TAKEN, TOO_MANY, KEYS_ROTATED), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    if request.keep_secret:
        request = replace(request, secret=_stored_secret(ports, vault, request))
    target = target_of(ports, vault, request)
    former = targets.target(ports.registry.view(), target.name)
    notes = await ports.registry.scan(lambda rows: notes_on_copies(rows, target, former))
    if request.dry_run:
        if trouble := await _test_connection(ports, vault, target):
            raise Rejected(Reason.INVALID_COMMAND, bounded(trouble))
        return SavedTarget(**asdict(_info(ports, target)), notes=notes)
    await ports.registry.propose(PutTarget(target, vault.generation, request.replace))
    stored = targets.target(ports.registry.view(), target.name) or target
    return SavedTarget(**asdict(_info(ports, stored)), notes=notes)


def notes_on_copies(reader: Reader, target: Target, former: Target | None) -> list[Message]:
    """One for each bucket whose earlier copies under this name may be elsewhere. A store may just have moved."""
    notes = []
    for plan in replication.plans(reader) if target.kind is Kind.S3 else ():
        bucket = buckets.bucket_by_id(reader, plan.bucket)
        if bucket is None or not any(link.target == target.name for link in plan.links):
            continue
        was_usable = former is not None and former.sealed_secret and targets.may_use(reader, bucket, former)
        is_same = former is not None and _place_of(former) == _place_of(target)
        if targets.may_use(reader, bucket, target) and not (was_usable and is_same):
            notes.append(Message("replication.copies-elsewhere", bucket=bucket.name, name=target.name))
    return notes


def notes_on_sharing(reader: Reader, bucket: BucketId, target: Target, prefix: str) -> list[Message]:
    """Name another bucket that may write the same keys at a target without versions.

    This only warns, because buckets whose objects have different keys can share a target under the same prefix.
    """
    known = replication.CAPABILITIES.of(reader, bucket, target.name)
    if known is None or known.is_mys3d or known.versioning == "Enabled":
        return []
    names = {
        each.name for each in targets.targets(reader) if each.kind is Kind.S3 and _place_of(each) == _place_of(target)
    }
    for plan in replication.plans(reader):
        other, found = buckets.bucket_name(reader, plan.bucket), replication.REPLICATION.of(reader, plan.bucket)
        if plan.bucket == bucket or other is None or found is None:
            continue
        prefixes = (rule.prefix for rule in found.rules if rule.target in names)
        if any(each.startswith(prefix) or prefix.startswith(each) for each in prefixes):
            return [Message("replication.shared-keys", other=other)]
    return []


def _place_of(target: Target) -> tuple[str, str]:
    return target.address.rstrip("/"), target.option("bucket")


def _stored_secret(ports: Ports, vault: Vault, request: calls.AddTarget) -> str:
    """Another server could read the secret, so it is kept only for the same one. Raises Rejected, Unavailable."""
    former = targets.target(ports.registry.view(), request.name)
    if former is None or request.name in INTERNAL or former.kind is not request.kind:
        raise Rejected(Reason.NO_SUCH_TARGET, request.name)
    if request.secret:
        raise Rejected(Reason.INVALID_COMMAND, Message("targets.two-secrets"))
    if not former.is_at(request.address, request.authority, _options_of(request)):
        raise Rejected(Reason.INVALID_COMMAND, Message("targets.secret-not-sent"))
    return secret_of(vault, former)


def _options_of(request: calls.AddTarget) -> dict[str, str]:
    return {name: value for name, _, value in (each.partition("=") for each in request.options)}


def check_target(request: calls.AddTarget) -> None:
    """Raises Rejected INVALID_COMMAND."""
    if wrong := mistake(request.name, request.kind, request.address, _options_of(request)) or _mistake_in_trust(
        request
    ):
        raise Rejected(Reason.INVALID_COMMAND, wrong)


def target_of(ports: Ports, vault: Vault, request: calls.AddTarget) -> Target:
    """Raises Rejected INVALID_COMMAND."""
    check_target(request)
    options = _options_of(request)
    return Target(
        FORMAT,
        request.name,
        request.kind,
        request.address,
        tuple(sorted(each for each in options.items() if each[1])),
        request.authority,
        request.buckets,
        seal(vault, ports.entropy, request.name, request.secret),
        ports.clock.now(),
    )


@handles(calls.ListTargets)
async def list_all(ports: Ports, request: calls.ListTargets) -> list[TargetInfo]:
    """Raises Unavailable."""
    await ports.registry.barrier()
    return [_info(ports, each) for each in await ports.registry.scan(targets.targets)]


@handles(calls.RemoveTarget)
async def remove(ports: Ports, request: calls.RemoveTarget) -> NamedTarget:
    """Raises Rejected NO_SUCH_TARGET, Unavailable, OutcomeUnknown."""
    if request.name in INTERNAL:
        raise Rejected(Reason.NO_SUCH_TARGET, request.name)
    await ports.registry.propose(RemoveTarget(request.name))
    return NamedTarget(name=request.name)


@handles(calls.ResumeTargets)
async def resume(ports: Ports, request: calls.ResumeTargets) -> ResumedTargets:
    """Raises Rejected NO_SUCH_TARGET, Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    view = ports.registry.view()
    known = {each.name for each in targets.targets(view)} | {each.name for each in schedules.schedules(view)}
    if unknown := [name for name in request.names if name not in known]:
        raise Rejected(Reason.NO_SUCH_TARGET, unknown[0])
    chosen = set(request.names) or known
    resumed = ResumedTargets(*([name for name in names if name in chosen] for names in histories.paused(view)))
    if ids := tuple(each.id for each in histories.paused_targets(view) if each.name in chosen):
        await ports.registry.propose(ResumeTargets(ids))
    return resumed


async def _receiver(ports: Ports, name: str) -> Target:
    """Raises Rejected (NO_SUCH_TARGET, INVALID_COMMAND), Unavailable."""
    await ports.registry.barrier()
    target = targets.target(ports.registry.view(), name)
    if target is None or name in INTERNAL:
        raise Rejected(Reason.NO_SUCH_TARGET, name)
    if target.kind is Kind.S3:
        raise Rejected(Reason.INVALID_COMMAND, Message("targets.takes-no-events", name=target.name))
    return target


@handles(calls.SkipEvents)
async def skip(ports: Ports, request: calls.SkipEvents, caller: Author | None = None) -> SkippedEvents:
    """Raises as `_receiver`, and OutcomeUnknown; S3Error AccessDenied for a visitor other than root.

    The response is the only copy of the messages, and they tell of objects in any bucket.
    """
    if caller is not None and not caller.is_root:
        raise S3Error("AccessDenied", Message("targets.skip-needs-root"))
    skipped = await discard_oldest(ports, queue_of(await _receiver(ports, request.name)), request.count)
    return SkippedEvents(name=request.name, messages=[each.body.decode() for each in skipped])


@handles(calls.AcknowledgeDropped)
async def acknowledge(ports: Ports, request: calls.AcknowledgeDropped) -> AcknowledgedEvents:
    """Raises as `_receiver`, and OutcomeUnknown."""
    queue = queue_of(await _receiver(ports, request.name))
    dropped = dropped_events.dropped(ports.registry.view(), queue)
    if dropped is not None:
        await ports.registry.propose(AcknowledgeDropped(queue, dropped))
    return AcknowledgedEvents(name=request.name, dropped=_dropped_events(dropped))


def _dropped_events(dropped: Dropped | None) -> DroppedEvents | None:
    if dropped is None:
        return None
    first, last = iso_date(dropped.first_at), iso_date(dropped.last_at)
    return DroppedEvents(events_count=dropped.count, refused_count=dropped.refused_count, first=first, last=last)


@handles(calls.TryTarget)
async def try_out(ports: Ports, vault: Vault, request: calls.TryTarget) -> TriedTarget:
    """Raises as `_receiver`."""
    target = await _receiver(ports, request.name)
    return TriedTarget(name=target.name, trouble=await _test_connection(ports, vault, target) or verbatim(""))


async def _test_connection(ports: Ports, vault: Vault, target: Target) -> Message | None:
    """Send a test event, or ask for the bucket of a replication target. None: it worked."""
    try:
        if target.kind is Kind.S3:
            await RemoteBucket(ports, target, secret_of(vault, target), _NO_SITE).check()
            return None
        async with aclosing(publisher_for(ports, target)) as publisher:
            await publisher.publish(target, secret_of(vault, target), [trial_message(ports.clock.now())])
    except Unavailable as error:
        return message_of(error)
    return None


async def ensure_webhook(ports: Ports, vault: Vault, name: str, address: str, token: str) -> None:
    """Add a webhook, or give it this address and token. The rest of it stays. Raises as `add`."""
    await ports.registry.barrier()
    found = targets.target(ports.registry.view(), name)
    with suppress(Unavailable):  # a secret that cannot be opened is replaced
        if found is not None and (found.address, secret_of(vault, found)) == (address, token):
            return
    authority, buckets = ("", ()) if found is None else (found.authority, found.buckets)
    await add(ports, vault, calls.AddTarget(name, Kind.WEBHOOK, address, (), token, authority, buckets, replace=True))


def all_waiting(ports: Ports) -> tuple[EventBacklog, ...]:
    """Of the targets that events wait for, as applied here."""
    return tuple(filter(None, (_backlog(ports, each) for each in targets.targets(ports.registry.view()))))


def _backlog(ports: Ports, target: Target) -> EventBacklog | None:
    found = outbox.backlog(ports.registry.view(), Stream.EVENTS, queue_of(target))
    if found is None:
        return None
    seconds = max(0, ports.clock.now() - found.oldest_at) // 1000
    return EventBacklog(target.name, found.count, seconds, recognize(found.trouble))


def _mistake_in_trust(request: calls.AddTarget) -> Message | None:
    if request.kind is Kind.S3 and not request.secret:
        return Message("targets.needs-secret")
    if not request.secret.isprintable():
        return Message("targets.control-in-secret")
    return mistake_in_authority(request.authority)


def mistake_in_authority(authority: str) -> Message | None:
    """What is wrong with the certificates to trust. None: nothing."""
    if "PRIVATE KEY" in authority:
        return Message("targets.private-key")
    if authority:
        try:
            ssl.create_default_context(cadata=authority)
        except (ssl.SSLError, TypeError):  # the latter for text that is not ASCII
            return Message("targets.not-pem")
    return None


def _info(ports: Ports, target: Target) -> TargetInfo:
    return TargetInfo(
        name=target.name,
        kind=target.kind.value,
        address=target.address,
        options=dict(target.options),
        buckets=list(target.buckets),
        arns=[] if target.kind is Kind.S3 else arns_of(target),
        waiting=_backlog(ports, target),
        dropped=_dropped_events(dropped_events.dropped(ports.registry.view(), queue_of(target))),
        awaits_resume=histories.is_paused(ports.registry.view(), target),
    )
