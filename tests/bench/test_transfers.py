"""The loads of large transfers, on a tiny store whose ports count what it was sent."""

from collections.abc import Sequence
from dataclasses import replace
from types import SimpleNamespace

import pytest

from mys3d.bench.transfers import LOADS, Completion, Plan, Store, run_turns
from mys3d.errors import Unavailable
from tests.bench.tiny_store import TinyStore

PLAN = Plan(10**9, object_bytes=1000, objects_count=3, concurrency=2, stream_bytes=5000, rounds_count=1)


@pytest.fixture(autouse=True)
def short_silence(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mys3d.bench.transfers._QUIET_SECONDS", 0.001)


class SlowCopies:
    def __init__(self) -> None:
        self.calls: list[object] = []

    def begin(self) -> None:
        self.calls.append("begin")

    def complete(self, keys: Sequence[str]) -> Completion:
        self.calls.append(len(keys))
        return Completion(100.0, 1, 1)


def store_of(tiny: TinyStore, name: str = "tiny", copies: SlowCopies | None = None) -> Store:
    port = SimpleNamespace(machine=SimpleNamespace(sent_bytes=lambda: sum(map(len, tiny.objects.values()))))
    return Store(tiny.target(name), {"n1": port}, copies)


def test_each_load_moves_its_bytes_and_an_upload_lasts_until_its_last_copy(store: TinyStore) -> None:
    copies = SlowCopies()
    turns = list(run_turns([store_of(store, copies=copies)], PLAN, print))
    assert [turn.load for turn in turns] == list(LOADS)
    assert [turn.body_bytes for turn in turns] == [3000, 3000, 5000, 5000, 3000]
    assert [turn.sent_bytes["n1"] for turn in turns] == [3000, 0, 5000, 0, 3000]
    assert [len(turn.latencies) for turn in turns] == [3, 3, 1, 1, 3]
    assert [turn.seconds > 100 for turn in turns] == [True, False, True, False, True]
    assert copies.calls == ["begin", 3, "begin", 1, "begin", 1]


def test_stores_take_turns_and_a_download_brings_its_upload(store: TinyStore) -> None:
    plan = replace(PLAN, loads=("download-stream",), rounds_count=2)
    turns = list(run_turns([store_of(store, "a"), store_of(store, "b")], plan, print))
    assert "".join(turn.target for turn in turns) == "ababbaba"
    assert [turn.load for turn in turns[:4:2]] == ["upload-stream", "download-stream"]
    assert len(set(store.objects.values())) == 2, "each round has bytes of its own"


@pytest.mark.parametrize(
    ("method", "answer", "message"), [("PUT", (503, b""), "status 503"), ("GET", (200, bytes(1000)), "wrong body")]
)
def test_a_wrong_answer_ends_the_run(store: TinyStore, method: str, answer: tuple[int, bytes], message: str) -> None:
    store.spoil = lambda asked, _, status, body: answer if asked == method else (status, body)
    with pytest.raises(Unavailable, match=message):
        list(run_turns([store_of(store)], PLAN, print))
