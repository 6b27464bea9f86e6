"""The lifecycle and event rules of another store's bucket.

Invariant: a lifecycle rule is imported with all of its conditions or not at all, and only its actions are ever dropped.
So it never deletes more, or earlier, than at the source. Each function returns sentences about what it left out.
Source: MinIO's documentation of object lifecycle management; documents that a MinIO returns.
"""

from typing import Annotated, Any, Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message, verbatim
from mys3d.model import events
from mys3d.model.buckets import Bucket
from mys3d.model.lifecycle import Lifecycle, Rule
from mys3d.model.targets import FORMS, Kind
from mys3d.registry import targets
from mys3d.registry.transaction import Reader
from mys3d.s3 import errors, lifecycle, notification, schema
from mys3d.s3.lifecycle import LifecycleConfiguration
from mys3d.s3.notification import NotificationConfiguration
from mys3d.s3.schema import Element

_STEM: Final = "imported"  # of the ids of rules without one: the same in every pass
_KINDS: Final = frozenset(Kind) - {Kind.S3}


class _Expiration(lifecycle.Expiration, frozen=True):
    all_versions: Annotated[bool, Element("ExpiredObjectAllVersions")] = False


class _Rule(lifecycle.LifecycleRule, frozen=True):
    expiration: Annotated[_Expiration | None, Element("Expiration")] = None
    marker_expiration: Annotated[lifecycle.When | None, Element("DelMarkerExpiration")] = None


class _Lifecycle(msgspec.Struct, frozen=True):
    """S3's document with MinIO's additional elements."""

    rules: Annotated[tuple[_Rule, ...], Element("Rule", limits.lifecycle_rules_max)] = ()
    updated_at: Annotated[str, Element("ExpiryUpdatedAt")] = ""


def reason_of(error: S3Error) -> Message:
    """The sentence that a client would get."""
    known = errors.CATALOGUE.get(error.code)
    return verbatim((error.message or (error.code if known is None else known.message)).removesuffix(".") + ".")


def lifecycle_of(document: bytes, *, is_minio: bool) -> tuple[Lifecycle | None, list[Message]]:
    """Raises S3Error MalformedXML."""
    rules: list[Rule] = []
    omitted: list[Message] = []
    for number, given in enumerate(schema.read(_Lifecycle, "LifecycleConfiguration", document).rules, 1):
        name = given.id or f"{_STEM}-{number}"
        rule, dropped = _without_extensions(replace(given, id=name), is_minio=is_minio)
        omitted += [Message("migration.rule-reduced", name=name, what=what) for what in dropped if _acts(rule)]
        if dropped and not _acts(rule):
            omitted.append(Message("migration.rule-empty", name=name, actions=tuple(dropped)))
            continue
        try:
            rules += lifecycle.rules_of(LifecycleConfiguration((rule,)), _STEM)
        except S3Error as error:
            omitted.append(Message("migration.rule-invalid", name=name, why=reason_of(error)))
    return Lifecycle(tuple(rules)) if rules else None, omitted


def _without_extensions(rule: _Rule, *, is_minio: bool) -> tuple[_Rule, list[Message]]:
    dropped = []
    tiers = {each.storage_class for each in rule.transitions} | {e.storage_class for e in rule.noncurrent_transitions}
    if is_minio and tiers:
        dropped.append(Message("migration.transition", tiers=tuple(sorted(tiers))))
        rule = replace(rule, transitions=(), noncurrent_transitions=())
    if rule.expiration is not None and rule.expiration.all_versions:
        dropped.append(Message("migration.all-versions"))
        rule = replace(rule, expiration=None)
    if rule.marker_expiration is not None and rule.marker_expiration.days:
        dropped.append(Message("migration.marker-expiration"))
    return rule, dropped


def _acts(rule: _Rule) -> bool:
    others = (rule.transitions, rule.noncurrent_expiration, rule.noncurrent_transitions, rule.abort)
    return any(others) or rule.expiration not in (None, _Expiration())


def events_of(document: bytes) -> tuple[tuple[events.Rule, ...] | None, list[Message]]:
    """Raises S3Error MalformedXML."""
    given = schema.read(NotificationConfiguration, "NotificationConfiguration", document)
    omitted = [] if given.bridge is None else [Message("migration.event-bridge")]
    kept = NotificationConfiguration()
    kinds: dict[str, str] = {}  # by the name of a target: MinIO has one name for targets of several kinds
    for field in ("topics", "queues", "functions"):
        for entry in getattr(given, field)[: limits.event_rules_max + 1]:
            added: dict[str, Any] = {field: (*getattr(kept, field), entry)}
            more = replace(kept, **added)
            try:
                why = _unusable(notification.rules_of(more, _STEM)[-1], kinds)
            except S3Error as error:
                why = reason_of(error)
            if why:
                omitted.append(Message("migration.event-rule-invalid", arn=entry.arn, why=why))
            else:
                kept = more
    return notification.rules_of(kept, _STEM) or None, omitted


def _kind_of(rule: events.Rule) -> str:
    """Empty: its ARN does not say."""
    return rule.arn.rpartition(":")[2] if rule.is_minio else ""


def _unusable(rule: events.Rule, kinds: dict[str, str]) -> Message | None:
    kind = _kind_of(rule)
    if kind and kind not in _KINDS:
        return Message("migration.unknown-target-kind", kind=kind, kinds=tuple(sorted(_KINDS)))
    if kinds.setdefault(rule.target, kind) != kind:
        return Message("migration.ambiguous-target", target=rule.target)
    return None


def has_other_target(reader: Reader, rule: events.Rule) -> bool:
    """True when the name in a rule stands for a target of another kind here, which must not get these events."""
    target = targets.target(reader, rule.target)
    return target is not None and (target.kind is Kind.S3 or _kind_of(rule) not in ("", target.kind))


def missing_target(reader: Reader, bucket: Bucket, rule: events.Rule) -> Message | None:
    """What makes a rule send events. None: it does."""
    target = targets.target(reader, rule.target)
    if target is None:
        kind = Kind(_kind_of(rule) or Kind.WEBHOOK)
        options = "".join(str(Message("migration.target-option", option=option)) for option in FORMS[kind].required)
        return Message(
            "migration.target-missing",
            arn=rule.arn,
            name=rule.target,
            kind=kind,
            scheme=FORMS[kind].schemes[0],
            options=options,
        )
    if not target.admits(bucket.name):
        return Message("migration.target-for-others", arn=rule.arn, name=rule.target, bucket=bucket.name)
    return None
