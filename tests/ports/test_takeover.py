"""A node that has taken over no volume."""

import pytest

from mys3d.errors import Rejected
from mys3d.ports.takeover import NoTakenVolume


async def test_it_has_nothing_to_accept() -> None:
    with pytest.raises(Rejected, match="no takeover"):
        await NoTakenVolume().accept(1)
