"""Commands that some member cannot apply are not proposed."""

from typing import NewType, get_args, get_type_hints

import msgspec

from mys3d.config.cluster_settings import DiskTiering
from mys3d.errors import Reason
from mys3d.model.objects import Content
from mys3d.registry import codec, members, queries
from mys3d.registry.commands import (
    ChangeSettings,
    Command,
    CompleteUpload,
    CreateToken,
    DeleteObjects,
    JoinMember,
    Precondition,
    PutPolicy,
    RemoveMember,
    SetRights,
    TagBucket,
    UpdateMember,
    Wanted,
)
from mys3d.registry.levels import FROZEN, LEVEL, behind, fault_of_before, level_of, obstacle
from mys3d.registry.members import lowest_level as lowest


def structs_of(hint):
    """The records that a command can be made of, by name."""
    if isinstance(hint, NewType):
        return structs_of(hint.__supertype__)
    is_record = isinstance(hint, type) and not get_args(hint) and issubclass(hint, msgspec.Struct)
    found = {hint.__name__: hint} if is_record else {}
    for inner in get_type_hints(hint).values() if is_record else get_args(hint):
        found |= structs_of(inner)
    return found


def test_no_record_lost_a_field_and_every_new_one_has_a_default():
    now = structs_of(Command)
    for known in FROZEN:
        for name, count in known.items():
            assert 0 <= len(now[name].__struct_fields__) - count <= len(now[name].__struct_defaults__), name


def test_commands_of_the_first_level_need_no_higher_one(make):
    for command in (
        make.initialise("n1"),
        make.put(2, "k", "one"),
        make.delete_many(2, ["k"]),
        make.stage(None, 0, "x"),
    ):
        assert level_of(command) == 0
    assert level_of(UpdateMember("n1", level=LEVEL)) == 0


def test_new_commands_and_fields_need_the_level_that_introduced_them(make):
    put = make.put(2, "k", "one")
    assert level_of(TagBucket(2, ())) == 1
    assert level_of(msgspec.structs.replace(put, content=Content("text/plain", tags=(("a", "b"),)))) == 1
    assert level_of(msgspec.structs.replace(put, content=Content("text/plain"))) == 0


def test_commands_of_the_second_level_need_no_higher_one_and_newer_ones_do():
    class Newer(msgspec.Struct, frozen=True, array_like=True):
        """A command that only the current level knows."""

    assert level_of(CompleteUpload(2, "k", 9, 1, (), 0, "e", ())) == 1
    assert level_of(Newer()) == LEVEL == 5


def test_the_window_and_disk_tiering_need_the_fourth_level():
    assert level_of(ChangeSettings(maintenance_window="02:00-06:00 UTC")) == 4
    assert level_of(ChangeSettings(disk_tiering=DiskTiering.ON)) == 4


def test_a_delete_that_needs_its_object_to_exist_needs_the_fifth_level():
    assert level_of(DeleteObjects(2, ("k",), (Wanted(None, Precondition("*", if_exists=True)),))) == 5


def test_a_new_field_counts_at_the_end_of_a_long_list():
    plain = (Wanted(None, Precondition()),) * 99
    assert level_of(DeleteObjects(2, ("k",) * 99, plain)) == 1
    assert level_of(DeleteObjects(2, ("k",) * 100, (*plain, Wanted(None, Precondition(), True)))) == 2


def with_levels(machine, **given):
    for node, level in given.items():
        if members.member(machine.rows, node) is None:
            machine.join(node)
        machine.done(UpdateMember(node, level=level))
    return machine


def test_the_obstacle_names_the_members_to_upgrade(machine, make):
    with_levels(machine, n2=0, n3=1)
    tag = TagBucket(2, ())
    assert obstacle(machine.rows, tag) == "upgrade n1, n2 first: the software there does not know this yet (TagBucket)"
    assert obstacle(machine.rows, make.put(2, "k", "one")) == ""
    with_levels(machine, n1=1, n2=1)
    assert obstacle(machine.rows, tag) == ""


def test_members_with_older_software_are_listed(machine):
    with_levels(machine, n2=LEVEL - 1, n3=LEVEL, n1=LEVEL)
    assert behind(machine.rows) == ("n2",)
    with_levels(machine, n2=LEVEL)
    assert behind(machine.rows) == ()
    with_levels(machine, n3=LEVEL + 1)
    assert behind(machine.rows) == ("n1", "n2")


def test_the_level_of_a_member_never_falls(machine):
    with_levels(machine, n1=1)
    machine.done(UpdateMember("n1", level=0))
    machine.done(UpdateMember("n1", zone="z9"))
    assert (queries.member(machine.rows, "n1").level, queries.member(machine.rows, "n1").zone) == (1, "z9")


def test_a_node_with_older_software_than_all_members_does_not_join(machine, make):
    with_levels(machine, n1=1)
    assert lowest(machine.rows) == 1
    machine.done(CreateToken(b"t" * 32, 2**62))
    join = JoinMember(b"t" * 32, "n2", "n2", b"i" * 16, queries.member(machine.rows, "n1").addresses, "z", 1)
    assert machine.do(join).reason == Reason.SOFTWARE_TOO_OLD
    machine.done(msgspec.structs.replace(join, level=1))
    assert queries.member(machine.rows, "n2").level == 1
    assert machine.do(RemoveMember("n2")).reason == Reason.STILL_NEEDED


def test_rows_and_commands_from_before_levels_are_read(machine):
    row = msgspec.msgpack.decode(codec.encode(queries.member(machine.rows, "n1")))
    assert members.decode_member(msgspec.msgpack.encode(row[:-1])).level == 0
    sent = msgspec.msgpack.decode(codec.encode(UpdateMember("n1", zone="z")))
    assert msgspec.msgpack.decode(msgspec.msgpack.encode(sent[:-1]), type=UpdateMember) == UpdateMember("n1", zone="z")


def test_an_empty_registry_has_no_outdated_members(make):
    rows = make.Machine().rows
    assert lowest(rows) == 0
    assert obstacle(rows, TagBucket(2, ())) == ""


def test_names_with_spaces_wait_until_all_members_know_them(machine):
    commands = (PutPolicy("read all", "{}"), SetRights("gon call", 0, name="On Call"))
    with_levels(machine, n1=2)
    assert obstacle(machine.rows, PutPolicy("read-all", "{}")) == ""
    for command in commands:
        assert obstacle(machine.rows, command).startswith("upgrade n1 first")
        assert "a name of" in fault_of_before(machine.rows, command)
    with_levels(machine, n1=3)
    for command in commands:
        machine.done(command)
