"""What `mys3d reclaim` prints."""

from mys3d.cli.cluster.reclaim import progress_line, result_lines
from mys3d.messages import verbatim
from mys3d.model.reclaim import NOTHING, NodeReclaim, ReclaimPhase, ReclaimProgress

A, B = NodeReclaim("a", 2_000_000, 500_000, ()), NodeReclaim("b", 0, 0, (verbatim("it does not answer"),))


def test_progress_adds_up_the_nodes_and_says_what_is_awaited() -> None:
    progress = ReclaimProgress(ReclaimPhase.COMPACTING, False, verbatim("the compaction on a"), (A, A))
    assert progress_line(progress) == ("4.0 MB freed, 1.0 MB reclaimable; waiting for the compaction on a")


def test_only_a_complete_purge_promises_that_nothing_is_left() -> None:
    complete = ReclaimProgress(ReclaimPhase.DONE, True, NOTHING, (A,), (), True)
    assert list(result_lines(complete))[-1].startswith("No volume, journal or registry holds")
    incomplete = ReclaimProgress(ReclaimPhase.DONE, True, NOTHING, (A, B), (verbatim("a backup is running"),), False)
    assert list(result_lines(incomplete)) == [
        "a  2.0 MB freed",
        "b  0 B freed",
        "  not finished: it does not answer",
        "not finished: a backup is running",
    ]


def test_a_purge_says_what_snapshots_keep() -> None:
    progress = ReclaimProgress(ReclaimPhase.DONE, True, NOTHING, (), (), True, 2, 3_000_000)
    kept, promise = result_lines(progress)
    assert kept.startswith("Snapshots keep 2 deleted or overwritten objects (3.0 MB). They are released when")
    assert "content of other objects" in promise
