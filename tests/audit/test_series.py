"""A trail for each owner: whose files make room, and what a check says of that."""

import json
from pathlib import Path

import pytest

from mys3d.audit import trail
from mys3d.audit.lines import Owner
from mys3d.audit.search import verify
from mys3d.audit.series import Bounds, Series
from mys3d.model.audit import Answer, Removed

ANN: Owner = ("ann", "", "ANN", "deletions")
BOB: Owner = ("bob", "", "BOB", "writes")
BOUNDS = Bounds(total=20_000, file=1000, file_min=500)


def at(number: int) -> str:
    return f"2026-01-01T00:00:{number // 1000:02}.{number % 1000:03}Z"


def line(owner: Owner, number: int) -> bytes:
    facts = {"at": at(number), "operation": "Some", "user": owner[0], "access_key": owner[2]}
    return json.dumps(facts, separators=(",", ":")).encode()


def checked(series: Series) -> Answer:
    return verify([(series, series.snapshot())])


def times(folder: Path, owner: Owner) -> list[str]:
    found = (json.loads(each) for path in folder.glob("changes-*") for each in path.read_text().splitlines())
    return sorted(each["at"] for each in found if each.get("user") == owner[0])


@pytest.fixture
def series(tmp_path: Path) -> Series:
    series = Series(tmp_path, "changes", BOUNDS)
    series.append(ANN, [line(ANN, number) for number in range(20)])
    return series


def test_the_oldest_lines_of_who_takes_most_go_and_the_check_says_so(series: Series, tmp_path: Path) -> None:
    series.append(BOB, [line(BOB, number) for number in range(100, 600)])
    again = Series(tmp_path, "changes", BOUNDS)
    again.append(BOB, [line(BOB, number) for number in range(600, 1000)])
    assert sum(path.stat().st_size for path in tmp_path.glob("changes-*")) <= BOUNDS.total
    assert len(times(tmp_path, ANN)) == 20
    first = 1000 - len(times(tmp_path, BOB))
    assert times(tmp_path, BOB) == [at(number) for number in range(first, 1000)]
    answer = checked(again)
    assert (answer.faults, answer.oldest, answer.complete_since) == ((), at(0), at(first - 1))
    assert answer.removed == (Removed(at(first - 1), "writes", "bob", "BOB"),)


def test_many_keys_of_one_account_fill_neither_the_folder_nor_the_share_of_another(
    series: Series, tmp_path: Path
) -> None:
    for number in range(100, 300):
        series.append(("bob", "", f"../{number}", "writes"), [line(BOB, number)])
    assert len(list(tmp_path.glob("changes-*"))) <= BOUNDS.total // BOUNDS.file_min
    assert (len(times(tmp_path, ANN)), times(tmp_path, BOB)[-1], checked(series).faults) == (20, at(299), ())


@pytest.mark.parametrize("is_restarted", [False, True])
def test_a_whole_trail_that_someone_removed_is_revealed(series: Series, tmp_path: Path, is_restarted: bool) -> None:
    paths = sorted(tmp_path.glob("changes-*"))
    for path in paths:
        path.unlink()
    series = Series(tmp_path, "changes", BOUNDS) if is_restarted else series
    series.append(ANN, [line(ANN, 50)])
    expected = {f"{path.name}: the file is missing, and the node did not remove it" for path in paths}
    assert set(checked(series).faults) == expected


def test_lines_that_were_chained_again_after_a_check_are_revealed(series: Series, tmp_path: Path) -> None:
    series.append(BOB, [line(BOB, 30), line(BOB, 31)])
    assert checked(series).faults == ()
    name = series.files()[-1].name
    trail.append(tmp_path, trail.begin(tmp_path, name, 1, trail.START), [line(BOB, 31)])
    (fault,) = checked(Series(tmp_path, "changes", BOUNDS)).faults
    assert fault == f"{name}: lines that it had at an earlier check or stop are missing or changed"


def test_making_room_during_a_check_is_no_fault(series: Series) -> None:
    snapshot = series.snapshot()
    series.append(ANN, [line(ANN, number) for number in range(100, 600)])
    assert series.check(snapshot).faults == []
