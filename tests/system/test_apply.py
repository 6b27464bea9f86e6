"""A store that is ready after its first start, as docs/deploy/apply.md says, and after any crash in the middle of
it."""

import json
import re
import subprocess
import sys
import urllib.request
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError

PAGE = Path(__file__).resolve().parents[2] / "docs" / "deploy" / "apply.md"
ROOT = {"MYS3D_ACCESS_KEY": "ROOTKEY", "MYS3D_SECRET_KEY": "root-secret-key"}
Node = subprocess.Popen[str]


@pytest.fixture
def run(tools: Any, tmp_path: Path) -> Iterator[Callable[..., Node]]:
    """Start one node on the files of this test. All are stopped at the end."""
    started: list[Node] = []

    def start(port: int | None, data: str = "data", **variables: str) -> Node:
        words = ["start", "--data", data, "--bind", "127.0.0.1", "--apply", "declared.toml"]
        words += [] if port is None else ["--port", str(port)]
        with (tmp_path / "log").open("a") as log:
            process = subprocess.Popen(
                [sys.executable, "-m", "mys3d", *words],
                env=tools.clean_environment() | ROOT | variables, cwd=tmp_path, stdout=subprocess.PIPE, stderr=log,
                text=True,
            )  # fmt: skip
        started.append(process)
        return process

    yield start
    for process in started:
        process.kill()
        process.communicate()


def ready(process: Node) -> None:
    assert process.stdout is not None
    line = process.stdout.readline()
    assert "serves S3" in line, line


def stop(process: Node) -> None:
    process.terminate()
    assert process.wait(30) == 0


@pytest.mark.slow
def test_the_example_of_the_page_makes_a_store_ready(tools: Any, run: Any, tmp_path: Path) -> None:
    example, commands, *_ = re.findall(r"^```(?:toml|sh)\n(.*?)^```", PAGE.read_text(), re.DOTALL | re.MULTILINE)
    (tmp_path / "declared.toml").write_text(example)
    subprocess.run(["bash", "-ec", commands.partition("export")[0]], cwd=tmp_path, check=True)
    port = tools.free_port_run()
    endpoint = f"http://127.0.0.1:{port}"
    node = run(port, APP_SECRET="a-secret-of-the-app")
    ready(node)

    root, app = (tools.s3_client(endpoint, *key) for key in ((*ROOT.values(),), ("app", "a-secret-of-the-app")))
    assert root.get_bucket_versioning(Bucket="photos")["Status"] == "Enabled"
    assert root.get_bucket_tagging(Bucket="photos")["TagSet"] == [{"Key": "team", "Value": "web"}]
    root.put_object(Bucket="photos", Key="a.txt", Body=b"hello")
    assert urllib.request.urlopen(f"{endpoint}/photos/a.txt").read() == b"hello"
    app.put_object(Bucket="uploads", Key="b", Body=b"hello")
    with pytest.raises(ClientError, match="AccessDenied"):
        app.put_object(Bucket="photos", Key="b", Body=b"hello")
    for name in ("ANNSKEY", "BACKUP"):
        secret = {"ANNSKEY": "ann.secret", "BACKUP": "backup.secret"}[name]
        client = tools.s3_client(endpoint, name, (tmp_path / secret).read_text().strip())
        assert client.get_object(Bucket="photos", Key="a.txt")["Body"].read() == b"hello"
        with pytest.raises(ClientError, match="AccessDenied"):
            client.delete_object(Bucket="photos", Key="a.txt")

    root.delete_bucket_policy(Bucket="photos")
    stop(node)
    ready(run(port))  # without the secret of the app
    words = ("apply", str(tmp_path / "declared.toml"), "--dry-run", "--data", str(tmp_path / "data"))
    assert tools.run_mys3d(*words).stdout == "photos: public is none here, read in the file: left as it is\n"


@pytest.mark.slow
def test_a_node_that_is_killed_in_the_middle_completes_it(tools: Any, run: Any, tmp_path: Path) -> None:
    names, port = [f"bucket-{number:03}" for number in range(100)], tools.free_port_run()
    (tmp_path / "declared.toml").touch()
    first = run(port)  # later ones answer while they add
    ready(first)
    stop(first)
    (tmp_path / "declared.toml").write_text(
        "".join(f'[buckets.{name}]\npublic = "read"\nversioning = true\n' for name in names)
    )
    client = tools.s3_client(f"http://127.0.0.1:{port}", *ROOT.values())

    def buckets() -> list[str]:
        try:
            return [each["Name"] for each in client.list_buckets()["Buckets"]]
        except Exception:  # noqa: BLE001 # the node does not answer yet
            return []

    for least in (1, 30, 60):
        node = run(port)
        tools.eventually(lambda least=least: len(buckets()) >= least, 60, f"{least} buckets", pause=0.001)
        node.kill()
        node.wait()
    ready(run(port))
    assert buckets() == names
    for name in names:
        assert client.get_bucket_versioning(Bucket=name).get("Status") == "Enabled", name
        assert client.get_bucket_policy_status(Bucket=name)["PolicyStatus"]["IsPublic"], name


@pytest.mark.slow
def test_three_nodes_with_the_same_file_start_at_once(tools: Any, run: Any, tmp_path: Path) -> None:
    (tmp_path / "declared.toml").write_text(
        '[buckets.photos]\n[users.ann]\npolicies = ["read-only"]\nkeys.K = { new_secret_file = "k" }\n'
    )
    cluster = tools.start_dev(tmp_path / "data", tools.free_port_run())
    cluster.stop()
    nodes = [run(None, f"data/{name}") for name in cluster.names]
    for node in nodes:
        ready(node)
    found = json.loads(cluster.command("user", "list", "--json").stdout)
    assert [(each["name"], each["access_keys"]) for each in found] == [("ann", ["K"])]
    client = tools.s3_client(cluster.node("n2")["s3"], "K", (tmp_path / "k").read_text().strip())
    client.list_buckets()
    assert "photos" in [each["Name"] for each in cluster.client("n3").list_buckets()["Buckets"]]
    assert (tmp_path / "log").read_text().count("'bucket photos'") >= 1


def derived_clients(tools: Any, endpoint: str, data: tuple[str, ...]) -> list[Any]:
    """With a key of the user `app` that is made by hand, and with a session of that key."""
    made = json.loads(tools.run_mys3d("key", "create", "app", "--json", *data).stdout)
    by_hand = {"aws_access_key_id": made["access_key"], "aws_secret_access_key": made["secret_key"]}
    sts = boto3.client("sts", endpoint_url=endpoint, region_name="us-east-1", **by_hand)
    got = sts.get_session_token()["Credentials"]
    names = {
        "aws_access_key_id": "AccessKeyId",
        "aws_secret_access_key": "SecretAccessKey",
        "aws_session_token": "SessionToken",
    }
    return [
        boto3.client("s3", endpoint_url=endpoint, region_name="us-east-1", **keys)
        for keys in (by_hand, {name: got[field] for name, field in names.items()})
    ]


@pytest.mark.slow
def test_the_managed_file_of_the_reference_from_its_first_revision_to_a_restore(
    tools: Any, run: Any, tmp_path: Path
) -> None:
    page = (PAGE.parents[1] / "reference" / "declared-file.md").read_text()
    first, file, port = (
        page.partition("```toml\n")[2].partition("```")[0],
        tmp_path / "declared.toml",
        tools.free_port_run(),
    )
    endpoint, data = f"http://127.0.0.1:{port}", ("--data", str(tmp_path / "data"))
    file.write_text(first)
    (tmp_path / "app.secret").write_text("the-first-secret\n")
    (tmp_path / "hook.token").write_text("a-token\n")
    ready(node := run(port))
    root, app = (tools.s3_client(endpoint, *key) for key in ((*ROOT.values(),), ("app", "the-first-secret")))
    written = app.put_object(Bucket="uploads", Key="tmp/a", Body=b"hello")
    assert written["ServerSideEncryption"] == "AES256" and 'rule-id="temporary"' in written["Expiration"]
    assert root.get_bucket_cors(Bucket="uploads")["CORSRules"][0]["AllowedMethods"] == ["GET", "PUT"]
    assert root.get_bucket_notification_configuration(Bucket="uploads")["QueueConfigurations"]
    assert root.get_bucket_website(Bucket="site")["IndexDocument"] == {"Suffix": "index.html"}
    root.put_object(Bucket="records", Key="a", Body=b"hello")
    assert root.head_object(Bucket="records", Key="a")["ObjectLockMode"] == "GOVERNANCE"

    def apply(text: str, *more: str) -> Any:
        file.write_text(text)
        return json.loads(tools.run_mys3d("apply", str(file), "--json", *(more or data)).stdout)

    clients = derived_clients(tools, endpoint, data)
    (tmp_path / "app.secret").write_text("the-second-secret\n")
    assert apply(first)["outcome"] == "refused"
    assert apply(first.replace("revision = 1", "revision = 2"))["outcome"] == "applied"
    with pytest.raises(ClientError, match="SignatureDoesNotMatch"):
        app.list_objects_v2(Bucket="uploads")
    clients.append(tools.s3_client(endpoint, "app", "the-second-secret"))
    assert all(each.list_objects_v2(Bucket="uploads")["KeyCount"] == 1 for each in clients)

    many = "".join(
        f"[buckets.bucket-{number}]\ntags = {{ a = '{'x' * 250}', b = '{'y' * 250}' }}\n" for number in range(130)
    )
    third = first.replace("revision = 1", "revision = 3").partition("[users.app]")[0] + many + "[end]\n"
    assert len(apply(third)["added"]) == 130 and len(third) > 64 * 1024
    stop(node)
    file.write_text(first)
    ready(node := run(port))
    for client in clients:
        with pytest.raises(ClientError, match=r"AccessDenied|InvalidAccessKeyId"):
            client.list_objects_v2(Bucket="uploads")
    problems = json.loads(tools.run_mys3d("status", "--json", *data).stdout)["problems"]
    assert "file-ignored" in [each["template"] for each in problems]

    tools.run_mys3d("backup", str(tmp_path / "backup"), *data).check_returncode()
    stop(node)
    restored = ("--data", str(tmp_path / "restored"))
    words = ["restore", str(tmp_path / "backup"), *restored, "--bind", "127.0.0.1", "--port", str(port), "--yes"]
    subprocess.run(
        [sys.executable, "-m", "mys3d", *words], env=tools.clean_environment() | ROOT, check=True, timeout=120
    )
    ready(run(port, "restored"))
    assert [apply(text, *restored)["outcome"] for text in (first, third)] == ["ignored", "unchanged"]
