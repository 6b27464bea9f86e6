"""What a node inherits of MinIO's leniency."""

import pytest

from mys3d.config.cluster_settings import ClusterSettings
from mys3d.config.minio_compatibility import Compatibility

FIRST = Compatibility(True, "home", ("https://a.org", "https://b.org"))
CLUSTER = ClusterSettings(**FIRST.as_cluster_settings())


def test_a_node_without_a_setting_inherits_the_region_and_the_origins_too() -> None:
    assert Compatibility().within(CLUSTER) == FIRST
    assert not Compatibility().within(CLUSTER).accepts_any_region
    assert not Compatibility().within(ClusterSettings()).is_on


def test_its_own_region_and_origins_stay() -> None:
    assert Compatibility(None, "away", ("*",)).within(CLUSTER) == Compatibility(True, "away", ("*",))


@pytest.mark.parametrize("own", [Compatibility(False), Compatibility(True, "", ("*",))])
def test_a_node_with_its_own_setting_inherits_nothing(own: Compatibility) -> None:
    assert own.within(CLUSTER) == own
