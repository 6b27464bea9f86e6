"""The list of buckets."""

import json
from typing import Any

import pytest

from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import CreateKey, CreateUser
from mys3d.console.buckets import overview


async def test_a_new_bucket_stands_in_the_list_with_the_way_to_its_objects(root: Any) -> None:
    answer = await root.post("create-bucket", name=" pictures ", keeps_versions="on")
    assert (answer.status, answer.to) == (303, "objects?bucket=pictures")
    page = await root.get("buckets")
    assert 'href="objects?bucket=pictures"' in page.html
    assert 'href="bucket?name=pictures"' in page.html
    assert "pictures 0 0 bytes Private Versioning" in page.text


async def test_among_many_buckets_a_part_of_a_name_finds_one(root: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(overview, "_SHOWN", 2)
    monkeypatch.setattr(overview, "_SEARCHED", 2)
    for name in ("a-one", "b-two", "c-one", "d-two", "e-two"):
        await root.post("create-bucket", name=name)
    page = await root.get("buckets")
    assert "a-one" in page.text
    assert "c-one" not in page.text
    after = page.html.partition('href="buckets?after=')[2].partition('"')[0]
    assert "c-one" in (await root.get(f"buckets?after={after}")).text
    page = await root.get("buckets?part=E-TWO")
    assert "e-two" in page.text
    assert "d-two" not in page.text
    assert "No bucket has “x<y” in its name." in (await root.get("buckets?part=x%3Cy")).text


async def test_a_user_sees_its_own_buckets(root: Any) -> None:
    services = root.parts.services
    await create_user(services.ports, CreateUser("ann"))
    key: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await root.post("create-bucket", name="pictures")
    await root.sign_in(key.access_key, key.secret_key)
    assert "No buckets yet" in (await root.get("buckets")).text
    assert (await root.post("create-bucket", name="anns-own")).status == 303
    page = await root.get("buckets")
    assert "anns-own" in page.text
    assert "pictures" not in page.text
    answer = await root.post("create-bucket", name="pictures")
    assert answer.status == 409
    assert "already exists" in answer.text


async def test_a_user_finds_the_bucket_of_someone_else_that_a_policy_allows(root: Any) -> None:
    services = root.parts.services
    for name in ("family", "secrets"):
        await root.post("create-bucket", name=name)
    await root.post("create-user", name="ann")
    await root.post("change-rights", user="ann", attach="read-only", buckets="family")
    key: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await root.sign_in(key.access_key, key.secret_key)
    await root.post("create-bucket", name="family-old")
    page = await root.get("buckets")
    assert 'href="objects?bucket=family"' in page.html
    assert "secrets" not in page.text
    assert "family-old" not in (await root.get("buckets?part=family&after=family-old")).text
    assert "No bucket has" in (await root.get("buckets?part=secret")).text


async def test_who_may_list_all_buckets_sees_each_of_them_once(root: Any) -> None:
    services = root.parts.services
    await root.post("create-bucket", name="family")
    await root.post("create-user", name="ann")
    await root.post("change-rights", user="ann", attach="ReadOnlyAccess")
    key: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await root.sign_in(key.access_key, key.secret_key)
    assert (await root.get("buckets")).html.count('href="bucket?name=family"') == 1


async def test_who_may_list_no_buckets_sees_those_that_may_be_used(root: Any) -> None:
    services = root.parts.services
    for name in ("family", "secrets"):
        await root.post("create-bucket", name=name)
    await create_user(services.ports, CreateUser("ann"))
    await root.post("change-rights", user="ann", attach="read-only", buckets="family")
    for resource, expected in (("family", "family"), ("nothing", "You need the permission s3:ListAllMyBuckets.")):
        statement = {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": f"arn:aws:s3:::{resource}"}
        policy = json.dumps({"Version": "2012-10-17", "Statement": statement})
        key: Any = await create_key(services.ports, services.vault, CreateKey("ann", policy=policy))
        await root.sign_in(key.access_key, key.secret_key)
        page = await root.get("buckets")
        assert (page.status, expected in page.text, "secrets" in page.text) == (200, True, False)
        await root.sign_in()
