"""Clusters of fakes, as the engine is tested with."""

from tests.grid import finisher, make_grid, make_keychain, paper, papers_of, pieces  # noqa: F401 # fixtures
