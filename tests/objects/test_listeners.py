"""Places for listeners. tests/operations/test_listening.py has what they receive."""

import pytest

from mys3d.model.events import Selection
from mys3d.objects.listeners import Listener, Listeners


async def test_one_account_leaves_places_for_others(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("mys3d.limits.listeners_max", 2)
    listeners = Listeners()
    with listeners.feeding(Listener("ann", None, Selection(()))):
        assert (listeners.has_room("ann"), listeners.has_room("bob")) == (False, True)
    assert listeners.has_room("ann")
