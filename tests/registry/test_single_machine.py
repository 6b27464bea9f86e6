"""What one of two machines acknowledges alone is counted, in the entry that names it."""

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.config.cluster_settings import SingleMachineWrites, WriteQuorum
from mys3d.errors import Reason, Rejected
from mys3d.model.body import BlobRef, InlineBlobs
from mys3d.model.digest import digest_of
from mys3d.model.members import Intent, SingleCopies
from mys3d.model.objects import Content
from mys3d.registry import invariants, keys, queries, single_machine
from mys3d.registry.commands import (
    BeginLayout,
    ChangeSettings,
    DeleteObject,
    PutObject,
    ReportCopied,
    SealLayout,
    SetSingleWriter,
    UpdateMember,
)
from mys3d.registry.transaction import Overlay
from tests.grid import add_node, join, make_grid, node_id  # noqa: F401 # a fixture

A, B, W = map(node_id, range(3))


@pytest.fixture
async def grid(make_grid):  # noqa: F811 # the fixture
    made = await make_grid(2)
    add_node(made, 2)
    await join(made, 2, is_witness=True)
    await done(made, ChangeSettings(single_machine_writes=SingleMachineWrites.ON))
    return made


def view(grid):
    return grid[0].ports.registry.view()


async def done(grid, command):
    applied = await grid[0].ports.registry.propose(command)
    assert invariants.violations(view(grid)) == []
    return applied.index


async def refusal(grid, command):
    with pytest.raises(Rejected) as refused:
        await done(grid, command)
    return refused.value.reason


def put(grid, key, content):
    body = InlineBlobs((BlobRef(digest_of(content), len(content)),))
    epochs = queries.layout(view(grid)).epoch, queries.gc_epoch(view(grid))
    return PutObject(grid.bucket, key, len(content), "e", body, Content("a/b"), (), *epochs)


async def test_new_blobs_are_counted_until_they_are_copied_or_deleted(grid):
    await done(grid, put(grid, "before", b"old"))
    await done(grid, SetSingleWriter(A))
    for key, content in (("a", b"12345"), ("same", b"12345"), ("b", b"12"), ("c", b"1"), ("again", b"old")):
        index = await done(grid, put(grid, key, content))
    assert queries.single_copies(view(grid)) == (SingleCopies(A, 3, 8),)
    await done(grid, SetSingleWriter(None))
    await done(grid, put(grid, "later", b"on both"))
    await done(grid, DeleteObject(grid.bucket, "a"))
    await done(grid, DeleteObject(grid.bucket, "b"))
    await done(grid, ReportCopied(A, (digest_of(b"1"), digest_of(b"never")), index))
    assert single_machine.blobs_of(view(grid), A, None, 9) == [BlobRef(digest_of(b"12345"), 5)]
    await done(grid, ReportCopied(A, (digest_of(b"12345"),), index))
    assert view(grid).get(keys.SINGLE_MACHINE) is None


async def test_a_report_does_not_count_for_a_blob_that_was_named_later(grid):
    index = await done(grid, SetSingleWriter(A))
    await done(grid, put(grid, "a", b"1"))
    await done(grid, ReportCopied(A, (digest_of(b"1"),), index))
    assert queries.single_copies(view(grid)) == (SingleCopies(A, 1, 1),)


@pytest.mark.parametrize("successor", [None, B])
async def test_what_was_stored_alone_is_not_committed_after_its_writer_has_ended(grid, successor):
    await done(grid, SetSingleWriter(A))
    late = put(grid, "late", b"1")
    await done(grid, SetSingleWriter(A))
    await done(grid, put(grid, "a", b"22"))
    await done(grid, SetSingleWriter(successor))
    assert await refusal(grid, late) is Reason.LAYOUT_EPOCH_OLD
    await done(grid, put(grid, "b", b"333"))
    assert queries.single_copies(view(grid)) == (SingleCopies(A, 1, 2), *[SingleCopies(B, 1, 3)] * bool(successor))


async def test_that_holds_for_both_epochs_of_a_running_change_which_then_continues(grid):
    await done(grid, SetSingleWriter(A))
    first = put(grid, "a", b"1")
    await done(grid, BeginLayout(first.layout_epoch + 1, (B, A), ((0, 1),) * limits.partitions_count))
    second = put(grid, "a", b"1")
    await done(grid, SetSingleWriter(None))
    assert {await refusal(grid, first), await refusal(grid, second)} == {Reason.LAYOUT_EPOCH_OLD}
    await done(grid, SealLayout(queries.layout(view(grid)).epoch))
    await done(grid, put(grid, "a", b"1"))


@pytest.mark.parametrize(
    ("change", "why"),
    [
        (ChangeSettings(single_machine_writes=SingleMachineWrites.OFF), "single_machine_writes is off"),
        (ChangeSettings(write_quorum=WriteQuorum.ALL), "write_quorum is all"),
        (UpdateMember(W, intent=Intent.LEAVE), "no witness"),
        (None, "two storage machines"),
    ],
)
async def test_writing_alone_needs_the_setting_two_machines_and_a_witness(grid, change, why):
    assert set(single_machine.pair(view(grid))) == {A, B}
    await (join(grid, 3) if change is None else done(grid, change))
    assert why in single_machine.obstacle(queries.members(view(grid)), (A, B), queries.settings(view(grid)))
    assert await refusal(grid, SetSingleWriter(A)) is Reason.STILL_NEEDED


async def test_a_witness_is_neither_a_writer_nor_a_home(grid):
    assert await refusal(grid, SetSingleWriter(W)) is Reason.STILL_NEEDED
    change = BeginLayout(queries.layout(view(grid)).epoch + 1, (A, W), ((0, 1),) * limits.partitions_count)
    assert await refusal(grid, change) is Reason.NO_SUCH_MEMBER


async def test_no_body_is_committed_through_the_log_while_a_majority_may_be_one_machine(grid):
    registry, carrying = grid[0].ports.registry, replace(put(grid, "a", b"1"), data=b"1")
    assert await refusal(grid, carrying) is Reason.LAYOUT_EPOCH_OLD  # one of two machines votes
    await registry.set_voter(B, True)
    await done(grid, carrying)
    await registry.set_voter(W, True)
    assert await refusal(grid, carrying) is Reason.LAYOUT_EPOCH_OLD


@pytest.mark.parametrize("digests", [(b"short",), (bytes(32),) * (limits.single_copies_reported_max + 1)])
def test_a_malformed_report_is_refused(digests):
    assert ReportCopied(A, digests, 1).fault()


async def test_a_wrong_count_is_a_violation(grid):
    await done(grid, SetSingleWriter(A))
    await done(grid, put(grid, "a", b"1"))
    rows = Overlay(view(grid))
    rows.delete(keys.SINGLE_MACHINE)
    rows.delete(keys.reference(digest_of(b"1")))
    assert len(list(single_machine.check_single_copies(rows))) == 2
