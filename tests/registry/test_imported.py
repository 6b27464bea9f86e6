"""The rules refuse by themselves what a node with a stale view proposes. tests/importer has whole imports."""

import pytest
from msgspec.structs import replace

import tests.restoring
from mys3d.admin.transfer import import_control
from mys3d.errors import Reason, Rejected
from mys3d.model.imports import Claim, Imported, Options, Phase
from mys3d.model.objects import Content
from mys3d.objects.write import NewObject, Pieces, commit, prepare
from mys3d.registry import imported, invariants, queries
from mys3d.registry.commands import DeleteImported, UpdateImport, UpdateImported

photos = tests.restoring.photos
SOURCE = imported.digest("old")
TAGS = b"<Tagging><TagSet><Tag><Key>k</Key><Value>v</Value></Tag></TagSet></Tagging>"


async def put(photos, claim):
    async def pieces():
        yield b"old"

    origin = Imported(claim, imported.digest("stamp"), 1000, is_null=True, etag="tag-1")
    new = NewObject(queries.bucket(photos.view, "photos"), "a", Content("text/plain"), imported=origin)
    prepared = await prepare(photos.ports, photos.client.services.budget, new, Pieces(pieces()))
    return replace(claim, newest=(await commit(photos.ports, prepared)).index)


@pytest.fixture
async def claim(photos):
    job = await import_control.begin(photos.ports, photos.vault, Options("http://old"), None)
    await photos.ports.registry.propose(UpdateImport(replace(job, phase=Phase.COPYING)))
    return await put(photos, Claim(job.id, SOURCE, 0))


async def test_a_version_has_the_date_and_etag_of_its_source_and_an_entry_in_the_ledger(photos, claim):
    local = imported.local_key(photos.view, photos.id, "a")
    assert [(each.modified_at, each.etag) for each in local.versions] == [(1000, "tag-1")]
    assert list(local.ledger) == [claim.newest]
    assert imported.local_page(photos.view, photos.id, "") == [local]
    assert imported.local_page(photos.view, photos.id, "a") == invariants.violations(photos.view) == []


@pytest.mark.parametrize("change", [("PUT", "/a", b"new"), ("DELETE", "/a"), ("PUT", "/a?tagging", TAGS)])
async def test_what_a_client_changed_is_neither_overwritten_nor_updated_nor_deleted(photos, claim, change):
    await photos.s3(*change)
    before, propose = photos.live("a"), photos.ports.registry.propose
    for each in (claim, replace(claim, newest=0 if before is None else before.id)):
        for attempt in (
            lambda: put(photos, each),  # noqa: B023
            lambda: propose(DeleteImported(photos.id, "a", each, each.newest)),  # noqa: B023
            lambda: propose(UpdateImported(photos.id, "a", each, each.newest, Content(""), None)),  # noqa: B023
        ):
            with pytest.raises(Rejected) as refusal:
                await attempt()
            assert refusal.value.reason is Reason.KEY_CHANGED
    assert photos.live("a") == before


async def test_another_source_and_a_cancelled_job_change_nothing(photos, claim):
    with pytest.raises(Rejected, match="key-changed"):
        await put(photos, replace(claim, source=imported.digest("other")))
    await import_control.cancel(photos.ports, claim.job)
    with pytest.raises(Rejected, match="no-such-import"):
        await put(photos, claim)
