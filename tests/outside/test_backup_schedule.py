"""Three nodes back up to a real MinIO and to a mounted directory while things fail: `make backup-schedule`.

It needs root, to mount a tmpfs, and waits for the real leases, retries and alerts.
"""

import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from typing import Any

import pytest
import urllib3

from mys3d.cli.nodes import read_node
from mys3d.node.backup_processes import PROGRAM
from tests.free_ports import free_port_run
from tests.harness.nodes import TIED_TO_PIPE, Node
from tests.harness.software import clean_environment
from tests.harness.waiting import eventually
from tests.outside import stores
from tests.system.conftest import DevCluster, run_mys3d, s3_client, start_dev
from tests.system.test_backup import picture
from tests.system.test_encryption import files_with

pytestmark = pytest.mark.campaign
TOKEN = "t" * 32


def mys3d(*words: object, **variables: str) -> str:
    program, environment = [sys.executable, "-m", "mys3d", *map(str, words)], clean_environment() | variables
    done = subprocess.run(program, env=environment, capture_output=True, text=True, timeout=300, check=False, input="")
    assert done.returncode == 0, done.stderr
    return done.stdout


def children(parent: int) -> dict[int, list[str]]:
    """The command lines of the children of a process."""
    result = {}
    for folder in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if int((folder / "stat").read_text().rpartition(")")[2].split()[1]) == parent:
                result[int(folder.name)] = (folder / "cmdline").read_text().split("\0")
    return result


def has_ended(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0] == "Z"
    except FileNotFoundError:
        return True


@pytest.fixture
def alerts() -> Iterator[tuple[str, list[tuple[str, str, str]]]]:
    """The URL of a webhook, and the status, kind and subject of each alert that it has received."""
    received: list[tuple[str, str, str]] = []

    class Receiver(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            message = json.loads(self.rfile.read(int(self.headers["content-length"])))
            received.extend((each["status"], each["kind"], each["subject"]) for each in message["alerts"])
            self.send_response(204)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Receiver) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/", received
        server.shutdown()


@contextmanager
def mounted(*words: object) -> Iterator[None]:
    subprocess.run(["mount", *map(str, words)], check=True)
    try:
        yield
    finally:
        subprocess.run(["umount", "--lazy", str(words[-1])], check=False)  # the test may have unmounted it


@contextmanager
def minio_stopped(later: ExitStack) -> Iterator[None]:
    """Kill the MinIO that this process has started. Afterwards it runs again as before, until `later` ends."""
    below_guards = (each for guard in children(os.getpid()) for each in children(guard).items())
    ((pid, words),) = (each for each in below_guards if each[1][0].endswith("/minio"))
    process = Path(f"/proc/{pid}")
    environment = dict(each.split("=", 1) for each in (process / "environ").read_text().split("\0") if each)
    program, folder = (process / "exe").resolve(), (process / "cwd").resolve()
    os.kill(pid, signal.SIGKILL)
    yield
    again = subprocess.Popen([program, *words[1:-1]], env=environment, cwd=folder, stdout=subprocess.DEVNULL)
    later.enter_context(again)
    later.callback(again.kill)


class Site:
    """A cluster with the schedules `offsite` and `usb`."""

    def __init__(self, cluster: DevCluster) -> None:
        self.cluster, self.began = cluster, time.monotonic()

    def schedule(self, *words: object, node: str = "n3", **variables: str) -> str:
        return mys3d("backup", "schedule", *words, "--data", self.cluster.data / node, **variables)

    def state(self, name: str) -> dict[str, Any]:
        return next((each for each in self.cluster.status().get("backups", ()) if each["name"] == name), {})

    def wait(self, what: str, statement: Callable[[], Any], seconds: float = 300) -> Any:
        began, answer = time.monotonic(), eventually(statement, seconds, what, pause=1)
        print(f"{time.monotonic() - self.began:4.0f} s: {what}, after {time.monotonic() - began:.0f} s", flush=True)
        return answer

    def wait_for_backup(self, name: str, what: str) -> dict[str, Any]:
        """One that begins from now on."""
        now = time.time() * 1000
        self.wait(what, lambda: (self.state(name).get("last_success") or {}).get("started_at", 0) > now)
        return self.state(name)

    def metric(self, name: str, schedule: str) -> float:
        node = read_node(self.cluster.data / "n3")
        assert node is not None
        with urllib3.PoolManager() as http:
            answer = http.request("GET", f"http://{node.admin}/metrics", headers={"Authorization": f"Bearer {TOKEN}"})
        lines = answer.data.decode().splitlines()
        return float(next(line for line in lines if line.startswith(f'{name}{{schedule="{schedule}"}}')).split()[-1])

    def put(self, key: str) -> None:
        self.cluster.client("n3").put_object(Bucket="demo", Key=key, Body=os.urandom(3_000_000))

    def catch_run(self, name: str, node: str) -> int:
        """Request a run, and stop its process once it has a copy of the registry. Returns its id."""
        running, scratch = read_node(self.cluster.data / node), self.cluster.data / node / "backup-tmp" / "run"
        assert running is not None
        self.schedule("run", name)
        eventually(lambda: any(scratch.glob("*")), 120, "the run has begun", pause=0.002)
        (pid,) = (pid for pid, words in children(running.pid).items() if PROGRAM in words)
        os.kill(pid, signal.SIGSTOP)
        assert os.getpriority(os.PRIO_PROCESS, pid) >= 10
        return pid


def test_status_metrics_and_webhook_tell_the_truth_and_the_backups_restore(
    tmp_path: Path, alerts: Any, scale: float
) -> None:
    disk, usb = tmp_path / "disk", tmp_path / "usb"
    disk.mkdir(), usb.mkdir()
    with ExitStack() as stack:
        minio = stack.enter_context(stores.running("minio"))
        stack.enter_context(mounted("-t", "tmpfs", "none", disk))
        stack.enter_context(mounted("--bind", disk, usb))
        print(minio.version)
        minio.s3().create_bucket(Bucket="backups")
        url, keys = f"{minio.url}/backups/house", {"BACKUP_KEYS": f"{minio.access_key}:{minio.secret_key}"}
        site = Site(start_dev(tmp_path / "data", free_port_run(), MYS3D_METRICS_TOKEN=TOKEN))
        try:
            assert site.cluster.command("alerts", "set", "--url-file", "-", given=alerts[0]).returncode == 0
            set_up(site, minio, usb, keys)
            kill_the_running_node(site)
            if scale >= 1:  # it waits several minutes for retries and alerts
                lose_both_destinations(site, disk, usb, alerts[1], stack)
            site.put("last")
            for name in ("offsite", "usb"):
                site.schedule("run", name, "--wait")
            assert json.loads(site.schedule("run", "offsite", "--verify", "--wait", "--json"))["state"] == "ok"
            expected = picture(site.cluster.client("n3"))
        finally:
            site.cluster.stop()
        assert files_with(tmp_path / "data", minio.secret_key.encode()) == []
        assert len(list((usb / "backup" / "backups").iterdir())) == 2
        for name, source in (("usb", usb / "backup"), ("offsite", url)):
            restore(site, tmp_path / f"from-{name}", source, name, keys, expected)


def set_up(site: Site, minio: stores.Store, usb: Path, keys: dict[str, str]) -> None:
    site.put("first")
    with pytest.raises(AssertionError, match=r"cannot back up there.*SignatureDoesNotMatch|cannot back up there.*403"):
        site.schedule("set", f"{minio.url}/backups/house", BACKUP_KEYS=f"{minio.access_key}:wrong")
    site.schedule("set", "s3://backups/house", "--name", "offsite", "--keep", 2, AWS_ENDPOINT_URL=minio.url, **keys)
    site.schedule("set", usb / "backup", "--name", "usb", "--every", "1m", "--keep", 2)
    site.wait("both have a backup", lambda: all(site.state(name)["last_success"] for name in ("offsite", "usb")))
    assert site.metric("mys3d_backup_last_success_timestamp_seconds", "offsite") > time.time() - 300
    mys3d("rotate", "--data", site.cluster.data)


def kill_the_running_node(site: Site) -> None:
    """The directory is n3's, so the bucket has to be written by another node."""
    site.schedule("pause", "usb")
    site.wait("no run is in progress", lambda: not site.state("usb")["running"])
    victim = site.state("offsite")["last"]["node"]
    site.put("second")
    pid = site.catch_run("offsite", victim)
    assert site.state("offsite")["running"]["node"] == victim
    site.cluster.command("dev", "kill", victim)
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGCONT)
    site.wait("the process of the killed node has ended", lambda: has_ended(pid), 30)
    state = site.wait_for_backup("offsite", "another node has made the backup")
    assert (state["last"]["node"] != victim, state["state"]) == (True, "ok")
    assert site.cluster.command("dev", "start", victim, timeout=200).returncode == 0
    site.schedule("resume", "usb")


def lose_both_destinations(site: Site, disk: Path, usb: Path, received: list[Any], stack: ExitStack) -> None:
    names = ("offsite", "usb")
    site.put("third")
    pid = site.catch_run("usb", "n3")
    subprocess.run(["umount", "--lazy", str(usb)], check=True)
    os.kill(pid, signal.SIGCONT)
    with minio_stopped(stack):
        site.schedule("run", "offsite")
        site.wait("both fail", lambda: all(site.state(name)["state"] == "failing" for name in names))
        status = run_mys3d("status", "--data", str(site.cluster.data))
        print(status.stdout)
        assert (status.returncode, "mounted?" in status.stdout, list(usb.iterdir())) == (0, True, [])
        assert [site.metric("mys3d_backup_last_failed", name) for name in names] == [1, 1]
        site.wait("the webhook has both", lambda: all(("firing", "backup-fails", name) in received for name in names))
    subprocess.run(["mount", "--bind", str(disk), str(usb)], check=True)
    site.wait("both work again", lambda: all(site.state(name)["state"] == "ok" for name in names))
    assert [site.metric("mys3d_backup_last_failed", name) for name in names] == [0, 0]
    site.wait(
        "the webhook has their end", lambda: all(("resolved", "backup-fails", name) in received for name in names)
    )


def restore(site: Site, data: Path, source: object, name: str, keys: dict[str, str], expected: Any) -> None:
    """The new cluster has all objects, and leaves the destinations alone until a schedule is resumed."""
    facts, port = site.cluster.facts, free_port_run(1)
    root = {"MYS3D_ACCESS_KEY": facts["access_key"], "MYS3D_SECRET_KEY": facts["secret_key"]}
    mys3d("restore", source, "--data", data, "--port", port, "--bind", "127.0.0.1", "--yes", **keys, **root)
    with Node(name, data, port) as node:
        node.launch("start", "--data", data, TIED_TO_PIPE)
        site.wait(f"the cluster from {name} serves", lambda: "serves S3" in node.output())
        assert picture(s3_client(f"http://127.0.0.1:{port}", *root.values())) == expected
        status = json.loads(mys3d("status", "--json", "--data", data))
        assert [(each["state"], each["last"]) for each in status["backups"]] == [("paused", None)] * 2
        assert [each["template"] for each in status["problems"]].count("backup-restored") == 2
        mys3d("backup", "schedule", "resume", name, "--data", data)
        assert json.loads(mys3d("backup", "schedule", "run", name, "--wait", "--json", "--data", data))["last_success"]
