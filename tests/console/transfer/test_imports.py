"""Imports in the console."""

from contextlib import nullcontext
from typing import Any

import pytest
import trio

import mys3d.importer.work  # noqa: F401 # in a thread, virtual time would run on meanwhile
from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.handlers import HANDLERS
from mys3d.admin.transfer import imports
from mys3d.importer.duty import Importing
from mys3d.importer.source import Unusable
from mys3d.messages import Message
from mys3d.model.imports import Phase
from tests.console.buckets.test_trash import sign_in_with
from tests.importing import Old
from tests.messages.nonsense import nonsense

STORE = {"kind": "store", "url": "http://127.0.0.1:1", "access_key": "AK", "secret_key": "hush-hush"}


@pytest.fixture
def old() -> Old:
    source = Old()
    source.names = ["albums"]
    source.put("cat.jpg", b"meow")
    return source


@pytest.fixture
def importing(root: Any, old: Old, monkeypatch: Any) -> Importing:
    """The work of the leader, which a test lets happen with `look`."""
    monkeypatch.setattr(limits, "console_import_wait_seconds", 0)

    async def open_source(*_: Any) -> Old:
        return old

    return Importing(root.parts.services.ports, root.parts.services, open_source)


async def test_an_import_is_planned_confirmed_and_finished(root: Any, visitor: Any, importing: Importing) -> None:
    assert "No import is in progress" in (await root.get("imports")).text
    assert (await root.post("begin-import", **STORE | {"url": "http://127.0.0.1:1/albums"})).to == "imports"
    assert "Making the plan" in (await root.get("imports")).text
    await importing.look()
    plan = await root.get("imports")
    assert "To copy 4 bytes 1 version" in plan.text
    assert "Comes along" in plan.text
    form = plan.hidden("confirm-import")
    assert "The settings, users and permissions in the plan take effect here" in plan.text
    assert (await root.post("confirm-import", id=int(form["id"]) + 1, confirmed="yes")).status == 409
    assert (await visitor.ask(calls.ShowImport())).job.phase is Phase.PLANNED
    await root.post("confirm-import", **form)
    assert "Copied: 0 of 1 version" in (await root.get("imports")).text
    assert (await root.post("cancel-import", **form)).is_question
    await importing.look()
    assert "found no differences" in (await root.get("imports")).text
    assert (await visitor.s3("GET", "albums", "cat.jpg")).body == b"meow"
    again = (await root.get("import-source")).html
    assert ('value="albums"' in again, "hush-hush" in again) == (True, False)
    assert (await root.post("finish-import")).is_question
    await root.post("finish-import", confirmed="yes")
    assert (await visitor.ask(calls.ShowImport())).job is None


async def test_finishing_is_not_offered_while_it_is_refused(root: Any, monkeypatch: Any) -> None:
    async def held() -> calls.ImportStatus:
        return calls.ImportStatus(None, ["logs"], finish_refusal=Message("takeover.needs-records", path="/data"))

    monkeypatch.setitem(HANDLERS, calls.ShowImport, held)
    page = await root.get("imports")
    assert ("finish-import" in page.html, "The takeover of /data needs the records" in page.text) == (False, True)


@pytest.mark.slow
async def test_differences_are_listed_page_by_page(root: Any, old: Old, importing: Importing, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "import_findings_page_max", 1)
    old.names.append("<films>")
    await root.post("begin-import", **STORE, only_compare="on")
    await importing.look()
    page = await root.get("imports")
    assert "Finished, with differences" in page.text
    assert 'href="imports?after=1"' in page.html
    assert "<films>" not in page.html
    assert "First page" in (await root.get("imports?after=1")).text


@pytest.mark.slow
async def test_a_plan_that_does_not_fit_needs_a_tick_or_is_discarded(
    root: Any, importing: Importing, monkeypatch: Any
) -> None:
    monkeypatch.setattr(imports, "usable_bytes", lambda _: 1)
    await root.post("begin-import", **STORE)
    await importing.look()
    form = (await root.get("imports")).hidden("confirm-import")
    assert (await root.post("confirm-import", **form, confirmed="yes")).field == "ignore_space"
    await root.post("cancel-import", **form)
    assert "Nothing was copied" in (await root.get("imports")).text
    await root.post("begin-import", **STORE)
    await importing.look()
    await root.post("confirm-import", **(await root.get("imports")).hidden("confirm-import"), ignore_space="on")
    assert "Copied: 0 of 1 version" in (await root.get("imports")).text


@pytest.mark.slow
async def test_only_a_plan_that_deletes_is_followed_by_a_question(root: Any, old: Old, importing: Importing) -> None:
    for deletes in (False, True):
        await root.post("begin-import", **STORE)
        await importing.look()
        answer = await root.post("confirm-import", **(await root.get("imports")).hidden("confirm-import"))
        assert (answer.is_question, "This deletes 1 imported version" in answer.text) == (deletes, deletes)
        await importing.look()
        old.keys.clear()


@pytest.mark.slow
async def test_mistakes_are_shown_at_their_fields(root: Any, nursery: trio.Nursery) -> None:
    for field, text in (
        ("url", "minio:9000"),
        ("url", "s3://albums"),
        ("url", "http://127.0.0.1:1/albums/2026"),
        ("url", "http://me:hush-hush@127.0.0.1:1"),
        ("access_key", " "),
        ("authority", "nonsense"),
    ):
        refused = await root.post("begin-import", **STORE | {field: text})
        assert (refused.field, "hush-hush" in refused.html) == (field, False)
    assert (await root.post("begin-import", kind="volume", path="data")).field == "path"

    async def refuse(*_: Any) -> Old:
        raise Unusable(Message("import_source.wrong-secret"))

    nursery.start_soon(Importing(root.parts.services.ports, root.parts.services, refuse).duty.run)
    assert (await root.post("begin-import", **STORE)).field == "secret_key"


@pytest.mark.slow
async def test_an_import_needs_the_permission_to_grant_permissions(root: Any, visitor: Any) -> None:
    await sign_in_with(root, visitor, "mys3d:*Import*")
    assert "You need the permission mys3d:ChangeRights" in (await root.get("import-source")).html
    assert "mys3d:ChangeRights" in (await root.post("begin-import", **STORE)).text


@pytest.mark.parametrize("wording", [nullcontext, nonsense])
async def test_a_plan_is_french_whatever_the_english(root: Any, importing: Importing, wording: Any) -> None:
    await root.post("settings", language="fr", page="imports")
    with wording():
        await root.post("begin-import", **STORE)
        await importing.look()
        assert "Le bucket est à créer." in (await root.get("imports")).text


@pytest.mark.parametrize("wording", [nullcontext, nonsense])
async def test_a_failure_marks_its_field_whatever_the_english(root: Any, nursery: trio.Nursery, wording: Any) -> None:
    async def refuse(*_: Any) -> Old:
        raise Unusable(Message("import_source.untrusted-certificate", why="self-signed"))

    await root.post("settings", language="fr", page="imports")
    with wording():
        nursery.start_soon(Importing(root.parts.services.ports, root.parts.services, refuse).duty.run)
        refused = await root.post("begin-import", **STORE)
        assert (refused.field, "Le certificat de la source" in refused.text) == ("authority", True)
        assert "Le certificat de la source" in (await root.get("imports")).text
