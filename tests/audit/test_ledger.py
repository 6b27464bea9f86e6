"""The record of which files must exist."""

import os
from pathlib import Path

from mys3d import limits
from mys3d.audit.ledger import Entry, Ledger
from mys3d.audit.trail import Checked
from mys3d.model.audit import Removed


def opened(folder: Path) -> Ledger:
    return Ledger(folder, "changes", os.listdir(folder), 1000)


def test_what_still_holds_outlives_the_files_of_the_ledger(tmp_path: Path) -> None:
    ledger = opened(tmp_path)
    ledger.write([Entry("stays", "abc")])
    for number in range(100):
        ledger.write([Entry(f"f{number}", "d")])
        ledger.write([Entry(dropped=f"f{number}"), Entry(removed=Removed(f"T{number:03}", "writes", f"u{number}"))])
    again, checked = opened(tmp_path), Checked()
    assert len(os.listdir(tmp_path)) == 2
    assert (again.reached, again.check(checked), checked.faults) == ({"stays": "abc"}, {"stays": {b"abc"}}, [])
    assert (len(again.removed), again.removed[0].until) == (limits.audit_removals_max, "T099")
    assert again.newest == ledger.newest


def test_a_line_that_was_taken_out_of_the_ledger_is_revealed(tmp_path: Path) -> None:
    opened(tmp_path).write([Entry("one"), Entry("two"), Entry("three")])
    (path,) = tmp_path.iterdir()
    path.write_text("".join(line for line in path.read_text().splitlines(keepends=True) if "two" not in line))
    checked = Checked()
    opened(tmp_path).check(checked)
    assert checked.faults == [f"{path.name}, line 3: it was changed, or lines are missing before it"]
