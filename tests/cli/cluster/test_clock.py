"""`clock confirm` shows both times, and confirms only what it has shown."""

import pytest

from mys3d.admin.calls import ClockState
from mys3d.cli import admin_client
from mys3d.messages.wire import to_plain
from tests.jumping import DAY
from tests.world import DATE


@pytest.mark.parametrize(
    ("offset_ms", "words", "is_confirmed", "said"),
    [
        (3 * DAY, ["--yes"], True, "it is 3 d ahead of the time that the cluster has counted"),
        (-3 * DAY, ["--yes"], True, "no lock gets shorter"),
        (-3 * DAY, [], False, "its correction ends their locks and expires them early"),
        (3 * DAY, [], False, "cannot be undone"),
        (0, [], False, "the cluster believes it"),
    ],
)
def test_it_asks_first(mys3d, tmp_path, monkeypatch, offset_ms, words, is_confirmed, said):
    asked = []

    def answer(_data, _method, path, wanted, *_):
        asked.append((path, wanted))
        return to_plain(ClockState("n1", DATE + offset_ms, DATE, offset_ms if path == "/clock" else 0, False))

    monkeypatch.setattr(admin_client, "ask_any", answer)
    result = mys3d("clock", "confirm", *words, "--data", tmp_path)
    assert said in result.output
    assert (result.exit_code == 0) == (is_confirmed or not offset_ms)
    assert asked[1:] == [("/clock-confirm", {"offset_ms": offset_ms})] * is_confirmed
