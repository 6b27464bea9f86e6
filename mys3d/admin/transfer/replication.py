"""Sets up the replication of a bucket, and shows how far it is.

Invariant: no target or rule is changed before the other store has accepted the credentials. Adding can be repeated,
also after it was interrupted.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.admin.buckets.contents import bucket_of
from mys3d.admin.calls.replication import (
    AddedLink,
    FailedCopy,
    LinkProgress,
    ProbedLink,
    ReplicationLink,
    TargetCapabilities,
)
from mys3d.admin.handlers import handles
from mys3d.admin.transfer.targets import notes_on_copies, notes_on_sharing, target_of
from mys3d.auth import authors
from mys3d.auth.targets import secret_of
from mys3d.auth.vault import Vault
from mys3d.duties.membership.key_rotation import check_software
from mys3d.duties.replication import probing
from mys3d.duties.replication.job import needs_of, with_authors
from mys3d.duties.replication.remote_bucket import RemoteBucket
from mys3d.duties.replication.route import Route
from mys3d.errors import Reason, Rejected, S3Error, Unavailable, message_of
from mys3d.messages import Message
from mys3d.messages.adapter import recognize
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.capabilities import OPTIONAL, Feature
from mys3d.model.names import BucketId, Instant
from mys3d.model.replication import Replication, ReplicationRule, site_of
from mys3d.model.targets import ALLOW_WITHOUT, Kind, Target
from mys3d.ports import Ports
from mys3d.registry import buckets, histories, members, replica_status, replication, targets, versions
from mys3d.registry.commands import PutTarget, SetReplication, SetVersioning
from mys3d.registry.replication import CAPABILITIES, REPLICATION, Job, Plan
from mys3d.registry.transaction import Reader
from mys3d.remote.errors import Refused, bounded
from mys3d.s3 import replication as syntax
from mys3d.s3 import schema, version_ids, xml
from mys3d.s3.replication import DISABLED, ENABLED, ROOT, ReplicationConfiguration, Rule, Switch

_FAILURES_MAX: Final = 100  # of one link in one response


@handles(calls.AddReplication)
async def add(ports: Ports, vault: Vault, request: calls.AddReplication, caller: Author | None = None) -> AddedLink:
    """Raises Rejected, S3Error AccessDenied, Unavailable, OutcomeUnknown."""
    bucket = await bucket_named(ports, request.bucket)
    name, before = request.name or bucket.name, REPLICATION.of(ports.registry.view(), bucket.id) or Replication()
    added = ReplicationRule(name, prefix=request.prefix, copies_deletes=request.deletes)
    await authors.check(ports, caller, needs_of(bucket, [added, *(old for old in before.rules if old.target == name)]))
    target, notes = await connect(ports, vault, bucket, request, Replication((added, *before.rules)))
    if request.dry_run:
        return AddedLink(bucket=bucket.name, target=target.name, notes=notes, capabilities=None)
    if bucket.versioning is not Versioning.ENABLED:
        await ports.registry.propose(SetVersioning(bucket.id, Versioning.ENABLED))
        notes.append(Message("replication.versioning-enabled", bucket=bucket.name))
    wanted = syntax.Filter(request.prefix)
    others = [each for each in _rules(ports, bucket) if (each[0], each[1].filter) != (target.name, wanted)]
    rule = Rule(
        id=ports.entropy.token(8).hex(),
        priority=1 + max((each.priority or 0 for _, each in others), default=0),
        filter=wanted,
        status=ENABLED,
        criteria=syntax.Criteria(replica_changes=Switch(ENABLED)),
        existing=Switch(DISABLED if request.skip_existing else ENABLED),
        destination=syntax.Destination(syntax.arn_of(target.name, target.option("bucket"))),
        markers=Switch(ENABLED),
        deletes=Switch(ENABLED if request.deletes else DISABLED),
    )
    await _store(ports, bucket, [*others, (target.name, rule)], {target.name: caller})
    notes += await ports.registry.scan(lambda rows: notes_on_sharing(rows, bucket.id, target, request.prefix))
    capabilities = _capabilities(ports.registry.view(), bucket.id, target.name)
    return AddedLink(bucket=bucket.name, target=target.name, notes=notes, capabilities=capabilities)


async def bucket_named(ports: Ports, name: str) -> Bucket:
    """Raises Rejected NO_SUCH_BUCKET, Unavailable."""
    await ports.registry.barrier()
    return bucket_of(ports.registry.view(), name)


async def connect(
    ports: Ports, vault: Vault, bucket: Bucket, request: calls.AddReplication, rules: Replication | None = None
) -> tuple[Target, list[Message]]:
    """Prepare the other bucket, and define it as a target for this one alone. Also returns notes for the operator.

    `rules`: those that will name it; then it is probed at once. Otherwise the leader does that when there are some.
    """
    check_software(ports.registry.view())
    address, _, other = request.url.rstrip("/").rpartition("/")
    if "://" not in address or not xml.is_holdable(request.prefix) or any(each in other for each in ":?#"):
        raise Rejected(Reason.INVALID_COMMAND, Message("replication.invalid-url"))
    name = request.name or bucket.name
    allowed = f"{ALLOW_WITHOUT}={','.join(sorted(set(request.allow_without)))}"
    options = (f"bucket={other}", f"access-key={request.access_key}", f"region={request.region}", allowed)
    target = target_of(
        ports,
        vault,
        calls.AddTarget(name, Kind.S3, address, options, request.secret, request.authority, (bucket.name,)),
    )
    former = targets.target(ports.registry.view(), name)
    if former is not None and (former.address, former.option("bucket"), former.buckets) != (
        address,
        other,
        target.buckets,
    ):
        raise Rejected(Reason.NAME_TAKEN, Message("replication.name-taken", name=name))
    command = PutTarget(target, vault.generation, replaces=former is not None)
    remote = RemoteBucket(ports, target, request.secret, site_of(bucket))
    try:
        if request.dry_run:
            return target, [] if await _exists(remote) else [Message("replication.would-create")]
        is_missing = not await _exists(remote)
        if is_missing:
            if former is not None and not request.skip_existing:  # first, because the next attempt finds the bucket
                await _forget_copies(ports, bucket, name)
            await _create(remote, bucket)
        notes = [Message("replication.created")] if is_missing else []
        notes += await _enable_versioning(remote, is_created=is_missing)
        capabilities = None if rules is None else await probing.probe(ports, bucket.id, remote, rules)
    except Unavailable as error:
        raise Rejected(Reason.INVALID_COMMAND, bounded(message_of(error))) from error
    notes += await _define(ports, bucket, command, former, is_created=is_missing, skips_existing=request.skip_existing)
    if capabilities is not None:
        await probing.store(ports, bucket.id, name, capabilities)
    return target, notes


async def _define(
    ports: Ports, bucket: Bucket, command: PutTarget, former: Target | None, *, is_created: bool, skips_existing: bool
) -> list[Message]:
    """Store the target. If the copies that were made under its name may be elsewhere, send them again or say so.

    A resync needs a target. That gets its secret only afterwards, so the next attempt recognizes an interrupted one.
    """
    target, notes = command.target, []
    is_new = former is None or not former.sealed_secret
    # Some stores have separate buckets for each key, so the former key may have begun to fill the former bucket.
    has_other_key = former is not None and former.option("access-key") != target.option("access-key")
    if skips_existing:
        notes = notes_on_copies(ports.registry.view(), target, None if is_created else former)
    elif (is_new or (is_created and has_other_key)) and _rules_naming(ports, bucket, target.name):
        await ports.registry.propose(replace(command, target=replace(target, sealed_secret=b"")))
        await _forget_copies(ports, bucket, target.name)
        command = replace(command, replaces=True)
    await ports.registry.propose(command)
    return notes


async def _exists(remote: RemoteBucket) -> bool:
    """Raises Unavailable."""
    try:
        await remote.check()
    except Unavailable as error:
        if isinstance(error.__cause__, Refused) and error.__cause__.status == 404:
            return False
        raise
    return True


async def _create(remote: RemoteBucket, bucket: Bucket) -> None:
    """Raises Unavailable."""
    region = remote.target.option("region", "us-east-1")
    place = xml.write("CreateBucketConfiguration", {"LocationConstraint": region})
    locks = {} if bucket.lock is None else {"x-amz-bucket-object-lock-enabled": "true"}
    await remote.send("PUT", headers=locks, body=b"" if region == "us-east-1" else place)
    await remote.check()


def _rules_naming(ports: Ports, bucket: Bucket, name: str) -> Replication | None:
    rules = REPLICATION.of(ports.registry.view(), bucket.id)
    return rules if rules is not None and name in rules.targets() else None


async def _forget_copies(ports: Ports, bucket: Bucket, name: str) -> None:
    """What was sent under this name may have gone to another bucket, and must not count as copied."""
    if (rules := _rules_naming(ports, bucket, name)) is not None:
        await ports.registry.propose(SetReplication(bucket.id, rules, name))


async def _enable_versioning(remote: RemoteBucket, *, is_created: bool) -> list[Message]:
    """Only of a bucket that is new, or in a mys3d."""
    try:
        if (await remote.client.call("GetBucketVersioning")).get("Status") == ENABLED:
            return []
        if not (is_created or remote.site):
            return []
        await remote.send(
            "PUT", query={"versioning": ""}, body=xml.write("VersioningConfiguration", {"Status": ENABLED})
        )
    except Refused as error:
        return [bounded(Message("replication.remote-versioning-failed", cause=message_of(error)))]
    return [Message("replication.remote-versioning-enabled")]


def _rules(ports: Ports, bucket: Bucket) -> list[tuple[str, Rule]]:
    """The rules of a bucket as they were written, each with its target."""
    found = REPLICATION.of(ports.registry.view(), bucket.id)
    if found is None:
        return []
    written = syntax.by_priority(schema.read(ReplicationConfiguration, ROOT, found.xml))
    return [(parsed.target, rule) for parsed, rule in zip(found.rules, written, strict=True)]


async def _store(
    ports: Ports, bucket: Bucket, rules: Sequence[tuple[str, Rule]], new: Mapping[str, Author | None]
) -> None:
    """`new`: targets that get another author. The others keep theirs."""
    names = {rule.destination.bucket: name for name, rule in rules}
    try:
        found = syntax.parse(
            ReplicationConfiguration(role="", rules=tuple(rule for _, rule in rules)), names.__getitem__
        )
    except S3Error as error:
        raise Rejected(Reason.INVALID_COMMAND, message_of(error)) from error
    view = ports.registry.view()
    before = REPLICATION.of(view, bucket.id) or Replication()
    await ports.registry.propose(SetReplication(bucket.id, with_authors(view, found, {**dict(before.authors), **new})))


async def _replicated(ports: Ports, name: str, target: str) -> tuple[Bucket, Replication]:
    bucket = await bucket_named(ports, name)
    found = REPLICATION.of(ports.registry.view(), bucket.id) or Replication()
    if not found.targets():
        raise Rejected(Reason.NO_SUCH_TARGET, Message("replication.not-replicated", bucket=name))
    if target not in found.targets():
        message = Message("replication.other-targets", bucket=name, target=target, others=tuple(found.targets()))
        raise Rejected(Reason.NO_SUCH_TARGET, message)
    return bucket, found


async def route_to(ports: Ports, vault: Vault, bucket_name: str, name: str) -> Route:
    """Connect to a target of a bucket. Raises Rejected, Unavailable."""
    bucket, rules = await _replicated(ports, bucket_name, name)
    view = ports.registry.view()
    plan, target = replication.plan(view, bucket.id), targets.target(view, name)
    link = next((each for each in plan.links if each.target == name), None) if plan else None
    if link is None or target is None or not targets.may_use(view, bucket, target):
        raise Rejected(Reason.NO_SUCH_TARGET, Message("replication.link-gone", name=name))
    remote = RemoteBucket(ports, target, secret_of(vault, target), site_of(bucket))
    await remote.check()
    return Route(ports, vault, bucket.id, link, rules, remote)


@handles(calls.RetryReplication)
async def retry(ports: Ports, vault: Vault, request: calls.RetryReplication) -> ProbedLink:
    """New results of a probe make all failed jobs due. Raises Rejected, Unavailable, OutcomeUnknown."""
    route = await route_to(ports, vault, request.bucket, request.name)
    capabilities = await probing.probe(ports, route.bucket, route.remote, route.rules)
    await _store_consent(route, request)
    await probing.store(ports, route.bucket, request.name, capabilities)
    supported = _capabilities(ports.registry.view(), route.bucket, request.name)
    return ProbedLink(bucket=request.bucket, target=request.name, capabilities=supported)


async def _store_consent(route: Route, request: calls.RetryReplication) -> None:
    """Raises Rejected, Unavailable, OutcomeUnknown."""
    view = route.ports.registry.view()
    history, before = histories.current(view), replica_status.consent_of(view, route.bucket, route.remote.target)
    overwrites = history.branch.offset if request.overwrite and history else before.overwrites
    consent = replace(before, overwrites=overwrites, accepts_missing=before.accepts_missing or request.accept_missing)
    if consent == before:
        return
    if old := members.below(view, replica_status.LEVEL):
        raise Rejected(Reason.INVALID_COMMAND, Message("replication.consent-needs-upgrade", nodes=old))
    await route.ports.registry.propose(replica_status.CONSENT.put(route.bucket, consent, request.name))


def _capabilities(reader: Reader, bucket: BucketId, name: str) -> TargetCapabilities | None:
    known, target = CAPABILITIES.of(reader, bucket, name), targets.target(reader, name)
    if known is None or target is None:
        return None
    rules = (REPLICATION.of(reader, bucket) or Replication()).rules
    has_key = any(rule.key_id for rule in rules if rule.target == name)
    return TargetCapabilities(
        is_mys3d=known.is_mys3d,
        features={each.value: known.of(each).value for each in Feature if has_key or each is not Feature.KMS},
        allowed_without=[each.value for each in OPTIONAL if target.allows_without(each)],
        note=recognize(known.note),
    )


@handles(calls.ResyncReplication)
async def resync(ports: Ports, request: calls.ResyncReplication) -> ReplicationLink:
    """Raises Rejected, Unavailable, OutcomeUnknown."""
    bucket, found = await _replicated(ports, request.bucket, request.name)
    await ports.registry.propose(SetReplication(bucket.id, found, request.name))
    return ReplicationLink(bucket=bucket.name, target=request.name)


@handles(calls.RemoveReplication)
async def remove(ports: Ports, request: calls.RemoveReplication) -> ReplicationLink:
    """Raises Rejected, Unavailable, OutcomeUnknown."""
    bucket, _ = await _replicated(ports, request.bucket, request.name)
    await _store(ports, bucket, [each for each in _rules(ports, bucket) if each[0] != request.name], {})
    return ReplicationLink(bucket=bucket.name, target=request.name)


@handles(calls.ReplicationStatus)
async def status(ports: Ports, request: calls.ReplicationStatus) -> list[LinkProgress]:
    """Raises Rejected NO_SUCH_BUCKET, Unavailable."""
    await (bucket_named(ports, request.bucket) if request.bucket else ports.registry.barrier())
    return await ports.registry.scan(partial(_all_progress, request=request, now=ports.clock.now()))


def _all_progress(reader: Reader, request: calls.ReplicationStatus, now: Instant) -> list[LinkProgress]:
    found: list[LinkProgress] = []
    for plan in replication.plans(reader):
        name, rules = buckets.bucket_name(reader, plan.bucket), REPLICATION.of(reader, plan.bucket)
        if name is None or rules is None or request.bucket not in ("", name):
            continue
        for link in (each for each in plan.links if each.target):
            pending_count, since = replication.lag(reader, plan, link)
            is_paused = histories.is_paused(reader, targets.target(reader, link.target))
            failed = replication.jobs(reader, link, True, request.after, _FAILURES_MAX if request.bucket else 0)
            found.append(
                LinkProgress(
                    bucket=name,
                    target=link.target,
                    is_enabled=rules.is_enabled(link.target),
                    is_listing=bool(plan.cursor),
                    pending_count=pending_count,
                    failed_count=link.failed_count,
                    waiting_bytes=link.waiting_bytes,
                    lag_seconds=max(0, now - (since or now)) / 1000,
                    copied_count=link.copied_count,
                    copied_bytes=link.copied_bytes,
                    skipped_count=link.skipped_count,
                    trouble=recognize("" if is_paused else link.trouble),  # that of the former history
                    capabilities=_capabilities(reader, plan.bucket, link.target),
                    failures=[_failure(reader, plan, job) for job in failed],
                    awaits_resume=is_paused,
                    has_lost_copies=replica_status.loss_of(reader, plan.bucket, link) is not None,
                )
            )
    return sorted(found, key=lambda each: (each.bucket, each.target))


def _failure(reader: Reader, plan: Plan, job: Job) -> FailedCopy:
    found = versions.made_at(reader, plan.bucket, job.key, job.version)
    version = version_ids.text_of(job.version, found is not None and found.is_null)
    is_permanent = job.backoff is not None and job.backoff.retry_at is None
    return FailedCopy(job.sequence, job.key, version, recognize(job.failure), is_permanent)
