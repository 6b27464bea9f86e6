"""What Prometheus reads of a node, and who may."""

import subprocess
import sys
from collections.abc import Callable
from dataclasses import replace
from typing import Any

import pytest
import trio
from prometheus_client.parser import text_string_to_metric_families

from mys3d.model.names import LogIndex, NodeId, Term
from mys3d.ports import DirectoryUsage, DiskUsage, NodeStatus, RaftStatus
from mys3d.runtime.meters import Work
from mys3d.web.metrics import Scrape
from tests.reports import machine

NODE = NodeId("1" * 32)
TOKEN = "a-token-of-your-own"


def status() -> NodeStatus:
    raft = RaftStatus(Term(3), NODE, (NODE,), True, LogIndex(7), LogIndex(8), LogIndex(9), {})
    directories = (
        DirectoryUsage("/mnt/a", 1, 100, 40, 5, is_writable=True),
        DirectoryUsage('/mnt/"b"', 2, 0, 0, 0, is_writable=False, offline="it is not mounted", errors_count=2),
    )
    duties = {"scrub": Work(5000, 0.25), "growth": Work(trouble="no leader is known")}
    return NodeStatus(NODE, raft, DiskUsage(100, 40, 5, True, directories), 2, False, "0.1.0", duties=duties)


async def ask(house: Any, *headers: str) -> tuple[int, str]:
    lines = "".join(f"{line}\r\n" for line in headers)
    head = f"GET /metrics HTTP/1.1\r\nHost: x\r\n{lines}Connection: close\r\n\r\n"
    answer = (await house.talk(head.encode(), house.admin_port)).decode()
    return int(answer[9:12]), answer.partition("\r\n\r\n")[2]


@pytest.fixture
def value() -> Callable[..., float | None]:
    def value_in(text: str, name: str, **labels: str) -> float | None:
        samples = [sample for family in text_string_to_metric_families(text) for sample in family.samples]
        found = [each.value for each in samples if each.name == name and labels.items() <= each.labels.items()]
        return found[0] if found else None

    return value_in


async def test_a_scrape_reads_what_the_node_knows_and_what_it_counted(open_house: Any, value: Any) -> None:
    house = await open_house(scrape=Scrape(status, TOKEN))
    _, text = await ask(house, f"Authorization: Bearer {TOKEN}")
    before = value(text, "mys3d_s3_sent_bytes_total", operation="none") or 0
    request = b"PUT /photos/k HTTP/1.1\r\nHost: x\r\nContent-Length: 3\r\n\r\nabc"
    assert await house.talk(request + b"GET /photos/k HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n")
    sent = 0.0
    with trio.fail_after(30):  # an answer is counted after it was sent, and others are counted, too
        while sent < before + 3:
            code, text = await ask(house, f"Authorization: Bearer {TOKEN}")
            sent = value(text, "mys3d_s3_sent_bytes_total", operation="none") or 0
    assert code == 200
    assert value(text, "mys3d_raft_term") == 3
    assert value(text, "mys3d_raft_is_leader") == 1
    assert value(text, "mys3d_missing_blobs") == 2
    assert value(text, "mys3d_duty_done_timestamp_seconds", duty="scrub") == 5
    assert value(text, "mys3d_duty_progress_ratio", duty="scrub") == 0.25
    assert value(text, "mys3d_duty_failing", duty="growth") == 1
    assert value(text, "mys3d_disk_free_bytes", directory="/mnt/a") == 40
    assert value(text, "mys3d_disk_offline", directory='/mnt/"b"') == 1
    assert value(text, "mys3d_disk_errors_total", directory='/mnt/"b"') == 2
    assert value(text, "mys3d_s3_received_bytes_total", operation="none") >= 3
    assert value(text, "mys3d_s3_requests_total", operation="none", status="200") >= 2
    assert value(text, "mys3d_s3_request_duration_seconds_count", operation="none") >= 2
    assert value(text, "mys3d_s3_request_duration_seconds_bucket", operation="none", le="+Inf") >= 2
    assert value(text, "process_open_fds") is not None
    assert "photos" not in text


@pytest.mark.parametrize(
    "headers", [(), ("Authorization: Bearer x",), (f"Authorization: {TOKEN}",), ("Authorization: Bearer None",)]
)
async def test_without_the_token_a_scrape_learns_how_to_get_one(open_house: Any, headers: tuple[str, ...]) -> None:
    for token in (TOKEN, None):
        code, text = await ask(await open_house(scrape=Scrape(status, token)), *headers)
        assert code == 401
        assert "admin.metrics_token" in text
        assert "mys3d_raft_term" not in text


async def test_metrics_may_be_open(open_house: Any) -> None:
    assert (await ask(await open_house(scrape=Scrape(status, is_open=True))))[0] == 200


@pytest.mark.slow
def test_the_library_is_loaded_by_the_first_scrape_alone() -> None:
    code = "import sys, mys3d.node.life; sys.exit('prometheus_client' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


async def test_disks_have_their_series_until_they_are_removed(open_house: Any, value: Any) -> None:
    states = [replace(status(), **machine(3, 2, out=[1], bytes_lacking=9)), status()]
    house = await open_house(scrape=Scrape(lambda: states.pop(0), is_open=True))
    _, text = await ask(house)
    assert [value(text, "mys3d_mirror_current", directory=path) for path in ("/d1", "/d2/blobs/mirror")] == [0, 1]
    assert (value(text, "mys3d_disk_copies_wanted"), value(text, "mys3d_disk_copies_lacking_bytes")) == (2, 9)
    assert value(text, "mys3d_disk_offline", directory="/d1/blobs") == 1
    assert "/d1" not in (await ask(house))[1]
