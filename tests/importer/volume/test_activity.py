"""The signs that MinIO has run on a volume."""

import os
import shutil
from pathlib import Path

from mys3d.importer.volume.activity import activity_of


def test_a_start_and_a_heartbeat_count_and_the_directory_of_the_node_does_not(volume: Path) -> None:
    digests = [activity_of(volume).digest]
    (volume / ".mys3d").mkdir()
    assert activity_of(volume).digest == digests[0]
    (probe := volume / ".minio.sys/tmp/probe").parent.mkdir()
    for seconds in (4_000_000_000, 4_000_000_015):
        probe.touch()
        os.utime(probe, (seconds, seconds))
        digests.append(activity_of(volume).digest)
    assert (len(set(digests)), activity_of(volume).written_at) == (3, 4_000_000_015_000)
    shutil.rmtree(volume / ".minio.sys")
    assert activity_of(volume).digest == ""
