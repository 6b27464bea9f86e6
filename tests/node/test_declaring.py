"""A start adds what its file declares, and is stopped by nothing in it."""

from collections.abc import Awaitable, Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import trio
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.users import delete_key
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.config import NodeConfig
from mys3d.config.cluster_settings import AutoEncryption
from mys3d.duties.membership.key_rotation import write_down
from mys3d.model.names import AccessKey, BucketName
from mys3d.node.declaring import add_declared, declare, enforce_settings, sources_of, without_declared
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import DeleteBucket, PutCredential
from mys3d.registry.documents import POLICY

Build = Callable[..., NodeConfig]
TEXT = """
[buckets.new]
[users.ann]
keys.K = { new_secret_file = "k.secret" }
keys.BARE = {}
"""


@pytest.fixture
async def grid(make_grid: Callable[[int], Awaitable[Any]], make_keychain: Any) -> Any:
    """Three nodes with root's key; `vault` is that of the first."""
    grid = await make_grid(3)
    keys = make_keychain(grid[0].ports)
    await write_down(grid[0].ports, keys)
    root = AccessKey("AKIAROOT")
    sealed = keys.vault.seal(root, "root's secret", bytes(NONCE_BYTES))
    await grid[0].ports.registry.propose(PutCredential(root, sealed, "root", True, False, keys.vault.generation))
    grid.vault = keys.vault
    return grid


async def started(config: NodeConfig, ports: Ports, vault: Vault) -> list[Any]:
    """The lines of the log, once everything is over."""
    with capture_logs() as lines:
        async with trio.open_nursery() as nursery:
            await nursery.start(add_declared, sources_of(config), ports, vault)
    return lines


@pytest.fixture
def written(config_of: Build, tmp_path: Path) -> Build:
    """Write the file, and return the configuration of a node that has it."""

    def write(text: str = TEXT) -> NodeConfig:
        path = tmp_path / "declared.toml"
        path.write_text(text)
        return config_of(apply=path)

    return write


async def test_a_start_adds_what_is_missing_and_writes_new_secrets_down(
    grid: Any, written: Build, tmp_path: Path
) -> None:
    ports = grid[0].ports
    lines = await started(written(), ports, grid.vault)
    assert [line["declared"] for line in lines if line["event"] == "added"] == ["bucket new", "user ann", "key K"]
    assert [line["keys"] for line in lines if "no secret yet" in line["event"]] == [["BARE"]]
    secret = tmp_path / "k.secret"
    stored = queries.credential(ports.registry.view(), AccessKey("K"))
    assert stored is not None
    assert secret.read_text() == f"{grid.vault.open(stored.access_key, stored.sealed_secret)}\n"
    assert secret.stat().st_mode & 0o777 == 0o600
    assert secret.read_text().strip() not in str(lines)


async def test_a_start_keeps_the_secret_of_another_site(grid: Any, written: Build, tmp_path: Path) -> None:
    (tmp_path / "k.secret").write_text("of another site\n")
    lines = await started(written(), grid[0].ports, grid.vault)
    kept = tmp_path / "k.old-1.secret"
    assert kept.read_text() == "of another site\n" != (tmp_path / "k.secret").read_text()
    assert [line["kept_in"] for line in lines if "kept_in" in line] == [str(kept)]


async def test_a_later_start_brings_nothing_back_and_says_how_to(grid: Any, written: Build, tmp_path: Path) -> None:
    config, ports = written(), grid[0].ports
    await started(config, ports, grid.vault)
    (tmp_path / "k.secret").unlink()
    await delete_key(ports, calls.DeleteKey("K"))
    (line,) = [line for line in await started(config, ports, grid.vault) if "stays away" in line["event"]]
    assert (line["declared"], line["remedy"]) == (["key K"], f"mys3d apply {config.apply}")
    assert not (tmp_path / "k.secret").exists()


async def test_differences_are_counted_on_the_dry_run(grid: Any, written: Build, tmp_path: Path) -> None:
    config = written('[buckets.photos]\npublic = "read"\n')
    (line,) = await started(config, grid[0].ports, grid.vault)
    assert line["show"] == f"mys3d apply {config.apply} --dry-run"


@pytest.mark.parametrize("text", ["[buckets", "[buckets.new]\n[buckets.A]", '[buckets.new]\n[users.a]\ngroups = ["x"]'])
async def test_a_fault_is_logged_with_its_line_and_nothing_is_added(
    grid: Any, written: Build, tmp_path: Path, text: str
) -> None:
    (line,) = await started(written(text), grid[0].ports, grid.vault)
    assert (line["event"], line["log_level"]) == ("nothing of the file was added", "error")
    assert line["where"].startswith(f"{tmp_path}/declared.toml:")
    assert queries.bucket(grid[0].ports.registry.view(), BucketName("new")) is None


async def test_a_secret_that_cannot_be_written_is_written_by_the_next_start(
    grid: Any, written: Build, tmp_path: Path
) -> None:
    config = written('[users.ann]\nkeys.K = { new_secret_file = "folder/k" }\n')
    (line,) = await started(config, grid[0].ports, grid.vault)
    assert line["log_level"] == "error"
    (tmp_path / "folder").mkdir()
    await started(config, grid[0].ports, grid.vault)
    assert (tmp_path / "folder" / "k").exists()


async def test_without_a_majority_the_start_goes_on_and_things_are_added_later(
    grid: Any, written: Build, tmp_path: Path, autojump_clock: Any
) -> None:
    ports = grid[0].ports
    grid.cluster.isolate(ports.node)
    async with trio.open_nursery() as nursery:
        await nursery.start(add_declared, sources_of(written()), ports, grid.vault)
        assert queries.bucket(ports.registry.view(), BucketName("new")) is None
        grid.cluster.heal(ports.node)
    assert queries.bucket(ports.registry.view(), BucketName("new")) is not None


async def test_buckets_of_the_configuration_are_added_in_the_same_way(
    grid: Any, config_of: Build, autojump_clock: Any
) -> None:
    config, ports = config_of(buckets=(("one", "none"), ("two", "download"))), grid[0].ports
    lines = await started(config, ports, grid.vault)
    assert [line["declared"] for line in lines] == ["bucket one", "bucket two"]
    found = [queries.bucket(ports.registry.view(), BucketName(name)) for name in ("one", "two")]
    assert [POLICY.of(ports.registry.view(), each.id) is None for each in found if each is not None] == [True, False]
    assert await started(config, ports, grid.vault) == []
    await ports.registry.propose(DeleteBucket(found[0].id, found[0].name))  # type: ignore[union-attr] # it is there
    (line,) = await started(config, ports, grid.vault)
    assert (line["declared"], line["remedy"]) == (["bucket one"], "create it with an S3 client")


def test_a_bucket_of_the_configuration_is_made_as_the_file_says(written: Build) -> None:
    config = replace(
        written('[buckets.one]\npublic = "read"'), bucket="one", buckets=(("one", "none"), ("two", "none"))
    )
    sources = sources_of(config)
    assert [[each.name for each in source.state.things] for source in sources] == [["two"], ["one"]]
    assert without_declared(config, sources).bucket is None
    assert without_declared(replace(config, bucket="three"), sources).bucket == "three"


def test_a_broken_file_keeps_no_bucket_of_the_configuration_away(written: Build) -> None:
    config = replace(written("[buckets.one]\n[buckets.A]"), bucket="one", buckets=(("one", "none"),))
    sources = sources_of(config)
    assert [each.name for each in sources[0].state.things] == ["one"]
    assert sources[1].problems


async def test_a_later_start_switches_automatic_encryption_on_for_all_nodes(grid: Any, autojump_clock: Any) -> None:
    grid.cluster.isolate(grid[0].ports.node)
    async with trio.open_nursery() as nursery:
        await nursery.start(enforce_settings, {"auto_encryption": AutoEncryption.ON}, grid[0].ports)
        grid.cluster.heal(grid[0].ports.node)
    await grid[1].ports.registry.barrier()
    assert queries.settings(grid[1].ports.registry.view()).auto_encryption is AutoEncryption.ON


def managed(revision: int, more: str = "") -> str:
    return f"managed = true\nrevision = {revision}\n[buckets.new]\n{more}\n[end]\n"


@pytest.mark.parametrize(
    ("text", "template"),
    [
        (managed(1), "file-ignored"),
        (TEXT, "file-ignored"),
        (managed(2, "trash_days = 1"), "file-refused"),
        (managed(3, 'public = "read"'), "file-refused"),
        (managed(3)[:-7], "file-refused"),
    ],
)
async def test_a_file_that_is_not_applied_is_a_warning_until_it_is_replaced(
    grid: Any, written: Build, autojump_clock: Any, text: str, template: str
) -> None:
    ports = grid[1].ports
    assert "the file is applied" in [line["event"] for line in await started(written(managed(2)), ports, grid.vault)]
    assert ports.warnings.all() == ()
    async with trio.open_nursery() as nursery:  # its task ends with the warning
        with capture_logs() as lines:
            await nursery.start(declare, sources_of(written(text)), ports, grid.vault)
        assert [line["log_level"] for line in lines] == ["warning" if template == "file-ignored" else "error"]
        await trio.sleep(2.5 * limits.declared_review_seconds)
        (warning,) = ports.warnings.all()
        assert (warning.template, warning.subject) == (template, "n2") and "declared.toml" in warning.text
        written(managed(2))
    assert ports.warnings.all() == ()
