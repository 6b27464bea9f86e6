"""Throughput and peak memory of `mys3d export`, from a stopped node and from backups in a directory and in a bucket.

python -m bench.export [OBJECTS [LARGE_MIB]]
"""

import io
import json
import multiprocessing
import os
import socket
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from http.client import HTTPResponse
from pathlib import Path
from urllib.parse import urlsplit

from mys3d.bench.sign import Keys, Signer
from tests.free_ports import free_port_run
from tests.system.conftest import DevCluster, start_dev

SMALL_BYTES = 10_000
CLIENTS = 32
MIB = 1 << 20


class Noise(io.RawIOBase):
    """So many random bytes."""

    def __init__(self, size: int) -> None:
        self._left = size

    def readable(self) -> bool:
        return True

    def read(self, size: int = -1) -> bytes:
        size = self._left if size < 0 else min(size, self._left)
        self._left -= size
        return os.urandom(size)


def fill(cluster: DevCluster, objects_count: int, large_mib: int) -> None:
    """Small objects are signed by the bench's signer: boto3 would take longer than the node."""
    cluster.client(read_timeout=300).upload_fileobj(Noise(large_mib * MIB), "demo", "large")
    address = urlsplit(cluster.node("n1")["s3"])
    keys = Keys(cluster.facts["access_key"], cluster.facts["secret_key"])

    def put_share(first: int) -> None:
        with socket.create_connection((address.hostname, address.port or 80)) as connection:
            for number in range(first, objects_count, CLIENTS):
                path = f"/demo/small/{number % 100}/{number}"
                head = Signer(keys, address.netloc).head("PUT", path, length=SMALL_BYTES)
                connection.sendall(head + os.urandom(SMALL_BYTES))
                with HTTPResponse(connection) as answer:
                    answer.begin()
                    assert answer.status == 200, answer.read()

    with ThreadPoolExecutor(CLIENTS) as threads:
        list(threads.map(put_share, range(CLIENTS)))


def measure(name: str, source: str, folder: Path, cluster: DevCluster) -> None:
    for prefix in ("small/", "large"):
        with tempfile.TemporaryDirectory(dir=folder) as to:
            words = [sys.executable, "-m", "mys3d", "export", source, to, "--bucket", "demo", "--prefix", prefix]
            began = time.monotonic()
            with subprocess.Popen([*words, "--json"], env=cluster.environment(), stdout=subprocess.PIPE) as process:
                assert process.stdout is not None
                summary = json.load(process.stdout)
                _, status, usage = os.wait4(process.pid, 0)
            seconds = time.monotonic() - began
        assert status == 0, summary
        print(
            f"{name:10} {prefix:7} {seconds:6.1f} s, {usage.ru_utime + usage.ru_stime:5.1f} s of CPU, "
            f"{summary['written_count'] / seconds:6.0f} objects/s, "
            f"{summary['written_bytes'] / seconds / 1e6:5.0f} MB/s, peak {usage.ru_maxrss / 1024:.0f} MiB"
        )


def main(objects_count: int = 20_000, large_mib: int = 1024) -> None:
    with tempfile.TemporaryDirectory(prefix="mys3d-bench-") as name:
        folder = Path(name)
        cluster = start_dev(folder / "data", free_port_run(1), nodes=1)
        try:
            # In another process, because the peak memory of a child is at least that of its parent.
            filler = multiprocessing.get_context("fork").Process(target=fill, args=(cluster, objects_count, large_mib))
            filler.start()
            filler.join()
            assert filler.exitcode == 0, "the objects were not stored"
            cluster.client().create_bucket(Bucket="backups")
            for kind, backup in (("directory", f"{folder}/backup"), ("bucket", f"{cluster.node('n1')['s3']}/backups")):
                words = [sys.executable, "-m", "mys3d", "backup", backup, "--data", str(cluster.data)]
                subprocess.run(words, env=cluster.environment(), check=True)
                measure(kind, backup, folder, cluster)
        finally:
            cluster.stop()
        measure("node", str(cluster.data), folder, cluster)


if __name__ == "__main__":
    main(*map(int, sys.argv[1:]))
