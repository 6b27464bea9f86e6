"""Fails the disks of a real node, reads `mys3d status` twice a second meanwhile, and follows the step that it gives."""

import json
import os
import re
import shlex
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final, Literal

import pytest

from tests.harness.clients import AskedNode
from tests.harness.disks import LoopDisk, NotHere
from tests.harness.waiting import eventually
from tests.system.machines import done, typed

Manner = Literal["unmounted", "errors", "hung", "missing"]

KEYS: Final = {"MYS3D_ACCESS_KEY": "failing-disks", "MYS3D_SECRET_KEY": "failing-disks-secret"}
BUCKET: Final = "things"
DISK_BYTES: Final = 2 << 30  # sparse
POLL_SECONDS: Final = 0.5
PATIENCE_SECONDS: Final = 180.0
_PROBLEM: Final = re.compile(r"^[▲✗] (?:degraded|critical)(?: \(for [^)]*\))?: (.*?)\n    ([^\n]*)$", re.M | re.S)
_JARGON: Final = re.compile(r"Errno|shard|survive \d|/blobs|\.mys3d")
_CAUSES: Final = {
    "unmounted": "it was not mounted",
    "missing": "it was not mounted",
    "errors": "reading or writing has failed",
    "hung": "it did not respond in time",
}


@dataclass
class Watched:
    """A node with its disks. `asked` is where the operator types `status`."""

    node: AskedNode
    disks: list[LoopDisk]
    asked: AskedNode
    polls_count: int = 0

    def problems(self, failed: LoopDisk) -> list[tuple[str, str]]:
        """Read the status once. Asserts that it blames no other disk, and returns each problem with its step."""
        self.polls_count += 1
        status, text = status_at(self.asked), typed("status", "--data", self.asked.data).stdout
        for each in (disk for node in status["nodes"] for disk in node["disks"]):
            is_sound = each["state"] == "ok" and each["metadata"] != "failed" and not each["errors_count"]
            assert is_sound or Path(each["path"]).is_relative_to(failed.folder), each
        problems = [(" ".join(words.split()), step) for words, step in _PROBLEM.findall(text)]
        said = re.sub(r"--data ('[^']*'|\S+)", "", str(problems))
        assert not [disk.folder for disk in self.disks if disk is not failed and str(disk.folder) in said], text
        return problems

    def wait_until(self, failed: LoopDisk, is_done: Callable[[list[tuple[str, str]]], object], what: str) -> None:
        eventually(
            lambda: is_done(self.problems(failed)), PATIENCE_SECONDS, what, POLL_SECONDS, explain=self.node.log_tail
        )

    def lose(self, disk: LoopDisk, manner: Manner, seconds: float, *, is_kept: bool = False) -> None:
        """Fail a disk, watch for `seconds` after it is reported, and repair the node as the status says.

        `is_kept`: the same disk is mounted again, and not a new one.
        """
        with ExitStack() as stack:
            if manner == "missing":
                self.node.stop()
                disk.unmount()
                start(self.node)
            stack.enter_context(self._writing())
            if manner == "hung":
                stack.enter_context(disk.frozen())
            elif manner != "missing":
                disk.fail() if manner == "errors" else disk.detach()
            step = self._watch(disk, _CAUSES[manner], seconds)
        if disk.is_mounted and is_kept:
            disk.unmount()
        elif disk.is_mounted and not disk.try_unmount():  # the node keeps it open while it may need its shards
            disk.detach()
        disk.mount() if is_kept else disk.renew()
        (command,) = re.findall(r"`mys3d ([^`]*)`", step)
        done(*shlex.split(command), "--yes", "--no-wait")
        self.wait_until(disk, lambda problems: not problems, "the node is healthy again")

    def _watch(self, disk: LoopDisk, cause: str, seconds: float) -> str:
        """Return the step of the one problem that the failure causes."""
        begun, steps = list[float](), list[str]()

        def has_lasted(problems: list[tuple[str, str]]) -> bool:
            if not begun and not any(" is out of service" in words for words, _ in problems):
                return False
            begun.append(time.monotonic())
            ((words, step),) = problems
            assert words.startswith(f"The disk {disk.folder} of {self.node.name} "), words
            assert not _JARGON.search(re.sub(r"--data \S+", "", words + step)), problems
            steps.append(step)
            return begun[-1] - begun[0] >= seconds and cause in words  # the node may first try to reopen its index

        self.wait_until(disk, has_lasted, f"status names {disk.folder}")
        return steps[-1]

    @contextmanager
    def _writing(self) -> Iterator[None]:
        """Only a disk that is used can be found to hang. The uploads have to succeed."""
        stop, errors = threading.Event(), list[Exception]()

        def write() -> None:
            try:
                while not stop.wait(POLL_SECONDS):
                    fill(self.asked, 1)
            except Exception as error:  # noqa: BLE001 # the test's thread reports it
                errors.append(error)

        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            stop.set()
            writer.join()
        assert errors == []


def start(node: AskedNode, token: str | None = None) -> None:
    node.start(token=token, MYS3D_GATEWAYS="0", **KEYS)
    node.wait_until_ready()


def status_at(node: AskedNode) -> dict[str, Any]:
    """The command finds the node also by a data directory that has failed."""
    status: dict[str, Any] = json.loads(typed("status", "--json", "--data", node.data).stdout)
    return status


def fill(node: AskedNode, count: int) -> None:
    """Upload pairs of objects: one that keeps its copies, and one that is large enough for erasure coding."""
    client = node.client(*KEYS.values())
    for number in range(count):
        for size_bytes in (50_000, 600_000):
            client.put_object(Bucket=BUCKET, Key=f"{number}-{size_bytes}", Body=os.urandom(size_bytes))


@contextmanager
def machine(folder: Path, name: str, disks_count: int, token: str | None = None, inner: str = "") -> Iterator[Watched]:
    """Run a node on new disks, in the directory `inner` of each. Skips the test where no disk can be mounted."""
    with ExitStack() as stack:
        disks: list[LoopDisk] = []
        stack.callback(lambda: [disk.unmount() for disk in disks if disk.is_mounted])
        try:
            for number in range(1, disks_count + 1):
                point = folder / f"{name}-disk{number}"
                disks.append(LoopDisk(point.with_suffix(".image"), point, DISK_BYTES))
        except NotHere as reason:
            pytest.skip(str(reason))
        paths = [disk.folder / inner for disk in disks]
        node = stack.enter_context(AskedNode(name, paths[0], disks=paths, log_file=folder / f"{name}.log"))
        start(node, token)
        if token is None:
            node.client(*KEYS.values()).create_bucket(Bucket=BUCKET)
            fill(node, 4)
        yield Watched(node, disks, node)


def wait_until_healthy(node: AskedNode, sentence: str) -> None:
    def is_healthy() -> bool:
        status = status_at(node)
        return bool(status["health"] == "healthy" and sentence in status["sentence"].split("; "))

    eventually(is_healthy, PATIENCE_SECONDS, f"healthy: {sentence}", explain=lambda: str(status_at(node)["sentence"]))
