"""The records that an import keeps of its versions. tests/cli/takeover has the other calls, on a real node."""

from typing import Any

from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.admin.transfer.takeover import list_records
from mys3d.importer.matching import fingerprint_of
from mys3d.registry.imported import digest
from mys3d.s3 import version_ids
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
