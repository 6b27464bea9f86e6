"""The state of a backup schedule as text."""

from mys3d.admin.calls import ActiveRun, BackupState, EndedRun
from mys3d.cli.backup.lines import detail_lines, summary_line
from mys3d.messages import verbatim
from mys3d.model.schedules import Result, Task

GOOD = EndedRun(Result.SUCCEEDED, verbatim(""), "n1", 0, 60_000, "19700101T000100Z", 2, 5000, 1000)
BAD = EndedRun(Result.FAILED, verbatim("no route"), "n2", 7_000_000, 7_080_000, "", 0, 0, 0)


def test_a_failure_is_shown_beside_the_age_of_the_last_complete_backup() -> None:
    backup = BackupState("usb", "/mnt/usb", "failing", BAD, GOOD, 7200, 5400, keep=7, node="n1", next_at=7_500_000)
    assert list(detail_lines(backup, 7200)) == [
        "backup usb to /mnt/usb: failing; the last complete one is 2 h old; the last attempt failed 2 min ago; "
        "the next in 5 min",
        "  settings: every 90 min, keeps the newest 7, runs on n1",
        "  last complete backup: 19700101T000100Z, 2 objects, 5.0 KB; n1 copied 1.0 KB in 1 min",
        "  last attempt: failed on n2 at 1970-01-01 01:58 UTC: no route",
    ]


def test_a_first_run_and_a_backup_by_hand() -> None:
    first = BackupState(
        "a", "s3://b", "running", None, None, None, 60, running=ActiveRun(Task.BACKUP, "n3", 0, verbatim(""))
    )
    assert summary_line(first, 30) == "backup a to s3://b: running; no complete backup yet; running on n3 for 30 s"
    manual = BackupState("(manual)", "/mnt", "ok", GOOD, GOOD, 3 * 86_400)
    assert summary_line(manual, 0) == "backup by hand to /mnt: the last complete one is 3 d old"
