"""What release 0.13 added, on two SSDs and two hard disks: stamps, tiering, appends, and locked and held snapshots.

Invariant: `check` holds of the release itself before its directories are packed, and on any later date.
"""

import subprocess
import time
from pathlib import Path
from typing import Any, Final

from tests.harness.clients import READY_SECONDS, AskedNode
from tests.harness.software import Software
from tests.harness.waiting import eventually
from tests.released.contents import BLOB, MIB, put
from tests.released.setups import ROOT_KEY, objects_of, on_own_disks

TIERED: Final = "tiered"  # the folder of the four disks
TIERED_BACKUP: Final = "tiered-backup"

LOGS: Final = "logs"  # a bucket with appended objects, and a snapshot from between the appends
LOCKED: Final = "audit"  # that snapshot
LOCK_DAYS: Final = 366
ATTACKED: Final = "attacked"  # a bucket with a locking schedule, whose alarm holds a snapshot
PIECES: Final = (b"started\n", BLOB[:70_000], BLOB[1 : MIB + 1], b"stopped\n")
THEN: Final = {"app.log": b"".join(PIECES[:2]), "small": BLOB[:20_000], "large": BLOB[2 : 2 * MIB]}
NOW: Final = THEN | {"app.log": b"".join(PIECES)}
BEFORE_THE_ATTACK: Final = {"precious": BLOB[3:30_000]}


def node_in(folder: Path) -> AskedNode:
    disks = tuple(folder / TIERED / name for name in ("ssd1", "ssd2", "hdd1", "hdd2"))
    return AskedNode("n1", disks[0], disks=disks)


def write(software: Software, folder: Path) -> dict[str, Any]:
    """Write the disks and their backup. Return the time, and the snapshots as the release listed them then."""
    node = node_in(folder / "mounted")
    with on_own_disks(software, node, MYS3D_DISK_CLASSES=",".join(f"{disk}={disk.name[:3]}" for disk in node.disks)):
        fill(node, ROOT_KEY)
        check(node, ROOT_KEY)
        assert node.ask("disk-tiering-status")["state"] == "on"
        snapshots = node.ask("snapshot-list")
        node.say("backup", str(folder / TIERED_BACKUP))
        node.stop()
        (folder / TIERED).mkdir()
        subprocess.run(["cp", "--archive", *node.disks, folder / TIERED], check=True)
    return {"written_at": int(time.time()), "snapshots": snapshots}


def fill(node: AskedNode, root_key: dict[str, str]) -> None:
    root = node.client(**root_key)
    root.create_bucket(Bucket=LOGS)
    for key in ("small", "large"):
        put(root, LOGS, key, THEN[key])
    for count, piece in enumerate(PIECES):
        if count == 2:
            node.ask("snapshot-create", bucket=LOGS, name=LOCKED, lock_seconds=LOCK_DAYS * 86_400)
        root.put_object(Bucket=LOGS, Key="app.log", Body=piece, WriteOffsetBytes=sum(map(len, PIECES[:count])))
    root.create_bucket(Bucket=ATTACKED)
    put(root, ATTACKED, "precious", BEFORE_THE_ATTACK["precious"])
    node.ask("snapshot-schedule", bucket=ATTACKED, daily=2, daily_lock_seconds=2 * 86_400, time_zone="Europe/Berlin")
    eventually(lambda: _attacked(node)["snapshots"], READY_SECONDS, "the schedule has taken a snapshot")
    root.delete_object(Bucket=ATTACKED, Key="precious")
    eventually(lambda: _attacked(node)["alarm"], READY_SECONDS, "the alarm is raised")


def check(node: AskedNode, root_key: dict[str, str]) -> None:
    root = node.client(**root_key)
    assert objects_of(root, LOGS) == NOW
    assert objects_of(root, f"sthree-{LOGS}--{LOCKED}") == THEN
    across_appends = root.get_object(Bucket=LOGS, Key="app.log", Range="bytes=5-70099")["Body"].read()
    assert across_appends == NOW["app.log"][5:70_100]
    (held,) = (each for each in _attacked(node)["snapshots"] if each["is_held"])
    assert objects_of(root, held["read_as"]) == BEFORE_THE_ATTACK


def _attacked(node: AskedNode) -> Any:
    return node.ask("snapshot-list", bucket=ATTACKED)["buckets"][0]
