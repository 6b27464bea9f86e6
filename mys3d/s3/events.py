"""The names of events, and their messages.        Floor: s3 (pure). Called by: notification, duties, operations.

Law: a message depends only on its row, so one that is sent twice is the same both times. Of two events of a key the
later one has the greater `sequencer`. It has 16 hex digits, so that it compares alike as text and as a number.
Source: S3 User Guide, "Event notification types and destinations" and "Event message structure"; what `mc` reads.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final
from urllib.parse import quote_plus

import msgspec

from mys3d import messages
from mys3d.errors import S3Error
from mys3d.model.changes import THE_STORE, Noted, Requester, What
from mys3d.model.events import Message
from mys3d.model.names import Instant
from mys3d.s3 import dates, version_ids

_AMAZON: Final[Mapping[What, str]] = {
    What.PUT: "s3:ObjectCreated:Put",
    What.POST: "s3:ObjectCreated:Post",
    What.COPY: "s3:ObjectCreated:Copy",
    What.COMPLETE: "s3:ObjectCreated:CompleteMultipartUpload",
    What.DELETE: "s3:ObjectRemoved:Delete",
    What.MARK: "s3:ObjectRemoved:DeleteMarkerCreated",
    What.EXPIRE: "s3:LifecycleExpiration:Delete",
    What.EXPIRE_MARK: "s3:LifecycleExpiration:DeleteMarkerCreated",
    What.MOVE: "s3:LifecycleTransition",
    What.TAG: "s3:ObjectTagging:Put",
    What.UNTAG: "s3:ObjectTagging:Delete",
    What.GRANT: "s3:ObjectAcl:Put",
    What.LOCK: "s3:ObjectRetention:Put",
}
_MINIO: Final[Mapping[What, str]] = {
    **_AMAZON,
    What.EXPIRE: _AMAZON[What.DELETE],
    What.EXPIRE_MARK: _AMAZON[What.MARK],
    What.MOVE: "s3:ObjectTransition:Complete",
    What.TAG: "s3:ObjectCreated:PutTagging",
    What.UNTAG: "s3:ObjectCreated:DeleteTagging",
    What.LOCK: "s3:ObjectCreated:PutRetention",
}
# Beginnings of names that clients send, some by default, and that no change here has.
_NEVER: Final = (
    "s3:BucketCreated:", "s3:BucketRemoved:", "s3:IntelligentTiering", "s3:ObjectAccessed:", "s3:ObjectAnnotation:",
    "s3:ObjectCreated:PutLegalHold", "s3:ObjectRestore:", "s3:ObjectTransition:Failed",
    "s3:ReducedRedundancyLostObject", "s3:Replication:", "s3:Scanner:",
)  # fmt: skip
_REMOVALS: Final = (What.DELETE, What.MARK, What.EXPIRE, What.EXPIRE_MARK)
_UNKNOWN_EVENT: Final = messages.Message("s3_settings.events-unknown")
_BY_RULES: Final = (What.EXPIRE, What.EXPIRE_MARK, What.MOVE)
_UNKNOWN: Final = Requester("", "", "0.0.0.0", "", "", "")  # parsers require these fields, and some a valid address


def whats_of(names: Iterable[str], *, is_minio: bool, unknown: messages.Message = _UNKNOWN_EVENT) -> tuple[What, ...]:
    """The changes that these names stand for. Raises S3Error: InvalidArgument, NotImplemented (there are none)."""
    known = [*_AMAZON.items(), *(_MINIO.items() if is_minio else ())]
    found: list[What] = []
    for name in names:
        meant = [what for what, full in known if name in (full, f"s3:{full.split(':')[1]}:*")]
        if not meant and not name.startswith(_NEVER):
            raise S3Error("InvalidArgument", unknown, ArgumentName="Event", ArgumentValue=name)
        found += meant
    if not found:
        raise S3Error("NotImplemented", messages.Message("s3_settings.events-no-change"))
    return tuple(dict.fromkeys(found))


def message_of(noted: Noted, region: str, owner: str) -> Message:
    """What a target receives. `owner`: the canonical id of the owner of the bucket."""
    notice = noted.notice
    assert notice is not None, "a change in the stream of events has its notice"
    record = _record(noted, region, owner, quote_plus(noted.key, safe="" if notice.is_minio else "/"))
    key = f"{notice.bucket}/{noted.key}"
    head = {"EventName": record["eventName"], "Key": key} if notice.is_minio else {}
    return Message(key, msgspec.json.encode({**head, "Records": [record]}))


def line_of(noted: Noted, region: str, owner: str) -> bytes:
    """What a listening client receives. As with MinIO, its key is not encoded."""
    return msgspec.json.encode({"Records": [_record(noted, region, owner, noted.key)]}) + b"\n"


def trial_message(now: Instant) -> Message:
    """What shows that a target can be reached."""
    return Message("", msgspec.json.encode({"Service": "mys3d", "Event": "s3:TestEvent", "Time": dates.iso_date(now)}))


def _record(noted: Noted, region: str, owner: str, key: str) -> dict[str, Any]:
    change, notice = noted.change, noted.notice
    assert notice is not None, "a change in the stream of events has its notice"
    about: dict[str, object] = {"key": key, "sequencer": f"{noted.sequencer or noted.index:016X}"}
    if notice.has_versions:
        about["versionId"] = version_ids.text_of(noted.version, change.is_null)
    if change.what not in _REMOVALS:
        about |= {"size": change.size, "eTag": change.etag}
        if notice.is_minio:
            metadata = {f"X-Amz-Meta-{'-'.join(map(str.capitalize, n.split('-')))}": v for n, v in notice.metadata}
            about["contentType"] = notice.content_type
            about["userMetadata"] = {"content-type": notice.content_type, **metadata}
    arn = f"arn:aws:s3:::{notice.bucket}"
    bucket = {"name": notice.bucket, "ownerIdentity": {"principalId": owner}, "arn": arn}
    return {
        "eventVersion": "2.0" if notice.is_minio else "2.1",
        "eventSource": "minio:s3" if notice.is_minio else "aws:s3",
        "awsRegion": region,
        "eventTime": f"{dates.iso_date(change.at).removesuffix('000Z')}{change.at % 1000:03}Z",
        "eventName": _MINIO[change.what] if notice.is_minio else _AMAZON[change.what].removeprefix("s3:"),
        **_caller(noted, region, is_minio=notice.is_minio),
        "s3": {"s3SchemaVersion": "1.0", "configurationId": notice.rule, "bucket": bucket, "object": about},
    }


def _caller(noted: Noted, region: str, *, is_minio: bool) -> dict[str, dict[str, str]]:
    """The fields of a record that describe the request."""
    requester = noted.requester or (THE_STORE if noted.change.what in _BY_RULES else _UNKNOWN)
    principal, address = requester.name if is_minio else requester.principal, requester.address or _UNKNOWN.address
    fields = {
        "userIdentity": {"principalId": principal},
        "requestParameters": {"sourceIPAddress": address},
        "responseElements": {"x-amz-request-id": requester.request, "x-amz-id-2": requester.node},
    }
    if is_minio:
        fields["requestParameters"] |= {"principalId": principal, "region": region}
        fields["source"] = {"host": address, "port": "", "userAgent": requester.agent}
    return fields
