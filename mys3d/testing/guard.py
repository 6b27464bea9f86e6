"""Keeps the AWS SDKs pointed at the store of `mys3d_shared` while other fixtures and tests come and go.

A fixture that began before ours, such as one with `mock.patch.dict(os.environ)`, restores the developer's real account
when it ends. So the settings are put back after each fixture and before each test.

Invariant: what a later fixture or test changes holds until that fixture or test ends, and no longer. While a test has
an account of its own, nothing is put back, and only fixtures of a wider scope begin with the shared settings.
Source: docs/decisions/0137-attached-fixtures-and-shared-data.md.
"""

from __future__ import annotations  # pytest 6 does not export the types of its objects

import os
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from functools import partial
from typing import Any, Final
from weakref import WeakKeyDictionary

import pytest

from .store import Store
from .variables import VARIABLES, boto3_session, clear_s3fs_instances, directing_clients, swap_boto3_session

_SESSION: Final = "boto3.DEFAULT_SESSION"  # it caches credentials, so it is treated like the variables
_GUARD_NAME: Final = "mys3d-guard"

_Settings = dict[str, Any]  # None: not set

_before_fixtures: Final[WeakKeyDictionary[pytest.Config, _Settings]] = WeakKeyDictionary()
_before_own_accounts: Final[list[_Settings]] = []  # one for each account of the running test, oldest first


@contextmanager
def own_account() -> Iterator[None]:
    """Mark the time in which the settings belong to an account of the running test."""
    _before_own_accounts.append(_read())
    try:
        yield
    finally:
        _before_own_accounts.pop()


def remember_settings(config: pytest.Config) -> None:
    """Note the settings before the first fixture. They are restored when a run that used `mys3d_shared` ends."""
    _before_fixtures[config] = _read()


def direct_clients_until_exit(config: pytest.Config, store: Store) -> None:
    """Point the AWS SDKs at the store until pytest ends, since session fixtures that began before ours end after it."""
    guard = config.pluginmanager.get_plugin(_GUARD_NAME)  # pytest may set a session fixture up several times
    if not isinstance(guard, _Guard):
        guard = _Guard()
        config.pluginmanager.register(guard, _GUARD_NAME)
        config.add_cleanup(clear_s3fs_instances)
        config.add_cleanup(partial(_write, _before_fixtures[config]))
    with (
        _temporarily(_before_own_accounts[0]) if _before_own_accounts else nullcontext(),
        pytest.MonkeyPatch.context() as monkeypatch,
        directing_clients(store, monkeypatch),
    ):
        settings = _read()
    guard.keep(settings)


class _Guard:
    """A pytest plugin. It knows the changes only of fixtures and tests that began after it."""

    def __init__(self) -> None:
        self._ours = self._last_seen = _read()
        self._of_fixtures: dict[pytest.FixtureDef[Any], _Settings] = {}  # of those that have not ended, oldest first
        self._of_test: _Settings = {}
        self._recordings_count = 0

    def keep(self, settings: _Settings) -> None:
        """Put these settings in force. Whatever has begun before them is an earlier fixture or test from now on."""
        self._ours = settings
        for changes in (self._of_test, *self._of_fixtures.values()):
            changes.clear()
        self._restore()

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
    def pytest_fixture_setup(
        self, fixturedef: pytest.FixtureDef[Any], request: pytest.FixtureRequest
    ) -> Iterator[None]:
        changes: _Settings = {}
        outlives_account = request.scope != "function" and _before_own_accounts  # through `getfixturevalue`
        with _temporarily(self._between_tests()) if outlives_account else nullcontext(), self._recording(changes):
            yield
        self._of_fixtures[fixturedef] = changes
        if request.scope != "function":
            request.addfinalizer(self._end_test)  # added last, so it runs before the fixture's own teardown

    def pytest_fixture_post_finalizer(self, fixturedef: pytest.FixtureDef[Any]) -> None:
        for name, value in self._of_fixtures.pop(fixturedef, {}).items():
            if name in self._of_test and self._of_test[name] == value:  # the test's changes include its fixtures'
                del self._of_test[name]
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

    def _between_tests(self) -> _Settings:
        settings = dict(self._ours)
        for fixturedef, changes in self._of_fixtures.items():
            if fixturedef.scope != "function":
                settings |= changes
        return settings

    def _restore(self) -> None:
        if _before_own_accounts:
            return
        found, wanted = _read(), dict(self._ours)
        for changes in self._of_fixtures.values():
            wanted |= changes
        wanted |= {name: value for name, value in self._of_test.items() if value == found[name]}  # unless it is undone
        _write(wanted)
        if any(not wanted[name] == found[name] == self._last_seen[name] for name in VARIABLES):
            clear_s3fs_instances()
        self._last_seen = wanted


@contextmanager
def _temporarily(settings: _Settings) -> Iterator[None]:
    before = _read()
    _write(settings)
    clear_s3fs_instances()
    try:
        yield
    finally:
        _write(before)
        clear_s3fs_instances()


def _write(settings: _Settings) -> None:
    for name in VARIABLES:
        if settings[name] is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = settings[name]
    swap_boto3_session(settings[_SESSION])


def _read() -> _Settings:
    return {name: os.environ.get(name) for name in VARIABLES} | {_SESSION: boto3_session()}
