"""Charts survive a restart."""

from typing import Any

import trio

from mys3d import limits
from mys3d.duties.monitoring.chart_file import ChartFile
from mys3d.duties.monitoring.request_history import History, Step
from mys3d.duties.monitoring.trends import Trends
from mys3d.errors import Unavailable
from mys3d.web.s3_front import REQUESTS


class Note:
    def __init__(self) -> None:
        self.versions: list[bytes] = []
        self.is_full = False

    async def load(self) -> bytes | None:
        return self.versions[-1] if self.versions else None

    async def save(self, data: bytes) -> None:
        if self.is_full:
            raise Unavailable("the disk is full")
        self.versions.append(data)


async def test_charts_come_back_and_a_damaged_file_is_ignored(make_grid: Any) -> None:
    ports, note = (await make_grid(1))[0].ports, Note()
    history, trends = History(ports), Trends()
    for number in range(1, limits.history_steps_max + 50):  # the ring wraps around
        history.steps.add(2 * number, Step(requests=number))
    history.minutes.add(60, Step(sent=7))
    trends.add(1000, {"photos": 5})
    await ChartFile(history, trends, note.load, note.save).save()

    again, trends_again = History(ports), Trends()
    await ChartFile(again, trends_again, note.load, note.save).restore()
    for each in (history, again):
        each.steps.add(10_000, Step(requests=1))
    assert again.steps.since(0) == history.steps.since(0)
    assert list(again.minutes.since(0).columns["sent"]) == [7]
    assert trends_again.of("photos", 0) == trends.of("photos", 0)
    assert len(trends_again.of("photos", 0).points) == 1

    note.versions.append(note.versions[-1][:-1] + b"\x01")
    fresh = History(ports)
    await ChartFile(fresh, Trends(), note.load, note.save).restore()
    assert not fresh.steps.since(0).times


async def test_an_idle_node_does_not_write_and_a_full_disk_stops_nothing(
    make_grid: Any, nursery: trio.Nursery, autojump_clock: object, monkeypatch: Any
) -> None:
    monkeypatch.setattr(limits, "history_save_seconds", 1)
    history, note = History((await make_grid(1))[0].ports), Note()
    nursery.start_soon(ChartFile(history, Trends(), note.load, note.save).run)
    await trio.sleep(2.5)
    assert note.versions == []
    for note.is_full in (True, False):
        REQUESTS.add(1, "GetObject", "200")
        history.take()
        await trio.sleep(3)
    assert len(note.versions) == 1
