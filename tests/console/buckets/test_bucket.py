"""The tab General of a bucket's settings."""

import json
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.handlers import HANDLERS
from mys3d.console.buckets.documents import TAGS
from mys3d.model.names import BucketName
from mys3d.registry import queries
from tests.console.buckets.test_bucket_documents import save, text_of


async def test_it_shows_what_the_bucket_holds_and_its_tags(root: Any, visitor: Any) -> None:
    assert (
        await save(root, visitor, "set-bucket-tags", TAGS, tag_key=["a", "a"], tag_value=["", ""])
    ).field == "tag_key"
    await save(root, visitor, "set-bucket-tags", TAGS, tag_key=["team", ""], tag_value=["red", ""])
    page = await root.get("bucket?name=pictures")
    assert ("Objects 0 Size 0 bytes" in page.text, "team red" in page.text) == (True, True)
    assert 'href="hand-over?bucket=pictures"' in page.html
    await save(root, visitor, "set-bucket-tags", TAGS, tag_key="", tag_value="")
    assert await text_of(visitor, TAGS) == ""


@pytest.mark.parametrize(
    ("sizes", "english", "french"),
    [
        ((2_000_000, 5_000_000), "Up 3.0 MB in 3 days", "3,0 Mo de plus en 3 jours"),
        ((5_000_000, 2_000_000), "Down 3.0 MB in 3 days", "3,0 Mo de moins en 3 jours"),
        ((0, 0), "No change in 3 days", "Aucun changement en 3 jours"),
    ],
)
async def test_it_draws_how_the_size_went(root: Any, sizes: tuple[int, int], english: str, french: str) -> None:
    page = await root.get("bucket?name=photos")
    assert "after two measurements" in page.text
    assert "<svg" not in page.html
    bucket = queries.bucket(root.parts.services.ports.registry.view(), BucketName("photos"))
    assert bucket is not None
    for days, size in zip((0, 3), sizes, strict=True):  # what was counted before the bucket was created is left out
        root.parts.calls.usage.trends.add(bucket.created_at + days * 86_400_000, {"photos": size})
    page = await root.get("bucket?name=photos")
    assert english in page.text
    assert 'role="img" aria-label="Size over 3 days: from ' in page.html
    assert french in (await root.get("bucket?name=photos", **{"accept-language": "fr"})).text


async def test_compression_is_turned_on_and_off_and_its_savings_are_shown(root: Any, visitor: Any) -> None:
    assert "Compression Off" in (await root.get("bucket?name=pictures")).text
    await root.post("set-compression", name="pictures", state="on")
    await visitor.s3("PUT", "pictures", "zeros", body=bytes(50_000))
    page = await root.get("bucket?name=pictures")
    assert "Saved by compression 50" in page.text
    assert "Compression On" in page.text
    await root.post("set-compression", name="pictures", state="off")
    assert "Compression Off" in (await root.get("bucket?name=pictures")).text


async def test_a_bucket_is_one_page_with_its_access_size_and_quota_on_top(root: Any, visitor: Any) -> None:
    await visitor.s3("PUT", "pictures", "a", body=bytes(1500))
    await visitor.ask(calls.SetQuota("pictures", bytes_max=10**9))
    head = "Buckets pictures Private 1 object 1.5 KB Quota: 1.5 KB of 1.0 GB Help"
    tabs = "Objects Snapshots Trash Settings"
    settings = "General Access Data protection Lifecycle Events Replication Advanced"
    names = ("access", "protection", "lifecycle", "events", "replication", "advanced")
    named = ("snapshots", "trash", "bucket", *(f"bucket-{name}" for name in names))
    for address in ("objects?bucket=pictures", *(f"{page}?name=pictures" for page in named)):
        page = await root.get(address)
        assert f"{head} {tabs}" in page.text, address
        assert (f"{tabs} {settings}" in page.text) == address.startswith("bucket"), address
        assert f'<a href="{address}" aria-current="page">' in page.html, address
    assert (await root.get("objects?bucket=pictures")).text.partition("Sign out")[2].count("pictures") == 1


async def test_who_may_list_only_a_folder_is_not_told_the_size_of_the_bucket(root: Any, visitor: Any) -> None:
    await visitor.s3("PUT", "pictures", "ann/a", body=b"1")
    await root.post("create-user", name="ann")
    statement = {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::pictures"}
    policy = {"Version": "2012-10-17", "Statement": [statement | {"Condition": {"StringLike": {"s3:prefix": "ann/*"}}}]}
    await visitor.ask(calls.PutPolicy("folder", json.dumps(policy)))
    await visitor.ask(calls.ChangeRights("ann", attach=("folder",)))
    await root.sign_in(*await root.new_key("ann"))
    page = await root.get("objects?bucket=pictures&prefix=ann/")
    assert (page.status, "bucket-usage" in page.html, "Private" in page.text) == (200, False, False)


async def test_traffic_is_shown_only_with_its_permission(root: Any, visitor: Any) -> None:
    counters, bucket = root.parts.calls.bucket_counters, visitor.bucket("pictures")
    for status in (200, 403, 404, 503):
        counters.count(bucket.id, "GetObject", status, 250, 1_000_000)
    figures = "Requests 4 Client errors (4xx) 2 Server errors (5xx) 1 Received 1.0 KB Sent 4.0 MB Counted since"
    assert figures in (await root.get("bucket?name=pictures")).text
    await root.post("create-user", name="ann")
    await root.sign_in(*await root.new_key("ann"))
    for name, action in (("objects", "s3:*"), ("traffic", "mys3d:BucketTraffic")):
        policy = {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": action, "Resource": "*"}]}
        await visitor.ask(calls.ChangeRights("ann", attach=(name,), text=json.dumps(policy)))
        page = await root.get("bucket?name=pictures")
        assert (page.status, figures in page.text) == (200, name == "traffic")


async def test_traffic_says_which_nodes_it_lacks(root: Any, visitor: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    async def partly(request: calls.BucketTraffic) -> calls.TrafficOfBucket:
        return calls.TrafficOfBucket(("n1", "n2"), ("n3",), ("n4",), 1000, 61_000, 9, 0, 0, 2, 0, 0)

    monkeypatch.setitem(HANDLERS, calls.BucketTraffic, partly)
    text = (await root.get("bucket?name=pictures")).text
    assert "Traffic Without the nodes that do not answer: n3 Without the nodes that need a newer release: n4" in text
    assert ("Cancelled by clients 2" in text, "Counted since 1000 Complete since 61000" in text) == (True, True)
