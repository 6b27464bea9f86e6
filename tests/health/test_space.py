"""How much more fits into a cluster."""

from dataclasses import replace

import msgspec

from mys3d.health.space import space_of, usable_bytes
from mys3d.registry.usage import Census, Held
from mys3d.runtime.meters import Garbage
from tests.reports import FULL, directory, disk, machine, reports, survive

ROOM = directory().room_bytes


def test_three_copies_take_three_times_the_room():
    assert [usable_bytes(reports(count)) for count in (1, 2, 3, 4, 6)] == [ROOM, ROOM, ROOM, ROOM * 4 // 3, ROOM * 2]


def test_the_node_that_is_full_first_decides():
    assert usable_bytes(reports(3, n2={"disk": disk(directory(room_bytes=1000))})) == 1000
    assert usable_bytes(reports(4, n2=FULL)) == 0


def test_a_zone_of_one_node_holds_a_copy_of_everything():
    assert usable_bytes(reports("AAABBBC")) == ROOM


def on_one_machine(state):
    place = msgspec.structs.replace(state.members[0].addresses, peers="127.0.0.1:9002")
    return replace(state, members=tuple(msgspec.structs.replace(each, addresses=place) for each in state.members))


def test_nodes_on_one_file_system_share_it():
    assert usable_bytes(on_one_machine(reports(3))) == ROOM // 3
    assert usable_bytes(on_one_machine(reports(3, down=[3]))) == ROOM // 3
    apart = {f"n{number}": {"disk": disk(directory(device=number))} for number in (1, 2, 3)}
    assert usable_bytes(on_one_machine(reports(3, **apart))) == ROOM
    assert usable_bytes(on_one_machine(reports(3, down=[3], **apart))) == ROOM
    capped = {f"n{number}": {"disk": disk(directory(spare_bytes=500, room_bytes=500))} for number in (1, 2, 3)}
    assert usable_bytes(on_one_machine(reports(3, **capped))) == 500


def test_older_software_counts_with_its_free_bytes():
    assert usable_bytes(reports(3, n2={"disk": disk(directory(room_bytes=0, free_bytes=77))})) == 77


def test_garbage_and_dead_bytes_in_volumes_are_reclaimable():
    state = reports(3, n1={"garbage": Garbage(1, 30)}, n2={"disk": disk(directory(reclaimable_bytes=12))})
    assert space_of(state, Census({}, {}, Held(), is_whole=True)).reclaimable_bytes == 42


def rooms(*sizes):
    return {"disk": disk(*(directory(device=n, disk=f"d{n}", room_bytes=room) for n, room in enumerate(sizes)))}


def test_copies_on_disks_take_room_on_one_and_two_machines():
    assert [usable_bytes(reports(1, settings=survive(n), n1=machine(6))) for n in range(3)] == [
        6 * ROOM,
        3 * ROOM,
        2 * ROOM,
    ]
    assert usable_bytes(reports(2, settings=survive(2), n1=machine(6), n2=machine(4))) == 2 * ROOM
    assert usable_bytes(reports(3, settings=survive(2), n1=machine(2), n2=machine(2), n3=machine(2))) == 2 * ROOM


def test_a_disk_holds_at_most_one_copy_however_large_it_is():
    assert usable_bytes(reports(1, settings=survive(1), n1=rooms(100, 10, 20))) == 30
    assert usable_bytes(reports(1, settings=survive(1), n1=rooms(100, 0))) == 0


def test_copies_that_are_still_to_be_made_take_their_room_first():
    assert usable_bytes(reports(1, settings=survive(1), n1=machine(2, 2, bytes_lacking=ROOM))) == ROOM // 2


def test_a_disk_that_is_out_of_service_gives_no_room():
    assert usable_bytes(reports(1, settings=survive(1), n1=machine(3, 2, out=[3]))) == ROOM
    assert usable_bytes(reports(1, settings=survive(1), n1=machine(2, 2, out=[2]))) == ROOM


def test_a_configured_capacity_limits_all_disks_together():
    capped = disk(*(directory(device=n, disk=f"d{n}", spare_bytes=600, room_bytes=600) for n in range(3)))
    assert usable_bytes(reports(1, settings=survive(1), n1={"disk": capped})) == 300
