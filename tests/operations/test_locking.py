"""Object lock through dispatch. What it forbids is tested in tests/registry/test_locks.py."""

import json
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.buckets import contents
from tests.operations.test_posting import made, request_of

pytestmark = pytest.mark.usefixtures("on_time")
UNTIL = "2099-01-01T00:00:00.000Z"
RETENTION = f"<Retention><Mode>{{}}</Mode><RetainUntilDate>{UNTIL}</RetainUntilDate></Retention>"
HOLD = "<LegalHold><Status>{}</Status></LegalHold>"
BYPASS = {"x-amz-bypass-governance-retention": "true"}


def rules(inside: str = "", enabled: str = "Enabled") -> bytes:
    rule = f"<Rule><DefaultRetention>{inside}</DefaultRetention></Rule>" if inside else ""
    text = f"<ObjectLockEnabled>{enabled}</ObjectLockEnabled>{rule}"
    return f"<ObjectLockConfiguration>{text}</ObjectLockConfiguration>".encode()


@pytest.fixture
async def vault(client: Any) -> Any:
    """A client of a bucket with locks and the object `k`."""
    assert (await client("PUT", "/vault", b"", {"x-amz-bucket-object-lock-enabled": "True"})).status == 200
    await client("PUT", "/vault/k", b"data")
    return client


async def version(client: Any) -> str:
    return str((await client("HEAD", "/vault/k")).headers["x-amz-version-id"])


async def test_a_bucket_tells_its_rules(vault: Any) -> None:
    assert "Rule" not in (await vault("GET", "/vault?object-lock")).xml
    assert (await vault("PUT", "/vault?object-lock", rules("<Mode>COMPLIANCE</Mode><Years>2</Years>"))).status == 200
    found = (await vault("GET", "/vault?object-lock")).xml["Rule"]["DefaultRetention"]
    assert found == {"Mode": "COMPLIANCE", "Years": "2"}
    await vault("PUT", "/plain")
    assert (await vault("GET", "/plain?object-lock")).code == "ObjectLockConfigurationNotFoundError"


@pytest.mark.parametrize(
    ("document", "code"),
    [
        (rules(enabled="Disabled"), "MalformedXML"),
        (rules("<Mode>GOVERNANCE</Mode>"), "MalformedXML"),
        (rules("<Mode>GOVERNANCE</Mode><Days>1</Days><Years>1</Years>"), "MalformedXML"),
        (rules("<Mode>governance</Mode><Days>1</Days>"), "MalformedXML"),
        (rules("<Mode>GOVERNANCE</Mode><Days>many</Days>"), "MalformedXML"),
        (rules("<Mode>GOVERNANCE</Mode><Days>0</Days>"), "InvalidRetentionPeriod"),
        (rules("<Mode>GOVERNANCE</Mode><Years>101</Years>"), "InvalidRetentionPeriod"),
        (rules("<Mode>GOVERNANCE</Mode><Days>1</Days><DefaultEventHold/>"), "NotImplemented"),
    ],
)
async def test_rules_that_mean_nothing_are_refused(vault: Any, document: bytes, code: str) -> None:
    assert (await vault("PUT", "/vault?object-lock", document)).code == code


async def test_a_retained_object_is_deleted_by_those_who_may_bypass_it(vault: Any) -> None:
    named = f"/vault/k?versionId={await version(vault)}"
    assert (await vault("PUT", "/vault/k?retention", RETENTION.format("GOVERNANCE").encode())).status == 200
    found = (await vault("GET", "/vault/k?retention")).xml
    assert (found["Mode"], found["RetainUntilDate"]) == ("GOVERNANCE", UNTIL)
    assert (await vault("DELETE", named)).code == "AccessDenied"
    assert (await vault("DELETE", named, b"", BYPASS)).status == 204


async def test_a_held_object_tells_so_and_stays(vault: Any) -> None:
    assert (await vault("GET", "/vault/k?legal-hold")).code == "NoSuchObjectLockConfiguration"
    await vault("PUT", "/vault/k?legal-hold", HOLD.format("ON").encode())
    assert (await vault("HEAD", "/vault/k")).headers["x-amz-object-lock-legal-hold"] == "ON"
    one = f"<Object><Key>k</Key><VersionId>{await version(vault)}</VersionId></Object>"
    answer = await vault("POST", "/vault?delete", f"<Delete>{one}</Delete>".encode(), BYPASS)
    assert answer.xml["Error"]["Code"] == "AccessDenied"
    assert (await vault("PUT", "/vault/k?legal-hold", HOLD.format("off").encode())).code == "MalformedXML"


@pytest.mark.parametrize(
    ("headers", "code"),
    [
        ({"x-amz-object-lock-mode": "GOVERNANCE"}, "InvalidArgument"),
        ({"x-amz-object-lock-retain-until-date": UNTIL}, "InvalidArgument"),
        ({"x-amz-object-lock-mode": "x", "x-amz-object-lock-retain-until-date": UNTIL}, "InvalidArgument"),
        (
            {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": "2001-01-01T00:00:00Z"},
            "InvalidArgument",
        ),
        ({"x-amz-object-lock-legal-hold": "maybe"}, "InvalidArgument"),
    ],
)
async def test_a_lock_that_means_nothing_is_refused_with_its_object(
    vault: Any, headers: dict[str, str], code: str
) -> None:
    assert (await vault("PUT", "/vault/new", b"data", headers)).code == code
    assert (await vault("HEAD", "/vault/new")).status == 404


async def test_a_copy_has_the_lock_that_its_request_names(vault: Any) -> None:
    headers = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": UNTIL}
    await vault("PUT", "/vault/c", b"", {"x-amz-copy-source": "/vault/k", **headers})
    assert (await vault("HEAD", "/vault/c")).headers["x-amz-object-lock-retain-until-date"] == UNTIL


async def test_objects_of_other_buckets_cannot_be_locked(vault: Any) -> None:
    await vault("PUT", "/plain")
    await vault("PUT", "/plain/k", b"data")
    for query in ("retention", "legal-hold"):
        assert (await vault("GET", f"/plain/k?{query}")).code == "InvalidRequest"
    assert (await vault("PUT", "/plain/k", b"data", {"x-amz-object-lock-legal-hold": "ON"})).code == "InvalidRequest"


async def allow(vault: Any, *statements: dict[str, Any]) -> None:
    usual = {"Effect": "Allow", "Principal": "*", "Action": "s3:*", "Resource": "arn:aws:s3:::vault/*"}
    document = json.dumps({"Version": "2012-10-17", "Statement": [usual | each for each in statements]})
    assert (await vault("PUT", "/vault?policy", document.encode())).status == 204


LOCK_CONDITIONS = (
    ("s3:object-lock-mode", "StringEquals", "GOVERNANCE"),
    ("s3:object-lock-legal-hold", "StringEquals", "OFF"),
    ("s3:object-lock-retain-until-date", "DateLessThan", "2015-10-31T07:28:01Z"),
    ("s3:object-lock-remaining-retention-days", "NumericLessThanEquals", "10"),
)


@pytest.mark.parametrize(("key", "operator", "value"), LOCK_CONDITIONS)
async def test_a_policy_limits_locks_in_headers_and_documents(
    vault: Any, bob: Any, key: str, operator: str, value: str
) -> None:
    await allow(vault, {"Condition": {operator: {key: value}}})
    names = [f"x-amz-object-lock-{name}" for name in ("mode", "retain-until-date", "legal-hold")]
    good, bad = ("GOVERNANCE", "2015-10-31T07:28:00Z", "OFF"), ("COMPLIANCE", "2015-10-31T07:28:01Z", "ON")
    for given, other, status in ((bad, good, 403), (good, bad, 200)):
        assert (await bob("PUT", "/vault/new", b"x", dict(zip(names, given, strict=True)))).status == status
        query, document = "retention", RETENTION.format(given[0]).replace(UNTIL, given[1])
        if key.endswith("hold"):
            query, document = "legal-hold", HOLD.format(given[2])
        misleading = dict(zip(names, other, strict=True))
        assert (await bob("PUT", f"/vault/k?{query}", document.encode(), misleading)).status == status


async def test_the_right_to_bypass_is_checked_for_each_key_of_a_bulk_delete(vault: Any, bob: Any) -> None:
    await vault("PUT", "/vault?object-lock", rules("<Mode>GOVERNANCE</Mode><Days>1</Days>"))
    denied = {"Effect": "Deny", "Action": "s3:BypassGovernanceRetention", "Resource": "arn:aws:s3:::vault/kept"}
    await allow(vault, {}, {"Resource": "arn:aws:s3:::vault"}, denied)
    rows = ""
    for key in ("kept", "free"):
        stored = (await vault("PUT", f"/vault/{key}", b"x")).headers["x-amz-version-id"]
        rows += f"<Object><Key>{key}</Key><VersionId>{stored}</VersionId></Object>"
    found = (await bob("POST", "/vault?delete", f"<Delete>{rows}</Delete>".encode(), BYPASS)).xml
    assert (found["Deleted"]["Key"], found["Error"]["Key"]) == ("free", "kept")


async def test_a_locked_null_version_outlives_every_way_to_remove_it(client: Any) -> None:
    versioning = b"<VersioningConfiguration><Status>%s</Status></VersioningConfiguration>"
    await client("PUT", "/vault")
    await client("PUT", "/vault/k", b"locked")
    await client("PUT", "/vault?versioning", versioning % b"Enabled")
    await client("PUT", "/vault?object-lock", rules())
    await client("PUT", "/vault/k?retention", RETENTION.format("COMPLIANCE").encode())
    assert (await client("PUT", "/vault?versioning", versioning % b"Suspended")).status == 409
    assert (await client("PUT", "/vault/away?renameObject", headers={"x-amz-rename-source": "k"})).status == 200
    await client("PUT", "/vault/k", b"newer")
    assert (await client("PUT", "/vault/k?renameObject", headers={"x-amz-rename-source": "away"})).status == 200
    assert (await client("DELETE", "/vault/k?versionId=null", headers=BYPASS)).status == 403
    ports = client.services.ports
    counted = await contents.count_contents(ports, calls.CountContents("vault"))
    await contents.empty_bucket(ports, calls.EmptyBucket("vault", confirm=counted.confirm, with_bucket=True))
    assert (await client("DELETE", "/vault")).code == "BucketNotEmpty"
    assert (await client("GET", "/vault/k?versionId=null")).body == b"locked"


RETAINED = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": UNTIL}
HELD = {"x-amz-object-lock-legal-hold": "ON"}


@pytest.mark.parametrize(("headers", "action"), [(RETAINED, "s3:PutObjectRetention"), (HELD, "s3:PutObjectLegalHold")])
async def test_every_upload_that_names_a_lock_needs_the_permission_for_it(
    vault: Any, bob: Any, headers: dict[str, str], action: str
) -> None:
    form = made({"key": "new", **headers})
    for more, is_allowed in (([], False), ([action], True)):
        await allow(vault, {"Principal": "*", "Action": ["s3:GetObject", "s3:PutObject", *more]})
        answers = [
            await bob("PUT", "/vault/new", b"x", headers),
            await bob("PUT", "/vault/new", b"", headers | {"x-amz-copy-source": "vault/k"}),
            await bob("POST", "/vault/new?uploads", b"", headers),
            await bob.send(request_of(form, "vault"), form),
        ]
        assert [each.status for each in answers] == ([200, 200, 200, 204] if is_allowed else [403] * 4)


async def test_the_default_retention_needs_no_permission(vault: Any, bob: Any) -> None:
    await vault("PUT", "/vault?object-lock", rules("<Mode>COMPLIANCE</Mode><Days>1</Days>"))
    await allow(vault, {"Action": "s3:PutObject"})
    assert (await bob("PUT", "/vault/new", b"x")).status == 200
    assert (await vault("HEAD", "/vault/new")).headers["x-amz-object-lock-mode"] == "COMPLIANCE"


def retention_until(date: str) -> bytes:
    return RETENTION.format("COMPLIANCE").replace(UNTIL, date).encode()


async def test_a_retention_keeps_the_milliseconds_of_its_date(vault: Any) -> None:
    for date in ("2099-01-01T02:00:00.250+02:00", "2099-01-01T00:00:00Z"):  # the second client has rounded it
        assert (await vault("PUT", "/vault/k?retention", retention_until(date))).status == 200
        assert (await vault("GET", "/vault/k?retention")).xml["RetainUntilDate"] == "2099-01-01T00:00:00.250Z"
    assert (await vault("HEAD", "/vault/k")).headers["x-amz-object-lock-retain-until-date"].endswith("00.250Z")
    shorter = await vault("PUT", "/vault/k?retention", retention_until("2098-12-31T23:59:59.250Z"))
    deleted = await vault("DELETE", f"/vault/k?versionId={await version(vault)}")
    assert shorter.message == deleted.message == "Access Denied because object protected by object lock."


async def test_a_legal_hold_is_shown_only_once_it_was_set(vault: Any) -> None:
    async def hold_of(key: str) -> str | None:
        return (await vault("HEAD", f"/vault/{key}")).headers.get("x-amz-object-lock-legal-hold")  # type: ignore[no-any-return]

    lock = {"x-amz-object-lock-mode": "GOVERNANCE", "x-amz-object-lock-retain-until-date": UNTIL}
    await vault("PUT", "/vault/k?retention", retention_until(UNTIL))
    await vault("PUT", "/vault/named", headers=lock)
    await vault("PUT", "/vault/off", headers={**lock, "x-amz-object-lock-legal-hold": "OFF"})
    await vault("PUT", "/vault?object-lock", rules("<Mode>GOVERNANCE</Mode><Days>1</Days>"))
    await vault("PUT", "/vault/default")
    assert [await hold_of(key) for key in ("k", "named", "default", "off")] == [None, None, None, "OFF"]
    await vault("PUT", "/vault/k?legal-hold", HOLD.format("OFF").encode())
    assert await hold_of("k") == "OFF"


@pytest.mark.parametrize("date", ["Thu, 22 Oct 2015 07:28:00 GMT", "2015-10-22t07:28:00z", "20151022T0928+02"])
async def test_no_form_of_a_date_evades_a_minimum_retention(vault: Any, bob: Any, date: str) -> None:
    await allow(vault, {"Condition": {"NumericGreaterThan": {"s3:object-lock-remaining-retention-days": "10"}}})
    assert (await bob("PUT", "/vault/k?retention", retention_until(date))).status == 403
    assert (await bob("PUT", "/vault/k?retention", retention_until(date.replace("2015", "2016")))).status == 200


async def test_the_refusal_of_object_lock_without_versioning_names_versioning(bucket: Any) -> None:
    refused = await bucket("PUT", "/photos?object-lock", rules())
    assert (refused.status, refused.code) == (409, "InvalidBucketState")
    assert refused.message.startswith("Versioning must be 'Enabled'")
