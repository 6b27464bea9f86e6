"""Operation ids; how apply uses them is in test_apply.py."""

import pytest

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.registry import codec, entries, invariants, keys
from mys3d.registry.commands import CancelOperation, UpdateMember
from mys3d.registry.entries import GROUP_ENTRIES, OutcomeRow
from mys3d.registry.levels import LEVEL
from mys3d.registry.memory import MemoryRows
from mys3d.registry.outcomes import Applied, BucketMade, VersionPut, VersionRemoved, VersionsRemoved
from mys3d.registry.transaction import Overlay

ONE, TWO = b"1" * 16, b"2" * 16


def test_two_outcomes_of_one_entry_are_forgotten_together():
    tx = Overlay(MemoryRows())
    entries.remember(tx, 7, ONE, Applied(7))
    entries.remember(tx, 7, TWO, Rejected(Reason.EXPIRED))
    assert entries.outcomes_at(tx, 7) == (ONE, TWO)
    entries.expire_outcomes(tx, 7 + limits.operation_lifetime_entries)
    assert entries.outcome(tx, ONE) is entries.outcome(tx, TWO) is None
    assert entries.outcomes_at(tx, 7) == ()


def test_no_outcome_is_forgotten_too_early():
    tx = Overlay(MemoryRows())
    entries.remember(tx, 7, ONE, Applied(7))
    for index in (8, 6 + limits.operation_lifetime_entries, 8 + limits.operation_lifetime_entries):
        entries.expire_outcomes(tx, index)
    assert entries.outcome(tx, ONE) == Applied(7)


def lists(machine):
    return [keys.body_id(key) for key, _ in machine.rows.scan(*keys.stretch(keys.OUTCOMES_AT))]


def test_each_entry_has_its_own_expiry_list_while_a_member_runs_older_software(machine, make):
    machine.join("n2")
    machine.done(UpdateMember("n1", level=LEVEL))
    machine.done(UpdateMember("n2", level=2))
    while machine.index <= 2 * GROUP_ENTRIES:
        machine.do(make.delete(1, "k"))
    assert lists(machine) == list(range(1, machine.index + 1))
    assert machine.rows.get(keys.OPEN_LIST) is None


def test_a_group_of_entries_shares_one_expiry_list_and_an_empty_group_has_none(machine, make):
    machine.upgraded()
    while machine.index < 2 * GROUP_ENTRIES - 1:
        machine.do(make.delete(1, "k"))
    while machine.index < 3 * GROUP_ENTRIES:
        machine.noop()
    assert lists(machine) == [1, 2, 2 * GROUP_ENTRIES]
    assert len(entries.outcomes_at(machine.rows, 2 * GROUP_ENTRIES)) == GROUP_ENTRIES - 1


@pytest.mark.parametrize("lifetime", [5, GROUP_ENTRIES, 50])
def test_across_an_upgrade_every_outcome_is_kept_for_its_lifetime_and_then_deleted(make, monkeypatch, lifetime):
    monkeypatch.setattr(limits, "operation_lifetime_entries", lifetime)
    machine, decided_at = make.Machine().initialised(), {}
    for index in range(2, 5 * GROUP_ENTRIES):
        cancelled, own = b"c" * 8 + keys.number(index), b"o" * 8 + keys.number(index)
        is_upgrade = index == GROUP_ENTRIES + 7
        machine.do(UpdateMember("n1", level=LEVEL) if is_upgrade else CancelOperation(cancelled), operation=own)
        decided_at |= dict.fromkeys((own,) if is_upgrade else (own, cancelled), index)
        for operation, decided in decided_at.items():
            is_kept = machine.rows.get(keys.outcome(operation)) is not None
            assert index < decided + lifetime + 2 * GROUP_ENTRIES if is_kept else index >= decided + lifetime
        assert list(entries.check_outcomes(machine.rows)) == []
    assert machine.rows.get(keys.OPEN_LIST) is not None


def test_a_repeated_proposal_is_not_applied_again_after_its_list_was_closed(machine, make):
    command = make.put(machine.upgraded().bucket(), "k", "one")
    first = machine.do(command, operation=ONE)
    for _ in range(GROUP_ENTRIES):
        machine.noop()
    assert machine.do(command, operation=ONE) == first
    assert invariants.violations(machine.rows) == []


@pytest.mark.parametrize("row", [b"", b"\x02" + bytes(8), b"\x01" + bytes(9)])
def test_a_damaged_open_list_is_reported(machine, row):
    machine.upgraded().rows.commit([(keys.OPEN_LIST, row)])
    assert "does not decode" in " ".join(invariants.violations(machine.rows))


OUTCOMES = [
    Applied(7),
    Applied(7, BucketMade(7)),
    Applied(7, VersionPut(7, 1_700_000_000_000, True)),
    Applied(7, VersionsRemoved((VersionRemoved("k", True), VersionRemoved("l", False)))),
    Applied(7, VersionRemoved("k", True, version=3, was_marker=True)),
    Applied(7, VersionRemoved("k", True, marker=7, is_null=True)),
    Applied(7, VersionRemoved("k", True, reason=Reason.PRECONDITION_FAILED, detail="If-Match")),
    Rejected(Reason.EXPIRED),
    Rejected(Reason.NO_SUCH_BUCKET, "photos"),
]


@pytest.mark.parametrize("outcome", OUTCOMES, ids=repr)
def test_an_outcome_is_read_back(outcome):
    row = codec.encode(OutcomeRow.of(outcome))
    assert codec.decoder(OutcomeRow).decode(row).outcome() == outcome


def test_every_reason_can_be_stored():
    for reason in Reason:
        row = codec.encode(OutcomeRow.of(Rejected(reason)))
        assert codec.decoder(OutcomeRow).decode(row).outcome() == Rejected(reason)


def test_an_outcome_from_before_versioning_is_read():
    row = bytes.fromhex("9401 9207 95a2726d a16b c3c0c0 c0a0".replace(" ", ""))
    assert codec.decoder(OutcomeRow).decode(row).outcome() == Applied(7, VersionRemoved("k", True))
