"""What `mys3d reclaim` prints."""

import msgspec

from mys3d.cli.reclaim import progress_line, result_lines
from mys3d.duties.reclaim import NodeProgress, Phase, Progress

A, B = NodeProgress("a", 2_000_000, 500_000, ()), NodeProgress("b", 0, 0, ("it does not answer",))


def test_progress_adds_up_the_nodes_and_says_what_is_awaited() -> None:
    progress = Progress(Phase.COMPACTING, False, "the compaction on a", (A, A))
    assert progress_line(msgspec.to_builtins(progress)) == (
        "4.0 MB freed, 1.0 MB reclaimable; waiting for the compaction on a"
    )


def test_only_a_complete_purge_promises_that_nothing_is_left() -> None:
    complete = Progress(Phase.DONE, True, "", (A,), (), True)
    assert list(result_lines(msgspec.to_builtins(complete)))[-1].startswith("No volume, journal or registry holds")
    incomplete = Progress(Phase.DONE, True, "", (A, B), ("a backup is running",), False)
    assert list(result_lines(msgspec.to_builtins(incomplete))) == [
        "a  2.0 MB freed",
        "b  0 B freed",
        "  not finished: it does not answer",
        "not finished: a backup is running",
    ]


def test_a_purge_says_what_snapshots_keep() -> None:
    progress = Progress(Phase.DONE, True, "", (), (), True, 2, 3_000_000)
    kept, promise = result_lines(msgspec.to_builtins(progress))
    assert kept.startswith("Snapshots keep 2 deleted or overwritten objects (3.0 MB). They are released when")
    assert "content of other objects" in promise
