"""The progress of an import, as text."""

from mys3d.admin.transfer.import_progress import Pace, progress_line
from mys3d.model.imports import Totals
from tests.cli.imports.test_lines import job


def test_progress_never_claims_more_than_all() -> None:
    assert progress_line(job(done_count=250)) == "copying: 25 %, 250 of 1,000 versions, 250 MB of 1.0 GB"
    assert progress_line(job(done_count=1200)) == "copying: 99 %, 1,200 versions, 1.2 GB"
    assert (
        progress_line(job(done_count=5, pass_number=2)) == "pass 2: 5 of 1,000 versions checked for changes, 5 copied"
    )
    assert progress_line(job("comparing", 5, plan=Totals())) == "comparing: 5 versions"


def test_rate_and_remaining_time_follow_the_last_minute_of_the_present_walk() -> None:
    pace = Pace()
    for now, done_count in ((0, 0), (100, 400), (170, 470), (200, 500)):
        pace.add(now, job(done_count=done_count))
    assert pace.words() == "; 1.0 MB/s, 1 versions/s, about 8 min left"
    pace.add(201, job("comparing", 100))
    assert pace.words() == ""
    pace.add(202, job("comparing", 200))
    assert pace.words() == "; 100 versions/s, about 8 s left"
