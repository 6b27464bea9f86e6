"""`make campaigns`: run the campaigns of tests/campaigns.mk one after the other, and print a table.   Floor: tests.

Each campaign is a `make` in a process group of its own. Its output, pytest's report and its result are files in one
directory, so an interrupted run can be continued.
"""

import argparse
import json
import os
import re
import shlex
import signal
import subprocess
import sys
import time
import tomllib
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

ROOT = Path(__file__).resolve().parents[2]
RULES = ROOT / "tests" / "campaigns.mk"
FORMS = ROOT / "tests" / "campaigns.toml"
LIMIT_MINUTES = {"short": 10.0, "full": 180.0}
CLEANUP_SECONDS = 30.0  # between SIGINT, after which the fixtures stop their nodes, and SIGKILL
NOTE_CHARACTERS_MAX = 160
PASSED, FAILED, SKIPPED = "passed", "failed", "skipped"

# A recipe that lacks a prerequisite prints the reason and exits with 77, as in Automake's test harness.
_SKIPPED_RECIPE = re.compile(r"^(.+)\nmake(?:\[\d+\])?: \*\*\* .* Error 77$", re.MULTILINE)
_PYTEST_BEGAN = re.compile(r"^=+ test session starts =+$", re.MULTILINE)


@dataclass(frozen=True, slots=True)
class Result:
    form: str  # a key of LIMIT_MINUTES
    outcome: str
    seconds: float
    note: str


def read_campaigns(root: Path = ROOT) -> dict[str, list[str]]:
    """Each campaign with the variables of its short form, in the order of the file."""
    return _as_arguments(_read_forms(root)["short"])


def read_long_forms(root: Path = ROOT) -> dict[str, dict[str, list[str]]]:
    """Each campaign that the release check runs longer, with the variables of each of its parts."""
    return {target: _as_arguments(parts) for target, parts in _read_forms(root).get("long", {}).items()}


def _read_forms(root: Path) -> dict[str, Any]:
    return tomllib.loads((root / FORMS.relative_to(ROOT)).read_text())


def _as_arguments(forms: Mapping[str, Mapping[str, object]]) -> dict[str, list[str]]:
    return {name: [f"{variable}={value}" for variable, value in form.items()] for name, form in forms.items()}


def main(words: Sequence[str], root: Path = ROOT) -> int:
    campaigns = read_campaigns(root)
    parser = argparse.ArgumentParser(prog="make campaigns", description=__doc__)
    parser.add_argument("--only", default="", help="names of campaigns, separated by commas or spaces")
    parser.add_argument("--resume", action="store_true", help="leave out those that passed when they last ran")
    parser.add_argument("--form", choices=LIMIT_MINUTES, default="short")
    parser.add_argument("--minutes", type=float, help="the time limit of each campaign")
    parser.add_argument("--out", type=Path, default=root / "campaign-results", help="the directory of the logs")
    options = parser.parse_args(words)
    names = list(dict.fromkeys(options.only.replace(",", " ").split())) or list(campaigns)
    if unknown := [name for name in names if name not in campaigns]:
        parser.error(f"{', '.join(unknown)}: no such campaign. `make help` lists them")
    folder, form = options.out.resolve(), options.form
    results = load_passed(folder, names, form) if options.resume else {}
    pending = [name for name in names if name not in results]
    folder.mkdir(parents=True, exist_ok=True)
    for name in pending:
        (folder / f"{name}.json").unlink(missing_ok=True)  # --resume must not take it for a result of this run
    seconds_max = 60 * (options.minutes or LIMIT_MINUTES[form])
    try:
        for number, name in enumerate(pending, 1):
            print(f"[{number}/{len(pending)}] {name} ... ", end="", flush=True)
            words = [name, *(campaigns[name] if form == "short" else [])]
            results[name] = run(name, words, form, root, folder, seconds_max, os.environ)
            (folder / f"{name}.json").write_text(json.dumps(asdict(results[name])) + "\n")
            print(f"{results[name].outcome} in {results[name].seconds:.0f} s", flush=True)
    except KeyboardInterrupt:
        print("interrupted. The same command with RESUME=1 continues here.")
    print(f"\n{format_table(names, results)}\nLogs: {folder}")
    return int(len(results) < len(names) or any(result.outcome == FAILED for result in results.values()))


def load_passed(folder: Path, names: Sequence[str], form: str) -> dict[str, Result]:
    paths = {name: folder / f"{name}.json" for name in names}
    earlier = {name: Result(**json.loads(path.read_text())) for name, path in paths.items() if path.exists()}
    return {name: result for name, result in earlier.items() if (result.form, result.outcome) == (form, PASSED)}


def run(
    name: str,
    words: Sequence[str],
    form: str,
    root: Path,
    folder: Path,
    seconds_max: float,
    environment: Mapping[str, str],
) -> Result:
    """Run `make` with `words`: a target and its variables."""
    log, report = folder / f"{name}.log", folder / f"{name}.xml"
    report.unlink(missing_ok=True)
    command = ["make", "-o", "setup", *words]
    # Variables of the outer make, such as SEED and S3TESTS, arrive in the environment. Its options must not: -i, -n.
    environment = {**environment, "MAKEFLAGS": "", "MAKELEVEL": "0", "LANGUAGE": "en", "PYTHONUNBUFFERED": "1"}
    log.write_text(shlex.join(command) + "\n")
    began = time.monotonic()
    with log.open("a") as output:
        process = subprocess.Popen(
            [*command, f"JUNIT={report}"],
            cwd=root,
            env=environment,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
            start_new_session=True,
        )
        try:
            status = process.wait(seconds_max)
        except subprocess.TimeoutExpired:
            return Result(form, FAILED, seconds_max, f"stopped at the time limit of {seconds_max / 60:g} min")
        finally:
            stop(process)
    reported = report.read_text(errors="replace") if report.exists() else None
    outcome, note = judge(status, log.read_text(errors="replace"), reported)
    return Result(form, outcome, time.monotonic() - began, note)


def stop(process: subprocess.Popen[bytes]) -> None:
    """End what is left of the process group: as by Ctrl-C, then by force."""
    deadline = time.monotonic() + CLEANUP_SECONDS
    with suppress(ProcessLookupError):  # the group is empty
        os.killpg(process.pid, signal.SIGINT)
        while time.monotonic() < deadline:
            process.poll()
            os.killpg(process.pid, 0)
            time.sleep(0.02)
        os.killpg(process.pid, signal.SIGKILL)
    process.wait()


def judge(status: int, log: str, report: str | None) -> tuple[str, str]:
    """The outcome and a note, from the exit status of make, its output, and pytest's JUnit report if there is one."""
    if status != 0 and (lacking := _SKIPPED_RECIPE.search(log)):
        return SKIPPED, lacking[1]
    if report is None and status == 0 and _PYTEST_BEGAN.search(log):
        return FAILED, "pytest ended without a report"  # as after os._exit(0) in a test
    if report is None:
        return (PASSED, "") if status == 0 else (FAILED, "see the log")
    try:
        cases = read_cases(report)
    except ElementTree.ParseError as error:
        return FAILED, f"the report of pytest is damaged: {error}"
    failed = [case.get("name") for case in cases if any(part.tag in ("failure", "error") for part in case)]
    if status != 0 or failed:
        return FAILED, f"{len(failed)} of {len(cases)} tests, first {failed[0]}" if failed else "see the log"
    reasons = skip_reasons(cases)
    why = "; ".join(dict.fromkeys(reasons))
    if len(reasons) == len(cases):
        return SKIPPED, why or "no test ran"
    return PASSED, f"{len(reasons)} of {len(cases)} tests skipped: {why}" if reasons else ""


def read_cases(report: str) -> list[ElementTree.Element]:
    return list(ElementTree.fromstring(report).iter("testcase"))


def skip_reasons(cases: Sequence[ElementTree.Element]) -> list[str]:
    return [part.attrib["message"] for case in cases for part in case.iter("skipped")]


def format_table(names: Sequence[str], results: dict[str, Result]) -> str:
    rows = [("campaign", "result", "seconds", "note")]
    for name in names:
        result = results.get(name)
        rows.append(
            (name, result.outcome, f"{result.seconds:.0f}", result.note) if result else (name, "not run", "", "")
        )
    width = max(len(row[0]) for row in rows)
    lines = [
        f"{name:{width}}  {outcome:7}  {seconds:>7}  {' '.join(note.split())[:NOTE_CHARACTERS_MAX]}".rstrip()
        for name, outcome, seconds, note in rows
    ]
    counts = ", ".join(f"{count} {outcome}" for outcome, count in Counter(row[1] for row in rows[1:]).items())
    return "\n".join([*lines, "", f"{counts}; {sum(result.seconds for result in results.values()) / 60:.0f} min"])


def interrupt_on_signals() -> None:
    """A shell starts background jobs with SIGINT ignored, which the campaigns would inherit.

    A campaign does not notice a closed terminal, so it is stopped from here, unless `nohup` says otherwise.
    """
    hangup = [] if signal.getsignal(signal.SIGHUP) is signal.SIG_IGN else [signal.SIGHUP]
    for ending in (signal.SIGINT, signal.SIGTERM, *hangup):
        signal.signal(ending, signal.default_int_handler)


if __name__ == "__main__":
    interrupt_on_signals()
    sys.exit(main(sys.argv[1:]))
