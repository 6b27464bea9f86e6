"""A node founds a cluster, serves, stops in good order, and comes back with everything."""

import errno
import http.client
import json
import shutil
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any

import pytest
import trio
import trio.testing
from blake3 import blake3
from botocore.auth import S3SigV4Auth
from botocore.awsrequest import AWSRequest
from botocore.credentials import Credentials
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.cli import admin_client
from mys3d.cli.nodes import read_node
from mys3d.config import BlobsFolder, NodeConfig, read_remembered
from mys3d.config.sources import NODE_FILE
from mys3d.consensus.disk import FileDisk
from mys3d.consensus.generations import GenerationStore
from mys3d.consensus.store_faults import StoreStuck
from mys3d.disks import devices
from mys3d.duties.monitoring.request_history import History
from mys3d.errors import Unavailable
from mys3d.node.files import CHARTS_FILE
from mys3d.node.life import RunningNode
from mys3d.node.offline.joining import join_cluster
from mys3d.node.running import files_can_be_opened, is_lack_of_files, log_remarks, run_node
from mys3d.node.world import MachineClock
from mys3d.registry import keys, queries
from mys3d.registry.levels import LEVEL
from tests.harness.waiting import until

Build = Callable[..., NodeConfig]


def ask(config: NodeConfig, method: str, path: str) -> tuple[int, Any]:
    token = blake3((config.data / "cluster.key").read_bytes(), derive_key_context="mys3d admin").hexdigest()
    connection = http.client.HTTPConnection(config.admin_bind.host, config.admin_bind.port, timeout=10)
    connection.request(method, path, headers={"Authorization": f"Bearer {token}"})
    answer = connection.getresponse()
    body = json.loads(answer.read())
    connection.close()
    return answer.status, body


def ask_as_minio(config: NodeConfig, path: str) -> tuple[int, Any]:
    """POST to the S3 port, signed by root."""
    request = AWSRequest("POST", f"http://{config.s3_bind}{path}")
    assert config.access_key and config.secret_key
    S3SigV4Auth(Credentials(config.access_key, config.secret_key), "s3", "").add_auth(request)
    connection = http.client.HTTPConnection(config.s3_bind.host, config.s3_bind.port, timeout=10)
    connection.request("POST", path, headers=dict(request.headers))
    answer = connection.getresponse()
    body = json.loads(answer.read())
    connection.close()
    return answer.status, body


class Life:
    """`run_node` in the background of a test."""

    def __init__(self, config: NodeConfig) -> None:
        self.config, self.ready = config, trio.Event()
        self.scope, self.ended = trio.CancelScope(), trio.Event()

    async def run(self) -> None:
        with self.scope:
            await run_node(self.config, on_ready=self.said_ready)
        self.ended.set()

    def said_ready(self, node: RunningNode) -> None:
        assert node.name == self.config.name
        self.ready.set()

    async def stop(self) -> None:
        self.scope.cancel()
        await self.ended.wait()


async def started(nursery: trio.Nursery, config: NodeConfig) -> Life:
    life = Life(config)
    nursery.start_soon(life.run)
    with trio.fail_after(30):
        await life.ready.wait()
    return life


async def status_when(config: NodeConfig, is_so: Callable[[Any], bool]) -> Any:
    """The status of a node, once it is as the test expects."""

    async def expected_status() -> Any:
        status, body = await trio.to_thread.run_sync(ask, config, "GET", "/_mys3d/api/v1/status")
        assert status == 200
        return is_so(body) and body

    return await until(expected_status, 30, pause=0.05)


async def test_a_node_is_found_while_it_serves_and_gone_after_it(config_of: Build, nursery: trio.Nursery) -> None:
    config = config_of(bucket="photos")
    life = await started(nursery, config)
    assert json.loads((config.data / NODE_FILE).read_text())["name"] == "n1"
    body = await status_when(config, lambda body: body["health"] == "healthy")
    assert len(body["nodes"]) == 1
    signed = await trio.to_thread.run_sync(admin_client.ask_any, config.data, "GET", "/status")
    assert signed["cluster"] == body["cluster"]
    for check in ("live", "ready", "cluster"):
        status, _ = await trio.to_thread.run_sync(ask, config, "GET", f"/_mys3d/health/{check}")
        assert (check, status) == (check, 200)
    await life.stop()
    assert not (config.data / NODE_FILE).exists()


async def test_a_running_node_saves_its_charts(config_of: Build, nursery: trio.Nursery, monkeypatch: Any) -> None:
    monkeypatch.setattr(limits, "history_save_seconds", 0.01)
    monkeypatch.setattr(History, "requests_count", property(lambda _: trio.current_time()))  # always busy
    config = config_of()
    life = await started(nursery, config)
    await status_when(config, lambda _: (config.data / CHARTS_FILE).exists())
    await life.stop()


async def test_the_command_line_trusts_the_certificate_in_the_directory(
    config_of: Build, nursery: trio.Nursery
) -> None:
    config = config_of(admin_tls=True)
    life = await started(nursery, config)
    status = await trio.to_thread.run_sync(admin_client.ask_any, config.data, "GET", "/status")
    assert status["nodes"][0]["name"] == "n1"
    with pytest.raises(OSError):
        await trio.to_thread.run_sync(ask, config, "GET", "/_mys3d/health/live")  # plain HTTP
    node = read_node(config.data)
    assert node is not None
    assert await trio.to_thread.run_sync(admin_client.health, node, "ready")
    await life.stop()


async def test_a_stopped_node_comes_back_as_the_same_member(config_of: Build, nursery: trio.Nursery) -> None:
    config = config_of()
    life = await started(nursery, config)
    _, before = await trio.to_thread.run_sync(ask, config, "GET", "/_mys3d/api/v1/status")
    await life.stop()
    life = await started(nursery, config)
    _, after = await trio.to_thread.run_sync(ask, config, "GET", "/_mys3d/api/v1/status")
    await life.stop()
    assert after["cluster"]["id"] == before["cluster"]["id"]
    assert [node["id"] for node in after["nodes"]] == [node["id"] for node in before["nodes"]]


async def test_a_node_restarts_when_someone_asks_for_it(config_of: Build, nursery: trio.Nursery) -> None:
    config = config_of(access_key="ROOT", secret_key="the secret of root")
    life = await started(nursery, config)
    before = read_node(config.data)
    status, answer = await trio.to_thread.run_sync(ask_as_minio, config, "/minio/admin/v3/service?action=restart")
    assert (status, answer["results"]) == (200, [{"host": answer["results"][0]["host"]}])
    await until(lambda: read_node(config.data) not in (None, before), 30, pause=0.01)
    assert (await status_when(config, lambda body: bool(body["nodes"])))["nodes"][0]["name"] == "n1"
    await life.stop()
    assert not (config.data / NODE_FILE).exists()


async def test_the_disk_says_which_software_ran_as_soon_as_a_node_is_ready(
    config_of: Build, nursery: trio.Nursery, tmp_path: Path
) -> None:
    config = config_of()
    life = await started(nursery, config)
    killed = tmp_path / "as SIGKILL leaves it"
    await trio.to_thread.run_sync(shutil.copytree, config.registry_path, killed)
    await life.stop()
    store = GenerationStore(killed)
    (member,) = queries.members(store.reader())
    store.close()
    assert member.level == LEVEL


async def test_a_second_node_joins_by_token(config_of: Build, nursery: trio.Nursery) -> None:
    first, second = config_of("n1"), config_of("n2", remembered={"bind": "127.0.0.1"})
    life = await started(nursery, first)
    _, granted = await trio.to_thread.run_sync(ask, first, "POST", "/_mys3d/api/v1/token")
    await join_cluster(second, granted["token"])
    assert read_remembered(second.data) == {"bind": "127.0.0.1", "name": "n2"}, "also if it is killed before it runs"
    joined = await started(nursery, second)
    body = await status_when(second, lambda body: body["copies"]["target"] == 2 and not body["layout"]["in_transition"])
    assert {node["name"] for node in body["nodes"]} == {"n1", "n2"}
    await joined.stop()
    await life.stop()


async def test_a_new_node_protects_its_disks_and_an_existing_one_stays_as_it_is(
    config_of: Build, nursery: trio.Nursery, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def survive_after_a_start(config: NodeConfig) -> int:
        life = await started(nursery, config)
        _, settings = await trio.to_thread.run_sync(ask, config, "POST", "/_mys3d/api/v1/settings")
        await life.stop()
        return int(settings["survive"])

    def with_disks(name: str) -> NodeConfig:
        return config_of(name, blobs=tuple(BlobsFolder(tmp_path / f"{name}-d{number}", None) for number in range(2)))

    assert await survive_after_a_start(with_disks("old")) == 0  # on one file system
    monkeypatch.setattr(devices, "disk_of", lambda path: path.relative_to(tmp_path).parts[0])
    assert await survive_after_a_start(with_disks("old")) == 0
    assert await survive_after_a_start(with_disks("new")) == 1


async def test_an_invalid_token_writes_nothing(config_of: Build) -> None:
    config = config_of()
    with pytest.raises(Unavailable, match="MYS1"):
        await join_cluster(config, "MYS1.nonsense")
    assert not config.data.exists()


async def test_a_directory_of_another_format_is_refused(config_of: Build) -> None:
    config = config_of()
    config.data.mkdir()
    (config.data / "identity").write_text('{"format": 99}')
    with pytest.raises(Unavailable, match="format 99"):
        await run_node(config)


@pytest.mark.parametrize("fault", ["damaged", "lost", "lost with the registry"])
async def test_a_journal_that_cannot_be_trusted_stops_the_start(
    config_of: Build, nursery: trio.Nursery, fault: str
) -> None:
    config = config_of()
    life = await started(nursery, config)
    await life.stop()
    segment = next((config.data / "journal").glob("*.log"))
    if fault.startswith("lost"):
        shutil.rmtree(segment.parent)
        if "registry" in fault:
            shutil.rmtree(config.registry_path)
    else:
        segment.write_bytes(b"?" + segment.read_bytes()[1:])
    with pytest.RaisesGroup(pytest.RaisesExc(Unavailable, match="no other node has the vote"), flatten_subgroups=True):
        await run_node(config)


@pytest.mark.parametrize("fault", ["journal damaged", "journal older", "journal lost", "journal and registry lost"])
async def test_one_of_two_voters_that_lost_its_journal_comes_back_in_another_incarnation(
    config_of: Build, nursery: trio.Nursery, fault: str
) -> None:
    first, second = config_of(bucket="photos"), config_of("n2")
    lives = [await started(nursery, first)]
    await join_cluster(second, await token_of(first))
    lives.append(await started(nursery, second))
    await status_when(first, lambda body: roles(body) == ["follower", "leader"])
    await lives[1].stop()
    if "older" in fault:
        shutil.copytree(second.data / "journal", second.data / "copy")
        life = await started(nursery, second)
        await token_of(first)  # an entry that both voters acknowledged
        await life.stop()
    spoil(second, fault)
    again = await started(nursery, second)
    await status_when(first, lambda body: roles(body) == ["follower", "leader"] and body["health"] == "healthy")
    assert again.ready.is_set()
    assert (second.data / "journal.lost-1").exists() == ("lost" not in fault)
    assert '"reborn":true' in (second.data / "journal" / "incarnation").read_text()
    for life in (again, lives[0]):
        await life.stop()


async def token_of(config: NodeConfig) -> str:
    _, body = await trio.to_thread.run_sync(ask, config, "POST", "/_mys3d/api/v1/token")
    return str(body["token"])


def roles(body: Any) -> list[str]:
    return sorted(node["role"] for node in body["nodes"])


def spoil(config: NodeConfig, fault: str) -> None:
    journal = config.data / "journal"
    if "older" in fault:
        shutil.rmtree(journal)
        (config.data / "copy").rename(journal)
    elif "damaged" in fault:
        segment = next(journal.glob("*.log"))
        data = bytearray(segment.read_bytes())
        data[100] ^= 1
        segment.write_bytes(data)
    else:
        shutil.rmtree(journal)
    if "registry" in fault:
        shutil.rmtree(config.registry_path)


@pytest.mark.parametrize("damage", ["CURRENT", "rows"])
async def test_a_registry_damaged_while_the_node_was_down_is_rebuilt_from_the_journal(
    config_of: Build, nursery: trio.Nursery, damage: str
) -> None:
    config = config_of(bucket="photos")
    life = await started(nursery, config)
    await life.stop()
    hurt(config, damage)
    again = await started(nursery, config)
    body = await status_when(config, lambda body: body["health"] == "healthy")
    assert len(body["nodes"]) == 1
    await again.stop()
    (place,) = config.registry_path.glob("damaged-*")
    assert (place / "g-00000001" / "CURRENT").exists()


def hurt(config: NodeConfig, damage: str) -> None:
    if damage == "CURRENT":
        (config.registry_path / "g-00000001" / "CURRENT").write_text("hello")
        return
    for file in config.registry_path.glob("g-*/*.sst"):
        data = bytearray(file.read_bytes())
        data[20] ^= 1
        file.write_bytes(data)


@pytest.fixture
def opened(monkeypatch: pytest.MonkeyPatch) -> list[GenerationStore]:
    """The stores of a node, in the order in which it opens them."""
    stores: list[GenerationStore] = []

    def remembered(path: Path, journal: FileDisk | None, may_create: bool) -> GenerationStore:
        stores.append(GenerationStore(path, journal=journal, may_create=may_create))
        return stores[-1]

    monkeypatch.setattr("mys3d.consensus.mirrors.mirror_list.GenerationStore", remembered)
    return stores


@pytest.mark.parametrize("damage", ["of RocksDB", "seen by a request", "seen by a flow"])
async def test_a_registry_damaged_while_the_node_runs_is_rebuilt_and_the_node_serves_again(
    config_of: Build, nursery: trio.Nursery, opened: list[GenerationStore], damage: str
) -> None:
    config = config_of(bucket="photos")
    life = await started(nursery, config)
    if "RocksDB" in damage:
        opened[0]._store._faults.explain(Exception("Corruption: planted"))
    else:
        opened[0].write([(keys.CLUSTER if "request" in damage else keys.LAYOUT, b"\xc1")])
    await status_when_up(config, lambda: len(opened) == 2)
    assert len(list(config.registry_path.glob("damaged-*"))) == 1
    await life.stop()


async def test_a_node_whose_rows_found_too_many_files_open_opens_them_again(
    config_of: Build,
    nursery: trio.Nursery,
    opened: list[GenerationStore],
    no_descriptors: Callable[[], AbstractContextManager[None]],
) -> None:
    config = config_of(bucket="photos")
    life = await started(nursery, config)
    await token_of(config)
    with no_descriptors(), pytest.raises(StoreStuck):
        opened[0].flush()
    await status_when_up(config, lambda: len(opened) == 2)
    assert not list(config.registry_path.glob("damaged-*"))
    await life.stop()


async def status_when_up(config: NodeConfig, has_restarted: Callable[[], bool]) -> None:
    """Wait until a node that restarts within its process is healthy again."""

    async def is_up() -> bool:
        try:
            status, body = await trio.to_thread.run_sync(ask, config, "GET", "/_mys3d/api/v1/status")
        except OSError:
            return False
        return has_restarted() and status == 200 and body["health"] == "healthy"

    await until(is_up, 30, pause=0.05)


async def test_a_registry_damaged_again_and_again_stops_the_node_with_advice(
    config_of: Build, nursery: trio.Nursery
) -> None:
    config = config_of()
    life = await started(nursery, config)
    await life.stop()
    now = MachineClock().now()
    for number in range(limits.quarantined_stores_max):
        (config.registry_path / f"damaged-{now - number}").mkdir()
    hurt(config, "CURRENT")
    with pytest.RaisesGroup(pytest.RaisesExc(Unavailable, match="replace its disk"), flatten_subgroups=True):
        await run_node(config)


Scarce = Callable[[], AbstractContextManager[None]]


async def test_the_next_life_begins_when_files_can_be_opened_or_the_node_is_stopped(
    no_descriptors: Scarce, nursery: trio.Nursery, autojump_clock: trio.testing.MockClock
) -> None:
    stop = trio.Event()
    await files_can_be_opened(stop)
    began = trio.current_time()
    with no_descriptors():
        with trio.move_on_after(10) as waited:
            await files_can_be_opened(stop)
        assert waited.cancelled_caught
        nursery.start_soon(files_can_be_opened, stop)
        await trio.testing.wait_all_tasks_blocked()
        stop.set()
        await trio.testing.wait_all_tasks_blocked()
    assert trio.current_time() - began < 10 + limits.descriptors_look_seconds


def test_other_errors_are_no_lack_of_files() -> None:
    assert is_lack_of_files(OSError(errno.EMFILE, "many"))
    assert not is_lack_of_files(OSError(errno.EIO, "disk"))
    assert not is_lack_of_files(ValueError())


def test_what_should_be_changed_is_said_louder_than_what_was_chosen(config_of: Callable[..., NodeConfig]) -> None:
    with capture_logs() as logs:
        log_remarks(config_of(notes=("port is 9000",), warnings=("close it",)))
    assert [(line["log_level"], line["event"]) for line in logs] == [("info", "port is 9000"), ("warning", "close it")]


def test_defaults_and_remembered_settings_are_logged_only_for_debugging(config_of: Callable[..., NodeConfig]) -> None:
    with capture_logs() as logs:
        log_remarks(config_of(notes=("S3_PORT is not set, port is 9000", "zone is attic, as before")))
    assert [line["log_level"] for line in logs] == ["debug", "debug"]
