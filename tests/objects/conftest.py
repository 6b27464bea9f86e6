"""The clusters of fakes, for this room."""

from tests.grid import finisher, make_grid, make_keychain, paper, papers_of, pieces, without_threads  # noqa: F401 # fixtures
