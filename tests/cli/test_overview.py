"""`mys3d --help` and `mys3d help --all`."""

from typing import Any

from mys3d.cli.overview import GROUPS
from mys3d.cli.root import COMMANDS


def test_the_help_fits_one_screen_and_begins_with_the_first_step(mys3d: Any) -> None:
    lines = mys3d("--help").stdout.splitlines()
    assert len(lines) <= 40 and max(map(len, lines)) <= 80
    assert (lines[3], lines[4].split()[0]) == ("First steps:", "start")
    assert mys3d("help").stdout.splitlines() == lines


def test_every_command_is_in_exactly_one_group() -> None:
    listed = [name for rows in GROUPS.values() for names in rows for name in names.split(", ")]
    assert sorted(listed) == sorted(COMMANDS)


def test_the_full_list_has_a_line_for_each_command_and_the_exit_codes(mys3d: Any) -> None:
    lines = [" ".join(line.split()) for line in mys3d("help", "--all").stdout.splitlines()]
    assert {f"{name} {summary}" for name, (_, _, summary) in COMMANDS.items()} <= set(lines)
    assert lines[-1].endswith("130 interrupted.")
