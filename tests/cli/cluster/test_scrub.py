"""`scrub`, and what is said of scrubs."""

import json
from pathlib import Path
from typing import Any

import msgspec
import pytest

from mys3d.admin.calls import ScrubAnswer
from mys3d.cli import admin_client
from mys3d.cli.cluster.scrub import sentence, summary
from mys3d.messages import verbatim
from mys3d.messages.wire import to_plain
from mys3d.model.scrub import ScrubReport

NOW = 1_700_000_000


def report(**changes: Any) -> ScrubReport:
    facts = {"state": "waiting", "is_fast": False, "blobs_count": 10, "bytes_count": 5 * 10**9, "progress": 0.0}
    facts |= {"eta_seconds": 0, "next_at": (NOW + 3 * 86400) * 1000, "finished_at": (NOW - 7200) * 1000}
    return msgspec.convert(facts | {"found_count": 0, "healed_count": 0, "open_count": 0} | changes, ScrubReport)


@pytest.mark.parametrize(("changes", "code"), [({}, 0), ({"open_count": 1}, 8), (None, 8)])
def test_the_exit_code_says_whether_all_is_well(
    mys3d: Any, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, changes: dict[str, Any] | None, code: int
) -> None:
    asked: list[Any] = []

    def answer(_data: Path, method: str, path: str, wanted: object, *_: object) -> Any:
        asked.append((method, path, wanted))
        return to_plain([ScrubAnswer("n1", None if changes is None else report(**changes), verbatim("silent"))])

    monkeypatch.setattr(admin_client, "ask_any", answer)
    result = mys3d("scrub", "start", "--node", "n1", "--data", tmp_path)
    assert result.exit_code == code
    assert result.stdout.startswith("n1  ")
    assert asked == [("POST", "/scrub", {"action": "start", "node": "n1"})]
    assert json.loads(mys3d("scrub", "--json", "--data", tmp_path).stdout)["nodes"][0]["name"] == "n1"
    assert asked[-1][2] == {"action": "status"}


@pytest.mark.parametrize(
    ("changes", "text"),
    [
        ({}, "waiting, next round in 3 d; last full round 2 h ago; 0 damaged copies found, 0 healed"),
        ({"finished_at": 0}, "waiting, next round in 3 d; last full round never; 0 damaged copies found, 0 healed"),
        (
            {"state": "running", "is_fast": True, "progress": 0.42, "eta_seconds": 90},
            "running fast, 42%, 10 blobs and shards, 5.0 GB read, 2 min left; last full round 2 h ago; "
            "0 damaged copies found, 0 healed",
        ),
        (
            {"state": "paused", "found_count": 3, "healed_count": 1, "open_count": 2},
            "paused, goes on in 3 d; last full round 2 h ago; 3 damaged copies found, 1 healed, 2 NOT healed yet",
        ),
    ],
)
def test_a_report_is_printed_in_one_line(changes: dict[str, Any], text: str) -> None:
    assert sentence(report(**changes), NOW) == text


def test_the_summary_counts_all_nodes_and_names_the_oldest_round_and_the_slowest() -> None:
    running = report(state="running", progress=0.25, eta_seconds=600, found_count=1, open_count=1, finished_at=0)
    assert summary([report(found_count=2, healed_count=2), running], NOW) == (
        "scrub: last full round of all nodes never; 3 damaged copies found, 2 healed, 1 NOT healed yet; "
        "1 running, 25% done, 10 min left"
    )
    assert summary([report(found_count=1, healed_count=1)], NOW) == (
        "scrub: last full round of all nodes 2 h ago; 1 damaged copy found, 1 healed"
    )
    assert summary([], NOW) == "scrub: no node has reported"


def test_a_round_that_waits_for_the_window_says_so() -> None:
    waiting = report(awaits_window=True, progress=0.4, next_at=(NOW + 5 * 3600) * 1000)
    assert sentence(waiting, NOW).startswith("waiting for the maintenance window, 40%, goes on in 5 h; ")
    assert summary([waiting, report()], NOW).endswith("; 1 waiting for the maintenance window, 40% done")
