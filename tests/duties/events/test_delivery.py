"""Events reach their targets: at least once, and in order for each key."""

import itertools
import json
from collections import defaultdict
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

import pytest
import trio
from structlog.testing import capture_logs

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.monitoring.warnings import cluster_warnings
from mys3d.admin.transfer import targets
from mys3d.duties.duty import run_duties
from mys3d.duties.events.delivery import DROPPED, WAITING, Events
from mys3d.errors import Unavailable
from mys3d.model.changes import Stream
from mys3d.model.events import Message
from mys3d.model.targets import Kind, Target
from mys3d.objects.undelete import undo_of
from mys3d.ports import HttpAnswer, HttpRequest
from mys3d.registry import buckets, outbox, trash
from mys3d.registry.commands import BeginHistory, ChangeSettings, SetTrash, UndoBucket
from tests.operations.conftest import open_store, sign_at_now
from tests.s3.test_notification import document, entry
from tests.typing_in import type_in

BOTH = "ObjectCreated:* ObjectRemoved:*"
RECOVERY_SECONDS = 2 * limits.event_pause_seconds_max


class World:
    """A store, and in memory the webhook `hook` and the broker `broker`. Each takes 0.1 s to answer."""

    def __init__(self, client: Any) -> None:
        self.client, self.vault = client, client.services.vault
        self.ports = replace(client.services.ports, http=self, publisher=lambda: self)
        self.got: dict[str, list[tuple[str, int | None]]] = defaultdict(list)  # key and size, by host
        self.refuses: Callable[[str, str], bool] = lambda host, key: False
        self.refusal_status = 500
        self.attempts_count = 0

    async def send(self, request: HttpRequest) -> HttpAnswer:
        assert request.headers["authorization"] == "Bearer hush"
        return HttpAnswer(204 if await self._takes(request.url, [request.body]) else self.refusal_status)

    async def publish(self, target: Target, secret: str, messages: Sequence[Message]) -> None:
        if not await self._takes(target.address, [each.body for each in messages]):
            raise Unavailable("it is down")

    async def aclose(self) -> None:
        pass

    async def _takes(self, address: str, bodies: list[Any]) -> bool:
        self.attempts_count += 1
        await trio.sleep(0.1)
        host, objects = address.split("/")[2], [json.loads(each)["Records"][0]["s3"]["object"] for each in bodies]
        if any(self.refuses(host, each["key"]) for each in objects):
            return False
        self.got[host] += [(each["key"], each.get("size")) for each in objects]
        return True

    async def add_hook(self, host: str) -> None:
        await targets.ensure_webhook(self.ports, self.vault, "hook", f"http://{host}", "hush")

    async def put(self, keys: Sequence[str]) -> list[tuple[str, int]]:
        for size, key in enumerate(keys):
            await self.client("PUT", f"/photos/{key}", bytes(size))
        return [(key, size) for size, key in enumerate(keys)]

    async def lead(self, seconds: float = RECOVERY_SECONDS) -> None:
        """Run the duty as a new leader does, and then kill it."""
        with trio.move_on_after(seconds):
            await run_duties([Events(self.ports, self.vault).duty])


@pytest.fixture
async def world(nursery: trio.Nursery, monkeypatch: pytest.MonkeyPatch) -> World:
    sign_at_now(monkeypatch)
    made = World(await open_store(nursery))
    await made.add_hook("hook")
    await targets.add(made.ports, made.vault, calls.AddTarget("broker", Kind.REDIS, "redis://broker", ("key=k",)))
    await made.client("PUT", "/photos")
    await made.client("PUT", "/photos?notification", document(entry("hook", BOTH), entry("broker", BOTH)))
    return made


async def test_keys_go_in_parallel_and_each_in_order(world: World, nursery: Any, autojump_clock: Any) -> None:
    nursery.start_soon(world.lead)
    await trio.sleep(1.1)
    sent = await world.put("abcdefgh" * 3)
    await trio.sleep(0.6)
    assert sorted(world.got["hook"], key=lambda each: each[0]) == sorted(sent)
    await trio.sleep(3)
    assert world.got["broker"] == sent
    assert targets.all_waiting(world.ports) == ()


@pytest.mark.parametrize(("dead", "well", "why"), [("hook", "broker", "found 500"), ("broker", "hook", "is down")])
async def test_a_dead_target_misses_nothing_and_holds_up_no_other(
    world: World, nursery: Any, autojump_clock: Any, dead: str, well: str, why: str
) -> None:
    world.refuses = lambda host, key: host == dead
    sent = await world.put("aaa")
    nursery.start_soon(world.lead, 100)
    await trio.sleep(60)
    (waiting,) = targets.all_waiting(world.ports)
    assert (waiting.name, waiting.events_count, WAITING.series[dead,]) == (dead, 3, 3)
    assert why in str(waiting.trouble)
    assert world.got == {well: sent}
    assert world.attempts_count < 25
    world.refuses = lambda host, key: False
    await trio.sleep(RECOVERY_SECONDS)
    assert world.got == {well: sent, dead: sent}


async def test_keys_that_a_webhook_refuses_hold_up_no_others(world: World, autojump_clock: Any) -> None:
    world.refuses = lambda host, key: key != "good"
    sent = await world.put([*map(str, range(2 * limits.event_posts_max)), "good"])
    await world.lead(3)
    assert world.got["hook"] == sent[-1:]


async def test_another_leader_repeats_what_was_in_doubt_even_of_a_deleted_bucket(
    world: World, autojump_clock: Any
) -> None:
    sent = await world.put("aa")
    await world.client("DELETE", "/photos/a")
    assert (await world.client("DELETE", "/photos")).status == 204
    await world.lead(1.15)
    await world.lead()
    assert world.got["hook"] == [sent[0], *sent, ("a", None)]


async def test_a_backlog_follows_a_target_to_its_new_address(world: World, nursery: Any, autojump_clock: Any) -> None:
    world.refuses = lambda host, key: host == "hook"
    sent = await world.put("a")
    nursery.start_soon(world.lead)
    await trio.sleep(2)
    await world.add_hook("moved")
    await trio.sleep(3)
    assert world.got["moved"] == sent


async def test_the_backlog_of_a_removed_target_reaches_no_other_of_its_name(world: World, autojump_clock: Any) -> None:
    await world.put("a")
    await targets.remove(world.ports, calls.RemoveTarget("hook"))
    await world.add_hook("other")
    sent = await world.put("b")
    await world.lead()
    assert world.got["other"] == sent
    assert outbox.backlogs(world.ports.registry.view(), Stream.EVENTS, 0, 9) == []


async def test_an_operator_skips_an_event_that_holds_up_the_others(world: World, autojump_clock: Any) -> None:
    world.refuses = lambda host, key: key == "bad"
    sent = await world.put(["bad", "good"])
    await world.lead(3)
    assert world.got["broker"] == []
    (skipped,) = (await targets.skip(world.ports, calls.SkipEvents("broker"))).messages
    await world.lead(3)
    assert (json.loads(skipped)["Records"][0]["s3"]["object"]["key"], world.got["broker"]) == ("bad", sent[1:])
    assert (await targets.skip(world.ports, calls.SkipEvents("broker"))).messages == []


async def test_a_bucket_that_came_back_announces_its_restored_objects(world: World, autojump_clock: Any) -> None:
    registry = world.ports.registry
    bucket = buckets.find(registry.view(), "photos")
    await registry.propose(SetTrash(bucket.id, 1))
    sent = await world.put("a")
    await world.client("DELETE", "/photos/a")
    await world.client("DELETE", "/photos")
    await registry.propose(UndoBucket(bucket.id, bucket.name, bucket.owner))
    (entry,) = trash.all_entries(registry.view())
    await registry.propose(undo_of(registry.view(), entry.item))
    await world.lead()
    assert world.got["hook"] == [*sent, ("a", None), *sent]


async def test_a_broker_with_little_room_gets_each_event_once_and_in_order(world: World, autojump_clock: Any) -> None:
    sent = await world.put("abcdefghijkl")
    for room in (5, 10, 15):
        world.refuses = lambda host, key, room=room: host == "broker" and len(world.got[host]) >= room  # type: ignore[misc] # a default
        await world.lead(4)
        assert world.got["broker"] == sent[:room]


async def test_batches_for_a_broker_grow_and_have_no_key_twice(
    world: World, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def publish(_target: Target, _secret: str, messages: Sequence[Message]) -> None:
        batches.append("".join(each.key[-1] for each in messages))

    batches: list[str] = []
    monkeypatch.setattr(world, "publish", publish)
    monkeypatch.setattr("mys3d.duties.events.delivery._CONFIRMED_PER_SLOT", 1)
    await world.put("abcdefgeh")
    await world.lead(2)
    assert batches == ["a", "b", "cd", "efg", "eh"]


async def test_an_event_that_a_webhook_keeps_refusing_is_dropped_and_frees_its_key(
    world: World, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(limits, "event_refusal_seconds", 3.0)
    world.refusal_status, world.refuses = 413, lambda host, key: (host, key) == ("hook", "bad")
    await world.put(["bad"])
    await world.lead()
    assert [each.kind for each in cluster_warnings(world.ports)] == ["events-fail"]
    async with trio.open_nursery() as nursery:
        nursery.start_soon(world.lead)
        await trio.sleep(2)
        await world.put(["good"])
    (warning,) = cluster_warnings(world.ports)
    assert (warning.kind, warning.values["count"], warning.values["refused"]) == ("events-dropped", "1", "1")
    assert targets.all_waiting(world.ports) == ()


async def test_a_full_backlog_is_announced_and_its_loss_reported_until_it_is_acknowledged(
    world: World, autojump_clock: Any
) -> None:
    def warnings() -> dict[str, Any]:
        return {each.kind: each for each in cluster_warnings(world.ports) if each.subject == "hook"}

    await world.ports.registry.propose(ChangeSettings(event_backlog_max=4))
    world.refuses = lambda host, key: host == "hook"
    sent = await world.put("a")
    assert warnings() == {}
    sent += await world.put("b")
    assert warnings().keys() == {"events-backlog"}
    await world.lead(2)
    sent += await world.put("cdef")
    with capture_logs() as logs:
        await world.lead(3)
    assert [(each["target"], each["count"]) for each in logs if each["event"] == "events.dropped"] == [("hook", 2)]
    assert (DROPPED.series["hook",], DROPPED.series["broker",], world.got["broker"]) == (2, 0, sent)
    world.refuses = lambda host, key: False
    await world.lead(3)
    assert sorted(world.got["hook"]) == sent[2:]
    listed = await type_in("mys3d target list", ports=world.ports)
    assert "events dropped: 2 (2 because the backlog was full, 0 refused), of changes from 2023-" in listed.stdout
    (warning,) = warnings().values()
    assert (await type_in(*warning.commands, ports=world.ports)).stdout.startswith("acknowledged: events dropped: 2")
    assert warnings() == {}


async def test_a_webhook_that_breaks_during_other_requests_loses_no_event_soon(
    world: World, autojump_clock: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def send(request: HttpRequest) -> HttpAnswer:
        """It took the first request just before it broke, and answers that one last."""
        is_first = next(numbers) == 0
        await trio.sleep(0.2 if is_first else 0.1)
        return HttpAnswer(204 if is_first else 400)

    numbers = itertools.count()
    monkeypatch.setattr(limits, "event_refusal_seconds", 3.0)
    monkeypatch.setattr(world, "send", send)
    await world.put("abc")
    await world.lead()
    assert [(each.name, each.events_count) for each in targets.all_waiting(world.ports)] == [("hook", 2)]


async def test_each_append_is_an_event_with_the_size_of_the_object(world: World, autojump_clock: Any) -> None:
    for offset in (0, 4):
        await world.client("PUT", "/photos/log", b"line", {"x-amz-write-offset-bytes": str(offset)})
    await world.lead()
    assert world.got["hook"] == [("log", 4), ("log", 8)]


async def test_events_of_a_new_history_wait_within_their_limit_until_it_is_resumed(
    world: World, nursery: Any, autojump_clock: Any
) -> None:
    await world.ports.registry.propose(ChangeSettings(event_backlog_max=10))
    sent = await world.put("abcdef")
    await world.ports.registry.propose(BeginHistory(b"salt"))
    await world.add_hook("moved")  # as MinIO's variables may at the start
    nursery.start_soon(world.lead, 100)
    sent += await world.put("ghijkl")
    await trio.sleep(10)
    assert world.attempts_count == 0
    assert {"targets-paused", "events-dropped"} <= {each.kind for each in cluster_warnings(world.ports)}
    assert (await targets.resume(world.ports, calls.ResumeTargets())).events == ["broker", "hook"]
    await trio.sleep(5)
    assert world.got["broker"] == sorted(world.got["moved"]) == sent[2:]
