"""minio-py reads a snapshot."""

from importlib.metadata import version

from minio import Minio
from minio.commonconfig import CopySource
from told import BUCKET, ENDPOINT, KEY, LARGE, ODD, SECRET, SMALL, run, step

SNAPSHOT = f"sthree-{BUCKET}--monday"
client = Minio(ENDPOINT.split("://")[1], KEY, SECRET, secure=False)


@step
def list_and_get():
    assert client.bucket_exists(SNAPSHOT)
    assert [each.object_name for each in client.list_objects(SNAPSHOT, recursive=True)] == [ODD, "large"]
    assert client.get_object(SNAPSHOT, ODD).read() == SMALL


@step
def copy():
    client.copy_object(BUCKET, "large", CopySource(SNAPSHOT, "large"))
    assert client.get_object(BUCKET, "large").read() == LARGE


run(version("minio"))
