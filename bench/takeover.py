"""The takeover of a MinIO volume, beside `mys3d import` of release 0.13 from the same volume.

    python -m bench.takeover [--objects 100000] [--rounds 2]

Both are measured from the start of a new node until the comparison has ended, in turn. The real MinIO writes objects of
three sizes, and the others are hard links to their files.
"""

import argparse
import os
import random
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from bench.small import cpu_seconds
from tests.harness.software import FOURTH, Software, released
from tests.takeovers import Server

SIZES = {"a": 1 << 10, "b": 8 << 10, "c": 200 << 10}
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
    with server.started() as process:
        while server.status_of("/minio/health/ready") != 200:
            assert process.poll() is None, server.log.read_text()
            time.sleep(0.5)
        return measured(process, began)


def import_with(software: Software, server: Server) -> str:
    began, data = time.monotonic(), server.volume / ".mys3d"
    words = software.words("server", data, "--address", f"127.0.0.1:{server.port}")
    with (
        server.log.open("wb") as log,
        subprocess.Popen(words, env=software.environment(**server.settings), stdout=log, stderr=log) as process,
    ):
        try:
            server.process = process
            server.wait_until_ready()
            done = software.run("import", server.volume, "--yes", data=data, timeout=7200, **server.settings)
            assert done.returncode == 0, done.stdout + done.stderr
            return measured(process, began)
        finally:
            process.terminate()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--objects", type=int, default=100_000)
    parser.add_argument("--rounds", type=int, default=2)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        server = Server(Path(name) / "data")
        fill(server, options.objects)
        ways: dict[str, Callable[[Server], str]] = {
            "import of 0.13": partial(import_with, released(FOURTH, Path(name) / "release")),
            "takeover": take_over,
        }
        for label, way in [*ways.items()] * options.rounds:
            print(f"{label:15} {way(server)}", flush=True)
            for folder in (server.volume / ".mys3d", Path(server.settings["MYS3D_STATE"])):
                shutil.rmtree(folder)


if __name__ == "__main__":
    main()
