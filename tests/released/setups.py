"""What release 0.12 added: compression and snapshots, on four erasure-coded disks and on two machines with a witness.

Invariant: `check_history` holds of the release itself before its directories are packed.
"""

import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Any, Final

from tests.harness.clients import READY_SECONDS, AskedNode
from tests.harness.software import Software
from tests.harness.waiting import eventually
from tests.released.contents import BLOB, MIB, put

CODED: Final = "coded"  # the folder of the four disks
CODED_BACKUP: Final = "coded-backup"
WITNESSED: Final = "witnessed"  # the folder of three nodes, of which the last is the witness
ROOT_KEY: Final = {"access_key": "RELEASED", "secret_key": "the-secret-of-a-release"}
KEY_SETTINGS: Final = {f"MYS3D_{name.upper()}": value for name, value in ROOT_KEY.items()}

PLAIN: Final = "uncompressed"
COMPRESSED: Final = "compressed"
SNAPSHOT: Final = "monday"
THEN: Final = {"kept": BLOB[: MIB + 1], "replaced": BLOB[1:600_000], "deleted": BLOB[:70_000], "small": b"small"}
NOW: Final = {"kept": THEN["kept"], "replaced": BLOB[2:700_000], "small": b"small", "added": BLOB[:20_000]}


def fill_history(node: AskedNode, root_key: dict[str, str]) -> None:
    """Two buckets that hold NOW, each with a snapshot that holds THEN."""
    root = node.client(**root_key)
    for bucket in (PLAIN, COMPRESSED):
        root.create_bucket(Bucket=bucket)
        node.ask("compression-set", bucket=bucket, enabled=bucket == COMPRESSED)
        for key, body in THEN.items():
            put(root, bucket, key, body)
        node.ask("snapshot-create", bucket=bucket, name=SNAPSHOT)
        root.delete_object(Bucket=bucket, Key="deleted")
        for key in ("replaced", "added"):
            put(root, bucket, key, NOW[key])


def check_history(node: AskedNode, root_key: dict[str, str]) -> None:
    root = node.client(**root_key)
    for bucket in (PLAIN, COMPRESSED):
        assert objects_of(root, bucket) == NOW
        assert objects_of(root, f"sthree-{bucket}--{SNAPSHOT}") == THEN
        piece = root.get_object(Bucket=bucket, Key="kept", Range="bytes=65000-139999")["Body"].read()
        assert piece == NOW["kept"][65_000:140_000]
    (blob,) = node.ask("xray", bucket=COMPRESSED, key="kept")["blobs"]
    assert blob["size"] < len(NOW["kept"]) // 10


def objects_of(client: Any, bucket: str) -> dict[str, bytes]:
    keys = [each["Key"] for each in client.list_objects_v2(Bucket=bucket)["Contents"]]
    return {key: client.get_object(Bucket=bucket, Key=key)["Body"].read() for key in keys}


def is_coded(node: AskedNode) -> bool:
    return all(blob["is_coded"] for blob in node.ask("xray", bucket=PLAIN, key="kept")["blobs"])


def coded_node(folder: Path) -> AskedNode:
    disks = tuple(folder / CODED / f"disk{number}" for number in range(1, 5))
    return AskedNode("n1", disks[0], disks=disks)


def witnessed_nodes(folder: Path) -> list[AskedNode]:
    return [AskedNode(name, folder / WITNESSED / name) for name in ("n1", "n2", "witness")]


def wait_until_healthy(node: AskedNode, voters_count: int) -> None:
    def is_healthy() -> bool:
        status = node.status()
        voters = [each for each in status["nodes"] if each["role"] in ("leader", "follower")]
        return (status["health"], len(voters), status["layout"]["in_transition"]) == ("healthy", voters_count, False)

    eventually(is_healthy, READY_SECONDS, "the cluster is healthy", 0.5)


def write_coded(software: Software, folder: Path) -> None:
    with coded_machine(software, folder) as node:
        node.say("backup", str(folder / CODED_BACKUP))
        node.stop()
        copy_disks(node, folder)


def copy_disks(node: AskedNode, folder: Path) -> AskedNode:
    (folder / CODED).mkdir(parents=True)
    subprocess.run(["cp", "--archive", *node.disks, folder / CODED], check=True)
    return coded_node(folder)


@contextmanager
def coded_machine(software: Software, folder: Path) -> Iterator[AskedNode]:
    with on_own_disks(software, node := coded_node(folder / "mounted")):
        fill_history(node, ROOT_KEY)
        check_history(node, ROOT_KEY)
        assert is_coded(node)
        yield node


@contextmanager
def on_own_disks(software: Software, node: AskedNode, **settings: str) -> Iterator[None]:
    """Run a node until it is healthy. Needs root: only separate file systems count as disks."""
    with ExitStack() as ending:
        for disk in node.disks:
            disk.mkdir(parents=True)
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=2g,mode=700", "none", disk], check=True)
            ending.callback(subprocess.run, ["umount", disk], check=True)
        ending.callback(node.kill)
        node.start(software=software, **KEY_SETTINGS, **settings)
        node.wait_until_ready()
        wait_until_healthy(node, 1)
        yield


def write_witnessed(software: Software, folder: Path) -> None:
    with witnessed_cluster(software, folder) as nodes:
        for node in nodes:
            node.stop()
            node.log.unlink()


@contextmanager
def witnessed_cluster(software: Software, folder: Path) -> Iterator[list[AskedNode]]:
    first, _, witness = nodes = witnessed_nodes(folder)
    first.data.parent.mkdir()
    with ExitStack() as ending:
        for node in nodes:
            ending.callback(node.kill)
            token = None if node is first else first.say("token").strip()
            node.start(*(["--witness"] if node is witness else []), token=token, software=software, **KEY_SETTINGS)
            node.wait_until_ready()
        wait_until_healthy(first, 3)
        fill_history(first, ROOT_KEY)
        check_history(witness, ROOT_KEY)
        yield nodes
