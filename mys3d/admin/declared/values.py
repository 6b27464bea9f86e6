"""Reads the values of a declared file. A function raises ValueError with what was expected.

Invariant: the configuration of a bucket passes the parser of the S3 operation that sets it.
"""

from collections.abc import Callable, Mapping
from typing import Any, Final

import msgspec

from mys3d import limits
from mys3d.config.values import read_size
from mys3d.errors import S3Error, message_of, record_of
from mys3d.messages import Message
from mys3d.messages.units import parse_span
from mys3d.model.encryption import DefaultEncryption, Method
from mys3d.model.events import Rules
from mys3d.model.lifecycle import Lifecycle, Minimum
from mys3d.model.locks import LockRules
from mys3d.model.names import BucketId
from mys3d.model.snapshot_schedules import Locks, Period, Retention, ScheduleSettings
from mys3d.model.snapshots import fault_of_lock_unit
from mys3d.model.usage import Quota
from mys3d.registry.commands import LimitBucket, SetTrash
from mys3d.s3 import cors, default_encryption, json_documents, lifecycle, notification, object_lock, website
from mys3d.s3.tags import checked

Document = Mapping[str, Any]
Read = Callable[[Any], Any]

# The words for who may use a bucket without signing, and those of `mc anonymous set` for the same.
PUBLIC: Final[Mapping[str, str]] = {
    "none": "none", "read": "read", "write": "write", "read-write": "read-write",
    "private": "none", "download": "read", "upload": "write", "public": "read-write",
}  # fmt: skip
# Rules without an id get one that begins with this. It is not random, so that the same file gives the same rules.
_STEM: Final = "rule"
_MINIMUM: Final = "TransitionDefaultMinimumObjectSize"  # a header in the API, and a member in the AWS CLI's output


def expect(is_right: bool, expected: Message) -> None:
    if not is_right:
        raise ValueError(expected)


def table(value: Any) -> Document:
    expect(isinstance(value, dict), Message("declared.table"))
    found: Document = value
    return found


def text(value: Any) -> str:
    expect(isinstance(value, str) and value != "", Message("declared.text"))
    return str(value)


def boolean(value: Any) -> bool:
    expect(isinstance(value, bool), Message("declared.boolean"))
    return bool(value)


def texts(value: Any, most: int = limits.policies_per_holder_max) -> tuple[str, ...]:
    is_right = isinstance(value, list) and all(isinstance(each, str) for each in value)
    expect(is_right, Message("declared.list"))
    expect(len(value) <= most, Message("declared.long-list", most=most, count=len(value)))
    return tuple(value)


def public(value: Any) -> str:
    expect(isinstance(value, str) and value in PUBLIC, Message("declared.public"))
    return PUBLIC[value]


def tags(value: Any) -> tuple[tuple[str, str], ...]:
    is_right = isinstance(value, dict) and all(isinstance(each, str) for each in value.values())
    expect(is_right, Message("declared.tags"))
    try:
        return checked(value.items(), limits.bucket_tags_max)
    except S3Error as error:
        raise ValueError(message_of(error)) from error


def _retention(value: Any) -> Retention:
    is_right = isinstance(value, dict) and all(name in tuple(Period) and type(value[name]) is int for name in value)
    expect(is_right, Message("declared.retention"))
    retention = Retention(**value)
    if fault := retention.fault():
        raise ValueError(fault)
    return retention


def schedule(value: Any) -> ScheduleSettings:
    expect(isinstance(value, dict), Message("declared.retention"))
    retention = _retention({name: each for name, each in value.items() if name not in ("lock", "alarm")})
    given = value.get("lock", {})
    periods = [period for period in Period if retention.of(period)]
    is_right = isinstance(given, dict) and all(name in periods and isinstance(given[name], str) for name in given)
    expect(is_right, Message("declared.snapshot-locks"))
    for span in given.values():
        if fault := fault_of_lock_unit(span):
            raise ValueError(fault)
    locks = Locks(**{name: parse_span(span) for name, span in given.items()})
    alarm = value.get("alarm", limits.mass_change_percent if locks.longest else 0)
    expect(type(alarm) is int and 0 <= alarm <= (100 if periods else 0), Message("declared.snapshot-alarm"))
    settings = ScheduleSettings(retention, locks, alarm)
    if fault := settings.fault():
        raise ValueError(fault)
    return settings


def _trash_days(value: Any) -> int | None:
    is_right = type(value) is int and not SetTrash(BucketId(1), value).fault()
    expect(is_right, Message("declared.trash-days", most=limits.trash_days_max))
    return int(value) or None


def _quota(value: Any) -> Quota | None:
    if value is False:
        return None
    expected = Message("declared.quota")
    expect(isinstance(value, dict) and value.keys() <= {"size", "objects"}, expected)
    count = value.get("objects", 1)
    try:
        quota = Quota(read_size(value["size"], strict=True) if "size" in value else None, value.get("objects"))
    except (ValueError, OverflowError, msgspec.ValidationError) as error:
        raise ValueError(expected) from error
    expect(type(count) is int and count > 0 and not LimitBucket(BucketId(1), quota).fault(), expected)
    return None if quota == Quota() else quota


def _configuration(command: str, read: Read, if_true: object = None) -> Read:
    """The JSON of `aws s3api COMMAND`. `false` says that the bucket has none, and `true` may stand for `if_true`."""

    def read_or_none(value: Any) -> object:
        if value is False or (value is True and if_true is not None):
            return if_true if value else None
        expected = Message("declared.configuration", command=command)
        expect(isinstance(value, dict), expected)
        try:
            return read(value)
        except json_documents.Misplaced as error:
            if not error.path:
                raise
            raise ValueError(Message("declared.at", place=".".join(error.path), cause=message_of(error))) from error
        except S3Error as error:  # the usual sentence of this code speaks of XML
            is_bare = error.code == "MalformedXML" and record_of(error) is None
            raise ValueError(expected if is_bare else message_of(error)) from error

    return read_or_none


def _cors(value: Document) -> object:
    return cors.rules_of(json_documents.read(cors.CORSConfiguration, value))


def _lifecycle(value: Document) -> object:
    given = {name: each for name, each in value.items() if name != _MINIMUM}
    minimum = value.get(_MINIMUM, "")
    expect(minimum in tuple(Minimum), Message("declared.level", known=f"{Minimum.ALL}, {Minimum.VARIES}"))
    rules = lifecycle.rules_of(json_documents.read(lifecycle.LifecycleConfiguration, given), _STEM)
    return Lifecycle(rules, Minimum(minimum))


def _object_lock(value: Document) -> object:
    return object_lock.rules_of(json_documents.read(object_lock.ObjectLockConfiguration, value))


def _encryption(value: Document) -> object:
    return default_encryption.rule_of(json_documents.read(default_encryption.ServerSideEncryptionConfiguration, value))


def _website(value: Document) -> object:
    given = json_documents.read(website.WebsiteConfiguration, value)
    website.check(given)
    return given


def _events(value: Document) -> object:
    rules = notification.rules_of(json_documents.read(notification.NotificationConfiguration, value), _STEM)
    return Rules(rules) if rules else None


# These may also stand in a file of their own.
CONFIGURATIONS: Final[Mapping[str, Read]] = {
    "object_lock": _configuration("put-object-lock-configuration", _object_lock, LockRules()),
    "encryption": _configuration("put-bucket-encryption", _encryption, DefaultEncryption(Method.CLUSTER)),
    "lifecycle": _configuration("put-bucket-lifecycle-configuration", _lifecycle),
    "cors": _configuration("put-bucket-cors", _cors),
    "website": _configuration("put-bucket-website", _website),
    "events": _configuration("put-bucket-notification-configuration", _events),
}
# Each gives None for a bucket that is to be without the setting.
SETTINGS: Final[Mapping[str, Read]] = {**CONFIGURATIONS, "quota": _quota, "trash_days": _trash_days}
