"""At the end of the year, everything that a rule keeps can be restored, and nothing else is left."""

import json
import re
from datetime import UTC, date, datetime, timedelta

from tests.harness.software import TODAY
from tests.operator.s3 import ACCESS_KEY, SECRET_KEY
from tests.year.days import BACKUPS_COUNT, LOG_DAYS, LOGS, REPOSITORY, SNAPSHOTS_COUNT, Year
from tests.year.restic import KEPT_DAYS, Restic


def judge(year: Year) -> None:
    dates = sorted(year.documents.history)
    kept = year.restic.verify(year.documents, restores_all=True)
    assert set(dates[-KEPT_DAYS:]) <= set(kept)
    year.home.note(f"# the {len(kept)} backups of restic are restored")
    _judge_snapshots(year, dates)
    _judge_logs(year)
    year.home.halt([year.machine])
    _judge_backups(year, dates)


def _judge_snapshots(year: Year, dates: list[str]) -> None:
    """Each has the repository as it was on the evening before.

    The lock of the oldest ends within moments of the newest snapshot, so it may have kept that one for another day.
    """
    (listing,) = json.loads(year.say("snapshot", "list", REPOSITORY, "--json"))
    newest = []
    for snapshot in listing["snapshots"]:
        with Restic(year.program, year.home, year.machine, snapshot["read_as"], (ACCESS_KEY, SECRET_KEY)) as restic:
            newest.append(restic.verify(year.documents, restores_all=False)[-1])
    assert sorted(set(newest)) in (dates[-SNAPSHOTS_COUNT:], dates[-SNAPSHOTS_COUNT - 1 :]), newest
    oldest = sorted(listing["snapshots"], key=lambda each: each["created_at"])[-SNAPSHOTS_COUNT:][0]["name"]
    code, output = year.home.ask(year.machine, "snapshot", "delete", REPOSITORY, oldest, "--yes")
    assert code != 0
    assert "is locked until" in output
    year.home.note(f"# the {len(newest)} snapshots are restored")


def _judge_logs(year: Year) -> None:
    """Lifecycle rules round up to the next midnight, and remove a version and its delete marker on later days."""
    today = datetime.fromtimestamp(year.home.now(), UTC).date()
    live = {key for key in year.logs if key == "latest" or today - date.fromisoformat(key[:10]) <= timedelta(LOG_DAYS)}
    assert set(_keys(year, "list-type=2")) == live
    assert all(year.send("GET", f"{LOGS}/{key}") == year.logs[key] for key in live)
    versions, uploads = _keys(year, "versions"), _keys(year, "uploads")
    assert all(key == "latest" or today - date.fromisoformat(key[:10]) <= timedelta(LOG_DAYS + 6) for key in versions)
    assert versions.count("latest") <= 5
    assert len(uploads) <= 4


def _keys(year: Year, query: str) -> list[str]:
    return re.findall("<Key>(.*?)</Key>", year.send("GET", f"{LOGS}?{query}").decode())


def _judge_backups(year: Year, dates: list[str]) -> None:
    """Each becomes a new node, from which restic restores the documents of the evening before."""
    names = [each["name"] for each in year.home.look(year.machine, "backup", "list", year.destination)]
    assert [_restored(year, name) for name in names] == dates[-BACKUPS_COUNT:]
    year.home.note(f"# the {len(names)} backups of the server are restored")


def _restored(year: Year, name: str) -> str:
    home = year.home
    machine = home.machine(TODAY)
    code, output = home.ask(machine, "restore", year.destination, "--backup", name, "--name", machine.name, "--yes")
    assert code == 0, output
    home.boot(machine)
    assert home.serves(machine)
    with Restic(year.program, home, machine, REPOSITORY, year.keys) as restic:
        newest = restic.verify(year.documents, restores_all=False)[-1]
    home.halt([machine])
    return newest
