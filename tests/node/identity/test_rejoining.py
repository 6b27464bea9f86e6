"""The directory of a former member keeps its blobs and nothing else, wherever the change is interrupted."""

import itertools
import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from mys3d.config import NodeConfig
from mys3d.node.identity import belongings, rebirth, rejoining
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.peers.identity import Identity

OLD_FILES = (
    "journal/0000000000000001.log",
    "begun",
    "registry/GENERATION",
    "registry/g-00000001/CURRENT",
    "registry/CURRENT",
)
KEPT_FILES = ("blobs/1.volume", "directories.json", "registry/blobs/2.volume")


class PowerCut(BaseException):
    pass


def admitted(config: NodeConfig) -> Identity:
    """Files of a former member, and the identity that it has just been granted."""
    identities.create_cluster(config.data, MachineEntropy(), MachineClock().now(), "h:1")
    for name in (*OLD_FILES, *KEPT_FILES, "registry/former/GENERATION", "rejoining/tls/node.key"):
        (config.data / name).parent.mkdir(parents=True, exist_ok=True)
        (config.data / name).write_text(name)
    rejoining.note_removal(config.data)
    assert (config.data / "removed").exists() and belongings.is_own(config, "removed")
    assert not rejoining.is_begun(config.data), "an identity that is not whole does not count"
    return identities.create_cluster(rejoining.prepare(config.data), MachineEntropy(), MachineClock().now(), "h:1")


def check(config: NodeConfig, new: Identity) -> None:
    found = identities.load(config.data)
    assert (found.node, found.cluster_key, found.key) == (new.node, new.cluster_key, new.key)
    assert not rejoining.is_begun(config.data)
    assert [name for name in (*OLD_FILES, "removed") if (config.data / name).exists()] == []
    assert [(config.data / name).read_text() for name in KEPT_FILES] == list(KEPT_FILES)
    assert sorted(os.listdir(config.registry_path / "former")) == ["CURRENT", "GENERATION", "g-00000001"]
    assert (config.registry_path / "former/GENERATION").read_text() == "registry/GENERATION"
    assert [(place / "0000000000000001.log").exists() for place in rebirth.aside(config.data)] == [True]


def test_only_the_blobs_are_carried_over(config_of: Callable[..., NodeConfig]) -> None:
    config = config_of()
    new = admitted(config)
    assert belongings.is_own(config, "rejoining/identity") and belongings.is_own(config, "registry/former/GENERATION")
    rejoining.finish(config)
    check(config, new)


def test_an_interruption_at_any_step_is_finished_by_the_next_start(
    config_of: Callable[..., NodeConfig], monkeypatch: pytest.MonkeyPatch
) -> None:
    left = [0]

    def failing(step: Callable[..., Any]) -> Callable[..., Any]:
        def run(*given: Any, **more: Any) -> Any:
            left[0] -= 1
            if left[0] < 0:
                raise PowerCut
            return step(*given, **more)

        return run

    for count in itertools.count():
        config = config_of(f"n{count}")
        new, left[0] = admitted(config), count
        with monkeypatch.context() as patched:
            for owner, name in ((Path, "rename"), (Path, "unlink"), (shutil, "rmtree")):
                patched.setattr(owner, name, failing(getattr(owner, name)))
            try:
                rejoining.finish(config)
                break
            except PowerCut:
                pass
        assert identities.exists(config.data), "the directory never looks new, so it founds no cluster"
        if rejoining.is_begun(config.data):
            rejoining.finish(config)
        check(config, new)
    assert count >= 10
