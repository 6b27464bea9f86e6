"""The scrub before MinIO's files are deleted."""

from pathlib import Path

import pytest

from mys3d import limits
from mys3d.admin import calls
from mys3d.cli.configuration import config_of
from mys3d.cli.takeover import commands
from mys3d.messages import verbatim
from mys3d.model.names import Instant
from mys3d.model.scrub import ScrubAction, ScrubReport, ScrubState


@pytest.mark.parametrize("is_running", [False, True])
def test_one_whole_round_begins_after_the_confirmation(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, is_running: bool
) -> None:
    """A node does not begin again while the round of an operator is unfinished, however long ago that began."""
    begun_count, finished_at, polls_left = 0, 0, 2 * is_running

    def call(_: object, request: calls.Scrub) -> list[calls.ScrubAnswer]:
        nonlocal begun_count, finished_at, polls_left
        if request.action is ScrubAction.START and not polls_left:
            begun_count, polls_left = begun_count + 1, 2
        elif request.action is ScrubAction.STATUS and polls_left:
            finished_at, polls_left = finished_at + (polls_left == 1), polls_left - 1
        state = ScrubState.RUNNING if polls_left else ScrubState.WAITING
        report = ScrubReport(state, bool(polls_left), 0, 0, 0.5, 0, Instant(0), Instant(finished_at), 0, 0, 0)
        return [calls.ScrubAnswer("n1", report, verbatim(""))]

    monkeypatch.setattr(commands, "call", call)
    monkeypatch.setattr(limits, "import_poll_seconds", 0)
    commands._scrub(config_of({"data": str(tmp_path)}))
    assert (begun_count, polls_left) == (1, 0)
