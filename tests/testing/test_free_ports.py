"""Reserved ports are kept from other reservations, and from the ports that the tests themselves hand out."""

import pytest

from mys3d.testing import free_ports
from mys3d.testing.free_ports import NoFreePorts, reserved_ports
from tests.free_ports import STOP


def test_ports_stay_reserved_while_nothing_listens(monkeypatch) -> None:
    with reserved_ports(3) as first:
        assert first >= STOP
        monkeypatch.setattr(free_ports, "PORTS", range(first - 10, first + 30, 10))
        monkeypatch.setattr(free_ports, "_ATTEMPTS_MAX", 20)
        with pytest.raises(NoFreePorts, match="no free ports"), reserved_ports(2):
            pass
