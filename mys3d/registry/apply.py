"""One log entry becomes rows.        Floor: registry (pure). Called by: consensus.

Law: total and deterministic. Every entry writes the applied row; a refused command leaves no other rows but its
outcome. The caller applies each index once, in order, and discards its transaction when the driver beneath fails.
"""

from collections.abc import Sequence

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.body import InlineBlobs
from mys3d.model.names import LogIndex, NodeId, Term
from mys3d.registry import (
    clock,
    entries,
    faults,
    keys,
    leading_slashes,
    levels,
    members,
    quotas,
    references,
    snapshot_rows,
)
from mys3d.registry.commands import (
    AppendObject,
    Command,
    DeleteObject,
    DeleteObjects,
    Proposal,
    PutObject,
    PutPart,
    decode_proposal,
)
from mys3d.registry.outcomes import Applied, Effects, Moment, Outcome
from mys3d.registry.root_keys import fence_refusal
from mys3d.registry.transaction import Attempt, Overlay, Transaction


def apply_command(
    tx: Overlay, index: LogIndex, term: Term, payload: Proposal | bytes, effects: Effects | None = None
) -> tuple[Command | None, Outcome]:
    """Apply a proposal. The command is None when `payload` is none. `effects` is filled if it is applied now."""
    _begin(tx, index, term)
    try:
        proposal = payload if isinstance(payload, Proposal) else decode_proposal(payload)
    except ValueError as error:
        return None, Rejected(Reason.INVALID_COMMAND, str(error))
    fault = fault_of(proposal, index) or levels.fault_of_before(tx, proposal.command)
    if fault:
        return proposal.command, Rejected(Reason.INVALID_COMMAND, fault)
    return proposal.command, _answer(tx, index, proposal, effects or Effects())


def apply_noop(tx: Transaction, index: LogIndex, term: Term) -> None:
    """Apply the empty entry with which a leader begins its term."""
    _begin(tx, index, term)


def apply_membership(
    tx: Transaction, index: LogIndex, term: Term, node: NodeId, votes: bool, incarnation: bytes = b""
) -> None:
    """Apply a change of the voters; a promotion pins the incarnation. Saying again what is so changes nothing."""
    _begin(tx, index, term)
    voters = members.voters(tx)
    if votes and node not in voters:
        members.put_voters(tx, (*voters, node))
    if not votes and node in voters:
        members.put_voters(tx, tuple(voter for voter in voters if voter != node))
    if votes and incarnation:
        members.pin(tx, node, incarnation)


def prepare(payload: bytes) -> tuple[Proposal | bytes, Sequence[bytes]]:
    """Decode an entry for `apply_command`, and name the rows that it will look up. Invalid bytes stay as they are.

    The keys are a hint, for reading many at once: an extra key costs one lookup, and so does a missing one.
    """
    try:
        proposal = decode_proposal(payload)
        return proposal, [keys.outcome(proposal.operation), *_rows_of(proposal.command)]
    except (ValueError, OverflowError):  # not a proposal, or a number that does not fit into a key
        return payload, ()


def _begin(tx: Transaction, index: LogIndex, term: Term) -> None:
    """Write the rows that every entry writes."""
    entries.expire_outcomes(tx, index)
    entries.put_applied(tx, index, term)


def fault_of(proposal: Proposal, index: LogIndex) -> str:
    """Say what is wrong with a proposal at `index`; empty: nothing."""
    if len(proposal.operation) != entries.OPERATION_BYTES:
        return f"an operation id has 16 bytes, found {len(proposal.operation)}"
    if not 0 <= proposal.expires_at <= index + limits.operation_lifetime_entries:
        return f"expires at {proposal.expires_at}, which is not within an outcome's life of {index}"
    if not 0 <= proposal.time < faults.NUMBER_STOP:
        return f"time {proposal.time}"
    if proposal.offset is not None and not 0 <= proposal.time - proposal.offset.ms < faults.NUMBER_STOP:
        return f"time {proposal.time - proposal.offset.ms}"
    if proposal.offset is not None and not 0 <= proposal.offset.early_since < faults.NUMBER_STOP:
        return f"time {proposal.offset.early_since}"
    return proposal.command.fault()


def _answer(tx: Overlay, index: LogIndex, proposal: Proposal, effects: Effects) -> Outcome:
    known = entries.outcome(tx, proposal.operation)
    if known is not None:
        return known
    if index > proposal.expires_at:
        return Rejected(Reason.EXPIRED, f"at {proposal.expires_at}, applied at {index}")
    row, reading = clock.advance(tx, proposal.time, proposal.offset)
    at = Moment(index, row.time, effects, proposal.requester, False, reading, row.latest, row.corrections)
    attempt = Attempt(tx)
    refusal = None if proposal.fence is None else fence_refusal(tx, proposal.fence)
    outcome = refusal or proposal.command.apply(attempt, at)
    if isinstance(outcome, Applied):
        refusal = leading_slashes.refusal_of_writes(attempt) or snapshot_rows.refusal_of_writes(attempt)
        outcome = refusal or quotas.refusal_of_writes(attempt) or outcome
    if effects.default_locks and isinstance(outcome, Applied):
        outcome = clock.refusal_of_default_locks(at) or outcome
    if isinstance(outcome, Applied):
        attempt.commit()
        if attempt.deleted:
            effects.unnamed.extend(references.digests_among(attempt.deleted))
    else:
        attempt.roll_back()
        for each in msgspec.structs.astuple(effects):
            each.clear()
    entries.remember(tx, index, proposal.operation, outcome)
    return outcome


def _rows_of(command: Command) -> list[bytes]:
    """Tests of types, because patterns with keywords cost several times as much."""
    if isinstance(command, DeleteObjects):
        return [keys.live(command.bucket, name) for name in command.keys]
    found = []
    if isinstance(command, (PutObject, DeleteObject, AppendObject)):
        found.append(keys.live(command.bucket, command.key))
    if isinstance(command, (PutObject, PutPart, AppendObject)) and isinstance(command.body, InlineBlobs):
        found += [keys.reference(blob.digest) for blob in command.body.blobs]
    return found
