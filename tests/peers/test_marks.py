"""The marks in the greetings of members."""

import pytest

from mys3d import limits
from mys3d.model.lineage import Lineage
from mys3d.peers.handshake import GREETING_BYTES_MAX
from mys3d.peers.marks import Marks, Refutation
from mys3d.peers.messages import Provenance, encode

OWN, THEIRS = (Lineage().with_run(run).with_step() for run in "ab")


async def test_a_refuted_node_greets_no_one_any_more() -> None:
    marks = Marks(OWN, {})
    marks.check("n2", Provenance(b"", THEIRS, OWN.mark))
    for peer, seen in (("n2", OWN.with_step().mark), ("n3", OWN.mark)):
        with pytest.raises(ValueError, match="a copy of a member"):
            marks.check(peer, Provenance(b"", THEIRS, seen))
    assert await marks.refuted() == Refutation("n2")


def test_a_member_without_marks_is_accepted_until_it_has_announced_one() -> None:
    marks = Marks(OWN, {})
    marks.check("n2", None)
    marks.remember("n2", THEIRS.mark)
    with pytest.raises(ValueError, match="ran a newer release before"):
        marks.check("n2", None)


def test_a_late_announcement_takes_no_step_back() -> None:
    marks = Marks(OWN, {"n2": THEIRS.with_step().mark})
    marks.remember("n2", THEIRS.mark)
    assert marks.seen["n2"].step == 2


def test_a_member_of_a_cloned_cluster_is_refused_and_stops_no_one() -> None:
    marks = Marks(OWN, {"n2": THEIRS.with_step().mark})
    with pytest.raises(ValueError, match="diverged copies of this cluster"):
        marks.check("n2", Provenance(b"", THEIRS.with_run("clone"), OWN.with_run("clone").mark))
    marks.check("n2", Provenance(b"", THEIRS.with_step(), OWN.mark))


def test_the_longest_lineage_leaves_room_in_a_greeting() -> None:
    lineage = Lineage(runs=(("f" * 16, 2**31),) * limits.lineage_runs_max)
    assert len(encode(Marks(lineage, {"n2": lineage.mark}).provenance_for("n2"))) < GREETING_BYTES_MAX // 2
