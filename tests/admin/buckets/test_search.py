"""The criteria of a search."""

import json
from typing import Any

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.console.frame.visitor import Visitor
from mys3d.errors import Rejected
from mys3d.model.search import Folder, FolderSizes
from tests.console.conftest import root, stranger, visitor

__all__ = ["root", "stranger", "visitor"]

BUCKET = "arn:aws:s3:::pictures"
DESCRIBED = {"content-type": "Image/PNG; x=1", "x-amz-tagging": "project=apollo", "x-amz-meta-by": "ann"}
VERSIONED = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
SECRET = {"StringLike": {"s3:prefix": "secret/*"}}


async def pages(who: Visitor, request: Any) -> list[Any]:
    found = [await who.ask(request)]
    while found[-1].after:
        found.append(await who.ask(replace(request, after=found[-1].after)))
    return found


async def keys(who: Visitor, bucket: str = "pictures", **given: Any) -> list[str]:
    return [each.key for page in await pages(who, calls.FindObjects(bucket, **given)) for each in page.objects]


async def sizes(who: Visitor, bucket: str = "pictures", depth: int = 1, count_max: int = 100) -> FolderSizes:
    found = FolderSizes(Folder(bucket and f"{bucket}/"), count_max)
    for page in await pages(who, calls.MeasureFolders(bucket, depth=depth)):
        found.add(page.folders)
    return found


def statement(effect: str, action: str, resource: str = BUCKET, condition: object = None) -> dict[str, object]:
    return {"Effect": effect, "Action": action, "Resource": resource, **({"Condition": condition} if condition else {})}


async def user(root: Any, visitor: Visitor, *statements: object) -> Visitor:
    await visitor.ask(calls.CreateUser("ann"))
    if statements:
        await visitor.ask(calls.PutPolicy("hers", json.dumps({"Version": "2012-10-17", "Statement": statements})))
        await visitor.ask(calls.ChangeRights("ann", attach=("hers",)))
    ann: Visitor = await root.visitor_with(*await root.new_key("ann"))
    return ann


async def put(visitor: Visitor, *names: str) -> None:
    for name in names:
        await visitor.s3("PUT", "pictures", name, headers=DESCRIBED, body=b"12345")


@pytest.fixture(params=["at once", "in many calls"])
def any_pace(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "background_batch_rows_max", 2)
    monkeypatch.setattr(limits, "search_step_rows_max", 4)
    if request.param == "in many calls":
        monkeypatch.setattr(limits, "search_call_seconds", 0)


async def test_every_criterion_has_to_hold(visitor: Visitor) -> None:
    await put(visitor, "a/Sea.png", "a/b/sea\x00.png")
    await visitor.s3("PUT", "pictures", "apollo.png.txt", headers={"x-amz-meta-project": "apollo"})
    both, other = ["a/Sea.png", "a/b/sea\x00.png"], ["apollo.png.txt"]
    at = (await visitor.ask(calls.FindObjects("pictures"))).objects[0].modified_at
    for given, expected in (
        ({"name": "*.png"}, both),
        ({"name": "sea?.png"}, both[1:]),
        ({"name": "S*", "ignores_case": True}, both),
        ({"name": "a/S*"}, both[:1]),
        ({"name": "a*"}, other),
        ({"prefix": "a/", "contains": "a/"}, []),
        ({"prefix": "a/", "skips_subfolders": True}, both[:1]),
        ({"bytes_min": 5, "bytes_max": 5}, both),
        ({"bytes_max": 0}, other),
        ({"since": at, "name": "Sea*"}, both[:1]),
        ({"before": at}, []),
        ({"content_type": "image/png"}, both),
        ({"tags": ("project=apollo",)}, both),
        ({"tags": ("project=apoll",)}, []),
        ({"tags": ("project=",)}, []),
        ({"tags": ("project", "other")}, []),
        ({"metadata": ("X-Amz-Meta-By=ann",), "name": "S*"}, both[:1]),
        ({"metadata": ("project",)}, other),
    ):
        assert await keys(visitor, **given) == expected, given


async def test_bad_input_is_refused(visitor: Visitor) -> None:
    await put(visitor, "a", "b")
    after = (await visitor.ask(calls.FindObjects("pictures", limit=1))).after
    for given, words in (
        ({"bucket": "missing"}, "missing"),
        ({"name": "*a" * 17}, "at most 16 wildcards"),
        ({"tags": ("=1",)}, "NAME=VALUE"),
        ({"after": "é"}, "start it again"),
        ({"after": after, "prefix": "a"}, "start it again"),
    ):
        with pytest.raises(Rejected, match=words):
            await keys(visitor, **given)
