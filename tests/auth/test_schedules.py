"""The secret keys of backup destinations."""

import pytest
from msgspec.structs import replace

from mys3d.auth.schedules import seal, secret_of, take_over
from mys3d.auth.vault import Vault, opener_of
from mys3d.errors import Unavailable
from mys3d.model.schedules import Schedule
from mys3d.node.world import MachineEntropy

OLD, NEW, ENTROPY = Vault(b"o" * 32), Vault(b"n" * 32), MachineEntropy()
SCHEDULE = Schedule(1, "a", "s3://b", 60, 0, sealed_secret=seal(OLD, ENTROPY, "a", "hush"))


def test_a_secret_opens_only_for_its_schedule() -> None:
    assert secret_of(OLD, SCHEDULE) == "hush"
    with pytest.raises(Unavailable, match="set the schedule again"):
        secret_of(OLD, replace(SCHEDULE, name="b"))


def test_another_cluster_takes_a_schedule_over_with_its_secret() -> None:
    taken = take_over(NEW, [opener_of(b"o" * 32)], ENTROPY, SCHEDULE)
    assert secret_of(NEW, taken) == "hush"
    assert take_over(NEW, [], ENTROPY, SCHEDULE) == SCHEDULE
