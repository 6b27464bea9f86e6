"""One thread that makes blobs durable, many at a time.        Floor: blobs (driver). Called by: blobs.store.

Law: a caller is woken after the sync that made its blob durable, never before, with the outcome of its own batch. A
queued write is written even if all its callers were cancelled. Its bytes belong to the thread until then, and the bytes
of such writes are limited. The blobs of one call are written next to each other, and share a sync.
Measured: one `run_sync_soon` for a batch of 256 costs 2.1 us a task, a thread hop for each 50 us.
"""

import queue
import threading
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

import outcome
import trio

from mys3d import limits
from mys3d.blobs.record import Key
from mys3d.blobs.storage import NewBlob
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.runtime.threads import avoid_preempting


@dataclass(slots=True, eq=False)
class Ticket:
    """The blobs that one caller waits for."""

    keys: Sequence[Key]
    on_end: Callable[[BaseException | None], None]  # called on the loop, with the first error
    left_count: int
    error: BaseException | None = None


@dataclass(slots=True)
class _Write:
    """A queued blob and those who wait for it."""

    key: Key
    blob: NewBlob
    tickets: list[Ticket]  # empty: they were cancelled


class Committer:
    """The write queue of one data directory, and its thread."""

    def __init__(
        self,
        commit: Callable[[Sequence[NewBlob]], None],
        on_batch: Callable[[Sequence[Key], bool], None] = lambda _keys, _is_durable: None,
    ) -> None:
        """`on_batch` is called on the loop after each batch, before its callers, and also if none is left."""
        self._commit = commit
        self._on_batch = on_batch
        self._queue: queue.SimpleQueue[list[_Write] | None] = queue.SimpleQueue()  # None: the last item
        self._next: list[_Write] | None = None  # taken from the queue by the thread, and too much for its last batch
        self._waiting: dict[Key, _Write] = {}
        self._unattended_bytes = 0  # of writes that no one waits for
        self._thread = threading.Thread(target=self._run, name="blobs", daemon=True)

    def start(self) -> None:
        self._token = trio.lowlevel.current_trio_token()
        self._thread.start()

    async def stop(self) -> None:
        """Write what is queued, then end the thread. `write` must not be called after this."""
        self._queue.put(None)
        with trio.CancelScope(shield=True):
            await trio.to_thread.run_sync(self._thread.join)

    def is_writing(self, key: Key) -> bool:
        return key in self._waiting

    def writing(self) -> Collection[Key]:
        return self._waiting

    async def write(self, *blobs: NewBlob) -> None:
        """Return once all are durable and indexed. Writes of one key become one. Raises Unavailable.

        The writes continue if the caller is cancelled, so their data must never change.
        """
        if not blobs:
            return
        task = trio.lowlevel.current_task()

        def wake(error: BaseException | None) -> None:
            trio.lowlevel.reschedule(task, outcome.Value(None) if error is None else outcome.Error(error))

        def leave(_: object) -> trio.lowlevel.Abort:
            self.leave(ticket)
            return trio.lowlevel.Abort.SUCCEEDED

        ticket = self.begin(blobs, wake)
        await trio.lowlevel.wait_task_rescheduled(leave)

    def begin(self, blobs: Sequence[NewBlob], on_end: Callable[[BaseException | None], None]) -> Ticket:
        """As `write`, without a task that waits: one task can write to several disks. Raises Unavailable."""
        new: list[_Write] = []
        keys = [blob.key for blob in blobs]
        try:
            writes = [
                self._waiting.get(key) or self._admit(key, blob, new) for key, blob in zip(keys, blobs, strict=True)
            ]
        finally:
            if new:
                self._queue.put(new)
        ticket = Ticket(keys, on_end, len(writes))
        for write in writes:
            if not write.tickets:
                self._unattended_bytes -= write.blob.length
            write.tickets.append(ticket)
        return ticket

    def leave(self, ticket: Ticket) -> None:
        """Stop waiting. The writes continue."""
        for key in ticket.keys:
            write = self._waiting.get(key)
            if write is not None and ticket in write.tickets:
                write.tickets.remove(ticket)
                if not write.tickets:
                    self._unattended_bytes += write.blob.length

    def _admit(self, key: Key, blob: NewBlob, new: list[_Write]) -> _Write:
        if len(self._waiting) >= limits.blob_puts_waiting_max:
            raise Unavailable(Message("blobs.queue-full", count=limits.blob_puts_waiting_max))
        if not new and self._unattended_bytes >= limits.unattended_bytes_max:
            raise Unavailable(Message("blobs.too-slow", bytes=self._unattended_bytes))
        made = self._waiting[key] = _Write(key, blob, [])
        self._unattended_bytes += blob.length
        new.append(made)
        return made

    def _run(self) -> None:
        avoid_preempting()
        while self._write_some():
            pass  # a call for each batch: no variable keeps its buffers, which are used again

    def _write_some(self) -> bool:
        """Commit one batch and wake its callers. False: stop."""
        batch = self._take()
        if not batch:
            return False
        result = outcome.capture(self._commit, [write.blob for write in batch])
        try:
            self._token.run_sync_soon(self._wake, batch, result)
        except trio.RunFinishedError:
            return False
        return True

    def _take(self) -> list[_Write]:
        """Wait for the writes of one call, then add those of others while they fit into one batch. Empty: stop."""
        batch, self._next = self._next or self._queue.get() or [], None
        size = _bytes_of(batch)
        while batch and len(batch) < limits.commit_blobs_max and size < limits.commit_bytes_max:
            try:
                writes = self._queue.get_nowait()
            except queue.Empty:
                break
            if writes is None:
                self._queue.put(None)
                break
            size += _bytes_of(writes)
            if size > limits.commit_bytes_max + limits.blob_bytes_max:
                self._next = writes
            else:
                batch += writes
        return batch

    def _wake(self, batch: Sequence[_Write], result: outcome.Maybe[None]) -> None:
        error = result.error if isinstance(result, outcome.Error) else None
        self._on_batch([write.key for write in batch], error is None)
        for write in batch:
            del self._waiting[write.key]
            if not write.tickets:
                self._unattended_bytes -= write.blob.length
                if error is not None and not isinstance(error, Unavailable):
                    raise error  # no caller is left to raise it, and a bug must stop the node
            for ticket in write.tickets:
                if error is not None and ticket.error is None:  # an exception has one traceback
                    ticket.error = Unavailable(*error.args) if isinstance(error, Unavailable) else error
                ticket.left_count -= 1
                if not ticket.left_count:
                    ticket.on_end(ticket.error)


def _bytes_of(writes: Sequence[_Write]) -> int:
    return sum(write.blob.length for write in writes)
