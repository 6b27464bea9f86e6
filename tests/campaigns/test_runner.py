"""`make campaigns` reports what happened, and the list of campaigns is complete."""

import os
import re
from pathlib import Path

import pytest

from tests.campaigns.runner import FAILED, PASSED, ROOT, RULES, SKIPPED, judge, main, read_campaigns
from tests.campaigns.selecting import dry_run, select_tests

CAMPAIGNS = read_campaigns()
TOY_FORMS = '[short]\ngood = { WORD = "two words" }\nbad = {}\nlacking = {}\nendless = {}\n'
TOY_RULES = """\
good:
\t@echo "ran $(WORD)" >> trace
bad:
\t@test -e mended
lacking:
\t@echo "needs a teapot"; exit 77
endless:
\t@echo $$$$ > pid; exec sleep 60
"""


@pytest.fixture
def root(tmp_path: Path) -> Path:
    (tmp_path / "tests").mkdir()
    (tmp_path / "tests/campaigns.mk").write_text(TOY_RULES)
    (tmp_path / "tests/campaigns.toml").write_text(TOY_FORMS)
    (tmp_path / "Makefile").write_text("include tests/campaigns.mk\n")
    return tmp_path


def test_every_file_with_campaign_tests_is_run_by_a_target() -> None:
    """Judged by the text of the files and by `make -n`, since collecting all tests takes many seconds."""
    rules = (ROOT / "Makefile").read_text() + RULES.read_text()
    others = re.findall(r"^([a-z][a-z0-9-]*):.*\n(?:\t.*\n)*?\t.*(?:-m campaign|\$\(campaign\))", rules, re.MULTILINE)
    recipes = dry_run(*CAMPAIGNS, *others, "ARGS=", "K=")
    lines = [line for line in recipes.splitlines() if "-m campaign" in line and " -k " not in line]
    given = {path for line in lines for word in re.findall(r" (tests/\S+)", line) for path in ROOT.glob(word)}
    marked = [path for path in (ROOT / "tests").rglob("*.py") if re.search(rb"mark\.campaign\b", path.read_bytes())]
    assert len(marked) > len(CAMPAIGNS) / 2
    assert [path for path in marked if given.isdisjoint([path, *path.parents])] == [], "add it to tests/campaigns.mk"


def test_every_campaign_has_a_short_form() -> None:
    targets = set(re.findall(r"^([a-z][a-z0-9-]*):", RULES.read_text(), re.MULTILINE))
    assert targets - {"campaigns", "campaign-tools", "release-check"} == set(CAMPAIGNS), "see tests/campaigns.toml"


def test_every_variable_of_a_short_form_is_one_that_its_campaign_reads() -> None:
    rules = RULES.read_text()
    for name, variables in CAMPAIGNS.items():
        rule = "".join(re.findall(rf"^{name}:.*\n(?:\t.*\n)*", rules, re.MULTILINE))
        read = set(re.findall(r"\$\((?:call given,)?([A-Z_]+)", rule.replace("$(campaign)", "$(SEED) $(SCALE) $(K)")))
        assert {variable.partition("=")[0] for variable in variables} <= read, name


@pytest.mark.slow
def test_every_short_form_selects_a_test() -> None:
    forms = {name: [name, *variables] for name, variables in CAMPAIGNS.items()}
    selected = select_tests(forms | {"misspelled": ["chaos", "K=no_such_test"]})
    assert len(selected) > len(CAMPAIGNS) * 3 / 4  # the others are programs of their own, such as the simulation
    assert [name for name, tests in selected.items() if not tests] == ["misspelled"]


def test_the_manual_has_one_row_for_each_campaign() -> None:
    page = (ROOT / "docs/develop/campaigns.md").read_text()
    assert sorted(re.findall(r"^\| `make (\S+)` \|", page, re.MULTILINE)) == sorted(CAMPAIGNS)


def test_a_run_goes_on_after_a_failure_and_ends_with_a_table(root: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--only", "bad,lacking good"], root) == 1
    printed = capsys.readouterr().out
    assert re.search(r"^bad +failed +\d+ .*\nlacking +skipped +\d+ +needs a teapot\ngood +passed +\d+$", printed, re.M)
    assert "Error 1" in (root / "campaign-results/bad.log").read_text()
    assert (root / "trace").read_text() == "ran two words\n"


def test_a_resumed_run_repeats_only_what_has_not_passed_in_that_form(root: Path) -> None:
    assert main(["--only", "good,bad"], root) == 1
    assert main(["--only", "good,bad", "--resume"], root) == 1
    (root / "mended").touch()
    assert main(["--only", "good,bad", "--resume"], root) == 0
    assert main(["--only", "good", "--resume", "--form", "full"], root) == 0
    assert (root / "trace").read_text() == "ran two words\nran \n"


@pytest.mark.slow
def test_a_campaign_is_stopped_at_its_time_limit(root: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--only", "endless,good", "--minutes", "0.03"], root) == 1
    assert re.search(r"^endless +failed .* time limit .*\ngood +passed", capsys.readouterr().out, re.MULTILINE)
    with pytest.raises(ProcessLookupError):
        os.kill(int((root / "pid").read_text()), 0)


def test_an_unknown_name_is_refused_before_anything_runs(root: Path) -> None:
    with pytest.raises(SystemExit, match="2"):
        main(["--only", "good,god"], root)
    assert not (root / "trace").exists()


@pytest.mark.parametrize(
    ("status", "cases", "expected"),
    [
        (0, [""], (PASSED, "")),
        (0, ["", '<skipped message="needs root"/>'], (PASSED, "1 of 2 tests skipped: needs root")),
        (0, ['<skipped message="needs root"/>'] * 2, (SKIPPED, "needs root")),
        (0, [], (SKIPPED, "no test ran")),
        (2, [], (FAILED, "see the log")),
        (2, ['<skipped message="needs root"/>', "<error/>"], (FAILED, "1 of 2 tests, first test_1")),
    ],
)
def test_a_campaign_passes_only_if_a_test_ran(status: int, cases: list[str], expected: tuple[str, str]) -> None:
    report = "".join(f'<testcase name="test_{number}">{case}</testcase>' for number, case in enumerate(cases))
    assert judge(status, "", f"<testsuites>{report}</testsuites>") == expected
