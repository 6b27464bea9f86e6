"""boto3 reads a snapshot."""

import boto3
from botocore.exceptions import ClientError
from told import BUCKET, FOLDER, LARGE, ODD, SMALL, run, step

SNAPSHOT = f"sthree-{BUCKET}--monday"
client = boto3.client("s3")


@step
def list_in_pages():
    client.head_bucket(Bucket=SNAPSHOT)
    for operation, rows in (
        ("list_objects", "Contents"),
        ("list_objects_v2", "Contents"),
        ("list_object_versions", "Versions"),
    ):
        pages = client.get_paginator(operation).paginate(Bucket=SNAPSHOT, PaginationConfig={"PageSize": 1})
        assert [row["Key"] for page in pages for row in page.get(rows, ())] == [ODD, "large"]


@step
def download():
    assert client.get_object(Bucket=SNAPSHOT, Key=ODD, ChecksumMode="ENABLED")["Body"].read() == SMALL
    client.download_file(SNAPSHOT, "large", str(FOLDER / "large"))
    assert (FOLDER / "large").read_bytes() == LARGE


@step
def copy_in_parts():
    client.copy({"Bucket": SNAPSHOT, "Key": "large"}, BUCKET, "large")
    assert client.get_object(Bucket=BUCKET, Key="large")["Body"].read() == LARGE


@step
def a_write_is_refused():
    try:
        client.put_object(Bucket=SNAPSHOT, Key="new", Body=LARGE)
    except ClientError as error:
        refusal = str(error)
    assert "name of a snapshot" in refusal


run(boto3.__version__)
