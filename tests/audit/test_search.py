"""Answers from the files, also from those of release 0.2."""

import json
from pathlib import Path
from typing import Any

import pytest

from mys3d import limits
from mys3d.audit.search import search, verify
from mys3d.audit.series import Series
from mys3d.model.audit import Question
from tests.audit.test_series import ANN, BOB, BOUNDS, at, line

# As release 0.2 wrote it.
RELEASED = (
    b'{"file":1,"before":"00000000000000000000000000000000","digest":"fd0401fbb0e659983bc5c0ba7b0b7c63"}\n'
    b'{"at":"2026-01-01T00:00:00.001Z","operation":"DeleteObjects","request":"OLD","bucket":"photos",'
    b'"status":200,"keys":[{"key":"a"},{"key":"b","code":"AccessDenied"}],"digest":"81b94be5d9539c931'
    b'b2d4cc1e37fc89d"}\n'
)


def found(series: Series, **question: Any) -> list[dict[str, Any]]:
    return [json.loads(each) for each in search(series.folder, Question(**question), [], series.files()).lines]


def test_the_newest_lines_of_all_trails_come_first(tmp_path: Path) -> None:
    series = Series(tmp_path, "changes", BOUNDS)
    for number in range(60):
        series.append(BOB if number % 5 else ANN, [line(BOB if number % 5 else ANN, number)])
    assert [each["at"] for each in found(series, limit=12)] == [at(number) for number in range(59, 47, -1)]
    assert [each["at"] for each in found(series, user="ann", limit=2)] == [at(55), at(50)]
    assert search(tmp_path, Question(limit=59), [], series.files()).is_cut
    assert not search(tmp_path, Question(limit=60), [], series.files()).is_cut


def test_an_answer_is_bounded_in_bytes(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "audit_answer_bytes_max", 300)
    series = Series(tmp_path, "changes", BOUNDS)
    series.append(ANN, [line(ANN, number) for number in range(5)])
    answer = search(tmp_path, Question(), [], series.files())
    assert (len(answer.lines), answer.is_cut) == (2, True)


def test_files_of_release_0_2_are_searched_checked_and_outlast_a_flood(tmp_path: Path) -> None:
    (tmp_path / "changes-00000001.jsonl").write_bytes(RELEASED)
    series = Series(tmp_path, "changes", BOUNDS)
    series.append(BOB, [line(BOB, number) for number in range(100, 600)])
    assert [each["request"] for each in found(series, bucket="photos", key="a")] == ["OLD"]
    assert [each["request"] for each in found(series, only_refused=True)] == ["OLD"]
    assert found(series, only_refused=True, bucket="photos", key="a") == []
    answer = verify([(series, series.snapshot())])
    assert (answer.faults, answer.oldest) == ((), at(1))
    (tmp_path / "changes-00000001.jsonl").write_bytes(RELEASED.replace(b"OLD", b"NEW"))
    assert "changes-00000001.jsonl, line 2" in verify([(series, series.snapshot())]).faults[0]
