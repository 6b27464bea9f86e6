"""What a machine that joins or leaves does to the protection.

Invariant: no step lowers the number of failures that are survived, with
or without a pause, unless a note has said so before. tests/admin/topology/test_growth.py compares them with the model.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

import msgspec

from mys3d import limits
from mys3d.admin.topology.plans import Stored, describe_tolerance, lowered, setup_of
from mys3d.admin.topology.replanning import notes_on_shards, recoding, replanned, shrinking_refusal
from mys3d.admin.topology.survive import advice_on_disks, how_to_add
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.errors import Reason, Rejected
from mys3d.health.reports import Reports
from mys3d.messages import Message
from mys3d.messages.units import size
from mys3d.model.members import Member
from mys3d.model.names import NodeId
from mys3d.registry import queries
from mys3d.registry.transaction import Reader

BOTH_NEEDED: Final = Message("plans.both-needed")
WRITES_NEED_BOTH: Final = Message("plans.writes-need-both")
SMALLER_DECIDES: Final = Message("plans.smaller-decides")
ONE_COPY_EACH: Final = Message("plans.one-copy-each")
TWO_COPIES_EACH: Final = Message("plans.two-copies-each")
THREE_MACHINES: Final = Message("plans.three-machines")
FEWER_COPIES: Final = Message("plans.fewer-copies")
THREE_CODING: Final = Message("plans.three-coding")
SHARDS_MOVE: Final = Message("plans.shards-move")


class Shrinking(msgspec.Struct, frozen=True):
    """What a member's departure means for those that stay."""

    copied_bytes: int = 0  # between their own disks, and of shards
    lowers: tuple[Message, ...] = ()
    notes: tuple[Message, ...] = ()


def joining_notes(view: Reader, newcomer: NodeId | None = None) -> tuple[Message, ...]:
    """For a machine that is about to store objects. `newcomer`: it has joined already."""
    others = [each for each in queries.members(view) if each.id != newcomer and each.is_staying()]
    machines_count = sum(not each.is_witness for each in others)
    settings = queries.settings(view)
    notes = before_joining(machines_count, settings.survive, has_witness=machines_count < len(others))
    if not notes or not settings.survive or settings.erasure_coding is not ErasureCoding.ON:
        return notes
    kept = (note for note in notes if note != SMALLER_DECIDES or machines_count == 1)
    return (*(THREE_CODING if note == THREE_MACHINES else note for note in kept), SHARDS_MOVE)


def before_joining(machines_count: int, survive: int, *, has_witness: bool = False) -> tuple[Message, ...]:
    """What to know before one more machine joins so many that store objects."""
    if machines_count >= limits.replicas_max:
        return ()
    if machines_count == 2:
        return (THREE_MACHINES, *[FEWER_COPIES] * (survive == 2), SMALLER_DECIDES)
    copies = [(), (ONE_COPY_EACH,), (TWO_COPIES_EACH,)][survive]
    return (WRITES_NEED_BOTH if has_witness else BOTH_NEEDED, *copies, SMALLER_DECIDES)


def shrinking(reports: Reports, member: Member, stored: Stored, *, is_lost: bool = False) -> Shrinking:
    """`is_lost`: the member is dead, so only shards are of interest, and nothing is refused.

    Raises Rejected STILL_NEEDED: the further copies that `survive` then asks for do not fit, or the shards cannot do
    without the member.
    """
    before = setup_of(reports)
    machines = {node: disks for node, disks in before.machines.items() if node != member.id}
    has_witness = any(each.is_witness and each.is_staying() and each.id != member.id for each in reports.members)
    after = replace(before, machines=machines, has_witness=has_witness)
    has_shards = reports.plan is not None
    if not machines or after == before or (not has_shards and (is_lost or len(machines) >= limits.replicas_max)):
        return Shrinking()
    after, copies_bytes = replanned(reports, after), stored.bytes_count - stored.coded_bytes
    if not is_lost and (refusal := shrinking_refusal(reports, after, stored, member.name)):
        raise Rejected(Reason.STILL_NEEDED, refusal)
    further = {node: after.copies_on(node) - before.copies_on(node) for node in machines}
    for node, count in further.items():
        if count > 0 and not is_lost and (lacking_bytes := after.lacking_bytes(node, copies_bytes)):
            survive = reports.settings.survive
            refusal = Message(
                "survive.no-room-after-departure",
                survive=survive,
                node=reports.names[node],
                count=after.copies_on(node),
                excess=lacking_bytes,
                steps=(how_to_add(reports, node, 1), Message("survive.choose-lower", survive=survive - 1)),
            )
            raise Rejected(Reason.STILL_NEEDED, refusal)

    def notes() -> Iterator[Message]:
        yield Message("plans.then-survives", survived=describe_tolerance(after.tolerance))
        if size(after.usable_bytes) != size(before.usable_bytes):
            yield Message("plans.then-usable", before=before.usable_bytes, after=after.usable_bytes)
        yield from notes_on_shards(before, after, stored)
        for node in (node for node in machines if after.copies_on(node) > 1 and not after.table):
            yield Message("plans.then-copies", node=reports.names[node], count=after.copies_on(node))
        yield from advice_on_disks(reports, after)

    copied_bytes = copies_bytes * sum(max(0, count) for count in further.values())
    copied_bytes += recoding(reports, after, stored).written_bytes
    return Shrinking(copied_bytes, lowered(before.tolerance, after.tolerance), tuple(notes()))
