"""`mys3d server` as a process on the volume of a MinIO, and a real MinIO on the same volume."""

import os
import subprocess
import urllib.error
import urllib.request
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from tests.free_ports import free_port_run
from tests.harness.software import TODAY
from tests.harness.waiting import eventually
from tests.importer.volume import real
from tests.importer.volume.sample import state_of
from tests.outside.stores import Store

ROOT = ("old-root", "old-root-secret")  # as in `real.minio`


def backdate(volume: Path) -> None:
    """Let MinIO's last writes lie an hour back, so that a start need not wait for its next heartbeat."""
    system = volume / ".minio.sys"
    for path in (*system.glob("tmp"), *system.glob("tmp/*"), *system.glob("buckets/.*")):
        earlier = path.stat().st_mtime_ns - 3600 * 10**9
        os.utime(path, ns=(earlier, earlier))


def files_of_minio(volume: Path) -> dict[Path, tuple[int, int, int]]:
    return {path: state for path, state in state_of(volume).items() if path != volume and ".mys3d" not in path.parts}


class Server:
    def __init__(self, volume: Path, **settings: str) -> None:
        self.volume, self.port, self.log = volume, free_port_run(3), volume.with_name("mys3d.log")
        self.settings = {"MINIO_ROOT_USER": ROOT[0], "MINIO_ROOT_PASSWORD": ROOT[1], "MYS3D_GATEWAYS": "0"}
        self.settings |= {"MYS3D_STATE": str(volume.with_name("state")), "MYS3D_ADVERTISE": "127.0.0.1", **settings}
        self.words = ("server", volume, "--address", f"127.0.0.1:{self.port}")

    @contextmanager
    def minio(self, settings: Mapping[str, str] = {}) -> Iterator[real.Minio]:
        with real.minio(real.RELEASES[-1], self.volume.with_name("home"), self.volume, settings=settings) as server:
            yield server
        backdate(self.volume)

    @contextmanager
    def started(self, *more: str, launcher: Sequence[str] = ()) -> Iterator["subprocess.Popen[bytes]"]:
        words, environment = [*launcher, *TODAY.words(*self.words, *more)], TODAY.environment(**self.settings)
        with (
            self.log.open("wb") as log,
            subprocess.Popen(words, env=environment, stdout=log, stderr=log) as self.process,
        ):
            try:
                yield self.process
            finally:
                self.process.terminate()

    @contextmanager
    def serving(self, *more: str) -> Iterator[Any]:
        with self.started(*more):
            self.wait_until_ready()
            yield self.client()

    def refusal(self, *more: str) -> str:
        done = TODAY.run(*self.words, *more, **self.settings)
        assert done.returncode == 7, done.stderr
        return done.stderr

    def run(self, *words: object) -> "subprocess.CompletedProcess[str]":
        return TODAY.run(*words, data=self.volume, **self.settings)

    def say(self, *words: object) -> str:
        return TODAY.say(*words, data=self.volume, settings=self.settings)

    def client(self, access_key: str = ROOT[0], secret_key: str = ROOT[1]) -> Any:
        return Store("mys3d", "", f"http://127.0.0.1:{self.port}", access_key, secret_key, "us-east-1").s3()

    def status_of(self, path: str) -> int:
        """0: the port is closed."""
        with suppress(OSError):
            try:
                with urllib.request.urlopen(f"http://127.0.0.1:{self.port}{path}", timeout=30) as response:
                    return int(response.status)
            except urllib.error.HTTPError as error:
                error.close()
                return error.code
        return 0

    def wait_for(self, condition: Any, what: str) -> None:
        def holds() -> bool:
            assert self.process.poll() is None, self.log.read_text()
            return bool(condition())

        eventually(holds, 180, what, explain=self.log.read_text)

    def wait_until_ready(self) -> None:
        self.wait_for(lambda: self.status_of("/minio/health/ready") == 200, "it is ready")


def bodies_in(s3: Any, bucket: str) -> dict[str, bytes]:
    keys = [each["Key"] for each in s3.list_objects_v2(Bucket=bucket).get("Contents", ())]
    return {key: s3.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}
