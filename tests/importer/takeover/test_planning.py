"""Which deletions of an update's plan are held against its list of changes, also after a restart."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.admin.transfer import import_control
from mys3d.errors import Unavailable
from mys3d.importer.duty import Importing
from mys3d.importer.takeover import record as records
from mys3d.importer.takeover import survey
from mys3d.importer.takeover.record import Contents, Record, Stage
from mys3d.importer.takeover.run import Takeover
from mys3d.importer.volume.activity import activity_of
from mys3d.model.imports import Phase
from mys3d.model.names import Instant
from tests.importing import move

__all__ = ["move"]


@pytest.mark.parametrize("phase", [Phase.PLANNING, Phase.PLANNED])
@pytest.mark.parametrize(("deletable_count", "left"), [(2, "bd"), (1, "abcd")])
async def test_deletions_that_were_planned_before_a_restart_count_too(
    move: Any, tmp_path: Path, monkeypatch: Any, phase: Phase, deletable_count: int, left: str
) -> None:
    async def has_changed(*_: object) -> bool:
        return False

    async def open_source(*_: object) -> Any:
        return move.old

    async def read_until_c(bucket: str, key: str) -> Any:
        if key == "c" and phase is Phase.PLANNING:
            raise Unavailable("the node stops")
        return await read(bucket, key)

    monkeypatch.setattr(survey, "has_changed", has_changed)
    monkeypatch.setattr(limits, "import_backoff_seconds", 0)
    monkeypatch.setattr(limits, "import_keys_in_flight", 1)
    monkeypatch.setattr(limits, "takeover_poll_seconds", 0)
    for key in "abcd":
        move.old.put(key, b"1")
    await move.run()
    del move.old.keys["a"], move.old.keys["c"]
    read, move.old.history = move.old.history, read_until_c
    job = await move.plan()
    assert job.phase is phase and job.walk.deleted_versions
    move.old.history = read

    for name in (".minio.sys", ".mys3d"):
        (tmp_path / name).mkdir()
    survey_of_update = activity_of(tmp_path).digest, Contents("id", {}, "")
    deletable = {"photos": deletable_count}
    record = Record(records.FORMAT, Stage.UPDATING, Instant(0), *survey_of_update, job=job.id, deletable=deletable)
    records.save(tmp_path / ".mys3d", record)
    importing = Importing(move.ports, move.client.services, open_source)
    takeover = Takeover(move.ports, importing, tmp_path / ".mys3d")
    services: Any = SimpleNamespace(vault=move.vault, answer=lambda call: import_control.confirm(move.ports, call.id))
    await takeover.restore()

    async def keep_importing() -> None:
        while True:
            await importing.look()

    with trio.fail_after(60):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(keep_importing)
            await takeover.complete(services)
            nursery.cancel_scope.cancel()
    assert "".join(await move.state()) == left


@pytest.mark.parametrize("is_repaired", [False, True])
async def test_placeholders_and_versions_that_are_copied_again_need_no_listed_change(
    move: Any, is_repaired: bool
) -> None:
    move.old.put("hidden", b"older")
    damaged = [move.old.put("hidden", b"current"), move.old.put("moved", b"older")]
    move.old.put("moved", b"current")
    gone = move.old.put("gone", b"1")
    for each in damaged:
        each.unreadable = "It is damaged."
    await move.run()
    for each in damaged if is_repaired else ():
        each.unreadable = ""
    move.old.remove(gone)
    job = await move.plan()
    assert (job.plan.deleted_versions, move.importing.planned_deletions(job)) == (3, {"photos": 1})
