"""The disks, the node and the objects of the campaign.

Invariant: the disks are mounted only in the caller's sandbox, and their images outlast it.
"""

import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterable, Iterator
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from typing import Final, TypeVar

from blake3 import blake3

from bench.blob_budget import Machine
from bench.disks import BUCKET, DISK_BYTES, DISKS_COUNT
from mys3d.admin import calls
from mys3d.bench.connection import Connection, Request
from mys3d.bench.load import Bounds, run
from mys3d.bench.measure import family_of, process_seconds, resident_bytes_max
from mys3d.bench.sign import Keys, Signer
from mys3d.cli import client
from mys3d.cli.bench.targets import guarded
from mys3d.cli.configuration import data_directory
from tests.harness.disks import LoopDisk, make_image

T = TypeVar("T")

DIVISOR: Final = 256  # as in scaled/sitecustomize.py
OBJECT_BYTES: Final = (1 << 20) // DIVISOR
MOUNTS: Final = "mounts"
_SCALED: Final = Path(__file__).with_name("scaled")
_STREAMS_COUNT: Final = 32  # so that many PUTs share each sync
_REQUESTS_SECONDS: Final = 600.0
_CALL_SECONDS: Final = 120.0
_STOP_SECONDS: Final = 60.0


class KeptDisk(LoopDisk):
    """It keeps an image that exists. Without barriers, a sync is cheap and still outlasts a kill, but no power cut."""

    options = "loop,discard,barrier=0"

    def renew(self) -> None:
        if not self.image.exists():
            make_image(new := self.image.with_suffix(".new"), self.size_bytes)
            new.rename(self.image)
        self.mount()

    def throw_away(self) -> None:
        self.unmount()
        self.image.unlink()


class FullMachine(Machine):
    def __init__(self, checkout: Path, folder: Path, secret_key: str) -> None:
        """Raises NotHere."""
        self.home: Final = folder
        self.is_running = False
        self.drives: Final = [self._disk(number) for number in range(1, DISKS_COUNT + 1)]
        self.fifth = self._disk(DISKS_COUNT + 1) if (folder / f"d{DISKS_COUNT + 1}.image").exists() else None
        own = folder / "node"
        for left in own.glob("tmp*"):  # by a run that was killed
            shutil.rmtree(left)
        (own / "tmp").mkdir(parents=True)
        os.environ["MYS3D_STATE"] = str(own / "state")  # for `call`
        variables = {
            "PYTHONPATH": os.pathsep.join(map(str, (_SCALED, checkout.resolve()))),
            "TMPDIR": str(own / "tmp"),
            "MYS3D_DISK_CLASSES": f"{folder / MOUNTS}=hdd",
        }
        disks = [each.folder for each in self.drives]
        super().__init__(checkout, disks, own, is_counted=False, keys=Keys("bench", secret_key), variables=variables)

    def _disk(self, number: int) -> KeptDisk:
        return KeptDisk(self.home / f"d{number}.image", self.home / MOUNTS / f"d{number}", DISK_BYTES)

    def plug_in_fifth(self) -> KeptDisk:
        self.fifth = self.fifth or self._disk(DISKS_COUNT + 1)
        return self.fifth

    def start(self) -> None:
        if not self.is_running:
            super().start()
            self._pid = family_of(self.target.pids["n1"])[1]  # the first is its guard
            self._data = data_directory(str(self.disks[0]))
            self.is_running = True

    def stop(self) -> None:
        """With time to flush. The log is added to node.log."""
        if self.is_running:
            with suppress(ProcessLookupError, subprocess.TimeoutExpired):  # its guard ends it
                os.kill(self._pid, signal.SIGINT)
                self._launch.servers["n1"].wait(_STOP_SECONDS)
            with (self.home / "node.log").open("ab") as log:
                log.write(self._launch.log("n1").read_bytes())
        self.is_running = False
        super().stop()

    def call(self, request: calls.Request[T]) -> T:
        """In this process, since a command would cost a second of CPU. Raises Failure."""
        return client.call(self._data, request, _CALL_SECONDS)

    def command(self, log: Path, *words: str) -> AbstractContextManager[subprocess.Popen[bytes]]:
        """Run a long command. It is interrupted at the end of the block."""
        program = [sys.executable, "-P", "-m", "mys3d", *words, f"--data={self.disks[0]}"]
        return guarded(program, log, self._launch.environment, _STOP_SECONDS, self.home)

    def cpu_seconds(self) -> float:
        """Of all processes that this one has started."""
        return process_seconds(os.getpid()) - sum(os.times()[:2])

    def peak_bytes(self) -> int:
        return resident_bytes_max(self._pid) if self.is_running else 0

    def reset_peak(self) -> None:
        if self.is_running:
            Path(f"/proc/{self._pid}/clear_refs").write_text("5")  # proc(5)

    def send(self, method: str, names: Iterable[object]) -> None:
        """PUT, GET and compare, or DELETE these objects. Raises SystemExit."""
        requests = list(self._requests(method, names))
        source = iter(requests)
        connections = [Connection(self.target.endpoints, source) for _ in range(_STREAMS_COUNT)]
        result = run(connections, Bounds(_REQUESTS_SECONDS))
        if result.errors_count or len(result.latencies.get(method, ())) != len(requests):
            raise SystemExit(f"not all of {len(requests)} {method} requests have succeeded: {dict(result.errors)}")

    def _requests(self, method: str, names: Iterable[object]) -> Iterator[Request]:
        signer = Signer(self.target.keys, self.target.endpoints[0])
        for name in names:
            path = f"/{BUCKET}/objects/{name}"
            body = blake3(path.encode()).digest(OBJECT_BYTES)
            if method == "PUT":
                yield Request((signer.head(method, path, length=len(body)), body), method)
            else:
                yield Request((signer.head(method, path),), method, check=body.__eq__ if method == "GET" else None)
