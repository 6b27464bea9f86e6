"""Random histories of an operator on real processes: `make operator-model`, and a few seeds for CI."""

import os
import tempfile
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.clients.cache import NotInstallable, conda
from tests.harness.disks import NotHere
from tests.harness.software import RELEASES, Missing, Release
from tests.operator.history import plan_of
from tests.operator.running import prepare, run_history
from tests.outside.stores import PACKAGES

HISTORIES_COUNT = 200
CI_SEEDS = (1, 8, 16, 32)  # each finds another loss of release 0.13


@contextmanager
def _programs(seeds: Sequence[int], judged: Release | None) -> Iterator[tuple[Path, Path | None]]:
    """The releases and MinIO. The former must not lie in /dev/shm, over which a history mounts its own."""
    with tempfile.TemporaryDirectory(prefix="releases-") as folder:
        try:
            prepare(Path(folder), judged)
            minio = conda(PACKAGES["minio"]) / "minio" if any(plan_of(seed).needs_minio for seed in seeds) else None
        except (NotHere, Missing, NotInstallable) as reason:
            pytest.skip(str(reason))
        yield Path(folder), minio


def play(seeds: Sequence[int], judged: Release | None, jobs_count: int) -> None:
    """Print each history that fails, and a line for each that passes."""
    failed = []
    with _programs(seeds, judged) as (releases, minio), ThreadPoolExecutor(jobs_count) as pool:
        for outcome in pool.map(lambda seed: run_history(seed, releases, judged, minio), seeds):
            print(f"{plan_of(outcome.seed)}: {'passed' if outcome.is_passed else 'FAILED'}", flush=True)
            if not outcome.is_passed:
                failed.append(outcome.seed)
                release = f" RELEASE={judged}" if judged else ""
                print(f"{outcome.transcript}To repeat it: make operator-model SEED={outcome.seed} HISTORIES=1{release}")
    assert not failed, f"{len(failed)} of {len(seeds)} histories failed, those of the seeds {failed}"


@pytest.mark.slow
def test_a_few_histories_break_no_promise() -> None:
    """Side by side, because they mostly wait."""
    play(CI_SEEDS, None, len(CI_SEEDS))


@pytest.mark.campaign
def test_no_history_breaks_a_promise(scale: float) -> None:
    first = int(os.environ.get("MYS3D_CAMPAIGN_SEED") or int.from_bytes(os.urandom(3)))
    count = int(os.environ.get("MYS3D_CAMPAIGN_HISTORIES") or max(1, round(HISTORIES_COUNT * scale)))
    jobs_count = int(os.environ.get("MYS3D_CAMPAIGN_JOBS") or 2 * len(os.sched_getaffinity(0)))
    releases = {"": None} | {release.name: release for release in RELEASES}
    name = os.environ.get("MYS3D_CAMPAIGN_RELEASE", "")
    assert name in releases, f"RELEASE is {name}, expected one of {', '.join(map(str, RELEASES))}"
    print(f"\n{count} histories from seed {first}", flush=True)
    play(range(first, first + count), releases[name], jobs_count)
