"""Real stores for the tests of other projects: docs/start/testing.md.

Invariant: this package imports only pytest and the standard library of Python 3.10, and its own modules by relative
names. The distribution pytest-mys3d installs the same files as `pytest_mys3d`, without the rest of mys3d.
Source: docs/decisions/0136-the-plugin-is-a-distribution-of-its-own.md.
"""

from .store import Store, temporary_store

__all__ = ["Store", "temporary_store"]
