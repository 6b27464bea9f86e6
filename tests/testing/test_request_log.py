"""Entries that have no response yet. test_cluster.py reads them from a real load balancer."""

from dataclasses import asdict

from mys3d.testing.errors import StoreError
from mys3d.testing.faults import Request
from mys3d.testing.request_log import RequestLog

WAITING = {"method": "GET", "path": "/", "node": None, "status": None}


def test_an_entry_is_read_again_only_until_it_has_a_status() -> None:
    rows = [WAITING, WAITING | {"node": "n1"}, WAITING | {"node": "n1", "status": 200}]
    (entry,) = RequestLog(lambda **_: [rows.pop(0) | {"number": 7}]).entries()
    assert (entry.node, entry.status) == ("n1", 200)
    assert asdict(entry) == WAITING | {"node": "n1", "status": 200}


def test_an_entry_can_be_read_after_the_load_balancer_has_ended() -> None:
    rows = [WAITING | {"number": 0}]

    def read(**_) -> list[dict]:
        if not rows:
            raise StoreError("no response")
        return [rows.pop()]

    log = RequestLog(read)
    (entry,) = log.entries()
    log.close()
    assert entry == Request("GET", "/")
