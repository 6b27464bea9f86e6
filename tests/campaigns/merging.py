"""Merge the records of a release check whose parts ran in several jobs: `python -m tests.campaigns.merging FOLDER...`.

Invariant: the merged record passes only if every part of this commit has passed in one of the records, and all of them
come from the same kind of machine. It keeps the failures of a job that was repeated.
"""

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.campaigns.release_check import NOT_RUN, empty_record, git, list_parts, load, save, summarize
from tests.campaigns.runner import FAILED, PASSED, ROOT, SKIPPED

PRECEDENCE = (NOT_RUN, SKIPPED, FAILED, PASSED)  # the last one counts most


def merge(folders: Sequence[Path], root: Path = ROOT) -> int:
    """Write the record where `make release-check` has it, and return the same exit code."""
    commit, parts = git(root, "rev-parse", "HEAD"), list_parts(root)
    records = []
    for folder in folders:
        if not (folder / "record.json").exists():
            sys.exit(f"{folder} has no record.json")
        try:
            records.append(load(folder, commit, parts))
        except ValueError as error:
            sys.exit(f"{folder / 'record.json'} cannot be merged: {error}")
    merged = empty_record(commit, parts)
    if records:
        if any(record["machine"] != records[0]["machine"] for record in records):
            sys.exit(f"the records are from different machines: {[record['machine'] for record in records]}")
        merged["machine"] = records[0]["machine"]
        merged["parts"] = {name: merge_attempts([record["parts"][name] for record in records]) for name in parts}
    folder = root / "campaign-results" / commit[:12]
    folder.mkdir(parents=True, exist_ok=True)
    save(merged, folder)
    print(summarize(merged, folder))
    return int(not merged["passed"])


def merge_attempts(attempts: Sequence[dict[str, Any]]) -> dict[str, Any]:
    *others, best = sorted(attempts, key=lambda attempt: PRECEDENCE.index(attempt["outcome"]))
    failures = [note for attempt in attempts for note in attempt.get("earlier_failures", [])]
    failures += [attempt["note"] for attempt in others if attempt["outcome"] == FAILED]
    return best | ({"earlier_failures": failures} if failures else {})


if __name__ == "__main__":
    sys.exit(merge([Path(word) for word in sys.argv[1:]]))
