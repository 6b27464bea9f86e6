"""A gateway follows what changes in its node."""

from pathlib import Path

import pytest
from botocore.exceptions import ClientError

from tests.node.gateways.running import Running, rest_of, running


def test_a_key_works_at_once_across_a_rotation_and_ends_at_once(plain: Running) -> None:
    plain.admin("rotate")
    plain.admin("user-create", name="ann")
    plain.admin("key-create", user="ann", access_key="ANNKEY", secret_key="the-secret-of-ann")
    ann = plain.client("ANNKEY", "the-secret-of-ann")
    ann.create_bucket(Bucket="of-ann")
    ann.put_object(Bucket="of-ann", Key="k")
    plain.admin("key-delete", access_key="ANNKEY")
    with pytest.raises(ClientError, match="InvalidAccessKeyId"):
        ann.get_object(Bucket="of-ann", Key="k")


def test_a_write_without_a_barrier_sees_a_bucket_that_was_just_created_again(plain: Running) -> None:
    bucket = plain.bucket()
    for _ in range(3):
        assert plain.s3.put_object(Bucket=bucket, Key="k")["ETag"]
        plain.s3.delete_object(Bucket=bucket, Key="k")
        plain.s3.delete_bucket(Bucket=bucket)
        plain.s3.create_bucket(Bucket=bucket)


@pytest.mark.slow
def test_a_part_is_committed_only_while_the_secret_of_root_is_valid(tmp_path: Path) -> None:
    with running(tmp_path) as node:
        place = {"Bucket": node.bucket(), "Key": "k"}
        place["UploadId"] = node.s3.create_multipart_upload(**place)["UploadId"]
        more = "Content-Length: 4\r\nExpect: 100-continue\r\nConnection: close\r\n"
        for number, keep_seconds, status in ((1, 3600, b"200"), (2, 0, b"503")):
            with node.connect() as connection:
                connection.sendall(node.head("PUT", "upload_part", more, **place, PartNumber=number))
                assert b" 100 " in connection.recv(1024)
                (key,) = node.admin("key-rotate", keep_seconds=keep_seconds)["keys"]
                connection.sendall(b"part")
                assert rest_of(connection).split()[1] == status
        parts = node.client(key["access_key"], key["secret_key"]).list_parts(**place)["Parts"]
        assert [part["PartNumber"] for part in parts] == [1]
