"""Merge the records of a release check whose parts ran in several jobs: `python -m tests.campaigns.merging FOLDER...`.

Invariant: the merged record passes only if every part of this commit has passed in the last attempt that ran it, and
all records come from the same kind of machine. It keeps the failures of a job that was repeated.
"""

import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.campaigns.release_check import NOT_RUN, empty_record, git, list_parts, load, save, summarize
from tests.campaigns.runner import FAILED, ROOT

_ATTEMPT = re.compile(r"-attempt-(\d+)$")  # the end of the name of a job's artifact


def merge(folders: Sequence[Path], root: Path = ROOT) -> int:
    """Write the record where `make release-check` has it, and return the same exit code.

    The folders count in the order of their attempts, and otherwise in the given order.
    """
    commit, parts = git(root, "rev-parse", "HEAD"), list_parts(root)
    records = []
    for folder in sorted(folders, key=attempt_number):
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


def attempt_number(folder: Path) -> int:
    match = _ATTEMPT.search(folder.parent.name)
    return int(match[1]) if match else 0


def merge_attempts(attempts: Sequence[dict[str, Any]]) -> dict[str, Any]:
    """`attempts` are those of one part, oldest first."""
    *others, last = sorted(attempts, key=lambda attempt: attempt["outcome"] != NOT_RUN)
    failures = [note for attempt in attempts for note in attempt.get("earlier_failures", [])]
    failures += [attempt["note"] for attempt in others if attempt["outcome"] == FAILED]
    return last | ({"earlier_failures": failures} if failures else {})


if __name__ == "__main__":
    sys.exit(merge([Path(word) for word in sys.argv[1:]]))
