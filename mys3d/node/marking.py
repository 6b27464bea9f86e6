"""Advances the lineage of a running node while the node changes, and announces it to the other members.

Invariant: a mark is announced only once it is durable here, and once this run has caught up with its cluster. A copy
that the cluster refuses therefore never makes a peer forget the original. An idle node writes nothing.
"""

from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.config import NodeConfig
from mys3d.duties.duty import Duty, run_duties
from mys3d.errors import Unavailable, Unproven, message_of
from mys3d.messages import Message
from mys3d.node.bootstrap import until_settled
from mys3d.node.mirrors.metadata import Metadata
from mys3d.node.ownership.objections import number_for, outgrown
from mys3d.node.ownership.stamps import History
from mys3d.peers.marks import Marks, Refutation
from mys3d.ports import Ports
from mys3d.registry import histories, members, queries
from mys3d.registry.commands import BeginHistory

log = structlog.get_logger("mys3d.node")


def marks_of(history: History, process: bytes) -> Marks:
    return Marks(history.lineage, history.peers, process, history.alone_epoch)


class Marking:
    """`announce` sends the current mark to the connected members that lack it."""

    def __init__(self, ports: Ports, metadata: Metadata, marks: Marks, announce: Callable[[], Awaitable[None]]) -> None:
        is_copy = marks.lineage.is_new_fork
        self._may_have_branched: Final = metadata.is_old_state or metadata.is_forced or is_copy
        # Peers refuse a member that was rolled back alone, unless it is forced. If they accept it, they are old too.
        self._is_old_with_peers: Final = metadata.is_old_state and not (metadata.is_forced or is_copy)
        self.history_is_known: Final = trio.Event()  # until then, nothing may be sent to the outside
        if not self._may_have_branched:
            self.history_is_known.set()
        self._ports: Final = ports
        self._stamper: Final = metadata.stamper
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
        is_known_to_all = members.lowest_level(self._ports.registry.view()) >= histories.LEVEL
        if is_known_to_all and (self._is_old_with_peers or (self._may_have_branched and is_alone)):
            await until_settled(self._begin_history)
        self.history_is_known.set()
        self._is_ready = True
        await self._step()
        await self._announce()

    async def run_outward(self, duties: Iterable[Duty]) -> None:
        """Run duties that reach the outside, until cancelled. A copy pauses the targets of its original first."""
        await self.history_is_known.wait()
        await run_duties(duties)

    async def finish(self) -> None:
        """The last request has been answered, so every copy that was made during this run is out of date."""
        if self._is_ready:
            await self._step(is_stopped=True)
            self._is_ready = False
            await self._announce()

    async def accept_rollback(self) -> bool:
        """False: this node was not rolled back. Raises Unavailable."""
        try:
            return await trio.to_thread.run_sync(self._stamper.accept_rollback)
        except OSError as error:
            raise Unavailable(Message("metadata_disks.history-unwritable", cause=message_of(error))) from error

    async def stop_if_refuted(self, config: NodeConfig) -> None:
        """Raises Unproven as soon as a peer proves that this node is a copy."""
        refutation = await self._marks.refuted()
        if refutation.has_joined_later:
            await self._write(self._stamper.save_outgrown)  # or each start would serve until that peer calls again
            raise outgrown(config, self._ports.node, self._stamper.history.lineage)
        raise self._explain(config, refutation)

    async def _begin_history(self) -> None:
        """An old state would at once replace newer replicas, repeat events, and remove backups to make room."""
        await self._ports.registry.propose(BeginHistory(self._ports.entropy.token(histories.SALT_BYTES)))
        if any(paused := histories.paused(self._ports.registry.view())):
            log.warning("history.paused", **paused._asdict())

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
