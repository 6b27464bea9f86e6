"""The plan of an import, as text."""

from typing import Any

from mys3d import limits
from mys3d.admin.calls import ImportCounts, ImportFinding, ImportState
from mys3d.cli.imports import lines as import_lines
from mys3d.cli.imports.lines import next_steps, plan_lines
from mys3d.messages import verbatim
from mys3d.messages.adapter import recognize
from mys3d.model.imports import Phase, Totals, Verdict
from tests.import_jobs import import_state

PLAN = Totals(1000, 1000, 10**9, 1000, 10**9)


def job(phase: str = "copying", done_count: int = 0, pass_number: int = 1, plan: Totals = PLAN) -> ImportState:
    """With versions of 1 MB."""
    walk = Totals(done_count, done_count, done_count * 10**6, done_count, done_count * 10**6)
    counts = {"pass_number": pass_number, "plan": ImportCounts.of(plan), "walk": ImportCounts.of(walk)}
    return import_state(Phase(phase), node="n1", **counts)


def test_a_plan_warns_of_deletions_and_summarises_equal_findings(monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "import_examples_max", 2)
    reasons = {"a": "SSE-C.", "b": "SSE-C.", "c": "SSE-C.", "d": "Damaged.", "e": "Too long.", "f": "Too long."}
    findings = [
        ImportFinding(Verdict.LEFT_OUT, "object", key, verbatim(text), "photos") for key, text in reasons.items()
    ]
    findings += [
        ImportFinding(Verdict.LEFT_OUT, "replication", "", verbatim("No."), bucket) for bucket in ("logs", "photos")
    ]
    findings += [ImportFinding(Verdict.NOTE, "user", "ann", verbatim("Disabled."))]
    planned = job("planned", plan=Totals(deleted_versions=3))
    short, whole = ([*plan_lines(planned, findings, is_complete=each)] for each in (False, True))
    assert short[0] == "import from /old on n1" and "TO DELETE HERE: 3 imported versions" in short[3]
    assert short[4:] == [
        "does not come along:",
        "  replication of logs, photos: No.",
        "  object photos/a, photos/b and 1 more: SSE-C.",
        "  object photos/d: Damaged.",
        "  and 2 more objects; --dry-run lists them",
        "notes:",
        "  user ann: Disabled.",
    ]
    assert len(whole[4:]) == 2 + len(findings) and "  object photos/f: Too long." in whole


def test_paused_rules_are_mentioned_however_an_import_has_ended() -> None:
    (line,) = next_steps(job("cancelled"), 2)
    assert line.startswith("the lifecycle rules of 2 buckets are paused")


def test_finishing_is_not_suggested_while_it_is_refused() -> None:
    assert sum("import finish" in line for line in next_steps(job("done"), 2)) == 2
    assert not any("import finish" in line for line in next_steps(job("done"), 2, may_finish=False))


def test_a_finding_names_its_subject_once() -> None:
    finding = ImportFinding("included", "quota", "", recognize("The quota will be created."), "photos")
    assert import_lines._finding(finding) == "quota of photos will be created."
