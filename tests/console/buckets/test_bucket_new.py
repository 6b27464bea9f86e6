"""Creating a bucket."""

import json
from typing import Any

import pytest

from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import CreateKey, CreateUser
from mys3d.model.locks import LockRules, Mode
from tests.console.buckets.test_trash import sign_in_with


async def test_a_bucket_gets_its_options_and_compliance_needs_its_name(root: Any, visitor: Any) -> None:
    form = {"name": "vault", "lock": "on", "mode": "COMPLIANCE", "period": "2", "unit": "years"}
    form |= {"trash": "on", "trash_days": "7", "quota": "on", "size": "1,5 GB"}
    for confirmed in ("", "yes"):
        answer = await root.post("create-bucket", **form, confirmed=confirmed)
        assert (answer.is_question, "for 2 years" in answer.text, "Type vault" in answer.text) == (True, True, True)
    assert visitor.bucket("vault") is None
    assert (await root.post("create-bucket", **form, confirmed="vault")).to == "objects?bucket=vault"
    bucket: Any = visitor.bucket("vault")
    assert (bucket.lock, bucket.versioning, bucket.trash_days) == (LockRules(Mode.COMPLIANCE, years=2), "Enabled", 7)
    assert "0 bytes of 1.5 GB" in (await root.get("bucket?name=vault")).text


async def test_a_wrong_field_is_named_before_the_bucket_exists(root: Any, visitor: Any) -> None:
    for fields, field, why in (
        ({"name": ""}, "name", "3 to 63"),
        ({"name": "aB_c"}, "name", "lower-case"),
        ({"name": "a..b"}, "name", "each side of a dot"),
        ({"name": "10.0.0.1"}, "name", "IP address"),
        ({"name": "pictures"}, "name", "already exists"),
        ({"quota": "on", "size": "500"}, "size", "with its unit"),
        ({"trash": "on", "trash_days": ""}, "trash_days", "number of days"),
        ({"lock": "on", "mode": "GOVERNANCE"}, "period", "how long"),
    ):
        answer = await root.post("create-bucket", **{"name": "new", **fields})
        assert (answer.field, why in answer.text) == (field, True), answer.text
    assert visitor.bucket("new") is None


@pytest.mark.slow
async def test_a_creation_that_half_fails_says_what_was_done(root: Any) -> None:
    services = root.parts.services
    statement = {"Effect": "Allow", "Action": ["s3:CreateBucket", "s3:PutBucketVersioning"], "Resource": "*"}
    await create_user(services.ports, CreateUser("ann"))
    policy = json.dumps({"Version": "2012-10-17", "Statement": statement})
    key: Any = await create_key(services.ports, services.vault, CreateKey("ann", policy=policy))
    await root.sign_in(key.access_key, key.secret_key)
    assert 'name="trash"' not in (await root.get("create-bucket")).html
    answer = await root.post("create-bucket", name="own", keeps_versions="on", trash="on", trash_days="7")
    assert "own was created, but not all" in answer.text
    assert "Versioning On Trash Failed You need the permission mys3d:SetTrash." in answer.text


@pytest.mark.slow
async def test_an_own_bucket_that_cannot_be_listed_is_not_created_again(root: Any, visitor: Any) -> None:
    await sign_in_with(root, visitor, "s3:*")
    await root.post("create-bucket", name="own")
    denial = {"Effect": "Deny", "Principal": "*", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::own"}
    await visitor.s3("PUT", "own", query={"policy": ""}, body=json.dumps({"Statement": [denial]}).encode())
    assert (await root.post("create-bucket", name="own", keeps_versions="on")).field == "name"
    assert visitor.bucket("own").versioning != "Enabled"
