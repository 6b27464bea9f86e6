"""Changes to one object."""

from dataclasses import replace
from typing import Any

import pytest

from mys3d.console.frame.visitor import Given, Visitor
from mys3d.console.objects.described import describe, tags_of
from mys3d.console.objects.listing import Row, versions
from mys3d.console.objects.named import Named
from mys3d.console.objects.selection import value_of
from tests.console.buckets.test_trash import sign_in_with
from tests.console.objects.test_object_page import VERSIONS
from tests.operations.test_encryption import AES, customer
from tests.operations.test_posting import made, request_of, signed_form

KEY = "a/ü\n b.txt"
OBJECT = Named("pictures", KEY)


async def test_a_deletion_is_undone_and_an_earlier_version_restored(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS)
    first = (await visitor.s3("PUT", "pictures", KEY, body=b"first")).headers["x-amz-version-id"]
    await visitor.s3("PUT", "pictures", KEY, body=b"second")
    await visitor.s3("DELETE", "pictures", KEY)
    assert (await root.post("undelete-object", path=OBJECT.path, version=first)).status == 409, "it is no marker"
    marker = (await versions(visitor, "pictures", KEY, deep=True)).rows[0]
    assert marker.is_marker
    assert (await root.post("undelete-object", path=OBJECT.path, version=marker.version)).status == 303
    assert (await visitor.s3("GET", "pictures", KEY)).body == b"second"
    assert (await root.post("restore-version", path=OBJECT.path, version=first)).status == 303
    assert (await visitor.s3("GET", "pictures", KEY)).body == b"first"
    assert "The version was restored." in (await root.get(f"object{OBJECT.address}")).text
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS.replace(b"Enabled", b"Suspended"))
    assert (await root.post("restore-version", path=OBJECT.path, version=first)).is_question


async def test_tags_are_replaced(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", KEY, headers={"x-amz-tagging": "a=1"}, body=b"1")
    await root.post("save-tags", path=OBJECT.path, name=["b", ""], value=["ü 2", ""])
    assert await tags_of(visitor, OBJECT) == [("b", "ü 2")]


async def test_metadata_is_replaced_and_the_rest_stays(root: Any, visitor: Visitor) -> None:
    headers = {"x-amz-meta-a": "1", "x-amz-tagging": "a=1", "x-amz-storage-class": "GLACIER_IR"}
    await visitor.s3("PUT", "pictures", KEY, headers=headers, body=b"12345")
    etag = (await describe(visitor, OBJECT)).etag
    form = {"path": OBJECT.path, "etag": etag, "name": ["By", ""], "value": ["Zoé", ""], "content-type": "text/x-a"}
    saved = await root.post("save-metadata", **form)
    assert saved.status == 303, saved.text
    found = await describe(visitor, OBJECT)
    assert (found.content_type, found.metadata, found.storage_class) == ("text/x-a", {"by": "Zoé"}, "GLACIER_IR")
    assert (found.size, found.tags_count) == (5, 1)
    await visitor.s3("PUT", "pictures", KEY, body=b"newer")
    assert (await root.post("save-metadata", **form)).status == 412


async def test_a_name_that_no_header_has_is_refused(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", KEY, body=b"1")
    refused = await root.post("save-metadata", path=OBJECT.path, etag="", name="a b", value="1")
    assert (refused.status, refused.field) == (400, "name")
    for names in (["a", "a"], ["a", ""]):
        refused = await root.post("save-tags", path=OBJECT.path, name=names, value=["1", "2"])
        assert (refused.field, refused.headers["console-index"]) == ("name", "1")


async def test_an_encrypted_object_stays_encrypted_and_has_a_preview(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", query={"versioning": ""}, body=VERSIONS)
    first = (await visitor.s3("PUT", "pictures", KEY, headers=AES, body=b"a private note")).headers
    for page, form in (
        ("save-metadata", {"etag": first["etag"]}),
        ("restore-version", {"version": first["x-amz-version-id"]}),
    ):
        assert (await root.post(page, path=OBJECT.path, **form)).status == 303
        assert "SSE-S3" in (await root.get(f"object{OBJECT.address}")).text
    assert "a private note" in (await root.get(f"preview{OBJECT.address}")).text


async def test_an_object_with_a_customers_key_is_explained_and_can_be_moved(root: Any, visitor: Visitor) -> None:
    visitor = replace(visitor, scheme="https")
    await visitor.s3("PUT", "pictures", KEY, headers=customer("k"), body=b"data")
    assert "(SSE-C)" in (await root.get(f"object{OBJECT.address}")).text
    selection = {"bucket": "pictures", "prefix": "a/", "row": value_of(Row(KEY))}
    assert "(SSE-C)" in (await root.post("copy-selected", to_bucket="pictures", to="", **selection)).text
    await root.post("rename-selected", name="moved", **selection)
    assert (await visitor.s3("GET", "pictures", "a/moved", headers=customer("k"))).body == b"data"


@pytest.mark.slow
async def test_tags_that_cannot_be_read_are_not_offered_for_editing(root: Any, visitor: Visitor) -> None:
    await visitor.s3("PUT", "pictures", "a", headers={"x-amz-tagging": "keep=1"})
    await sign_in_with(root, visitor, "s3:GetObject", "s3:PutObjectTagging")
    page = await root.get("object?bucket=pictures&key=a")
    assert ("No tags" in page.text, 'data-opens="tags"' in page.html) == (False, False)
    assert "You need the permission s3:GetObjectTagging." in page.text


@pytest.mark.slow
async def test_the_form_for_metadata_says_that_the_acl_is_reset(root: Any, visitor: Visitor) -> None:
    etag = (await visitor.s3("PUT", "pictures", "a", headers={"x-amz-acl": "public-read"})).headers["etag"]
    before = (await root.get("object?bucket=pictures&key=a")).text
    await root.post("save-metadata", path="/pictures/a", etag=etag, name="b", value="c")
    assert "Public URL" not in (await root.get("object?bucket=pictures&key=a")).text
    assert ("Public URL" in before, "does not keep the ACL" in before) == (True, True)


async def test_the_fields_of_a_form_upload_are_shown_and_saved_whole(root: Any, visitor: Visitor) -> None:
    given = {"content-disposition": "inline; filename=grün—猫.txt", "cache-control": "Ã¼"}
    body = made(signed_form(visitor.access_key, visitor.session.secret, visitor.token, {"key": "k"} | given))
    assert (await visitor.parts.serve(request_of(body, "pictures"), Given(body))).status == 204
    named = Named("pictures", "k")
    found = await describe(visitor, named)
    assert given["content-disposition"] in (await root.get(f"object{named.address}")).text
    assert (await root.post("save-metadata", path=named.path, etag=found.etag, **found.headers)).status == 303
    assert given.items() <= (await describe(visitor, named)).headers.items()
