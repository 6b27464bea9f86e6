"""The tab Lifecycle of a bucket: its rules in sentences, and the forms that change them.

A new or changed rule that deletes is saved only after the visitor has seen what it would delete now.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace
from quart import Response

from mys3d import limits
from mys3d.admin.calls import LifecycleStatus
from mys3d.console.buckets import lifecycle_words, pasted
from mys3d.console.buckets.bucket_documents import (
    Stored,
    named_bucket,
    position_in,
    read_to_edit,
    read_to_show,
    require,
    saved,
    tags_in,
    write,
)
from mys3d.console.buckets.documents import LIFECYCLE
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import S3Error
from mys3d.model.buckets import Bucket
from mys3d.model.lifecycle import Action, Form, Lifecycle, Minimum, Rule
from mys3d.registry import lifecycle as rows
from mys3d.runtime.threads import in_turn
from mys3d.s3 import lifecycle, schema

_TAB: Final = "bucket-lifecycle"
_MINIMUM_HEADER: Final = "x-amz-transition-default-minimum-object-size"
_MINIMUM_FIELD: Final = "TransitionDefaultMinimumObjectSize"
_DAYS_MAX: Final = 1_000_000  # as s3.lifecycle
_KEPT_MAX: Final = 100  # S3 API, NewerNoncurrentVersions


@page("/bucket-lifecycle")
async def show(visit: Visit) -> Response:
    """`start`: the position of the first rule on the page."""
    bucket = await named_bucket(visit)
    stored = await read_to_show(visit.visitor, bucket.name, LIFECYCLE)
    row = rows.LIFECYCLE.of(visit.visitor.ports.registry.view(), bucket.id)  # parsing 1,000 rules would take too long
    rules = row.rules if row is not None and stored.text else ()
    start = visit.whole_in("start", 0, limits.lifecycle_rules_max) or 0
    return visit.show(
        "bucket_lifecycle.html",
        bucket=bucket,
        stored=stored,
        rules=list(enumerate(rules))[start : start + limits.console_rules],
        start=start,
        rules_count=len(rules),
        scope=partial(lifecycle_words.scope, visit),
        actions=partial(lifecycle_words.actions, visit),
        status=None if stored.missing else await visit.parts.calls.answer(LifecycleStatus(bucket.name)),
    )


async def _rules_of(stored: Stored) -> list[Rule]:
    return await in_turn(partial(_parse, stored.text.encode())) if stored.text else []


def _parse(document: bytes) -> list[Rule]:
    """Raises S3Error."""
    return list(lifecycle.rules_of(schema.read(LIFECYCLE.record, LIFECYCLE.root, document), "rule"))


@page("/lifecycle-rule")
async def show_form(visit: Visit) -> Response:
    """The dialog for one rule, or with `json` for all of them."""
    bucket, stored = await named_bucket(visit), await read_to_edit(visit, LIFECYCLE)
    if "json" in visit.given:
        text = await in_turn(partial(pasted.as_json, LIFECYCLE, stored.text))
        return visit.show("bucket_lifecycle_rule.html", bucket=bucket, seen=stored.mark, text=text, rule=None)
    rules = await _rules_of(stored)
    position = position_in(visit, len(rules))
    rule = Rule("", True, Form.FILTER) if position is None else rules[position]
    return visit.show(
        "bucket_lifecycle_rule.html",
        bucket=bucket,
        seen=stored.mark,
        position=position,
        rule=rule,
        expiry=_expiry(rule.current),
        old=_expiry(rule.noncurrent),
        hidden=lifecycle_words.actions(visit, _beyond_form(rule)),
    )


def _expiry(actions: Sequence[Action]) -> Action:
    return next((each for each in actions if not each.storage_class), Action())


def _beyond_form(rule: Rule) -> Rule:
    """The actions that the form has no fields for: transitions, and an expiry at a date."""
    current = tuple(each for each in rule.current if each.storage_class or each.date is not None)
    noncurrent = tuple(each for each in rule.noncurrent if each.storage_class)
    return Rule(rule.id, rule.is_enabled, rule.form, current=current, noncurrent=noncurrent)


@page("/lifecycle-rule", "POST")
async def save_rule(visit: Visit) -> Response:
    """Add a rule, or change the one at `position`. `change`: delete, enable or disable; without it, the form says."""
    bucket, before = await named_bucket(visit), await _rules_of(await read_to_edit(visit, LIFECYCLE))
    rules, position, change = list(before), position_in(visit, len(before)), visit.given.get("change")
    if position is None:
        rules.append(_rule_in(visit, Rule("", True, Form.FILTER), before))
    elif change == "delete":
        del rules[position]
    elif change:
        rules[position] = replace(before[position], is_enabled=change == "enable")
    else:
        rules[position] = _rule_in(visit, before[position], before[:position] + before[position + 1 :])
    if rules:
        rules = await in_turn(partial(_parse, lifecycle.write(rules)))  # what S3 would refuse is not asked about
    await _save(visit, bucket, before, Lifecycle(tuple(rules), _minimum(visit, bucket)))
    return saved(visit, _TAB)


def _rule_in(visit: Visit, stored: Rule, others: Sequence[Rule]) -> Rule:
    """The stored rule with the fields of the form. Raises FieldError."""
    taken = {each.id for each in others}
    name = _line_in(visit, "id", stored.id) or _unused_id(taken)
    if name in taken:
        raise FieldError("id", visit.t("Another rule has this name."))
    prefix = _line_in(visit, "prefix", stored.prefix or "")
    if prefix != stored.prefix and (prefix.startswith("/") or prefix.endswith("*")):
        prefix = prefix.lstrip("/").rstrip("*")
        if not prefix:
            raise FieldError("prefix", visit.t("Enter a prefix such as logs/, or leave it empty for the whole bucket."))
    above, below = visit.size_in("above") or (0 if stored.above_bytes == 0 else None), visit.size_in("below")
    if below is not None and below <= (above or 0):
        raise FieldError("below", visit.t("The upper size limit must be above the lower one."))
    rule = _with_actions(visit, replace(stored, id=name, tags=tuple(tags_in(visit))))
    rule = replace(rule, prefix=prefix, above_bytes=above, below_bytes=below, is_enabled="enabled" in visit.given)
    if (rule.tags or above or below) and (rule.upload_days or rule.removes_markers):
        why = visit.t("This does not work with a filter by tags or size. Give it a rule of its own.")
        raise FieldError("upload_days" if rule.upload_days else "markers", why)
    return replace(rule, form=Form.AND if rule.tags or rule.has_sizes else Form.FILTER)


def _unused_id(taken: set[str]) -> str:
    return next(name for number in range(1, len(taken) + 2) if (name := f"rule-{number}") not in taken)


def _line_in(visit: Visit, name: str, stored: str) -> str:
    """A browser takes line breaks out of a field, and that is no edit."""
    typed = visit.given.get(name, "")
    return stored if typed == stored.replace("\r", "").replace("\n", "") else typed.strip()


def _with_actions(visit: Visit, rule: Rule) -> Rule:
    """Raises FieldError."""
    days, old_days, upload_days = (visit.whole_in(name, 1, _DAYS_MAX) for name in ("days", "old_days", "upload_days"))
    kept_count, hidden = visit.whole_in("kept", 0, _KEPT_MAX) or None, _beyond_form(rule)
    current, noncurrent = hidden.current, hidden.noncurrent
    if days is not None:
        current = (*(each for each in current if each.storage_class), Action(days))
    if old_days is not None or kept_count is not None:
        noncurrent = (*noncurrent, Action(old_days, kept_count=kept_count))
    markers = "markers" in visit.given or (False if rule.removes_markers is False else None)
    if not (current or noncurrent or upload_days or markers):
        raise FieldError("days", visit.t("Fill in at least one action."))
    if markers and _expiry(current) != Action():
        raise FieldError(
            "markers", visit.t("A rule that deletes objects already removes their expired delete markers.")
        )
    return replace(rule, current=current, noncurrent=noncurrent, upload_days=upload_days, removes_markers=markers)


@page("/set-lifecycle", "POST")
async def save_text(visit: Visit) -> Response:
    """Replace all rules by the pasted ones."""
    bucket, before = await named_bucket(visit), await _rules_of(await read_to_edit(visit, LIFECYCLE))
    try:
        document = await in_turn(partial(_pasted, visit, _minimum(visit, bucket)))
    except S3Error as error:
        raise FieldError(pasted.FIELD, visit.explain(error)[1]) from error
    with visit.field(pasted.FIELD):
        await _save(visit, bucket, before, document)
    return saved(visit, _TAB)


def _pasted(visit: Visit, minimum: Minimum) -> Lifecycle:
    """Raises FieldError, S3Error."""
    text = pasted.pasted_text(visit)
    if not text:
        return Lifecycle(())
    if pasted.is_xml(text):
        record = pasted.record_of_xml(visit, LIFECYCLE, text)
    else:
        value = pasted.parse_json(visit, text)
        if isinstance(value, dict):
            if value.get(_MINIMUM_FIELD) in tuple(Minimum):
                minimum = Minimum(value.pop(_MINIMUM_FIELD))
            value = value.get("config") or value.get("LifecycleConfiguration") or value  # of `mc --json`, of an SDK
        if value in ([], {"Rules": []}):
            return Lifecycle(())
        is_one_rule = isinstance(value, dict) and "Status" in value
        record = pasted.record_of_json(visit, LIFECYCLE, [value] if is_one_rule else value)
    return Lifecycle(lifecycle.rules_of(record, f"rule-{visit.given['seen'][:6]}"), minimum)


def _minimum(visit: Visit, bucket: Bucket) -> Minimum:
    """As it is stored: S3's response names Amazon's default where none is set."""
    stored = rows.LIFECYCLE.of(visit.visitor.ports.registry.view(), bucket.id)
    return Minimum.NONE if stored is None else stored.minimum


async def _save(visit: Visit, bucket: Bucket, before: Sequence[Rule], after: Lifecycle) -> None:
    """Raises Question, S3Error."""
    require(visit, bucket.name, LIFECYCLE.writing.action)
    if not visit.is_confirmed():
        await lifecycle_words.confirm(visit, bucket, before, after)
    if not after.rules:
        await write(visit.visitor, bucket.name, LIFECYCLE, "")
        return
    headers = {_MINIMUM_HEADER: after.minimum.value} if after.minimum else {}
    await visit.visitor.s3(
        "PUT", bucket.name, query=LIFECYCLE.query, headers=headers, body=lifecycle.write(after.rules)
    )
