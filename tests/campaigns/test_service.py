"""`mys3d service install` under a real systemd, with reboots: docs/start/home-server.md as printed, and odd setups."""

import json
import os
import signal
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from random import Random
from shlex import quote
from typing import Any

import pytest

from tests.campaigns.container import Container, System, container, install_system
from tests.clients.cache import NotInstallable
from tests.harness.disks import NotHere
from tests.harness.waiting import eventually
from tests.outside.stores import Store
from tests.system.pages import blocks_of

pytestmark = pytest.mark.campaign

WAIT_SECONDS = 240.0
ROOT_KEY = ("admin", "a-secret-of-minio")
MINIO_FILE = """\
MINIO_VOLUMES="/mnt/disk{{1...4}}"
MINIO_OPTS="--console-address :9001"
MINIO_ROOT_USER={}
MINIO_ROOT_PASSWORD={}
MINIO_UPDATE=off
""".format(*ROOT_KEY)
MINIO_UNIT = """\
[Service]
User=minio-user
EnvironmentFile=-/etc/default/minio
ExecStart=/usr/local/bin/minio server $MINIO_OPTS $MINIO_VOLUMES
[Install]
WantedBy=multi-user.target
"""
OBJECTS = {f"object-{size}": Random(size).randbytes(size) for size in (10, 20_000, 700_000, 9_000_000)}
MINIO_FILES = "find /mnt/disk? -name .mys3d -prune -o -printf '%p %u %g %m\\n' | sort"


@pytest.fixture(scope="module")
def system() -> System:
    """Its scope makes pytest install it before a test enters the sandbox, which has no network."""
    try:
        return install_system()
    except NotInstallable as reason:
        pytest.skip(str(reason))


@pytest.fixture
def box(system: System, own_world: Path, tmp_path: Path) -> Iterator[Container]:
    with ExitStack() as stack:
        try:
            made = stack.enter_context(container(system, own_world, tmp_path / "container.log"))
        except NotHere as reason:
            pytest.skip(str(reason))
        yield made


@pytest.fixture
def webhook(own_world: Path) -> Iterator[tuple[str, list[str]]]:
    """Its URL, and what it has received."""
    received: list[str] = []

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            received.append(self.rfile.read(int(self.headers["Content-Length"])).decode())
            self.send_response(204)
            self.end_headers()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}/", received
        server.shutdown()


def client(region: str = "us-east-1", port: int = 9000) -> Any:
    return Store("", "", f"http://127.0.0.1:{port}", *ROOT_KEY, region).s3()


def fill(s3: Any) -> None:
    s3.create_bucket(Bucket="photos")
    for key, body in OBJECTS.items():
        s3.put_object(Bucket="photos", Key=key, Body=body)


def check_objects(s3: Any) -> None:
    for key, body in OBJECTS.items():
        assert s3.get_object(Bucket="photos", Key=key)["Body"].read() == body, key


def wait_for(box: Container, health: str, in_service: int) -> None:
    """By the command line, which has to find the node by itself."""
    began, said = time.monotonic(), [""]

    def is_so() -> bool:
        done = box.attempt("mys3d status --json")
        said[0] = done.stdout + done.stderr
        status = json.loads(done.stdout or "{}")
        disks = [each for node in status.get("nodes", []) for each in node["disk"]["directories"]]
        return status.get("health") == health and sum(not each["offline"] for each in disks) == in_service

    try:
        eventually(is_so, WAIT_SECONDS, f"it is {health} with {in_service} disks", 2.0)
    except AssertionError as error:
        raise AssertionError(f"{error}\n{box.attempt('mys3d status').stdout}{said[0][:500]}\n{box.journal()}") from None
    print(f"{health} with {in_service} disks after {time.monotonic() - began:.0f} s", flush=True)


def main_pid(box: Container) -> str:
    return box.run("systemctl show --value --property=MainPID mys3d")


def hint_of(box: Container, words: str) -> str:
    """The command that a refusal tells root to run."""
    done = box.attempt(f"mys3d {words} --yes")
    assert done.returncode == 7 and "run as root: " in done.stderr, done.stderr
    return done.stderr.partition("run as root: ")[2].strip()


def interrupt(node: Any) -> None:
    os.killpg(node.pid, signal.SIGINT)
    node.wait(WAIT_SECONDS)


def run_minio(box: Container, program: Path) -> None:
    box.share(program, "/usr/local/bin/minio")
    box.write("/etc/default/minio", MINIO_FILE)
    box.write("/etc/systemd/system/minio.service", MINIO_UNIT)
    box.boot()
    box.run("useradd -r -m minio-user; chown minio-user: /mnt/disk?; rmdir /mnt/disk?/lost+found")
    box.run("systemctl enable --now minio")
    box.run("curl -fs --retry 60 --retry-delay 1 --retry-all-errors http://127.0.0.1:9000/minio/health/cluster")
    fill(client())


def test_from_a_running_minio_to_a_service_that_survives_reboots_and_a_lost_disk(
    minio_program: Path, box: Container, webhook
) -> None:
    beside, copy, cut_over, again, install, protect, replace = blocks_of("start/home-server.md", "sh")
    for name in ("disk1", "disk2", "disk3", "disk4", "backup"):
        box.add_disk(name, f"/mnt/{name}")
    box.add_disk("spare")
    run_minio(box, minio_program)
    box.install_mys3d("/opt/mys3d")
    box.run("ln -s /opt/mys3d/bin/mys3d /usr/local/bin/mys3d")

    node = box.start_node(beside)
    assert [each["Name"] for each in client().list_buckets()["Buckets"]] == ["photos"]
    box.type(copy, *ROOT_KEY, "y")
    box.type(cut_over, *ROOT_KEY, "y", "y")
    of_minio = box.run(MINIO_FILES)
    interrupt(node)
    node = box.start_node(again)
    box.run("systemctl enable minio")
    assert (
        "would take port 9000 at the next boot" in box.attempt("mys3d service install --data /mnt/disk3/.mys3d").stderr
    )
    box.run("systemctl disable minio")
    print(box.type(install.replace("mys3d status", "mys3d status || test $? = 8"), "y"))
    node.wait(WAIT_SECONDS)
    assert box.run(MINIO_FILES) == of_minio
    assert box.run("find /mnt/disk?/.mys3d /var/lib/mys3d-nodes ! -user mys3d") == ""
    readable = f"runuser -u nobody -- grep -rls {ROOT_KEY[1]} /etc /var /run /mnt/disk?/.mys3d; true"
    assert box.run(f"set +e; {readable}").split() == ["/etc/default/minio"]  # as it was before
    pid = main_pid(box)
    assert "nothing to do" in box.type("mys3d service install") and main_pid(box) == pid
    print(box.type(protect, webhook[0]))
    assert len(webhook[1]) == 1
    check_configuration(box)
    start_by_hand(box)

    box.reboot()
    wait_for(box, "healthy", 4)
    check_objects(client("another-region-1"))  # which only MinIO's habits allow
    take_back_late_disks(box)

    box.unplug("disk1")
    box.reboot()
    wait_for(box, "degraded", 3)
    check_objects(client())
    webhook[1].clear()
    eventually(lambda: any("/mnt/disk1" in each for each in webhook[1]), WAIT_SECONDS, "an alert arrives")
    box.plug("disk1", "spare")
    words = "disk replace /mnt/disk1/.mys3d --data /mnt/disk2/.mys3d"
    assert "nothing is mounted" in box.attempt(f"mys3d {words} --dry-run").stderr
    box.run("mount /mnt/disk1")
    assert hint_of(box, words) == "install -d -o mys3d -m 700 /mnt/disk1/.mys3d"
    print(box.type(replace, "y"))
    box.unplug("disk2", "disk3")
    box.reboot()
    wait_for(box, "degraded", 2)
    check_objects(client())


def check_configuration(box: Container) -> None:
    said = box.run("mys3d config check")
    assert "this is the configuration of mys3d.service" in said and "data       /mnt/disk1/.mys3d\n" in said, said
    box.run("echo MYS3D_PORT=none > /etc/mys3d/.env")
    assert box.attempt("mys3d config check").returncode == 3
    box.run("rm /etc/mys3d/.env; cd /; runuser -u nobody -- env HOME=/nonexistent mys3d config check")


def start_by_hand(box: Container) -> None:
    """Root is refused, and the manual's command leaves nothing that the service cannot use."""
    box.run("systemctl stop mys3d")
    refused = box.attempt("mys3d start --data /mnt/disk2/.mys3d")
    assert (refused.returncode, "systemctl start mys3d.service" in refused.stderr) == (7, True), refused.stderr
    node = box.start_node(next(block for block in blocks_of("deploy/systemd.md", "sh") if "runuser" in block))
    check_objects(client())
    interrupt(node)
    assert box.run("find /mnt/disk?/.mys3d /var/lib/mys3d-nodes ! -user mys3d") == ""
    box.run("systemctl start mys3d")
    wait_for(box, "healthy", 4)


def take_back_late_disks(box: Container) -> None:
    """Three disks are missing at boot. The node starts once the second is there, and takes the others as they come."""
    box.unplug("disk1", "disk2", "disk4")
    box.reboot()
    restarts = "systemctl show --value --property=NRestarts mys3d"
    eventually(lambda: int(box.run(restarts)) >= 2, WAIT_SECONDS, "the start was refused twice", 2.0)
    box.plug("disk4")
    box.run("mount /mnt/disk4")
    wait_for(box, "degraded", 2)
    pid = main_pid(box)
    client().put_object(Bucket="photos", Key="meanwhile", Body=OBJECTS["object-700000"])
    assert box.run("find /mnt/disk1 /mnt/disk2 -mindepth 1") == ""
    box.plug("disk1"), box.plug("disk2")
    box.run("mount /mnt/disk1; mount /mnt/disk2")
    wait_for(box, "healthy", 4)
    assert main_pid(box) == pid
    check_objects(client())


def test_the_node_of_an_ordinary_account_with_odd_paths(box: Container) -> None:
    first, second = '/data/my "disk" 100%h $HOME', "/data/zweite-Platte ü\\x"
    box.add_disk("first", first), box.add_disk("second", second)
    box.boot()
    box.install_mys3d("/opt/mys3d"), box.install_mys3d("/root/venv")
    box.run(f"ln -s /opt/mys3d/bin/mys3d /usr/local/bin; useradd -m pi; chown pi {quote(first)} {quote(second)}")
    box.write("/home/pi/cluster.toml", '[s3]\ndomain = "s3.home"\n')
    box.write("/etc/default/minio", "MINIO_VOLUMES=http://n{1...4}/data\nMINIO_PROMETHEUS_AUTH_TYPE=public\n")
    secrets = "MYS3D_METRICS_TOKEN=a-secret-token MYS3D_ACCESS_KEY={} MYS3D_SECRET_KEY={}".format(*ROOT_KEY)
    node = box.start_node(f"cd /home/pi; {secrets} runuser -u pi -- mys3d server {quote(first)} {quote(second)}")
    fill(client())

    sudo = "export SUDO_UID=$(id -u pi); "
    refused = box.attempt(f"/root/venv/bin/mys3d service install --yes --data {quote(first)}")
    assert (refused.returncode, "mys3d cannot run /root/venv/bin/mys3d" in refused.stderr) == (7, True), refused.stderr
    assert box.attempt(f"mys3d service install --data {quote(second)}").returncode == 7  # no one has agreed
    assert box.attempt("id mys3d || test -e /etc/mys3d").returncode != 0 and node.poll() is None
    said = box.type(f"{sudo} mys3d service install", "y")
    print(said)
    assert 's3.domain = "s3.home"' in said and "s3.metrics_open = true" in said and "a-secret" not in said
    box.run("curl -fs -H 'Authorization: Bearer a-secret-token' http://127.0.0.1:9001/metrics")
    mounts = box.run(f"systemd-escape --path --suffix=mount {quote(first)} {quote(second)}").split()
    assert all(f"After: {name}" in box.run("systemd-analyze dump mys3d.service") for name in mounts)

    box.run("sed -i 's/^.s3.$/&\\nport = 80/' /etc/mys3d/cluster.toml")
    assert "mys3d.service.before-1" in box.type(f"{sudo} mys3d service install", "y")
    for slot, point in (("first", first), ("second", second)):
        box.unplug(slot)
        box.reboot()
        wait_for(box, "degraded", 1)
        box.plug(slot)
        box.run(f'test -z "$(ls -A {quote(point)})"; mount {quote(point)}')
        wait_for(box, "healthy", 2)
        check_objects(client(port=80))


def test_a_node_that_has_joined_a_cluster_and_gets_further_disks(box: Container) -> None:
    for name, point in (("first", "/mnt/first"), ("open", "/mnt/open"), ("closed", "/mnt/it's"), ("far", "/far")):
        box.add_disk(name, point)
    box.boot()
    box.install_mys3d("/opt/mys3d")
    box.run("ln -s /opt/mys3d/bin/mys3d /usr/local/bin; useradd -m pi; chown pi /mnt/first; chmod 700 /mnt/it*")
    elsewhere = "export MYS3D_STATE=/root/state MYS3D_BIND=127.0.0.1;"  # the other members stand for other machines
    founder = f"{elsewhere} mys3d start --data /srv/one --name one --port 9100"
    one = box.start_node("export MYS3D_ACCESS_KEY={} MYS3D_SECRET_KEY={}; ".format(*ROOT_KEY) + founder)
    fill(client(port=9100))
    token = "mys3d token --data /srv/one"
    join = "runuser -u pi -- env MYS3D_BIND=127.0.0.1 mys3d join - --data /mnt/first --name two --zone attic"
    node = box.start_node(f"cd /home/pi; {token} | {join}")
    witness = "mys3d join - --witness --data /srv/three --name three --port 9200"
    three = box.start_node(f"{token} | ({elsewhere} {witness})")
    assert "is missing" not in box.run(f"{elsewhere} mys3d service install --dry-run --data /srv/three")

    print(box.type("SUDO_UID=$(id -u pi) mys3d service install", "y"))
    node.wait(WAIT_SECONDS)
    assert box.run("find /mnt/first ! -user mys3d ! -name lost+found") == ""
    data = "--data /mnt/first"
    for point in ("/mnt/open", quote("/mnt/it's")):
        box.run(hint_of(box, f"disk add {point} {data}"))
        box.run(f"mys3d disk add {point} {data} --yes")
    assert "ReadWritePaths=" in box.attempt(f"mys3d disk add /far {data} --yes").stderr

    interrupt(one), interrupt(three)  # a shutdown stops them with SIGSTOP, after which nsenter would never end
    box.reboot()  # the service is the first member to start, and waits for a majority
    box.start_node(founder)
    eventually(lambda: "serves S3 at" in box.run("journalctl -b -u mys3d"), WAIT_SECONDS, "the service serves", 2.0)
    client().put_object(Bucket="photos", Key="afterwards", Body=b"it votes and stores")
    check_objects(client())
    members = {each["name"]: each for each in json.loads(box.attempt(f"mys3d status --json {data}").stdout)["nodes"]}
    assert (sorted(members), members["two"]["zone"]) == (["one", "three", "two"], "attic")
    assert [each["offline"] for each in members["two"]["disk"]["directories"]] == [""] * 3
