"""The metrics reference agrees with what a real cluster serves."""

from collections.abc import Iterator
from urllib.request import Request, urlopen

import pytest
from prometheus_client import Metric
from prometheus_client.parser import text_string_to_metric_families

from mys3d.minio.metrics import TEXTS
from tests.free_ports import free_port_run
from tests.manual import metrics
from tests.system.conftest import start_dev

pytestmark = pytest.mark.slow
TOKEN = "scrape-token"


@pytest.fixture(scope="module")
def port(tmp_path_factory: pytest.TempPathFactory) -> Iterator[int]:
    """The S3 port of a node with an object, a quota and a failed request."""
    folder = tmp_path_factory.mktemp("metrics")
    first = free_port_run()
    cluster = start_dev(folder / "data", first, 1, MYS3D_METRICS_TOKEN=TOKEN)
    try:
        client = cluster.client()
        client.create_bucket(Bucket="measured")
        assert cluster.command("quota", "measured", "--size", "1GB").returncode == 0
        client.put_object(Bucket="measured", Key="one", Body=b"x" * 100_000)
        with pytest.raises(client.exceptions.NoSuchKey):
            client.get_object(Bucket="measured", Key="none")
        yield first
    finally:
        cluster.stop()


def scrape(port: int, path: str) -> list[Metric]:
    request = Request(f"http://127.0.0.1:{port}{path}", headers={"Authorization": f"Bearer {TOKEN}"})
    with urlopen(request, timeout=30) as response:
        return [*text_string_to_metric_families(response.read().decode())]


def test_a_node_serves_the_listed_metrics_with_their_types_and_labels(port: int) -> None:
    served = {each.name + "_total" * (each.type == "counter"): each for each in scrape(port + 1, "/metrics")}
    declared = metrics.declared()
    types = {name: type(meter).__name__.lower() for name, meter in declared.items()}
    types |= {name: kind for name, (kind, _) in metrics.PROCESS.items()}
    assert {name: family.type for name, family in served.items()} == types
    for name, meter in declared.items():
        assert all(each.labels.keys() - {"le"} == set(meter.labels) for each in served[name].samples), name


@pytest.mark.parametrize("path", ["cluster", "node", "resource", "bucket"])
def test_each_of_minios_paths_serves_the_listed_metrics_with_their_labels(port: int, path: str) -> None:
    samples = [each for family in scrape(port, f"/minio/v2/metrics/{path}") for each in family.samples]
    served = {each.name: sorted(each.labels) for each in samples}
    rows = {name: metrics.minio_labels_and_paths(name) for name in TEXTS}
    listed = {name: sorted(labels) for name, (labels, paths) in rows.items() if path in paths}
    assert served == {name: listed.get(name) for name in served}
    # These need a compressed object, a quota of a user, a finished check of the copies, or a readable /proc/self/io.
    optional = ("mys3d_bucket_compression_", "mys3d_user_", "minio_heal_", "minio_node_io_", "minio_node_syscall_")
    optional += ("minio_bucket_requests_5xx_", "minio_bucket_requests_canceled_")  # they begin with their first request
    assert [name for name in listed if name not in served and not name.startswith(optional)] == []
