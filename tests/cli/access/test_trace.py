"""`trace` as it is typed."""

import json
from pathlib import Path
from typing import Any

import pytest

from mys3d.cli import admin_client
from mys3d.cli.access import trace as page

SERVED = {
    "number": 7, "at": 1_700_000_000_123, "request": "AB12", "method": "PUT", "operation": "PutObject", "node": "n2",
    "bucket": "photos", "key": "k\x1b[2J\u202e", "user": "bob", "access_key": "BOB", "address": "10.0.0.9",
    "status": 200, "ms": 12.5, "received": 5_000_000, "parts": {"registry_ms": 10.0, "rest_ms": 2.5},
}  # fmt: skip
REFUSED = SERVED | {"request": "CD34", "status": 403, "code": "AccessDenied"}


@pytest.fixture
def trace(mys3d: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """Type the command; the node gives one answer after the other. Its time passes with them."""

    def run(answers: list[dict[str, Any]], *words: str) -> Any:
        asked: list[Any] = []

        def told(_: Path, *request: Any) -> Any:
            asked.append(request[2])
            return answers[len(asked) - 1]

        monkeypatch.setattr(admin_client, "ask_any", told)
        monkeypatch.setattr(page.time, "monotonic", lambda: float(len(asked)))
        monkeypatch.setattr(page.time, "sleep", lambda _: None)
        result = mys3d("trace", "--for", f"{len(answers)}s", *words, "--data", tmp_path)
        result.asked = asked
        return result

    return run


def found(*requests: dict[str, Any], following: str, missed: int = 0) -> dict[str, Any]:
    return {"nodes": ["n2"], "away": [], "requests": list(requests), "missed": missed, "next": following}


def test_each_request_is_a_line_that_steers_no_terminal(trace: Any) -> None:
    result = trace([found(following="x=1"), found(SERVED, REFUSED, following="x=2", missed=3)])
    assert result.exit_code == 0
    first, second = result.stdout.splitlines()
    assert first.endswith(
        "  n2  bob 10.0.0.9  PutObject photos/k\\u001b[2J\\u202e  200  12.5 ms (registry 10 rest 2.5)  in 5.0 MB  AB12"
    )
    assert "403 AccessDenied" in second
    assert "3 more are not shown" in result.stderr
    assert [request.get("after", "") for request in result.asked] == ["", "x=1"]
    assert result.asked[0]["show"] == "all"


def test_requests_are_chosen_by_what_came_of_them(trace: Any) -> None:
    left = {name: value for name, value in SERVED.items() if name != "status"} | {"request": "EF56"}
    result = trace([found(SERVED, REFUSED, left, following="x=1")], "--errors", "--slow", "--node", "n2", "--json")
    assert [json.loads(line)["request"] for line in result.stdout.splitlines()] == ["CD34", "EF56"]
    assert result.asked == [{"node": "n2"}]


def test_nodes_that_do_not_answer_are_named_once(trace: Any) -> None:
    without = found(following="x=1") | {"away": ["n3"]}
    result = trace([without, without, found(following="x=1")])
    assert result.stderr.splitlines() == ["requests of these nodes are missing: n3", "all nodes answer"]


def test_a_time_that_is_none_is_refused(trace: Any) -> None:
    result = trace([], "--for", "soon")
    assert (result.exit_code, result.asked) == (2, [])
    assert "--for" in result.stderr
