import pytest

import tests.importing
from mys3d.admin.transfer import import_control
from mys3d.importer.progress import Progress
from mys3d.model.imports import Finding, Options, Position, Totals, Verdict
from mys3d.registry import imports

move = tests.importing.move


@pytest.mark.slow
async def test_more_findings_than_a_command_holds_are_all_saved_as_valid_short_text(move):
    progress = Progress(move.ports, await import_control.begin(move.ports, move.vault, Options("http://old"), None))
    findings = [Finding(Verdict.DIFFERENT, "object", f"{number}\udcff", "🙂" * 2000) for number in range(100)]
    progress.add(Position("photos", "z"), Totals(keys=100), findings)
    await progress.save()
    assert [each.name for each in imports.findings(move.view, 0, 999)] == [f"{number}?" for number in range(100)]
    assert (move.job.differences_count, move.job.revision) == (100, progress.job.revision)
