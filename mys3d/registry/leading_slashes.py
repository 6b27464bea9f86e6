"""Switches whether a bucket drops leading slashes, and keeps such keys out of a bucket that does.

Invariant: such a bucket holds no key that begins with a slash, because no request could reach it. Every command is
checked by the rows that it writes, so this also holds for writes that began before the switch.
Source: docs/decisions/0148-leading-slashes-are-a-property-of-a-bucket.md.
"""

import re
from collections.abc import Iterator
from itertools import chain
from typing import Final

import msgspec

from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketId, UserId
from mys3d.registry import buckets, faults, keyring, keys, rights, users
from mys3d.registry.documents import POLICY
from mys3d.registry.events import NOTIFICATION
from mys3d.registry.lifecycle import LIFECYCLE
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.replication import REPLICATION
from mys3d.registry.transaction import Attempt, Reader, Transaction

_OF_OBJECTS: Final = frozenset((keys.LIVE, keys.VERSIONS, keys.UPLOADS))
_FIRST_OF_KEY: Final = slice(9, 10)  # in the key of such a row, after its table and its bucket
_LEADING_SLASH: Final = re.compile(r'//|"/[^"]|\\')  # a policy without a match is not parsed: many have the value "/"
_WILDCARD: Final = re.compile(r"[*?]|\$\{")


class SetLeadingSlash(msgspec.Struct, frozen=True, array_like=True, tag="leading-slash"):
    """Make a bucket drop or keep leading slashes. Refused: NO_SUCH_BUCKET, LEADING_SLASH (see `obstacle`)."""

    bucket: BucketId
    drops: bool

    def fault(self) -> str:
        return faults.number(self.bucket)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        bucket = buckets.bucket_by_id(tx, self.bucket)
        if bucket is None:
            return Rejected(Reason.NO_SUCH_BUCKET)
        if self.drops and not bucket.drops_leading_slash and obstacle(tx, bucket) is not None:
            return Rejected(Reason.LEADING_SLASH, "a key, rule or policy of the bucket has a leading slash")
        buckets.put_bucket(tx, msgspec.structs.replace(bucket, drops_leading_slash=self.drops))
        return Applied(at.index)


def refusal_of_writes(attempt: Attempt) -> Rejected | None:
    """Refuse a command that has stored a key with a leading slash in a bucket that drops them."""
    for key, row in attempt.writes():
        if key[_FIRST_OF_KEY] == b"/" and row is not None and key[:1] in _OF_OBJECTS:
            bucket = buckets.bucket_by_id(attempt, BucketId(keys.body_id(key)))
            if bucket is not None and bucket.drops_leading_slash:
                return Rejected(Reason.LEADING_SLASH, "the bucket drops leading slashes")
    return None


def obstacle(reader: Reader, bucket: Bucket) -> Message | None:
    """Return the first thing that would become unreachable or lose its effect if the bucket dropped leading slashes."""
    return next(chain(_stored(reader, bucket), _rules(reader, bucket), _policies(reader, bucket)), None)


def check_leading_slashes(reader: Reader) -> Iterator[str]:
    """A bucket that drops leading slashes holds no key with one."""
    for bucket_id, _ in buckets.names(reader):
        bucket = buckets.bucket_by_id(reader, bucket_id)
        if bucket is not None and bucket.drops_leading_slash:
            yield from (f"bucket {bucket.name} drops leading slashes, but {each}" for each in _stored(reader, bucket))


def _stored(reader: Reader, bucket: Bucket) -> Iterator[Message]:
    def first_key(table: bytes, id_bytes: int = 8) -> Iterator[str]:
        row = next(iter(reader.scan(*keys.stretch(table + keys.number(bucket.id) + b"/"))), None)
        if row is not None:
            yield keys.key_of(row[0][1 : len(row[0]) - id_bytes])

    yield from (Message("leading_slashes.object", key=key) for key in first_key(keys.LIVE, 0))
    yield from (Message("leading_slashes.version", key=key) for key in first_key(keys.VERSIONS))
    yield from (Message("leading_slashes.upload", key=key) for key in first_key(keys.UPLOADS))
    yield from (Message("leading_slashes.trash", key=key) for key in first_key(keys.TRASH))
    if bucket.newest_snapshot and not bucket.drops_leading_slash:  # later, only deleted snapshots can have left rows
        yield from (Message("leading_slashes.snapshot", key=key) for key in first_key(keys.SAVED))


def _rules(reader: Reader, bucket: Bucket) -> Iterator[Message]:
    if (lifecycle := LIFECYCLE.of(reader, bucket.id)) is not None:
        prefixes = (rule.prefix or "" for rule in lifecycle.rules)
        yield from (Message("leading_slashes.lifecycle", prefix=each) for each in prefixes if each.startswith("/"))
    if (replication := REPLICATION.of(reader, bucket.id)) is not None:
        prefixes = (rule.prefix for rule in replication.rules)
        yield from (Message("leading_slashes.replication", prefix=each) for each in prefixes if each.startswith("/"))
    if (notification := NOTIFICATION.of(reader, bucket.id)) is not None:
        prefixes = (rule.selection.prefix for rule in notification.rules)
        yield from (Message("leading_slashes.events", prefix=each) for each in prefixes if each.startswith("/"))


def _policies(reader: Reader, bucket: Bucket) -> Iterator[Message]:
    """LIMIT: it reads every policy and access key, which in a large cluster is more than `limits.command_rows_max`."""

    def naming(place: Message, found: str) -> Message:
        return Message("leading_slashes.policy", policy=place, found=found)

    own = POLICY.of(reader, bucket.id)
    if own is not None and (found := _named_in(own.text, bucket.name)):
        yield naming(Message("policy_warnings.of-bucket", bucket=bucket.name), found)
    for policy in rights.named_policies(reader):
        if found := _named_in(policy.text, bucket.name):
            yield naming(Message("policy_warnings.named", name=policy.name), found)
    for holder, held in rights.all_rights(reader):
        for name, text in held.inline:
            if found := _named_in(text, bucket.name):
                who = held.name or users.called(reader, UserId(holder[1:]))
                yield naming(Message("policy_warnings.of-holder", name=name, holder=who), found)
    for _, row in reader.scan(*keys.stretch(keys.CREDENTIALS)):
        credential = keyring.decode_credential(row)
        if found := _named_in(credential.policy, bucket.name):
            yield naming(Message("policy_warnings.of-key", access_key=credential.access_key), found)


def _named_in(policy: str, bucket: str) -> str:
    """Return a resource or a value of `s3:prefix` by which a policy names keys with a leading slash in a bucket.

    The prefix "/" alone does not count, since policies often list it beside "" for the top of a bucket.
    """
    if _LEADING_SLASH.search(policy) is None:
        return ""
    texts = list(_texts(policy))
    resources = [text for field, text in texts if field in ("resource", "notresource") and _may_name(text, bucket)]
    found = [text for text in resources if text.partition("/")[2].startswith("/")]
    if resources:
        found += [text for field, text in texts if field == "s3:prefix" and text.startswith("/") and text != "/"]
    return min(found, default="")


def _may_name(resource: str, bucket: str) -> bool:
    name = resource.partition("/")[0].split(":", 5)[-1]
    start, *rest = _WILDCARD.split(name)
    return bucket.startswith(start) if rest else bucket == name


def _texts(policy: str) -> Iterator[tuple[str, str]]:
    """Yield each string of a JSON document with the name of its field in lower case. Other text has none."""
    try:
        waiting: list[tuple[str, object]] = [("", msgspec.json.decode(policy.removeprefix("\ufeff")))]
    except (msgspec.DecodeError, RecursionError):
        return
    while waiting:
        field, value = waiting.pop()
        if isinstance(value, dict):
            waiting += [(name.lower(), each) for name, each in value.items()]
        elif isinstance(value, list):
            waiting += [(field, each) for each in value]
        elif isinstance(value, str):
            yield field, value
