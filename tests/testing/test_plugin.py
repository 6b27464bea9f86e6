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
    assert ours == {
        "mys3d", "mys3d.testing", *(f"mys3d.testing.{name}" for name in ("free_ports", "plugin", "server", "store"))
    }
    assert not {"trio", "msgspec", "click", "botocore"} & set(sys.modules)
"""


def run_pytest(project: Path, *arguments: str, **variables: str) -> str:
    """Nothing may be left in the directory for temporary files."""
    (project / "tmp").mkdir()
    environment = {name: value for name, value in os.environ.items() if not name.startswith(("PYTEST_", "AWS_"))}
    environment |= {"TMPDIR": str(project / "tmp"), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", **variables}
    command = [sys.executable, "-m", "pytest", "-q", "-W", "error", "-p", "mys3d", "--basetemp=base", *arguments]
    done = subprocess.run(command, cwd=project, env=environment, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr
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
    """aiobotocore needs another botocore than ours, so only `make installs` runs the examples that use it."""
    shutil.copytree(EXAMPLES, tmp_path, dirs_exist_ok=True)
    assert " passed" in run_pytest(
        tmp_path, "-p", "xdist", "-n", "2", "--ignore=test_asyncio.py", "--ignore=test_s3fs.py"
    )


@pytest.mark.parametrize("page", ["README.md", "docs/start/testing.md"])
def test_the_examples_of_the_manual_are_those_that_run(page: str) -> None:
    examples = "".join(path.read_text() for path in EXAMPLES.glob("*.py"))
    blocks = re.findall(r"^```python\n(.*?)^```", (ROOT / page).read_text(), re.DOTALL | re.MULTILINE)
    assert blocks and [block for block in blocks if block not in examples] == []
