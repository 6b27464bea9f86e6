"""Real processes: a wrong shard that a gateway or the scrub has found is served by no gateway again."""

import os
from contextlib import suppress
from pathlib import Path

import pytest
from msgspec import structs

from mys3d.blobs import record
from mys3d.model.digest import piece_digests
from tests.harness.nodes import START_SECONDS
from tests.harness.waiting import eventually
from tests.node.gateways.running import Running
from tests.system import machines
from tests.system.machines import BUCKET, Site
from tests.system.test_coded_recovery import coded_cluster, site, wait_until_coded

__all__ = ["site"]
pytestmark = pytest.mark.slow


def falsify_first_shards(volume: Path) -> None:
    """Give each shard 0 a wrong byte, and digests that match it."""
    data, at = volume.read_bytes(), record.RECORDS_START
    key = record.parse_volume_header(data[:at]).record_key
    with volume.open("r+b") as file:
        while (at := data.find(record.MAGIC, at)) >= 0:  # deleted copies have left holes
            with suppress(record.Malformed):
                header = record.parse_header(memoryview(data)[at:], at, key)
                if header.flags == record.SHARD:
                    first = at + record.header_bytes(header.length)
                    shard = bytes([data[first] ^ 1]) + data[first + 1 : first + header.length]
                    header = structs.replace(header, sub_digests=piece_digests([shard], len(shard)))
                    os.pwrite(file.fileno(), record.encode_header(header, key) + shard, at)
            at += 1


def test_gateways_report_a_wrong_shard_and_forget_where_it_was(site: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setitem(machines.SETTINGS, "MYS3D_GATEWAYS", "1")
    monkeypatch.setitem(machines.SETTINGS, "MYS3D_METRICS_OPEN", "true")
    first, *_ = nodes = coded_cluster(site)
    running = [Running(each.process, each.data, each.port, None) for each in nodes]
    eventually(lambda: all(each.metric("mys3d_gateways") for each in running), START_SECONDS, "gateways are ready")
    clients = [each.client() for each in nodes]
    for volume in site.folder.rglob("*.volume"):
        falsify_first_shards(volume)

    def are_right(key: str) -> bool:
        ranges = {each.get_object(Bucket=BUCKET, Key=key, Range="bytes=0-99")["Body"].read() for each in clients}
        return ranges == {site.bodies[key][:100]}

    assert not any(map(are_right, "abc"))
    for client in clients:
        assert client.get_object(Bucket=BUCKET, Key="a")["Body"].read() == site.bodies["a"]
    eventually(lambda: any("blobs.quarantined" in each.output() for each in nodes), 60, "the shard is quarantined")
    assert are_right("a")
    first.ask("scrub", "start")
    eventually(lambda: all(map(are_right, "bc")), 60, "the scrub has found the others", 0.5)
    wait_until_coded(first, "a", "b", "c")
    assert "disk-errors" in {each["kind"] for each in first.status()["problems"]}
