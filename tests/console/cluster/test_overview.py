"""The first page."""

from dataclasses import replace
from typing import Any

import pytest

from mys3d.admin.access.console_links import new_link
from mys3d.admin.calls import BucketUsage
from mys3d.config.cluster_settings import ErasureCoding
from mys3d.errors import Unavailable
from mys3d.model.schedules import Attempt, Report, Result, Run, Schedule, Task
from mys3d.model.shards import Goal, ShardPlace
from mys3d.registry.coding_plans import packed
from mys3d.registry.commands import ChangeSettings, FinishRun, PutSchedule, SetCodingPlan, StartRun
from tests.coding import directory_id, rotating
from tests.reports import directory


async def test_it_says_what_is_stored_what_can_fail_and_how_to_connect(root: Any, visitor: Any) -> None:
    await visitor.s3("PUT", "pictures", "a", body=bytes(1500))
    text = (await root.get()).text
    assert "No redundancy: one node holds the only copy" in text
    assert "Used space 1.5 KB" in text
    assert "No data is lost 0" in (await root.get("fault-tolerance")).text
    assert f"Objects 1 In {len(await visitor.ask(BucketUsage()))} buckets" in text
    assert "aws --endpoint-url http://console.test:9000" in text
    assert "rclone config create" in (await root.get("connect?program=rclone")).text


async def test_who_may_not_see_the_state_begins_with_the_buckets(root: Any) -> None:
    await root.post("create-user", name="ann")
    key = await root.new_key("ann")
    assert ">Overview</a>" in (await root.get("buckets")).html
    await root.sign_in(*key)
    assert (await root.get()).to == "buckets"
    assert ">Overview</a>" not in (await root.get("buckets")).html


@pytest.mark.parametrize("by_link", [False, True])
async def test_someone_signs_in_and_sees_the_state_while_no_majority_answers(
    stranger: Any, monkeypatch: pytest.MonkeyPatch, by_link: bool
) -> None:
    async def fail() -> None:
        raise Unavailable("no majority of the voters confirmed a leader")

    ports = stranger.parts.services.ports
    monkeypatch.setattr(ports.registry, "barrier", fail)
    if by_link:
        link = (await new_link(ports, stranger.parts.calls.links)).link
        assert (await stranger.post("sign-in-link", link=link.partition("#")[2])).to == "."
    else:
        assert (await stranger.sign_in()).to == "."
    page = await stranger.get()
    assert (page.status, "no leader" in page.text) == (200, True), page.text
    assert (await stranger.get("nodes")).status == 200
    assert (await stranger.get("access")).status == 503


async def test_it_shows_the_age_and_the_result_of_the_last_backup(root: Any) -> None:
    assert "Last backup None Schedule a backup" in (await root.get()).text
    ports = root.parts.services.ports
    registry, now = ports.registry, ports.clock.now()
    revision = (await registry.propose(PutSchedule(Schedule(1, "usb", "/mnt/<b>", 3600, now), 1))).index
    run_id = 0
    for result in (Result.SUCCEEDED, Result.FAILED):
        run_id = (
            await registry.propose(StartRun("usb", run_id, Run(Task.BACKUP, "a", "n1", revision, now, now)))
        ).index
        await registry.propose(FinishRun("usb", run_id, Attempt("n1", now, now, Report(result, "the disk is full"))))
    page = await root.get()
    assert all(
        each in page.text for each in (f"Last backup {now} Runs on a schedule", "the disk is full", "Open backups")
    )
    assert "/mnt/<b>" not in page.html


async def with_erasure_coding(root: Any) -> None:
    ports = root.parts.services.ports
    await ports.registry.propose(ChangeSettings(survive=2, erasure_coding=ErasureCoding.ON))
    places = [ShardPlace(ports.node, directory_id(0, disk), f"d{disk}", 10**12) for disk in range(6)]
    await ports.registry.propose(SetCodingPlan(1, 2, Goal.SHARDS, packed(rotating(places, 12))))
    ports.coding.bytes_to_convert = ports.coding.bytes_coming = 5000


async def test_the_code_and_its_work_are_shown_on_the_pages_of_the_nodes(root: Any) -> None:
    await with_erasure_coding(root)
    assert "Erasure-coded data" not in (await root.get()).text
    text = (await root.get("fault-tolerance")).text
    assert "Erasure coding 8+4 Erasure-coded data 0 bytes Still to be converted 5.0 KB" in text
    text = (await root.get("nodes")).text
    assert "Erasure coding: 0 % done" in text and "Receiving shards: about 5.0 KB left." in text


async def test_one_machine_shows_its_disks_by_mount_point_and_no_code(root: Any, monkeypatch: Any) -> None:
    await with_erasure_coding(root)
    blobs = root.parts.services.ports.blobs
    disks = (
        directory(path="/mnt/<a>/s3/blobs", mount_point="/mnt/<a>"),
        directory(path="/mnt/b/blobs", device=2, disk="b", offline="it is not mounted", size_bytes=0, free_bytes=0),
    )
    monkeypatch.setattr(blobs, "usage", lambda usage=blobs.usage: replace(usage(), directories=disks))
    page = await root.get()
    assert "Disks online 1 of 2" in page.text and "<a>" not in page.html
    assert "Disks /mnt/<a> Online 90 % of 1.0 TB used /mnt/b Failed" in page.text
    assert (page.text.count("Used space"), page.text.count("Free space")) == (1, 1)
    assert not any(words in page.text for words in ("Can fail", "Nodes online", "Erasure-coded data", "All nodes"))
    assert "/mnt/<a> /mnt/<a>/s3 Online" in (await root.get("nodes")).text
