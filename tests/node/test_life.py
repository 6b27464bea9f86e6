"""The settings that operations get from a node's configuration."""

from collections.abc import Callable
from typing import Any

import pytest

from mys3d.auth.vault import Vault
from mys3d.config import NodeConfig
from mys3d.engine.budget import BufferBudget
from mys3d.model.names import NodeId
from mys3d.node.services import services_of, settings_of
from mys3d.ports import Ports

UNUSED: Any = None


@pytest.mark.parametrize(
    ("setting", "value", "told", "default"),
    [
        ("region", "eu-west-3", "region", "us-east-1"),
        ("domains", ("s3.example.org",), "domains", ()),
        ("signature_v2", False, "accepts_v2", True),
        ("guess_types", False, "guesses_types", True),
        ("sandbox_pages", True, "sandboxes_pages", False),
    ],
)
def test_operations_get_the_settings_of_the_s3_port(
    config_of: Callable[..., NodeConfig], setting: str, value: object, told: str, default: object
) -> None:
    ports = Ports(NodeId("a" * 32), UNUSED, UNUSED, UNUSED, UNUSED, UNUSED)
    for config, expected in ((config_of(), default), (config_of(**{setting: value}), value)):
        services = services_of(settings_of(config), ports, BufferBudget(), Vault(b"k" * 32))
        assert getattr(services, told) == expected
        assert services.host_id == "a" * 32
