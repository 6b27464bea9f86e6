"""Which request gets which fault."""

import pytest

from mys3d.testing.faults import Error, Faults, Request, Slowness


def test_errors_are_used_in_order_by_requests_of_their_method() -> None:
    faults = Faults()
    faults.add_error(Error(500, method="PUT"))
    faults.add_error(Error(503, count=2))
    errors = [faults.admit(Request(method, "/")) for method in ("GET", "PUT", "PUT", "PUT")]
    assert [error and error.code for error in errors] == ["SlowDown", "InternalError", "SlowDown", None]
    assert len(faults.numbered_requests()) == 4


def test_a_request_keeps_its_number_when_older_ones_are_dropped(monkeypatch) -> None:
    monkeypatch.setattr("mys3d.testing.faults.REQUESTS_MAX", 2)
    faults = Faults()
    for path in "abc":
        faults.admit(Request("GET", path))
    assert faults.numbered_requests() == {1: Request("GET", "b"), 2: Request("GET", "c")}


def test_nodes_take_turns_from_the_chosen_one() -> None:
    faults = Faults()
    faults.route_next_to("n3")
    assert [faults.next_nodes(), faults.next_nodes()] == [("n3", "n1", "n2"), ("n1", "n2", "n3")]


@pytest.mark.parametrize(
    "make",
    [
        lambda: Error(200),
        lambda: Error("503"),
        lambda: Error(503, count=0),
        lambda: Error(503, count=1.5),
        lambda: Error(503, method="PutObject"),
        lambda: Slowness(-1),
        lambda: Slowness(float("nan")),
        lambda: Slowness(0, 0),
    ],
)
def test_a_fault_that_makes_no_sense_is_refused(make) -> None:
    with pytest.raises(ValueError, match=", not "):
        make()
