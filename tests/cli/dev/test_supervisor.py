"""The supervisor with real processes that are stand-ins for nodes."""

import json
import os
import signal
import threading
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from http.server import HTTPServer
from pathlib import Path

import pytest
import trio
from msgspec.structs import replace

from mys3d.admin.calls import CopyCounts
from mys3d.cli.dev.control import ask_supervisor
from mys3d.cli.dev.plan import DevPlan
from mys3d.cli.dev.supervisor import Supervisor, is_settled
from mys3d.cli.failure import Failure, failure_of
from mys3d.cli.nodes import is_alive, read_node
from tests.cli.departures import status_with
from tests.cli.stand_in_node import Answers
from tests.harness import waiting

LIMIT_SECONDS = 30


@asynccontextmanager
async def running(plan: DevPlan, ready_file: Path | None = None) -> AsyncIterator[tuple[Supervisor, list[str]]]:
    """A supervisor that has announced itself; stopped at the end, whatever happens."""
    said: list[str] = []
    announced = trio.Event()
    supervisor = Supervisor(plan, said.append)

    def announce(seconds: float, is_settled: bool) -> None:
        said.append(f"ready, settled: {is_settled}")
        announced.set()

    with trio.fail_after(LIMIT_SECONDS):
        async with trio.open_nursery() as nursery:
            nursery.start_soon(supervisor.run, announce, ready_file)
            await announced.wait()
            yield supervisor, said
            nursery.cancel_scope.cancel()


until = partial(waiting.until, seconds=LIMIT_SECONDS, pause=0.02)


@pytest.mark.slow
async def test_the_first_node_starts_and_the_others_join(plan: DevPlan, tmp_path: Path) -> None:
    ready_file = tmp_path / "out" / "ready.json"
    ready_file.parent.mkdir()
    async with running(plan, ready_file) as (_, said):
        facts = json.loads(ready_file.read_text())
        assert [node["name"] for node in facts["nodes"]] == ["n1", "n2", "n3"]
        assert all(is_alive(node["pid"]) for node in facts["nodes"])
        assert (facts["access_key"], facts["bucket"], facts["region"]) == ("THEKEY", "demo", "us-east-1")
        assert facts["nodes"][2]["s3"] == f"http://127.0.0.1:{plan.nodes[0].port + 20}"
        assert "ready, settled: True" in said
    assert not [node for node in facts["nodes"] if is_alive(node["pid"])]


@pytest.mark.slow
async def test_no_token_stands_in_the_arguments_or_the_environment_of_a_node(plan: DevPlan) -> None:
    async with running(plan) as (supervisor, _):
        for pid in supervisor.pids().values():
            place = Path(f"/proc/{pid}")
            words = (place / "cmdline").read_bytes()
            assert b"--data" in words
            assert b"MYS1." not in words + (place / "environ").read_bytes()


@pytest.mark.slow
async def test_a_later_run_starts_the_same_members(plan: DevPlan) -> None:
    async with running(plan):
        pass
    async with running(plan) as (supervisor, _):  # the stand-in refuses to join twice
        assert all(supervisor.pids().values())


@pytest.mark.slow
async def test_nothing_but_the_plan_configures_a_node(plan: DevPlan, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("S3_PORT", "1")
    monkeypatch.setenv("MYS3D_ZONE", "elsewhere")
    async with running(plan):
        named = [
            "MYS3D_ACCESS_KEY", "MYS3D_LOG_FORMAT", "MYS3D_LOG_KEEP_ENTRIES", "MYS3D_PEERS_BULK", "MYS3D_REGION",
            "MYS3D_SECRET_KEY",
        ]  # fmt: skip
        assert f"environment: {named}" in plan.nodes[1].log.read_text()


@pytest.mark.slow
async def test_a_node_that_dies_unexpectedly_is_restarted(plan: DevPlan) -> None:
    async with running(plan) as (supervisor, said):
        before = supervisor.pids()["n2"]
        os.kill(before, signal.SIGKILL)
        await until(lambda: supervisor.pids()["n2"] not in (0, before))
        assert any("n2 ended unexpectedly (SIGKILL)" in sentence for sentence in said)


@pytest.mark.slow
async def test_a_killed_node_stays_down_until_it_is_started(plan: DevPlan) -> None:
    async with running(plan) as (supervisor, _):
        said = await trio.to_thread.run_sync(ask_supervisor, plan.data, "kill", "n2")
        assert said == "n2 is down (SIGKILL)"
        assert supervisor.pids()["n2"] == 0
        await trio.testing.wait_all_tasks_blocked(0.4)
        assert supervisor.pids()["n2"] == 0
        await trio.to_thread.run_sync(ask_supervisor, plan.data, "start", "n2")
        assert supervisor.pids()["n2"]


@pytest.mark.slow
async def test_another_process_on_the_port_of_a_node_is_not_taken_for_it(
    plan: DevPlan, monkeypatch: pytest.MonkeyPatch
) -> None:
    async with running(plan):
        await trio.to_thread.run_sync(ask_supervisor, plan.data, "kill", "n2")
        monkeypatch.setattr("mys3d.cli.dev.supervisor.SERVE_SECONDS", 1.0)
        with HTTPServer(plan.nodes[1].admin, Answers) as other:
            threading.Thread(target=other.serve_forever, daemon=True).start()
            try:
                with pytest.raises(Failure, match="n2 did not serve"):
                    await trio.to_thread.run_sync(ask_supervisor, plan.data, "start", "n2")
            finally:
                other.shutdown()


@pytest.mark.slow
async def test_an_unknown_node_is_refused_with_the_names_there_are(plan: DevPlan) -> None:
    async with running(plan):
        with pytest.raises(Failure) as caught:
            await trio.to_thread.run_sync(ask_supervisor, plan.data, "kill", "n9")
    assert caught.value.message == "there is no node n9"
    assert caught.value.hint == "nodes: n1, n2, n3"


@pytest.mark.slow
async def test_a_wrong_secret_is_refused(plan: DevPlan) -> None:
    async with running(plan):
        facts = json.loads((plan.data / "dev.json").read_text())
        other = plan.data / "other"  # the supervisor may write its own file again at any moment
        other.mkdir()
        (other / "dev.json").write_text(json.dumps(facts | {"secret": "guessed"}))
        with pytest.raises(Failure, match=r"the secret does not match dev\.json"):
            await trio.to_thread.run_sync(ask_supervisor, other, "kill", "n2")


@pytest.mark.slow
async def test_nodes_that_cannot_start_end_everything_and_show_their_log(plan: DevPlan) -> None:
    (plan.data / "refuse").touch()
    with pytest.raises(ExceptionGroup) as caught, trio.fail_after(LIMIT_SECONDS):
        await Supervisor(plan, lambda _: None).run(lambda *_: None, None)
    failure = failure_of(caught.value)
    assert failure is not None
    assert "n1 could not start (exit 1)" in failure.message
    assert "n1 | this node was told to refuse" in failure.details


@pytest.mark.slow
async def test_nodes_end_by_themselves_when_the_supervisor_is_killed(plan: DevPlan) -> None:
    async with running(plan) as (supervisor, _):
        process = supervisor.processes["n3"].process
        assert process is not None and process.stdin is not None
        before = process.pid
        await process.stdin.aclose()  # what the kernel does when the supervisor dies
        await until(lambda: not is_alive(before))


@pytest.mark.slow
async def test_a_long_log_is_kept_once_and_emptied(plan: DevPlan, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mys3d.cli.dev.process.LOG_BYTES_MAX", 100)
    plan.nodes[0].data.mkdir()
    plan.nodes[0].log.write_text("old line\n" * 50)
    async with running(plan):
        assert plan.nodes[0].log.stat().st_size < 400
        assert plan.nodes[0].log.with_name("log.1").read_text() == "old line\n" * 50


def test_a_cluster_is_settled_only_when_nothing_moves_or_is_missing() -> None:
    status = replace(status_with("active"), nodes=status_with("active").nodes * 3)
    assert is_settled(status, 3)
    assert not is_settled(status, 4)
    assert not is_settled(replace(status, health="degraded"), 3)
    assert not is_settled(replace(status, layout=replace(status.layout, in_transition=True)), 3)
    assert not is_settled(replace(status, copies=CopyCounts(3, 1)), 3)
    assert not is_settled(replace(status, copies=CopyCounts(2, 0)), 3)
    assert not is_settled(replace(status, nodes=status_with("joining").nodes * 3), 3)
    assert is_settled(replace(status, health="degraded"), 2)


@pytest.mark.slow
async def test_a_running_node_is_found_by_what_it_wrote(plan: DevPlan) -> None:
    async with running(plan):
        node = read_node(plan.nodes[1].data)
        assert node is not None
        assert (node.name, node.admin) == ("n2", str(plan.nodes[1].admin))
    assert read_node(plan.nodes[1].data) is None
