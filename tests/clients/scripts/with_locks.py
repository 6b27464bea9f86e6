"""Backups that cannot be changed, the way backup software keeps them.

A versioned bucket with locks, a retention for each part of a backup, which is extended while the part is needed, and
removal of versions once it has ended.
"""

import io
from datetime import UTC, datetime, timedelta

import boto3
from told import BUCKET, ENDPOINT, LARGE, SMALL, TRUSTED, run, step

s3 = boto3.client("s3", endpoint_url=ENDPOINT, verify=TRUSTED)
WHOLE = datetime.now(UTC).replace(microsecond=0)
UNTIL = WHOLE + timedelta(days=14)
LATER = WHOLE + timedelta(days=24)
PARTS = [f"Veeam/Backup/main/blocks/{number:08x}.blk" for number in range(12)]
versions = {}


def refused(call, *codes, **fields):
    try:
        call(**fields)
    except s3.exceptions.ClientError as error:
        assert error.response["Error"]["Code"] in codes, error
    else:
        raise AssertionError("it was allowed")


@step
def create_bucket_with_locks():
    s3.create_bucket(Bucket=BUCKET, ObjectLockEnabledForBucket=True)
    assert s3.get_bucket_versioning(Bucket=BUCKET)["Status"] == "Enabled"
    found = s3.get_object_lock_configuration(Bucket=BUCKET)["ObjectLockConfiguration"]
    assert found == {"ObjectLockEnabled": "Enabled"}  # a default retention is what such software refuses


@step
def store_each_part_with_its_retention():
    for key in PARTS:
        made = s3.put_object(
            Bucket=BUCKET, Key=key, Body=SMALL, ObjectLockMode="COMPLIANCE", ObjectLockRetainUntilDate=UNTIL
        )
        versions[key] = made["VersionId"]
    extra = {"ObjectLockMode": "COMPLIANCE", "ObjectLockRetainUntilDate": UNTIL}
    s3.upload_fileobj(io.BytesIO(LARGE), BUCKET, "Veeam/Backup/main/large.blk", ExtraArgs=extra)
    found = s3.head_object(Bucket=BUCKET, Key="Veeam/Backup/main/large.blk")
    assert (found["ObjectLockMode"], found["ObjectLockRetainUntilDate"]) == ("COMPLIANCE", UNTIL)


@step
def nothing_of_it_can_be_removed():
    key = PARTS[0]
    refused(s3.delete_object, "AccessDenied", Bucket=BUCKET, Key=key, VersionId=versions[key])
    wanted = [{"Key": key, "VersionId": version} for key, version in versions.items()]
    found = s3.delete_objects(Bucket=BUCKET, Delete={"Objects": wanted})
    assert len(found["Errors"]) == len(PARTS)
    shorter = {"Mode": "COMPLIANCE", "RetainUntilDate": UNTIL - timedelta(days=1)}
    refused(s3.put_object_retention, "AccessDenied", Bucket=BUCKET, Key=key, Retention=shorter)
    refused(s3.delete_bucket, "BucketNotEmpty", Bucket=BUCKET)


@step
def extend_the_retention_of_what_is_still_needed():
    longer = {"Mode": "COMPLIANCE", "RetainUntilDate": LATER}
    for key in PARTS[:6]:
        s3.put_object_retention(Bucket=BUCKET, Key=key, VersionId=versions[key], Retention=longer)
        found = s3.get_object_retention(Bucket=BUCKET, Key=key, VersionId=versions[key])["Retention"]
        assert found == longer


@step
def read_a_backup_whose_names_were_deleted():
    s3.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": key} for key in PARTS]})
    pages = s3.get_paginator("list_object_versions").paginate(Bucket=BUCKET, Prefix="Veeam/Backup/main/blocks/")
    kept = {found["Key"]: found["VersionId"] for page in pages for found in page["Versions"]}
    assert kept == versions
    for key, version in kept.items():
        assert s3.get_object(Bucket=BUCKET, Key=key, VersionId=version)["Body"].read() == SMALL


@step
def remove_what_is_needed_no_longer():
    until = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=2)
    made = s3.put_object(
        Bucket=BUCKET, Key="short", Body=SMALL, ObjectLockMode="GOVERNANCE", ObjectLockRetainUntilDate=until
    )
    waiter = {"Bucket": BUCKET, "Key": "short", "VersionId": made["VersionId"]}
    while datetime.now(UTC) <= until:
        refused_or_gone(waiter, until)
    s3.delete_object(**waiter)
    refused(s3.head_object, "404", Bucket=BUCKET, Key="short")


def refused_or_gone(wanted, until):
    """Before its time a version stays. The last request may be sent before the retention ends, and arrive after."""
    try:
        s3.delete_object(**wanted)
    except s3.exceptions.ClientError as error:
        assert error.response["Error"]["Code"] == "AccessDenied"
    else:
        assert datetime.now(UTC) >= until, "it was deleted during its retention"


run(boto3.__version__)
