"""The variables of `mys3d_shared` outlast the patches of other fixtures and tests."""

from pathlib import Path

import pytest

from tests.testing.test_plugin import run_pytest

# A module whose fixture begins before `mys3d_shared`, and restores the real account when it ends.
RESTORING = {
    "conftest": """
import os, sys, types
import boto3, pytest

cache = []  # stands in for the instances of s3fs, which needs another botocore than ours
sys.modules["s3fs"] = types.SimpleNamespace(S3FileSystem=types.SimpleNamespace(clear_instance_cache=cache.clear))

def use_clients():
    cache.append(os.environ.get("AWS_ACCESS_KEY_ID"))
    return boto3._get_default_session().get_credentials().access_key

def check(account):
    assert (os.environ.get("AWS_ENDPOINT_URL"), os.environ.get("AWS_PROFILE")) == (account.endpoint, None)
    assert {use_clients(), *cache} == {account.access_key}

@pytest.fixture(scope="session")
def data(mys3d_shared):
    yield
    check(mys3d_shared)

@pytest.fixture(scope="session")
def region(mys3d_shared):
    os.environ["AWS_REGION"] = "of-the-session"
""",
    "test_a": """
import os, boto3, pytest
from unittest import mock
from conftest import check, use_clients

@pytest.fixture(scope="module", autouse=True)
def settings():
    assert use_clients() == "REAL"
    with mock.patch.dict(os.environ, APP_MODE="test"), pytest.MonkeyPatch.context() as patch:
        patch.setenv("AWS_ACCESS_KEY_ID", "of-the-module")
        patch.setattr(boto3, "DEFAULT_SESSION", None)
        yield
    assert use_clients() == "REAL"

def test_plain(): pass
def test_shared(data, region, mys3d_shared): check(mys3d_shared)
""",
    "test_b": """
import os, boto3, pytest
from conftest import check, use_clients

@pytest.fixture(scope="module")
def of_module(mys3d_shared):
    check(mys3d_shared)
    os.environ["AWS_DEFAULT_REGION"] = "of-the-module"

@pytest.fixture
def reads_at_the_end(monkeypatch):
    yield
    assert os.environ["AWS_ENDPOINT_URL_STS"] == "of-the-test"

def test_later(of_module, mys3d_shared, reads_at_the_end, tmp_path, monkeypatch, request):
    check(mys3d_shared)
    monkeypatch.setenv("AWS_ENDPOINT_URL_STS", "of-the-test")
    request.getfixturevalue("capsys")

def test_what_was_set_on_purpose_holds_as_long_as_its_owner():
    assert [os.environ.get(f"AWS_{name}") for name in ("REGION", "DEFAULT_REGION", "ENDPOINT_URL_STS")] == [
        "of-the-session", "of-the-module", None
    ]

def test_another_key_on_purpose(monkeypatch):
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "REAL")
    boto3.setup_default_session()
    assert use_clients() == "REAL"

def test_the_last_one_leaves_a_change_behind(mys3d_shared):
    check(mys3d_shared)
    del os.environ["AWS_ENDPOINT_URL"]
""",
    "test_c": """
import os, pytest
from unittest import mock
from conftest import check

@pytest.fixture
def late(request):
    with mock.patch.dict(os.environ):
        return request.getfixturevalue("mys3d_shared")

def test_requested_inside_a_patch(late): check(late)
""",
    "test_d": """
import pytest
from conftest import check

@pytest.fixture(scope="session")
def ends_last():
    accounts = []
    yield accounts
    check(accounts[0])

@pytest.fixture
def seed(mys3d_shared):
    yield
    check(mys3d_shared)

def test_a_session_fixture_began_earlier(ends_last, mys3d_shared): ends_last.append(mys3d_shared)
def test_monkeypatch_outlives_an_account_of_the_test(monkeypatch, seed, mys3d): pass
""",
    "test_e": """
import os, pytest
from conftest import check

@pytest.fixture(scope="session")
def real():
    os.environ["AWS_ACCESS_KEY_ID"] = "REAL"

@pytest.mark.parametrize("mys3d_shared", [1, 2], indirect=True)
def test_set_up_again(mys3d_shared, request):
    check(mys3d_shared)
    request.getfixturevalue("real")

def test_set_up_again_inside_a_test(mys3d, request):
    request.getfixturevalue("mys3d_shared")
    check(mys3d)

def test_afterwards(mys3d_shared): check(mys3d_shared)
""",
}


@pytest.mark.parametrize("modules", ["a", "ab", "c", "d", "e"])
def test_an_earlier_patch_that_ends_does_not_bring_back_the_real_account(tmp_path: Path, endpoint, modules) -> None:
    for name, text in RESTORING.items():
        (tmp_path / f"{name}.py").write_text(text)
    (tmp_path / "config").write_text("[profile work]\n")
    shell = {"AWS_PROFILE": "work", "AWS_CONFIG_FILE": "config"}
    shell |= {"AWS_ACCESS_KEY_ID": "REAL", "AWS_SECRET_ACCESS_KEY": "REAL"}
    run_pytest(tmp_path, f"--mys3d-endpoint={endpoint}", *(f"test_{name}.py" for name in modules), **shell)
