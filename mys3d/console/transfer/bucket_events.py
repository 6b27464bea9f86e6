"""The event rules of a bucket.

A form changes one rule. The others, and the spelling of what it does not change, stay as they were written.
"""

from collections.abc import Sequence
from functools import partial
from typing import Final

from quart import Response

from mys3d.admin.calls import ListTargets
from mys3d.admin.calls.targets import TargetInfo
from mys3d.console.buckets import rule_lists
from mys3d.console.buckets.documents import EVENTS
from mys3d.console.buckets.rule_lists import Stored
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.transfer.connections import in_plain_words
from mys3d.console.transfer.targets import event_targets
from mys3d.errors import S3Error
from mys3d.model.events import Rule, Selection
from mys3d.model.targets import Target
from mys3d.registry.events import receiver
from mys3d.s3 import notification, schema, xml
from mys3d.s3.events import whats_of

_NO_RULES: Final = notification.NotificationConfiguration()


@page("/bucket-events")
async def show(visit: Visit) -> Response:
    stored = await rule_lists.read(visit, EVENTS)
    return await visit.show_list(
        "bucket_events.html",
        stored=stored,
        rules=_rules(stored),
        targets=await _usable(visit, stored),
        plain=partial(in_plain_words, visit),
    )


@page("/bucket-event-rule")
async def show_rule(visit: Visit) -> Response:
    """`rule`: the id of the one to edit. `target`: the one to choose for a new rule."""
    stored = await rule_lists.read(visit, EVENTS)
    rule = _named(visit, _rules(stored))
    chosen = visit.given.get("target", "") if rule is None else rule.target
    targets = await _usable(visit, stored)
    return visit.show("bucket_event_rule.html", stored=stored, rule=rule, targets=targets, chosen=chosen)


@page("/bucket-event-rule", "POST")
async def save_rule(visit: Visit) -> Response:
    stored = await rule_lists.read_to_change(visit, EVENTS)
    rules = _rules(stored)
    former = _named(visit, rules)
    rule = _wanted(visit, stored, former)
    others = [each for each in rules if each is not former and each.target == rule.target]
    if any(each.selection.overlaps(rule.selection) for each in others):
        why = visit.t("Another rule already sends some of these events to this target. Edit it, or use another filter.")
        raise FieldError("events", why)
    await _store(
        visit, stored, [*rules, rule] if former is None else [rule if each is former else each for each in rules]
    )
    return visit.go("bucket-events", visit.t("The rule was saved."), name=stored.bucket.name)


@page("/delete-event-rule", "POST")
async def delete_rule(visit: Visit) -> Response:
    stored = await rule_lists.read_to_change(visit, EVENTS)
    rules = _rules(stored)
    rule = _named(visit, rules)
    if rule is None:
        raise ValueError("the form names no rule")
    effect = visit.t("{name} will no longer be told of the changes that this rule matches.", name=rule.target)
    visit.confirm(visit.t("Delete this rule?"), effect, button=visit.t("Delete rule"))
    await _store(visit, stored, [each for each in rules if each is not rule])
    return visit.go("bucket-events", visit.t("The rule was deleted."), name=stored.bucket.name)


@page("/bucket-events-text")
async def show_text(visit: Visit) -> Response:
    return visit.show("bucket_rules_text.html", stored=await rule_lists.read(visit, EVENTS), tab="bucket-events")


@page("/bucket-events-text", "POST")
async def save_text(visit: Visit) -> Response:
    stored = await rule_lists.read_to_change(visit, EVENTS)
    record = rule_lists.record_in(visit, EVENTS) or _NO_RULES
    if record == _NO_RULES and (count := len(_rules(stored))):
        effect = visit.tn(count, "{count} rule will be deleted.", "{count} rules will be deleted.")
        visit.confirm(visit.t("Delete all rules?"), effect, button=visit.t("Delete all rules"))
    await rule_lists.put_typed(visit, stored.bucket, EVENTS, record)
    return visit.go("bucket-events", visit.t("Saved."), name=stored.bucket.name)


def _rules(stored: Stored) -> tuple[Rule, ...]:
    return notification.rules_of(schema.read(notification.NotificationConfiguration, EVENTS.root, stored.body), "")


def _named(visit: Visit, rules: Sequence[Rule]) -> Rule | None:
    """None: the request is about a new rule. Raises FieldError."""
    wanted = visit.given.get("rule", "")
    rule = next((each for each in rules if each.id == wanted), None)
    if wanted and rule is None:
        raise FieldError("", visit.t("This rule no longer exists."), status=404)
    return rule


def _receiver(visit: Visit, stored: Stored, name: str) -> Target | None:
    return receiver(visit.visitor.ports.registry.view(), name, stored.bucket)


async def _usable(visit: Visit, stored: Stored) -> dict[str, TargetInfo] | None:
    """The targets that the bucket may use. None: the visitor may not list them."""
    if visit.visitor.lacks(ListTargets):
        return None
    return {name: each for name, each in (await event_targets(visit)).items() if _receiver(visit, stored, name)}


def _wanted(visit: Visit, stored: Stored, former: Rule | None) -> Rule:
    """Raises FieldError."""
    name, is_minio = visit.given.get("target", "").strip(), visit.given.get("format") == "minio"
    if former is not None and (former.target, former.is_minio) == (name, is_minio):
        arn = former.arn
    elif target := _receiver(visit, stored, name):
        arn = notification.arns_of(target)[is_minio]
    else:
        raise FieldError("target", visit.t("This bucket has no event target with this name."))
    events = tuple(dict.fromkeys(visit.listed("events")))
    if not events:
        raise FieldError("events", visit.t("Select at least one type of event."))
    try:
        whats = whats_of(events, is_minio=is_minio)
    except S3Error as error:
        raise FieldError("events", visit.t("Select only events that this message format can send.")) from error
    ends = {end: rule_lists.filter_in(visit, end) for end in ("prefix", "suffix")}
    # With Amazon's ARN a filter is URL-encoded.
    filters = tuple(
        (end, text if is_minio else text.replace("%", "%25").replace("+", "%2B")) for end, text in ends.items() if text
    )
    rule_id, element = ("", "Queue") if former is None else (former.id, former.element)
    return Rule(rule_id, name, Selection(whats, **ends), is_minio, element, arn, events, filters)


async def _store(visit: Visit, stored: Stored, rules: Sequence[Rule]) -> None:
    """The target of another rule may have been removed, which must not keep this one from being changed."""
    headers = {"x-amz-skip-destination-validation": "true"}
    body = xml.write(EVENTS.root, notification.tree_of(rules))
    await visit.visitor.s3("PUT", stored.bucket.name, query=EVENTS.query, headers=headers, body=body)
