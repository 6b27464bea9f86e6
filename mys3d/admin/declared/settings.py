"""The settings of a bucket that a file may declare: how each is read, changed and shown.

Invariant: a value is None while a bucket is without the setting. The order is that in which they are written, so a new
bucket keeps, locks and encrypts its objects before a policy lets anyone write to it.
"""

import json
from collections.abc import Callable, Mapping
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from mys3d.admin.buckets.settings import STORED
from mys3d.admin.declared.rules import shown_cors, shown_events, shown_lifecycle
from mys3d.admin.declared.state import Bucket as Declared
from mys3d.messages.units import counted, size
from mys3d.model.buckets import Bucket, Versioning
from mys3d.model.encryption import DefaultEncryption
from mys3d.model.locks import LockRules
from mys3d.model.snapshot_schedules import ScheduleSettings, SnapshotSchedule
from mys3d.model.usage import Quota
from mys3d.policy.language import VERSIONS
from mys3d.policy.minio import is_same_text, marked_as_minios
from mys3d.registry import queries
from mys3d.registry.commands import SetCompression, SetProtectedSchedule, SetSnapshotSchedule, SetTrash, SetVersioning
from mys3d.registry.declared import Change
from mys3d.registry.documents import POLICY, BucketPolicy, put_bucket_policy
from mys3d.registry.snapshots import SCHEDULE
from mys3d.registry.transaction import Reader

# As `mc anonymous set` writes them, to the letter: each of the two knows what the other wrote.
_ALWAYS: Final = {"": ("s3:GetBucketLocation",), "/*": ()}
_ON_BUCKETS: Final = {"read": ("s3:ListBucket",), "write": ("s3:ListBucketMultipartUploads",)}
_ON_OBJECTS: Final = {
    "read": ("s3:GetObject",),
    "write": ("s3:AbortMultipartUpload", "s3:DeleteObject", "s3:ListMultipartUploadParts", "s3:PutObject"),
}


class Setting(msgspec.Struct, frozen=True):
    item: str  # its kind for `fingerprint_of`
    current: Callable[[Reader, Bucket], Any]
    change: Callable[[Reader, Bucket, Any], Change]
    shown: Callable[[Any], str]  # for a value that is not None
    absent: str = "none"


class Access(msgspec.Struct, frozen=True):
    """The policy of a bucket."""

    text: str
    public: str = ""  # the word for it; empty: it has none

    def __str__(self) -> str:
        return self.public or "a policy of its own"


def access_text(bucket: str, public: str) -> str:
    """The policy that lets everyone do in a bucket what a word of `PUBLIC` means. Empty: nothing."""
    words = [] if public == "none" else public.split("-")
    if not words:
        return ""
    places = (("", _ON_BUCKETS), ("/*", _ON_OBJECTS))
    statements = [
        {
            "Action": sorted([*_ALWAYS[rest], *(action for word in words for action in actions[word])]),
            "Effect": "Allow",
            "Principal": {"AWS": ["*"]},
            "Resource": [f"arn:aws:s3:::{bucket}{rest}"],
            "Sid": "",
        }
        for rest, actions in places
    ]
    return json.dumps({"Statement": statements, "Version": VERSIONS[0]}, separators=(",", ":"))


def wanted_of(bucket: Declared) -> dict[str, Any]:
    """The values of the settings that an entry declares, in the order of `SETTINGS`."""
    wanted = dict(bucket.settings)
    plain = {"versioning": bucket.versioning, "compression": bucket.compression, "tags": bucket.tags}
    wanted |= {name: value or None for name, value in plain.items() if value is not None}
    if bucket.snapshots is not None:
        wanted["snapshots"] = bucket.snapshots if bucket.snapshots.retention.total else None
    if bucket.policy is not None:
        wanted["policy"] = Access(bucket.policy)
    elif bucket.public is not None:
        text = access_text(bucket.name, bucket.public)
        wanted["policy"] = Access(text, bucket.public) if text else None
    return {name: wanted[name] for name in SETTINGS if name in wanted}


def is_same(here: Any, wanted: Any) -> bool:
    if isinstance(here, Access) and isinstance(wanted, Access):
        return is_same_text(here.text, wanted.text)
    return bool(here == wanted)


def described(name: str, here: Any, wanted: Any) -> tuple[str, str]:
    """Two values that differ, in words that differ."""
    setting = SETTINGS[name]
    one, other = (setting.absent if each is None else setting.shown(each) for each in (here, wanted))
    return ("another one", other) if one == other else (one, other)


def _stored(item: str, shown: Callable[[Any], str]) -> Setting:
    current, change = STORED[item]
    return Setting(item, current, lambda _, bucket, value: change(bucket.id, value), shown)


def _access(reader: Reader, bucket: Bucket) -> Access | None:
    policy = POLICY.of(reader, bucket.id)
    if policy is None:
        return None
    words = ("read", "write", "read-write")
    return Access(policy.text, next((w for w in words if is_same_text(access_text(bucket.name, w), policy.text)), ""))


def _put_access(reader: Reader, bucket: Bucket, access: Access | None) -> Change:
    if access is None:
        return POLICY.drop(bucket.id)
    if not access.public:
        return put_bucket_policy(reader, bucket.id, access.text)
    text = marked_as_minios(access.text) if queries.settings(reader).has_minio_access else access.text
    return POLICY.put(bucket.id, BucketPolicy(text))  # not strict: `public` allows the tags of uploads


def _schedule(reader: Reader, bucket: Bucket) -> ScheduleSettings | None:
    """Without its time zone, which a file does not declare."""
    settings = (SCHEDULE.of(reader, bucket.id) or SnapshotSchedule()).settings
    return replace(settings, time_zone="") if settings.retention.total else None


def _put_schedule(reader: Reader, bucket: Bucket, value: ScheduleSettings | None) -> Change:
    """Members below level 5 know only the plain command. The registry refuses to weaken a schedule with locks."""
    here, wanted = _schedule(reader, bucket) or ScheduleSettings(), value or ScheduleSettings()
    may_lower = here.retention.total > 0 and not here.locks.longest
    kept = wanted.retention
    counts = SetSnapshotSchedule(bucket.id, kept.hourly, kept.daily, kept.weekly, may_lower)
    if not any(each.locks.longest or each.alarm_percent for each in (here, wanted)):
        return counts
    locks = wanted.locks
    return SetProtectedSchedule(counts, (locks.hourly, locks.daily, locks.weekly), wanted.alarm_percent)


def _events(reader: Reader, bucket: Bucket) -> object:
    """Without their author: the same rules need not be written again."""
    rules = STORED["notification"].current(reader, bucket)
    return rules and replace(rules, author=None)


def _shown_lock(rules: LockRules) -> str:
    if rules.mode is None:
        return "true"
    return f"{rules.mode} for {counted(rules.days, 'day') if rules.days else counted(rules.years, 'year')}"


def _shown_quota(quota: Quota) -> str:
    parts = (quota.bytes_max and size(quota.bytes_max), quota.objects_max and counted(quota.objects_max, "object"))
    return " and ".join(str(each) for each in parts if each) or "0"


def _shown_encryption(rule: DefaultEncryption) -> str:
    return " ".join(filter(None, (rule.method, rule.key_id))) or "a rule without a default"


SETTINGS: Final[Mapping[str, Setting]] = {
    "versioning": Setting(
        "versioning",
        lambda _, bucket: bucket.versioning is Versioning.ENABLED or None,
        lambda _, bucket, is_on: SetVersioning(bucket.id, Versioning.ENABLED if is_on else Versioning.SUSPENDED),
        lambda _: "true",
        "false",
    ),
    "object_lock": _stored("object-lock", _shown_lock),
    "encryption": _stored("encryption", _shown_encryption),
    "trash_days": Setting(
        "trash",
        lambda _, bucket: bucket.trash_days or None,
        lambda _, bucket, days: SetTrash(bucket.id, days or 0),
        str,
        "0",
    ),
    "quota": _stored("quota", _shown_quota),
    "compression": Setting(
        "compression",
        lambda _, bucket: bucket.compresses or None,
        lambda _, bucket, is_on: SetCompression(bucket.id, is_on=bool(is_on)),
        lambda _: "true",
        "false",
    ),
    "tags": _stored("tagging", lambda tags: ", ".join(f"{key}={value}" for key, value in tags)),
    "snapshots": Setting(SCHEDULE.kind, _schedule, _put_schedule, str),
    "events": replace(_stored("notification", shown_events), current=_events),
    "lifecycle": _stored("lifecycle", shown_lifecycle),
    "cors": _stored("cors", shown_cors),
    "website": _stored("website", lambda site: f"index {site.index.suffix}" if site.index else "a redirect"),
    "policy": Setting("policy", _access, _put_access, str),
}
