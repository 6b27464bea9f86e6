"""Plain tables, which scripts can read with `awk`.

Invariant: each row is one line, and no cell is shortened.
"""

from collections.abc import Sequence

from mys3d.cli.output import echo, escape


def print_table(rows: Sequence[Sequence[str]]) -> None:
    """Print rows of equal length in left-aligned columns."""
    cells = [[escape(cell) for cell in row] for row in rows]  # an escape sequence is wider than its character
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    for row in cells:
        echo("  ".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip())
