"""One thread that makes blobs durable, many at a time.        Floor: blobs (driver). Called by: blobs.store.

Law: a caller is woken after the sync that made its blob durable, never before, with the outcome of its own batch. A
queued write is written even if all its callers were cancelled. Its bytes belong to the thread until then, and the bytes
of such writes are limited.
Measured: one `run_sync_soon` for a batch of 256 costs 2.1 us a task, a thread hop for each 50 us.
"""

import queue
import threading
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass

import outcome
import trio

from mys3d import limits
from mys3d.blobs.directory import NewBlob
from mys3d.errors import Unavailable
from mys3d.model.digest import Digest


@dataclass(slots=True)
class _Write:
    """A queued blob and the tasks that wait for it."""

    blob: NewBlob
    tasks: list[trio.lowlevel.Task]  # empty: they were cancelled, or wait for another blob first
    result: outcome.Maybe[None] | None = None  # None: not written yet


class Committer:
    """The write queue of one data directory, and its thread."""

    def __init__(self, commit: Callable[[Sequence[NewBlob]], None]) -> None:
        self._commit = commit
        self._queue: queue.SimpleQueue[_Write | None] = queue.SimpleQueue()  # None: the last item
        self._waiting: dict[Digest, _Write] = {}
        self._unattended_bytes = 0  # of writes that no task waits for
        self._thread = threading.Thread(target=self._run, name="blobs", daemon=True)

    def start(self) -> None:
        self._token = trio.lowlevel.current_trio_token()
        self._thread.start()

    async def stop(self) -> None:
        """Write what is queued, then end the thread. `write` must not be called after this."""
        self._queue.put(None)
        with trio.CancelScope(shield=True):
            await trio.to_thread.run_sync(self._thread.join)

    def is_writing(self, digest: Digest) -> bool:
        return digest in self._waiting

    def writing(self) -> Collection[Digest]:
        return self._waiting

    async def write(self, *blobs: NewBlob) -> None:
        """Return once all are durable and indexed. Writes of one digest become one. Raises Unavailable.

        The writes continue if the caller is cancelled, so their data must never change.
        """
        writes = [self._waiting.get(blob.digest) or self._enqueue(blob) for blob in blobs]
        for write in reversed(writes):
            if write.result is None:
                await self._wait(write)
            elif isinstance(write.result, outcome.Error):
                _copy(write.result).unwrap()

    async def _wait(self, waiting: _Write) -> None:
        task = trio.lowlevel.current_task()
        if not waiting.tasks:
            self._unattended_bytes -= waiting.blob.length
        waiting.tasks.append(task)

        def leave(_: object) -> trio.lowlevel.Abort:
            waiting.tasks.remove(task)
            if not waiting.tasks:
                self._unattended_bytes += waiting.blob.length
            return trio.lowlevel.Abort.SUCCEEDED

        await trio.lowlevel.wait_task_rescheduled(leave)

    def _enqueue(self, blob: NewBlob) -> _Write:
        if len(self._waiting) >= limits.blob_puts_waiting_max:
            raise Unavailable(f"{limits.blob_puts_waiting_max} blobs already wait for the disk")
        if self._unattended_bytes >= limits.unattended_bytes_max:
            raise Unavailable(f"the disk does not keep up: {self._unattended_bytes} bytes of cancelled writes wait")
        made = self._waiting[blob.digest] = _Write(blob, [])
        self._unattended_bytes += blob.length
        self._queue.put(made)
        return made

    def _run(self) -> None:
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
        """Wait for a write, then take what else is queued, up to one batch. Empty: stop."""
        batch: list[_Write] = []
        size = 0
        write = self._queue.get()
        while write is not None:
            batch.append(write)
            size += write.blob.length
            if len(batch) >= limits.commit_blobs_max or size >= limits.commit_bytes_max:
                return batch
            try:
                write = self._queue.get_nowait()
            except queue.Empty:
                return batch
        if batch:
            self._queue.put(None)
        return batch

    def _wake(self, batch: Sequence[_Write], result: outcome.Maybe[None]) -> None:
        for write in batch:
            del self._waiting[write.blob.digest]
            write.result = result
            if not write.tasks:
                self._unattended_bytes -= write.blob.length
                if isinstance(result, outcome.Error) and not isinstance(result.error, Unavailable):
                    raise result.error  # no caller is left to raise it, and a bug must stop the node
            for task in write.tasks:
                trio.lowlevel.reschedule(task, _copy(result))


def _copy(result: outcome.Maybe[None]) -> outcome.Maybe[None]:
    """Return a copy for one caller: an outcome can be unwrapped once, and an exception has one traceback."""
    if isinstance(result, outcome.Error):
        error = result.error
        return outcome.Error(Unavailable(str(error)) if isinstance(error, Unavailable) else error)
    return outcome.Value(None)
