"""Which state of a node continues which."""

from msgspec.structs import replace

from mys3d import limits
from mys3d.model.lineage import Lineage

FIRST = Lineage().with_run("a")


def test_a_later_run_or_step_continues_an_earlier_one() -> None:
    for later in (FIRST.with_step(), FIRST.with_run("b")):
        assert (later.is_newer_than(FIRST), later.is_newer_than(Lineage()), FIRST.continues(later)) == (
            True,
            True,
            False,
        )


def test_copies_diverge_however_often_one_of_them_is_started() -> None:
    copy = FIRST.with_run("b").with_run("c")
    assert copy.has_diverged_from(FIRST.with_run("d"))
    assert copy.has_diverged_from(FIRST.with_step())
    assert FIRST.forked().with_run("b").has_diverged_from(FIRST)


def test_restarting_a_refused_copy_never_gets_it_past_a_peer() -> None:
    seen, copy = FIRST.with_run("original").mark, replace(FIRST, confirmed=1)
    for number in range(2 * limits.lineage_runs_max):
        copy = copy.with_run(str(number))
        assert copy.is_refuted_by(seen)
    assert len(copy.runs) == limits.lineage_runs_max
    assert not replace(copy, confirmed=copy.runs_count).is_refuted_by(FIRST.mark), "a peer that was away for long"


def test_a_copy_whose_loss_was_accepted_replaces_its_original() -> None:
    original, copy = FIRST.with_run("b"), FIRST.with_run("c", loss_accepted_at=5)
    assert (copy.is_refuted_by(original.mark), original.is_refuted_by(copy.mark)) == (False, True)


def test_starts_that_fail_in_a_loop_do_not_push_out_the_runs_that_served() -> None:
    lineage = served = replace(FIRST.with_step().with_run("b").with_step(), confirmed=2)
    for number in range(2 * limits.lineage_runs_max):
        lineage = lineage.with_run(str(number))
    assert lineage.continues(FIRST) and not lineage.abridged().is_refuted_by(served.mark)
