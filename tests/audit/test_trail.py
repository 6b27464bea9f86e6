"""Files of chained lines, and what a check reveals."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from mys3d.audit.trail import START, Checked, File, append, begin, check, lines_of, reopen


def lines(first: int, last: int) -> list[bytes]:
    return [json.dumps({"key": f"k{number}"}).encode() for number in range(first, last)]


def keys(folder: Path, file: File, *needles: bytes) -> list[str]:
    return [json.loads(each)["key"] for each in lines_of(folder, file, (b'"key"', *needles))]


def faults(folder: Path, files: list[File]) -> list[str]:
    checked = Checked()
    assert check(folder, files, {}, checked) == []
    return checked.faults


@pytest.fixture
def files(tmp_path: Path) -> list[File]:
    one = begin(tmp_path, "one", 1, START)
    append(tmp_path, one, lines(0, 5))
    two = begin(tmp_path, "two", 2, one.newest)
    append(tmp_path, two, lines(5, 7))
    return [one, two]


def test_lines_are_found_again(tmp_path: Path, files: list[File]) -> None:
    assert keys(tmp_path, files[1]) == ["k5", "k6"]
    assert keys(tmp_path, files[0], b"k3") == ["k3"]
    assert faults(tmp_path, files) == []
    assert reopen(tmp_path, ["one", "two"]) == files


@pytest.mark.parametrize("is_restarted", [False, True])
def test_the_chain_continues_without_a_torn_line(tmp_path: Path, files: list[File], is_restarted: bool) -> None:
    with (tmp_path / "two").open("ab") as torn:
        torn.write(b'{"key":"' + b"k" * 10_000)
    files[1].is_torn = True
    files = reopen(tmp_path, ["one", "two"]) if is_restarted else files
    append(tmp_path, files[1], lines(8, 9))
    assert (keys(tmp_path, files[1]), faults(tmp_path, files)) == (["k5", "k6", "k8"], [])


def test_a_file_that_a_crash_left_empty_is_no_gap(tmp_path: Path, files: list[File]) -> None:
    (tmp_path / "three").touch()
    files = reopen(tmp_path, ["one", "two", "three"])
    assert faults(tmp_path, [*files, begin(tmp_path, "four", 4, files[-1].newest)]) == []


@pytest.mark.parametrize(
    ("change", "fault"),
    [
        (lambda lines: lines[:3] + lines[4:], "one, line 4: it was changed, or lines are missing"),
        (lambda lines: [*lines[:3], lines[3].replace(b"k", b"j", 2), *lines[4:]], "one, line 4"),
        (lambda lines: lines[1:], "one: expected a first line"),
        (lambda lines: lines[:-1], "one: the newest lines are missing"),
    ],
)
def test_a_check_reveals_what_was_removed_or_changed(
    tmp_path: Path, files: list[File], change: Callable[[list[bytes]], list[bytes]], fault: str
) -> None:
    first = tmp_path / "one"
    first.write_bytes(b"".join(change(first.read_bytes().splitlines(keepends=True))))
    assert faults(tmp_path, files)[0].startswith(fault)


def test_a_file_that_is_missing_between_two_others_is_revealed(tmp_path: Path, files: list[File]) -> None:
    three = begin(tmp_path, "three", 3, files[1].newest)
    assert faults(tmp_path, [files[0], three]) == ["three, line 1: it was changed, or lines are missing before it"]
