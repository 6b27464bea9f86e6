"""A cluster that `mys3d server` of release 0.13 created is upgraded, and then grows."""

import shlex
from contextlib import ExitStack
from pathlib import Path

import pytest
import urllib3

from tests.harness.clients import AskedNode
from tests.harness.software import FOURTH, TODAY, Software
from tests.harness.waiting import eventually

pytestmark = [pytest.mark.slow, pytest.mark.parametrize("release", [FOURTH], indirect=True, ids=str)]

PAGE = "https://app.example.org"
VARIABLES = {"MINIO_API_CORS_ALLOW_ORIGIN": PAGE, "MINIO_REGION": "home"}


def allows(node: AskedNode, origin: str = PAGE) -> bool:
    headers = {"Origin": origin, "Access-Control-Request-Method": "GET"}
    return urllib3.request("OPTIONS", node.s3, headers=headers).status == 200


def differences(node: AskedNode) -> list[dict[str, str]]:
    return [each for each in node.status()["problems"] if each["kind"] == "minio-compatible-differs"]


def started(stack: ExitStack, folder: Path, software: Software, first: AskedNode | None = None) -> AskedNode:
    """The first node runs `server`, and a later one `join`."""
    node = AskedNode(folder.name, folder, software=software)
    if first is None:
        node.disks, node.settings = [folder], VARIABLES
    stack.enter_context(node).start(token=first and first.ask("token")["token"])
    node.wait_until_ready()
    return node


def upgrade(node: AskedNode) -> None:
    node.stop()
    node.start(software=TODAY)
    node.wait_until_ready()


def test_a_node_that_joins_after_the_upgrade_answers_as_the_first_does(release: Software, tmp_path: Path) -> None:
    with ExitStack() as stack:
        first = started(stack, tmp_path / "n1", release)
        upgrade(first)
        second = started(stack, tmp_path / "n2", TODAY, first)
        eventually(lambda: allows(second), 60, "the new node has inherited the origins")
        assert not allows(second, "https://other.example.org")
        assert second.ask("key-root")["region"] == "home"
        assert differences(first) == []
        assert [urllib3.request("GET", node.s3).status for node in (first, second)] == [200, 200]


def test_an_earlier_member_keeps_its_answers_until_the_suggested_command_runs(
    release: Software, tmp_path: Path
) -> None:
    with ExitStack() as stack:
        first = started(stack, tmp_path / "n1", release)
        second = started(stack, tmp_path / "n2", release, first)
        eventually(lambda: all(each["state"] == "active" for each in first.status()["nodes"]), 60, "n2 is active")
        upgrade(second)
        upgrade(first)
        eventually(lambda: any(each["commands"] for each in differences(first)), 60, "status suggests a command")
        assert allows(first) and not allows(second)
        (problem,) = differences(first)
        first.say(*shlex.split(problem["commands"][0])[1:])
        eventually(lambda: allows(second), 60, "the second node follows")
        assert differences(second) == []
