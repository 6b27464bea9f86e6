"""A node without its own `s3.minio_compatible` follows its cluster, without a restart."""

from dataclasses import replace

from mys3d.config.minio_compatibility import Compatibility
from mys3d.registry.commands import ChangeSettings
from tests.operations.conftest import Client

PAGE = "https://app.example.org"


async def inherit(client: Client, compatibility: Compatibility) -> None:
    await client.services.ports.registry.propose(ChangeSettings(**compatibility.as_cluster_settings()))


async def allowed_origin(client: Client, origin: str) -> str | None:
    return (await client("GET", "/photos", headers={"Origin": origin})).headers.get("access-control-allow-origin")


async def test_any_region_and_only_the_origins_of_the_cluster_are_accepted(bucket: Client) -> None:
    abroad = replace(bucket, region="auto")
    assert (await abroad("GET", "/photos")).status == 400
    assert await allowed_origin(bucket, PAGE) is None
    await inherit(bucket, Compatibility(True, "", (PAGE,)))
    assert (await abroad("GET", "/photos")).status == 200
    assert [await allowed_origin(bucket, origin) for origin in (PAGE, "https://other.org")] == [PAGE, None]


async def test_a_named_region_is_inherited(bucket: Client) -> None:
    await inherit(bucket, Compatibility(True, "home", ("*",)))
    assert b">home<" in (await replace(bucket, region="home")("GET", "/photos?location")).body
    assert (await replace(bucket, region="auto")("GET", "/photos")).headers["x-amz-bucket-region"] == "home"
