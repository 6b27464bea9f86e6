"""Which listeners are called for a batch."""

from mys3d.consensus.subscribers import Subscribers
from mys3d.ports import AppliedEntry
from mys3d.registry.commands import BumpGcEpoch, DeleteObject, SealLayout
from mys3d.registry.outcomes import Applied

BATCH = [AppliedEntry(1, DeleteObject(1, "k"), Applied(1)), AppliedEntry(2, BumpGcEpoch(2), Applied(2))]


def calls_for(batch):
    subscribers, calls = Subscribers(), []
    subscribers.add(lambda entries: calls.append(("epochs", entries)), (SealLayout, BumpGcEpoch))
    subscribers.add(lambda entries: calls.append(("layouts", entries)), (SealLayout,))
    subscribers.add(lambda entries: calls.append(("all", entries)))
    subscribers.notify(batch)
    return calls


def test_listeners_get_the_whole_batch_in_the_order_in_which_they_subscribed():
    assert calls_for(BATCH) == [("epochs", BATCH), ("all", BATCH)]


def test_a_listener_is_not_called_for_other_kinds_of_commands():
    assert calls_for(BATCH[:1]) == [("all", BATCH[:1])]


def test_an_empty_batch_calls_no_listener():
    assert calls_for([]) == []
