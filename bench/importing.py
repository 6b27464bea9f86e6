"""`mys3d import` from a real MinIO into clusters of three real nodes: `make import`.

speed: the whole command (plan, copy and comparison) beside `mc mirror`, each into a fresh cluster. mc copies only the
current version of each key, so both the seconds and the versions per second are printed.
kills: an import while MinIO is written to and the leader is killed ten times, and another after the writes have ended.
volume: an import from the directory of the stopped MinIO.
After the last two, a client of its own reads every version on both sides. The exit code is 1 if anything differs.
"""

import argparse
import resource
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final

from bench import import_data
from bench.import_inventory import Inventory, differences, inventory
from bench.small import cpu_seconds
from mys3d.cli.admin_client import ask_any
from mys3d.cli.failure import Failure
from tests.clients.cache import NotInstallable, conda
from tests.clients.mc import VERSION as MC_VERSION
from tests.harness.clients import AskedNode
from tests.harness.software import TODAY
from tests.harness.waiting import eventually
from tests.importer.volume import real
from tests.outside import nodes
from tests.outside.stores import Store

STEPS: Final = ("speed", "kills", "volume")
RUNNING: Final = ("planning", "copying", "comparing")
KILLS: Final = 10
DIFFERENT: Final = 8  # the exit code of an import that ends with differences
SHOWN_MAX: Final = 20


@contextmanager
def cluster() -> Iterator[list[AskedNode]]:
    """Its directory is kept if something fails."""
    folder = Path(tempfile.mkdtemp(prefix="bench-import-"))
    try:
        with nodes.cluster(folder, {}, {}, {}) as members:
            eventually(
                lambda: members[0].software.run("status", data=members[0].data).returncode == 0, 120, "health", 1
            )
            yield members
    except BaseException:
        print(f"the logs of the cluster are in {folder}", file=sys.stderr)
        raise
    shutil.rmtree(folder)


def store_of(members: list[AskedNode]) -> Store:
    return Store("mys3d", "", members[1].s3, *nodes.KEYS, "us-east-1")


def start_import(members: list[AskedNode], source: Store | Path) -> subprocess.Popen[bytes]:
    keys, address = {}, str(source)
    if isinstance(source, Store):
        keys, address = {"AWS_ACCESS_KEY_ID": source.access_key, "AWS_SECRET_ACCESS_KEY": source.secret_key}, source.url
    words = TODAY.words("import", address, "--yes", "--data", str(members[0].data))
    with _log_of(members).open("wb") as log:
        return subprocess.Popen(words, env=TODAY.environment(**keys), stdin=subprocess.DEVNULL, stdout=log, stderr=log)


def _log_of(members: list[AskedNode]) -> Path:
    return members[0].data.with_name("import.log")


def require_exit(members: list[AskedNode], command: subprocess.Popen[bytes], *codes: int) -> None:
    if command.wait() not in codes:
        raise SystemExit(f"mys3d import ended with {command.returncode}:\n{_log_of(members).read_text()[-4000:]}")


def job_of(members: list[AskedNode]) -> dict[str, Any] | None:
    """None: there is none, or the cluster does not answer at the moment."""
    with suppress(Failure):
        return members[0].ask("import-status")["job"]
    return None


def run_import(members: list[AskedNode], source: Store | Path) -> int:
    """Returns how many versions it has copied, and prints when each phase began."""
    command, began, phases = start_import(members, source), time.monotonic(), {}
    while command.poll() is None:
        if (job := job_of(members)) and job["phase"] in RUNNING:
            phase = f"pass {job['pass_number']}" if job["phase"] == "copying" else job["phase"]
            phases.setdefault(phase, time.monotonic() - began)
        with suppress(subprocess.TimeoutExpired):
            command.wait(0.5)
    require_exit(members, command, 0)
    print("  " + ", ".join(f"{phase} from {seconds:.0f} s" for phase, seconds in phases.items()))
    return members[0].ask("import-status")["job"]["copied"]["copied_versions"]


def run_mirror(members: list[AskedNode], server: real.Minio) -> None:
    def host(url: str, access_key: str, secret_key: str) -> str:
        return url.replace("//", f"//{access_key}:{secret_key}@")

    old = server.store
    settings = {"MC_CONFIG_DIR": str(server.home), "MC_UPDATE": "off", "HOME": str(server.home)}
    settings |= {"MC_HOST_old": host(old.url, old.access_key, old.secret_key)}
    settings |= {"MC_HOST_new": host(members[0].s3, *nodes.KEYS)}
    for bucket in import_data.BUCKETS:
        words = [conda(f"minio-client={MC_VERSION}") / "mc", "mirror", "--quiet", f"old/{bucket}", f"new/{bucket}"]
        done = subprocess.run(words, env=settings, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        if done.returncode:
            raise SystemExit(f"mc mirror ended with {done.returncode}: {done.stderr[-2000:]}")


def measured(members: list[AskedNode], minio: int | None, work: Callable[[], object]) -> tuple[float, str]:
    """Returns the seconds, and the CPU time of each side as a text."""

    def used() -> dict[str, float]:
        children = resource.getrusage(resource.RUSAGE_CHILDREN)
        sides = {"cluster": sum(cpu_seconds(node.process.pid) for node in members if node.process)}
        return (
            sides
            | ({"MinIO": cpu_seconds(minio)} if minio else {})
            | {"command": children.ru_utime + children.ru_stime}
        )

    before, began = used(), time.monotonic()
    work()
    seconds = time.monotonic() - began
    return seconds, ", ".join(f"{side} {now - before[side]:.1f} s" for side, now in used().items())


def report(name: str, members: list[AskedNode], seconds: float, cpu: str) -> float:
    """Print the figures of a copy, and return its versions per second."""
    pages = store_of(members).s3().get_paginator("list_object_versions")
    count = sum(
        len(page.get("Versions", ())) + len(page.get("DeleteMarkers", ()))
        for bucket in import_data.BUCKETS
        for page in pages.paginate(Bucket=bucket)
    )
    print(f"{name}: {count:,} versions in {seconds:.1f} s, {count / seconds:,.0f} versions/s. CPU: {cpu}")
    return count / seconds


def compare_speed(server: real.Minio) -> None:
    for bucket in import_data.BUCKETS:
        server.mc("du", "--versions", f"m/{bucket}")  # so that both find MinIO's files in the page cache
    with cluster() as members:
        import_data.make_buckets(store_of(members).s3())
        theirs, cpu = measured(members, server.pid, partial(run_mirror, members, server))
        their_rate = report("mc mirror", members, theirs, cpu)
    with cluster() as members:
        ours, cpu = measured(members, server.pid, partial(run_import, members, server.store))
        our_rate = report("mys3d import", members, ours, cpu)
    print(f"the import takes {ours / theirs:.2f} times as long, at {our_rate / their_rate:.2f} times the versions/s")


def kills_due(job: dict[str, Any], objects_count: int) -> int:
    """One during the plan, seven during the first pass, one in a later pass and one during the comparison."""
    share = min(1.0, job["walk"]["keys"] / objects_count)
    if job["phase"] == "copying":
        return 1 + int(8 * share) if job["pass_number"] == 1 else 9
    return {"planning": int(share > 0.3), "comparing": KILLS}.get(job["phase"], 0)


def kill_leader(members: list[AskedNode], job: dict[str, Any]) -> bool:
    """False: there is none at the moment."""
    leaders = []
    with suppress(Failure):
        leaders = [
            node["name"] for node in ask_any(members[0].data, "GET", "/status")["nodes"] if node["role"] == "leader"
        ]
    for node in members:
        if node.name in leaders:
            node.kill()
            print(f"  killed {node.name}: {job['phase']}, pass {job['pass_number']}, {job['walk']['keys']:,} keys")
            node.start(software=TODAY)
            node.wait_until_ready()
    return bool(leaders)


def import_under_kills(members: list[AskedNode], server: real.Minio, objects_count: int, seed: int) -> None:
    """A small import ends before the tenth kill, and is then repeated."""
    kills, runs, began = 0, 0, time.monotonic()
    with import_data.changing(server.store.s3(), objects_count, seed) as changes:
        while kills < KILLS:
            if runs > KILLS:
                raise SystemExit(f"{runs} imports have ended, and the leader was killed only {kills} times")
            command, runs = start_import(members, server.store), runs + 1
            try:
                while command.poll() is None:
                    job = job_of(members)
                    is_running = job is not None and job["phase"] in RUNNING
                    if job and is_running and kills < (kills_due(job, objects_count) if runs == 1 else KILLS):
                        kills += kill_leader(members, job)
                    time.sleep(0.2)
            finally:
                command.kill()
            require_exit(members, command, 0, DIFFERENT)
    kinds = ", ".join(f"{count} {kind}" for kind, count in Counter(changes).most_common())
    print(f"{runs} import(s) in {time.monotonic() - began:.0f} s with {kills} kills and {len(changes)} writes: {kinds}")
    print(f"the import after the last write copied {run_import(members, server.store):,} versions")


def count_differences(name: str, expected: Inventory, members: list[AskedNode]) -> int:
    lines = list(differences(expected, inventory(store_of(members), import_data.BUCKETS)))
    versions_count = sum(map(len, expected.values()))
    print(f"{name}: {len(lines)} differences in {versions_count:,} versions of {len(expected):,} keys")
    print("".join(f"  {line}\n" for line in lines[:SHOWN_MAX]), end="")
    return len(lines)


def fill_once(server: real.Minio, objects_count: int) -> None:
    note = server.home / "filled"
    if not note.exists():
        if server.s3.list_buckets()["Buckets"]:
            raise SystemExit(f"filling {server.home} was interrupted: delete it")
        import_data.fill(server.s3, objects_count)
        note.write_text(str(objects_count))
    if note.read_text() != str(objects_count):
        raise SystemExit(f"{server.home} was filled with {note.read_text()} objects, not {objects_count}")


def run(home: Path, objects_count: int, steps: list[str], seed: int) -> int:
    """Returns the number of differences."""
    count, expected = 0, {}
    with real.minio(real.RELEASES[-1], home, home / "data") as server:
        fill_once(server, objects_count)
        if "speed" in steps:
            compare_speed(server)
        if "kills" in steps:
            with cluster() as members:
                import_under_kills(members, server, objects_count, seed)
                expected = inventory(server.store, import_data.BUCKETS)
                count += count_differences("from the running MinIO", expected, members)
        elif "volume" in steps:
            expected = inventory(server.store, import_data.BUCKETS)
    if "volume" in steps:
        with cluster() as members:
            report("from the volume", members, *measured(members, None, partial(run_import, members, home / "data")))
            count += count_differences("from the volume", expected, members)
    return count


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--objects", type=int, default=100_000)
    parser.add_argument("--volume", type=Path, help="keeps the filled MinIO for later runs; the step kills changes it")
    parser.add_argument("--steps", type=lambda text: text.split(","), default=STEPS, help=",".join(STEPS))
    parser.add_argument("--seed", type=int, default=7, help="of the writes")
    options = parser.parse_args()
    if not set(options.steps) <= set(STEPS) or options.objects < 1:
        parser.error(f"expected at least one object, and steps among {', '.join(STEPS)}")
    try:
        conda(f"minio-server={real.RELEASES[-1]}")
    except NotInstallable as reason:
        parser.exit(77, f"{reason}\n")  # a missing prerequisite, see tests/campaigns.mk
    sys.stdout.reconfigure(line_buffering=True)
    print(f"{options.objects:,} objects, seed {options.seed}, MinIO {real.RELEASES[-1]}, mc {MC_VERSION}")
    with tempfile.TemporaryDirectory(prefix="bench-import-minio-") as folder:
        sys.exit(run((options.volume or Path(folder)).resolve(), options.objects, options.steps, options.seed) > 0)


if __name__ == "__main__":
    main()
