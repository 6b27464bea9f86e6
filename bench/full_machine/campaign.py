"""Fills a machine with four disks, and measures at each size what its work costs (root).

python -m bench.full_machine DIR --minutes 60
python -m bench.full_machine DIR --again --steps scrub
python -m bench.full_machine DIR --report

A run continues where the last one in DIR has ended, however it ended. A million blobs take 25 GB there.
Exit codes: 1 if a check has failed or a cost grows too fast, 3 if the time is up and steps are left.
"""

import argparse
import fcntl
import subprocess
import time
from collections.abc import Sequence
from contextlib import ExitStack, closing
from pathlib import Path
from typing import Final

from bench.disks import ROOT
from bench.full_machine import report, steps
from bench.full_machine.machine import MOUNTS, FullMachine
from bench.full_machine.state import FILE, Cost, State, load, save
from bench.full_machine.steps import STEPS, Work
from tests.campaigns.sandbox import sandbox
from tests.harness.disks import NotHere

UNFINISHED: Final = 3


def measure(machine: FullMachine, state: State, size: int, name: str, commit: str) -> Work:
    """Begin or continue a step, and add its cost to the state."""
    step = STEPS[name]
    if state.running is None:
        if not state.is_orderly:
            yield from steps.put_in_order(machine, state)
        elif not step.restarts:
            yield from steps.become_idle(machine)
    if state.running is None or step.restarts:
        state.running = Cost(name, size, size - state.objects_count or size)
        state.is_orderly = not step.disturbs
        yield
    cost = state.running
    cost.runs_count += 1
    cost.commits = list(dict.fromkeys([*cost.commits, commit]))
    step.begin(machine, cost)
    save(machine.home, state)
    if not step.restarts:
        machine.start()
    yield from _charged(machine, cost, step.work(machine, state, cost))
    if machine.is_running:
        steps.read_sample(machine, state)
    state.costs.append(cost)
    state.running = None


def _charged(machine: FullMachine, cost: Cost, work: Work) -> Work:
    machine.reset_peak()
    cpu_before, began = machine.cpu_seconds() - cost.cpu_seconds, time.monotonic() - cost.seconds

    def charge() -> None:
        cost.cpu_seconds, cost.seconds = machine.cpu_seconds() - cpu_before, time.monotonic() - began
        cost.peak_bytes = max(cost.peak_bytes, machine.peak_bytes())

    with closing(work):
        for _ in work:
            charge()
            yield
    charge()


def steps_left(state: State, sizes: Sequence[int], names: Sequence[str]) -> list[tuple[int, str]]:
    """The step that was interrupted comes first. A size that the machine has outgrown cannot be measured any more."""
    running = [] if state.running is None else [(state.running.size, state.running.step)]
    least = max([state.objects_count, *(size for size, _ in running)])
    wanted = {"fill", *names, *(["backup"] if "incremental" in names else [])}
    every = [(size, name) for size in sorted(sizes) if size >= least for name in STEPS if name in wanted]
    left = (each for each in every if state.cost(*each) is None and each != (state.objects_count, "fill"))
    return list(dict.fromkeys([*running, *left]))


def _run(folder: Path, state: State, left: Sequence[tuple[int, str]], words: argparse.Namespace) -> bool:
    """False: the time is up. Raises NotHere."""
    deadline = time.monotonic() + 60 * words.minutes
    describe = ["git", "-C", str(words.checkout), "describe", "--always", "--dirty", "--exclude=*"]
    commit = subprocess.run(describe, capture_output=True, text=True, check=True).stdout.strip()
    with ExitStack() as stack:
        stack.enter_context(sandbox(folder / MOUNTS))
        machine = FullMachine(words.checkout, folder, state.secret_key)
        stack.callback(machine.stop)
        for size, name in left:
            print(f"{time.strftime('%X')} {size:,} blobs: {name}", flush=True)
            with closing(measure(machine, state, size, name, commit)) as work:
                for _ in work:
                    save(folder, state)
                    if time.monotonic() > deadline:
                        return False
            save(folder, state)
    return True


def _names(text: str) -> list[str]:
    if unknown := set(text.split(",")) - set(STEPS):
        raise argparse.ArgumentTypeError(f"expected some of {','.join(STEPS)}, found {','.join(sorted(unknown))}")
    return text.split(",")


def _sizes(text: str) -> list[int]:
    if not all(each.isdecimal() and int(each) for each in text.split(",")):
        raise argparse.ArgumentTypeError(f"expected numbers of blobs such as 10000,100000, found {text!r}")
    return [int(each) for each in text.split(",")]


def parse(arguments: Sequence[str]) -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        "python -m bench.full_machine", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("folder", type=Path, metavar="DIR", help="for the disks, the backup and the results")
    parser.add_argument("--sizes", type=_sizes, default=[10_000, 100_000, 1_000_000], help="numbers of blobs")
    parser.add_argument("--steps", type=_names, default=list(STEPS), help=f"some of {','.join(STEPS)}")
    parser.add_argument("--again", action="store_true", help="measure the steps again, only at the present size")
    parser.add_argument("--minutes", type=float, default=60, help="stop after this time [60]")
    parser.add_argument("--checkout", type=Path, default=ROOT, help="the code to measure, which must not change")
    parser.add_argument("--report", action="store_true", help="only print the results so far, also during a run")
    return parser.parse_args(arguments)


def main(arguments: Sequence[str]) -> int:
    words = parse(arguments)
    folder, is_finished = words.folder.resolve(), True
    if not words.report:
        is_finished = _continue(folder, words)
    costs = load(folder).costs
    print("\n".join(report.lines(costs)))
    if faults := report.faults(costs):
        print("", *faults, sep="\n")
        return 1
    if not is_finished:
        print("\nThe time is up. Run it again, without --again, to continue.")
    return 0 if is_finished else UNFINISHED


def _continue(folder: Path, words: argparse.Namespace) -> bool:
    """Raises SystemExit."""
    folder.mkdir(parents=True, exist_ok=True)
    if not (folder / "lock").exists() and any(folder.iterdir()):
        raise SystemExit(f"expected an empty directory or one with the {FILE} of this campaign, found {folder}")
    with (folder / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError as error:
            raise SystemExit(f"another run is using {folder}") from error
        state, sizes = load(folder), words.sizes
        if words.again:
            sizes, again = [state.objects_count], set(words.steps) - {"fill"}
            state.costs = [each for each in state.costs if each.size not in sizes or each.step not in again]
        save(folder, state)
        left = steps_left(state, [size for size in sizes if size], words.steps)
        try:
            return not left or _run(folder, state, left, words)
        except NotHere as reason:
            raise SystemExit(str(reason)) from reason
