"""Admin calls and commands respond as in the last release, also between the two releases and with reworded messages."""

import os
import re
import shlex
from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.harness.software import RELEASES, ROOT, TODAY, Software
from tests.released import records
from tests.released.playing import Pairing, Result, Terminal, play
from tests.released.recording import EARLIER, NAMES

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="only root can mount the nodes' disks")]
with_last_release = pytest.mark.parametrize("release", RELEASES[-1:], indirect=True, ids=str)
each_scenario = pytest.mark.parametrize("name", NAMES)

# A pattern for each intended difference, with the words of the changelog that announce it.
CORRECTIONS = {
    r'.*disk.add .* /json/notes: was \[("[^"]*")\], is \[\1, "objects move to the new disk without a second': (
        "did not say that objects leave a RAID"
    ),
}
# The commands of which only refusals are recorded.
NEVER_SUCCEED = {
    "start|join|dev": "they run until they are stopped, and start the nodes of every scenario",
    "server": "it runs until it is stopped; test_setups.py starts it",
    "kubernetes rollout": "it runs until it is stopped, and needs the API server of Kubernetes",
    "service install": "it changes the accounts and services of the machine",
    "bench .*": "they print measurements, and take their time for them",
}
# A record that was printed instead of its text, or a placeholder that was not filled.
UNRENDERED = re.compile(
    r"\b[A-Z]\w+\(\w+=|\bMessage\(| object at 0x|<\w+\.[A-Z_]+: |\bUNSET\b|(?<!\$)\{[a-z_]+(:\w+)?\}"
)


@dataclass(frozen=True)
class Reworded(Software):
    """Today's software. Python imports the `sitecustomize` of `root` in every process, also in a node's children."""

    def environment(self, **settings: str) -> dict[str, str]:
        return TODAY.environment(**settings) | {"PYTHONPATH": f"{self.root}{os.pathsep}{ROOT}"}


def terminal_of(software: Software, folders: pytest.TempPathFactory) -> Iterator[Terminal]:
    with ExitStack() as ending:
        yield Terminal(software, folders.mktemp("home"), ending)


@pytest.fixture(scope="module")
def today(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Terminal]:
    yield from terminal_of(TODAY, tmp_path_factory)


@pytest.fixture(scope="module")
def of_release(release: Software, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Terminal]:
    yield from terminal_of(release, tmp_path_factory)


@pytest.fixture(scope="module")
def reworded(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pairing]:
    software = Reworded(tmp_path_factory.mktemp("reworded"))
    program = "from tests.messages.nonsense import nonsense\n\n(kept := nonsense()).__enter__()\n"
    (software.root / "sitecustomize.py").write_text(program)
    for terminal in terminal_of(software, tmp_path_factory):
        yield Pairing(terminal, terminal, software)


def check(scenario: str, recorded: list[Result], pairing: Pairing, folder: Path) -> list[Result]:
    def differences(position: int, result: Result) -> list[str]:
        lines = records.differences(recorded[position], result)
        return [line for line in lines if not any(re.match(pattern, line) for pattern in CORRECTIONS)]

    results = play(scenario, pairing, folder, lambda position, result: not differences(position, result))
    assert len(results) == len(recorded), "the scenario has changed: make released-records"
    faults = [line for position, result in enumerate(results) for line in differences(position, result)]
    faults += filter(UNRENDERED.search, (folder / "output.log").read_text().splitlines())
    if faults:
        pytest.fail("\n".join(faults), pytrace=False)
    return results


@each_scenario
def test_calls_and_commands_respond_as_recorded(name: str, today: Terminal, tmp_path: Path) -> None:
    check(name, records.read(name), Pairing(today, today, TODAY), tmp_path)


@with_last_release
@each_scenario
def test_the_command_line_works_with_old_nodes(name: str, today: Terminal, release: Software, tmp_path: Path) -> None:
    check(name, records.read(name), Pairing(today, today, release), tmp_path)


@with_last_release
@each_scenario
def test_the_old_command_line_works(name: str, of_release: Terminal, today: Terminal, tmp_path: Path) -> None:
    check(name, records.read(name), Pairing(of_release, today, TODAY), tmp_path)


@pytest.mark.parametrize("release", RELEASES[:-1], indirect=True, ids=str)
def test_nodes_of_earlier_releases_are_still_understood(today: Terminal, release: Software, tmp_path: Path) -> None:
    check(EARLIER, records.read(f"{EARLIER}-{release.release}"), Pairing(today, today, release), tmp_path)


@each_scenario
def test_no_exit_code_depends_on_the_wording_of_a_message(name: str, reworded: Pairing, tmp_path: Path) -> None:
    recorded = records.read(name)
    codes = [
        (step, {field: value[field] for field in ("exit", "status") if field in value}) for step, value in recorded
    ]
    results = check(name, codes, reworded, tmp_path)
    errors = [value["error"] for _, value in results if "error" in value]
    assert any(re.search(r"_(gur|vf|naq|n)_", error) for error in errors), "the nodes still respond in English"


@with_last_release
def test_every_call_and_command_of_the_release_is_recorded(of_release: Terminal) -> None:
    steps = [(shlex.split(step), value) for name in NAMES for step, value in records.read(name)]
    answered = {words[1] for words, value in steps if words[0] == "call" and value["status"] == 200}
    assert answered == set(of_release.inventory["calls"])

    # One function makes all the commands `admin CALL`, so a few of them stand for the others.
    commands = {name: has_json for name, has_json in of_release.inventory["commands"].items() if name[:6] != "admin "}
    runs = [(of_release.command_of(words[1:]), value) for words, value in steps if words[0] == "mys3d"]
    assert commands.keys() - {name for name, _ in runs} == set()
    succeeded = {name for name, value in runs if value["exit"] == 0 and ("json" in value or not commands.get(name))}
    assert commands.keys() - succeeded == {name for name in commands if re.fullmatch("|".join(NEVER_SUCCEED), name)}


def test_the_changelog_announces_every_correction() -> None:
    changes = " ".join((ROOT / "docs/changelog.md").read_text().split("\n## ")[1].split())
    assert [words for words in CORRECTIONS.values() if words not in changes] == []
