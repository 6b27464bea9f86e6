"""Server access logs: lines are collected on each node, and become objects in the buckets that want them.

Floor: duties. Called by: operations, node.
Law: a request waits for no log. Lines wait in a bounded space; when it is full, the bucket with most of them loses its
newest. Those, and lines that their target refuses, are counted. An orderly stop writes what is left; a node that dies
loses what it had not written (Amazon promises no more).
Source: S3 User Guide, "Logging requests with server access logging", "Best-effort server log delivery".
"""

from typing import Final

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.duties.delivery import deliver, each, target_now
from mys3d.duties.duty import Duty
from mys3d.engine.budget import BufferBudget
from mys3d.engine.vault import Vault
from mys3d.errors import OutcomeUnknown, Rejected, Unavailable
from mys3d.meters import Counter
from mys3d.model.acl import Grants
from mys3d.model.names import BucketName, Instant
from mys3d.model.shares import shed
from mys3d.policy.delivery import Origin, Service
from mys3d.ports import Ports
from mys3d.registry.documents import Document
from mys3d.s3 import access_log

LOST: Final = Counter("mys3d_access_log_lost_lines_total", "Lines of access logs that were not stored.", "why")
BY_EVENT: Final = "EventTime"

log = structlog.get_logger("mys3d.duties")


class LogTarget(msgspec.Struct, frozen=True, array_like=True):
    """Where the requests to a bucket are logged."""

    bucket: BucketName
    prefix: str
    dates: str = ""  # whose date is in keys, as S3 calls it; empty: keys have no folders by date
    grants: Grants = ()  # beside those of the target's owner


LOGGING: Final = Document("logging", LogTarget, is_heeded=True)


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
        self._writing: Final = trio.Lock()  # who writes at the end waits for the duty, and loses nothing of it
        self._duty: Duty | None = None

    def note(self, origin: Origin, target: LogTarget, folder: str, at: Instant, line: bytes) -> None:
        """Keep one line. `folder`: as `access_log.key_of` wants it."""
        day = Instant(at - at % limits.day_ms if target.dates == BY_EVENT else 0)
        self._waiting.setdefault(Batch(origin, target, folder, day), []).append(line)
        self._size += len(line)
        if self._size > limits.access_log_bytes_max:
            self._shed()
        if self._size > limits.access_log_bytes_max // 4 and self._duty is not None:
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
        for batch in list(self._waiting):
            lines = self._waiting.pop(batch)
            self._size -= sum(map(len, lines))  # a slow write of one bucket's lines leaves the others their room
            try:
                if lines:
                    await _write_one(ports, budget, vault, batch, lines)
            except Rejected as refusal:
                LOST.add(len(lines), "refused")
                log.warning("access_logs.refused", bucket=batch.origin.name, why=str(refusal))
            except (Unavailable, OutcomeUnknown):
                self._waiting[batch] = lines + self._waiting.get(batch, [])
                self._size += sum(map(len, lines))
                raise


async def _write_one(ports: Ports, budget: BufferBudget, vault: Vault, batch: Batch, lines: list[bytes]) -> None:
    target = target_now(ports, Service.LOGS, batch.origin, batch.target.bucket, batch.target.prefix)
    unique = ports.entropy.token(8).hex().upper()
    key = access_log.key_of(batch.target.prefix, batch.folder, batch.day or ports.clock.now(), unique)
    await deliver(ports, budget, vault, target, key, each(lines), "text/plain", batch.target.grants)
