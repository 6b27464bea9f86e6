"""Which pod is replaced, and how many are needed."""

from dataclasses import replace

import pytest

from mys3d.cli.kubernetes.rollout import NO_TOKEN_EXIT_CODE, Pod, StatefulSet, needed_count, next_step
from mys3d.health.troubles import Trouble

STATES = {
    "o": Pod("", "old", ready_seconds=60, is_running=True),
    "n": Pod("", "new", ready_seconds=60, is_running=True),
    "f": Pod("", "new", ready_seconds=1, is_running=True),  # fresh
    "s": Pod("", "old", is_running=True),  # starting
    "d": Pod("", "old"),  # down
    "b": Pod("", "new"),  # broken
    "t": Pod("", "old", ready_seconds=60, is_running=True, is_terminating=True),
    "r": Pod("", "new", exit_code=NO_TOKEN_EXIT_CODE),
    "w": Pod("", "new", is_waiting=True),
}


def nodes(states, replicas=None):
    """A letter of STATES for each pod; a dash: it is missing."""
    pods = {n: replace(STATES[state], name=f"store-{n}") for n, state in enumerate(states) if state != "-"}
    return StatefulSet("store", len(states) if replicas is None else replicas, "new", 30, pods)


def answers(stop=(), cluster=(), drained=()):
    """`drained`: the ordinals that say yes."""

    def check(pod, name):
        is_drained = int(pod.name[-1]) in drained
        by_name = {"stop": stop, "cluster": cluster, "drained": () if is_drained else (Trouble.NOT_DRAINED,)}
        return by_name[name] if pod.is_running else None

    return check


def deleted(stateful_set, check):
    step = next_step(stateful_set, check)
    assert not step.allows_eviction
    return step.delete and int(step.delete.name[-1])


@pytest.mark.parametrize(
    ("states", "number"),
    [
        ("ooo", 2), ("oon", 1), ("onn", 0), ("oof", None), ("oob", None), ("boo", None), ("oo-", None), ("oot", None),
        ("boooo", None), ("doo", 0), ("soo", 0), ("sso", None), ("dob", None), ("bnd", 2), ("nnr", 2), ("ddw", 1),
    ],
)  # fmt: skip
def test_a_serving_pod_is_replaced_only_while_all_others_serve(states, number):
    assert deleted(nodes(states), answers()) == number


@pytest.mark.parametrize("states", ["ooooo", "nnnnn"])
@pytest.mark.parametrize(
    "check",
    [
        answers(cluster=(Trouble.AWAY,)),
        answers(cluster=(Trouble.CHECKING,)),
        answers(cluster=("a reason of a later release",)),
        answers(cluster=None),
        answers(stop=(Trouble.OTHERS_LACK,)),
        answers(stop=(Trouble.VOTE_NEEDED,)),
        answers(stop=(Trouble.SPACE_NEEDED,), cluster=(Trouble.FULL,)),
        answers(stop=None),
    ],
)
def test_nothing_is_stopped_or_evicted_while_the_cluster_objects(states, check):
    assert deleted(nodes(states), check) is None


def test_an_interruption_that_no_wait_avoids_is_accepted():
    assert deleted(nodes("oo"), answers(stop=(Trouble.VOTE_NEEDED, Trouble.SPACE_NEEDED))) == 1
    assert deleted(nodes("oo"), answers(stop=(Trouble.VOTE_NEEDED,), cluster=(Trouble.MISSING,))) is None
    assert deleted(nodes("ooo"), answers(stop=(Trouble.SPACE_NEEDED,))) == 2
    assert deleted(nodes("oooo"), answers(cluster=(Trouble.FULL,))) == 3


def test_evictions_are_allowed_when_nothing_is_left_to_do():
    assert next_step(nodes("nnn"), answers()).allows_eviction
    assert deleted(nodes("nnnn", replicas=3), answers()) is None
    assert deleted(replace(nodes("ooo"), revision=""), answers()) is None


@pytest.mark.parametrize(
    ("states", "check", "before", "count"),
    [
        ("nnnnn", answers(), None, 5),
        ("nnnnn", answers(drained=(3, 4)), 5, 3),
        ("nnnnn", answers(drained=(3,)), 5, 5),
        ("nnnbb", answers(), 5, 3),
        ("nnnn-", answers(cluster=(Trouble.AWAY,)), 5, 5),
        ("nnnbb", answers(cluster=(Trouble.AWAY,)), None, 5),
        ("nnnbb", answers(cluster=(Trouble.AWAY,)), 3, 3),
        ("bbbbb", answers(), 5, 5),
        ("", answers(), 5, 5),
    ],
)
def test_a_pod_is_needed_unless_it_is_drained_or_known_not_to_be_a_member(states, check, before, count):
    assert needed_count(nodes(states), check, before) == count


def test_one_healthy_node_does_not_prove_that_a_stopped_pod_is_no_member():
    """It may be a cluster of its own, on a volume from before the others joined."""

    def check(pod, name):
        return answers(cluster=() if pod.name == "store-0" else (Trouble.NO_MAJORITY,))(pod, name)

    assert needed_count(nodes("nsw"), check, 3) == 3


def test_shards_hold_a_rollout_back_while_they_are_repaired_or_needed():
    assert deleted(nodes("ooo"), answers(cluster=(Trouble.SHARDS_CHECKING,))) is None
    assert deleted(nodes("ooo"), answers(stop=(Trouble.SHARDS_NEEDED,))) is None
    assert deleted(nodes("ooo"), answers(cluster=(Trouble.DISK_OUT, Trouble.SHARDS_AWAY))) == 2
    assert deleted(nodes("ooo"), answers(cluster=(Trouble.SHARDS_WRONG,))) == 2, "the upgrade may be the remedy"
    assert deleted(nodes("oo"), answers(stop=(Trouble.VOTE_NEEDED, Trouble.SHARDS_NEEDED))) == 1
