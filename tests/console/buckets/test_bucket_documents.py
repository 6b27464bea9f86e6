"""Reading and writing the documents of a bucket, and the addresses that they had."""

import re
from typing import Any

from mys3d.admin.access.rights import change_rights
from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import ChangeRights, CreateKey, CreateUser
from mys3d.console.buckets import documents
from mys3d.console.buckets.bucket_documents import read
from mys3d.console.buckets.documents import Document

TABS = ("bucket", "bucket-access", "bucket-protection", "bucket-lifecycle", "bucket-advanced")


async def save(root: Any, visitor: Any, address: str, document: Document, **fields: Any) -> Any:
    """Send a form about the bucket pictures, from a page that shows its present document."""
    seen = (await read(visitor, "pictures", document)).mark
    return await root.post(address, **{"name": "pictures", "seen": seen, **fields})


async def text_of(visitor: Any, document: Document) -> str:
    return (await read(visitor, "pictures", document)).text


async def sign_in_with(root: Any, policy: str) -> None:
    """As a user with one ready-made policy."""
    services = root.parts.services
    await create_user(services.ports, CreateUser("ann"))
    await change_rights(services.ports, ChangeRights("ann", attach=(policy,)))
    key: Any = await create_key(services.ports, services.vault, CreateKey("ann"))
    await root.sign_in(key.access_key, key.secret_key)


async def test_a_form_does_not_replace_what_someone_else_saved_meanwhile(root: Any, visitor: Any) -> None:
    seen = re.findall(r'name="seen" value="(\w+)"', (await root.get("bucket?name=pictures")).html)[0]
    form = {"name": "pictures", "seen": seen, "tag_value": "1"}
    assert (await root.post("set-bucket-tags", **form, tag_key="a")).status == 303
    answer = await root.post("set-bucket-tags", **form, tag_key="b")
    assert (answer.status, "Someone changed this setting" in answer.text) == (409, True)
    assert "<Key>a</Key>" in await text_of(visitor, documents.TAGS)


async def test_the_old_address_of_a_document_leads_to_its_tab(root: Any) -> None:
    for document, tab in (("cors", "bucket-access"), ("events", "bucket-events"), ("tags", "bucket")):
        assert (await root.get(f"bucket-document?name=photos&document={document}")).to == f"{tab}?name=photos"


async def test_each_tab_names_a_missing_permission_and_a_missing_bucket(root: Any) -> None:
    await root.post("publish-bucket", name="photos", confirmed="yes")
    await sign_in_with(root, "write-only")
    for tab in TABS:
        page = await root.get(f"{tab}?name=photos")
        assert (page.status, "You need the permission s3:Get" in page.text) == (200, True), tab
        assert "photos/*" not in page.html
        assert (await root.get(f"{tab}?name=nothing")).status == 404
    assert "Public access Public" in (await root.get("bucket-access?name=photos")).text
    for address in ("publish-bucket", "set-public-block", "set-object-lock"):
        assert (await root.post(address, name="photos")).status == 403
