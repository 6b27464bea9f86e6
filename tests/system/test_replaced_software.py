"""The installed files are replaced under a running node, as by `pip install --upgrade`.

Each new file is broken, so whatever the node reads of the new version shows as an error.
"""

import http.client
import shutil
import site
import sys
import urllib.request
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from botocore.exceptions import ClientError

from mys3d.admin.calls import CALLS, Right
from mys3d.cli.failure import Failure
from tests.harness.clients import AskedNode
from tests.harness.software import ROOT, Software
from tests.harness.waiting import eventually

pytestmark = pytest.mark.slow

KEY, SECRET = "operator", "a-secret-of-the-test"
RESTART = "restart the node"


def install(root: Path) -> None:
    """With the manual where a wheel has it. The bytecode stays valid, because the copies keep their times."""
    shutil.rmtree(root / "mys3d", ignore_errors=True)
    shutil.copytree(ROOT / "mys3d", root / "mys3d")
    shutil.copytree(ROOT / "docs", root / "mys3d" / "manual")


def link_libraries(root: Path) -> None:
    """The node runs with `-S`, so these links are all that it has."""
    for path in Path(site.getsitepackages()[0]).iterdir():
        if path.name != "mys3d":
            (root / path.name).symlink_to(path)


def unlink_libraries(root: Path) -> None:
    for path in filter(Path.is_symlink, list(root.iterdir())):
        path.unlink()


def break_files(root: Path) -> None:
    for folder in list((root / "mys3d").rglob("__pycache__")):
        shutil.rmtree(folder)
    for path in (root / "mys3d").rglob("*"):
        if path.is_file():
            path.unlink()
            path.write_text("{% the new version")


@pytest.fixture
def node(tmp_path: Path) -> Iterator[AskedNode]:
    software = Software(tmp_path / "installed", program=(sys.executable, "-S", "-m", "mys3d"))
    install(software.root)
    link_libraries(software.root)
    keys = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MYS3D_METRICS_OPEN": "true"}
    keys |= {"MINIO_PROMETHEUS_AUTH_TYPE": "public", "MYS3D_BUCKETS": "photos,minio"}
    with AskedNode("n1", tmp_path / "n1", software=software, settings=keys) as started:
        started.start()
        started.wait_until_ready()
        yield started
        assert "Traceback" not in started.log.read_text()
        assert "the new version" not in started.log.read_text()


def get(port: int, path: str, headers: Any = None, method: str = "GET") -> tuple[int, str]:
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request(method, path, headers=dict(headers or {}))
        response = connection.getresponse()
        return response.status, response.read().decode()


def minio_call(node: AskedNode, name: str = "list-canned-policies", method: str = "GET") -> tuple[int, str]:
    request = AWSRequest(method, f"{node.s3}/minio/admin/v3/{name}")
    S3SigV4Auth(Credentials(KEY, SECRET), "s3", "").add_auth(request)
    return get(node.port, f"/minio/admin/v3/{name}", request.headers, method)


def command(node: AskedNode, *words: object, given: str = "", **settings: str) -> tuple[int, str]:
    """By a command line that is not broken."""
    done = Software(ROOT).run(*words, data=node.data, given=given, **settings)
    return done.returncode, done.stdout + done.stderr


def check_s3(node: AskedNode) -> None:
    s3 = node.client(KEY, SECRET)
    for bucket, key in (("photos", "a"), ("minio", "admin/notes")):
        s3.put_object(Bucket=bucket, Key=key, Body=b"x" * 100_000, ChecksumAlgorithm="CRC64NVME")
        assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == b"x" * 100_000
    rule = {"Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 1}}
    s3.put_bucket_lifecycle_configuration(Bucket="photos", LifecycleConfiguration={"Rules": [rule]})
    with pytest.raises(ClientError, match="NoSuchKey"):
        s3.get_object(Bucket="photos", Key="missing")


def check_operation(node: AskedNode) -> None:
    """Health, metrics, and every call that only reads and needs no field."""
    assert node.is_ready()
    assert get(node.port + 1, "/metrics")[0] == get(node.port, "/minio/v2/metrics/cluster")[0] == 200
    eventually(lambda: node.status()["health"] == "healthy", 60, "it has checked its copies", explain=node.log_tail)
    assert "healthy" in command(node, "status")[1]
    for call in CALLS.values():
        has_defaults = len(call.record.__struct_defaults__) == len(call.record.__struct_fields__)
        if call.right is Right.READ and call.method == "POST" and has_defaults and not call.has_bytes:
            try:
                node.ask(call.name)
            except Failure as refusal:
                assert RESTART not in str(refusal), call.name


def test_s3_and_jobs_go_on_and_parts_that_were_not_loaded_ask_for_a_restart(node: AskedNode, tmp_path: Path) -> None:
    break_files(node.software.root)
    check_s3(node)
    check_operation(node)

    for status, text in (get(node.port + 1, "/"), get(node.port + 1, "/static/console.css"), minio_call(node)):
        assert (status, RESTART in text) == (503, True), text
    with pytest.raises(ClientError, match=f"ServiceUnavailable.*{RESTART}"):
        node.client(KEY, SECRET, service="sts").get_caller_identity()
    assert node.output().count("software.replaced") == 1

    with AskedNode("other", tmp_path / "other", settings=node.settings) as other:
        other.start()
        other.wait_until_ready()
        keys = {"AWS_ACCESS_KEY_ID": KEY, "AWS_SECRET_ACCESS_KEY": SECRET}
        code, output = command(node, "import", other.s3, "--yes", **keys)
        assert (code, RESTART in output) == (1, True), output

        words = "replicate", "add", "photos", f"{other.s3}/copies", "--access-key", KEY, "--secret-file", "-"
        assert command(node, *words, given=SECRET)[0] == 0
        copies = other.client(KEY, SECRET)
        eventually(lambda: copies.list_objects_v2(Bucket="copies", Prefix="a")["KeyCount"], 120, "it is replicated")

        install(node.software.root)
        node.stop()
        node.start()
        node.wait_until_ready()
        assert minio_call(node)[0] == 200
        assert command(node, "import", other.s3, "--bucket", "copies", "--no-users", "--yes", **keys)[0] == 0


def test_parts_that_were_loaded_go_on_with_their_own_files(node: AskedNode, tmp_path: Path) -> None:
    assert get(node.port + 1, "/static/console.css")[0] == minio_call(node)[0] == 200
    node.client(KEY, SECRET, service="sts").get_caller_identity()
    break_files(node.software.root)

    assert minio_call(node)[0] == 200
    node.client(KEY, SECRET, service="iam").create_user(UserName="ann")
    address = f"http://127.0.0.1:{node.port + 1}"
    browser = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor())
    browser.addheaders = [("Accept-Language", "fr"), ("Origin", address)]
    with browser.open(address, timeout=60) as response:
        sign_in = response.url.partition("?")[0]
    browser.open(sign_in, urlencode({"access_key": KEY, "secret_key": SECRET}).encode(), timeout=60).close()
    pages = {"access": "Utilisateurs", "help?page=operate/backups": "Backup and restore", "static/icons.css": "<svg"}
    for path, words in pages.items():
        with browser.open(f"{address}/{path}", timeout=60) as response:
            assert words in response.read().decode(), path

    # A scheduled backup is a process of its own, wholly of the new version.
    install(node.software.root)
    (node.software.root / "mys3d" / "new_module.py").touch()
    (tmp_path / "backups").mkdir()
    for words in (("set", tmp_path / "backups", "--every", "1d", "--allow-root-disk"), ("run", "--wait")):
        code, output = command(node, "backup", "schedule", *words)
        assert code == 0, output


def test_a_node_outlives_the_removal_of_its_libraries(node: AskedNode, tmp_path: Path) -> None:
    """As while an environment is created anew. Whether a library was imported by then depends on the time."""
    s3 = node.client(KEY, SECRET)
    with AskedNode("other", tmp_path / "other", settings=node.settings) as other:
        other.start()
        other.wait_until_ready()
        words = "replicate", "add", "photos", f"{other.s3}/copies", "--access-key", KEY, "--secret-file", "-"
        assert command(node, *words, given=SECRET)[0] == 0
        node.stop()
        node.start()
        node.wait_until_ready()
        assert minio_call(node)[0] == 200
        unlink_libraries(node.software.root)

        s3.put_object(Bucket="photos", Key="a", Body=b"x")
        node.wait_until_logged("No module named 'botocore")
        for status, text in (get(node.port + 1, "/metrics"), get(node.port, "/minio/v2/metrics/cluster")):
            assert status == 200 or (status, "cannot be loaded" in text) == (503, True), text
        assert minio_call(node, "service?action=restart", "POST")[0] == 200
        eventually(lambda: node.output().count("event='ready'") == 2, 120, "it has restarted", explain=node.log_tail)

        link_libraries(node.software.root)
        copies = other.client(KEY, SECRET)
        eventually(lambda: copies.list_objects_v2(Bucket="copies", Prefix="a")["KeyCount"], 120, "it is replicated")
