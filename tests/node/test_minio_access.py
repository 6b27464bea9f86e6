"""Starts of the nodes of one cluster. tests/outside/test_minio_access.py compares real starts with MinIO's."""

import base64
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from mys3d.admin import calls
from mys3d.admin.access.users import rotate_secrets
from mys3d.auth.keychain import Keychain
from mys3d.auth.vault import Vault
from mys3d.config import NodeConfig
from mys3d.config.cluster_settings import ClusterSettings, MinioAccess, RootAccess
from mys3d.errors import Rejected
from mys3d.filesystem.durable import Folder
from mys3d.model.names import UserId
from mys3d.node import minio_access
from mys3d.node.bootstrap import first_start
from mys3d.node.minio_access import PREVIOUS_NAME, follow_variables
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings, CreateKey, CreateUser
from tests.config.conftest import config_of
from tests.node.test_bootstrap import PLAN, ports  # noqa: F401 # a fixture

FIRST = ("the-root", "first-secret")
ONE, OTHER = ({"MINIO_KMS_SECRET_KEY": f"key:{base64.b64encode(each * 32).decode()}"} for each in (b"1", b"2"))


def has_changes(config: NodeConfig, settings: ClusterSettings | None = None) -> bool:
    return minio_access.has_changes(config, Folder(config.data), settings)


@dataclass(frozen=True)
class Cluster:
    ports: Ports
    vault: Vault
    folder: Path

    def config(self, node: str, key: tuple[str, str] | None = FIRST, **environ: str) -> NodeConfig:
        (self.folder / node).mkdir(exist_ok=True)
        environ |= {} if key is None else {"MINIO_ROOT_USER": key[0], "MINIO_ROOT_PASSWORD": key[1]}
        return config_of(flags={"data": self.folder / node}, environ=environ)

    async def start(self, node: str, key: tuple[str, str] | None = FIRST, **environ: str) -> tuple[str, str]:
        """Returns root's key afterwards."""
        config = self.config(node, key, **environ)
        files = Folder(config.data)
        await follow_variables(config, files, replace(self.ports, minio_kms_secret=config.minio_kms_secret), self.vault)
        root = queries.current_root_key(self.ports.registry.view())
        return root.access_key, self.vault.open(root.access_key, root.sealed_secret)

    @property
    def accepts_root(self) -> bool:
        return queries.settings(self.ports.registry.view()).root_access is RootAccess.ON


@pytest.fixture
async def cluster(ports: Ports, make_keychain: Callable[[Ports], Keychain], tmp_path: Path) -> Cluster:  # noqa: F811
    keys, settings = make_keychain(ports), ChangeSettings(minio_access=MinioAccess.ON)
    await first_start(ports, keys, replace(PLAN, access_key=FIRST[0], secret=FIRST[1], settings=settings))
    cluster = Cluster(ports, keys.vault, tmp_path)
    for node in ("n1", "n2"):
        await cluster.start(node)
    return cluster


@pytest.mark.parametrize("second", [("the-root", "second-secret"), ("other-root", "second-secret")])
async def test_a_changed_key_applies_and_can_be_changed_back(cluster: Cluster, second: tuple[str, str]) -> None:
    assert [has_changes(cluster.config("n1", key)) for key in (FIRST, second)] == [False, True]
    assert await cluster.start("n1", second) == second
    assert b"second-secret" not in (cluster.folder / "n1" / PREVIOUS_NAME).read_bytes()
    assert await cluster.start("n1", FIRST) == FIRST


async def test_no_other_node_brings_back_a_replaced_key(cluster: Cluster) -> None:
    second = ("the-root", "second-secret")
    await cluster.start("n1", second)
    assert await cluster.start("n2", FIRST) == second
    assert await cluster.start("joining", FIRST) == second
    assert await cluster.start("n2", None) == second
    assert await cluster.start("n2", second) == second


async def test_a_restart_does_not_undo_a_reset(cluster: Cluster) -> None:
    (reset,) = (await rotate_secrets(cluster.ports, cluster.vault, calls.RotateSecrets((FIRST[0],)))).keys
    assert await cluster.start("n1", FIRST) == (FIRST[0], reset.secret_key)


@pytest.mark.parametrize("name", ["the-root", "other-root"])
async def test_a_node_that_missed_a_change_undoes_no_later_one(cluster: Cluster, name: str) -> None:
    leaked, third = (name, "second-secret"), (name, "third-secret")
    await cluster.start("n3")
    await cluster.start("n1", leaked)
    (reset,) = (await rotate_secrets(cluster.ports, cluster.vault, calls.RotateSecrets((name,)))).keys
    with capture_logs() as logs:
        assert await cluster.start("n2", leaked) == (name, reset.secret_key)
    assert [each["event"] for each in logs] == ["root_key.outdated"]
    assert await cluster.start("n1", third) == third
    assert await cluster.start("n3", leaked) == third


async def test_a_key_from_a_reset_does_not_come_back_through_a_late_restart(cluster: Cluster) -> None:
    async def reset() -> tuple[str, str]:
        (key,) = (await rotate_secrets(cluster.ports, cluster.vault, calls.RotateSecrets((FIRST[0],)))).keys
        return key.access_key, key.secret_key

    leaked, second, chosen = await reset(), await reset(), (FIRST[0], "chosen-secret")
    assert await cluster.start("n1", leaked) == second
    assert await cluster.start("n1", chosen) == chosen
    assert await cluster.start("n2", second) == chosen


async def test_the_first_key_does_not_come_back_through_a_node_that_never_had_it(cluster: Cluster) -> None:
    await cluster.start("joined", None)
    (reset,) = (await rotate_secrets(cluster.ports, cluster.vault, calls.RotateSecrets((FIRST[0],)))).keys
    assert await cluster.start("joined", FIRST) == (FIRST[0], reset.secret_key)


async def test_a_start_without_a_key_does_not_make_the_old_one_new(cluster: Cluster) -> None:
    (reset,) = (await rotate_secrets(cluster.ports, cluster.vault, calls.RotateSecrets((FIRST[0],)))).keys
    await cluster.start("n1", None)
    assert not has_changes(cluster.config("n1", None))
    assert await cluster.start("n1", FIRST) == (FIRST[0], reset.secret_key)


async def test_root_does_not_take_the_key_of_a_user(cluster: Cluster) -> None:
    await cluster.ports.registry.propose(CreateUser(UserId("a" * 64), "ann", "", FIRST[0]))
    await cluster.ports.registry.propose(CreateKey("ann", b"sealed", UserId("a" * 64), cluster.vault.generation))
    for _ in range(2):  # a restart loop does not get past it
        with pytest.raises(Rejected, match="a user has it"):
            await cluster.start("n1", ("ann", "second-secret"))
    assert await cluster.start("n1", FIRST) == FIRST


async def test_only_a_new_word_opens_root_access_again(cluster: Cluster) -> None:
    await cluster.start("n2", MINIO_API_ROOT_ACCESS="on")
    await cluster.start("n1", MINIO_API_ROOT_ACCESS="off")
    await cluster.start("n2", MINIO_API_ROOT_ACCESS="on")
    await cluster.start("n1")
    assert not cluster.accepts_root
    await cluster.start("n1", MINIO_API_ROOT_ACCESS="on")
    assert cluster.accepts_root


@pytest.mark.parametrize("word", ["true", "ON", "1"])
async def test_as_in_minio_any_word_but_on_refuses_root(cluster: Cluster, word: str) -> None:
    await cluster.start("n1", MINIO_API_ROOT_ACCESS=word)
    assert not cluster.accepts_root


async def test_a_first_start_that_closes_root_access_counts_as_a_change(cluster: Cluster) -> None:
    config = cluster.config("n3", MINIO_API_ROOT_ACCESS="off")
    assert has_changes(config, None)
    assert has_changes(config, queries.settings(cluster.ports.registry.view()))
    await cluster.start("n3", MINIO_API_ROOT_ACCESS="off")
    assert not has_changes(config, queries.settings(cluster.ports.registry.view()))


async def test_a_restriction_that_appears_later_refuses_the_start(cluster: Cluster) -> None:
    plugin = {"MINIO_POLICY_PLUGIN_URL": "http://127.0.0.1:1"}
    assert has_changes(cluster.config("n1", **plugin))
    with pytest.raises(Rejected, match="MINIO_POLICY_PLUGIN_URL"):
        await cluster.start("n1", **plugin)


async def test_the_key_for_encryption_may_be_added_but_not_lost_by_mistake(cluster: Cluster) -> None:
    await cluster.start("n1", **ONE)
    for environ in ({}, OTHER):
        with pytest.raises(Rejected, match="Set it as it was"):
            await cluster.start("n1", **environ)
    (cluster.folder / "n1" / PREVIOUS_NAME).unlink()
    assert await cluster.start("n1") == FIRST


async def test_a_joining_or_restored_node_without_the_key_for_encryption_warns(cluster: Cluster) -> None:
    async def warns(node: str, **environ: str) -> bool:
        with capture_logs() as logs:
            await cluster.start(node, **environ)
        return any(each["event"] == "minio_kms_secret.missing" for each in logs)

    assert not await warns("n3")
    assert not await warns("n4", **ONE)
    assert [await warns("n5", **environ) for environ in ({}, OTHER, ONE)] == [True, True, False]


async def test_a_key_for_encryption_that_is_not_the_clusters_does_not_hold_every_start(cluster: Cluster) -> None:
    await cluster.start("n1", **ONE)
    await cluster.start("n2", **OTHER)
    assert not has_changes(cluster.config("n2", **OTHER))
    assert has_changes(cluster.config("n1", **OTHER))


async def test_the_key_for_encryption_is_still_needed_after_the_setting_is_switched_off(cluster: Cluster) -> None:
    await cluster.start("n1", **ONE)
    await cluster.ports.registry.propose(ChangeSettings(minio_access=MinioAccess.OFF))
    await cluster.start("n1", **ONE)
    assert not has_changes(
        cluster.config("n1", ("other-root", "second-secret")), queries.settings(cluster.ports.registry.view())
    )
    with pytest.raises(Rejected, match="Set it as it was"):
        await cluster.start("n1")


async def test_a_damaged_note_names_the_way_on(cluster: Cluster) -> None:
    (cluster.folder / "n1" / PREVIOUS_NAME).write_text("{")
    with pytest.raises(Rejected, match="Delete it"):
        await cluster.start("n1")


async def test_without_the_setting_no_variable_counts(cluster: Cluster) -> None:
    await cluster.ports.registry.propose(ChangeSettings(minio_access=MinioAccess.OFF))
    environ = {"MINIO_API_ROOT_ACCESS": "off", "MINIO_POLICY_PLUGIN_URL": "http://127.0.0.1:1"}
    assert await cluster.start("n1", ("the-root", "second-secret"), **environ) == FIRST
    assert cluster.accepts_root
    assert list((cluster.folder / "n1").iterdir()) == []
