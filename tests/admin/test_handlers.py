"""Handlers register themselves."""

import pytest

import mys3d.admin.services  # noqa: F401 (it imports all handlers)
from mys3d.admin import calls
from mys3d.admin.handlers import HANDLERS, handles


def test_every_call_has_a_handler() -> None:
    assert HANDLERS.keys() == {call.record for call in calls.CALLS.values()}


def test_a_second_handler_is_refused() -> None:
    with pytest.raises(AssertionError, match="two handlers"):
        handles(calls.ListSnapshots)(HANDLERS[calls.CreateSnapshot])
