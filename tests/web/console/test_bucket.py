"""The page of one bucket, and its switch between private and public."""

from typing import Any

import pytest

from mys3d.admin.access import create_key, create_user
from mys3d.admin.calls import ChangeRights, CreateKey, CreateUser
from mys3d.admin.rights import change_rights
from mys3d.model.names import BucketName
from mys3d.registry import queries
from tests.web.console.test_bucket_documents import save, text_of


async def test_it_shows_the_settings_and_what_it_holds(root: Any) -> None:
    page = await root.get("bucket?name=photos")
    assert page.status == 200
    assert "Only those who are named may use this bucket." in page.text
    assert 'href="bucket-document?name=photos&amp;document=cors"' in page.html
    assert "Objects 0 Size 0 bytes" in page.text
    assert "Policies can do more. Not set" in page.text
    answer = await root.get("bucket?name=nothing")
    assert answer.status == 404
    assert "does not exist" in answer.text


@pytest.mark.parametrize(
    ("sizes", "english", "french"),
    [
        ((2_000_000, 5_000_000), "3.0 MB more than 3 days ago", "3,0 Mo de plus qu’il y a 3 jours"),
        ((5_000_000, 2_000_000), "3.0 MB less than 3 days ago", "3,0 Mo de moins qu’il y a 3 jours"),
        ((0, 0), "as much as 3 days ago", "autant qu’il y a 3 jours"),
    ],
)
async def test_it_draws_how_the_size_went(root: Any, sizes: tuple[int, int], english: str, french: str) -> None:
    page = await root.get("bucket?name=photos")
    assert "Trend too early to say" in page.text
    assert "<svg" not in page.html
    bucket = queries.bucket(root.parts.services.ports.registry.view(), BucketName("photos"))
    assert bucket is not None
    for days, size in zip((0, 3), sizes, strict=True):  # what was counted before the bucket was created is left out
        root.parts.calls.usage.trends.add(bucket.created_at + days * 86_400_000, {"photos": size})
    page = await root.get("bucket?name=photos")
    assert f"Trend {english}" in page.text
    assert 'role="img" aria-label="Size over 3 days: from ' in page.html
    assert french in (await root.get("bucket?name=photos", **{"accept-language": "fr"})).text


async def test_one_step_opens_a_bucket_and_another_closes_it(root: Any) -> None:
    assert (await root.post("publish-bucket", name="photos")).to == "bucket?name=photos"
    page = await root.get("bucket?name=photos")
    assert "Everyone may read" in page.text
    assert "They do not see the names of objects." in page.text
    await root.post("publish-bucket", name="photos", lists="on")
    assert "They see the names of all objects." in (await root.get("bucket?name=photos")).text
    assert (await root.post("close-bucket", name="photos")).status == 303
    page = await root.get("bucket?name=photos")
    assert "Only those who are named may use this bucket." in page.text
    assert "an access list of its own" not in page.text
    await root.post("publish-bucket", name="photos")
    assert "may read every object" in (await root.get("bucket?name=photos")).text


async def test_who_is_not_able_to_open_it_is_told_the_missing_permission(root: Any) -> None:
    services = root.parts.services
    await create_user(services.ports, CreateUser("ann"))
    key: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await save(root, "policy", who="ann", may=["read", "list"])
    text = (await text_of(root, "policy")).replace('"s3:ListBucket"', '"s3:ListBucket", "s3:GetBucketLocation"')
    assert (await save(root, "policy", text=text)).status == 303
    await root.sign_in(key["access_key"], key["secret_key"])
    page = await root.get("bucket?name=photos")
    assert page.status == 200
    assert "You need the permission s3:PutBucketPolicy." in page.html
    assert "Versions –" in page.text
    assert (await root.post("publish-bucket", name="photos")).status == 403


async def test_who_may_not_read_the_policy_learns_only_that_the_bucket_is_public(root: Any) -> None:
    services = root.parts.services
    await root.post("publish-bucket", name="photos")
    assert "of the policy allows s3:GetObject" in (await root.get("bucket?name=photos")).text
    await create_user(services.ports, CreateUser("ann"))
    await change_rights(services.ports, ChangeRights("ann", attach=("write-only",)))
    key: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await root.sign_in(key["access_key"], key["secret_key"])
    page = await root.get("bucket?name=photos")
    assert (page.status, "Everyone may read" in page.text) == (200, True)
    assert "of the policy" not in page.text


async def test_compression_is_turned_on_and_off_and_its_savings_are_shown(root: Any, visitor: Any) -> None:
    assert "New objects are not compressed" in (await root.get("bucket?name=pictures")).text
    await root.post("set-compression", name="pictures", state="on")
    await visitor.s3("PUT", "pictures", "zeros", body=bytes(50_000))
    page = await root.get("bucket?name=pictures")
    assert "Saved by compression 50" in page.text
    assert "Turn compression off" in page.text
    await root.post("set-compression", name="pictures", state="off")
    assert "Turn compression on" in (await root.get("bucket?name=pictures")).text
