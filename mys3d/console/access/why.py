"""Why a request was refused, and who may do what.

Invariant: reasons are for those who may see them. Everyone else learns of a request of their own what S3 answered and
which permission it needs, which does not depend on whether an object exists.
"""

from collections.abc import Iterable, Sequence
from functools import partial
from http import HTTPStatus
from typing import Final

import msgspec
from msgspec.structs import replace
from quart import Response

from mys3d.admin.calls import ChangeRights, SearchAudit, Simulate, Why, call_of
from mys3d.console.access.audit_sentences import sentence_of
from mys3d.console.access.permissions import loss_of_text, lost_policies
from mys3d.console.access.remedies import Change, S3Change, change_in, form_value
from mys3d.console.access.users import asked, bucket_names, user_names
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import Rejected, S3Error
from mys3d.messages import Message
from mys3d.model.audit import Line, Question, Reasons, decode_line
from mys3d.model.names import UserId
from mys3d.policy.of_buckets import SPELLED
from mys3d.registry import queries
from mys3d.s3.errors import CATALOGUE
from mys3d.s3.table import TABLE

_REFUSALS_SHOWN: Final = 8
_STEPS_MAX: Final = 20  # that one button takes
_STANDARD: Final = {
    "AccessDenied": "s3_standard.access-denied",
    "AccessForbidden": "s3_standard.access-forbidden",
    "ExpiredToken": "s3_standard.expired-token",
    "InvalidAccessKeyId": "s3_standard.invalid-access-key-id",
    "InvalidChunkSizeError": "s3_standard.invalid-chunk-size-error",
    "InvalidObjectState": "s3_standard.invalid-object-state",
    "InvalidToken": "s3_standard.invalid-token",
    "QuotaExceeded": "s3_standard.quota-exceeded",
    "RequestTimeTooSkewed": "s3_standard.request-time-too-skewed",
    "SignatureDoesNotMatch": "s3_standard.signature-does-not-match",
}


@page("/why")
async def show(visit: Visit) -> Response:
    """A refused request, a question, or the form for both."""
    if visit.given.get("request"):
        return await _of_request(visit, visit.given["request"].strip().upper())
    if visit.given.get("action"):
        return await _of_question(visit)
    return await _drawn(visit)


async def _of_request(visit: Visit, number: str) -> Response:
    if visit.visitor.lacks(Why):
        line = await _own(visit, number)
        row = None if line is None else TABLE.get(line.operation)
        lacking = "" if line is None or row is None else visit.visitor.lacks(row.action, line.bucket, line.key)
        return await _drawn(visit, line=line, request=number, lacking=lacking)
    found = await visit.visitor.ask(Why(number))
    line = found.lines[0] if found.lines else None
    why = None if line is None else line.why
    asks = {} if line is None or why is None else _question_of(line, why)
    return await _drawn(visit, line=line, request=number, why=why, away=found.away, asks=asks)


def _question_of(line: Line, why: Reasons) -> dict[str, str]:
    """The same request, to be decided with the current permissions."""
    bucket, _, key = why.resource.removeprefix("arn:aws:s3:::").partition("/")
    user = line.user or "anonymous"
    return {"user": user, "action": why.permission, "bucket": bucket, "key": key, "from": line.remote}


async def _own(visit: Visit, number: str) -> Line | None:
    """A refused request of the visitor, as S3 answered it. The log says more: whether the object exists, for example.

    It is looked for on this node alone, so that everyone may ask. Raises Unavailable.
    """
    ports, session = visit.visitor.ports, visit.visitor.session
    found = await ports.audit.find(Question(request=number, only_refused=True, limit=1))
    user = queries.user(ports.registry.view(), UserId(visit.visitor.principal.actor))
    for line in map(decode_line, found.lines):
        is_own_key = line.access_key in {visit.visitor.access_key, session.key} - {""}
        if is_own_key or (user is not None and line.user == user.name):
            return replace(line, message=None, why=None, records=(), fields={})
    return None


async def _of_question(visit: Visit) -> Response:
    asks = {name: visit.given.get(name, "").strip() for name in ("user", "action", "bucket", "key")}
    try:
        why = await _simulated(visit, asks, visit.visitor.remote)
    except (Rejected, S3Error) as error:
        return await _drawn(visit, asks=asks, fault=visit.explain(error)[1])
    return await _drawn(visit, why=why, asks=asks)


async def _simulated(visit: Visit, asks: dict[str, str], remote: str) -> Reasons:
    """Raises as `Visitor.ask`."""
    place = f"s3://{asks['bucket']}/{asks['key']}" if asks["key"] else f"s3://{asks['bucket']}"
    return await visit.visitor.ask(Simulate(asks["user"] or "anonymous", asks["action"], place, remote))


async def _drawn(visit: Visit, line: Line | None = None, why: Reasons | None = None, **values: object) -> Response:
    defaults = {"request": "", "away": [], "lacking": "", "asks": {"user": visit.given.get("user", "")}, "fault": ""}
    lately = None if values else await asked(visit, SearchAudit(refused=True, limit=_REFUSALS_SHOWN))
    commands = () if why is None else why.commands
    changes = _changes_of(commands)
    return visit.show(
        "access_why.html",
        HTTPStatus.OK,
        **defaults | values,
        line=line,
        details="" if line is None else _details(visit, line),
        why=why,
        # A command without its call was stored as text, and is pasted exactly as it was stored.
        commands=[visit.say(each) if each.remedies else str(each) for each in commands],
        remedies=list(changes),
        effects=[_effect_of(visit, change) for change in changes.values()],
        missing=_missing(visit, changes.values()),
        lately=[] if lately is None else lately.lines,
        sentence=partial(sentence_of, visit),
        users=await user_names(visit),
        buckets=await bucket_names(visit),
        actions=sorted(SPELLED.values()),
    )


def _details(visit: Visit, line: Line) -> str:
    """The message of the response."""
    if line.message is not None:
        return visit.say(line.message)
    if line.code not in CATALOGUE:
        return ""
    return visit.say(Message(_STANDARD.get(line.code, "s3_standard.other"), text=CATALOGUE[line.code].message))


def _changes_of(commands: Sequence[Message]) -> dict[str, Change]:
    """The changes that the commands make, by their values in a form. Empty unless one button can make them all."""
    values = [form_value(remedy) for command in commands for remedy in command.remedies]
    changes = {value: change for value in values if (change := change_in(value)) is not None}
    return changes if len(changes) == len(commands) <= _STEPS_MAX else {}


def _missing(visit: Visit, changes: Iterable[Change]) -> str:
    """The first permission that the visitor lacks to make these changes. Empty: none."""
    for change in changes:
        if isinstance(change, S3Change):
            lacking = visit.visitor.lacks(TABLE[change.operation].action, change.bucket)
        else:
            lacking = visit.visitor.lacks(type(change))
        if lacking:
            return lacking
    return ""


@page("/allow", "POST")
async def allow(visit: Visit) -> Response:
    """Make the changes that `why` proposed, and ask again."""
    asks = {name: visit.given.get(name, "") for name in ("user", "action", "bucket", "key")}
    values = visit.listed("remedy")
    changes = [change for value in values[:_STEPS_MAX] if (change := change_in(value)) is not None]
    if not changes or len(changes) != len(values):
        raise FieldError("", visit.t("The console cannot make this change. Check the permission again."))
    if missing := _missing(visit, changes):  # before the first step, or a Deny could be lifted for nothing
        raise FieldError("", visit.t("You need the permission {name}.", name=missing), status=HTTPStatus.FORBIDDEN)
    await _check_are_current(visit, asks, [change for change in changes if isinstance(change, S3Change)])
    effects = []
    for change in changes:
        effects.append(_effect_of(visit, change))
        if isinstance(change, ChangeRights) and lost_policies(visit, change):
            effects.append(loss_of_text(visit, change))
    if asks["user"] == "anonymous":
        effects.insert(0, visit.t("Anyone who can reach this cluster can then do this without an access key."))
    visit.confirm(visit.t("Grant this access?"), *effects, button=visit.t("Grant access"))
    for change in changes:
        if isinstance(change, S3Change):
            await visit.visitor.s3(change.method, change.bucket, query={change.subresource: ""}, body=change.body)
        else:
            await visit.visitor.ask(change)
    return visit.go("why", visit.t("The permissions were changed, and checked again."), **asks)


async def _check_are_current(visit: Visit, asks: dict[str, str], changes: Sequence[S3Change]) -> None:
    """Raise FieldError unless the changes would still be proposed.

    Each replaces a whole configuration of the bucket, and was made from the one that the bucket had at the refusal.
    """
    if not changes:
        return
    why = await _simulated(visit, asks, visit.given.get("from") or visit.visitor.remote)
    proposed = _changes_of(why.commands).values()
    if any(change not in proposed for change in changes):
        text = visit.t("This change may not fit the current settings of the bucket. Check the permission again.")
        raise FieldError("", text, status=HTTPStatus.CONFLICT)


def _effect_of(visit: Visit, change: Change) -> str:
    """A change in the words that the audit log will have for it."""
    if isinstance(change, S3Change):
        return sentence_of(visit, Line(operation=change.operation, bucket=change.bucket))
    fields = msgspec.json.decode(msgspec.json.encode(change), type=dict[str, object])
    return sentence_of(visit, Line(operation=call_of(change).name, fields=fields))
