"""Backups of 100,000 objects, taken while clients write, become clusters that hold exactly the moment of the backup.

Run by `make backups`. Needs no root. In one bucket nothing is ever lost, so versions up to the log index of a backup
are what it has to hold. The other keeps no versions, and what is deleted there is gone within seconds: each backup is
one more reader of its keys, who has to fit into their order.
"""

import json
import os
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from random import Random
from typing import Any

import pytest

from mys3d.backup.manifests import manifest_of
from mys3d.backup.places import Folder
from mys3d.s3 import version_ids
from tests.campaigns.checks import Verdict, judge, sweep
from tests.campaigns.client import Connection
from tests.campaigns.cluster import BUCKET, KEY_SETTINGS, KEYS, Cluster
from tests.campaigns.workload import Plan, Recorder, Workload
from tests.harness.clients import AskedNode
from tests.harness.software import TODAY
from tests.simulation.linear import Operation

OBJECTS = 100_000
KEPT = "kept"  # keeps versions
KEEP = 2  # backups; one more is made
THREADS = 24
COMMAND_SECONDS = 3_600.0
RATE_MIN = 10.0

Listing = dict[tuple[str, str], tuple[str, str]]  # (key, version) -> (ETag, date); a delete marker has no ETag


@dataclass(frozen=True, slots=True)
class Done:
    """A command that succeeded: when, with how much memory at most, and what it said."""

    began: float
    ended: float
    peak_mib: float
    said: dict[str, Any]

    def __str__(self) -> str:
        copied = f", {self.said['new_count']:,} blobs copied" if "new_count" in self.said else ""
        return f"{self.ended - self.began:.0f} s, {self.peak_mib:.0f} MiB of memory at most{copied}"


def run(wait_for: Callable[..., float], *words: str) -> Done:
    """Run a command that prints JSON, and measure it."""
    began = time.monotonic()
    environment = TODAY.environment(**KEY_SETTINGS)
    with subprocess.Popen(
        TODAY.words(*words, "--json"), env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE
    ) as process:
        ended: list[tuple[int, Any]] = []

        def has_ended() -> bool:
            found, status, usage = os.wait4(process.pid, os.WNOHANG)
            ended.extend([(status, usage)] * bool(found))
            return bool(found)

        wait_for(has_ended, COMMAND_SECONDS, " ".join(words[:2]))
        process.returncode = os.waitstatus_to_exitcode(ended[0][0])
        assert process.stdout is not None
        said = process.stdout.read()
    assert process.returncode == 0, f"{' '.join(words)}: {process.returncode}"
    return Done(began, time.monotonic(), ended[0][1].ru_maxrss / 1024, json.loads(said))


def in_threads(cluster: Cluster, work: Callable[[Connection, int], None], count: int) -> None:
    """Do it `count` times, through all nodes."""
    nodes = cluster.places

    def some(first: int) -> None:
        node = nodes[first % len(nodes)]
        connection = Connection(node.host, node.port, KEYS)
        for number in range(first, count, THREADS):
            work(connection, number)
        connection.close()

    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(some, range(THREADS)))


def put(connection: Connection, key: str, dice: Random) -> None:
    answer = connection.ask("PUT", f"/{KEPT}/{key}", body=dice.randbytes(dice.randrange(1, 4_000)))
    assert answer.status == 200, f"{key}: {answer.status} {answer.code}"


class Editor(threading.Thread):
    """Replaces and deletes objects of the bucket that keeps versions, until stopped."""

    def __init__(self, cluster: Cluster, count: int, seed: int) -> None:
        super().__init__(daemon=True)
        self.halt = threading.Event()
        self.edits_count = 0
        self._count, self._dice = count, Random(f"{seed}/editor")
        self._connection = Connection(cluster.places[-1].host, cluster.places[-1].port, KEYS)

    def run(self) -> None:
        while not self.halt.wait(0.01):
            key = f"{self._dice.randrange(self._count + self._count // 10):06}"  # some are new
            if self._dice.random() < 0.3:
                assert self._connection.ask("DELETE", f"/{KEPT}/{key}").status == 204
            else:
                put(self._connection, key, self._dice)
            self.edits_count += 1
        self._connection.close()


def listing(port: int, bucket: str) -> Listing:
    client = AskedNode("", Path(), port).client(KEYS.access_key, KEYS.secret_key)
    pages = client.get_paginator("list_object_versions").paginate(Bucket=bucket)
    return {
        (each["Key"], each["VersionId"]): (each.get("ETag", "").strip('"'), str(each["LastModified"]))
        for page in pages
        for each in (*page.get("Versions", ()), *page.get("DeleteMarkers", ()))
    }


def wrong_bytes(port: int, bucket: str, listed: Listing) -> Iterator[str]:
    """Read every version that is listed: its bytes have to be those of its ETag."""
    parts = [list(listed.items())[index::THREADS] for index in range(THREADS)]

    def read(part: Sequence[tuple[tuple[str, str], tuple[str, str]]]) -> list[str]:
        connection, found = Connection("127.0.0.1", port, KEYS), []
        for (key, version), (etag, _) in part:
            if etag:
                answer = connection.ask("GET", f"/{bucket}/{key}", [("versionId", version)])
                if (answer.status, answer.body_etag) != (200, etag):
                    found.append(f"{bucket}/{key} {version}: expected {etag}, read {answer.status} {answer.body_etag}")
        connection.close()
        return found

    with ThreadPoolExecutor(THREADS) as pool:
        for found in pool.map(read, parts):
            yield from found


@dataclass(frozen=True, slots=True)
class Original:
    """What the cluster held at the end, and the load that it was under."""

    kept: Listing
    others: Listing
    workload: Workload


def compare(node: AskedNode, original: Original, index: int, taken: Done) -> tuple[int, list[str]]:
    """Compare a restored cluster with the original. Returns how many objects it has, and what is wrong."""
    kept, others = listing(node.port, KEPT), listing(node.port, BUCKET)
    wanted = {name: facts for name, facts in original.kept.items() if (version_ids.parse(name[1]) or 0) <= index}
    problems = [f"{name}: expected {wanted.get(name)}, restored {kept.get(name)}"
                for name in sorted(wanted.keys() | kept.keys()) if wanted.get(name) != kept.get(name)]  # fmt: skip
    for name, (etag, date) in others.items():
        now = original.others.get(name, ("", ""))
        if now[0] == etag and now[1] != date:
            problems.append(f"{name}: the original is of {now[1]}, the restored one of {date}")
    seen = {key: etag for (key, _), (etag, _) in others.items()}
    reads = [(key, Operation("get", seen.get(key), taken.began, taken.ended))
             for key in sorted({*original.workload.keys, *seen})]  # fmt: skip
    original.workload.also.append(Recorder(reads))
    problems += [*wrong_bytes(node.port, KEPT, kept), *wrong_bytes(node.port, BUCKET, others)]
    return len(kept) + len(others), problems


def restored(cluster: Cluster, place: Path, name: str, folder: Path) -> tuple[AskedNode, Done]:
    """A new cluster of this backup, which serves."""
    node = AskedNode(name, folder / f"restored-{name}")
    words = ("--backup", name, "--data", str(node.data), "--port", str(node.port), "--bind", "127.0.0.1", "--yes")
    done = run(cluster.wait_for, "restore", str(place), *words)
    node.start(software=TODAY, **KEY_SETTINGS)
    node.wait_until_ready()
    return node, done


@pytest.mark.campaign
def test_a_backup_under_load_holds_one_moment_and_all_of_it(
    loopback_cluster: Callable[..., Cluster], data_folder: Path, seed: int, scale: float
) -> None:
    count, place = max(100, int(OBJECTS * scale)), data_folder / "backup"
    cluster = loopback_cluster(3)
    port, data = cluster.places[0].port, str(cluster.places[0].data)
    client = AskedNode("", Path(), port).client(KEYS.access_key, KEYS.secret_key)
    client.create_bucket(Bucket=KEPT)
    client.put_bucket_versioning(Bucket=KEPT, VersioningConfiguration={"Status": "Enabled"})
    began = time.monotonic()
    in_threads(cluster, lambda connection, n: put(connection, f"{n:06}", Random(f"{seed}/{n}")), count)
    print(f"{count:,} objects are there after {time.monotonic() - began:.0f} s", flush=True)
    editor = Editor(cluster, count, seed)
    with Workload(cluster, Plan(seed, clients=6, large_percent=0.1, pause_seconds=0.05)) as workload:
        editor.start()
        cluster.wait(5.0)
        words = ("backup", str(place), "--data", data, "--keep", str(KEEP))
        taken = [run(cluster.wait_for, *words) for _ in range(KEEP + 1)]
        editor.halt.set()
        editor.join()
    original = Original(listing(port, KEPT), listing(port, BUCKET), workload)
    final = sweep(cluster, workload.keys, cluster.names[:1])
    verdict = Verdict(f"backups of {count:,} objects", seed, {"edits meanwhile": f"{editor.edits_count:,}"})
    verdict.problems += cluster.crashes
    cluster.kill(*cluster.names)  # the machine is for the restored ones now
    assert taken[-1].said["removed"] == [taken[0].said["name"]]
    verdict.figures["backup 1, removed later"] = str(taken[0])
    for number, backup in enumerate(taken[1:], 2):
        print(f"backup {number}: {backup}", flush=True)
        name = backup.said["name"]
        node, done = restored(cluster, place, name, data_folder)
        compared, problems = compare(node, original, manifest_of(Folder(place), name).index, backup)
        node.kill()
        verdict.problems += problems
        verdict.figures |= {
            f"backup {number}": f"{backup}, {backup.said['blobs_bytes'] / 1e6:,.0f} MB in all",
            f"restore {number}": f"{done}, {compared:,} versions compared, {len(problems)} wrong",
        }
    judge(verdict, workload, final, rate_min=RATE_MIN)
    verdict.conclude()
