"""Whole clusters in virtual time: what was acknowledged stays, whatever breaks."""

import os
import subprocess
import sys

import pytest

from tests.simulation.campaign import commit_seeds, verdicts
from tests.simulation.hunt import hunts
from tests.simulation.run import Verdict, simulate

SEEDS_COUNT = 2  # of each commit; `make simulate` runs as many as one likes
SECONDS = 12.0
REPEAT = "from tests.simulation.run import simulate; v = simulate(11, 3.0, profile={profile!r}); print(v, v.problems)"


@pytest.mark.parametrize("number", [0, *(pytest.param(each, marks=pytest.mark.slow) for each in range(1, SEEDS_COUNT))])
def test_clusters_keep_their_promises_through_every_kind_of_fault(number: int) -> None:
    """The seeds follow from the commit: the same commit is judged by the same runs."""
    bad = [verdict for verdict in verdicts([commit_seeds(SEEDS_COUNT)[number]], SECONDS) if not verdict.is_good]
    told = [f"{verdict}\n  {verdict.problems[:5]}\n  again: make simulate SEED={verdict.seed}" for verdict in bad]
    assert not bad, "\n".join(told)


@pytest.mark.slow
def test_a_log_that_is_cut_short_makes_nodes_that_were_away_install_snapshots() -> None:
    for seed in (7, 8, 9):
        verdict = simulate(seed, 10.0, profile="short-log")
        assert verdict.is_good, str(verdict)
        if verdict.counts["installs"]:
            return
    pytest.fail("no snapshot was installed in three runs")


@pytest.mark.slow
def test_racing_appends_are_linearizable() -> None:
    verdict = simulate(1, 4.0, profile="appends")
    assert verdict.is_good, f"{verdict}\n  {verdict.problems[:5]}"
    assert verdict.claims["appends"]


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, 2])
def test_boots_with_wrong_clocks_end_no_lock_early(seed: int) -> None:
    verdict = simulate(seed, 20.0, profile="wrong-clocks")
    assert verdict.is_good, f"{verdict}\n  {verdict.problems[:5]}"


def test_a_machine_keeps_its_promises_while_its_disks_fail() -> None:
    verdict = simulate(1, 4.0, profile="two-disks")
    assert verdict.is_good, f"{verdict}\n  {verdict.problems[:5]}"
    assert any(kind.startswith("a disk ") for kind in verdict.claims)


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["changing-disks", "single-machine-writes", "tiered-disks"])
def test_disks_change_and_machines_write_alone(profile: str) -> None:
    verdict = simulate(1, SECONDS, profile=profile)
    assert verdict.is_good, f"{verdict}\n  {verdict.problems[:5]}"


@pytest.mark.slow
@pytest.mark.parametrize("profile", ["coded-machine", "coded-lag"])
def test_coded_blobs_outlast_what_status_claims_to_survive(profile: str) -> None:
    for seed in (4, 5, 6):  # which seed leaves garbage changes with every change of timing
        verdict = simulate(seed, 8.0, profile=profile)
        assert verdict.is_good, f"{verdict}\n  {verdict.problems[:5]}"
        if verdict.claims["garbage shards dropped"]:
            return
    pytest.fail("no shard was collected in three runs")


@pytest.mark.slow
def test_features_that_meet_on_the_same_objects_keep_their_promises() -> None:
    profile = "combined:snapshots,trash,compression,encryption,append,lifecycle,workers,upgrade"
    verdict = simulate(1, 4.0, profile=profile)
    assert verdict.is_good, f"{verdict}\n  {verdict.problems[:5]}"
    assert len(verdict.exercised) >= 4, str(verdict)  # which ones changes with every change of timing


def test_a_run_says_what_it_has_not_exercised() -> None:
    verdict = Verdict(1, "coded-machine", claims={"coded blobs moved": 0, "decoded from parity": 3})
    assert "all promises kept; NONE coded blobs moved (" in str(verdict)


@pytest.mark.slow
@pytest.mark.parametrize("profile", [None, "four-disks", "coded-machine", "sleeping-machine"])
def test_the_same_seed_gives_the_same_run_byte_for_byte_whatever_the_order_of_sets(profile: str | None) -> None:
    told = set()
    for hash_seed in ("0", "1"):
        environment = {**os.environ, "PYTHONHASHSEED": hash_seed}
        command = [sys.executable, "-c", REPEAT.format(profile=profile)]
        done = subprocess.run(command, env=environment, capture_output=True, text=True, check=True, timeout=600)
        told.add(done.stdout)
    assert len(told) == 1, told
    assert simulate(12, 3.0, profile=profile).trace not in next(iter(told))


@pytest.mark.parametrize(
    "name", ["ack-at-one-copy", "no-read-barrier", "dedup-with-too-few-copies"]
)  # the others: make mutants
@pytest.mark.slow
def test_a_planted_bug_is_found(name: str) -> None:
    (hunt,) = hunts([name], first_seed=7)
    assert hunt.seed is not None, str(hunt)


@pytest.mark.slow
def test_a_run_with_too_little_progress_proves_nothing() -> None:
    verdict = simulate(7, 3.0)
    assert verdict.is_good, str(verdict)
    verdict.counts["writes"] = 0
    assert not verdict.is_good
    assert "INVALID" in str(verdict)
