"""Why a request was refused, and who may do what.        Floor: web. Called by: frame.

Law: reasons are for those who may see them. Everyone else learns of a request of their own what S3 answered and which
permission it needs, which does not depend on whether an object exists.
"""

from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, Final

import msgspec
from msgspec.structs import replace
from quart import Response

from mys3d.admin.calls import ChangeRights, Request, SearchAudit, Simulate, Why, call_of
from mys3d.errors import Rejected, S3Error
from mys3d.model.audit import Question
from mys3d.model.names import UserId
from mys3d.policy.of_buckets import SPELLED
from mys3d.policy.reasons import Reasons
from mys3d.registry import queries
from mys3d.s3.errors import CATALOGUE
from mys3d.s3.table import TABLE
from mys3d.web.console.access import asked, bucket_names, user_names
from mys3d.web.console.audit_sentences import sentence_of
from mys3d.web.console.forms import FieldError
from mys3d.web.console.frame import Visit, page
from mys3d.web.console.permissions import loss_of_text, lost_policies
from mys3d.web.console.remedies import S3Change, deed_of

_REFUSALS_SHOWN: Final = 8
_STEPS_MAX: Final = 20  # that one button takes


class Line(msgspec.Struct, frozen=True, rename={"remote": "from"}):
    """What this page shows of a line of the audit log."""

    at: str = ""
    operation: str = ""
    request: str = ""
    user: str = ""
    access_key: str = ""
    remote: str = ""
    bucket: str = ""
    key: str = ""
    status: int = 0
    code: str = ""
    message: str = ""
    why: Reasons | None = None
    fields: dict[str, Any] = {}
    keys: list[dict[str, str]] = []
    keys_count: int = 0

    @property
    def said(self) -> str:
        """What S3 answered."""
        known = CATALOGUE.get(self.code)
        return self.message or ("" if known is None else known.message)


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
    line = msgspec.convert(found.lines[0], Line) if found.lines else None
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
    for line in (msgspec.json.decode(text, type=Line) for text in found.lines):
        is_own_key = line.access_key in {visit.visitor.access_key, session.key} - {""}
        if is_own_key or (user is not None and line.user == user.name):
            return replace(line, message="", why=None, fields={})
    return None


async def _of_question(visit: Visit) -> Response:
    asks = {name: visit.given.get(name, "").strip() for name in ("user", "action", "bucket", "key")}
    try:
        why = await _simulated(visit, asks, visit.visitor.remote)
    except (Rejected, S3Error) as error:
        return await _drawn(visit, asks=asks, fault=visit.explain(error)[1])
    return await _drawn(visit, why=why, asks=asks)


async def _simulated(visit: Visit, asks: dict[str, str], remote: str) -> Any:
    """Raises as `Visitor.ask`."""
    place = f"s3://{asks['bucket']}/{asks['key']}" if asks["key"] else f"s3://{asks['bucket']}"
    return await visit.visitor.ask(Simulate(asks["user"] or "anonymous", asks["action"], place, remote))


async def _drawn(visit: Visit, **values: Any) -> Response:
    found: dict[str, Any] = {
        "line": None,
        "request": "",
        "why": None,
        "away": [],
        "lacking": "",
        "asks": {"user": visit.given.get("user", "")},
        "fault": "",
    }
    lately = None if values else await asked(visit, SearchAudit(refused=True, limit=_REFUSALS_SHOWN))
    why = values.get("why")
    commands = () if why is None else why.commands
    deeds = [deed_of(command) for command in commands]
    return visit.show(
        "access_why.html",
        **found | values,
        commands=commands,
        effects=[_effect_of(visit, deed) for deed in deeds if deed is not None] if None not in deeds else [],
        missing=_missing(visit, deeds),
        lately=[] if lately is None else lately.lines,
        sentence=lambda line: sentence_of(visit, msgspec.to_builtins(line)),
        users=await user_names(visit),
        buckets=await bucket_names(visit),
        actions=sorted(SPELLED.values()),
    )


def _missing(visit: Visit, deeds: Sequence[Request[object] | S3Change | None]) -> str | None:
    """The permission that the visitor lacks to make these changes; empty: none. None: no page can make them."""
    if not deeds or None in deeds:
        return None
    for deed in deeds:
        if isinstance(deed, S3Change):
            lacking = visit.visitor.lacks(deed.permission, deed.bucket)
        else:
            lacking = visit.visitor.lacks(type(deed)) if deed is not None else ""
        if lacking:
            return lacking
    return ""


@page("/allow", "POST")
async def allow(visit: Visit) -> Response:
    """Make the changes that `why` proposed, and ask again."""
    asks = {name: visit.given.get(name, "") for name in ("user", "action", "bucket", "key")}
    deeds, effects = [], []
    for command in visit.listed("command")[:_STEPS_MAX]:
        deed = deed_of(command)
        if deed is None:
            raise S3Error("InvalidArgument", visit.t("The console cannot do this: {command}", command=command))
        if isinstance(deed, S3Change):
            await _check_is_current(visit, asks, command)
        deeds.append(deed)
        effects.append(_effect_of(visit, deed))
        if isinstance(deed, ChangeRights) and not visit.visitor.lacks(ChangeRights) and lost_policies(visit, deed):
            effects.append(loss_of_text(visit, deed))
    if asks["user"] == "anonymous":
        effects.insert(0, visit.t("Anyone who can reach this cluster can then do this without an access key."))
    visit.confirm(visit.t("Grant this access?"), *effects, button=visit.t("Grant access"))
    for deed in deeds:
        if isinstance(deed, S3Change):
            await visit.visitor.s3(deed.method, deed.bucket, query={deed.about: ""}, body=deed.body)
        else:
            await visit.visitor.ask(deed)
    return visit.go("why", visit.t("The permissions were changed, and checked again."), **asks)


async def _check_is_current(visit: Visit, asks: dict[str, str], command: str) -> None:
    """Raise FieldError unless the command would still be proposed.

    It replaces a whole document of the bucket, and was made from the one that the bucket had at the refusal.
    """
    why = await _simulated(visit, asks, visit.given.get("from") or visit.visitor.remote)
    if command not in why.commands:
        text = visit.t("This change may not fit the current settings of the bucket. Check the permission again.")
        raise FieldError("", text, status=HTTPStatus.CONFLICT)


def _effect_of(visit: Visit, deed: Request[object] | S3Change) -> str:
    """A change in the words that the audit log will have for it."""
    if isinstance(deed, S3Change):
        is_policy = deed.about == "policy"
        return sentence_of(
            visit, {"operation": deed.permission[3:] if is_policy else "PutPublicAccessBlock", "bucket": deed.bucket}
        )
    return sentence_of(
        visit, {"operation": call_of(deed).name, "fields": msgspec.json.decode(msgspec.json.encode(deed))}
    )
