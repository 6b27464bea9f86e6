"""The replication tab of a bucket, and its rules.

A form changes one rule, and of that rule only what it shows. Rules are numbered by their priority, highest first.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial

from msgspec.structs import replace
from quart import Response

from mys3d.admin import calls
from mys3d.admin.calls.replication import LinkProgress
from mys3d.admin.calls.targets import TargetInfo
from mys3d.console.buckets import bucket_documents, documents, rule_lists
from mys3d.console.buckets.bucket_protection import trash_effect
from mys3d.console.buckets.rule_lists import Stored
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.console.transfer.connections import in_plain_words
from mys3d.errors import S3Error
from mys3d.model.buckets import Versioning
from mys3d.model.replication import ReplicationRule
from mys3d.registry.replication import REPLICATION
from mys3d.registry.targets import usable_targets
from mys3d.s3 import replication as syntax
from mys3d.s3 import schema
from mys3d.s3.replication import DISABLED, ENABLED, ROOT, ReplicationConfiguration, Switch


@dataclass(frozen=True, slots=True)
class Numbered:
    """A rule as it was written, and what it means."""

    number: int  # from 1
    written: syntax.Rule
    meant: ReplicationRule


@dataclass(frozen=True, slots=True)
class Rules:
    stored: Stored
    role: str | None
    rules: tuple[Numbered, ...]
    usable: dict[str, str]  # the targets that the bucket may name, each with its remote bucket


@page("/bucket-replication")
async def show(visit: Visit) -> Response:
    found, visitor = await _rules(visit, await rule_lists.read(visit, documents.REPLICATION)), visit.visitor
    name = found.stored.bucket.name
    progress: list[LinkProgress] = []
    if found.rules and not visitor.lacks(calls.ReplicationStatus, name):
        progress = await visitor.ask(calls.ReplicationStatus(name))
    listed: list[TargetInfo] = [] if visitor.lacks(calls.ListTargets) else await visitor.ask(calls.ListTargets())
    return await visit.show_list(
        "bucket_replication.html",
        found=found,
        names=list(dict.fromkeys([*(each.meant.target for each in found.rules), *found.usable])),
        progress={each.target: each for each in progress},
        targets={each.name: each for each in listed},
        needs_versioning=found.stored.bucket.versioning is not Versioning.ENABLED
        and not visitor.lacks("s3:GetBucketVersioning", name),
        plain=partial(in_plain_words, visit),
    )


@page("/replication-versioning", "POST")
async def enable_versioning(visit: Visit) -> Response:
    name = visit.given["name"]
    title, button = visit.t("Turn on versioning for {name}?", name=name), visit.t("Turn on versioning")
    visit.confirm(title, versioning_effect(visit, name), button=button, is_dangerous=False)
    await bucket_documents.write(visit.visitor, name, documents.VERSIONING, {"Status": ENABLED})
    return visit.go("bucket-replication", visit.t("Versioning is on."), name=name)


def versioning_effect(visit: Visit, bucket: str) -> str:
    if visit.visitor.has_trash(bucket):
        return f"{trash_effect(visit)} {visit.t('Versioning cannot be suspended while the bucket is replicated.')}"
    return visit.t(
        "With versioning, overwritten and deleted objects are kept as old versions, which take space. "
        "It cannot be suspended while the bucket is replicated."
    )


@page("/replication-rule")
async def show_rule(visit: Visit) -> Response:
    """`rule`: the number of the one to edit. `target`: the one that a new rule names."""
    found = await _rules(visit, await rule_lists.read(visit, documents.REPLICATION))
    former = _named(visit, found)
    rule = ReplicationRule(visit.given.get("target", "")) if former is None else former.meant
    return visit.show("replication_rule.html", found=found, rule_number=former.number if former else "", rule=rule)


@page("/replication-rule", "POST")
async def save_rule(visit: Visit) -> Response:
    found = await _rules(visit, await rule_lists.read_to_change(visit, documents.REPLICATION))
    former = _named(visit, found)
    if found.stored.bucket.versioning is not Versioning.ENABLED:
        raise FieldError("", visit.t("Replication needs versioning, which is off for this bucket."))
    rule = _wanted(visit, found, former)
    if former is not None and former.meant.target != visit.given["target"]:
        _confirm_end(visit, found, former, visit.t("Change the target of this rule?"), visit.t("Save"))
    if rule.deletes == Switch(ENABLED) and (former is None or former.written.deletes != rule.deletes):
        effect = visit.t("A version that is deleted permanently here is then deleted at the target too.")
        visit.confirm(visit.t("Replicate permanent deletions?"), effect, button=visit.t("Save"))
    rules = [rule if each is former else each.written for each in found.rules]
    await _store(visit, found, [*rules, rule] if former is None else rules)
    return visit.go("bucket-replication", visit.t("The rule was saved."), name=found.stored.bucket.name)


@page("/delete-replication-rule", "POST")
async def delete_rule(visit: Visit) -> Response:
    found = await _rules(visit, await rule_lists.read_to_change(visit, documents.REPLICATION))
    rule = _named(visit, found)
    if rule is None:
        raise ValueError("the form names no rule")
    _confirm_end(visit, found, rule, visit.t("Delete this rule?"), visit.t("Delete rule"))
    await _store(visit, found, [each.written for each in found.rules if each is not rule])
    return visit.go("bucket-replication", visit.t("The rule was deleted."), name=found.stored.bucket.name)


@page("/bucket-replication-text")
async def show_text(visit: Visit) -> Response:
    return visit.show(
        "bucket_rules_text.html", stored=await rule_lists.read(visit, documents.REPLICATION), tab="bucket-replication"
    )


@page("/bucket-replication-text", "POST")
async def save_text(visit: Visit) -> Response:
    found = await _rules(visit, await rule_lists.read_to_change(visit, documents.REPLICATION))
    if record := rule_lists.record_in(visit, documents.REPLICATION):
        if ended := _targets_left_out(found, record):
            title = visit.t(
                "Stop replicating {bucket} to {name}?", bucket=found.stored.bucket.name, name=", ".join(ended)
            )
            visit.confirm(title, _ending(visit), button=visit.t("Save"))
        await rule_lists.put_typed(visit, found.stored.bucket, documents.REPLICATION, record)
    elif found.rules:
        effect = visit.tn(len(found.rules), "{count} rule will be deleted.", "{count} rules will be deleted.")
        visit.confirm(visit.t("Delete all rules?"), effect, _ending(visit), button=visit.t("Delete all rules"))
        await _store(visit, found, [])
    return visit.go("bucket-replication", visit.t("Saved."), name=found.stored.bucket.name)


def _targets_left_out(found: Rules, typed: ReplicationConfiguration) -> list[str]:
    try:
        named = {syntax.target_of(each.destination.bucket, found.usable) for each in typed.rules}
    except S3Error:  # storing it is refused, with the reason next to the field
        return []
    return sorted({each.meant.target for each in found.rules} - named) if named else []


async def _rules(visit: Visit, stored: Stored) -> Rules:
    """Raises FieldError if the document has just changed."""
    registry = visit.visitor.ports.registry
    # S3 tells the names of the targets to a caller with this permission too.
    may_name = not visit.visitor.lacks(documents.REPLICATION.writing.action, stored.bucket.name)
    usable = await registry.scan(partial(usable_targets, bucket=stored.bucket)) if may_name else {}
    if not stored.body:
        return Rules(stored, "", (), usable)
    # A rule may name a target that is gone, or name it by its bucket: the row of the document knows which one.
    row = REPLICATION.of(registry.view(), stored.bucket.id)
    if row is None or row.xml != stored.body:
        raise FieldError(
            "", visit.t("Someone changed this setting after you opened the page. Load the page again."), status=409
        )
    written = schema.read(ReplicationConfiguration, ROOT, stored.body)
    pairs = zip(syntax.by_priority(written), row.rules, strict=True)
    return Rules(stored, written.role, tuple(Numbered(number, *pair) for number, pair in enumerate(pairs, 1)), usable)


def _named(visit: Visit, found: Rules) -> Numbered | None:
    """None: the request is about a new rule. Raises FieldError."""
    wanted = visit.given.get("rule", "")
    rule = next((each for each in found.rules if str(each.number) == wanted), None)
    if wanted and rule is None:
        raise FieldError("", visit.t("This rule no longer exists."), status=404)
    return rule


def _wanted(visit: Visit, found: Rules, former: Numbered | None) -> syntax.Rule:
    """Raises FieldError."""
    name, prefix = visit.given.get("target", ""), rule_lists.filter_in(visit, "prefix")
    if name not in found.usable:
        raise FieldError("target", visit.t("This bucket has no replication target with this name."))
    arn = syntax.arn_of(name, found.usable[name])
    if former is None:
        priority = 1 + max((each.written.priority or 0 for each in found.rules), default=0)
        rule = syntax.Rule(
            id=visit.visitor.ports.entropy.token(8).hex(),
            priority=priority,
            filter=syntax.Filter(prefix),
            status=ENABLED,
            destination=syntax.Destination(arn),
        )
    else:
        rule = former.written if prefix == former.meant.prefix else _with_prefix(former, prefix)
        if name != former.meant.target:
            rule = replace(rule, destination=replace(rule.destination, bucket=arn))
    status = {
        each: ENABLED if visit.given.get(each) else DISABLED for each in ("enabled", "existing", "markers", "deletes")
    }
    markers = rule.markers if former is not None and former.meant.tags else Switch(status["markers"])
    existing, deletes = Switch(status["existing"]), Switch(status["deletes"])
    return replace(rule, status=status["enabled"], existing=existing, markers=markers, deletes=deletes)


def _with_prefix(rule: Numbered, prefix: str) -> syntax.Rule:
    tags = tuple(syntax.Tag(*each) for each in rule.meant.tags)
    wanted = syntax.Filter(both=syntax.And(prefix, tags)) if tags else syntax.Filter(prefix)
    return replace(rule.written, prefix=None, filter=wanted)


def _confirm_end(visit: Visit, found: Rules, rule: Numbered, title: str, button: str) -> None:
    """Ask before a rule stops serving its target. Raises Question."""
    name = rule.meant.target
    effects = [visit.t("This rule will no longer copy objects to {name}.", name=name)]
    if sum(each.meant.target == name for each in found.rules) == 1:
        effects.append(_ending(visit))
    visit.confirm(title, *effects, button=button)


def _ending(visit: Visit) -> str:
    return visit.t("Replication ends, and changes that are still waiting are not sent. Existing copies stay.")


async def _store(visit: Visit, found: Rules, rules: Sequence[syntax.Rule]) -> None:
    """Raises FieldError, Refusal."""
    for each in found.rules:
        if each.meant.target not in found.usable and each.written in rules:
            why = visit.t("This bucket can no longer use the target {name}. Remove it first.", name=each.meant.target)
            raise FieldError("", why)
    tree = schema.tree_of(ReplicationConfiguration(role=found.role, rules=tuple(rules))) if rules else {}
    await bucket_documents.write(visit.visitor, found.stored.bucket.name, documents.REPLICATION, tree)
