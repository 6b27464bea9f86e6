"""Which share of a repository `restic forget --prune` removes, for the threshold of the alarm for mass changes.

    python -m bench.restic_prune

The repository is a directory, whose files are the objects that a bucket would have. Each day changes some files that
are chosen at random, which is the worst case for repacking, and backs up. Each prune keeps seven backups.
"""

import os
import subprocess
import tempfile
from itertools import product
from pathlib import Path
from random import Random

FILES_COUNT = 600
FILE_BYTES = 200_000
DAYS = 22
KEPT = 7
CHURNS_PERCENT = (1, 5, 15)
PAUSES_DAYS = (1, 7)

State = dict[Path, int]  # the size of each object


def main() -> None:
    print("days between prunes | changed a day | removed in a day, at most | in a week")
    for pause, churn in product(PAUSES_DAYS, CHURNS_PERCENT):
        with tempfile.TemporaryDirectory() as folder:
            states = run(Path(folder), churn, pause)
        day, week = (max(map(share, states[KEPT:], states[KEPT + step :])) for step in (1, 7))
        print(f"{pause} | {churn} % | {day} % | {week} %", flush=True)


def run(folder: Path, churn_percent: int, pause_days: int) -> list[State]:
    """The repository at the end of each day."""
    dice, source, states = Random(1), folder / "source", []
    source.mkdir()

    def restic(*words: str) -> None:
        command = ["restic", "--quiet", "--no-cache", "--pack-size", "4", "--repo", str(folder / "repository"), *words]
        subprocess.run(command, check=True, env=os.environ | {"RESTIC_PASSWORD": "bench"}, stdout=subprocess.DEVNULL)

    restic("init")
    for day in range(DAYS):
        for number in dice.sample(range(FILES_COUNT), FILES_COUNT * churn_percent // 100 if day else FILES_COUNT):
            (source / str(number)).write_bytes(dice.randbytes(FILE_BYTES))
        restic("backup", str(source))
        if day >= KEPT and day % pause_days == 0:
            restic("forget", "--keep-last", str(KEPT), "--prune")
        states.append({path: path.stat().st_size for path in (folder / "repository").rglob("*") if path.is_file()})
    return states


def share(before: State, after: State) -> int:
    """Of the objects or of the bytes, whichever is more."""
    lost = [size for path, size in before.items() if path not in after]
    return max(100 * len(lost) // len(before), 100 * sum(lost) // sum(before.values()))


if __name__ == "__main__":
    main()
