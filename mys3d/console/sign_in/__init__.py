"""Pages that sign a visitor in."""
