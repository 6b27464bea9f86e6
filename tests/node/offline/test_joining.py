"""A join that fails leaves the directory as it was."""

from collections.abc import Callable

import pytest

from mys3d.config import NodeConfig
from mys3d.errors import Unavailable
from mys3d.node.offline.joining import join_cluster, names_of

UNREACHABLE = f"MYS1.{'a' * 64}.{'b' * 32}@127.0.0.1:1"


async def test_a_member_that_does_not_answer_is_named(config_of: Callable[..., NodeConfig]) -> None:
    config = config_of()
    with pytest.raises(Unavailable, match=r"127\.0\.0\.1:1"):
        await join_cluster(config, UNREACHABLE)
    assert not (config.data / "identity").exists()


async def test_a_joiner_never_takes_the_registry_of_another(config_of: Callable[..., NodeConfig]) -> None:
    config = config_of()
    config.registry_path.mkdir(parents=True)
    (config.registry_path / "CURRENT").write_text("MANIFEST-000004\n")
    with pytest.raises(Unavailable, match="holds the registry of another node"):
        await join_cluster(config, UNREACHABLE)


async def test_a_directory_of_a_member_does_not_join_again(config_of: Callable[..., NodeConfig]) -> None:
    config = config_of()
    config.data.mkdir()
    (config.data / "identity").write_text("{}")
    with pytest.raises(Unavailable, match="belongs to a node already"):
        await join_cluster(config, UNREACHABLE)


def test_a_host_name_gets_a_number_where_it_is_taken_and_a_configured_name_does_not(
    config_of: Callable[..., NodeConfig],
) -> None:
    assert names_of(config_of("box"))[:3] == ["box", "box-2", "box-3"]
    assert max(map(len, names_of(config_of(name="x" * 63)))) == 63
    assert names_of(config_of("box", remembered={"name": "box"})) == ["box"]
