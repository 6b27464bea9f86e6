"""The cluster; for refusals see transcripts/cluster.txt."""

import msgspec
import pytest

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.members import Addresses, MemberState
from mys3d.model.names import Instant
from mys3d.registry import cluster, keys, queries
from mys3d.registry.commands import BumpGcEpoch, CreateToken, PutCredential, RemoveMember, UpdateMember
from mys3d.registry.levels import LEVEL
from mys3d.registry.memory import MemoryRows
from mys3d.registry.transaction import Overlay


def test_a_new_member_is_a_learner_and_holds_no_partitions(machine):
    machine.join("n2")
    member = queries.member(machine.rows, "n2")
    assert (member.state, member.joined_at, member.zone) == (MemberState.JOINING, machine.index, "z2")
    assert queries.voters(machine.rows) == ("n1",)


def test_an_update_changes_only_the_given_fields(machine):
    before = queries.member(machine.rows, "n1")
    addresses = Addresses("a:1", "a:2", "a:3")
    machine.done(UpdateMember("n1", addresses=addresses, capacity_bytes=5))
    after = queries.member(machine.rows, "n1")
    assert (after.addresses, after.capacity_bytes, after.incarnation) == (addresses, 5, before.incarnation)
    assert (after.name, after.zone, after.state, after.joined_at) == (before.name, before.zone, before.state, 1)


def test_two_nodes_never_have_the_same_name(machine, make):
    machine.done(UpdateMember("n1", level=LEVEL, name="attic"))
    assert queries.member(machine.rows, "n1").name == "attic"
    machine.done(CreateToken(b"t" * 32, 2**62))
    joiner = msgspec.structs.replace(make.join("n2", b"t" * 32), name="attic", level=LEVEL)
    assert machine.do(joiner) == Rejected(Reason.NAME_TAKEN, "attic")
    machine.done(msgspec.structs.replace(joiner, name="cellar"))  # the token is still good
    assert machine.do(UpdateMember("n2", zone="z", name="attic")) == Rejected(Reason.NAME_TAKEN, "attic")
    machine.done(UpdateMember("n2", zone="z", name="cellar"))


def test_names_may_be_duplicate_while_a_member_runs_older_software(machine, make):
    machine.done(CreateToken(b"t" * 32, 2**62))
    machine.done(msgspec.structs.replace(make.join("n2", b"t" * 32), name="n1"))
    assert [member.name for member in queries.members(machine.rows)] == ["n1", "n1"]


def test_rows_of_members_that_older_software_wrote_are_written_again_with_the_last_upgrade(machine):
    machine.join("n2")
    key = keys.member("n1")
    today = machine.rows.get(key)
    machine.rows.commit([(key, msgspec.msgpack.encode(msgspec.msgpack.decode(today)[:-1]))])
    machine.done(UpdateMember("n2", zone="z"))
    assert machine.rows.get(key) != today
    machine.done(UpdateMember("n2", level=LEVEL))
    assert machine.rows.get(key) == today


def test_a_leaving_member_is_removed_once_it_has_no_vote_and_no_partition(machine):
    machine.join("n2")
    assert machine.do(RemoveMember("n3")) == Rejected(Reason.NO_SUCH_MEMBER, "n3")
    assert machine.do(RemoveMember("n2")) == Rejected(Reason.STILL_NEEDED, "n2")
    machine.done(UpdateMember("n2", state=MemberState.LEAVING))
    machine.vote("n2", True, b"k" * 16)
    assert machine.do(RemoveMember("n2")) == Rejected(Reason.STILL_NEEDED, "n2")
    machine.vote("n2", False, b"")
    machine.done(RemoveMember("n2"))
    assert queries.member(machine.rows, "n2") is None
    machine.done(UpdateMember("n1", state=MemberState.LEAVING))
    assert machine.do(RemoveMember("n1")) == Rejected(Reason.STILL_NEEDED, "n1")


@pytest.mark.parametrize(("level", "state"), [(LEVEL, MemberState.LEAVING), (4, MemberState.ACTIVE)])
def test_the_end_of_a_join_does_not_undo_a_removal_once_all_members_know_that_rule(machine, level, state):
    machine.join("n2")
    for node in ("n1", "n2"):
        machine.done(UpdateMember(node, level=level))
    machine.done(UpdateMember("n2", state=MemberState.LEAVING))
    machine.do(UpdateMember("n2", state=MemberState.ACTIVE))
    assert queries.member(machine.rows, "n2").state is state


def test_an_access_key_is_stored_sealed(machine):
    machine.done(PutCredential("AK", b"sealed", "alice", is_root=False, replace=False))
    found = queries.credential(machine.rows, "AK")
    assert (found.sealed_secret, found.user, found.is_root) == (b"sealed", "alice", False)
    machine.done(PutCredential("AK", b"other", "alice", is_root=False, replace=True))
    assert queries.credential(machine.rows, "AK").sealed_secret == b"other"


def test_a_backup_keeps_the_next_gc_epoch_from_starting(machine):
    epoch, now = queries.gc_epoch(machine.rows), queries.now(machine.rows)
    machine.done(BumpGcEpoch(epoch + 1, held_until=now + 60_000))
    machine.done(BumpGcEpoch(epoch + 1, held_until=now + 5_000))
    assert queries.gc_held_until(machine.rows) == now + 60_000
    machine.done(BumpGcEpoch(epoch + 1))
    assert queries.gc_epoch(machine.rows) == epoch
    machine.do(BumpGcEpoch(epoch + 1), time=now + 60_000)
    assert (queries.gc_epoch(machine.rows), queries.gc_held_until(machine.rows)) == (epoch + 1, 0)


def test_a_hold_is_bounded_whatever_the_clock(machine):
    machine.done(BumpGcEpoch(1, held_until=2**60))
    assert queries.gc_held_until(machine.rows) <= queries.now(machine.rows) + limits.gc_hold_ms_max


def test_without_a_row_there_is_no_hold():
    tx = Overlay(MemoryRows())
    assert cluster.held_until(tx) == 0
    cluster.put_hold(tx, Instant(5))
    assert cluster.held_until(tx) == 5
    cluster.drop_hold(tx)
    assert cluster.held_until(tx) == 0
