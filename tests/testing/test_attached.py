"""Accounts on a store that someone else runs."""

import datetime
import itertools
import json
import socket
import subprocess
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from http.client import HTTPMessage
from http.server import BaseHTTPRequestHandler, HTTPServer

import pytest
from botocore.exceptions import ClientError

from mys3d.testing import attached
from mys3d.testing.accounts import Key
from mys3d.testing.attached import AttachedStore
from mys3d.testing.client import Client, Response
from mys3d.testing.errors import StoreError
from mys3d.testing.server import Server
from mys3d.testing.store import ROOT_KEY, Store
from tests.testing.test_identities import TRUST

READY = (200, json.dumps({"status": "ok", "reasons": []}))
STARTING = (503, json.dumps({"status": "unavailable", "reasons": ["no leader"]}))


def attach(endpoint: str, admin_endpoint: str = "") -> AttachedStore:
    return AttachedStore(endpoint, admin_endpoint, ROOT_KEY, ROOT_KEY)


def contents(admin) -> list[str]:
    return [each["name"] for call in ("user-list", "bucket-list") for each in admin.call(call)]


@contextmanager
def other_server(*responses: tuple[int, str]) -> Iterator[tuple[str, list[str | None]]]:
    """Its URL, and the header Authorization of each request. The last response is repeated."""
    seen: list[str | None] = []

    class Handler(BaseHTTPRequestHandler):
        def respond(self) -> None:
            self.rfile.read(int(self.headers.get("Content-Length", 0)))
            status, body = responses[min(len(seen), len(responses) - 1)]
            seen.append(self.headers["Authorization"])
            self.wfile.write(f"HTTP/1.0 {status} -\r\nx-amz-request-id: 1\r\n\r\n{body}".encode())

        do_GET = do_HEAD = do_POST = respond  # noqa: N815

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            yield f"http://127.0.0.1:{server.server_port}", seen
        finally:
            server.shutdown()


def test_two_runs_touch_only_their_own_accounts(endpoint, admin, connect) -> None:
    root = connect(Store(endpoint))
    root.create_bucket(Bucket="test-0123456789ab")
    before = contents(admin)
    with attach(endpoint).new_account(Key(), pytest.fail) as first:
        connect(first).put_object(Bucket=first.bucket, Key="a")
        with attach(f"{endpoint}/").new_account(Key(), pytest.fail) as second:
            connect(second).create_bucket(Bucket=f"{first.bucket}-of-the-second")
        assert connect(first).head_object(Bucket=first.bucket, Key="a")
    assert contents(admin) == before
    root.delete_bucket(Bucket="test-0123456789ab")


def test_a_lock_is_reported_and_keeps_nothing_else(endpoint, admin, connect) -> None:
    store, key, reports = attach(endpoint), Key(), []
    with store.new_account(key, reports.append) as first:
        s3, locked = connect(first), f"{first.bucket}-locked"
        s3.create_bucket(Bucket=locked, ObjectLockEnabledForBucket=True)
        until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
        s3.put_object(Bucket=locked, Key="a", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
        s3.put_object(Bucket=locked, Key="b")
        connect(first, "iam").create_user(UserName="bob")
    (report,) = reports
    assert report.startswith(f"the account {first.bucket} stays on {endpoint}, with the bucket {locked} (")
    assert {
        each["name"]: each["objects_count"] for each in admin.call("bucket-list") if first.bucket in each["name"]
    } == {locked: 1}
    assert [
        user["access_keys"] for user in admin.call("user-list") if first.bucket in (user["name"], user["account"])
    ] == [[]]
    with store.new_account(key, pytest.fail) as second:
        assert [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]] == [second.bucket]


@pytest.mark.slow
def test_the_steps_of_the_reference_remove_an_account_that_stays(server, endpoint, admin, connect) -> None:
    before, reports = contents(admin), []
    with attach(endpoint).new_account(Key(), reports.append) as account:
        s3, locked = connect(account), f"{account.bucket}-locked"
        s3.create_bucket(Bucket=locked, ObjectLockEnabledForBucket=True)
        until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
        s3.put_object(Bucket=locked, Key="held", ObjectLockLegalHoldStatus="ON")
        s3.put_object(Bucket=locked, Key="retained", ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until)
    root = connect(Store(endpoint))
    versions = root.list_object_versions(Bucket=locked)["Versions"]
    held, retained = ({"Bucket": locked, "Key": each["Key"], "VersionId": each["VersionId"]} for each in versions)
    root.put_object_legal_hold(**held, LegalHold={"Status": "OFF"})
    root.delete_object(**retained, BypassGovernanceRetention=True)
    for words in (["bucket", "delete", locked, "--yes"], ["user", "delete", account.bucket]):
        subprocess.run([sys.executable, "-m", "mys3d", *words, "--data", server.node_directories()[0]], check=True)
    assert len(reports) == 1 and contents(admin) == before


@pytest.mark.slow
def test_a_store_with_its_own_key_and_region_is_emptied_whatever_a_policy_denies(connect) -> None:
    variables = {"MYS3D_ACCESS_KEY": "admin", "MYS3D_SECRET_KEY": "a-long-secret", "MYS3D_REGION": "eu-north-1"}
    words = ["start", "--temporary", "--bind", "127.0.0.1", "--port"]
    with closing(
        Server(lambda port: [*words, str(port)], lambda each: bool(each.node_directories()), variables)
    ) as node:
        node.start()
        store = AttachedStore(f"http://127.0.0.1:{node.port}", "", "admin", "a-long-secret")
        with store.new_account(Key(), pytest.fail) as account:
            assert account.region == "eu-north-1"
            s3, arn = connect(account), f"arn:aws:s3:::{account.bucket}"
            s3.put_object(Bucket=account.bucket, Key="a")
            deny = {"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": [arn, f"{arn}/*"]}
            s3.put_bucket_policy(Bucket=account.bucket, Policy=json.dumps({"Statement": [deny]}))
            connect(account, "iam").create_group(GroupName="readers")
        assert contents(Client(f"http://127.0.0.1:{node.port + 1}", "admin", "a-long-secret")) == []


def test_an_account_that_cannot_be_completed_is_removed(endpoint, admin) -> None:
    store, key = attach(endpoint), Key()
    with store.new_account(key, pytest.fail):
        before = contents(admin)
        with pytest.raises(StoreError, match="refused key-create"), store.new_account(key, pytest.fail):
            pass
        assert contents(admin) == before


def fail_request(patch: pytest.MonkeyPatch, fails: Callable[[str], bool], is_applied: bool = False) -> None:
    """Signed requests for whose target `fails` is true get 503, or time out after they were carried out."""
    request = Client.request

    def failing(self, method: str, target: str, *more, **options) -> Response:
        if not fails(target):
            return request(self, method, target, *more, **options)
        if not is_applied:
            return Response(503, HTTPMessage(), b'{"error": "busy"}')
        request(self, method, target, *more, **options)
        raise StoreError("timed out")

    patch.setattr(Client, "request", failing)


@pytest.mark.parametrize("is_applied", [False, True])
def test_whichever_request_fails_the_next_test_has_the_key_and_nothing_stays(
    endpoint, admin, connect, is_applied: bool
) -> None:
    store, key, before = attach(endpoint), Key(), contents(admin)
    iam = connect(Store(endpoint, key.access_key, key.secret_key), "iam")
    for failing in itertools.count():
        numbers = itertools.count(-failing)
        with pytest.MonkeyPatch.context() as patch, suppress(StoreError):
            fail_request(patch, lambda _, numbers=numbers: next(numbers) == 0, is_applied)
            with store.new_account(key, pytest.fail):
                iam.create_group(GroupName="readers")
        with store.new_account(key, pytest.fail):
            pass
        assert contents(admin) == before, failing
        if next(numbers) <= 0:
            break
    assert failing > 10


def test_an_account_that_keeps_failing_loses_its_keys_and_is_reported_at_the_end(
    endpoint, admin, connect, monkeypatch
) -> None:
    store, key, reports, before = attach(endpoint), Key(), [], contents(admin)
    fail_request(monkeypatch, lambda target: target == "/")  # IAM
    with store.new_account(key, pytest.fail) as first:
        (iam := connect(first, "iam")).create_group(GroupName="readers")
    with pytest.raises(ClientError, match="InvalidClientTokenId"):
        iam.list_groups()
    with store.new_account(key, pytest.fail):
        store.close(reports.append)
        assert iam.list_groups()["Groups"] == []
    (report,) = reports
    assert report.startswith(f"the account {first.bucket} may stay on {endpoint}") and "503" in report
    monkeypatch.undo()
    store.close(pytest.fail)
    assert contents(admin) == before


def test_a_store_that_is_down_gets_no_further_accounts(endpoint, monkeypatch) -> None:
    store, key, reports = attach(endpoint), Key(), []
    fail_request(monkeypatch, lambda _: True)
    for _ in range(3):
        with pytest.raises(StoreError, match="status 503"), store.new_account(key, pytest.fail):
            pass
    store.close(reports.append)
    assert len(reports) == 1


def test_an_account_that_has_deleted_its_own_key_is_deleted_with_its_role(endpoint, admin, connect) -> None:
    before = contents(admin)
    with attach(endpoint).new_account(Key(), pytest.fail) as account:
        iam = connect(account, "iam")
        iam.create_role(RoleName="reader", AssumeRolePolicyDocument=TRUST)
        iam.delete_access_key(AccessKeyId=account.access_key)
    assert contents(admin) == before


@pytest.mark.parametrize("response", [(400, "<Error/>"), (200, "{}"), (200, "[]"), (302, ""), (503, "busy")])
def test_another_server_on_either_port_gets_no_signed_request(endpoint, admin, response) -> None:
    with other_server(response) as (other, seen):
        for ports in ((other, admin.endpoint), (endpoint, other)):
            with pytest.raises(StoreError, match=f"{other} is not mys3d"):
                attach(*ports)
    assert seen == [None, None]


@pytest.mark.parametrize(("status", "said"), [(404, "belongs to another store"), (503, "found status 503")])
def test_an_account_that_the_s3_port_does_not_show_is_removed(admin, status: int, said: str) -> None:
    before = contents(admin)
    with other_server(READY, (status, "")) as (other, _), pytest.raises(StoreError, match=said):
        attach(other, admin.endpoint).new_account(Key(), pytest.fail).__enter__()
    assert contents(admin) == before


def test_the_admin_port_as_the_endpoint_is_blamed_on_that_option(admin) -> None:
    for admin_endpoint in (admin.endpoint, ""):
        with pytest.raises(StoreError, match=f"^{admin.endpoint} is not the S3 port .*: correct --mys3d-endpoint$"):
            attach(admin.endpoint, admin_endpoint)


def test_a_store_that_starts_is_awaited_but_not_for_ever(admin, monkeypatch) -> None:
    with other_server(STARTING, STARTING, READY) as (starting, seen):
        attach(starting, admin.endpoint)
    assert len(seen) == 4  # the last one asks whether it is the S3 port
    monkeypatch.setattr(attached, "_READY_SECONDS", 0.1)
    with other_server(STARTING) as (stuck, _), pytest.raises(StoreError, match="is not ready: no leader"):
        attach(stuck, admin.endpoint)


def test_a_closed_port_says_what_to_do(endpoint, monkeypatch) -> None:
    monkeypatch.setattr(attached, "_READY_SECONDS", 0.1)
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        nowhere = f"http://127.0.0.1:{closed.getsockname()[1]}"
        with pytest.raises(StoreError, match=r"does not respond.*start the store"):
            attach(nowhere, nowhere)
        with pytest.raises(StoreError, match=r"does not respond.*MYS3D_ADMIN_BIND"):
            attach(endpoint, nowhere)


@pytest.mark.parametrize(
    "form", ["{}", "ftp://{}", "http://{}/bucket", "http://{}x", "http://user:secret@{}", "http://{}?a", "http://["]
)
def test_a_malformed_endpoint_is_refused(server, form: str) -> None:
    with pytest.raises(StoreError, match="expected an endpoint such as"):
        attach(form.format(f"127.0.0.1:{server.port}"))
