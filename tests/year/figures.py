"""What a node uses on each day of the year, and whether that grows with its age."""

import os
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import closing
from dataclasses import asdict, dataclass
from pathlib import Path
from statistics import fmean
from typing import Final

from mys3d.consensus.generation_files import GenerationFiles
from mys3d.consensus.store import RocksStore
from mys3d.registry import keys
from tests.harness.disks import allocated_bytes

COMPARED_DAYS: Final = 28  # two rounds of the scrub
GROWTH_MAX: Final = 1.25


@dataclass(frozen=True, slots=True)
class Figures:
    data_mb: float
    metadata_mb: float
    rows_mb: float  # of the registry, without the next
    outcomes_mb: float  # rows that are kept for a fixed number of log entries, which a year of this load does not reach
    logs_mb: float  # the journals, the audit log and those of RocksDB, which grow until they reach fixed limits
    backups_mb: float
    memory_mb: float
    maintenance_seconds: float
    restic_seconds: float

    def __str__(self) -> str:
        return ", ".join(f"{name} {value:.2f}" for name, value in asdict(self).items())


def allocated_mb(files: Iterable[Path]) -> float:
    return allocated_bytes(files) / 1e6


def rows_and_outcomes_mb(registry: Path) -> tuple[float, float]:
    """Of the rows that are on disk. The node has to be idle."""
    files, sizes = GenerationFiles(registry), Counter[bool]()
    with closing(RocksStore(files.directory(files.current()), is_read_only=True)) as store:
        for key, row in store.reader().scan(b"", b"\xff"):
            sizes[key.startswith((keys.OUTCOMES, keys.OUTCOMES_AT))] += len(key) + len(row)
    return sizes[False] / 1e6, sizes[True] / 1e6


def memory_mb(pid: int) -> float:
    fields = dict(line.split(":", 1) for line in Path(f"/proc/{pid}/status").read_text().splitlines())
    return int(fields["RssAnon"].split()[0]) * 1024 / 1e6


def cpu_seconds(pid: int) -> float:
    """Of a process and its children that have ended."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(") ")[2].split()
    return sum(map(int, fields[11:15])) / os.sysconf("SC_CLK_TCK")


def grown(early: Sequence[Figures], late: Sequence[Figures]) -> list[str]:
    """The figures that have grown by more than `GROWTH_MAX`.

    The speed of a machine varies, so the CPU time of the maintenance is taken relative to that of restic.
    The files of the metadata are taken relative to all rows.
    """
    before, after = mean_of(early), mean_of(late)
    ratios = {name: value / asdict(before)[name] for name, value in asdict(after).items()}
    del ratios["logs_mb"], ratios["outcomes_mb"]
    ratios["metadata_mb"] /= (after.rows_mb + after.outcomes_mb) / (before.rows_mb + before.outcomes_mb)
    ratios["maintenance_seconds"] /= ratios.pop("restic_seconds")
    return [f"{name} grew {ratio:.2f} times" for name, ratio in ratios.items() if ratio > GROWTH_MAX]


def mean_of(days: Sequence[Figures]) -> Figures:
    return Figures(*map(fmean, zip(*(asdict(day).values() for day in days), strict=True)))
