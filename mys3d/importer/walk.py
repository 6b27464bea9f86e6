"""Walks over the keys that one bucket has at the source or here.        Floor: importer. Called by: job.

Law: many keys are worked on at once, but the position passes a key only when all before it are done.
"""

from collections import deque
from collections.abc import AsyncGenerator
from contextlib import aclosing
from dataclasses import dataclass
from functools import partial
from typing import Final

import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.importer.keys import Keys, Result
from mys3d.importer.progress import Progress
from mys3d.importer.source import History
from mys3d.model.imports import Finding, Phase, Position, Verdict
from mys3d.model.names import ObjectKey
from mys3d.registry import imported
from mys3d.registry.imported import LocalKey

Pair = tuple[str, History | None, LocalKey | None]  # None: not in the source's listing; not known here


class SourceChanged(Exception):
    """A comparison has found something that another pass can copy."""


@dataclass(slots=True)
class _Slot:
    key: str
    result: Result | None = None


class Walk:
    def __init__(self, keys: Keys, progress: Progress) -> None:
        self._keys: Final = keys
        self._progress: Final = progress
        self._slots: Final[deque[_Slot]] = deque()
        self._workers: Final = trio.Semaphore(limits.import_keys_in_flight)
        self._window: Final = trio.Semaphore(limits.import_window_keys)
        self._unlisted: Final[set[str]] = set()  # keys that the source has, and had not listed when it was their turn

    async def run(self, after: str) -> None:
        """Raises SourceChanged, Unreadable (the bucket), and as `Keys.settle` and `Progress.save`."""
        try:
            async with aclosing(self._pairs(after)) as pairs, trio.open_nursery() as nursery:
                async for pair in pairs:
                    await self._window.acquire()
                    await self._workers.acquire()
                    if self._progress.is_crowded:
                        await self._progress.save()
                    self._slots.append(slot := _Slot(pair[0]))
                    nursery.start_soon(self._work, slot, pair)
        except ExceptionGroup as group:
            raise first_of(group) from None

    async def _work(self, slot: _Slot, pair: Pair) -> None:
        slot.result = await self._keys.settle(*pair)
        if pair[1] is None and slot.result.totals.keys and len(self._unlisted) < limits.import_window_keys:
            self._unlisted.add(slot.key)
        self._workers.release()
        while self._slots and (result := self._slots[0].result) is not None:
            self._record(self._slots[0].key, result)
            self._slots.popleft()
            self._window.release()

    def _record(self, key: str, result: Result) -> None:
        job, name = self._progress.job, self._keys.name
        if job.phase is Phase.COMPARING and result.todo and job.may_repeat:
            raise SourceChanged
        text = result.obstacle or (result.todo if job.phase is Phase.COMPARING else "")
        verdict = Verdict.DIFFERENT if job.phase is Phase.COMPARING else Verdict.LEFT_OUT if text else Verdict.NOTE
        told = text or result.dropped
        findings = [Finding(verdict, "object", key, told, name)] if told and job.phase is not Phase.COPYING else []
        totals = replace(result.totals, left_out_keys=int(bool(text)))
        self._progress.add(Position(name, key), totals, findings, spare_count=result.spare_count)

    async def _pairs(self, after: str) -> AsyncGenerator[Pair, None]:
        """Merge both listings. Python orders strings as their UTF-8 bytes are ordered."""
        highest = after
        there = self._keys.source.histories(self._keys.name, after)
        async with aclosing(there), aclosing(self._local_keys(after)) as here:
            local = await anext(here, None)
            async for history in there:
                while local is not None and local.key < history.key:
                    yield local.key, None, local
                    local = await anext(here, None)
                if local is not None and local.key == history.key:
                    yield history.key, history, local
                    local = await anext(here, None)
                elif history.key > highest:
                    yield history.key, history, LocalKey(ObjectKey(history.key))
                elif history.key not in self._unlisted and all(each.key != history.key for each in self._slots):
                    yield history.key, history, None  # the source lists it out of order
                highest = max(highest, history.key)
            while local is not None:
                yield local.key, None, local
                local = await anext(here, None)

    async def _local_keys(self, after: str) -> AsyncGenerator[LocalKey, None]:
        bucket, scan = self._keys.bucket, self._keys.ports.registry.scan
        while bucket is not None and (page := await scan(partial(imported.local_page, bucket=bucket.id, after=after))):
            for local in page:
                yield local
            if sum(len(each.versions) + len(each.ledger) for each in page) < limits.import_page_rows:
                return
            after = page[-1].key


def first_of(group: BaseException) -> BaseException:
    """Tasks that fail together fail for one reason."""
    return first_of(group.exceptions[0]) if isinstance(group, BaseExceptionGroup) else group
