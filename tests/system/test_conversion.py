"""Real processes: objects become shards, a lost disk is rebuilt, and they become copies again."""

import shutil

import pytest

from tests.harness.waiting import eventually
from tests.system.machines import BUCKET, Site, done
from tests.system.test_coded_recovery import blobs_of, coded_cluster, site, wait_until_coded  # noqa: F401 # a fixture

pytestmark = pytest.mark.slow


def test_a_replaced_disk_gets_its_shards_and_the_objects_become_copies_again(site: Site) -> None:  # noqa: F811
    first, second, third = coded_cluster(site)
    third.kill()
    shutil.rmtree(third.data / "blobs")
    third.serve("start")
    wait_until_coded(first, "a", "b", "c")

    def has_copies(key: str) -> bool:
        return all(not blob["is_coded"] and len(blob["copies"]) == 3 for blob in blobs_of(first, key))

    done("survive", 1, "--no-erasure-coding", "--yes", "--data", first.data)
    eventually(lambda: all(map(has_copies, "abc")), 60, "the objects have copies", 0.5)
    second.kill()
    for key in "abc":
        assert third.client().get_object(Bucket=BUCKET, Key=key)["Body"].read() == site.bodies[key]
