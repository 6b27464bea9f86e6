"""Each test gets a new account, and finds nothing of the one before."""

import datetime

import pytest
from botocore.exceptions import ClientError

from mys3d.testing.accounts import TEST_KEY, new_account
from mys3d.testing.client import Client
from mys3d.testing.store import Store


def lend(server):
    if not server.is_running:
        server.start()
    return new_account(server, f"http://127.0.0.1:{server.port}")


def names(s3) -> list[str]:
    return [bucket["Name"] for bucket in s3.list_buckets()["Buckets"]]


def test_a_cached_client_acts_as_the_account_of_the_present_test(server, connect) -> None:
    with lend(server) as first:
        s3 = connect(first)
        assert names(s3) == [first.bucket]
        s3.create_bucket(Bucket="uploads")
        s3.put_bucket_versioning(Bucket="uploads", VersioningConfiguration={"Status": "Enabled"})
        s3.put_object(Bucket="uploads", Key="a", Body=b"1")
        s3.delete_object(Bucket="uploads", Key="a")
        s3.create_multipart_upload(Bucket="uploads", Key="b")
        deny = '{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::uploads/*"}]}'  # noqa: E501
        s3.put_bucket_policy(Bucket="uploads", Policy=deny)
    assert server.is_running
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        s3.list_buckets()
    with lend(server) as second:
        assert names(s3) == [second.bucket] != [first.bucket]
        s3.create_bucket(Bucket="uploads")
        assert "Versions" not in s3.list_object_versions(Bucket="uploads")
        with pytest.raises(ClientError, match="SignatureDoesNotMatch"):
            connect(Store(second.endpoint, second.access_key, "wrong")).list_buckets()


def test_the_report_of_a_failed_test_shows_no_secret(server) -> None:
    with lend(server) as account:
        assert account.secret_key not in f"{account!r}{TEST_KEY!r}" and account.access_key in repr(account)


def test_an_account_with_only_its_own_bucket_costs_four_admin_calls(server, connect, monkeypatch) -> None:
    calls, call = [], Client.call
    monkeypatch.setattr(
        Client, "call", lambda self, name, /, **fields: calls.append(name) or call(self, name, **fields)
    )
    with lend(server) as account:
        connect(account).put_object(Bucket=account.bucket, Key="a", Body=b"1")
    assert calls == ["user-create", "key-create", "bucket-create", "user-delete"]
    assert server.is_running


@pytest.mark.slow
@pytest.mark.parametrize("left", ["a locked object", "an IAM user", "a dead store"])
def test_what_cannot_be_deleted_is_gone_with_the_store(server, connect, left: str) -> None:
    with lend(server) as first:
        s3, iam = connect(first), connect(first, "iam")
        s3.create_bucket(Bucket="archive", ObjectLockEnabledForBucket=True)
        if left == "a locked object":
            until = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=1)
            s3.put_object(Bucket="archive", Key="a", ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=until)
        elif left == "an IAM user":
            iam.create_user(UserName="bob")
        else:
            server._process.kill()
            server._process.wait()
    with lend(server) as second:
        s3.create_bucket(Bucket="archive")
        assert names(s3) == ["archive", second.bucket]
        assert iam.list_users()["Users"] == []
