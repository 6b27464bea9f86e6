"""The pytest fixtures `mys3d`, `mys3d_shared` and `mys3d_cluster`, and their options.

Invariant: a test run that uses none of the fixtures starts nothing, and imports no HTTP client through here.
Source: docs/decisions/0090-a-pytest-plugin.md.
"""

from __future__ import annotations  # pytest 6 does not export the types of its objects

import os
import warnings
from collections.abc import Iterator
from contextlib import AbstractContextManager, closing, contextmanager
from functools import partial
from typing import TYPE_CHECKING, Final

import pytest

from .errors import StoreError
from .free_ports import HOST
from .guard import direct_clients_until_exit, own_account, remember_settings
from .program import Program, find_program
from .server import Server
from .store import ROOT_KEY, Account, single_node
from .variables import directing_clients

if TYPE_CHECKING:
    from .accounts import Key
    from .attached import AttachedStore
    from .cluster import Cluster, Nodes

# Each is an option, a variable and an ini key, in this order of precedence.
_SETTINGS: Final = {
    "program": "the program mys3d (default: that of this environment, else that of the PATH)",
    "endpoint": "the S3 URL of a running mys3d, which the fixtures mys3d and mys3d_shared use instead of starting one",
    "admin_endpoint": "the URL of its admin port (default: the port after that of the endpoint)",
    "access_key": f"an access key that may administer it (default: {ROOT_KEY})",
    "secret_key": f"the secret of that key (default: {ROOT_KEY})",
}
_ATTACH_HINT: Final = ", or give the fixtures a running store with --mys3d-endpoint"


def pytest_addoption(parser: pytest.Parser) -> None:
    group = parser.getgroup("mys3d", "real S3 servers for tests")
    for name, meaning in _SETTINGS.items():
        option, variable = f"--mys3d-{name.replace('_', '-')}", f"PYTEST_MYS3D_{name.upper()}"
        group.addoption(option, metavar=name.upper(), help=f"{meaning}; also {variable}")
        parser.addini(f"mys3d_{name}", meaning)


def pytest_collection_finish(session: pytest.Session) -> None:
    remember_settings(session.config)


@pytest.fixture(name="mys3d")
def account(
    request: pytest.FixtureRequest, _mys3d_store: Server | AttachedStore, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Account]:
    """A new account with an empty bucket on a real S3 server. Sets AWS_ENDPOINT_URL and the key variables.

    Attributes: bucket, endpoint, access_key, secret_key, region. The account's buckets are deleted after the test.
    """
    from .accounts import TEST_KEY

    with (
        _without_traceback(),
        _account(request, _mys3d_store, TEST_KEY) as created,
        _for_test(created, monkeypatch),
    ):
        yield created


@pytest.fixture(scope="session")
def mys3d_shared(request: pytest.FixtureRequest) -> Iterator[Account]:
    """As the fixture mys3d, with one account for the whole run: for data that many tests share.

    The variables stay set until the run ends. In a test that also has mys3d or mys3d_cluster, they point to that.
    """
    from .accounts import Key

    with (
        _without_traceback(),
        _store(request) as store,  # not that of `mys3d`, which is replaced when a test leaves a locked object
        _account(request, store, Key()) as created,
    ):
        direct_clients_until_exit(request.config, created)
        yield created


@pytest.fixture
def mys3d_cluster(_mys3d_nodes: Nodes, monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    """As the fixture mys3d, on three nodes (n1, n2, n3) behind a load balancer that the test can break.

    Methods: kill, restart, pause, resume, slow, fail_next, heal. All faults end with the test.
    """
    with _without_traceback(), _mys3d_nodes.lent() as cluster, _for_test(cluster, monkeypatch):
        yield cluster


@pytest.fixture(scope="session")
def _mys3d_store(request: pytest.FixtureRequest) -> Iterator[Server | AttachedStore]:
    with _without_traceback(), _store(request) as store:
        yield store


@pytest.fixture(scope="session")
def _mys3d_nodes(pytestconfig: pytest.Config) -> Iterator[Nodes]:
    from .cluster import Nodes

    with _without_traceback(), closing(Nodes(_program(pytestconfig))) as nodes:
        yield nodes


@contextmanager
def _without_traceback() -> Iterator[None]:
    try:
        yield
    except StoreError as error:
        raise pytest.fail.Exception(str(error), pytrace=False) from None


@contextmanager
def _store(request: pytest.FixtureRequest) -> Iterator[Server | AttachedStore]:
    """The running store that the settings name, or else a server of our own, which is not started yet."""
    config = request.config
    if endpoint := _setting(config, "endpoint"):
        from .attached import AttachedStore

        key = _setting(config, "access_key") or ROOT_KEY, _setting(config, "secret_key") or ROOT_KEY
        store = AttachedStore(endpoint, _setting(config, "admin_endpoint"), *key)
        try:
            yield store
        finally:
            store.close(partial(_report, request))
    else:
        with closing(single_node(program=_program(config, _ATTACH_HINT))) as server:
            yield server


def _account(
    request: pytest.FixtureRequest, store: Server | AttachedStore, key: Key
) -> AbstractContextManager[Account]:
    from .accounts import new_account

    if not isinstance(store, Server):
        return store.new_account(key, partial(_report, request))
    if not store.is_running:
        store.start()
    return new_account(store, f"http://{HOST}:{store.port}", key=key)


@contextmanager
def _for_test(store: Account, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    with own_account(), directing_clients(store, monkeypatch):
        yield


def _report(request: pytest.FixtureRequest, sentence: str) -> None:
    """Add to the summary of warnings. Unlike `warnings.warn`, this fails no test in a project with `-W error`."""
    message = warnings.WarningMessage(UserWarning(sentence), UserWarning, "mys3d", 0)
    facts = {"warning_message": message, "when": "runtest", "nodeid": request.node.nodeid, "location": None}
    request.config.hook.pytest_warning_recorded.call_historic(kwargs=facts)


def _setting(config: pytest.Config, name: str) -> str:
    return _given(config, name) or str(config.getini(f"mys3d_{name}"))


def _given(config: pytest.Config, name: str) -> str:
    """The value of the option or of the variable."""
    return config.getoption(f"mys3d_{name}", None) or os.environ.get(f"PYTEST_MYS3D_{name.upper()}", "")


def _program(config: pytest.Config, hint: str = "") -> Program:
    """A relative path starts at the ini file that has it, or else where pytest was started."""
    name = os.path.expanduser(_setting(config, "program"))
    folder = config.inipath.parent if config.inipath and not _given(config, "program") else config.invocation_params.dir
    return find_program(str(folder / name) if os.path.dirname(name) else name, hint)
