"""The records that an import keeps of its versions. tests/cli/takeover has the other calls, on a real node."""

import dataclasses
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.admin.transfer.imports import finish_import, show_import
from mys3d.admin.transfer.takeover import list_records
from mys3d.config.cluster_settings import MinioAccess
from mys3d.errors import Rejected
from mys3d.importer.matching import fingerprint_of
from mys3d.model.members import MemberState
from mys3d.ports.takeover import NoTakenVolume
from mys3d.registry.commands import ChangeSettings, UpdateMember
from mys3d.registry.imported import digest
from mys3d.s3 import version_ids
from tests.health.test_takeover_problems import STATE
from tests.importing import move

__all__ = ["move"]


async def test_a_record_outlives_its_version_and_an_object_of_a_client_has_none(move: Any) -> None:
    stored = move.old.put("imported", b"data")
    await move.run()
    await move.s3("PUT", "/own", b"data")
    await move.s3("DELETE", f"/imported?versionId={version_ids.of(move.versions('imported')[0])}")
    assert (await list_records(move.ports, calls.ListImportRecords(move.bucket.name))).versions == {}
    page = await list_records(move.ports, calls.ListImportRecords(move.bucket.name, deleted=True))
    version = replace(stored.version, details=stored.details)
    assert page.versions == {"imported": [(digest(move.old.identity) + fingerprint_of(version)).hex()]}
    assert await list_records(move.ports, calls.ListImportRecords("other")) == calls.ImportRecords({}, "")


async def test_no_migration_is_finished_while_the_node_of_a_takeover_may_be_away(make_grid: Any) -> None:
    grid = await make_grid(2)
    parts = grid[0].ports, grid[0].missing, grid[0].scrub
    await grid[0].ports.registry.propose(ChangeSettings(minio_access=MinioAccess.ON))
    assert (await show_import(*parts)).finish_refusal.is_empty
    grid.network.partition(grid[1].ports.node)
    assert "do not answer: n2" in str((await show_import(*parts)).finish_refusal)
    with pytest.raises(Rejected, match="do not answer: n2"):
        await finish_import(*parts)


async def test_the_takeover_of_another_node_counts_whatever_the_settings_are(make_grid: Any, monkeypatch: Any) -> None:
    grid = await make_grid(2)
    monkeypatch.setattr(NoTakenVolume, "state", STATE)
    ports = dataclasses.replace(grid[0].ports, takeover=lambda: SimpleNamespace(state=None))
    assert "needs the records" in str((await show_import(ports, grid[0].missing, grid[0].scrub)).finish_refusal)


async def test_a_removed_node_keeps_no_migration_open(make_grid: Any) -> None:
    grid = await make_grid(4)
    ports = grid[0].ports
    await ports.registry.propose(ChangeSettings(minio_access=MinioAccess.ON))
    grid.network.partition(grid[3].ports.node)
    await ports.registry.propose(UpdateMember(grid[3].ports.node, state=MemberState.LEAVING))
    assert (await show_import(ports, grid[0].missing, grid[0].scrub)).finish_refusal.is_empty
