"""The replication configuration of a bucket, as XML and as rules.

Invariant: a destination names a target that an operator has defined, never an address.
Source: S3 API, PutBucketReplication; MinIO adds DeleteReplication, and its clients send empty elements.
"""

from collections.abc import Callable, Mapping
from typing import Annotated, Final

import msgspec

from mys3d import limits
from mys3d.errors import S3Error
from mys3d.messages import Message
from mys3d.model.replication import Replication, ReplicationRule
from mys3d.s3 import schema, tags, xml
from mys3d.s3.schema import Element

ROOT: Final = "ReplicationConfiguration"
ENABLED, DISABLED = "Enabled", "Disabled"
_ID_CHARS_MAX: Final = 255  # S3 API, ReplicationRule


class Switch(msgspec.Struct, frozen=True):
    status: Annotated[str, Element("Status")] = ""


class Tag(msgspec.Struct, frozen=True):
    key: Annotated[str, Element("Key")] = ""
    value: Annotated[str | None, Element("Value")] = None


class And(msgspec.Struct, frozen=True):
    prefix: Annotated[str | None, Element("Prefix")] = None
    tags: Annotated[tuple[Tag, ...], Element("Tag", limits.object_tags_max)] = ()


class Filter(msgspec.Struct, frozen=True):
    prefix: Annotated[str | None, Element("Prefix")] = None
    tag: Annotated[Tag, Element("Tag")] = Tag()
    both: Annotated[And, Element("And")] = And()


class Criteria(msgspec.Struct, frozen=True):
    kms: Annotated[Switch, Element("SseKmsEncryptedObjects")] = Switch()
    replica_changes: Annotated[Switch, Element("ReplicaModifications")] = Switch()


class Minutes(msgspec.Struct, frozen=True):
    minutes: Annotated[int | None, Element("Minutes")] = None


class Deadline(Switch, frozen=True):
    time: Annotated[Minutes | None, Element("Time")] = None


class Metrics(Switch, frozen=True):
    threshold: Annotated[Minutes | None, Element("EventThreshold")] = None


class Translation(msgspec.Struct, frozen=True):
    owner: Annotated[str, Element("Owner")]


class Encryption(msgspec.Struct, frozen=True):
    key_id: Annotated[str, Element("ReplicaKmsKeyID")] = ""


class Destination(msgspec.Struct, frozen=True):
    bucket: Annotated[str, Element("Bucket")]
    account: Annotated[str, Element("Account")] = ""
    storage_class: Annotated[str, Element("StorageClass")] = ""
    translation: Annotated[Translation | None, Element("AccessControlTranslation")] = None
    encryption: Annotated[Encryption, Element("EncryptionConfiguration")] = Encryption()
    deadline: Annotated[Deadline, Element("ReplicationTime")] = Deadline()
    metrics: Annotated[Metrics, Element("Metrics")] = Metrics()


class Rule(msgspec.Struct, frozen=True, kw_only=True):
    id: Annotated[str, Element("ID")] = ""
    priority: Annotated[int | None, Element("Priority")] = None
    prefix: Annotated[str | None, Element("Prefix")] = None  # of the first form of this document
    filter: Annotated[Filter | None, Element("Filter")] = None
    status: Annotated[str, Element("Status")]
    criteria: Annotated[Criteria, Element("SourceSelectionCriteria")] = Criteria()
    existing: Annotated[Switch, Element("ExistingObjectReplication")] = Switch()
    destination: Annotated[Destination, Element("Destination")]
    markers: Annotated[Switch, Element("DeleteMarkerReplication")] = Switch()
    deletes: Annotated[Switch, Element("DeleteReplication")] = Switch()


class ReplicationConfiguration(msgspec.Struct, frozen=True, kw_only=True):
    role: Annotated[str | None, Element("Role")] = None  # stored only: a target has its own credentials
    rules: Annotated[tuple[Rule, ...], Element("Rule")]


def arn_of(target: str, bucket: str) -> str:
    """The destination that names a target, in the form that `mc` can show."""
    return f"arn:minio:replication::{target}:{bucket}"


def target_of(arn: str, usable: Mapping[str, str]) -> str:
    """The target that a destination names. `usable`: the bucket of each target. Raises S3Error InvalidRequest."""
    match arn.split(":"):
        case ["arn", "minio", "replication", _, name, _] | ["arn", _, "s3", "", "", name] if name in usable:
            return name
        case ["arn", _, "s3", "", "", name] if list(usable.values()).count(name) == 1:
            return next(target for target, bucket in usable.items() if bucket == name)
    known = ", ".join(f"arn:aws:s3:::{name}" for name in usable) or "none"
    raise S3Error("InvalidRequest", Message("s3_settings.no-replication-target", arn=arn, known=known))


def by_priority(configuration: ReplicationConfiguration) -> list[Rule]:
    return sorted(configuration.rules, key=lambda rule: -(rule.priority or 0))


def parse(configuration: ReplicationConfiguration, name_of: Callable[[str], str]) -> Replication:
    """`name_of` gives the target of a destination. Raises S3Error."""
    ids = [rule.id for rule in configuration.rules if rule.id]
    if len(set(ids)) < len(ids) or any(len(each) > _ID_CHARS_MAX for each in ids):
        raise S3Error("InvalidRequest", Message("s3_settings.replication-id", most=_ID_CHARS_MAX))
    priorities = [rule.priority for rule in configuration.rules if rule.priority is not None]
    if len(set(priorities)) < len(priorities):
        raise S3Error("InvalidRequest", Message("s3_settings.replication-priority"))
    rules = tuple(_rule(each, name_of(each.destination.bucket)) for each in by_priority(configuration))
    found = Replication(rules, xml.write(ROOT, schema.tree_of(configuration)))
    if len(found.targets()) > limits.replication_targets_max:
        raise S3Error("InvalidRequest", Message("s3_settings.replication-targets", most=limits.replication_targets_max))
    if len(found.xml) > limits.xml_setting_bytes_max:
        raise S3Error("InvalidRequest", Message("s3_settings.replication-size", most=limits.xml_setting_bytes_max))
    return found


def _rule(rule: Rule, target: str) -> ReplicationRule:
    wanted, place = rule.filter or Filter(rule.prefix), rule.destination
    given = [bool(wanted.prefix), wanted.tag != Tag(), wanted.both != And(), bool(rule.filter and rule.prefix)]
    if sum(given) > 1 or given[-1] or not rule.status:
        raise S3Error("MalformedXML")
    if _is_on(place.deadline, usually=False):
        raise S3Error("NotImplemented", Message("s3_settings.replication-time"))
    named = [tag for tag in (wanted.tag, *wanted.both.tags) if tag != Tag()]
    if named and _is_on(rule.markers, usually=False):
        raise S3Error("InvalidRequest", Message("s3_settings.replication-markers"))
    return ReplicationRule(
        target,
        is_enabled=_is_on(Switch(rule.status), usually=False),
        prefix=wanted.prefix or wanted.both.prefix or "",
        tags=tags.checked([(tag.key, tag.value or "") for tag in named], limits.object_tags_max),
        copies_existing=_is_on(rule.existing, usually=True),
        copies_markers=_is_on(rule.markers, usually=True),
        copies_deletes=_is_on(rule.deletes, usually=False),
        copies_replica_changes=_is_on(rule.criteria.replica_changes, usually=False),
        copies_kms=_is_on(rule.criteria.kms, usually=True),
        storage_class=place.storage_class,
        key_id=place.encryption.key_id,
    )


def _is_on(switch: Switch, *, usually: bool) -> bool:
    if switch.status not in ("", ENABLED, DISABLED):
        raise S3Error("MalformedXML")
    return switch.status == ENABLED if switch.status else usually
