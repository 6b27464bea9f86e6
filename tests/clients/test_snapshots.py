"""Clients read a snapshot as a bucket, and copy from it: `make clients`, or this file with `-m campaign`."""

import os
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.clients.cache import NotInstallable, python_with
from tests.clients.catalogue import chosen
from tests.clients.mc import Mc
from tests.clients.place import Place
from tests.clients.programs import aws_program, contents, rclone_program
from tests.clients.steps import SCRIPTS, Step, Typed, scripted

pytestmark = pytest.mark.campaign

ODD = "a b+c/\u00e9 %2F(x)~.txt"
OBJECTS = {ODD: b"hello, object", "large": bytes(range(256)) * 4096 * 12}  # as in scripts/told.py


def typed_steps(typed: Typed, place: Place, remote: str, *commands: str) -> list[Step]:
    """`remote`: what stands before the name of a bucket. `commands`: to list, to synchronise, and to upload a file."""
    listing, sync, upload = map(str.split, commands)
    bucket, snapshot = f"{remote}{place.bucket}", f"{remote}sthree-{place.bucket}--monday"

    def download(source: str, folder: Path) -> None:
        typed.run(*sync, source, str(folder))
        assert contents(folder) == OBJECTS

    typed.step("list", lambda: typed.run(*listing, snapshot))
    typed.step("download", lambda: download(snapshot, place.folder / "snapshot"))
    typed.step("sync into the bucket", lambda: typed.run(*sync, snapshot, bucket))
    typed.step("the bucket is as it was", lambda: download(bucket, place.folder / "bucket"))
    with pytest.raises(AssertionError, match=r"name of a snapshot|Insufficient permissions|InvalidBucketName"):
        typed.run(*upload, __file__, f"{snapshot}/new")
    return typed.steps


def aws(place: Place) -> list[Step]:
    return typed_steps(aws_program(place), place, "s3://", "s3 ls", "s3 sync --delete", "s3 cp")


def rclone(place: Place) -> list[Step]:
    return typed_steps(rclone_program(place), place, "m:", "lsjson -R", "sync", "copyto")


def mc(place: Place) -> list[Step]:
    client = Mc(place)
    client.set_alias()
    return typed_steps(client.typed, place, "m/", "ls --recursive", "mirror --overwrite --remove", "cp")


def script(name: str, requirement: str) -> Callable[[Place], list[Step]]:
    return lambda place: scripted([str(python_with(requirement)), str(SCRIPTS / name)], place)[1]


READERS = {
    "boto3": script("snapshot_with_boto3.py", "boto3==1.44.5"),
    "minio-py": script("snapshot_with_minio.py", "minio==7.2.20"),
    "aws cli": aws,
    "mc": mc,
    "rclone": rclone,
}


@pytest.mark.parametrize("client", [name for name in chosen(os.environ.get("CLIENTS", "")) if name in READERS])
def test_a_client_reads_a_snapshot(client: str, make_place, clusters) -> None:
    place, cluster = make_place("http"), clusters("http")[0]
    s3 = cluster.client()
    s3.create_bucket(Bucket=place.bucket)
    for key, data in OBJECTS.items():
        s3.put_object(Bucket=place.bucket, Key=key, Body=data)
    assert cluster.command("snapshot", "create", place.bucket, "monday").returncode == 0
    s3.delete_object(Bucket=place.bucket, Key=ODD)
    for key in ("large", "added"):
        s3.put_object(Bucket=place.bucket, Key=key, Body=b"newer")
    try:
        steps = READERS[client](place)
    except NotInstallable as error:
        pytest.skip(str(error))
    assert [step for step in steps if step.fault] == []
