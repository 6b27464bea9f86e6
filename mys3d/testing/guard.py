"""Keeps the AWS SDKs pointed at the store of `mys3d_shared` while other fixtures and tests come and go.

A fixture that began before ours, such as one with `mock.patch.dict(os.environ)`, restores the developer's real account
when it ends. So the settings are put back after each fixture and before each test.

Invariant: what a later fixture or test changes holds until that fixture or test ends, and no longer.
Source: docs/decisions/0137-attached-fixtures-and-shared-data.md.
"""

from __future__ import annotations  # pytest 6 does not export the types of its objects

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, Final

import pytest

from .variables import VARIABLES, boto3_session, clear_s3fs_instances, swap_boto3_session

_SESSION: Final = "boto3.DEFAULT_SESSION"  # it caches credentials, so it is treated like the variables

_Settings = dict[str, Any]  # None: not set


@contextmanager
def keeping_settings(config: pytest.Config) -> Iterator[None]:
    """Keep the variables and boto3's default session as they are now."""
    guard = _Guard()
    config.pluginmanager.register(guard)
    try:
        yield
    finally:
        config.pluginmanager.unregister(guard)


class _Guard:
    """A pytest plugin. It knows the changes only of fixtures and tests that began after it."""

    def __init__(self) -> None:
        self._ours = self._last_seen = _read()
        self._of_fixtures: dict[object, _Settings] = {}  # of those that have not ended, oldest first
        self._of_test: _Settings = {}
        self._recordings_count = 0

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_setup(self) -> Iterator[None]:
        self._end_test()
        with self._recording(self._of_test):
            yield

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_runtest_call(self) -> Iterator[None]:
        with self._recording(self._of_test):
            yield

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtest_teardown(self) -> None:
        self._restore()

    @pytest.hookimpl(hookwrapper=True, tryfirst=True)
    def pytest_fixture_setup(self, fixturedef: object, request: pytest.FixtureRequest) -> Iterator[None]:
        changes: _Settings = {}
        with self._recording(changes):
            yield
        self._of_fixtures[fixturedef] = changes
        if request.scope != "function":
            request.addfinalizer(self._end_test)  # added last, so it runs before the fixture's own teardown

    def pytest_fixture_post_finalizer(self, fixturedef: object) -> None:
        self._of_fixtures.pop(fixturedef, None)
        self._restore()

    @contextmanager
    def _recording(self, changes: _Settings) -> Iterator[None]:
        if not self._recordings_count:  # or else a fixture is requested by one whose changes are not recorded yet
            self._restore()
        before = _read()
        self._recordings_count += 1
        try:
            yield
        finally:
            self._recordings_count -= 1
            self._last_seen = _read()
            changes |= {name: value for name, value in self._last_seen.items() if value != before[name]}

    def _end_test(self) -> None:
        self._of_test.clear()
        self._restore()

    def _restore(self) -> None:
        found, wanted = _read(), dict(self._ours)
        for changes in self._of_fixtures.values():
            wanted |= changes
        wanted |= {name: value for name, value in self._of_test.items() if value == found[name]}  # unless it is undone
        for name in VARIABLES:
            if wanted[name] is None:
                os.environ.pop(name, None)
            else:
                os.environ[name] = wanted[name]
        swap_boto3_session(wanted[_SESSION])
        if any(not wanted[name] == found[name] == self._last_seen[name] for name in VARIABLES):
            clear_s3fs_instances()
        self._last_seen = wanted


def _read() -> _Settings:
    return {name: os.environ.get(name) for name in VARIABLES} | {_SESSION: boto3_session()}
