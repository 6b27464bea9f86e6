"""Plain tables."""

import pytest

from mys3d.cli.tables import print_table


def test_columns_are_as_wide_as_their_escaped_cells(capsys: pytest.CaptureFixture[str]) -> None:
    print_table([["KEY", "SIZE"], ["a\nb", "1"]])
    assert capsys.readouterr().out.splitlines() == ["KEY   SIZE", "a\\nb  1"]
