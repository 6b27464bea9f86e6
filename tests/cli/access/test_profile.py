"""Commands through a profile, against a real node whose admin port presents its own certificate."""

import hashlib
import json
from collections.abc import Callable, Iterator
from contextlib import closing
from typing import Any

import pytest

from mys3d.cli import profiles
from mys3d.cli.access import profile as commands
from mys3d.cli.admin_client import first_certificate
from mys3d.cli.failure import Exit
from mys3d.testing.server import Server
from tests.harness.waiting import eventually
from tests.system.conftest import s3_client
from tests.system.machines import suggested

SECRET = "root-secret-key"


@pytest.fixture(scope="module")
def server() -> Iterator[Server]:
    def arguments(port: int) -> list[str]:
        return ["start", "--temporary", "--port", str(port), "--bind", "127.0.0.1"]

    def is_ready(started: Server) -> bool:
        return "serves S3 at" in (started.directory / "log").read_text()

    variables = {"MYS3D_ADMIN_TLS": "true", "MYS3D_ACCESS_KEY": "ROOTKEY", "MYS3D_SECRET_KEY": SECRET}
    with closing(Server(arguments, is_ready, variables)) as started:
        started.start()
        yield started


def fingerprint_of(server: Server) -> str:
    return hashlib.sha256(first_certificate(server.node_directories()[0] / "tls" / "node.pem")).hexdigest()


@pytest.fixture
def add(mys3d: Any, server: Server) -> Callable[..., Any]:
    def run(*more: str, name: str = "nas", key: str = "ROOTKEY", secret: str = SECRET, is_pinned: bool = True) -> Any:
        trust = ["--fingerprint", fingerprint_of(server)] if is_pinned else []
        words = [name, f"https://127.0.0.1:{server.port + 1}", "--access-key", key, "--secret-key-file", "-"]
        return mys3d("profile", "add", *words, *trust, *more, given=secret)

    return run


def test_a_profile_is_added_used_listed_and_removed(mys3d: Any, add: Any, server: Server) -> None:
    assert "writable: yes" in mys3d(*suggested(add().stdout, "status")).stdout
    assert mys3d("bucket", "create", "photos", "--profile", "nas").exit_code == 0
    assert "photos" in mys3d("bucket", "list", "--data", server.node_directories()[0]).stdout
    assert mys3d("health", "--profile", "nas").stdout == "nas ready\n"
    assert mys3d("doctor", "--profile", "nas").exit_code == 0
    assert mys3d("console", "--profile", "nas").stdout.startswith(f"https://127.0.0.1:{server.port + 1}/sign-in#")
    listed = mys3d("profile", "list").stdout + mys3d("profile", "list", "--json").stdout
    assert listed.startswith("NAME") and "ROOTKEY" in listed and SECRET not in listed
    assert (add().exit_code, add("--replace").exit_code) == (Exit.REFUSED, 0)
    assert [mys3d("profile", "remove", "nas").exit_code for _ in range(2)] == [0, Exit.NOT_FOUND]


def test_env_and_handover_name_the_s3_port_on_the_host_of_the_profile(mys3d: Any, add: Any) -> None:
    add()
    values = json.loads(mys3d("env", "--json", "--profile", "nas").stdout)
    handed = json.loads(mys3d("handover", "handed", "--json", "--profile", "nas").stdout)
    assert handed["endpoint"] == values["AWS_ENDPOINT_URL"]
    client = s3_client(handed["endpoint"], values["AWS_ACCESS_KEY_ID"], values["AWS_SECRET_ACCESS_KEY"])
    assert client.list_objects_v2(Bucket="handed")["KeyCount"] == 0


def test_another_key_has_only_its_permissions_and_follows_its_rotation(mys3d: Any, add: Any) -> None:
    add()
    mys3d("user", "create", "ann", "--profile", "nas")
    key = json.loads(mys3d("key", "create", "ann", "--json", "--profile", "nas").stdout)
    assert "may use only" in add(name="ann", key=key["access_key"], secret=key["secret_key"]).stderr
    refused = mys3d("key", "root", "--profile", "ann")
    assert (refused.exit_code, "mys3d:ShowRootKey" in refused.stderr, SECRET in refused.output) == (5, True, False)
    assert "ann" in mys3d("audit", "--refused", "--profile", "nas").stdout

    statement = {"Effect": "Allow", "Action": ["mys3d:Status", "mys3d:RotateSecrets"], "Resource": "*"}
    policy = json.dumps({"Version": "2012-10-17", "Statement": [statement]})
    assert mys3d("user", "attach", "ann", "own", "--file", "-", "--profile", "nas", given=policy).exit_code == 0
    assert mys3d("key", "rotate", key["access_key"], "--profile", "ann").exit_code == 0
    assert profiles.read_profile("ann").secret_key != key["secret_key"]
    eventually(lambda: mys3d("status", "--profile", "nas").exit_code == 0, 60, "the new node has checked its copies")
    assert [mys3d(word, "--profile", "ann").exit_code for word in ("status", "token")] == [0, Exit.DENIED]

    mys3d("key", "disable", key["access_key"], "--profile", "nas")
    assert mys3d("status", "--profile", "ann").exit_code == Exit.DENIED


def test_the_key_of_one_bucket_searches_that_bucket_alone(mys3d: Any, add: Any, server: Server) -> None:
    add()
    handed = json.loads(mys3d("handover", "searched", "--json", "--profile", "nas").stdout)
    client = s3_client(f"http://127.0.0.1:{server.port}", "ROOTKEY", SECRET)
    client.create_bucket(Bucket="foreign")
    for bucket in ("searched", "foreign"):
        client.put_object(Bucket=bucket, Key="a/b.txt", Body=b"123", Tagging="k=v")
    add(name="own", key=handed["access_key"], secret=handed["secret_key"])
    found = json.loads(mys3d("find", "--tag", "k=v", "--json", "--profile", "own").stdout)
    assert (found["bucket"], found["key"], found["tags"]) == ("searched", "a/b.txt", {"k": "v"})
    assert json.loads(mys3d("du", "--json", "--profile", "own").stdout)["total"]["objects_bytes"] == 3
    assert mys3d("du", "foreign", "--profile", "own").exit_code == Exit.DENIED


@pytest.mark.parametrize(("wrong", "words"), [({"secret": "other"}, "secret key is wrong"), ({"key": "K"}, "not have")])
def test_a_key_that_the_node_refuses_is_not_saved(add: Any, wrong: dict[str, str], words: str) -> None:
    result = add(**wrong)
    assert (result.exit_code, words in result.stderr, profiles.names()) == (Exit.DENIED, True, [])


def test_an_unknown_certificate_needs_a_confirmation(add: Any, server: Server, monkeypatch: Any) -> None:
    result = add(is_pinned=False)
    assert (result.exit_code, profiles.names()) == (Exit.DENIED, [])
    assert fingerprint_of(server) in result.stderr.replace(":", "").lower()
    monkeypatch.setattr(commands, "has_terminal", lambda: True)
    monkeypatch.setattr(commands, "ask_yes", lambda *_, **__: True)
    assert add(is_pinned=False).exit_code == 0
    assert profiles.read_profile("nas").fingerprint == fingerprint_of(server)


def test_the_s3_port_is_said_not_to_be_the_admin_port(mys3d: Any, server: Server) -> None:
    words = ["nas", f"http://127.0.0.1:{server.port}", "--access-key", "ROOTKEY", "--secret-key-file", "-"]
    assert "one above the S3 port" in mys3d("profile", "add", *words, given=SECRET).stderr


@pytest.mark.parametrize(
    ("words", "code", "said"),
    [
        ("nas:9001", 2, "https://HOST:PORT"),
        ("https://me:password@nas", 2, "https://HOST:PORT"),
        ("https://nas:99999", 2, "https://HOST:PORT"),
        ("https://[::::]", 2, "https://HOST:PORT"),
        ("http://nas.invalid:9001", 7, "--allow-http"),
        ("http://localhost --fingerprint ab", 2, "need an https:// URL"),
        ("https://localhost --fingerprint ab", 2, "64 hex digits"),
        ("https://localhost --access-key KEY", 2, "--secret-key-file"),
    ],
)
def test_mistakes_are_refused_before_a_connection(mys3d: Any, words: str, code: int, said: str) -> None:
    result = mys3d("profile", "add", "nas", *words.split())
    assert (result.exit_code, said in result.stderr, "password" in result.stderr) == (code, True, False)
