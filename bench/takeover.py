"""The takeover of a MinIO volume, beside `mys3d import` of release 0.13 from the same volume.

    python -m bench.takeover [--objects 100000]

Both run at the same time, from the start of a new node until the comparison has ended. Only the takeover has a memory
limit, for which this needs root. The real MinIO writes objects of three sizes, and the others are hard links to their
files.
"""

import argparse
import os
import random
import shutil
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from bench.small import cpu_seconds
from tests.campaigns.control_groups import Memory, memory_group
from tests.harness.software import FOURTH, Software, released
from tests.takeovers import Server

SIZES = {"a": 1 << 10, "b": 8 << 10, "c": 200 << 10}
LIMIT_BYTES = 512_000_000
WEIGHTS = (80, 19, 1)


def fill(server: Server, count: int) -> None:
    chance = random.Random(1)
    with server.minio() as minio:
        minio.s3.create_bucket(Bucket="objects")
        for key, size in SIZES.items():
            minio.s3.put_object(Bucket="objects", Key=key, Body=chance.randbytes(size))
    bucket = server.volume / "objects"
    samples = [bucket / key for key in chance.choices(list(SIZES), WEIGHTS, k=count - len(SIZES))]
    for number, sample in enumerate(samples):
        copy = shutil.copy if number % 1000 == 0 else os.link  # ext4 allows 65,000 links to a file
        place = shutil.copytree(sample, bucket / str(number % 100) / str(number), copy_function=copy)
        if copy is shutil.copy:
            shutil.rmtree(sample)
            shutil.copytree(place, sample, copy_function=os.link)


def measured(process: "subprocess.Popen[bytes]", began: float) -> str:
    status = dict(line.split(":") for line in Path(f"/proc/{process.pid}/status").read_text().splitlines())
    peak_mb = int(status["VmHWM"].split()[0]) * 1024 / 1e6
    return f"{time.monotonic() - began:6.1f} s, {cpu_seconds(process.pid):6.1f} s of CPU, at most {peak_mb:.0f} MB"


def take_over(server: Server) -> str:
    began = time.monotonic()
    with memory_group() as group:
        Memory(group, LIMIT_BYTES)
        with server.started(launcher=group.enter()) as process:
            while server.status_of("/minio/health/ready") != 200:
                assert process.poll() is None, server.log.read_text()
                time.sleep(0.5)
            return measured(process, began)


def import_with(software: Software, server: Server, volume: Path) -> str:
    """`server` has a directory of its own."""
    began, words = time.monotonic(), software.words(*server.words)
    with (
        server.log.open("wb") as log,
        subprocess.Popen(words, env=software.environment(**server.settings), stdout=log, stderr=log) as process,
    ):
        try:
            server.process = process
            server.wait_until_ready()
            done = software.run("import", volume, "--yes", data=server.volume, timeout=7200, **server.settings)
            assert done.returncode == 0, done.stdout + done.stderr
            return measured(process, began)
        finally:
            process.terminate()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--objects", type=int, default=100_000)
    with tempfile.TemporaryDirectory() as name, ThreadPoolExecutor() as pool:
        server, former = Server(Path(name) / "data"), Server(Path(name) / "former" / "data")
        former.volume.mkdir(parents=True)
        fill(server, parser.parse_args().objects)
        imported = pool.submit(import_with, released(FOURTH, Path(name) / "release"), former, server.volume)
        print(f"takeover        {take_over(server)}", flush=True)
        print(f"import of 0.13  {imported.result()}")


if __name__ == "__main__":
    main()
