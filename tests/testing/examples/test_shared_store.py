import boto3
import pytest

try:
    from pytest_mys3d import temporary_store
except ModuleNotFoundError:  # only the distribution mys3d is installed
    from mys3d.testing import temporary_store


@pytest.fixture(scope="session")
def s3():
    with temporary_store("uploads") as store:
        yield boto3.client(
            "s3",
            endpoint_url=store.endpoint,
            aws_access_key_id=store.access_key,
            aws_secret_access_key=store.secret_key,
            region_name=store.region,
        )


def test_the_bucket_exists(s3):
    assert s3.list_objects_v2(Bucket="uploads")["KeyCount"] == 0
