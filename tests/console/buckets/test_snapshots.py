"""Snapshots in the console."""

import json
import re
from io import BytesIO
from zipfile import ZipFile

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.auth.authors import author_of
from mys3d.auth.identities import acting_as
from mys3d.errors import S3Error
from mys3d.policy.facts import Context
from mys3d.registry import queries
from tests.console.conftest import ORIGIN

MONDAY = "sthree-pictures--monday"


async def test_a_snapshot_is_taken_browsed_and_deleted(root, visitor, monkeypatch):
    monkeypatch.setattr(limits, "list_skipped_keys_max", 1)
    await visitor.s3("PUT", "pictures", "z/old.txt", headers={"content-type": "text/plain"}, body=b"as it was")
    assert (await root.post("create-snapshot", name="pictures", snapshot="monday")).status == 303
    await visitor.s3("DELETE", "pictures", "z/old.txt")
    for key in "ab":
        await visitor.s3("PUT", "pictures", key)
    listed = (await root.get("snapshots?name=pictures")).html
    assert f"objects?bucket={MONDAY}" in listed
    assert "Load more" in (await root.get(f"objects?bucket={MONDAY}")).text
    for page in (f"objects?bucket={MONDAY}&prefix=z/", f"object?bucket={MONDAY}&key=z/old.txt"):
        shown = await root.get(page)
        assert "old.txt" in shown.text
        assert "read-only snapshot of pictures" in shown.text
        assert not re.search("Upload|Delete|Rename|Edit|New folder|X-ray", shown.text)
    assert "as it was" in (await root.get(f"preview?bucket={MONDAY}&key=z/old.txt")).text
    assert "z/old.txt" in (await root.get(f"search?bucket={MONDAY}&text=old")).text
    archive = await root.client.get(f"/zip?bucket={MONDAY}", headers={"host": ORIGIN[7:]})
    assert ZipFile(BytesIO(await archive.get_data())).namelist()[0].endswith("z/old.txt")
    own = re.search(r'name="id" value="(\d+)"', listed)[1]
    form = {"name": "pictures", "snapshot": "monday"}
    assert "permanently deletes 1 object (9 bytes)" in (await root.post("delete-snapshot", **form, id=own)).text
    assert (await root.post("delete-snapshot", **form, id=int(own) + 1, confirmed="yes")).status == 409
    assert (await root.post("delete-snapshot", **form, id=own, confirmed="yes")).status == 303
    assert "no snapshots" in (await root.get("snapshots?name=pictures")).text


async def test_permissions_for_one_bucket_reach_no_other_and_protect_it_from_deletion(root, visitor):
    await visitor.s3("PUT", "others")
    await visitor.s3("PUT", "pictures", "k")
    await visitor.ask(calls.CreateUser("ann"))
    statements = [
        {"Effect": "Allow", "Action": "s3:*", "Resource": "*"},
        {"Effect": "Allow", "Action": "mys3d:*", "Resource": "arn:mys3d:admin:::bucket/pictures"},
        {"Effect": "Deny", "Action": "mys3d:DeleteSnapshot", "Resource": "*"},
    ]
    await visitor.ask(calls.ChangeRights(user="ann", attach=("own",), text=json.dumps({"Statement": statements})))
    await root.sign_in(*await root.new_key("ann"))
    assert (await root.post("create-snapshot", name="pictures", snapshot="monday")).status == 303
    assert (await root.post("create-snapshot", name="others", snapshot="monday")).status == 403
    assert [(await root.get(f"snapshots?name={name}")).status for name in ("pictures", "others", "")] == [200, 403, 403]
    assert (await root.post("set-trash", name="pictures", days="3")).status == 403
    refused = await root.post("delete-snapshot", name="pictures", snapshot="monday", id="0", confirmed="yes")
    assert refused.status == 403

    assert 'name="with_bucket"' not in (await root.get("bucket-contents?name=pictures")).html
    form = {"name": "pictures", "typed": "pictures", "with_bucket": "on", "until": 10**9, "total": 1}
    assert "mys3d:DeleteSnapshot" in (await root.post("empty-bucket", **form)).text
    view = visitor.ports.registry.view()
    ann = author_of(view, acting_as(view, queries.user_named(view, "ann")), Context())
    counted = await visitor.ask(calls.CountContents("pictures"))
    deletion = calls.EmptyBucket("pictures", counted.confirm, with_bucket=True)
    with pytest.raises(S3Error, match="mys3d:DeleteSnapshot"):
        await root.parts.calls.answer(deletion, ann)
    assert (await visitor.s3("HEAD", "pictures", "k")).status == 200
    assert (await visitor.ask(deletion)).is_bucket_deleted


async def test_a_snapshot_taken_after_the_count_is_not_deleted_with_its_bucket(root, visitor):
    await visitor.s3("PUT", "pictures", "k")
    counted = await visitor.ask(calls.CountContents("pictures"))
    until, _ = queries.applied(visitor.ports.registry.view())
    await visitor.ask(calls.CreateSnapshot("pictures", "monday"))
    emptied = await visitor.ask(calls.EmptyBucket("pictures", counted.confirm, with_bucket=True))
    assert (emptied.is_bucket_deleted, "snapshot" in str(emptied.kept_because)) == (False, True)
    form = {"name": "pictures", "typed": "pictures", "with_bucket": "on", "until": until, "total": 1}
    assert "snapshot was taken after" in (await root.post("empty-bucket", **form)).text
    assert (await visitor.s3("HEAD", MONDAY, "k")).status == 200
    assert (await root.post("empty-bucket", **form | {"until": 10**9})).status == 303


async def test_the_list_of_all_snapshots_obeys_a_deny_for_one_bucket(root, visitor):
    await visitor.s3("PUT", "others")
    for bucket in ("pictures", "others"):
        await visitor.ask(calls.CreateSnapshot(bucket, "monday"))
    await visitor.ask(calls.CreateUser("ann"))
    statements = [
        {"Effect": "Allow", "Action": "mys3d:ListSnapshots", "Resource": "*"},
        {"Effect": "Deny", "Action": "mys3d:*", "Resource": "arn:mys3d:admin:::bucket/pictures"},
    ]
    await visitor.ask(calls.ChangeRights(user="ann", attach=("own",), text=json.dumps({"Statement": statements})))
    view = visitor.ports.registry.view()
    ann = author_of(view, acting_as(view, queries.user_named(view, "ann")), Context())
    assert [own.bucket for own in (await root.parts.calls.answer(calls.ListSnapshots(), ann)).buckets] == ["others"]


@pytest.mark.slow
async def test_snapshots_are_listed_page_by_page_from_the_newest(root, visitor, monkeypatch):
    monkeypatch.setattr(limits, "console_snapshot_rows", 1)
    for name in ("monday", "tuesday"):
        newest = await visitor.ask(calls.CreateSnapshot("pictures", name))
    first = await root.get("snapshots?name=pictures")
    assert ("tuesday" in first.text, "monday" in first.text, f"before={newest.id}" in first.html) == (True, False, True)
    second = (await root.get(f"snapshots?name=pictures&before={newest.id}")).text
    assert ("tuesday" in second, "monday" in second, "Next page" in second) == (False, True, False)
