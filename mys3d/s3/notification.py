"""The notification configuration of a bucket.

Invariant: an ARN only names a target; its region and account are ignored. One change reaches a target by one rule at
most.
Source: S3 API, NotificationConfiguration; S3 User Guide, "Configuring event notifications using object key name
filtering".
"""

import re
from collections.abc import Sequence
from itertools import combinations
from typing import Annotated, Final
from urllib.parse import unquote_plus

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.events import Rule, Selection
from mys3d.model.targets import Target
from mys3d.s3.events import whats_of
from mys3d.s3.schema import Element
from mys3d.s3.xml import Node, Tree

ELEMENTS: Final = ("Topic", "Queue", "CloudFunction")
_OF_MINIO: Final = re.compile(r"arn:minio:sqs:[^:]*:([^:]+):[a-z]+")
_OF_AMAZON: Final = re.compile(r"arn:aws[-a-z]*:(?:sqs|sns|lambda):[^:]*:[^:]*:(?:function:)?([^:]+)")
_ID_CHARS_MAX: Final = 255


class FilterRule(msgspec.Struct, frozen=True):
    name: Annotated[str, Element("Name")]
    value: Annotated[str, Element("Value")] = ""


class KeyFilter(msgspec.Struct, frozen=True):
    rules: Annotated[tuple[FilterRule, ...], Element("FilterRule")] = ()


class Filter(msgspec.Struct, frozen=True):
    key: Annotated[KeyFilter, Element("S3Key")] = KeyFilter()


class _Entry(msgspec.Struct, frozen=True, kw_only=True):
    events: Annotated[tuple[str, ...], Element("Event")]
    id: Annotated[str, Element("Id")] = ""
    filter: Annotated[Filter, Element("Filter")] = Filter()


class ToTopic(_Entry, frozen=True, kw_only=True):
    arn: Annotated[str, Element("Topic")]


class ToQueue(_Entry, frozen=True, kw_only=True):
    arn: Annotated[str, Element("Queue")]


class ToFunction(_Entry, frozen=True, kw_only=True):
    arn: Annotated[str, Element("CloudFunction")]


class EventBridge(msgspec.Struct, frozen=True):
    pass


class NotificationConfiguration(msgspec.Struct, frozen=True):
    topics: Annotated[tuple[ToTopic, ...], Element("TopicConfiguration")] = ()
    queues: Annotated[tuple[ToQueue, ...], Element("QueueConfiguration")] = ()
    functions: Annotated[tuple[ToFunction, ...], Element("CloudFunctionConfiguration")] = ()
    bridge: Annotated[EventBridge | None, Element("EventBridgeConfiguration")] = None


def arns_of(target: Target) -> list[str]:
    """How a rule names a target, for messages in Amazon's form and in MinIO's."""
    return [f"arn:aws:sqs:::{target.name}", f"arn:minio:sqs::{target.name}:{target.kind}"]


def rules_of(configuration: NotificationConfiguration, token: str) -> tuple[Rule, ...]:
    """`token` is random, for rules without an id. Raises S3Error: InvalidArgument, NotImplemented."""
    if configuration.bridge is not None:
        raise S3Error("NotImplemented", Message("s3_settings.events-bridge"))
    groups: list[Sequence[ToTopic | ToQueue | ToFunction]]
    groups = [configuration.topics, configuration.queues, configuration.functions]
    entries = [(element, entry) for element, group in zip(ELEMENTS, groups, strict=True) for entry in group]
    if len(entries) > limits.event_rules_max:
        raise _invalid(Message("s3_settings.events-rules", most=limits.event_rules_max), "Rules", str(len(entries)))
    rules = tuple(_rule(element, entry, f"{token}-{number}") for number, (element, entry) in enumerate(entries, 1))
    _check_together(rules)
    return rules


def tree_of(rules: Sequence[Rule]) -> Tree:
    """The configuration as it was written."""
    tree: dict[str, list[Node]] = {}
    for rule in rules:
        entry: dict[str, Node] = {"Id": rule.id, rule.element: rule.arn, "Event": [*rule.events]}
        if rule.filters:
            entry["Filter"] = {"S3Key": {"FilterRule": [{"Name": name, "Value": text} for name, text in rule.filters]}}
        tree.setdefault(f"{rule.element}Configuration", []).append(entry)
    return tree


def _rule(element: str, entry: ToTopic | ToQueue | ToFunction, new_id: str) -> Rule:
    named = _OF_MINIO.fullmatch(entry.arn) or _OF_AMAZON.fullmatch(entry.arn)
    if named is None:
        raise _invalid(Message("s3_settings.events-arn"), element, entry.arn)
    if len(entry.id) > _ID_CHARS_MAX:
        raise _invalid(Message("s3_settings.events-id", most=_ID_CHARS_MAX), "Id", entry.id)
    is_minio, ends = named.re is _OF_MINIO, dict[str, str]()
    filters = tuple((each.name, each.value) for each in entry.filter.key.rules)
    for name, text in filters:
        if name.lower() not in ("prefix", "suffix") or name.lower() in ends:
            raise _invalid(Message("s3_settings.events-filter"), "FilterRule.Name", name)
        if len(text.encode()) > limits.key_bytes_max:
            raise _invalid(
                Message("s3_settings.events-filter-size", most=limits.key_bytes_max), "FilterRule.Value", text
            )
        ends[name.lower()] = text if is_minio else unquote_plus(text)  # Amazon has them encoded, as keys in messages
    selection = Selection(whats_of(entry.events, is_minio=is_minio), **ends)
    return Rule(entry.id or new_id, named[1], selection, is_minio, element, entry.arn, entry.events, filters)


def _check_together(rules: Sequence[Rule]) -> None:
    """Amazon refuses all rules that overlap. MinIO's users send a change to several targets, so that is allowed."""
    sharing = {rule.id: {rule.target} for rule in rules}
    for first, second in combinations(rules, 2):
        if first.id == second.id:
            raise _invalid(Message("s3_settings.events-same-id"), "Id", first.id)
        if not first.selection.overlaps(second.selection):
            continue
        if first.target == second.target:
            raise _invalid(_OVERLAP, "Id", second.id)
        # Of all rules that match a change, one has the narrowest filter, and counts all the others.
        broad, narrow = sorted((first, second), key=lambda rule: len(rule.selection.prefix + rule.selection.suffix))
        sharing[narrow.id].add(broad.target)
        if len(sharing[narrow.id]) > limits.event_targets_max:
            raise _invalid(Message("s3_settings.events-targets", most=limits.event_targets_max), "Id", narrow.id)


# `mc event add --ignore-existing` looks for the second sentence of its English.
_OVERLAP: Final = Message("s3_settings.events-overlap")


def _invalid(message: Message, name: str, value: str) -> S3Error:
    return S3Error("InvalidArgument", message, ArgumentName=name, ArgumentValue=value)
