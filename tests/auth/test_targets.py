"""The secrets of targets."""

from typing import Any

import pytest
from msgspec.structs import replace

from mys3d.auth.targets import seal, secret_of
from mys3d.auth.vault import Vault
from mys3d.errors import Unavailable
from tests.registry.test_targets import HOOK


async def test_a_secret_opens_only_for_its_own_target(make_grid: Any) -> None:
    vault, entropy = Vault(b"k" * 32), (await make_grid(1))[0].ports.entropy
    hook = replace(HOOK, sealed_secret=seal(vault, entropy, "hook", "hush"))
    assert secret_of(vault, hook) == "hush"
    with pytest.raises(Unavailable):
        secret_of(vault, replace(hook, name="other"))
