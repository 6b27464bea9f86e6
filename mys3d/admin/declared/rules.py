"""The lifecycle, event and CORS rules of a bucket in one line each, so that a dry run shows how they change."""

from collections.abc import Iterable

from mys3d.messages.units import counted
from mys3d.model import events, lifecycle
from mys3d.model.cors import CorsRule
from mys3d.s3.dates import iso_date


def shown_lifecycle(document: lifecycle.Lifecycle) -> str:
    return _listed(
        [
            rule.id,
            "" if rule.is_enabled else "disabled",
            rule.prefix and f"prefix {rule.prefix}",
            *(f"tag {key}={value}" for key, value in rule.tags),
            "" if rule.above_bytes is None else f"above {counted(rule.above_bytes, 'byte')}",
            "" if rule.below_bytes is None else f"below {counted(rule.below_bytes, 'byte')}",
            *(_action(each, "objects") for each in rule.current),
            *(_action(each, "noncurrent versions") for each in rule.noncurrent),
            "" if rule.upload_days is None else f"abort uploads after {counted(rule.upload_days, 'day')}",
            "remove expired delete markers" if rule.removes_markers else "",
        ]
        for rule in document.rules
    )


def _action(action: lifecycle.Action, what: str) -> str:
    words = [f"move {what} to {action.storage_class}" if action.storage_class else f"expire {what}"]
    if action.date is not None:
        words.append(f"on {iso_date(action.date).partition('T')[0]}")
    if action.days is not None:
        words.append(f"after {counted(action.days, 'day')}")
    if action.kept_count:
        words.append(f"except the newest {action.kept_count}")
    return " ".join(words)


def shown_events(document: events.Rules) -> str:
    return _listed(
        [
            f"{' '.join(rule.events)} to {rule.target}",
            rule.selection.prefix and f"prefix {rule.selection.prefix}",
            rule.selection.suffix and f"suffix {rule.selection.suffix}",
        ]
        for rule in document.rules
    )


def shown_cors(rules: Iterable[CorsRule]) -> str:
    return _listed(
        [
            f"{' '.join(rule.methods)} from {' '.join(rule.origins)}",
            f"headers {' '.join(rule.headers)}" if rule.headers else "",
            f"exposes {' '.join(rule.exposed)}" if rule.exposed else "",
            "" if rule.max_age_seconds is None else f"cached for {counted(rule.max_age_seconds, 'second')}",
        ]
        for rule in rules
    )


def _listed(rules: Iterable[list[str | None]]) -> str:
    return " ".join(f"[{', '.join(filter(None, parts))}]" for parts in rules) or "no rules"
