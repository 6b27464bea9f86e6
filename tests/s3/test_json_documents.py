"""The JSON of the AWS CLI is read as the XML that an SDK makes of it."""

from typing import Any

import botocore.serialize
import botocore.session
import pytest

from mys3d.s3 import json_documents, schema
from mys3d.s3.cors import CORSConfiguration
from mys3d.s3.default_encryption import ServerSideEncryptionConfiguration
from mys3d.s3.lifecycle import LifecycleConfiguration
from mys3d.s3.notification import NotificationConfiguration
from mys3d.s3.object_lock import ObjectLockConfiguration
from mys3d.s3.website import WebsiteConfiguration
from tests.admin.declared.test_values import SETTINGS


@pytest.fixture(scope="module")
def model() -> Any:
    return botocore.session.get_session().get_service_model("s3")


@pytest.mark.parametrize(
    ("name", "operation", "record"),
    [
        ("cors", "PutBucketCors", CORSConfiguration),
        ("lifecycle", "PutBucketLifecycleConfiguration", LifecycleConfiguration),
        ("object_lock", "PutObjectLockConfiguration", ObjectLockConfiguration),
        ("encryption", "PutBucketEncryption", ServerSideEncryptionConfiguration),
        ("website", "PutBucketWebsite", WebsiteConfiguration),
        ("events", "PutBucketNotificationConfiguration", NotificationConfiguration),
    ],
)
def test_json_means_what_botocore_makes_of_it(name: str, operation: str, record: Any, model: Any) -> None:
    given = {"Bucket": "b", record.__name__: SETTINGS[name]}
    sent = botocore.serialize.create_serializer("rest-xml").serialize_to_request(
        given, model.operation_model(operation)
    )
    assert json_documents.read(record, SETTINGS[name]) == schema.read(record, None, sent["body"])
