"""tests/node/test_minio_access.py shows that a recorded key does not come back."""

from msgspec.structs import replace

from mys3d.auth.root_history import command_to_record
from mys3d.config.cluster_settings import MinioAccess
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings
from tests.node.test_minio_access import Cluster, cluster, ports  # noqa: F401 # fixtures


async def test_only_an_unknown_key_of_root_that_opens_needs_a_record(cluster: Cluster) -> None:  # noqa: F811
    async def needs_record(**changes: object) -> bool:
        key = replace(queries.current_root_key(cluster.ports.registry.view()), **changes)
        return await command_to_record(cluster.ports, cluster.vault, key) is not None

    unknown = cluster.vault.seal("the-root", "another-secret", bytes(12))
    assert await needs_record(sealed_secret=unknown)
    assert not await needs_record()
    assert not await needs_record(sealed_secret=unknown, is_root=False)
    assert not await needs_record(sealed_secret=bytes(len(unknown)))
    await cluster.ports.registry.propose(ChangeSettings(minio_access=MinioAccess.OFF))
    assert not await needs_record(sealed_secret=unknown)
