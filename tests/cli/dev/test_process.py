"""The nodes of `mys3d dev` as processes, also those left from an earlier run."""

import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import pytest
import trio
import trio.testing

from mys3d.cli.dev.plan import DevPlan, plan_nodes
from mys3d.cli.dev.process import DevProcess, Wish, end_leftovers, ending, is_member, is_node_of, only_supervisor
from mys3d.cli.failure import Exit, Failure
from tests.harness.waiting import until


def test_an_exit_code_is_described_in_words() -> None:
    assert ending(0) == "exit 0"
    assert ending(-9) == "SIGKILL"


def test_a_directory_with_an_identity_is_a_members(plan: DevPlan) -> None:
    node = plan.nodes[1]
    assert not is_member(node)
    node.data.mkdir()
    (node.data / "identity").touch()
    assert is_member(node)


async def test_a_join_that_fails_is_not_tried_again(plan: DevPlan) -> None:
    (plan.data / "refuse").touch()
    process = DevProcess(plan, plan.nodes[1], lambda _: None)
    with trio.fail_after(20), pytest.raises(Failure, match="n2 could not start"):
        await process.live("MYS1.x")


async def test_stopping_what_never_ran_is_nothing(plan: DevPlan) -> None:
    process = DevProcess(plan, plan.nodes[0], lambda _: None)
    await process.stop()
    assert process.pid is None
    assert process.log_tail() == ""


async def test_a_node_that_was_removed_is_not_started_again(plan: DevPlan, nursery: trio.Nursery) -> None:
    node, said, has_spoken = plan.nodes[1], list[str](), trio.Event()
    node.data.mkdir()
    (node.data / "identity").touch()

    def say(sentence: str) -> None:
        said.append(sentence)
        has_spoken.set()

    process = DevProcess(replace(plan, program=(sys.executable, "-c", "raise SystemExit(5)")), node, say)
    nursery.start_soon(process.live, None)
    with trio.fail_after(20):
        await has_spoken.wait()
    await trio.testing.wait_all_tasks_blocked()
    assert process.wish is Wish.DOWN
    assert said == ["n2 was removed from the cluster and stays down"]


async def test_a_node_that_was_killed_twice_starts_again(plan: DevPlan, nursery: trio.Nursery) -> None:
    program = (sys.executable, "-c", "import sys; sys.stdin.read()")
    process = DevProcess(replace(plan, program=program), plan.nodes[0], print)
    nursery.start_soon(process.live, None)
    with trio.fail_after(20):
        for is_last in (False, True):
            await until(lambda: process.pid is not None, 20, pause=0.01)
            process.kill()
            assert process.process is not None
            await process.process.wait()
            await trio.testing.wait_all_tasks_blocked()
            process.kill()
            if not is_last:
                process.revive()


def test_one_directory_has_one_supervisor(tmp_path: Path) -> None:
    with only_supervisor(tmp_path), pytest.raises(Failure) as caught, only_supervisor(tmp_path):
        raise AssertionError("two supervisors")
    assert caught.value.code == Exit.REFUSED
    with only_supervisor(tmp_path):
        assert (tmp_path / "dev.lock").exists()


def test_a_node_that_does_not_end_by_itself_is_killed(tmp_path: Path) -> None:
    (node,) = plan_nodes(tmp_path, 9000, 1)
    node.data.mkdir()
    sleeper = "import sys; print(flush=True); sys.stdin.read()"
    with subprocess.Popen(
        [sys.executable, "-c", sleeper, "mys3d", "start", "--data", str(node.data)],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
    ) as process:
        assert process.stdout is not None
        process.stdout.readline()
        said: list[str] = []
        assert is_node_of(process.pid, node.data)
        end_leftovers([node], said.append, patience=0.2)
        assert process.wait(10) == -9
    assert len(said) == 1


def test_a_process_of_another_directory_is_left_alone(tmp_path: Path) -> None:
    first, second = plan_nodes(tmp_path, 9000, 2)
    sleeper = "import sys; print(flush=True); sys.stdin.read()"
    words = [sys.executable, "-c", sleeper, "mys3d", "start", "--data", str(second.data)]
    with subprocess.Popen(words, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        assert process.stdout is not None and process.stdin is not None
        process.stdout.readline()
        end_leftovers([first], lambda sentence: pytest.fail(sentence), patience=0.1)
        assert process.poll() is None
        process.stdin.close()


def test_nothing_left_is_nothing_to_do(tmp_path: Path) -> None:
    end_leftovers(plan_nodes(tmp_path, 9000, 3), lambda sentence: pytest.fail(sentence))
