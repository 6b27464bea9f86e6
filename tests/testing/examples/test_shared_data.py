import boto3
import pytest


@pytest.fixture(scope="session")
def photos(mys3d_shared):
    boto3.client("s3").put_object(Bucket=mys3d_shared.bucket, Key="cat.jpg", Body=b"cat")
    return mys3d_shared.bucket


def test_listing(photos):
    assert boto3.client("s3").list_objects_v2(Bucket=photos)["KeyCount"] == 1
