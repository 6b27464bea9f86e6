"""ACLs and bucket policies in a cluster with `minio_access`."""

import json
from typing import Any

import pytest

from mys3d.config.cluster_settings import MinioAccess
from mys3d.registry.commands import ChangeSettings
from tests.operations.test_policies import BOB, photos, policy, unsigned  # noqa: F401 # a fixture

PUBLIC = {"x-amz-acl": "public-read"}


async def switch(client: Any, state: MinioAccess) -> None:
    await client.services.ports.registry.propose(ChangeSettings(minio_access=state))


@pytest.fixture
async def owner(photos: Any) -> Any:  # noqa: F811
    await switch(photos, MinioAccess.ON)
    return photos


async def test_acls_of_uploads_and_new_buckets_are_not_even_stored(owner: Any) -> None:
    assert (await owner("PUT", "/photos/new", b"mine", headers=PUBLIC)).status == 200
    assert (await owner("PUT", "/photos/copy", headers=PUBLIC | {"x-amz-copy-source": "photos/k"})).status == 200
    assert (await owner("PUT", "/listed", headers=PUBLIC)).status == 200
    await switch(owner, MinioAccess.OFF)
    assert [await unsigned(owner, url) for url in ("/photos/new", "/photos/copy", "/listed")] == [403] * 3


@pytest.mark.parametrize("url", ["/photos?acl", "/photos/k?acl"])
async def test_an_acl_can_only_be_made_private(owner: Any, url: str) -> None:
    assert (await owner("PUT", url, headers=PUBLIC)).code == "NotImplemented"
    assert (await owner("PUT", url, headers={"x-amz-acl": "private"})).status == 200


async def test_acls_of_earlier_times_grant_nothing(owner: Any) -> None:
    await switch(owner, MinioAccess.OFF)
    for url in ("/photos?acl", "/photos/k?acl"):
        await owner("PUT", url, headers=PUBLIC)
    assert [await unsigned(owner, url) for url in ("/photos", "/photos/k")] == [200, 200]
    await switch(owner, MinioAccess.ON)
    assert [await unsigned(owner, url) for url in ("/photos", "/photos/k")] == [403, 403]


@pytest.mark.parametrize(("principal", "status"), [({"AWS": BOB}, 403), ("*", 200)])
async def test_a_new_policy_grants_nothing_to_users(owner: Any, bob: Any, principal: Any, status: int) -> None:
    text = policy("s3:GetObject", principal=principal)
    assert (await owner("PUT", "/photos?policy", text)).status == 204
    assert ((await bob("GET", "/photos/k")).status, await unsigned(owner, "/photos/k")) == (403, status)
    assert (await owner("GET", "/photos?policy")).body == text


async def test_a_malformed_policy_is_refused(owner: Any) -> None:
    assert (await owner("PUT", "/photos?policy", b"{")).code == "MalformedPolicy"


async def test_making_a_bucket_public_does_not_lift_an_earlier_deny(owner: Any) -> None:
    await switch(owner, MinioAccess.OFF)
    document = json.loads(policy("s3:DeleteObject", effect="Deny"))
    await owner("PUT", "/photos?policy", json.dumps(document).encode())
    await switch(owner, MinioAccess.ON)
    document["Statement"] += json.loads(policy("s3:GetObject"))["Statement"]
    await owner("PUT", "/photos?policy", json.dumps(document).encode())
    assert (await unsigned(owner, "/photos/k"), (await owner("DELETE", "/photos/k")).status) == (200, 403)


async def test_the_same_policy_in_another_layout_leaves_the_stored_one(owner: Any) -> None:
    first = policy("s3:GetObject")
    document = json.loads(first)
    for text in (first, json.dumps(document, indent=1).encode()):
        await owner("PUT", "/photos?policy", text)
    assert (await owner("GET", "/photos?policy")).body == first
    for place, name in ((document["Statement"][0], "Sid"), (document, "Id")):
        place[name] = "named"
        await owner("PUT", "/photos?policy", json.dumps(document).encode())
        assert json.loads((await owner("GET", "/photos?policy")).body) == document
