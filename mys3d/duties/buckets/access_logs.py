"""Server access logs: lines are collected on each node, and become objects in the buckets that want them.

Invariant: a request waits for no log. Lines wait in a bounded space; when it is full, the bucket with most of them
loses its newest. Those, and lines that their target refuses, are counted. An orderly stop writes what is left; a node
that dies loses what it had not written (Amazon promises no more). Lines that their author may not write wait in the
same space.
Source: S3 User Guide, "Logging requests with server access logging", "Best-effort server log delivery".
"""

from typing import Final

import msgspec
import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth import authors
from mys3d.auth.needs import Need
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.report_objects import deliver, each, needs_to_deliver, target_now
from mys3d.duties.duty import Duty, own_name
from mys3d.engine.budget import BufferBudget
from mys3d.errors import OutcomeUnknown, Reason, Rejected, S3Error, Unavailable
from mys3d.model.acl import Acl, Grants
from mys3d.model.authors import Author
from mys3d.model.names import BucketName, Instant
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.model.shares import shed
from mys3d.policy.decide import Resource
from mys3d.policy.delivery import Origin, Service
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.documents import Document
from mys3d.registry.transaction import Reader
from mys3d.runtime.meters import Counter
from mys3d.s3 import access_log

LOST: Final = Counter(
    "mys3d_access_log_lost_lines_total",
    "Access log lines that were lost because the buffer was full or the write was refused.",
    "why",
)
BY_EVENT: Final = "EventTime"
LOGS_FAIL: Final = Template(
    "access-logs-fail",
    Kind.ACCESS_LOGS_FAIL,
    Severity.WARNING,
    "service_problems.access-logs-fail",
    "service_problems.access-logs-fail-risk",
    "service_problems.access-logs-fail-remedy",
)

log = structlog.get_logger("mys3d.duties")


class LogTarget(msgspec.Struct, frozen=True, array_like=True):
    """Where the requests to a bucket are logged."""

    bucket: BucketName
    prefix: str
    dates: str = ""  # whose date is in keys, as S3 calls it; empty: keys have no folders by date
    grants: Grants = ()  # beside those of the target's owner
    author: Author | None = None  # None: release 0.2 stored it
    is_simple: bool = False  # the request named SimplePrefix, which S3 returns only then


LOGGING: Final = Document("logging", LogTarget, is_heeded=True)


def needs_of(reader: Reader, origin: Origin, target: LogTarget, key: str) -> list[Need]:
    """What the author needs for one object: to have the requests of its source told, to write, and to grant."""
    source = queries.bucket(reader, origin.name)  # None: it was deleted, and these are its last lines
    told = [] if source is None else [Need("s3:PutBucketLogging", Resource(source))]
    written = needs_to_deliver(reader, Service.LOGS, origin, target.author, target.bucket, key)
    destination = queries.bucket(reader, target.bucket)
    key = key if destination is None else destination.stored_key(key)
    if written and target.grants and target.author is not None:
        written.append(Need("s3:PutObjectAcl", Resource(destination, key, Acl(target.author.user, target.grants))))
    return [*told, *written]


class Batch(msgspec.Struct, frozen=True):
    """Lines that become one object."""

    origin: Origin
    target: LogTarget
    folder: str
    day: Instant  # that all lines are of; 0: they are of any


class AccessLogs:
    """The lines that this node has not written yet."""

    def __init__(self) -> None:
        self._waiting: Final[dict[Batch, list[bytes]]] = {}
        self._size = 0
        self._held_size = 0  # of lines that wait for the permission of their author: they wake no one
        self._writing: Final = trio.Lock()  # who writes at the end waits for the duty, and loses nothing of it
        self._duty: Duty | None = None
        self._failures: dict[BucketName, tuple[Batch, Problem]] = {}  # by source

    def note(self, origin: Origin, target: LogTarget, folder: str, at: Instant, line: bytes) -> None:
        """Keep one line. `folder`: as `access_log.key_of` wants it."""
        day = Instant(at - at % limits.day_ms if target.dates == BY_EVENT else 0)
        self._waiting.setdefault(Batch(origin, target, folder, day), []).append(line)
        self._size += len(line)
        if self._size > limits.access_log_bytes_max:
            self._shed()
        if self._size - self._held_size > limits.access_log_bytes_max // 4 and self._duty is not None:
            self._duty.wake()

    def _shed(self) -> None:
        """Drop the newest lines of the account and the bucket that have most, an eighth of the space at once."""
        batches = {(each.origin.owner, each.origin.name, str(index)): each for index, each in enumerate(self._waiting)}
        sizes = {path: [len(line) for line in reversed(self._waiting[batch])] for path, batch in batches.items()}
        for path, count in shed(sizes, self._size - limits.access_log_bytes_max * 7 // 8).items():
            self._size -= sum(sizes[path][:count])
            del self._waiting[batches[path]][-count:]
            LOST.add(count, "full")

    def duty(self, ports: Ports, budget: BufferBudget, vault: Vault) -> Duty:
        self._duty = Duty(ports, "access-logs", lambda: self.write(ports, budget, vault), limits.access_log_seconds)
        return self._duty

    async def write(self, ports: Ports, budget: BufferBudget, vault: Vault) -> None:
        """Write all lines. Raises Unavailable, OutcomeUnknown: some are left, and may be written twice."""
        async with self._writing:
            await self._write(ports, budget, vault)

    async def _write(self, ports: Ports, budget: BufferBudget, vault: Vault) -> None:
        self._held_size = 0
        self._failures = {name: each for name, each in self._failures.items() if _is_refused(ports, each[0])}
        for batch in list(self._waiting):
            lines = self._waiting.pop(batch)
            self._size -= sum(map(len, lines))  # a slow write of one bucket's lines leaves the others their room
            try:
                if lines:
                    await _write_one(ports, budget, vault, batch, lines)
            except Rejected as refusal:
                LOST.add(len(lines), "refused")
                log.warning("access_logs.refused", bucket=batch.origin.name, why=str(refusal))
                self._note_failure(ports, batch, str(refusal))
            except S3Error as refusal:
                self._held_size += self._put_back(batch, lines)
                log.warning("access_logs.held", bucket=batch.origin.name, why=refusal.message)
                self._note_failure(ports, batch, refusal.message)
            except (Unavailable, OutcomeUnknown):
                self._put_back(batch, lines)
                raise
        ports.warnings.replace(Kind.ACCESS_LOGS_FAIL, [problem for _, problem in self._failures.values()])

    def _note_failure(self, ports: Ports, batch: Batch, reason: str) -> None:
        """Lines of a configuration that is gone need no person."""
        source = batch.origin.name
        if _present_target(ports, batch) is not None and len(self._failures) < limits.warnings_of_kind_max:
            problem = LOGS_FAIL.problem(
                source, ports.clock.now(), node=own_name(ports), destination=batch.target.bucket, reason=reason
            )
            self._failures[source] = (batch, problem)

    def _put_back(self, batch: Batch, lines: list[bytes]) -> int:
        """Returns their bytes."""
        size = sum(map(len, lines))
        self._waiting[batch] = lines + self._waiting.get(batch, [])
        self._size += size
        return size


def _present_target(ports: Ports, batch: Batch) -> LogTarget | None:
    """The configuration of its source now, if it is that of the batch, whoever saved it last."""
    view = ports.registry.view()
    source = queries.bucket(view, batch.origin.name)
    present = None if source is None or source.owner != batch.origin.owner else LOGGING.of(view, source.id)
    return present if present is not None and replace(present, author=batch.target.author) == batch.target else None


def _is_refused(ports: Ports, batch: Batch) -> bool:
    """True while the destination is missing or closed, also when no line waits for it."""
    if _present_target(ports, batch) is None:
        return False
    key = access_log.key_of(batch.target.prefix, batch.folder, ports.clock.now(), "0")
    try:
        target_now(ports, Service.LOGS, batch.origin, batch.target.bucket, key)
    except Rejected:
        return True
    return False


async def _write_one(ports: Ports, budget: BufferBudget, vault: Vault, batch: Batch, lines: list[bytes]) -> None:
    """Raises Rejected: the lines are given up. S3Error AccessDenied: they wait for a permission or another author."""
    unique = ports.entropy.token(8).hex().upper()
    key = access_log.key_of(batch.target.prefix, batch.folder, batch.day or ports.clock.now(), unique)
    view, present = ports.registry.view(), _present_target(ports, batch)
    wanted = present or batch.target  # who saves it again takes it over
    target = target_now(ports, Service.LOGS, batch.origin, wanted.bucket, key)
    try:
        await authors.check(ports, wanted.author, needs_of(view, batch.origin, wanted, key))
    except S3Error as refusal:
        if present is not None:
            raise
        raise Rejected(Reason.LOCKED, refusal.message) from refusal
    await deliver(ports, budget, vault, target, key, each(lines), "text/plain", batch.target.grants)
