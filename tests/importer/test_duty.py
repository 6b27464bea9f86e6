import pytest

import tests.importing
from mys3d import limits
from mys3d.admin.transfer import import_control
from mys3d.errors import Unavailable
from mys3d.importer.duty import Importing
from mys3d.importer.source import Unusable
from mys3d.model.imports import Phase
from mys3d.registry import keys, targets

move = tests.importing.move
pytestmark = pytest.mark.slow


@pytest.mark.parametrize("error", [Unusable("wrong keys"), Unavailable("wrong keys or port"), KeyError("a fault")])
async def test_a_source_that_was_never_reached_fails_the_job_and_its_keys_are_deleted(move, error):
    async def refuse(*_):
        raise error

    move.importing = Importing(move.ports, move.client.services, refuse)
    job = await move.plan()
    assert (job.phase, targets.rows(move.view)) == (Phase.FAILED, [])
    assert job.error.startswith("an internal error" if isinstance(error, KeyError) else "wrong keys")


@pytest.mark.parametrize("error", [Unavailable("the source is down"), ZeroDivisionError()])
async def test_a_job_that_cannot_continue_says_why_and_continues_from_its_position(move, error, monkeypatch):
    monkeypatch.setattr(limits, "import_backoff_seconds", 0)
    monkeypatch.setattr(limits, "import_keys_in_flight", 1)
    for key in "abc":
        move.old.put(key, b"1")

    async def fail_at_b(stored):
        if stored.version.key == "b":
            raise error

    move.old.before_read = fail_at_b
    await import_control.confirm(move.ports, (await move.plan()).id)
    await move.importing.look()
    assert (move.job.phase, move.job.position.key, bool(move.job.error)) == (Phase.COPYING, "a", True)
    move.old.before_read = None
    await move.importing.look()
    assert (move.job.phase, move.job.error, move.job.copied.copied_versions) == (Phase.DONE, "", 3)


async def test_finish_deletes_all_records_and_keeps_the_objects(move, monkeypatch):
    monkeypatch.setattr(limits, "import_forgotten_rows_max", 2)
    for key in "abcde":
        move.old.put(key, b"1")
    await move.run()
    await import_control.finish(move.ports)
    await move.importing.look()
    assert list(move.view.scan(keys.IMPORTS, b"+")) == []
    assert await move.state() == move.old.state()


async def test_another_store_at_the_same_address_is_not_copied(move):
    move.old.put("a", b"1")
    await import_control.confirm(move.ports, (await move.plan()).id)
    move.old.identity = "another"
    await move.importing.look()
    assert (move.job.phase, move.job.walk.copied_versions) == (Phase.COPYING, 0)
    assert "does not identify itself" in move.job.error
    move.old.identity = "old"
    await move.importing.look()
    assert (move.job.phase, move.job.error, move.job.copied.copied_versions) == (Phase.DONE, "", 1)


async def test_a_job_that_is_withheld_does_not_go_on(move) -> None:
    move.old.put("key", b"data")
    move.importing.withheld_job = (await move.plan()).id
    await import_control.confirm(move.ports, move.job.id)
    await move.importing.look()
    assert (move.job.phase, move.bucket) == (Phase.COPYING, None)
