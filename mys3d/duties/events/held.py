"""Events wait while the author of their configuration may not learn what they tell.

Invariant: held events stay in the queue of their target, and hold up no other bucket. They are sent in their order once
the author has the permission again, or someone who has it saves the configuration. If their rule is removed meanwhile,
they are discarded.
LIMIT: only the leader knows which events it held. One that was never looked at before its rule was removed is sent.
"""

from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

import structlog
import trio

from mys3d import limits
from mys3d.auth import authors, needs
from mys3d.auth.needs import Need
from mys3d.errors import S3Error, message_of
from mys3d.messages import Message
from mys3d.model.buckets import Bucket
from mys3d.model.changes import Noted
from mys3d.model.events import Rule
from mys3d.model.names import BucketId
from mys3d.policy.decide import Resource
from mys3d.ports import Ports
from mys3d.registry import events, queries

log = structlog.get_logger("mys3d.duties")


def needs_of(bucket: Bucket, rules: Iterable[Rule]) -> Iterator[Need]:
    """Events tell names, as a listing does. In MinIO's form they also tell metadata, as a stream of events does."""
    for prefix, is_minio in sorted({(rule.selection.prefix, rule.is_minio) for rule in rules}):
        yield needs.to_list(bucket, prefix)
        if is_minio:
            yield Need("s3:ListenBucketNotification", Resource(bucket), {}, {"prefix": prefix})


class Sorted(NamedTuple):
    """Sequence numbers of a page of events. Those in neither set are held."""

    allowed: set[int]
    unwanted: set[int]


class Holds:
    """Which buckets have events in the queue of one target that must not be sent now."""

    def __init__(self, ports: Ports, target: str) -> None:
        self.passed = 0  # all events up to this sequence number are held
        self._ports: Final = ports
        self._target: Final = target
        self._reasons: Final[dict[BucketId, str]] = {}
        self._last_held: Final[dict[BucketId, int]] = {}
        self.review_at = 0.0  # on the clock of trio

    @property
    def trouble(self) -> str:
        """Why some events are held. Empty: none are."""
        return next(iter(self._reasons.values()), "")

    async def review(self) -> None:
        """Release the buckets whose events may be sent again. Raises Unavailable."""
        if trio.current_time() < self.review_at:
            return
        for bucket in list(self._reasons):
            if not (await self._decide(bucket))[1]:
                del self._reasons[bucket]
                self.passed = 0
        self.review_at = trio.current_time() + limits.event_pause_seconds_max

    async def sort(self, page: list[Noted]) -> Sorted:
        """Decide on the oldest events after `passed`. Raises Unavailable."""
        rules: dict[BucketId, list[Rule]] = {}
        for bucket in dict.fromkeys(event.bucket for event in page if event.bucket not in self._reasons):
            rules[bucket], reason = await self._decide(bucket)
            if reason:
                self._reasons[bucket] = reason
                log.warning("events.held", target=self._target, why=reason)
        result = Sorted(set(), set())
        for event in page:
            last_held = self._last_held.get(event.bucket, 0)
            if event.bucket in self._reasons:
                self._last_held[event.bucket] = max(last_held, event.sequence)
                self.passed = self.passed if result.allowed or result.unwanted else event.sequence
                continue
            selections = (rule.selection.has(event.change.what, event.key) for rule in rules[event.bucket])
            is_wanted = event.sequence > last_held or any(selections)
            (result.allowed if is_wanted else result.unwanted).add(event.sequence)
        return result

    async def _decide(self, bucket_id: BucketId) -> tuple[list[Rule], str]:
        """The rules of a bucket for this target, and why their author is refused; empty: it is not."""
        view = self._ports.registry.view()
        bucket, document = queries.bucket_by_id(view, bucket_id), events.rules_of(view, bucket_id)
        rules = [rule for rule in document.rules if rule.target == self._target]
        if bucket is None or not rules:
            return [], ""
        try:
            await authors.check(self._ports, document.author, needs_of(bucket, rules))
        except S3Error as refusal:
            return rules, str(Message("targets.events-held", bucket=bucket.name, cause=message_of(refusal)))
        return rules, ""
