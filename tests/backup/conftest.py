"""A small cluster of fakes, and what a backup asks of it."""

from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Any, Final

import pytest
from msgspec.structs import replace

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.users import create_key, create_user
from mys3d.admin.calls import BackupHold
from mys3d.auth.keychain import openers_of
from mys3d.backup import sealing, taking
from mys3d.backup.format import COPIES, Manifest, Secrets, manifest_file, write_manifest
from mys3d.backup.manifests import backups_in
from mys3d.backup.places import FileInfo, Folder, Place
from mys3d.backup.repairing import Repair
from mys3d.backup.verifying import Report, Verification
from mys3d.duties.membership.key_rotation import write_down
from mys3d.engine.budget import BufferBudget
from mys3d.errors import Unavailable
from mys3d.model.body import BlobRef
from mys3d.model.digest import digest_of
from mys3d.model.names import AccessKey
from mys3d.registry import queries
from mys3d.registry.commands import PutCredential
from mys3d.registry.transaction import Overlay, Reader
from tests.grid import finisher, make_grid, make_keychain, papers_of, pieces, put_object
from tests.node.conftest import config_of

__all__ = ["config_of", "finisher", "make_grid", "make_keychain", "papers_of", "pieces"]

ROOT, SECRET = AccessKey("AKIAROOT"), "root's secret"
CLUSTER_KEY = bytes(32)


@dataclass
class Origin:
    """A cluster with objects. Implements backup.taking.Source."""

    rows: Reader
    store: Callable[[str, bytes], Awaitable[None]]
    held: dict[bytes, bytes] = field(default_factory=dict)
    holds_count: int = 0
    asked: list[int] = field(default_factory=list)  # how many blobs at a time
    fails_after: int = 1_000_000
    has_hard_disks: bool = False

    def hold(self, *, freezes: bool) -> BackupHold:
        self.holds_count += 1
        return BackupHold(600, 7, 1, [("1.sst", 5), ("CURRENT", 2)])

    def piece(self, snapshot: int, file: int, start: int, stop: int) -> bytes:
        assert snapshot == 7
        return (b"first", b"ok")[file][start:stop]

    def positions(self, blobs: Sequence[BlobRef]) -> Sequence[int]:
        order = list(self.held) if self.has_hard_disks else []
        return [order.index(blob.digest) + 1 if blob.digest in order else 0 for blob in blobs] if order else []

    def blobs(self, blobs: Sequence[BlobRef]) -> bytes:
        self.asked.append(len(blobs))
        if len(self.asked) > self.fails_after:
            raise KeyboardInterrupt
        if any(blob.digest not in self.held for blob in blobs):
            raise Unavailable("no holder answered")
        return b"".join(self.held[blob.digest] for blob in blobs)


@pytest.fixture
async def origin(make_grid: Any, make_keychain: Any, pieces: Any, finisher: Any) -> Origin:
    """One node with root's key, a user with a key, and twenty objects."""
    grid = await make_grid(1)
    ports = grid[0].ports
    keys = make_keychain(ports)
    await write_down(ports, keys)
    sealed = keys.vault.seal(ROOT, SECRET, bytes(12))
    await ports.registry.propose(PutCredential(ROOT, sealed, "root", True, False, keys.vault.generation))
    await create_user(ports, calls.CreateUser("ann"))
    await create_key(ports, keys.vault, calls.CreateKey("ann"))

    async def store(key: str, data: bytes) -> None:
        made.held[digest_of(data)] = data
        await put_object(ports, BufferBudget(), pieces(data), frozenset(), finisher(grid, key))

    made = Origin(ports.registry.view(), store)
    for number in range(20):
        await store(f"k{number}", f"body {number}".encode() * 100)
    return made


class Memory:
    """A destination in memory. Implements backup.places.Place."""

    def __init__(self, files: dict[str, bytes] | None = None) -> None:
        self.data = dict(files or {})
        self.read: list[str] = []
        self.before_change: Callable[[], None] = lambda: None

    def get(self, name: str) -> bytes | None:
        self.read.append(name)
        return self.data.get(name)

    def get_range(self, name: str, start: int, stop: int) -> bytes | None:
        return self.data[name][start:stop] if name in self.data else None

    def put(self, name: str, data: bytes) -> None:
        self.before_change()
        self.data[name] = data

    def names(self, prefix: str) -> list[str]:
        return sorted(name for name in self.data if name.startswith(prefix))

    def files(self, prefix: str) -> dict[str, FileInfo]:
        return {name: FileInfo(len(self.data[name]), 0.0) for name in self.names(prefix)}

    def remove(self, name: str) -> None:
        self.before_change()
        self.data.pop(name, None)

    def sync(self) -> None:
        return

    def keeps_versions(self) -> bool:
        return False


DAMAGES: Final = ("flip", "truncate", "delete")


def damage(place: Place, file: str, how: str = "flip", at: int | None = None) -> None:
    """Flip a bit, cut the file there, or delete it. `at`: None for the middle."""
    data = place.get(file)
    assert data is not None
    at = len(data) // 2 if at is None else at
    if how == "delete":
        place.remove(file)
    else:
        place.put(file, data[:at] + (bytes([data[at] ^ 1]) + data[at + 1 :] if how == "flip" else b""))


def quiet(*_: object) -> None: ...


def run(
    origin: Origin, place: Place, *, has_blobs: bool = True, reread_days: int | None = 0
) -> tuple[taking.Plan, Manifest, Repair]:
    """What the command does; unless it is told to, without reading older files."""
    with taking.working_in(place, quiet) as lock:
        work = taking.Backup(origin, Overlay(origin.rows), place, taking.Going(origin, lock), has_blobs=has_blobs)
        if reread_days != 0:
            work.reread(reread_days, lambda _: quiet)
        plan = work.plan()
        secrets = _sealed(tuple(openers_of(queries.keyring(origin.rows), CLUSTER_KEY)))
        return plan, work.write(plan, secrets, quiet), work.repair


def take(origin: Origin, where: Path | Place, *, has_blobs: bool = True) -> tuple[taking.Plan, Manifest]:
    return run(origin, Folder(where) if isinstance(where, Path) else where, has_blobs=has_blobs)[:2]


def planned(origin: Origin, place: Place) -> Manifest:
    """What a dry run expects."""
    work = taking.Backup(origin, Overlay(origin.rows), place, taking.Going(origin, None), has_blobs=True)
    return work.manifest(work.plan(), Secrets("", b"", b""))


@cache
def _sealed(openers: tuple[bytes, ...]) -> Secrets:
    return sealing.seal(openers, ROOT, SECRET)


def verify(place: Place, *, reads_data: bool = True, name: str | None = None, records: bool = True) -> Report:
    check = Verification(place, backups_in(place), name, quiet)
    check.check_metadata()
    check.check_packs(lambda _: quiet, quiet, reads_data=reads_data)
    if records:
        check.record_damage()
    return check.report


def states(place: Place) -> list[str]:
    """Of all backups, oldest first."""
    return [each.state for each in verify(place, records=False).backups]


def as_release_0_2(place: Memory) -> None:
    """Leave one copy of each file."""
    for manifest in backups_in(place).readable:
        place.put(manifest_file(manifest.name), write_manifest(replace(manifest, has_copies=False, level=2)))
    for file in place.names(COPIES):
        place.remove(file)


@pytest.fixture
def small_files(monkeypatch: pytest.MonkeyPatch) -> None:
    """Packs of five blobs, and several row files."""
    monkeypatch.setattr(limits, "backup_read_blobs_max", 5)
    monkeypatch.setattr(limits, "backup_pack_bytes", 1)
    monkeypatch.setattr(limits, "backup_chunk_bytes_max", 1_200)


@pytest.fixture
async def one(origin: Origin, small_files: None) -> Memory:
    """A destination with one backup of four packs."""
    place = Memory()
    take(origin, place)
    return place


@pytest.fixture
async def three(origin: Origin, one: Memory) -> Memory:
    """A destination with three backups: most of what the first one has is not needed by the others."""
    for number in range(14):
        await origin.store(f"k{number}", f"another body {number}".encode() * 100)
    take(origin, one)
    await origin.store("k0", b"the last one" * 100)
    take(origin, one)
    return one
