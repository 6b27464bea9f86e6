"""From a command to its outcome, and whether it can have one now.

Invariant: an outcome comes only from applying the entry on *this* node; replies of the leader are hints. While in
doubt, the identical bytes are proposed again: because of their operation id, the second copy has the outcome of the
first. After the deadline, or when the caller is gone, a cancellation is proposed: once that is applied, the outcome is
known. Unavailable means that no copy is in the log or can get there; otherwise the deadline raises OutcomeUnknown. "No
majority" is reported only after it was true for a while without a break, so that peers can reconnect after a restart.
It is a hint that saves waiting and never a proof: it only decides when to refuse with Unavailable.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Final

import trio

from mys3d import limits
from mys3d.consensus import membership
from mys3d.consensus.raft import Answer, Raft
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.changes import Requester
from mys3d.model.cluster_time import Offset
from mys3d.model.names import Instant, LogIndex, OperationId
from mys3d.ports import Clock, Entropy
from mys3d.registry.commands import CancelOperation, Command, Proposal
from mys3d.registry.keyring import SecretFence
from mys3d.registry.outcomes import Applied, Outcome
from mys3d.runtime.meters import Histogram

FORMAT: Final = 1
OPERATION_ID_BYTES: Final = 16
retry_seconds: Final = 0.05  # after a refusal, unless the leader changes first
_REFUSALS: Final = {
    Answer.QUEUE_FULL: Message("consensus.queue-full"),
    Answer.CLOCK_SKEW: Message("consensus.clock-skew", most=limits.clock_skew_max_ms),
    Answer.DENIED: Message("consensus.denied"),
    Answer.NO_LEADER: Message("consensus.no-majority"),
}
COMMIT_SECONDS: Final = Histogram(
    "mys3d_raft_commit_seconds", "Time from a Raft proposal of this node until it is applied here."
)


@dataclass(eq=False, slots=True)
class _Slot:
    """One proposal under way. `open_count`: copies that were handed to a leader and not refused by it."""

    command: bytes
    operation: OperationId
    expires_at: LogIndex
    due: float  # when to submit (again)
    deadline: float = math.inf  # when `expire` ends the wait
    done: trio.Event = field(default_factory=trio.Event)
    open_count: int = 0
    is_given_up: bool = False
    is_lost: bool = False  # it may have been applied and its outcome removed: the outcome can no longer be found
    outcome: Outcome | None = None
    refusal: Answer | None = None

    @property
    def is_in_doubt(self) -> bool:
        return self.outcome is None and self.refusal is None and self.open_count > 0 and not self.is_lost


class Proposer:
    """Proposals of this node, until their outcome is applied here."""

    def __init__(
        self,
        raft: Raft,
        clock: Clock,
        entropy: Entropy,
        encode: Callable[[Proposal], bytes],
        wake: Callable[[], None],
        has_no_majority: Callable[[], bool],
        outcome_of: Callable[[OperationId], Outcome | None],
        time: Callable[[], tuple[Instant, Offset | None]],
    ) -> None:
        """`has_no_majority`: there can be no leader, so a command that no leader took may be refused at once.

        `outcome_of`: the outcome of an operation in the applied rows. `time`: of a new proposal.
        """
        self._raft = raft
        self._clock = clock
        self._entropy = entropy
        self._encode = encode
        self._wake = wake
        self._has_no_majority = has_no_majority
        self._outcome_of = outcome_of
        self._time = time
        self.excuses: Callable[[float], bool] = lambda overdue_seconds: False  # True: a disk spins up, so wait on
        self._is_closed = False
        self._slots: dict[bytes, _Slot] = {}
        self._slots_bytes = 0
        self._led_by: tuple[int, str | None] = (0, None)
        self._next_look = 0.0

    async def propose(
        self, command: Command, requester: Requester | None = None, fence: SecretFence | None = None
    ) -> Applied:
        operation = OperationId(self._entropy.token(OPERATION_ID_BYTES))
        expires_at = LogIndex(self._raft.last_applied + limits.operation_lifetime_entries)
        time, offset = self._time()
        payload = self._encode(Proposal(FORMAT, operation, expires_at, time, command, requester, fence, offset))
        if len(payload) > limits.command_bytes_max:
            detail = Message("consensus.command-too-large", most=limits.command_bytes_max, found=len(payload))
            raise Rejected(Reason.TOO_LARGE, detail)
        is_heavy = self._slots_bytes + len(payload) > limits.proposals_bytes_max
        if is_heavy or len(self._slots) >= limits.peer_queue_frames_max:
            raise Unavailable(Message("consensus.too-many-proposals"))
        began = self._clock.monotonic()
        slot = _Slot(
            bytes((membership.REGULAR,)) + payload,
            operation,
            expires_at,
            began,
            began + limits.propose_deadline_seconds,
        )
        self._slots[slot.command] = slot
        self._slots_bytes += len(payload)
        try:
            self._submit(slot)
            if not self._is_closed:
                await slot.done.wait()
            if self._is_closed and slot.outcome is None:  # no tick comes; what has ended the node cancels this task
                await trio.sleep(max(0.0, slot.deadline - self._clock.monotonic()))
        finally:
            try:
                if slot.is_in_doubt:
                    with trio.CancelScope(shield=True):  # the caller may be gone: settle it anyway
                        await self._give_up(slot, operation)
            finally:
                del self._slots[slot.command]
            self._slots_bytes -= len(payload)
        if slot.outcome is not None:
            COMMIT_SECONDS.observe(self._clock.monotonic() - began)
        return _conclude(slot, operation)

    async def _give_up(self, slot: _Slot, operation: OperationId) -> None:
        """Propose a cancellation, so that the log decides which came first. Without a majority the doubt stays."""
        if self._is_closed:
            return
        slot.is_given_up = True
        token = OperationId(self._entropy.token(OPERATION_ID_BYTES))
        expires_at = LogIndex(self._raft.last_applied + limits.operation_lifetime_entries)
        time, offset = self._time()
        payload = self._encode(Proposal(FORMAT, token, expires_at, time, CancelOperation(operation), offset=offset))
        command = bytes((membership.REGULAR,)) + payload
        cancellation = _Slot(command, token, expires_at, self._clock.monotonic())
        self._slots[cancellation.command] = cancellation
        try:
            self._submit(cancellation)
            with trio.move_on_after(limits.cancel_deadline_seconds):
                await cancellation.done.wait()
        finally:
            del self._slots[cancellation.command]
        if slot.outcome is None and isinstance(cancellation.outcome, Applied):
            slot.outcome = self._outcome_of(operation)

    @property
    def is_idle(self) -> bool:
        return not self._slots

    def close(self) -> None:
        """End all waits, since nothing is applied here any more."""
        self._is_closed = True
        for slot in self._slots.values():
            slot.done.set()

    def expire(self) -> None:
        """End the waits whose deadline has passed: cheaper than a cancel scope for each."""
        now = self._clock.monotonic()
        for slot in self._slots.values():
            if now >= slot.deadline and not self.excuses(now - slot.deadline):
                slot.done.set()

    def settled(self, command: bytes, outcome: Outcome) -> None:
        """An entry was applied here and its rows are written."""
        slot = self._slots.get(command) if self._slots else None
        if slot is not None and slot.outcome is None:
            slot.outcome = outcome
            slot.done.set()

    def replaced(self, index: LogIndex) -> None:
        """A snapshot of `index` replaced the rows, so this node did not apply some entries itself.

        Outcome rows settle some of the proposals under way; the others are proposed again at once. The outcome of a
        proposal that could have expired by `index` may have been removed already: it stays unknown.
        """
        for slot in self._slots.values():
            if slot.outcome is not None or slot.refusal is not None or slot.is_lost:
                continue
            slot.outcome = self._outcome_of(slot.operation)
            slot.is_lost = slot.outcome is None and slot.expires_at <= index
            if slot.outcome is not None or slot.is_lost:
                slot.done.set()
            else:
                slot.due = self._clock.monotonic()
        self._next_look = 0.0

    def pump(self) -> None:
        """After each tick: repeat proposals that a change of leader, or a lost frame, put in doubt."""
        raft, now = self._raft, self._clock.monotonic()
        is_new_leader = raft.leader is not None and self._led_by != (raft.term, raft.leader.id)
        if is_new_leader and raft.leader is not None:
            self._led_by = (raft.term, raft.leader.id)
        if not self._slots or (not is_new_leader and now < self._next_look):
            return
        self._next_look = now + retry_seconds
        self.expire()
        for slot in list(self._slots.values()):
            if not slot.done.is_set() and not slot.is_given_up and (is_new_leader or now >= slot.due):
                self._submit(slot)

    def _submit(self, slot: _Slot) -> None:
        slot.due = math.inf  # until its answer
        slot.open_count += 1
        self._raft.submit(slot.command, lambda answer: self._on_answer(slot, answer))
        self._wake()

    def _on_answer(self, slot: _Slot, answer: Answer) -> None:
        if slot.done.is_set() or slot.is_given_up:
            return
        if answer is Answer.APPENDED:
            return  # only a change of leader can lose it now
        slot.due = self._clock.monotonic() + retry_seconds
        if answer is Answer.LOST:
            return
        slot.open_count -= 1
        if slot.open_count == 0 and answer in _REFUSALS and (answer is not Answer.NO_LEADER or self._has_no_majority()):
            slot.refusal = answer
            slot.done.set()


def _conclude(slot: _Slot, operation: OperationId) -> Applied:
    outcome = slot.outcome
    if isinstance(outcome, Applied):
        return outcome
    if isinstance(outcome, Rejected):
        if outcome.reason is Reason.EXPIRED:
            raise Unavailable(Message("consensus.expired"))
        raise outcome
    if slot.refusal is not None:
        raise Unavailable(_REFUSALS[slot.refusal])
    if slot.open_count == 0:
        raise Unavailable(Message("consensus.no-leader-in-time"))
    raise OutcomeUnknown(operation)


class Reach:
    """Whether a leader can exist, as seen from this node. `look` is called after each tick."""

    def __init__(self, raft: Raft, clock: Clock) -> None:
        self._raft: Final = raft
        self._clock: Final = clock
        self._since: float | None = clock.monotonic()  # since when no leader is within reach; None: one may be

    def look(self) -> None:
        if self._may_have_leader():
            self._since = None
        elif self._since is None:
            self._since = self._clock.monotonic()

    @property
    def has_no_majority(self) -> bool:
        """True: neither a leader nor a majority of the voters has been connected for a second."""
        return self._since is not None and self._clock.monotonic() - self._since >= limits.no_majority_seconds

    def _may_have_leader(self) -> bool:
        raft = self._raft
        if raft.leader_in_reach() is not None:
            return True
        votes = len(raft.voters & raft.connected) + (raft.self_node is not None)
        return votes * 2 > len(raft.voters) + (raft.self_node is not None)
