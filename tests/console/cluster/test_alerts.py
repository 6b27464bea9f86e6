"""The webhook for problems is set, tested and removed, and its secrets are not shown again."""

from dataclasses import replace
from typing import Any

import pytest

from mys3d.ports import HttpAnswer, HttpRequest
from tests.console.grids import base_grid, make_grid
from tests.messages.nonsense import nonsense

__all__ = ["base_grid", "make_grid"]


class Receiver:
    status = 204

    async def send(self, request: HttpRequest) -> HttpAnswer:
        return HttpAnswer(self.status)


@pytest.fixture
async def cluster(base_grid: Any) -> Any:
    grid = await base_grid(1)
    grid[0].ports = replace(grid[0].ports, http=Receiver())
    return grid


async def test_a_webhook_is_set_tested_and_removed(root: Any, cluster: Any) -> None:
    form = {"url": "https://hook.test/hush", "token": "hush-token", "label": "office"}
    for name, wrong in (("url", "hook.test"), ("label", "<b>"), ("token", "é"), ("authority", "nothing")):
        assert (await root.post("set-alerts", **form | {name: wrong})).field == name
    assert (await root.post("set-alerts", **form)).to == "alerts"
    page = await root.get("alerts")
    assert "https://hook.test" in page.text and "hush" not in page.html
    assert (await root.post("test-alerts")).to == "alerts"
    cluster[0].ports.http.status = 500
    assert "n1 could not deliver the test message" in (await root.post("test-alerts")).text
    assert (await root.post("remove-alerts")).is_question
    await root.post("remove-alerts", confirmed="yes")
    assert "No alerts are sent" in (await root.get("alerts")).text
    assert "This no longer exists" in (await root.post("test-alerts")).text


async def test_marked_fields_and_french_refusals_do_not_depend_on_the_english_words(root: Any) -> None:
    mistakes = {"url": "hook.test", "label": "<b>", "token": "é", "authority": "nothing"}

    async def refusals() -> dict[str, str]:
        replies = [
            await root.post("set-alerts", **{"url": "https://hook.test/", name: wrong})
            for name, wrong in mistakes.items()
        ]
        return {reply.field: reply.text for reply in replies}

    await root.post("settings", language="fr")
    expected = await refusals()
    assert expected.keys() == mistakes.keys()
    assert "Un jeton est une seule ligne" in expected["token"]
    with nonsense():
        assert await refusals() == expected
