"""What a row of the table says. Clusters are not started here."""

import os
import time

import pytest

from bench.small import cpu_seconds, least, line, paired, parse


def test_the_cpu_of_a_process_is_that_of_the_kernel(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("bench.small.family_of", lambda pid: [pid])  # earlier tests may have left it children
    before = time.process_time()
    assert before <= cpu_seconds(os.getpid()) <= time.process_time()


def test_a_row_shows_the_cheapest_slices_and_compares_with_the_first_target() -> None:
    assert least([9.0, 1.0, 3.0, 2.0, 70.0, 80.0, 4.0, 5.0, 6.0, 7.0, 8.0, 8.0, 8.0, 8.0, 8.0]) == 2.0
    assert line("get", ["old", "new"], [[10.0], [11.0, 90.0]]) == "get      old 10.0 us (1.000)   new 11.0 us (1.100)"


def test_all_slices_are_compared_in_pairs() -> None:
    old = [float(cost) for cost in range(10, 30)]
    assert paired(["old", "new"], [old, [2 * cost for cost in old]]) == "   all slices: new 2.000 [2.000, 2.000]"


def test_a_target_is_needed(capsys: pytest.CaptureFixture[str]) -> None:
    assert parse(["--target", "a=."]).nodes == 1
    with pytest.raises(SystemExit):
        parse([])
    assert "--target" in capsys.readouterr().err
