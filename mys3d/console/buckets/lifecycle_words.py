"""Lifecycle rules in sentences, and the question before they are saved."""

from collections.abc import Sequence
from functools import partial
from typing import Final

from msgspec.structs import replace

from mys3d.console.frame import drawing
from mys3d.console.frame.visit import Visit
from mys3d.console.objects.emptying import right_to_list
from mys3d.duties.buckets.lifecycle import Preview, preview
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.lifecycle import Action, Form, Lifecycle, Rule
from mys3d.s3.dates import iso_date

_NAMED_MAX: Final = 5  # rules that a question spells out


def scope(visit: Visit, rule: Rule) -> list[str]:
    """The conditions of a rule."""
    size = partial(drawing.size, language=visit.language)
    conditions = [visit.t("Prefix {prefix}", prefix=rule.prefix)] if rule.prefix else []
    conditions += [visit.t("Tag {key}={value}", key=key, value=value) for key, value in rule.tags]
    if rule.above_bytes is not None:
        conditions.append(visit.t("Larger than {size}", size=size(rule.above_bytes)))
    if rule.below_bytes is not None:
        conditions.append(visit.t("Smaller than {size}", size=size(rule.below_bytes)))
    return conditions or [visit.t("Whole bucket")]


def actions(visit: Visit, rule: Rule) -> list[str]:
    """A sentence for each action of a rule."""
    sentences = []
    for each in rule.current:
        values = {"when": _when(visit, each), "target": each.storage_class}
        moves, deletes = (
            visit.t("Move objects to {target} {when}.", **values),
            visit.t("Delete objects {when}.", **values),
        )
        sentences.append(moves if each.storage_class else deletes)
    for each in rule.noncurrent:
        values = {"when": _when(visit, each), "target": each.storage_class}
        moves = visit.t("Move old versions to {target} {when}.", **values)
        sentence = moves if each.storage_class else visit.t("Delete old versions {when}.", **values)
        kept = visit.t("Keep the newest {count}.", count=each.kept_count)
        sentences.append(f"{sentence} {kept}" if each.kept_count else sentence)
    if rule.removes_markers:
        sentences.append(visit.t("Remove expired delete markers."))
    if rule.upload_days:
        sentences.append(visit.t("Abort incomplete uploads {when}.", when=_when(visit, Action(rule.upload_days))))
    return sentences


def _when(visit: Visit, action: Action) -> str:
    if action.date is not None:
        return visit.t("from {date} on", date=iso_date(action.date)[:10])
    return visit.tn(action.days, "after {count} day", "after {count} days") if action.days else visit.t("at once")


async def confirm(visit: Visit, bucket: Bucket, before: Sequence[Rule], after: Lifecycle) -> None:
    """Ask if rules begin to delete something, or are removed. Raises Question."""
    known, names = set(map(_essence, before)), {each.id for each in after.rules}
    added = [each for each in after.rules if _deletes(each) and _essence(each) not in known]
    kept = set(map(_essence, after.rules))
    removed = [each.id for each in before if each.id not in names and _essence(each) not in kept]
    is_renamed = len(before) == len(after.rules) and "position" in visit.given
    removal = []
    if removed and not is_renamed:
        listed = ", ".join(removed[:_NAMED_MAX]) + (", …" if len(removed) > _NAMED_MAX else "")
        one, many = len(removed), {"names": listed}
        removal = [visit.tn(one, "The rule {names} is deleted.", "{count} rules are deleted: {names}.", **many)]
    if added:
        partial_names = sorted({each.prefix for each in added if each.prefix and not each.prefix.endswith("/")})
        visit.confirm(
            visit.t("Start deleting automatically?"),
            await _effect_now(visit, bucket, replace(after, rules=tuple(added))),
            *(f"{', '.join(scope(visit, each))} – {' '.join(actions(visit, each))}" for each in added[:_NAMED_MAX]),
            *(_also_matched(visit, each) for each in partial_names[:_NAMED_MAX]),
            visit.t("For as long as the rule is enabled, it deletes whatever has become old enough."),
            *_way_back(visit, bucket, added),
            *removal,
            button=visit.t("Save and start deleting"),
        )
    if removal:
        unchanged = visit.t("No objects are deleted or restored.")
        title = visit.t("Delete this rule?") if len(removed) == 1 else visit.t("Delete these rules?")
        visit.confirm(title, *removal, unchanged, button=visit.t("Delete"), is_dangerous=False)


def _also_matched(visit: Visit, prefix: str) -> str:
    return visit.t(
        "The prefix {prefix} also matches {prefix}-old/. For the folder alone, use {prefix}/.", prefix=prefix
    )


def _essence(rule: Rule) -> Rule:
    """A rule without what has no effect on objects."""
    return replace(rule, id="", form=Form.FILTER, prefix=rule.prefix or "")


def _deletes(rule: Rule) -> bool:
    expires = any(not each.storage_class for each in (*rule.current, *rule.noncurrent))
    return rule.is_enabled and (expires or bool(rule.upload_days))


async def _effect_now(visit: Visit, bucket: Bucket, document: Lifecycle) -> str:
    ports = visit.visitor.ports
    if missing := visit.visitor.lacks(right_to_list(bucket), bucket.name):
        return visit.t("This may delete existing objects. Counting them needs the permission {name}.", name=missing)
    now = ports.registry.time().date  # the most that the rules can delete once the time is confirmed
    counted = await ports.registry.scan(partial(preview, bucket=bucket, document=document, now=now))
    sentence, later = _due(visit, counted), counted.later_count
    if later:
        amount = visit.tn(later, "{count} object", "{count} objects")
        amount = amount if counted.is_complete else visit.t("at least {amount}", amount=amount)
        sentence += " " + visit.t("To be deleted later, when old enough: {amount}.", amount=amount)
    return sentence


def _due(visit: Visit, counted: Preview) -> str:
    objects, versions, uploads = counted.objects_count, counted.versions_count, counted.uploads_count
    amounts = [visit.tn(objects, "{count} object", "{count} objects")] if objects else []
    amounts += [visit.tn(versions, "{count} old version", "{count} old versions")] if versions else []
    amounts += [drawing.size(counted.bytes_count, visit.language)] if amounts else []
    amounts += [visit.tn(uploads, "{count} incomplete upload", "{count} incomplete uploads")] if uploads else []
    if amounts:
        amount = ", ".join(amounts)
        amount = amount if counted.is_complete else visit.t("at least {amount}", amount=amount)
        return visit.t("This deletes {amount} now.", amount=amount)
    if counted.is_complete:
        return visit.t("Nothing is old enough to be deleted now.")
    return visit.t("The bucket is too large to check completely. Objects may be deleted now.")


def _way_back(visit: Visit, bucket: Bucket, rules: Sequence[Rule]) -> list[str]:
    if not any(rule.current or rule.noncurrent for rule in rules):
        return []
    if bucket.versioning is Versioning.ENABLED and not any(rule.noncurrent for rule in rules):
        return [visit.t("Deleted objects remain as old versions, unless another rule deletes those.")]
    if days := bucket.trash_days:
        return [visit.tn(days, "The trash keeps them for {count} day.", "The trash keeps them for {count} days.")]
    return [visit.t("This bucket has no trash, so the deletion is permanent.")]
