"""Lifecycle rules as XML.

Invariant: a document that Amazon accepts is read back as it was written. Conditions that stand side by side without
`And`, as Ceph allows, must all hold: no condition is ever dropped, because the rule would then delete more than was
meant.
Source: S3 API, PutBucketLifecycleConfiguration, PutBucketLifecycle.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Annotated, Final

import msgspec
from msgspec.structs import replace

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.lifecycle import CLASSES, Action, Form, Rule, precedence
from mys3d.model.names import Instant
from mys3d.s3 import dates, tags, xml
from mys3d.s3.schema import Element

_ID_CHARS_MAX: Final = 255  # S3 API, LifecycleRule
_KEPT_MAX: Final = 100  # S3 API, NewerNoncurrentVersions
_DAYS_MAX: Final = 1_000_000  # the date that they lead to has a year of four digits


class Tag(msgspec.Struct, frozen=True):
    key: Annotated[str, Element("Key")]
    value: Annotated[str, Element("Value")] = ""  # minio-go leaves an empty one out


class Conditions(msgspec.Struct, frozen=True):
    prefix: Annotated[str | None, Element("Prefix")] = None
    tags: Annotated[tuple[Tag, ...], Element("Tag", limits.object_tags_max)] = ()
    above_bytes: Annotated[int | None, Element("ObjectSizeGreaterThan")] = None
    below_bytes: Annotated[int | None, Element("ObjectSizeLessThan")] = None


class Filter(Conditions, frozen=True):
    joined: Annotated[Conditions | None, Element("And")] = None


class When(msgspec.Struct, frozen=True):
    date: Annotated[str | None, Element("Date")] = None
    days: Annotated[int | None, Element("Days")] = None


class Expiration(When, frozen=True):
    removes_markers: Annotated[bool | None, Element("ExpiredObjectDeleteMarker")] = None


class Transition(When, frozen=True):
    storage_class: Annotated[str, Element("StorageClass")] = ""


class Noncurrent(msgspec.Struct, frozen=True):
    days: Annotated[int | None, Element("NoncurrentDays")] = None
    kept_count: Annotated[int | None, Element("NewerNoncurrentVersions")] = None


class NoncurrentTransition(Noncurrent, frozen=True):
    storage_class: Annotated[str, Element("StorageClass")] = ""


class Abort(msgspec.Struct, frozen=True):
    days: Annotated[int, Element("DaysAfterInitiation")]


class LifecycleRule(msgspec.Struct, frozen=True):
    status: Annotated[str, Element("Status")]
    id: Annotated[str, Element("ID")] = ""
    prefix: Annotated[str | None, Element("Prefix")] = None
    filter: Annotated[Filter | None, Element("Filter")] = None
    expiration: Annotated[Expiration | None, Element("Expiration")] = None
    transitions: Annotated[tuple[Transition, ...], Element("Transition", len(CLASSES))] = ()
    noncurrent_expiration: Annotated[Noncurrent | None, Element("NoncurrentVersionExpiration")] = None
    noncurrent_transitions: Annotated[
        tuple[NoncurrentTransition, ...], Element("NoncurrentVersionTransition", len(CLASSES))
    ] = ()
    abort: Annotated[Abort | None, Element("AbortIncompleteMultipartUpload")] = None


class LifecycleConfiguration(msgspec.Struct, frozen=True):
    rules: Annotated[tuple[LifecycleRule, ...], Element("Rule", limits.lifecycle_rules_max)]


def rules_of(document: LifecycleConfiguration, stem: str) -> tuple[Rule, ...]:
    """A rule without an id gets one that begins with `stem`, a random text.

    Raises S3Error MalformedXML, InvalidArgument, InvalidRequest, InvalidStorageClass, InvalidTag.
    """
    found: dict[str, Rule] = {}
    for given in document.rules:
        if given.id in found or len(given.id) > _ID_CHARS_MAX:
            raise _invalid("ID", given.id, Message("s3_settings.lifecycle-id", most=_ID_CHARS_MAX))
        rule = _with_actions(_with_conditions(given, given.id or f"{stem}-{len(found) + 1}"), given)
        _check(rule)
        found[rule.id] = rule
    return tuple(found.values())


def _invalid(name: str, value: object, expected: Message) -> S3Error:
    message = Message("s3_settings.lifecycle-field", name=name, expected=expected)
    return S3Error("InvalidArgument", message, ArgumentName=name, ArgumentValue=str(value))


def _with_conditions(given: LifecycleRule, name: str) -> Rule:
    if given.status not in ("Enabled", "Disabled"):
        raise S3Error("MalformedXML", Message("s3_settings.lifecycle-status"))
    outer = given.filter or Filter()
    parts = (Conditions(given.prefix), outer, outer.joined or Conditions())
    prefixes = [part.prefix for part in parts if part.prefix is not None]
    prefix = max(prefixes, key=len, default=None)
    if prefix and (len(prefix.encode()) > limits.key_bytes_max or not all(map(prefix.startswith, prefixes))):
        raise _invalid("Prefix", prefix, Message("s3_settings.lifecycle-prefix", most=limits.key_bytes_max))
    pairs = tuple((tag.key, tag.value) for part in parts for tag in part.tags)
    if len(dict(pairs)) < len(pairs):
        raise S3Error("InvalidRequest", Message("s3.tag-twice"))
    tags.checked(pairs, limits.object_tags_max)
    above = max((part.above_bytes for part in parts if part.above_bytes is not None), default=None)
    below = min((part.below_bytes for part in parts if part.below_bytes is not None), default=None)
    if below is not None and below <= (above or 0):
        raise _invalid("ObjectSizeLessThan", below, Message("s3_settings.lifecycle-sizes"))
    count = len(pairs) + sum(each is not None for each in (prefix, above, below))
    form = Form.RULE if given.filter is None else Form.AND if outer.joined or count > 1 else Form.FILTER
    return Rule(name, given.status == "Enabled", form, prefix, tags=pairs, above_bytes=above, below_bytes=below)


def _with_actions(rule: Rule, given: LifecycleRule) -> Rule:
    current = [_current(each, _target(each.storage_class)) for each in given.transitions]
    noncurrent = [_noncurrent(each, _target(each.storage_class)) for each in given.noncurrent_transitions]
    expiration = given.expiration or Expiration()
    if expiration.days is not None or expiration.date is not None:
        if expiration.removes_markers:
            raise S3Error("MalformedXML", Message("s3_settings.lifecycle-markers"))
        current.append(_current(expiration, ""))
    if given.noncurrent_expiration is not None:
        noncurrent.append(_noncurrent(given.noncurrent_expiration, ""))
    return replace(
        rule,
        current=tuple(current),
        noncurrent=tuple(noncurrent),
        upload_days=None if given.abort is None else _days("DaysAfterInitiation", given.abort.days, 1),
        removes_markers=expiration.removes_markers,
    )


def _target(storage_class: str) -> str:
    if storage_class not in CLASSES:
        message = Message("s3_settings.lifecycle-class", classes=", ".join(CLASSES))
        raise S3Error("InvalidStorageClass", message, StorageClassRequested=storage_class)
    return storage_class


def _current(given: When, storage_class: str) -> Action:
    if given.days is not None and given.date is not None:
        raise S3Error("MalformedXML", Message("s3_settings.lifecycle-days-and-date"))
    if given.date is None:  # mc leaves out the days of a transition when they are 0
        return Action(_days("Days", given.days or 0, 0 if storage_class else 1), storage_class)
    date = dates.parse_iso_date(given.date)
    if date is None or date < 0 or date % limits.day_ms:
        message = Message("s3_settings.lifecycle-midnight")
        raise S3Error("InvalidArgument", message, ArgumentName="Date", ArgumentValue=given.date)
    return Action(None, storage_class, date=Instant(date))


def _noncurrent(given: Noncurrent, storage_class: str) -> Action:
    """As in MinIO, a transition or a number of versions needs no days."""
    if given.days is None and not given.kept_count and not storage_class:
        raise S3Error("MalformedXML", Message("s3_settings.lifecycle-noncurrent-days"))
    if (given.kept_count or 0) > _KEPT_MAX:
        raise _invalid(
            "NewerNoncurrentVersions", given.kept_count, Message("s3_settings.lifecycle-at-most", most=_KEPT_MAX)
        )
    return Action(_days("NoncurrentDays", given.days, 0 if storage_class else 1), storage_class, given.kept_count)


def _days(name: str, days: int | None, least: int) -> int | None:
    if days is not None and not least <= days <= _DAYS_MAX:
        raise _invalid(name, days, Message("s3_settings.lifecycle-between", least=least, most=_DAYS_MAX))
    return days


def _check(rule: Rule) -> None:
    if not (rule.current or rule.noncurrent or rule.upload_days or rule.removes_markers is not None):
        raise S3Error("InvalidRequest", Message("s3_settings.lifecycle-no-action"))
    if (rule.tags or rule.above_bytes or rule.below_bytes) and (rule.upload_days or rule.removes_markers):
        name = "AbortIncompleteMultipartUpload" if rule.upload_days else "ExpiredObjectDeleteMarker"
        raise S3Error("InvalidRequest", Message("s3_settings.lifecycle-filtered", name=name))
    if len({action.date is None for action in rule.current}) > 1:
        raise S3Error("InvalidRequest", Message("s3_settings.lifecycle-mixed-times"))
    _check_order(rule.current, "Date" if any(action.date for action in rule.current) else "Days")
    _check_order([action for action in rule.noncurrent if not action.kept_count], "NoncurrentDays")


def _check_order(actions: Sequence[Action], name: str) -> None:
    """Refuse an action that an earlier one leaves nothing to do for."""
    if len({action.storage_class for action in actions}) < len(actions):
        raise S3Error("InvalidRequest", Message("s3_settings.lifecycle-same-class"))
    for earlier, later in pairwise(sorted(actions, key=precedence)):
        if (later.date or later.days or 0) <= (earlier.date or earlier.days or 0):
            action = later.storage_class or Message("s3_settings.lifecycle-expiration")
            expected = Message("s3_settings.lifecycle-order", later=action, earlier=earlier.storage_class)
            raise _invalid(name, later.days if later.date is None else dates.iso_date(later.date), expected)


def write(rules: Sequence[Rule]) -> bytes:
    return xml.write_list("LifecycleConfiguration", {}, map(_written, rules))


def _written(rule: Rule) -> str:
    conditions = _leaves(Prefix=rule.prefix)
    conditions += "".join(_within("Tag", _leaves(Key=key, Value=value)) for key, value in rule.tags)
    conditions += _leaves(ObjectSizeGreaterThan=rule.above_bytes, ObjectSizeLessThan=rule.below_bytes)
    if rule.form is not Form.RULE:
        conditions = f"<Filter>{f'<And>{conditions}</And>' if rule.form is Form.AND else conditions}</Filter>"
    parts = [_leaves(ID=rule.id), conditions, _leaves(Status="Enabled" if rule.is_enabled else "Disabled")]
    markers = None if rule.removes_markers is None else str(rule.removes_markers).lower()
    expiry = "".join(_action(each) for each in rule.current if not each.storage_class)
    parts += [_within("Transition", _action(each)) for each in rule.current if each.storage_class]
    parts.append(_within("Expiration", expiry + _leaves(ExpiredObjectDeleteMarker=markers)))
    for each in rule.noncurrent:
        name = "NoncurrentVersionTransition" if each.storage_class else "NoncurrentVersionExpiration"
        parts.append(_within(name, _action(each, "NoncurrentDays")))
    parts.append(_within("AbortIncompleteMultipartUpload", _leaves(DaysAfterInitiation=rule.upload_days)))
    return _within("Rule", "".join(parts))


def _action(action: Action, days_name: str = "Days") -> str:
    return _leaves(
        **{days_name: action.days},
        Date=None if action.date is None else dates.iso_date(action.date),
        NewerNoncurrentVersions=action.kept_count,
        StorageClass=action.storage_class or None,
    )


def _leaves(**values: str | int | None) -> str:
    return "".join([xml.leaf(name, str(value)) for name, value in values.items() if value is not None])


def _within(name: str, inside: str) -> str:
    return f"<{name}>{inside}</{name}>" if inside else ""
