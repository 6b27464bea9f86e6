import pytest
from msgspec.structs import replace

import tests.importing
from mys3d import limits
from mys3d.admin.transfer import import_control
from mys3d.duties.buckets.lifecycle import run_due
from mys3d.model.changes import Stream
from mys3d.model.imports import Phase
from mys3d.registry import imports, outbox
from mys3d.registry.commands import PutTarget
from tests.registry.test_targets import HOOK
from tests.s3.test_notification import document, entry

move = tests.importing.move
EXPIRY = (
    b"<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter></Filter>"
    b"<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"
)


async def test_a_plan_changes_nothing_and_names_what_is_left_out(move):
    move.old.put("a", b"123")
    secret = move.old.put("b", b"4")
    secret.version = replace(secret.version, obstacle="It is encrypted with SSE-C.")
    job = await move.plan()
    assert (job.phase, job.plan.versions, job.plan.copied_bytes, move.bucket) == (Phase.PLANNED, 2, 3, None)
    assert move.findings("left-out") == {"b": "The version v2 is not imported. It is encrypted with SSE-C."}


async def test_the_result_says_what_the_comparison_could_not_see(move):
    move.old.blind_spots = ["Some keys are hidden."]
    assert (await move.run(), move.findings("note")) == ({}, {"": "Some keys are hidden."})


@pytest.mark.slow
async def test_nothing_expires_until_an_import_ends_without_differences(move):
    move.old.documents = {"lifecycle": EXPIRY}
    move.old.put("a", b"1", is_null=True)
    damaged = move.old.put("b", b"2", is_null=True)
    damaged.unreadable = "It is damaged."
    await move.run()
    await run_due(move.ports)
    assert (imports.paused_buckets(move.view), list(await move.state())) == (["photos"], ["a"])
    damaged.unreadable = ""
    await move.run()
    await run_due(move.ports)
    assert (imports.paused_buckets(move.view), await move.state()) == ([], {})
    await move.run()
    assert await move.state() == {}, "what expired here is not imported again"


@pytest.mark.slow
async def test_an_import_causes_no_events(move):
    await move.ports.registry.propose(PutTarget(HOOK, 0))
    first = move.old.put("a", b"1")
    await move.run()
    await move.s3("PUT", "?notification", document(entry(HOOK.name, "ObjectCreated:* ObjectRemoved:*")))
    announced = []
    move.ports.registry.subscribe(lambda entries: announced.extend(c for e in entries for c in e.effects.changes))
    move.old.remove(first)
    move.old.put("b", b"1", b"2")
    move.old.put("b")
    await move.run()
    assert (announced, outbox.backlogs(move.view, Stream.EVENTS, 0, 9)) == ([], [])
    assert await move.state() == move.old.state()


@pytest.mark.slow
async def test_passes_end_when_they_do_not_catch_up_and_the_comparison_says_what_is_missing(move):
    async def write_again(_):
        move.old.put("a", b"more")

    move.old.put("a", b"1")
    move.old.before_read = write_again
    assert "is missing in this cluster" in (await move.run())["a"]
    assert move.job.pass_number == limits.import_passes_min


@pytest.mark.slow
async def test_a_comparison_alone_changes_nothing(move):
    move.old.put("a", b"1")
    await move.run()
    await import_control.finish(move.ports)
    await move.importing.look()
    assert (await move.plan(only_compares=True)).differences_count == 0
    move.old.put("b", b"1")
    job = await move.plan(only_compares=True)
    assert (job.phase, list(move.findings("different")), move.versions("b")) == (Phase.DONE, ["b"], ())


@pytest.mark.slow
async def test_a_named_bucket_that_the_source_does_not_have_fails_the_plan(move):
    job = await move.plan(buckets=("fotos", "photos"))
    assert (job.phase, move.bucket) == (Phase.FAILED, None)
    assert job.error == "The bucket fotos cannot be imported. The source does not have this bucket."
