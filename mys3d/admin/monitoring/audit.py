"""Why a request was refused, who did what, and what would be decided.

Invariant: every node answers for all: it asks each member for its own lines, and names those that did not answer.
Reasons are for operators; the client whose request was refused never sees them.
"""

import re
from collections.abc import Mapping
from http import HTTPStatus
from typing import Final

import trio
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.admin.access.rights import not_found
from mys3d.admin.handlers import handles
from mys3d.auth import needs
from mys3d.auth.decisions import decide_now
from mys3d.auth.identities import acting_as, principal_of
from mys3d.auth.needs import Need
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.messages.adapter import has_wording, recognize
from mys3d.model.access import account_number, scoped
from mys3d.model.audit import Answer, Line, Question, Reasons, decode_line
from mys3d.model.members import Member
from mys3d.model.names import AccessKey, BucketName, Instant, ObjectKey, UserId
from mys3d.model.snapshots import Address, address_of
from mys3d.policy.decide import ANONYMOUS, OF_VERSIONS, READ_SNAPSHOT, Resource, Verdict, admin_resource
from mys3d.policy.facts import Context, Principal
from mys3d.policy.of_buckets import SPELLED
from mys3d.policy.reasons import explain
from mys3d.ports import Ports
from mys3d.ports.asking import ask_all
from mys3d.registry import members, queries
from mys3d.registry.rights import of_role
from mys3d.registry.snapshot_buckets import real_bucket, snapshot_at
from mys3d.registry.snapshot_rows import SnapshotView
from mys3d.registry.transaction import Reader
from mys3d.s3.table import TABLE

# An S3 error may quote its request, which must not pass for a message about disks or members.
_S3_SUBJECTS: Final = (
    "s3",
    "s3_settings",
    "authors",
    "keys",
    "kms",
    "minio",
    "openid",
    "policy",
    "restrictions",
    "signatures",
    "sts",
    "registry",
)


@handles(calls.Why)
async def why(ports: Ports, request: calls.Why) -> calls.AuditLines:
    """The lines of a request: none when its reason is not kept."""
    return await _search(ports, Question(request=request.request.strip().upper(), limit=1))


@handles(calls.SearchAudit)
async def search(ports: Ports, request: calls.SearchAudit) -> calls.AuditLines:
    """Raises Rejected INVALID_COMMAND."""
    if request.key and not request.bucket:
        raise Rejected(Reason.INVALID_COMMAND, Message("activity.key-without-bucket"))
    since = ports.clock.now() - 1000 * request.last_seconds if request.last_seconds else 0
    bucket = real_bucket(ports.registry.view(), request.bucket)
    question = Question(
        bucket=request.bucket,
        key=request.key if bucket is None else bucket.stored_key(request.key),
        user=request.user,
        since=Instant(max(0, since)),
        only_refused=request.refused,
        limit=request.limit,
    )
    return await _search(ports, question)


async def _search(ports: Ports, question: Question) -> calls.AuditLines:
    answers = await _ask_all(ports, question)
    lines = [
        replace(decode_line(line), node=name)
        for name, answer in answers.items()
        if isinstance(answer, Answer)
        for line in answer.lines
    ]
    lines.sort(key=lambda line: line.at, reverse=True)
    is_cut = len(lines) > question.limit or any(isinstance(each, Answer) and each.is_cut for each in answers.values())
    away = [name for name, answer in answers.items() if isinstance(answer, str)]
    for line in lines[: question.limit]:
        await trio.lowlevel.checkpoint()
        _restore_records(line, has_reasons=bool(question.request))
    return calls.AuditLines(lines[: question.limit], away, is_cut)


def _restore_records(line: Line, *, has_reasons: bool) -> None:
    """`has_reasons`: False for a list, which does not show them and may have thousands."""
    if line.message is not None:
        line.message = recognize(str(line.message), _subjects_of(line))
    if line.why is not None and has_reasons:
        line.why = line.why.with_records(line.records)
    line.records = ()


def _subjects_of(line: Line) -> tuple[str, ...]:
    """The files of the catalogue that the message of a line can be from. Empty: all."""
    if line.code:
        return () if line.operation in calls.CALLS else _S3_SUBJECTS
    if line.status != HTTPStatus.FORBIDDEN:
        return ()
    return (
        ("pages",) if has_wording(str(line.message), "pages.foreign-form") else ("pages", "connection", *_S3_SUBJECTS)
    )


@handles(calls.VerifyAudit)
async def verify(ports: Ports) -> list[calls.AuditCheck]:
    """Have every node check its own files."""
    return [_checked(name, answer) for name, answer in (await _ask_all(ports, Question(is_check=True))).items()]


def _checked(name: str, answer: Answer | str) -> calls.AuditCheck:
    error, answer = (answer, Answer()) if isinstance(answer, str) else ("", answer)
    covered = (answer.oldest, answer.complete_since, answer.removed, answer.left_out_count)
    return calls.AuditCheck(name, answer.count, answer.faults, answer.newest, error, *covered)


async def _ask_all(ports: Ports, question: Question) -> dict[str, Answer | str]:
    """The answer of each member by its name, or why there is none."""

    async def ask(member: Member) -> Answer | str:
        if member.id == ports.node:
            return await ports.audit.find(question)
        if member.level < members.AUDIT:
            return "its software has no audit log: upgrade it"
        return await ports.peers.audit(member.id, question)

    answers, errors = await ask_all(queries.members(ports.registry.view()), ask)
    return dict(sorted((member.name, answer) for member, answer in (answers | errors).items()))


@handles(calls.Simulate)
async def simulate(ports: Ports, request: calls.Simulate) -> Reasons:
    """Decide as for a request to S3. Raises Rejected (NO_SUCH_USER, NO_SUCH_BUCKET, NO_SUCH_SNAPSHOT,
    INVALID_COMMAND), Unavailable."""
    await ports.registry.barrier()
    principal = await ports.registry.scan(lambda reader: _principal(reader, request.user))
    view = ports.registry.view()
    named = request.action if ":" in request.action else f"s3:{request.action}"
    action = {**SPELLED, **_OF_CLUSTER, _LISTING.lower(): _LISTING}.get(named.lower())
    if action is None:
        raise Rejected(Reason.INVALID_COMMAND, Message("activity.unknown-action", action=request.action))
    query = {"prefix": request.prefix} if request.prefix else {}
    if action in _BASES:
        action, query["versionId"] = _BASES[action], "null"
    headers = {"referer": request.referer} if request.referer else {}
    context = Context(request.source_ip, request.tls, headers, query, ports.clock.now)
    for need in _needs(view, request.resource, action):
        verdict = await decide_now(ports, principal, need.action, need.resource, context)
        if not verdict.is_allowed:
            break
    return explain(verdict, _names(view, verdict))


_LISTING: Final = "s3:ListAllMyBuckets"  # concerns no bucket
_OF_CLUSTER: Final = {right.lower(): right for right in (*map(calls.right_to, calls.BY_RECORD), READ_SNAPSHOT)}
_BASES: Final[Mapping[str, str]] = {named: action for action, named in OF_VERSIONS.items()}


_ROLE: Final = re.compile(r"arn:aws:iam::([0-9]{12}):role/(?:.*/)?([^/]+)")


def _principal(reader: Reader, words: str) -> Principal:
    """Whom words mean. Raises Rejected NO_SUCH_USER."""
    root, role = queries.root_credential(reader), _ROLE.fullmatch(words)
    if words == "anonymous":
        return ANONYMOUS
    if words == "root" and root is not None:
        return principal_of(reader, root)
    if role is not None:
        heads = [user.id for user in queries.users(reader) if not user.account]
        heads += [] if root is None else [UserId(root.access_key)]
        head = next((each for each in heads if account_number(each) == role[1]), None)
        holder = "" if head is None else of_role(scoped(head, role[2]))
        if head is None or queries.rights(reader, holder) is None:
            raise not_found(Reason.NO_SUCH_USER, words)
        return Principal(AccessKey(""), head, is_root=False, member=holder, session="simulated")
    found = queries.find_user(reader, words)
    if found is not None:
        return acting_as(reader, found.id)
    credential = queries.credential(reader, AccessKey(words))
    if credential is None:
        raise not_found(Reason.NO_SUCH_USER, words)
    return principal_of(reader, credential)


def _needs(reader: Reader, text: str, action: str) -> list[Need]:
    """All decisions that the request would take, in their order; at least one."""
    name, _, key = text.removeprefix("s3://").removeprefix("arn:aws:s3:::").partition("/")
    address, bucket = address_of(name), real_bucket(reader, name)
    key = key if bucket is None else bucket.stored_key(key)
    if action in _OF_CLUSTER.values():
        return [Need(action, admin_resource(action, name if bucket is None else bucket.name))]
    if address is not None:
        return _needs_in_snapshot(reader, name, address, key, action)
    resource = _resource(reader, name, key, action)
    if action == "s3:DeleteBucket" and resource.bucket is not None:
        return list(needs.to_delete_bucket(resource.bucket))
    return [Need(action, resource)]


def _needs_in_snapshot(reader: Reader, name: str, address: Address, key: str, action: str) -> list[Need]:
    if not any(row.reads_snapshots and row.action == action for row in TABLE.values()):
        raise Rejected(Reason.INVALID_COMMAND, Message("activity.not-in-snapshot", action=action))
    bucket = real_bucket(reader, name)
    snapshot = None if bucket is None else snapshot_at(reader, bucket.id, address)
    if bucket is None or snapshot is None:
        raise Rejected(Reason.NO_SUCH_SNAPSHOT, name)
    version = queries.live(SnapshotView(reader, bucket.id, snapshot.id), bucket.id, ObjectKey(key)) if key else None
    places = [Resource(bucket, key)] if version is None else needs.places_in_snapshot(reader, bucket, key, version)
    return [needs.to_read_snapshots(bucket), *(Need(action, place) for place in places)]


def _resource(reader: Reader, name: str, key: str, action: str) -> Resource:
    """The bucket or object as it is; an object that is not there yet has no tags and no grants."""
    if action in ("s3:CreateBucket", _LISTING):
        return Resource(name=name if action != _LISTING else "")
    bucket = queries.bucket(reader, BucketName(name))
    if bucket is None:
        raise Rejected(Reason.NO_SUCH_BUCKET, name)
    version = queries.live(reader, bucket.id, ObjectKey(key)) if key else None
    return Resource(bucket, key) if version is None else Resource(bucket, key, version.acl, version.content.tags)


def _names(reader: Reader, verdict: Verdict) -> dict[str, str]:
    """The names of the users that its reasons speak of."""
    bucket = verdict.resource.bucket
    actor = UserId(verdict.principal.actor)
    users = [actor] if bucket is None else [actor, bucket.owner]
    found = {user: queries.called(reader, user) for user in users if user}
    return found | ({str(verdict.principal.user): "root"} if verdict.principal.is_root else {})
