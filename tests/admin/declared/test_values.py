"""A bucket's settings in a file are what the AWS CLI would send, and their faults say where they are."""

import json
from datetime import date
from typing import Any

import pytest

from mys3d.admin.declared.state import read_state
from mys3d.model.usage import Quota

TAG = {"Key": "k", "Value": "a b é"}
FILTER = {"Key": {"FilterRules": [{"Name": "prefix", "Value": "in/"}]}}
RULE = {"ID": "old", "Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 30}}
SETTINGS: dict[str, Any] = {
    "cors": {"CORSRules": [{
        "ID": "a", "AllowedOrigins": ["https://a.example"], "AllowedMethods": ["GET", "PUT"], "AllowedHeaders": ["*"],
        "ExposeHeaders": ["ETag"], "MaxAgeSeconds": 60,
    }]},
    "lifecycle": {"Rules": [
        RULE,
        {"ID": "b", "Status": "Disabled", "Filter": {"Tag": TAG},
         "Transitions": [{"Days": 1, "StorageClass": "GLACIER"}]},
        {"ID": "c", "Status": "Enabled", "Filter": {"And": {"Tags": [TAG], "ObjectSizeLessThan": 9}},
         "NoncurrentVersionExpiration": {"NoncurrentDays": 2, "NewerNoncurrentVersions": 3},
         "NoncurrentVersionTransitions": [{"NoncurrentDays": 1, "StorageClass": "GLACIER"}]},
        {"ID": "d", "Status": "Enabled", "Filter": {}, "Expiration": {"ExpiredObjectDeleteMarker": True},
         "AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 7}},
        {"ID": "e", "Status": "Enabled", "Prefix": "<&>", "Expiration": {"Date": "2040-01-01"}},
    ]},
    "object_lock": {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "GOVERNANCE", "Days": 30}}},
    "encryption": {"Rules": [{
        "ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "aws:kms", "KMSMasterKeyID": "k"},
        "BucketKeyEnabled": True, "BlockedEncryptionTypes": {"EncryptionType": ["SSE-C"]},
    }]},
    "website": {
        "IndexDocument": {"Suffix": "index.html"}, "ErrorDocument": {"Key": "404.html"},
        "RoutingRules": [{"Condition": {"KeyPrefixEquals": "a/"}, "Redirect": {"HttpRedirectCode": "302"}}],
    },
    "events": {
        "QueueConfigurations": [
            {"QueueArn": "arn:aws:sqs:::hook", "Events": ["s3:ObjectCreated:Put"], "Filter": FILTER}
        ],
        "TopicConfigurations": [{"TopicArn": "arn:aws:sns:::hook", "Events": ["s3:ObjectRemoved:*"], "Id": "t"}],
        "LambdaFunctionConfigurations": [
            {"LambdaFunctionArn": "arn:aws:lambda:::hook", "Events": ["s3:ObjectTagging:*"]}
        ],
    },
}  # fmt: skip


def read(**settings: Any) -> Any:
    state = read_state({"buckets": {"new": settings}})
    assert state.faults == []
    return state.things[0]


def test_whole_floats_count_as_integers() -> None:
    given = {**SETTINGS, "quota": {"size": 10**9, "objects": 10**6}, "trash_days": 7, "snapshots": {"daily": 3}}
    assert read(**json.loads(json.dumps(given), parse_int=float)) == read(**given)


def test_short_forms() -> None:
    bucket = read(object_lock=True, encryption=True, quota={"size": "1GiB"}, cors=False, trash_days=0)
    assert bucket.versioning and bucket.settings["object_lock"].mode is None
    assert (bucket.settings["encryption"].method, bucket.settings["quota"]) == ("AES256", Quota(2**30))
    assert bucket.settings["cors"] is bucket.settings["trash_days"] is None


def test_a_date_of_toml_and_the_output_of_the_aws_cli_are_read() -> None:
    rules = [{**RULE, "Expiration": {"Date": date(2040, 1, 1)}}]
    found = read(lifecycle={"Rules": rules, "TransitionDefaultMinimumObjectSize": "all_storage_classes_128K"})
    assert found.settings["lifecycle"].rules[0].current[0].date == 2_208_988_800_000


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        ({"lifecycle": {"Rules": [{**RULE, "filter": {}}]}}, 'Rules.1: unknown name "filter" - did you mean "Filter"?'),
        ({"lifecycle": {"Rules": [{**RULE, "Filter": None}]}}, "Rules.1.Filter: expected a table"),
        ({"lifecycle": {"Rules": [{**RULE, "Filter": {"Prefix": None}}]}}, "Filter.Prefix: expected text"),
        ({"lifecycle": {"Rules": [{**RULE, "Expiration": {"Days": 1.5}}]}}, "Days: expected a whole number"),
        ({"lifecycle": {"Rules": [{**RULE, "Expiration": {"Days": True}}]}}, "Days: expected a whole number"),
        ({"lifecycle": {"Rules": [{**RULE, "Expiration": {"Days": 0}}]}}, "Days"),
        ({"lifecycle": {"Rules": [{"ID": "a"}]}}, "Rules.1: Status is missing"),
        ({"lifecycle": {"Rules": []}}, "Rules is missing"),
        ({"lifecycle": {"Rules": RULE}}, "Rules: expected a list"),
        ({"lifecycle": True}, "aws s3api put-bucket-lifecycle-configuration"),
        ({"cors": {"CORSRules": [{"AllowedOrigins": ["*"], "AllowedMethods": ["PATCH"]}]}}, "PATCH"),
        ({"cors": {"CORSRules": [{"AllowedOrigins": ["\0"], "AllowedMethods": ["GET"]}]}}, "expected text"),
        ({"website": {"IndexDocument": {"Suffix": "a/b"}}}, "Suffix"),
        ({"object_lock": {"Rule": {}}}, "aws s3api put-object-lock-configuration"),
        ({"object_lock": True, "versioning": False}, "keeps versions"),
        ({"encryption": {"Rules": [{}, {}]}}, "expected at most 1"),
        ({"quota": "10GB"}, "expected limits above 0"),
        ({"quota": {"size": "much"}}, "expected limits above 0"),
        ({"quota": {"size": 10**30}}, "expected limits above 0"),
        ({"quota": {"objects": None}}, "expected limits above 0"),
        ({"trash_days": -1}, "expected a number of days"),
    ],
)
def test_a_fault_says_what_is_expected(settings: dict[str, Any], words: str) -> None:
    (fault,) = read_state({"buckets": {"new": settings}}).faults
    assert words in str(fault.message) and fault.path[:2] == ("buckets", "new")
