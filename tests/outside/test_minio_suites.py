"""The functional suite of minio-js and pyarrow's S3 tests, against `mys3d server`: `make minio-suites`.

Both know public servers, so they run in a network namespace that has only loopback.
"""

import json
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any
from xml.etree import ElementTree

import pytest

from mys3d.bench.network import private_namespaces
from mys3d.errors import Unavailable
from tests.clients.cache import NotInstallable, conda, node_with, python_with
from tests.clients.mc import VERSION as MC_VERSION
from tests.free_ports import free_port_run
from tests.harness.nodes import Node
from tests.harness.software import ROOT, clean_environment

pytestmark = pytest.mark.campaign

SUITE_SECONDS = 1800
MINIO_JS = "8.0.7"
# What its suite imports, in the versions of its lock file.
JS_PACKAGES = (
    "async@3.2.4", "chai@4.3.7", "lodash@4.17.23", "mocha@10.8.2", "mocha-steps@1.3.0", "split-file@2.3.0",
    "superagent@8.0.9", "uuid@9.0.0",
)  # fmt: skip
PYARROW = "pyarrow==27.0.0 pytest==8.4.2 hypothesis==6.140.0 pandas==3.1.2 s3fs==2026.9.0 boto3==1.44.23"
# In pyarrow's own order: its tests share a server, and test_fs leaves objects that test_dataset does not expect.
PYARROW_MODULES = (
    "parquet.test_dataset", "parquet.test_metadata", "parquet.test_parquet_file", "parquet.test_parquet_writer",
    "test_dataset", "test_fs",
)  # fmt: skip
# These tests start no `minio`: they use Amazon's own servers, or none.
WITHOUT_MINIO = "real_aws resolve_s3_region wrong_region s3_finalize s3_options s3_proxy_options concurrent_s3fs_init"

# The groups that fail, which the manual lists by these titles, and words of the error. Their clean-up then fails too.
JS_FAILURES = {
    "Select Object content API Test": "SelectObjectContent ?select is not implemented",
    "Force Deletion of prefix": "listObjects lists 1 objects, expected 0",
}


@contextmanager
def only_loopback() -> Iterator[None]:
    with ExitStack() as stack:
        try:
            stack.enter_context(private_namespaces())
        except Unavailable as reason:
            pytest.skip(str(reason))
        yield


def write_js_suite(folder: Path) -> Path:
    """The package has no tests, so the suite comes from a clone. It gets the published build instead of the sources."""
    clone = os.environ.get("MYS3D_MINIO_JS")
    if not clone:
        pytest.skip("needs MINIO_JS=path of a clone of https://github.com/minio/minio-js")
    try:
        (folder / "node_modules").symlink_to(node_with(f"minio@{MINIO_JS}", *JS_PACKAGES) / "node_modules")
    except NotInstallable as error:
        pytest.skip(str(error))
    words = ["git", "-C", clone, "show", f"{MINIO_JS}:tests/functional/functional-tests.js"]
    source = subprocess.check_output(words, text=True)
    suite = folder / "suite.mjs"
    suite.write_text(re.sub(r"'\.\./\.\./src/(\S+)\.ts'", r"'./node_modules/minio/dist/esm/\1.mjs'", source))
    return suite


def run_js_suite(tmp_path: Path, *options: str, **settings: str) -> Any:
    """Return mocha's report."""
    suite, report = write_js_suite(tmp_path), tmp_path / "report.json"
    keys = {"ACCESS_KEY": "the-root", "SECRET_KEY": "secret-of-the-root"}
    with only_loopback(), Node("n1", tmp_path / "data", free_port_run(1), disks=[tmp_path / "data"]) as node:
        node.start(**{f"MYS3D_{name}": value for name, value in keys.items()}, **settings)
        node.wait_until_ready()
        # The suite tries AssumeRole only at `localhost`.
        told = {"SERVER_ENDPOINT": f"localhost:{node.port}", "ENABLE_HTTPS": "0", "TMPDIR": str(tmp_path), **keys}
        mocha = ["node_modules/.bin/mocha", "--exit", "--reporter=json", f"--reporter-option=output={report}"]
        words = [*mocha, *options, suite]
        subprocess.run(words, env=clean_environment() | told, cwd=tmp_path, timeout=SUITE_SECONDS, check=False)
    results = json.loads(report.read_text())
    print(f"\nminio-js: {results['stats']}")
    return results


def test_each_failure_of_minio_js_is_listed_in_the_manual(tmp_path: Path) -> None:
    results = run_js_suite(tmp_path)
    failures = [(each["fullTitle"], each["err"]["message"]) for each in results["failures"]]
    manual = (ROOT / "docs/reference/minio.md").read_text()
    for group, words in JS_FAILURES.items():
        assert group in manual
        first, clean_up = (error for title, error in failures if group in title)
        assert words in first and "is not empty" in clean_up
    assert len(failures) == 2 * len(JS_FAILURES), failures
    assert results["stats"]["passes"] >= 246


def test_minio_js_deletes_its_prefix_where_leading_slashes_are_dropped(tmp_path: Path) -> None:
    results = run_js_suite(tmp_path, "--grep=Force Deletion of prefix", MYS3D_DROP_LEADING_SLASH="on")
    assert results["failures"] == [] and results["stats"]["passes"] >= 3


def test_pyarrow_passes_its_s3_tests_with_the_minio_of_the_image(tmp_path: Path) -> None:
    try:
        python, mc = python_with(*PYARROW.split()), conda(f"minio-client={MC_VERSION}")
    except NotInstallable as error:
        pytest.skip(str(error))
    programs, report = tmp_path / "bin", tmp_path / "report.xml"
    programs.mkdir()
    # The build of conda-forge does not know its own release, which pyarrow asks for.
    version = f"mc version RELEASE.{MC_VERSION.replace('.', '-')}"
    client = f'#!/bin/sh\n[ "$*" != --version ] || exec echo {version}\nexec {mc}/mc "$@"\n'
    for name, script in (("minio", (ROOT / "docker/minio").read_text()), ("mc", client)):
        (programs / name).write_text(script)
        (programs / name).chmod(0o755)
    (programs / "mys3d").symlink_to(Path(sys.executable).with_name("mys3d"))
    told = {"PATH": f"{programs}:{os.environ['PATH']}", "HOME": str(tmp_path), "MC_UPDATE": "off"}
    words = [python, "-m", "pytest", "-q", "-rfEs", "-p", "no:cacheprovider", f"--basetemp={tmp_path / 'tests'}"]
    words += [f"--junitxml={report}", "-m", "s3", "-k", " and ".join(f"not {each}" for each in WITHOUT_MINIO.split())]
    words += ["--pyargs", *(f"pyarrow.tests.{module}" for module in PYARROW_MODULES)]
    with only_loopback():
        done = subprocess.run(words, env=clean_environment() | told, cwd=tmp_path, timeout=SUITE_SECONDS, check=False)
    assert done.returncode == 0
    # Its fixtures skip a test when `minio` or `mc` is not what they expect.
    reasons = [each.get("message", "") for each in ElementTree.parse(report).iter("skipped")]
    assert [reason for reason in reasons if "minio" in reason or "limited" in reason] == []
    assert len(list(ElementTree.parse(report).iter("testcase"))) - len(reasons) >= 80
