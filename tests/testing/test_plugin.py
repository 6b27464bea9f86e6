"""The fixtures as another project meets them: through the entry point, in a pytest of its own."""

import os
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import pytest

EXAMPLES = Path(__file__).with_name("examples")
ROOT = Path(__file__).resolve().parents[2]

AT_WORK = """
import os, boto3

def key():
    return boto3._get_default_session().get_credentials().access_key

def test_before():
    assert key() == "REAL"

def test_with_the_store(mys3d):
    s3 = boto3.client("s3", region_name="eu-west-1")
    assert key() == mys3d.access_key and s3.meta.endpoint_url == mys3d.endpoint
    assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == [mys3d.bucket]
    assert boto3.client("sts").get_caller_identity()["Account"] != "000000000000"

def test_undoing_patches_keeps_the_store(mys3d, monkeypatch):
    for _ in range(2):
        monkeypatch.setenv("OF_THE_TEST", "1")
        monkeypatch.undo()
        assert "OF_THE_TEST" not in os.environ
        assert key() == mys3d.access_key and boto3.client("s3").meta.endpoint_url == mys3d.endpoint

def test_after():
    assert key() == "REAL" and "AWS_ENDPOINT_URL" not in os.environ and os.environ["AWS_PROFILE"] == "work"
"""

UNUSED = """
import sys

def test_nothing_is_loaded():
    ours = {name for name in sys.modules if name.startswith("mys3d")}
    names = ("errors", "free_ports", "guard", "plugin", "program", "server", "store", "variables")
    assert ours == {"mys3d", "mys3d.testing", *(f"mys3d.testing.{name}" for name in names)}
    assert not {"trio", "msgspec", "click", "botocore"} & set(sys.modules)
"""

ATTACHED = """
import datetime, os, sys
import boto3

def only_what_windows_has(event, arguments):
    assert event not in ("subprocess.Popen", "os.fork", "os.kill", "fcntl.flock", "socket.bind"), event

session = boto3.Session()  # it may start `uname`
session.client("s3", region_name="us-east-1", aws_access_key_id="a", aws_secret_access_key="b")
sys.addaudithook(only_what_windows_has)

def test_a_lock_is_left(mys3d):
    assert not [name for name in sys.modules if name.startswith("mys3d.") and not name.startswith("mys3d.testing")]
    s3, bucket = boto3.client("s3"), f"{mys3d.bucket}-locked"
    s3.create_bucket(Bucket=bucket, ObjectLockEnabledForBucket=True)
    s3.put_object(Bucket=bucket, Key="a", ObjectLockLegalHoldStatus="ON")

def test_both_accounts(mys3d, mys3d_shared):
    assert mys3d.endpoint == mys3d_shared.endpoint == os.environ["EXPECTED"]
    assert [bucket["Name"] for bucket in boto3.client("s3").list_buckets()["Buckets"]] == [mys3d.bucket]
"""

SHARED = """
import boto3, pytest

def names():
    return [bucket["Name"] for bucket in boto3.client("s3").list_buckets()["Buckets"]]

@pytest.fixture(scope="session")
def data(mys3d_shared):
    boto3.client("s3").create_bucket(Bucket="uploads")
    yield
    assert mys3d_shared.bucket in names()

def test_first(data, mys3d_shared):
    assert names() == [mys3d_shared.bucket, "uploads"]

def test_whose_store_is_replaced(mys3d, data):
    assert names() == [mys3d.bucket]
    boto3.client("s3").create_bucket(Bucket="uploads", ObjectLockEnabledForBucket=True)
    boto3.client("s3").put_object(Bucket="uploads", Key="a", ObjectLockLegalHoldStatus="ON")

def test_the_data_is_still_there(data, mys3d_shared):
    assert names() == [mys3d_shared.bucket, "uploads"]
"""

LATE = """
import atexit, os, boto3, pytest

def names():
    return [bucket["Name"] for bucket in boto3.client("s3").list_buckets()["Buckets"]]

@pytest.fixture(scope="session", autouse=True)
def earliest():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("AWS_ACCESS_KEY_ID", "of-the-session")
        yield

@atexit.register
def after_pytest():
    print("in the end:", os.environ["AWS_ACCESS_KEY_ID"], os.environ.get("AWS_ENDPOINT_URL"))

@pytest.fixture(scope="session")
def data(mys3d_shared):
    assert names() == [mys3d_shared.bucket]
    yield
    assert names() == [mys3d_shared.bucket]

@pytest.fixture
def own(mys3d):
    yield
    assert names() == [mys3d.bucket]

@pytest.fixture
def seen(mys3d_shared):
    return names()

def test_begin(mys3d_shared): pass

def test_late(mys3d, own, request):
    for name in ("capsys", "mys3d_shared", "data", "tmp_path"):
        request.getfixturevalue(name)
        assert names() == [mys3d.bucket]

def test_later(mys3d_shared): assert names() == [mys3d_shared.bucket]
def test_a_fixture_before_the_own_account(seen, mys3d, mys3d_shared): assert seen == [mys3d_shared.bucket]
def test_a_fixture_after_the_own_account(mys3d, seen): assert seen == [mys3d.bucket]
"""

NO_PROGRAM = """
import shutil, mys3d.testing.program

mys3d.testing.program._IS_PART_OF_MYS3D = False
shutil.which = lambda *_, **__: None
"""

FROZEN = """
import time, pytest

@pytest.fixture
def clock():
    with pytest.MonkeyPatch.context() as patch:
        yield lambda: patch.setattr(time, "gmtime", lambda *_, past=time.gmtime(0): past)

@pytest.mark.parametrize("number", range(2))
def test_the_clock_is_wrong_at_the_teardown(clock, mys3d, number): clock()
"""


def run_pytest(project: Path, *arguments: str, code: int = 0, **variables: str) -> str:
    """Nothing may be left in the directory for temporary files."""
    (project / "tmp").mkdir()
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "AWS_"))}
    environment |= {"TMPDIR": str(project / "tmp"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", **variables}
    command = [sys.executable, "-m", "pytest", "-q", "-W", "error", "-p", "mys3d", "--basetemp=base", *arguments]
    done = subprocess.run(command, cwd=project, env=environment, capture_output=True, text=True, timeout=600)
    assert done.returncode == code, done.stdout + done.stderr
    assert list((project / "tmp").iterdir()) == []
    return done.stdout


def test_a_shell_that_is_set_up_for_another_store_is_left_aside(tmp_path: Path) -> None:
    (tmp_path / "test_at_work.py").write_text(AT_WORK)
    (tmp_path / "config").write_text("[profile work]\naws_access_key_id=REAL\naws_secret_access_key=REAL\n")
    shell = {"AWS_PROFILE": "work", "AWS_CONFIG_FILE": "config", "AWS_SESSION_TOKEN": "old", "MYS3D_PORT": "no number"}
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        elsewhere = f"http://127.0.0.1:{closed.getsockname()[1]}"
        shell |= {"AWS_ENDPOINT_URL_S3": elsewhere, "http_proxy": elsewhere, "no_proxy": "example.org"}
        assert "4 passed" in run_pytest(tmp_path, **shell)


def test_a_run_without_the_fixtures_loads_nothing(tmp_path: Path) -> None:
    (tmp_path / "test_unused.py").write_text(UNUSED)
    assert "1 passed" in run_pytest(tmp_path)


@pytest.mark.slow
def test_the_examples_pass_under_xdist(tmp_path: Path) -> None:
    """aiobotocore needs another botocore than ours, so only `make installs` runs the examples with it or moto."""
    shutil.copytree(EXAMPLES, tmp_path, dirs_exist_ok=True)
    ignored = [f"--ignore=test_{name}.py" for name in ("asyncio", "s3fs", "moto")]
    assert " passed" in run_pytest(tmp_path, "-p", "xdist", "-n", "2", *ignored)


@pytest.mark.slow
def test_shared_data_outlives_the_tests_that_have_an_account_of_their_own(tmp_path: Path) -> None:
    (tmp_path / "test_shared.py").write_text(SHARED)
    assert "3 passed" in run_pytest(tmp_path)


def test_a_wrong_clock_at_a_teardown_fails_no_test_and_leaves_no_account(tmp_path: Path, endpoint, admin) -> None:
    (tmp_path / "test_frozen.py").write_text(FROZEN)
    before = admin.call("user-list")
    assert "2 passed in" in run_pytest(tmp_path, f"--mys3d-endpoint={endpoint}")
    assert admin.call("user-list") == before


@pytest.mark.parametrize("has_begun", [False, True])
def test_shared_data_can_be_requested_inside_a_test_with_an_account(tmp_path: Path, endpoint, has_begun) -> None:
    (tmp_path / "test_late.py").write_text(LATE)
    options = [] if has_begun else ["--deselect=test_late.py::test_begin"]
    report = run_pytest(tmp_path, f"--mys3d-endpoint={endpoint}", *options, AWS_ACCESS_KEY_ID="REAL")
    assert report.endswith("in the end: REAL None\n")


@pytest.mark.parametrize(("fixture", "can_attach"), [("mys3d", True), ("mys3d_cluster", False)])
def test_without_a_program_only_a_fixture_that_can_attach_suggests_it(tmp_path: Path, fixture, can_attach) -> None:
    (tmp_path / "test_one.py").write_text(f"{NO_PROGRAM}def test_one({fixture}): pass")
    report = run_pytest(tmp_path, code=1)
    assert "mys3d is not on the PATH" in report and ("--mys3d-endpoint" in report) == can_attach


@pytest.mark.parametrize("workers", [(), pytest.param(("-p", "xdist", "-n", "2"), marks=pytest.mark.slow)])
def test_attached_fixtures_start_nothing_and_report_a_lock(tmp_path: Path, server, endpoint: str, workers) -> None:
    (tmp_path / "test_attached.py").write_text(ATTACHED)
    (tmp_path / "pytest.ini").write_text(f"[pytest]\nmys3d_endpoint = {endpoint}\nmys3d_program = nowhere\n")
    report = run_pytest(tmp_path, *workers, EXPECTED=endpoint)
    assert "2 passed, 1 warning" in report
    assert re.search(r"the account (test-\w+) stays on \S+, with the bucket \1-locked \(a: locked\)", report), report


@pytest.mark.parametrize("source", ["ini", "variable", "option"])
def test_a_missing_program_is_one_line_and_the_option_counts_most(tmp_path: Path, source: str) -> None:
    (tmp_path / "project").mkdir()
    (tmp_path / "project" / "test_one.py").write_text("def test_one(mys3d): pass")
    (tmp_path / "project" / "pytest.ini").write_text("[pytest]\nmys3d_program = bin/ini\n")
    variables = {} if source == "ini" else {"PYTEST_MYS3D_PROGRAM": "bin/variable"}
    options = ["--mys3d-program=bin/option"] if source == "option" else []
    lines = run_pytest(tmp_path, "project", *options, code=1, **variables).splitlines()
    path = (tmp_path / "project" if source == "ini" else tmp_path) / "bin" / source
    assert "ERROR at setup" in lines[2] and "short test summary" in lines[4]
    assert lines[3].startswith(f"expected the program mys3d at {path}, ")


@pytest.mark.parametrize("page", ["README.md", "docs/start/testing.md", "docs/reference/fixtures.md"])
def test_the_examples_of_the_manual_are_those_that_run(page: str) -> None:
    examples = "".join(path.read_text() for path in EXAMPLES.glob("*.py"))
    blocks = re.findall(r"^```python\n(.*?)^```", (ROOT / page).read_text(), re.DOTALL | re.MULTILINE)
    assert blocks and [block for block in blocks if block not in examples] == []
