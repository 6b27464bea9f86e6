"""The reasons of failed health checks."""

from mys3d.health.troubles import ALL_TROUBLES, Trouble, in_order
from mys3d.messages.adapter import recognize


def test_troubles_are_listed_in_a_stable_order():
    assert in_order([Trouble.FULL, Trouble.AWAY, Trouble.FULL]) == (Trouble.AWAY, Trouble.FULL)


def test_a_trouble_in_the_plain_response_of_a_health_route_is_recognized():
    recognized = {each: recognize(str(each)) for each in ALL_TROUBLES}
    assert {each: other for each, other in recognized.items() if each != other} == {}
