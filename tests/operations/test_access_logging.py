"""Server access logging through dispatch: from its configuration to the objects that hold the lines."""

import json
import shlex
from dataclasses import replace
from typing import Any

import pytest

from mys3d.duties.buckets.access_logs import LOGGING
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Unavailable
from mys3d.model.names import BucketName
from mys3d.registry import queries
from mys3d.registry.commands import PutDocument
from tests.operations.conftest import ACCESS_KEY
from tests.operations.fields import GRANTS, PARTITIONED
from tests.operations.test_cors import ask
from tests.operations.test_encryption import DEFAULT, stored

NAMES = (
    *("owner", "bucket", "time", "remote", "requester", "request", "operation", "key", "uri", "status", "error"),
    *("sent", "size", "total", "turnaround", "referer", "agent", "version", "host_id", "signature", "cipher", "way"),
    *("host", "tls", "point", "acl", "source_region"),
)
SERVICE = "logging.s3.amazonaws.com"


def status(target: str = "logs", prefix: str = "log/", more: str = "") -> bytes:
    inside = f"<TargetBucket>{target}</TargetBucket><TargetPrefix>{prefix}</TargetPrefix>{more}"
    return f"<BucketLoggingStatus><LoggingEnabled>{inside}</LoggingEnabled></BucketLoggingStatus>".encode()


def permission(**changes: Any) -> bytes:
    statement = {
        "Effect": "Allow",
        "Principal": {"Service": SERVICE},
        "Action": "s3:PutObject",
        "Resource": "arn:aws:s3:::logs/log/*",
        "Condition": {"ArnLike": {"aws:SourceArn": "arn:aws:s3:::photos"}},
        **changes,
    }
    return json.dumps({"Version": "2012-10-17", "Statement": statement}).encode()


@pytest.fixture
async def logs(bucket: Any) -> Any:
    """A client whose bucket `logs` takes the log of `photos`."""
    await bucket("PUT", "/logs")
    assert (await bucket("PUT", "/logs?policy", permission())).status == 204
    return bucket


@pytest.fixture
async def logged(logs: Any) -> Any:
    """A client of a bucket that is logged."""
    assert (await logs("PUT", "/photos?logging", status())).status == 200
    return logs


async def written(client: Any) -> dict[str, list[dict[str, str]]]:
    """The lines of all objects in `logs`, by key, once those that wait were written."""
    await client.services.access_logs.write(client.services.ports, BufferBudget(), client.services.vault)
    found = (await client("GET", "/logs?list-type=2")).xml.get("Contents", [])
    texts = {
        each["Key"]: (await client("GET", f"/logs/{each['Key']}")).body.decode()
        for each in (found if isinstance(found, list) else [found])
    }
    return {
        key: [
            dict(zip(NAMES, shlex.split(line.replace("[", '"').replace("]", '"')), strict=True))
            for line in text.splitlines()
        ]
        for key, text in texts.items()
    }


async def test_requests_become_lines_of_an_object(logged: Any) -> None:
    headers = {"user-agent": 'a "b" \\ c', "referer": "http://page.example/"}
    put = await logged("PUT", "/photos/a%20b", b"data", headers)
    await logged("GET", "/photos/a%20b", headers={"range": "bytes=0-1"})
    await logged("GET", "/photos/none")
    ((key, lines),) = (await written(logged)).items()
    assert key.startswith("log/2015-10-21-07-28-00-")
    first, second, third = lines
    root = (await logged("GET", "/photos?acl")).xml["Owner"]["ID"]
    assert first == {
        "owner": root,
        "bucket": "photos",
        "time": "21/Oct/2015:07:28:00 +0000",
        "remote": "127.0.0.1",
        "requester": root,
        "request": put.headers["x-amz-request-id"],
        "operation": "REST.PUT.OBJECT",
        "key": "a%20b",
        "uri": "PUT /photos/a%20b HTTP/1.1",
        "status": "200",
        "error": "-",
        "sent": "-",
        "size": "4",
        "total": "50",
        "turnaround": "20",
        "referer": "http://page.example/",
        "agent": "a %22b%22 %5C c",
        "version": "-",
        "host_id": "host",
        "signature": "SigV4",
        "cipher": "-",
        "way": "AuthHeader",
        "host": "localhost:9000",
        "tls": "-",
        "point": "-",
        "acl": "-",
        "source_region": "-",
    }
    assert (second["operation"], second["status"], second["sent"], second["size"]) == (
        "REST.GET.OBJECT", "206", "2", "4",
    )  # fmt: skip
    assert (third["status"], third["error"]) == ("404", "NoSuchKey")


async def test_a_refused_request_is_logged_though_no_one_is_known_to_have_sent_it(logged: Any) -> None:
    assert (await replace(logged, secret="wrong")("GET", "/photos/k")).status == 403
    await ask(logged, method="GET")
    lines = next(iter((await written(logged)).values()))
    assert [(line["error"], line["requester"]) for line in lines] == [
        ("SignatureDoesNotMatch", "-"),
        ("AccessDenied", "-"),
    ]


async def test_the_signature_of_a_link_is_not_written_down(logged: Any) -> None:
    await ask(logged, "/photos/k?AWSAccessKeyId=a&Signature=secret&Expires=1", "GET")
    (line,) = next(iter((await written(logged)).values()))
    assert line["uri"] == "GET /photos/k?AWSAccessKeyId=a&Signature=hidden&Expires=1 HTTP/1.1"
    assert (line["signature"], line["way"]) == ("SigV2", "QueryString")


async def test_each_object_of_a_deletion_has_a_line(logged: Any) -> None:
    await logged(
        "POST", "/photos?delete", b"<Delete><Object><Key>a</Key></Object><Object><Key>b</Key></Object></Delete>"
    )
    lines = next(iter((await written(logged)).values()))
    assert [(line["operation"], line["key"], line["status"]) for line in lines] == [
        ("REST.POST.MULTI_OBJECT_DELETE", "-", "200"),
        ("BATCH.DELETE.OBJECT", "a", "204"),
        ("BATCH.DELETE.OBJECT", "b", "204"),
    ]


async def test_a_user_is_named_by_its_canonical_id(logged: Any, ann: Any) -> None:
    await ann("GET", "/photos/k")
    (line,) = next(iter((await written(logged)).values()))
    assert line["requester"] == "a" * 64


async def test_keys_may_have_folders_by_date(logs: Any) -> None:
    more = f"<TargetObjectKeyFormat>{PARTITIONED}</TargetObjectKeyFormat>"
    await logs("PUT", "/photos?logging", status(more=more))
    await logs("GET", "/photos")
    (key,) = await written(logs)
    assert key.startswith("log/000000000000/us-east-1/photos/2015/10/21/2015-10-21-00-00-00-")


async def test_the_configuration_is_returned_and_removed(logged: Any) -> None:
    found = (await logged("GET", "/photos?logging")).xml["LoggingEnabled"]
    assert found == {"TargetBucket": "logs", "TargetPrefix": "log/"}, "Terraform plans a change for anything more"
    await logged(
        "PUT", "/photos?logging", status(more="<TargetObjectKeyFormat><SimplePrefix/></TargetObjectKeyFormat>")
    )
    found = (await logged("GET", "/photos?logging")).xml["LoggingEnabled"]
    assert found["TargetObjectKeyFormat"] == {"SimplePrefix": None}
    assert (await logged("PUT", "/photos?logging", b"<BucketLoggingStatus/>")).status == 200
    assert "LoggingEnabled" not in (await logged("GET", "/photos?logging")).xml
    before = await written(logged)
    await logged("GET", "/photos")
    assert await written(logged) == before


async def test_others_may_be_granted_the_objects_of_a_log(logs: Any, ann: Any) -> None:
    owner = (await logs("GET", "/logs?acl")).xml["Owner"]["ID"]
    own = GRANTS.replace("a" * 64, owner)
    await logs("PUT", "/photos?logging", status(more=f"<TargetGrants>{GRANTS}{own}</TargetGrants>"))
    grants = (await logs("GET", "/photos?logging")).xml["LoggingEnabled"]["TargetGrants"]["Grant"]
    assert owner not in str(grants), "it may do everything anyway"
    await logs("GET", "/photos")
    (key,) = await written(logs)
    assert (await ann("GET", f"/logs/{key}")).status == 200
    assert (await ann("GET", "/logs")).status == 403


async def test_the_target_may_allow_the_log_after_it_was_turned_on(bucket: Any) -> None:
    await bucket("PUT", "/logs")
    assert (await bucket("PUT", "/photos?logging", status())).status == 200
    await bucket("GET", "/photos")
    assert await written(bucket) == {}
    (warning,) = bucket.services.ports.warnings.all()
    assert SERVICE in warning.text
    await bucket("PUT", "/logs?acl", headers={"x-amz-acl": "log-delivery-write"})
    await bucket("GET", "/photos")
    assert len(await written(bucket)) == 1
    assert not bucket.services.ports.warnings.all()


async def test_the_target_of_another_account_has_to_allow_the_log_first(bucket: Any, ann: Any) -> None:
    await ann("PUT", "/logs")
    refused = await bucket("PUT", "/photos?logging", status())
    assert (refused.status, refused.code, SERVICE in refused.message) == (400, "InvalidTargetBucketForLogging", True)
    await ann("PUT", "/logs?policy", permission())
    assert (await bucket("PUT", "/photos?logging", status())).status == 200


async def test_a_bucket_may_keep_its_own_log_and_writing_it_causes_no_line(bucket: Any) -> None:
    services = bucket.services
    await bucket("PUT", "/logs", headers={"x-amz-acl": "log-delivery-write"})
    assert (await bucket("PUT", "/logs?logging", status())).status == 200
    assert (await bucket("PUT", "/photos?logging", status(prefix="photos/"))).status == 200
    await bucket("GET", "/logs/missing")
    await services.access_logs.write(services.ports, BufferBudget(), services.vault)
    lines = [line for lines in (await written(bucket)).values() for line in lines]
    assert [line["key"] for line in lines if line["operation"].endswith(".OBJECT")] == ["missing"]


async def test_an_unsuitable_target_is_refused(logs: Any) -> None:
    assert (await logs("PUT", "/photos?logging", status("none"))).code == "InvalidTargetBucketForLogging"
    assert (await logs("PUT", "/photos?logging", status(prefix="l" * 801))).code == "InvalidArgument"
    wrong = f"<TargetObjectKeyFormat>{PARTITIONED.replace('EventTime', 'Never')}</TargetObjectKeyFormat>"
    assert (await logs("PUT", "/photos?logging", status(more=wrong))).code == "MalformedXML"
    payer = b"<RequestPaymentConfiguration><Payer>Requester</Payer></RequestPaymentConfiguration>"
    await logs("PUT", "/logs?requestPayment", payer)
    assert (await logs("PUT", "/photos?logging", status())).code == "InvalidArgument"


async def test_lines_are_dropped_once_the_target_lets_no_log_in(logged: Any) -> None:
    await logged("GET", "/photos")
    await logged("DELETE", "/logs?policy")
    assert await written(logged) == {}
    await logged("PUT", "/logs?policy", permission())
    assert await written(logged) == {}


async def test_a_damaged_configuration_breaks_no_request(logged: Any) -> None:
    registry = logged.services.ports.registry
    bucket = queries.bucket(registry.view(), BucketName("photos"))
    await registry.propose(PutDocument(bucket.id, LOGGING.kind, b"\x01\xc0", is_heeded=True))
    assert (await logged("DELETE", "/photos/k")).status == 204


async def test_without_rows_nothing_is_logged(logged: Any, with_ports: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    def missing(_: object) -> None:
        raise Unavailable("no rows")

    monkeypatch.setattr(type(logged.services.ports.registry), "view", missing)
    assert (await logged("GET", "/photos/k")).status == 503
    monkeypatch.undo()
    assert ACCESS_KEY not in str(await written(logged))


async def test_a_log_is_encrypted_as_its_bucket_says_or_not_written(logged: Any) -> None:
    await logged("PUT", "/logs?encryption", DEFAULT.replace(b"AES256", b"aws:kms"))  # there is no such key
    await logged("GET", "/photos/first")
    assert await written(logged) == {}
    await logged("PUT", "/logs?encryption", DEFAULT)
    await logged("GET", "/photos/second")
    assert "/photos/second" in str(await written(logged))
    assert b"/photos/second" not in stored(logged)


async def test_a_customers_key_in_a_link_is_not_logged(logged: Any) -> None:
    await logged("GET", "/photos/k?X-Amz-Server-Side-Encryption-Customer-Key=c2VjcmV0")
    assert "Customer-Key=hidden" in str(await written(logged))


@pytest.mark.parametrize("remedy", ["permit", "turn off"])
async def test_a_log_that_cannot_be_written_is_a_warning_until_it_can_or_is_turned_off(
    logged: Any, remedy: str
) -> None:
    services = logged.services

    async def warnings() -> list[str]:
        await services.access_logs.write(services.ports, BufferBudget(), services.vault)
        return [each.text for each in services.ports.warnings.all()]

    await logged("DELETE", "/logs?policy")
    await logged("GET", "/photos")
    (text,) = await warnings()
    assert text.startswith("The access log of photos cannot be written to logs: ")
    assert await warnings() == [text], "also without further requests"
    if remedy == "permit":
        await logged("PUT", "/logs?policy", permission())
    else:
        await logged("PUT", "/photos?logging", b"<BucketLoggingStatus/>")
    assert await warnings() == []
