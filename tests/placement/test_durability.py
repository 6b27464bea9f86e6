"""The model of risk, against figures from enumerating every fatal set of failures in every partition."""

import pytest

from mys3d import limits
from mys3d.model.shards import FailureDomains
from mys3d.placement.durability import risk_of_copies, risk_of_shards
from tests.placement.test_shards import even, planned


def is_near(found: float, expected: float) -> bool:
    return expected / 2 <= found <= expected * 2


@pytest.mark.parametrize(
    ("machines", "disks", "loss", "blob_loss"), [(3, 1, 5e-9, 2e-6), (3, 4, 1e-7, 1e-5), (12, 1, 1e-6, 1e-5)]
)
def test_three_copies(machines, disks, loss, blob_loss):
    risk = risk_of_copies([[8 * 10**12] * disks] * machines, 0)
    assert is_near(risk.loss_chance, loss), risk
    assert is_near(risk.blob_loss_chance, blob_loss), risk


def test_a_single_copy_is_lost_with_any_disk_and_cannot_be_repaired():
    risk = risk_of_copies([[limits.TIB] * 4], 0)
    assert (round(risk.loss_chance, 2), risk.repair_seconds_most) == (0.08, 0)
    assert risk_of_copies([[limits.TIB] * 4], 1).loss_chance < 1e-4
    assert risk_of_copies([[]], 1).loss_chance == 1


@pytest.mark.slow
@pytest.mark.parametrize(
    ("machines", "disks", "survive", "loss", "blob_loss", "reads"),
    [
        (1, 4, 2, 3e-8, 1e-5, 2),
        (3, 1, 1, 8e-5, 9e-3, 2),
        (3, 4, 2, 6e-6, 2e-5, 6),
        (6, 1, 2, 4e-7, 9e-5, 4),
        (12, 1, 1, 2e-3, 1e-1, 8),
        (12, 1, 2, 4e-6, 6e-4, 8),
    ],
)
def test_shards(machines, disks, survive, loss, blob_loss, reads):
    cluster = even(machines, disks)
    risk = risk_of_shards(planned(cluster, survive), FailureDomains(cluster[0]))
    assert is_near(risk.loss_chance, loss), risk
    assert is_near(risk.blob_loss_chance, blob_loss), risk
    copying = risk_of_copies([[8 * limits.TIB]] * 3, 0)
    assert round(risk.repair_seconds_most / copying.repair_seconds_most) == reads
