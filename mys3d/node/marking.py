"""Advances the lineage of a running node while the node changes, and announces it to the other members.

Invariant: a mark is announced only once it is durable here, and once this run has caught up with its cluster. A copy
that the cluster refuses therefore never makes a peer forget the original. An idle node writes nothing.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from pathlib import Path
from typing import Final

import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.config import NodeConfig
from mys3d.errors import Reason, Rejected, Unproven
from mys3d.messages import Message
from mys3d.node.bootstrap import until_settled
from mys3d.node.mirrors.stamping import Stamper
from mys3d.node.ownership.objections import number_for
from mys3d.peers.marks import Marks, Refutation
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.schedules import PutSchedule, schedules

log = structlog.get_logger("mys3d.node")


class Marking:
    """`announce` sends the current mark to the connected members that lack it."""

    def __init__(self, ports: Ports, stamper: Stamper, marks: Marks, announce: Callable[[], Awaitable[None]]) -> None:
        self._ports: Final = ports
        self._stamper: Final = stamper
        self._marks: Final = marks
        self._announce: Final = announce
        self._stepping: Final = trio.Lock()
        self._is_ready = False
        self._applied = -1  # at the last step
        self._held_bytes = self._contents()  # of each blob directory when it was last stamped

    async def run(self) -> None:
        """Take a step whenever something has changed, until cancelled."""
        while True:
            with trio.move_on_after(limits.lineage_step_seconds):
                await self._marks.news.wait()
            self._marks.news = trio.Event()
            has_changed = self._applied != queries.applied(self._ports.registry.view())[0]
            if self._is_ready and (has_changed or self._contents() != self._held_bytes):
                await self._step()
            elif self._marks.seen != self._stamper.history.peers:
                await self._write(partial(self._stamper.save_peers, dict(self._marks.seen)))
            if self._is_ready:
                await self._announce()

    async def begin(self) -> None:
        """This node has caught up with its cluster."""
        is_alone = len(queries.members(self._ports.registry.view())) == 1  # a copy may also have rejoined its cluster
        if self._marks.lineage.is_new_fork and is_alone:
            await until_settled(self._pause_backups)
        self._is_ready = True
        await self._step()
        await self._announce()

    async def finish(self) -> None:
        """The last request has been answered, so every copy that was made during this run is out of date."""
        if self._is_ready:
            await self._step(is_stopped=True)
            self._is_ready = False
            await self._announce()

    async def stop_if_refuted(self, config: NodeConfig) -> None:
        """Raises Unproven as soon as a peer proves that this node is a copy."""
        raise self._explain(config, await self._marks.refuted())

    async def _pause_backups(self) -> None:
        """An old copy would back up its old state at once, and remove the original's backups to make room."""
        registry = self._ports.registry
        while schedule := next((each for each in schedules(registry.view()) if not each.is_paused), None):
            paused = replace(schedule, is_paused=True, is_restored=True)  # so that status warns of it
            try:
                await registry.propose(PutSchedule(paused, queries.key_generation(registry.view())))
            except Rejected as refusal:
                if refusal.reason is not Reason.KEYS_ROTATED:
                    raise
            else:
                log.warning("a backup schedule of the original is paused in this copy", schedule=schedule.name)

    async def _step(self, *, is_stopped: bool = False) -> None:
        async with self._stepping:
            view, contents = self._ports.registry.view(), self._contents()
            applied = queries.applied(view)[0]
            folders = [path for path, held in contents.items() if is_stopped or self._held_bytes.get(path) != held]
            self._marks.keep_only({member.id for member in queries.members(view)})
            if await self._write(partial(self._stamper.step, folders, dict(self._marks.seen), is_stopped=is_stopped)):
                self._marks.lineage, self._applied, self._held_bytes = self._stamper.history.lineage, applied, contents

    async def _write(self, work: Callable[[], None]) -> bool:
        try:
            await trio.to_thread.run_sync(work)
        except OSError as error:  # a full disk must not stop the node, and a failed one is noticed by its journal
            log.warning("history.not_written", why=str(error))
            return False
        return True

    def _contents(self) -> dict[Path, int]:
        return {Path(each.path): each.held_bytes for each in self._ports.blobs.usage().directories if not each.offline}

    def _explain(self, config: NodeConfig, refutation: Refutation) -> Unproven:
        member = queries.member(self._ports.registry.view(), refutation.peer)
        peer, here = refutation.peer if member is None else member.name, config.named_data
        if refutation.original:
            message = Message("ownership.original-runs", path=here, name=config.name, peer=peer, at=refutation.original)
            return Unproven(message)
        number = number_for(self._ports.node, self._stamper.history.lineage)
        message = Message("ownership.peer-saw-newer", path=here, name=config.name, peer=peer, number=number)
        return Unproven(message, number)
