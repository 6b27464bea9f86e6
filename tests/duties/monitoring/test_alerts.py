"""Three nodes and one webhook: each problem and its end arrive once, whichever nodes die or are cut off."""

import json
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest
import trio

from mys3d.admin import calls
from mys3d.admin.monitoring import alerts as admin
from mys3d.auth.vault import Vault
from mys3d.duties.duty import run_duties
from mys3d.duties.monitoring.alerts import Alerts, Survey
from mys3d.duties.service import Service
from mys3d.errors import Unavailable
from mys3d.model.problems import Problem
from mys3d.ports import HttpAnswer, HttpRequest
from tests.grid import DeafListener, Paper
from tests.model.test_alerts import DOWN, OUTAGE
from tests.typing_in import type_in

VAULT = Vault(b"k" * 32)


class Site:
    """The nodes of a grid with their duties, and the webhook. A node without a leader sees `OUTAGE`."""

    def __init__(self, grid: Any, nursery: trio.Nursery) -> None:
        self.grid, self._nursery = grid, nursery
        self.problems: list[Problem] = []
        self.answer: Callable[[int], HttpAnswer | None] = lambda _: HttpAnswer(200)  # by node; None: there is none
        self.parts: dict[tuple[str, str], str] = {}
        self.attempts: list[float] = []
        self._got: list[str] = []
        self.papers, self.scopes = [Paper() for _ in grid.nodes], [trio.CancelScope() for _ in grid.nodes]
        self.ports = [
            replace(node.ports, http=SimpleNamespace(send=partial(self._receive, number)))
            for number, node in enumerate(grid.nodes)
        ]

    async def _receive(self, number: int, request: HttpRequest) -> HttpAnswer:
        self.attempts.append(trio.current_time())
        answer = self.answer(number)
        if answer is None:
            raise Unavailable("connection refused")
        if answer.status == 200:
            document = json.loads(request.body)
            self._got += [f"{document['node']} {each['status']} {each['kind']}" for each in document["alerts"]]
        await trio.sleep(0.1)
        return answer

    def start(self, number: int, is_led: bool = True) -> None:
        ports, node, paper = self.ports[number], self.grid[number], self.papers[number]

        async def survey() -> Survey:
            return Survey(self.problems if ports.registry.status().leader else [OUTAGE], (), self.parts)

        async def run(scope: trio.CancelScope) -> None:
            with scope:
                await run_duties([alerts.duty])

        alerts = Alerts(ports, VAULT, survey, paper.load, paper.save)
        self.grid.network.attach(ports.node, Service(ports, node.missing, node.scrub, alerts.answer), DeafListener())
        if is_led:
            self.grid.cluster.heal(ports.node)
        self.scopes[number] = trio.CancelScope()
        self._nursery.start_soon(run, self.scopes[number])

    def kill(self, number: int) -> None:
        self.scopes[number].cancel()
        self.grid.network.detach(self.ports[number].node)
        self.grid.cluster.isolate(self.ports[number].node)

    async def after(self, seconds: float) -> list[str]:
        """What arrives in this time."""
        await trio.sleep(seconds)
        got, self._got = self._got, []
        return got

    def warnings(self) -> list[Problem]:
        return [each for ports in self.ports for each in ports.warnings.all()]


@pytest.fixture
async def site(make_grid: Any, nursery: trio.Nursery) -> Site:
    grid = await make_grid(3)
    for node in grid.ids[1:]:
        await grid[0].ports.registry.set_voter(node, True)
    made = Site(grid, nursery)
    await admin.set_webhook(made.ports[0], VAULT, calls.SetAlerts("http://hook.test/hush"))
    for number in range(3):
        grid.network.detach(grid.ids[number])
        made.start(number)
    return made


@pytest.mark.slow
async def test_a_part_of_a_problem_is_sent_to_programs_and_not_to_people(autojump_clock: Any, site: Site) -> None:
    site.problems, site.parts = [DOWN], {(DOWN.kind, DOWN.subject): "/d of n2"}
    assert await site.after(100) == ["n1 firing node-down"]
    await admin.set_webhook(site.ports[0], VAULT, calls.SetAlerts("https://hooks.slack.com/hush"))
    site.attempts.clear()
    await site.after(100)
    assert site.attempts == []


@pytest.mark.slow
async def test_one_node_sends_whoever_leads(autojump_clock: Any, site: Site) -> None:
    site.problems = [DOWN]
    got = []
    for _ in range(20):
        site.grid.cluster.hand_over(site.grid.cluster.leader())
        got += await site.after(7)
    assert got == ["n1 firing node-down"]
    site.problems = []
    assert await site.after(300) == ["n1 resolved node-down"]


@pytest.mark.slow
async def test_restarts_repeat_nothing_and_lose_no_end(autojump_clock: Any, site: Site) -> None:
    site.problems = [DOWN]
    assert len(await site.after(90)) == 1
    for number in (0, 1, 2):
        site.kill(number)
        site.start(number)
        assert await site.after(90) == []
    for number in (0, 1, 2):
        site.kill(number)
    site.problems = []
    for number in (2, 1, 0):
        site.start(number)
    assert await site.after(300) == ["n1 resolved node-down"]


@pytest.mark.parametrize("lasts", [True, False])
@pytest.mark.slow
async def test_a_sender_that_dies_before_the_answer_costs_one_duplicate(
    autojump_clock: Any, site: Site, lasts: bool
) -> None:
    def die(number: int) -> HttpAnswer:
        if number == 0:
            site.kill(0)
            site.problems = [DOWN] if lasts else []
        return HttpAnswer(200)

    site.problems, site.answer = [DOWN], die
    end = [] if lasts else ["n2 resolved node-down"]
    assert await site.after(400) == ["n1 firing node-down", "n2 firing node-down", *end]


@pytest.mark.parametrize("survivor", [0, 2])
async def test_the_last_node_raises_the_alarm(autojump_clock: Any, site: Site, survivor: int) -> None:
    await site.after(30)
    dead = {0, 1, 2} - {survivor}
    for number in dead:
        site.kill(number)
    site.papers[survivor].is_torn = True
    assert await site.after(60) == [f"n{survivor + 1} firing no-majority"]
    assert await site.after(60) == []
    for number in dead:
        site.start(number)
    assert await site.after(100) == [f"n{survivor + 1} resolved no-majority"]


@pytest.mark.slow
async def test_nodes_without_a_leader_that_reach_each_other_send_one_alarm(autojump_clock: Any, site: Site) -> None:
    await site.after(30)
    for node in site.grid.ids:
        site.grid.cluster.isolate(node)
    assert await site.after(300) == ["n1 firing no-majority"]


async def test_a_node_that_restarts_alone_without_its_rows_knows_the_webhook(autojump_clock: Any, site: Site) -> None:
    await site.after(30)
    for number in (0, 1, 2):
        site.kill(number)
    site.ports[2].registry.rows = type(site.ports[2].registry.rows)()
    site.start(2, is_led=False)
    assert [each.split(" ", 1)[1] for each in await site.after(60)] == ["firing no-majority"]


@pytest.mark.slow
async def test_the_alarm_of_a_node_that_is_cut_off_is_ended_by_the_others(autojump_clock: Any, site: Site) -> None:
    await site.after(30)
    site.grid.network.partition(site.grid.ids[2])
    site.grid.cluster.isolate(site.grid.ids[2])
    site.problems = [DOWN]
    assert sorted(await site.after(300)) == ["n1 firing node-down", "n3 firing no-majority"]
    site.grid.network.heal_all()
    site.grid.cluster.heal(site.grid.ids[2])
    site.problems = []
    assert sorted(await site.after(300)) == ["n1 resolved no-majority", "n1 resolved node-down"]


@pytest.mark.slow
async def test_one_cut_link_makes_no_second_sender(autojump_clock: Any, site: Site) -> None:
    first, _, third = site.grid.ids
    site.grid.network.cut(first, third)
    site.grid.network.cut(third, first)
    site.problems = [DOWN]
    assert await site.after(300) == ["n1 firing node-down"]


@pytest.mark.slow
async def test_another_node_sends_what_the_first_cannot(autojump_clock: Any, site: Site) -> None:
    site.problems, site.answer = [DOWN], lambda number: HttpAnswer(200) if number == 2 else None
    assert await site.after(180) == ["n3 firing node-down"]
    assert site.warnings() == []


@pytest.mark.parametrize("answer", [None, HttpAnswer(500)])
@pytest.mark.slow
async def test_a_failing_webhook_is_a_warning_and_gets_what_it_missed(
    autojump_clock: Any, site: Site, answer: Any
) -> None:
    site.problems, site.answer = [DOWN], lambda _: answer
    await site.after(300)
    site.problems = []
    await site.after(1500)
    assert len(site.attempts) < 16
    assert {each.kind for each in site.warnings()} == {"webhook-fails"} and "hush" not in str(site.warnings())
    site.answer = lambda _: HttpAnswer(200)
    assert await site.after(320) == ["n1 resolved node-down"]
    assert site.warnings() == []


@pytest.mark.slow
async def test_retry_after_is_obeyed(autojump_clock: Any, site: Site) -> None:
    site.problems, site.answer = [DOWN], lambda _: HttpAnswer(429, {"retry-after": "600"})
    await site.after(700)
    first, second = site.attempts
    assert 600 <= second - first < 610


@pytest.mark.parametrize("number", [1, 2])
async def test_the_commands_of_the_warning_end_it(autojump_clock: Any, site: Site, number: int) -> None:
    site.problems, site.answer = [DOWN], lambda _: HttpAnswer(404)
    await site.after(90)
    (warning,) = site.warnings()
    parts = {"ports": site.ports[1], "vault": VAULT}
    tried = await type_in(warning.commands[0], **parts)
    assert tried.exit_code == 4 and "found 404" in tried.stderr
    site.answer = lambda _: HttpAnswer(200)
    assert (await type_in(warning.commands[number], "http://other.test/a", **parts)).exit_code == 0
    await site.after(1)
    assert site.warnings() == []
    assert await site.after(90) == (["n1 firing node-down"] if number == 1 else [])


@pytest.mark.slow
async def test_a_node_that_was_away_forgets_a_removed_webhook(autojump_clock: Any, site: Site) -> None:
    await site.after(30)
    site.kill(2)
    await admin.remove(site.ports[0], calls.RemoveAlerts())
    site.problems = [DOWN]
    site.papers[1].text = b"damaged"
    site.kill(1)
    site.start(1)
    site.start(2)
    assert await site.after(300) == []
    assert b"hook.test" not in (site.papers[2].text or b"")
