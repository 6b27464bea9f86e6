"""What is damaged or lost, and the scrubs that look for it.

Invariant: rows are checked in a snapshot, in a thread, while the node keeps working; nodes are compared range by range,
each at one log index. Only objects that are lost for good are ever removed, and only the exact versions that an
operator was shown. A node that cannot be reached is reported by name and does not delay the others.
"""

import hashlib
from collections.abc import Awaitable, Callable, Iterable, Sequence

import msgspec
import trio

from mys3d.admin import calls
from mys3d.admin.access.audience_warnings import audience_warnings
from mys3d.admin.access.deny_warnings import deny_warnings, ineffective_deny_warnings
from mys3d.admin.access.tag_warnings import tag_warnings
from mys3d.admin.calls import Diagnosis, LostObject, LostReport, ScrubAnswer
from mys3d.admin.handlers import handles
from mys3d.admin.topology.members import Presence, if_lost
from mys3d.duties.monitoring.registry_comparison import Comparison, Finding
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.duties.repair.shard_losses import stranded_blobs
from mys3d.engine.survey import Survey, held_by_no_one, survey_members
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message, verbatim
from mys3d.messages.adapter import recognize
from mys3d.model.body import BlobRef
from mys3d.model.digest import Digest
from mys3d.model.members import Member
from mys3d.model.names import NULL_VERSION, BucketId, BucketName, Instant, NodeId, ObjectKey, VersionId
from mys3d.model.scrub import ScrubReport
from mys3d.objects.bulk_delete import delete_one
from mys3d.ports import Ports
from mys3d.ports.asking import ask_all
from mys3d.registry import invariants, levels, queries, trash
from mys3d.registry.cluster import not_returned
from mys3d.registry.commands import GiveUpSaved, GiveUpVersion, Precondition, PurgeObjects, Wanted
from mys3d.registry.naming import Naming, namings
from mys3d.registry.transaction import Reader


@handles(calls.Examine)
async def examine(ports: Ports, missing: MissingCopies, advice: Callable[[], Iterable[str]] = tuple) -> Diagnosis:
    """Read all rows of this node from its disk, check them and compare those of all. `advice` may wait for the disk.

    Raises Unavailable (of damaged rows as well: this node then rebuilds them), OutcomeUnknown.
    """
    await ports.registry.prove()
    found = await ports.registry.scan(invariants.violations)
    comparison = Comparison(ports)
    behind, findings = comparison.behind(), await comparison.compare_all()
    names = {member.id: member.name for member in queries.members(ports.registry.view())}
    sentences = [*map(verbatim, found), *_differences(findings, names)]
    lost = await find_lost(ports, missing)
    sentences += sentences_of(lost)
    restored_count = missing.copies_coming
    if restored_count > 0:
        sentences.append(Message("damage.restoring", count=restored_count))
    warnings = [Message("damage.not-compared", nodes=tuple(behind))] if behind else []
    warnings += await ports.registry.scan(tag_warnings)
    warnings += await ports.registry.scan(audience_warnings)
    warnings += await ports.registry.scan(deny_warnings)
    warnings += await ports.registry.scan(ineffective_deny_warnings)
    warnings += map(verbatim, await trio.to_thread.run_sync(advice))
    return Diagnosis(tuple(sentences), sum(finding.rows_count for finding in findings), tuple(warnings), lost)


def _differences(findings: list[Finding], names: dict[NodeId, str]) -> list[Message]:
    silent = {node for finding in findings for node in finding.silent}
    differing = {node for finding in findings for node in finding.differing}
    is_decided = all(finding.digest is not None for finding in findings if finding.differing)
    silences = [Message("damage.no-checksum", node=names[node]) for node in sorted(silent)]
    return silences + [
        Message("damage.rebuilds-registry" if is_decided else "damage.registries-disagree", node=names[node])
        for node in sorted(differing)
    ]


@handles(calls.Lost)
async def lost_objects(ports: Ports, missing: MissingCopies, request: calls.Lost) -> LostReport:
    """Find them, and remove them if the request says so. Raises Rejected, Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    report = await find_lost(ports, missing)
    if not request.give_up:
        return report
    if report.may_hold:
        raise Rejected(
            Reason.STILL_NEEDED, Message("damage.may-be-held", holders=report.may_hold, advice=report.advice)
        )
    if request.give_up != report.fingerprint:
        raise Rejected(Reason.SOURCE_CHANGED, Message("damage.list-changed"))
    removed = [await _remove(ports, each) for each in report.objects]
    return msgspec.structs.replace(report, removed_count=sum(removed))


async def find_lost(ports: Ports, missing: MissingCopies) -> LostReport:
    """Ask every member which blobs it could not fetch, ask all members for these again, and name the objects."""
    survey = await survey_members(ports, missing.unfound(), is_checking=missing.reconciling)
    since = {each.digest: each.since for each in survey.unfound}
    for each in survey.unfound:
        since[each.digest] = min(since[each.digest], each.since)
    stranded = await stranded_blobs(ports, survey)
    since = dict.fromkeys((blob.digest for blob in stranded), ports.clock.now()) | since
    blobs = {*stranded, *(BlobRef(each.digest, each.length) for each in survey.unfound)}
    lost = await held_by_no_one(ports, survey, sorted(blobs, key=lambda blob: blob.digest))
    found = await ports.registry.scan(lambda reader: list(namings(reader, lost))) if lost else []
    objects = tuple(_object(each, since) for each in found)
    named = hashlib.sha256(msgspec.json.encode([(each.bucket, each.key, each.version) for each in objects]))
    return LostReport(
        objects,
        tuple(survey.away),
        named.hexdigest(),
        survey.is_complete,
        advice=_advice(ports, survey),
        former=_former_holders(ports.registry.view(), found),
    )


def _advice(ports: Ports, survey: Survey) -> Message:
    if survey.silent:
        member = min(survey.silent, key=lambda each: each.name)
        return Message("damage.holder-down", node=member.name, advice=if_lost(Presence.now(ports), member))
    if survey.away:
        return Message("damage.mount-disk")
    return verbatim("")


def _former_holders(view: Reader, found: Sequence[Naming]) -> tuple[str, ...]:
    """Former members cannot have what was written after the recovery."""
    cluster = queries.cluster(view)
    is_older = cluster is not None and any(each.written_from <= cluster.created_at for each in found)
    return not_returned(view) if is_older else ()


def sentences_of(report: LostReport) -> list[Message]:
    """What a doctor says of them; `mys3d lost` names them."""
    if not report.objects:
        return []
    holders = (*report.may_hold, *report.former)
    return [Message("damage.unreachable" if holders else "damage.lost", count=len(report.objects), holders=holders)]


def _object(found: Naming, since: dict[Digest, Instant]) -> LostObject:
    return LostObject(
        bucket=found.bucket,
        key=found.key,
        version=found.version,
        is_null=found.is_null,
        size=found.size,
        modified_at=found.modified_at,
        etag=found.etag,
        missing_since=min(since[digest] for digest in found.blobs),
        trash_of=found.trash_of,
        snapshots=found.snapshots,
        is_only_in_snapshots=found.is_only_in_snapshots,
    )


async def _remove(ports: Ports, lost: LostObject) -> bool:
    """Remove exactly this version, also from snapshots. False: it is locked, or was replaced or removed meanwhile."""
    is_removed = not lost.is_only_in_snapshots and await _remove_from_bucket(ports, lost)
    return await _remove_from_snapshots(ports, lost) or is_removed


async def _remove_from_snapshots(ports: Ports, lost: LostObject) -> bool:
    bucket = queries.bucket(ports.registry.view(), BucketName(lost.bucket))
    if bucket is None or not bucket.newest_snapshot:
        return False
    try:
        await ports.registry.propose(GiveUpSaved(bucket.id, ObjectKey(lost.key), VersionId(lost.version)))
    except Rejected:  # no snapshot has it, or it is locked
        return False
    return True


async def _remove_from_bucket(ports: Ports, lost: LostObject) -> bool:
    if lost.trash_of is not None:
        return await _purge(ports, BucketId(lost.trash_of), lost)
    bucket = queries.bucket(ports.registry.view(), BucketName(lost.bucket))
    if bucket is None:
        return False
    exactly = GiveUpVersion(bucket.id, ObjectKey(lost.key), VersionId(lost.version))
    same = Precondition(lost.etag, if_modified_at=Instant(lost.modified_at), if_size=lost.size)
    version = NULL_VERSION if lost.is_null else type(NULL_VERSION)(lost.version)
    try:
        if not levels.obstacle(ports.registry.view(), exactly):
            await ports.registry.propose(exactly)
        else:  # release 0.1 knows only this command, and has no replication
            await delete_one(ports, bucket, ObjectKey(lost.key), Wanted(version, same))
    except Rejected:
        return False
    await _purge(ports, bucket.id, lost)  # in the trash it would still name its blobs
    return True


async def _purge(ports: Ports, bucket: BucketId, lost: LostObject) -> bool:
    """False: it is not in the trash."""
    item = trash.Item(bucket, ObjectKey(lost.key), VersionId(lost.version))
    if trash.find(ports.registry.view(), item) is None:
        return False
    await ports.registry.propose(PurgeObjects((item,), only_due=False))
    return True


@handles(calls.Scrub)
async def scrub_nodes(ports: Ports, scrub: Scrub, request: calls.Scrub) -> list[ScrubAnswer]:
    """Ask the selected nodes; answers by name. Raises Unavailable when no node has this name."""
    members = [m for m in queries.members(ports.registry.view()) if request.node in (None, m.name, m.id)]
    if not members:
        raise Unavailable(Message("damage.no-such-node", node=request.node or ""))

    def ask(member: Member) -> Awaitable[ScrubReport]:
        return scrub.act(request.action) if member.id == ports.node else ports.peers.scrub(member.id, request.action)

    reports, errors = await ask_all(members, ask)
    answers = [ScrubAnswer(member.name, reports.get(member), recognize(errors.get(member, ""))) for member in members]
    return sorted(answers, key=lambda answer: (len(answer.name), answer.name))
