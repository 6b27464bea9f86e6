"""The changes since a snapshot in the console, and who may see them."""

import html
import json
import re

import pytest

from mys3d import limits
from mys3d.admin import calls

PAGE = "snapshot-diff?name=pictures&snapshot=monday"


@pytest.fixture
async def changed(visitor):
    for key in ("own/deleted", "own/same", "secret<b>"):
        await visitor.s3("PUT", "pictures", key)
    await visitor.ask(calls.CreateSnapshot("pictures", "monday"))
    await visitor.s3("DELETE", "pictures", "own/deleted")
    for key, body in (("own/new", b""), ("own/same", b""), ("secret<b>", b"other")):
        await visitor.s3("PUT", "pictures", key, body=body)


async def test_changes_are_listed_in_pages(root, visitor, changed, monkeypatch):
    monkeypatch.setattr(limits, "console_diff_rows", 2)
    assert PAGE in html.unescape((await root.get("snapshots?name=pictures")).html)
    first = await root.get(PAGE)
    assert re.search(r"own/deleted\s+Deleted.*own/new\s+Added", first.text, re.DOTALL) and "secret" not in first.text
    following = html.unescape(re.search(r'href="(snapshot-diff[^"]*after=[^"]*)"', first.html)[1])
    second = await root.get(following)
    assert "secret&lt;b&gt;" in second.html and "own/" not in second.text and "Next page" not in second.text
    await visitor.ask(calls.CreateSnapshot("pictures", "tuesday"))
    assert "No changes" in (await root.get("snapshot-diff?name=pictures&snapshot=tuesday")).text
    assert "own/new" in (await root.get(f"{PAGE}&to=tuesday")).text
    assert (await root.get(f"{following}&to=tuesday")).status == 409, "a cursor of another diff"
    assert "no longer exists" in (await root.get(f"{PAGE}&to=sunday")).text


@pytest.mark.parametrize("lacking", ["", "mys3d:ReadSnapshot", "mys3d:DiffSnapshots"])
async def test_a_visitor_sees_only_what_it_may_list_in_snapshots(root, visitor, changed, lacking):
    await visitor.ask(calls.CreateUser("ann"))
    actions = [each for each in ("mys3d:ReadSnapshot", "mys3d:DiffSnapshots") if each != lacking]
    own = {"StringLike": {"s3:prefix": "own/*"}}
    denied = {"StringLike": {"s3:prefix": "own/secret/*"}}
    await visitor.s3("PUT", "pictures", "own/secret/new")
    statements = [
        {"Effect": "Deny", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::pictures", "Condition": denied},
        {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "arn:aws:s3:::pictures", "Condition": own},
        {"Effect": "Allow", "Action": actions, "Resource": "arn:mys3d:admin:::bucket/pictures"},
    ]
    await visitor.ask(calls.ChangeRights(user="ann", attach=("own",), text=json.dumps({"Statement": statements})))
    await root.sign_in(*await root.new_key("ann"))
    assert [(await root.get(f"{PAGE}{more}")).status for more in ("", "&prefix=s", "&to=sunday")] == [403] * 3
    shown = await root.get(f"{PAGE}&prefix=own/")
    assert (shown.status, "own/new" in shown.text) == ((403, False) if lacking else (200, True))
    assert lacking in shown.text and "secret" not in shown.text
