"""`make release-check`: run every proof on one commit, and keep one record of the results.

A part passes only if it ran whole: a skipped test, a missing prerequisite and a void run all count against it. The
record is written after each part, so the same command continues an interrupted run. It belongs to one commit and one
environment, and it keeps the failed attempts of a part, so that repeating a part until it passes hides nothing.
"""

import argparse
import fcntl
import json
import os
import platform
import re
import subprocess
import sys
from collections.abc import Mapping, Sequence
from datetime import UTC, datetime
from pathlib import Path
from typing import Any, Final

from tests.campaigns import runner
from tests.campaigns.runner import FAILED, PASSED, ROOT, RULES, SKIPPED, Result

PUBLISHED_RECORD: Final = ROOT / "docs" / "release-check.json"
NOT_RUN: Final = "not run"
# A test of one case of a parameter may skip with a reason that begins so, if that case cannot exist on any machine.
NOT_APPLICABLE: Final = "not applicable: "
GATES: Final = ("check", "test", "test-slow")
PACKAGES: Final = ("dist-python", "dist-chart")  # the campaign `image-test` builds and checks the image
SHORT_MINUTES_MAX: Final = 20.0  # includes the first installation of other programs
LONG_MINUTES_MAX: Final = 120.0
# These say where a prerequisite is. Every other variable of the makefiles could make a part smaller.
PREREQUISITES: Final = frozenset({"BUILD", "MODULE", "MYS3D_CLIENTS", "PYTHON", "S3TESTS"})
# These change what make, Python or pytest do, though no makefile names them.
TOOL_VARIABLES: Final = (
    "GNUMAKEFLAGS",
    "MAKEFILES",
    "PYTEST_ADDOPTS",
    "PYTEST_PLUGINS",
    "PYTHONOPTIMIZE",
    "PYTHONPATH",
)
_VARIABLE: Final = re.compile(r"\$\((?:call given,)?([A-Z][A-Z0-9_]*)")

Record = dict[str, Any]


def main(words: Sequence[str], root: Path = ROOT) -> int:
    parts = list_parts(root)
    parser = argparse.ArgumentParser(prog="make release-check", description=__doc__)
    parser.add_argument("--only", default="", help="run only these parts now, separated by commas or spaces")
    parser.add_argument("--partial", action="store_true", help="exit with 0 if the parts of --only have passed")
    parser.add_argument("--out", type=Path, default=root / "campaign-results", help="where each commit gets a folder")
    options = parser.parse_args(words)
    chosen = options.only.replace(",", " ").split() or list(parts)
    if unknown := [name for name in chosen if name not in parts]:
        parser.error(f"{', '.join(unknown)}: no such part. The parts are {', '.join(parts)}")
    commit = git(root, "rev-parse", "HEAD")
    if change := change_since(root, commit):
        parser.error(f"the results would belong to no commit: {change}")
    if (package := installed_package(root)) != root.resolve() / "mys3d":
        parser.error(
            f".venv imports mys3d from {package or 'nowhere'}. Remove .venv, so that this checkout gets its own"
        )
    folder = options.out.resolve() / commit[:12]
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            parser.error(f"another release check is running in {folder}")
        try:
            record = load(folder, commit, parts)
        except ValueError as error:
            parser.error(f"{folder / 'record.json'} is damaged: {error}. Remove it, or choose another OUT")
        if record["machine"] != describe_machine():
            parser.error(f"{folder} has results from {record['machine']}. Remove it, or choose another OUT")
        try:
            run_pending(record, {name: parts[name] for name in parts if name in chosen}, root, folder)
        except KeyboardInterrupt:
            print("interrupted. The same command continues here.")
    print(summarize(record, folder))
    return int(any(record["parts"][name]["outcome"] != PASSED for name in (chosen if options.partial else parts)))


def list_parts(root: Path = ROOT) -> dict[str, list[str]]:
    """Each part, with the target and the variables that `make` gets for it."""
    campaigns, long_forms = runner.read_campaigns(root), runner.read_long_forms(root)
    parts = {name: [name] for name in GATES}
    parts |= {name: [name, *variables] for name, variables in campaigns.items() if name not in long_forms}
    parts |= {name: [name] for name in PACKAGES}
    for target, forms in long_forms.items():
        parts |= {name: [target, *variables] for name, variables in forms.items()}
    return parts


def is_long(target: str, root: Path = ROOT) -> bool:
    return target in GATES or target in runner.read_long_forms(root)


def seconds_max_of(target: str, root: Path = ROOT) -> float:
    return 60 * (LONG_MINUTES_MAX if is_long(target, root) else SHORT_MINUTES_MAX)


def git(root: Path, *words: str) -> str:
    return subprocess.check_output(["git", *words], cwd=root, text=True).strip()


def change_since(root: Path, commit: str) -> str:
    """What makes the checkout differ from `commit`, or nothing."""
    if (head := git(root, "rev-parse", "HEAD")) != commit:
        return f"the checkout has moved to {head[:12]}"
    changed = git(root, "status", "--porcelain", "--untracked-files=normal").splitlines()
    return f"{changed[0].split(maxsplit=1)[1]} is changed or not committed" if changed else ""


def installed_package(root: Path) -> Path | None:
    """Where a node that starts in another directory finds mys3d. A linked or copied .venv leads to another checkout."""
    command = [str(root / ".venv/bin/python"), "-I", "-c", "import mys3d; print(*mys3d.__path__)"]
    printed = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False).stdout.strip()
    return Path(printed).resolve() if printed else None


def describe_machine() -> dict[str, Any]:
    return {
        "system": f"{platform.system()} {platform.machine()}",
        "cores": len(os.sched_getaffinity(0)),
        "python": platform.python_version(),
    }


def empty_record(commit: str, parts: Mapping[str, list[str]]) -> Record:
    entries = {name: {"make": words, "outcome": NOT_RUN} for name, words in parts.items()}
    return {"commit": commit, "machine": describe_machine(), "passed": False, "parts": entries}


def load(folder: Path, commit: str, parts: Mapping[str, list[str]]) -> Record:
    """Raises ValueError if the folder has a record that is not one of these parts and this commit."""
    record = empty_record(commit, parts)
    if (folder / "record.json").exists():
        record = json.loads((folder / "record.json").read_text())
    try:
        commands = {name: part["make"] for name, part in record["parts"].items() if part["outcome"]}
        fits = (record["commit"], commands) == (commit, parts) and "machine" in record
    except (AttributeError, KeyError, TypeError):
        fits = False
    if not fits:
        raise ValueError("it does not list the parts of this commit")
    save(record, folder)  # derives the verdict from the parts
    return record


def save(record: Record, folder: Path) -> None:
    """Replace the record in one step. Some parts fill disks or may take the machine down, so it is synced."""
    record["passed"] = all(part["outcome"] == PASSED for part in record["parts"].values())
    with (folder / "record.new").open("w") as file:
        file.write(json.dumps(record, indent=1) + "\n")
        file.flush()
        os.fsync(file.fileno())
    (folder / "record.new").replace(folder / "record.json")


def run_pending(record: Record, parts: Mapping[str, list[str]], root: Path, folder: Path) -> None:
    pending = [name for name in parts if record["parts"][name]["outcome"] != PASSED]
    environment = without_overrides(os.environ, root)
    for number, name in enumerate(pending, 1):
        print(f"[{number}/{len(pending)}] {name} ... ", end="", flush=True)
        earlier, target = record["parts"][name], parts[name][0]
        failures = earlier.get("earlier_failures", []) + ([earlier["note"]] if earlier["outcome"] == FAILED else [])
        log, kept_log = folder / f"{name}.log", folder / f"{name}.failure-{len(failures)}.log"
        if earlier["outcome"] == FAILED and log.exists() and not kept_log.exists():
            log.replace(kept_log)
        form = "full" if is_long(target, root) else "short"
        result = runner.run(name, parts[name], form, root, folder, seconds_max_of(target, root), environment)
        if change := change_since(root, record["commit"]):
            print(f"{result.outcome}, but not counted: {change}")
            return
        entry = entry_of(result, folder / f"{name}.xml")
        record["parts"][name] = {"make": parts[name], **entry, **({"earlier_failures": failures} if failures else {})}
        save(record, folder)
        print(f"{entry['outcome']} in {result.seconds:.0f} s", flush=True)


def without_overrides(environment: Mapping[str, str], root: Path) -> dict[str, str]:
    """Leave out whatever could choose fewer tests, a smaller load or other settings of the nodes."""
    makefiles = (root / "Makefile").read_text() + (root / RULES.relative_to(ROOT)).read_text()
    overrides = {*_VARIABLE.findall(makefiles), *TOOL_VARIABLES}
    return {
        name: value
        for name, value in environment.items()
        if name in PREREQUISITES or not (name in overrides or name.startswith("MYS3D_"))
    }


def entry_of(result: Result, report: Path) -> dict[str, Any]:
    entry = {
        "outcome": result.outcome,
        "note": result.note,
        "date": datetime.now(UTC).date().isoformat(),
        "seconds": round(result.seconds),
    }
    if result.outcome != PASSED or not report.exists():
        return entry
    cases = runner.read_cases(report.read_text(errors="replace"))
    reasons = runner.skip_reasons(cases)
    missing = [reason for reason in reasons if not reason.startswith(NOT_APPLICABLE)]
    note = f"{len(missing)} of {len(cases)} tests skipped: {'; '.join(dict.fromkeys(missing))}" if missing else ""
    return entry | {"outcome": SKIPPED if missing else PASSED, "note": note, "tests": len(cases) - len(reasons)}


def summarize(record: Record, folder: Path) -> str:
    ran = {name: part for name, part in record["parts"].items() if part["outcome"] != NOT_RUN}
    results = {name: Result("", part["outcome"], part["seconds"], part["note"]) for name, part in ran.items()}
    verdict = "passes" if record["passed"] else "has not passed"
    table = runner.format_table(list(record["parts"]), results)
    return f"\n{table}\nCommit {record['commit'][:12]} {verdict} the release check. Record: {folder / 'record.json'}"


if __name__ == "__main__":
    runner.interrupt_on_signals()
    sys.exit(main(sys.argv[1:]))
