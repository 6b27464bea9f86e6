"""One turn of a machine on four disks that move between machines, with the same program on each architecture.

    python -m tests.campaigns.crossing NAME EARLIER,NAMES LATE DEVICE...

The first turn creates the node. Each turn reads the objects of the earlier ones and verifies the last backup, then
writes objects and a backup of its own. The disk number LATE is mounted only after the reading, which therefore
has to decode the parity that the other machine computed. With 0, no disk is late.
"""

import mmap
import platform
import subprocess
import sys
import tempfile
import time
import urllib.request
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from random import Random
from typing import Any, Final

import boto3
from botocore.config import Config

from mys3d.admin import calls
from mys3d.cli.client import call
from mys3d.cli.failure import Failure
from mys3d.erasure import isal, reference
from tests.harness.waiting import eventually

KEYS: Final = ("crossing", "a-secret-of-the-crossing")
DISKS: Final = [Path(f"/mnt/crossing/d{number}") for number in (1, 2, 3, 4)]
SIZES: Final = (0, 999, 70_001, 600_001, 1_500_003, 4_500_007)  # in the log, as copies, as shards, and in two blobs
WAIT_SECONDS: Final = 600.0


def bodies_of(name: str) -> dict[tuple[str, str], bytes]:
    """By bucket and key."""
    plain = {("plain", f"{name}/{size}"): Random(f"{name}{size}").randbytes(size) for size in SIZES}
    text = "".join(f"line {number} of {name}\n" for number in range(60_000)).encode()
    return plain | {("compressed", f"{name}/é.txt"): text, ("encrypted", name): Random(name).randbytes(700_001)}


def mys3d(*words: str) -> str:
    done = subprocess.run([sys.executable, "-m", "mys3d", *words], capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{words}: {done.stdout}{done.stderr}"
    return done.stdout


def wait_for(is_so: Callable[[], object], what: str) -> None:
    began = time.monotonic()
    eventually(is_so, WAIT_SECONDS, what, 3)
    print(f"{what}: {time.monotonic() - began:.0f} s", flush=True)


def is_ready() -> bool:
    with suppress(OSError), urllib.request.urlopen("http://127.0.0.1:9000/minio/health/ready", timeout=30):
        return True
    return False


def is_healthy() -> bool:
    with suppress(Failure):  # an emulated node may take too long
        return call(DISKS[0], calls.Status(), 120).health == "healthy"
    return False


def is_coded_at_once(s3: Any) -> bool:
    """While the node plans for a disk that has come back, it writes copies."""
    s3.put_object(Bucket="plain", Key="probe", Body=Random().randbytes(600_001))
    return call(DISKS[0], calls.Xray("plain", "probe"), 120).blobs[0].is_coded


@contextmanager
def running_node() -> Iterator[Any]:
    settings = {"ACCESS_KEY": KEYS[0], "SECRET_KEY": KEYS[1], "BIND": "127.0.0.1", "NAME": "crossing", "GATEWAYS": "0"}
    with tempfile.TemporaryDirectory() as state:
        variables = [f"MYS3D_{name}={value}" for name, value in (settings | {"STATE": state}).items()]
        with subprocess.Popen(["env", *variables, sys.executable, "-m", "mys3d", "server", *map(str, DISKS)]) as node:
            try:
                wait_for(lambda: node.poll() is not None or is_ready(), "the node serves")
                assert node.poll() is None, "the node has ended"
                session = boto3.session.Session(*KEYS, region_name="us-east-1")
                yield session.client("s3", endpoint_url="http://127.0.0.1:9000", config=Config(read_timeout=300))
            finally:
                node.terminate()
        assert node.returncode == 0


def check(s3: Any, names: Sequence[str]) -> None:
    for name in names:
        for (bucket, key), body in bodies_of(name).items():
            assert s3.get_object(Bucket=bucket, Key=key)["Body"].read() == body, key
        print(f"read the {len(bodies_of(name))} objects of {name}", flush=True)


def take_turn(name: str, earlier: Sequence[str], late_number: int, devices: Sequence[str]) -> None:
    def mount(numbers: Sequence[int]) -> None:
        for number in numbers:
            DISKS[number].mkdir(parents=True, exist_ok=True)
            subprocess.run(["mount", "-t", "ext4", devices[number], str(DISKS[number])], check=True)

    late, data = [late_number - 1] if late_number else [], f"--data={DISKS[0]}"
    backups = DISKS[3] / "backups"
    mount([number for number in range(4) if number not in late])
    with running_node() as s3:
        check(s3, earlier)
        mount(late)
        wait_for(is_healthy, "it is healthy")
        if not earlier:
            for bucket in ("plain", "compressed", "encrypted"):
                s3.create_bucket(Bucket=bucket)
            mys3d("bucket", "compression", "compressed", "on", data)
        wait_for(lambda: is_coded_at_once(s3), "large objects are erasure-coded")
        for (bucket, key), body in bodies_of(name).items():
            encryption = {"ServerSideEncryption": "AES256"} if bucket == "encrypted" else {}
            s3.put_object(Bucket=bucket, Key=key, Body=body, **encryption)
        check(s3, [name])
        (blob,) = call(DISKS[0], calls.Xray("plain", f"{name}/600001"), 120).blobs
        assert blob.is_coded, blob
        if earlier:
            print(mys3d("backup", "verify", str(backups / earlier[-1]), "--read-data"), end="")
        print(mys3d("backup", str(backups / name), data), end="")
    subprocess.run(["umount", *map(str, DISKS)], check=True)


if __name__ == "__main__":
    coder = "the slow reference" if isal.fastest() is reference.multiply else "ISA-L"
    print(f"{platform.machine()}, pages of {mmap.PAGESIZE} bytes, {coder}", flush=True)
    take_turn(sys.argv[1], list(filter(None, sys.argv[2].split(","))), int(sys.argv[3]), sys.argv[4:])
