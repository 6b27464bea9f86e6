"""What a caller may learn of an object in a listing or a search."""

from msgspec.structs import replace

from mys3d.auth.descriptions import may_read_metadata, may_read_tags
from mys3d.model.body import InlineBlobs
from mys3d.model.names import Instant, VersionId
from mys3d.model.objects import Sealing, marker


async def test_metadata_needs_an_object_that_its_caller_could_read_without_a_key() -> None:
    async def may(action: str) -> bool:
        return action == "s3:GetObject"

    deleted = marker(1, VersionId(1), False, Instant(0))
    plain = replace(deleted, body=InlineBlobs(()))
    sealed = [replace(plain, sealing=Sealing(method, "", b"")) for method in ("AES256", "SSE-C")]
    assert [await may_read_metadata(each, may) for each in (deleted, plain, *sealed)] == [False, True, True, False]
    assert not await may_read_tags(may)
