"""Inventories: lists of the objects in a bucket, made every day or week.

Invariant: a list is made file by file, and how far it has come is stored after each, so another leader continues there.
Rows are read a page at a time with rests between, and no list is held in memory. A list that the target refuses, or
that its author may no longer make, is tried again after an hour, and the log says why.
Source: S3 User Guide, "Cataloging and analyzing your data with S3 Inventory".
"""

import zlib
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from functools import lru_cache, partial
from typing import Any, Final, NamedTuple

import msgspec
import structlog
import trio
from msgspec.structs import replace

from mys3d import limits
from mys3d.auth import authors, needs
from mys3d.auth.needs import Need
from mys3d.auth.vault import Vault
from mys3d.duties.buckets.report_objects import deliver, each, needs_to_deliver, origin_of, target_now
from mys3d.duties.duty import Duty
from mys3d.engine.budget import BufferBudget
from mys3d.engine.hashing import MD5
from mys3d.errors import Rejected, S3Error, Unavailable
from mys3d.messages import Message
from mys3d.model.authors import Author
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketId, Instant, UserId, VersionId
from mys3d.policy.decide import Resource
from mys3d.policy.delivery import Service
from mys3d.ports import Ports
from mys3d.registry import listing, queries, replica_status
from mys3d.registry.documents import Document
from mys3d.registry.lifecycle import LIFECYCLE
from mys3d.registry.listing import Start
from mys3d.registry.owners import owner_element
from mys3d.registry.transaction import Reader
from mys3d.s3 import inventory
from mys3d.s3.inventory import FREQUENCIES, DataFile, InventoryConfiguration

log = structlog.get_logger("mys3d.duties")


class Made(msgspec.Struct, frozen=True, array_like=True):
    """A file of a list that is not finished."""

    name: str
    size: int
    md5: bytes


class Run(msgspec.Struct, frozen=True, array_like=True):
    """The last list of a configuration, or the present one."""

    began_at: Instant
    ended_at: Instant = Instant(0)  # 0: it is not finished
    trouble: str = ""  # why it ended without a list; empty: it is there
    key: str = ""  # the files have everything up to here
    version: VersionId | None = None
    files: tuple[Made, ...] = ()


class Inventory(InventoryConfiguration, frozen=True):
    """A configuration as it is stored."""

    author: Author | None = None  # None: release 0.2 stored it


INVENTORIES: Final = Document("inventory", Inventory)
RUNS: Final = Document("inventory-run", Run)
# Columns that tell more than a listing does, and the permissions for them.
_OF_COLUMNS: Final = {
    "ObjectAccessControlList": "s3:GetObjectAcl",
    "ObjectLockMode": "s3:GetObjectRetention",
    "ObjectLockRetainUntilDate": "s3:GetObjectRetention",
    "ObjectLockLegalHoldStatus": "s3:GetObjectLegalHold",
}


Write = Callable[[str, AsyncIterator[bytes], str], Awaitable[tuple[int, bytes]]]  # key, body, type: size and MD5


class Due(NamedTuple):
    """A list that is to be made, or continued."""

    bucket: Bucket
    configuration: Inventory
    run: Run


def needs_of(reader: Reader, bucket: Bucket, wanted: Inventory, at: Instant) -> Iterator[Need]:
    """What the author needs for a list that begins at this time: to list its source, and to write each of its files."""
    prefix, folder = _prefix(wanted), inventory.folder_of(wanted, bucket.name)
    yield needs.to_list(bucket, prefix, has_versions=wanted.has_versions)
    yield from (Need(action, Resource(bucket, prefix + needs.ANY)) for action in _actions(wanted))
    origin, name = origin_of(reader, bucket), wanted.destination.bucket.name
    for key in (_data(folder, needs.ANY), *_descriptions(folder, at)):
        yield from needs_to_deliver(reader, Service.INVENTORIES, origin, wanted.author, name, key)


def _prefix(wanted: Inventory) -> str:
    return "" if wanted.filter is None else wanted.filter.prefix


def _actions(wanted: Inventory) -> list[str]:
    return sorted({_OF_COLUMNS[name] for name in inventory.columns(wanted) if name in _OF_COLUMNS})


def inventories(ports: Ports, budget: BufferBudget, vault: Vault) -> Duty:
    return Duty(
        ports, "inventories", partial(make_due, ports, budget, vault), limits.inventory_seconds, leader_only=True
    )


async def make_due(ports: Ports, budget: BufferBudget, vault: Vault) -> None:
    """Make all lists that are due. Raises Unavailable, OutcomeUnknown: the next look continues."""
    after: BucketId | None = BucketId(0)
    while after is not None:
        found, after = await ports.registry.scan(partial(_due, after=after, now=ports.clock.now()))
        for due in found:
            await _make(ports, budget, vault, due)


def _due(reader: Reader, after: BucketId, now: Instant) -> tuple[list[Due], BucketId | None]:
    """Some lists that are due, and after which bucket the others are; None: there are no others."""
    buckets, last = INVENTORIES.buckets(reader, after, limits.inventory_buckets_max)
    found = []
    for bucket_id in buckets:
        bucket = queries.bucket_by_id(reader, bucket_id)
        if bucket is None:
            continue
        for name, wanted in INVENTORIES.named(reader, bucket_id).items():
            run = RUNS.of(reader, bucket_id, name)
            if wanted.is_enabled and _is_due(wanted, run, now):
                found.append(Due(bucket, wanted, run if run is not None and not run.ended_at else Run(now)))
    return found, last


def _is_due(wanted: InventoryConfiguration, run: Run | None, now: Instant) -> bool:
    if run is None or not run.ended_at or run.began_at > now + limits.day_ms:  # the last one: by a wrong clock
        return True
    if run.trouble:
        return now - run.ended_at >= limits.inventory_again_ms
    return now // limits.day_ms - run.began_at // limits.day_ms >= FREQUENCIES[wanted.schedule.frequency]


async def _make(ports: Ports, budget: BufferBudget, vault: Vault, due: Due) -> None:
    """Make one list, or the rest of it."""
    bucket, wanted, run = due
    write = partial(_write, ports, budget, vault, due)
    folder = inventory.folder_of(wanted, bucket.name)
    trouble = ""
    try:
        while run.key or not run.files:
            made = _List(ports, due, run)
            name = _unique(ports)
            size, md5 = await write(_data(folder, name), made.pieces(), "application/gzip")
            files = (*run.files, Made(name, size, md5))
            run = replace(run, key=made.place.key, version=made.place.version, files=files)
            if run.key and not await _note(ports, due, run):
                return
        await _describe(write, due, run, folder)
    except (Rejected, S3Error) as refusal:
        log.warning("inventory.refused", bucket=bucket.name, inventory=wanted.id, why=str(refusal))
        trouble = str(refusal)[: limits.audit_text_chars_max]
    await _note(ports, due, Run(run.began_at, ports.clock.now(), trouble))


async def _note(ports: Ports, due: Due, run: Run) -> bool:
    """Store how far a list is. False: no one wants it any more, or as it is."""
    bucket, wanted, _ = due
    if INVENTORIES.of(ports.registry.view(), bucket.id, wanted.id) != wanted:
        return False
    await ports.registry.propose(RUNS.put(bucket.id, run, wanted.id))
    return True


def _unique(ports: Ports) -> str:
    """A name as Amazon gives one to each file: a random UUID."""
    token = ports.entropy.token(16).hex()
    return "-".join((token[:8], token[8:12], token[12:16], token[16:20], token[20:]))


def _data(folder: str, name: str) -> str:
    return f"{folder}data/{name}.csv.gz"


def _descriptions(folder: str, at: Instant) -> tuple[str, str, str]:
    """The keys of the links for Hive, the manifest and its checksum."""
    day = inventory.date_of(at)
    hive = day.replace("T", "-").removesuffix("Z")
    return f"{folder}hive/dt={hive}/symlink.txt", f"{folder}{day}/manifest.json", f"{folder}{day}/manifest.checksum"


async def _describe(write: Write, due: Due, run: Run, folder: str) -> None:
    """Write what leads to the files of a list. The checksum comes last: with it the list is complete."""
    files = [DataFile(_data(folder, made.name), made.size, made.md5.hex()) for made in run.files]
    of_links, of_manifest, of_checksum = _descriptions(folder, run.began_at)
    links = "".join(f"s3://{due.configuration.destination.bucket.name}/{file.key}\n" for file in files)
    await write(of_links, each([links.encode()]), "text/plain")
    document = inventory.manifest(due.configuration, due.bucket.name, run.began_at, files)
    _, md5 = await write(of_manifest, each([document]), "application/json")
    await write(of_checksum, each([md5.hex().encode()]), "text/plain")


async def _write(
    ports: Ports,
    budget: BufferBudget,
    vault: Vault,
    due: Due,
    key: str,
    body: AsyncIterator[bytes],
    content_type: str,
) -> tuple[int, bytes]:
    """Store one object. Returns its size and MD5. Raises Rejected, S3Error, Unavailable, OutcomeUnknown."""
    view, wanted = ports.registry.view(), due.configuration
    bucket = queries.bucket_by_id(view, due.bucket.id) or due.bucket
    origin, place = origin_of(view, bucket), wanted.destination.bucket
    own = needs_to_deliver(view, Service.INVENTORIES, origin, wanted.author, place.name, key)
    await authors.check(ports, wanted.author, [*needs_of(view, bucket, wanted, due.run.began_at), *own])
    target = target_now(ports, Service.INVENTORIES, origin, place.name, key)
    stored = await deliver(ports, budget, vault, target, key, body, content_type, encryption=place.sealing)
    return stored.size, stored.hashes[MD5]


class _List:
    """One file of a list, made while it is stored."""

    def __init__(self, ports: Ports, due: Due, run: Run) -> None:
        self.place = Start(run.key, run.version)  # where the next file begins; an empty key: this is the last one
        self._ports: Final = ports
        self._due: Final = due
        self._is_last: Final = len(run.files) + 1 >= limits.inventory_files_max
        self._fills: Final = tuple(inventory.columns(due.configuration).values())
        self._actions: Final = _actions(due.configuration)
        self._packer: Final[Any] = zlib.compressobj(wbits=31)  # gzip

    async def pieces(self) -> AsyncIterator[bytes]:
        """Raises S3Error AccessDenied; Unavailable: also when another node leads now, and continues."""
        rows_count = 0
        while rows_count < limits.inventory_rows_max or self._is_last:
            if not self._ports.registry.status().is_leader:
                raise Unavailable(Message("buckets.inventory-elsewhere"))
            began = trio.current_time()
            packed, rows = await self._ports.registry.scan(self._page)
            await authors.check(self._ports, self._due.configuration.author, self._needs(rows))
            rows_count += len(rows)
            yield packed
            if not self.place.key:
                break
            await trio.sleep(limits.usage_rest_factor * (trio.current_time() - began))
        yield self._packer.flush()

    def _needs(self, rows: list[inventory.Row]) -> Iterator[Need]:
        for action in self._actions:
            yield from (Need(action, Resource(row.bucket, row.key, tags=row.version.content.tags)) for row in rows)

    def _page(self, reader: Reader) -> tuple[bytes, list[inventory.Row]]:
        """The next rows, packed in the thread that reads them, and as they are."""
        bucket, wanted, _ = self._due
        prefix = _prefix(wanted)
        count = limits.inventory_page_rows
        if wanted.has_versions:
            page = listing.list_versions(reader, bucket.id, prefix, "", self.place, count)
        else:
            page = listing.list_objects(reader, bucket.id, prefix, "", self.place.key, count)

        @lru_cache(maxsize=count)
        def id_of(user: UserId) -> str:
            return owner_element(reader, user)["ID"]

        rules = LIFECYCLE.of(reader, bucket.id)

        def status_of(found: listing.Entry) -> str:
            return replica_status.status(reader, bucket, found.key, found.version) or ""

        rows = [
            inventory.Row(bucket, each.key, each.version, each.is_latest, id_of, rules, status_of(each))
            for each in page.entries
        ]
        self.place = Start(page.next_after, page.next_version)
        return self._packer.compress(inventory.lines(self._fills, rows)), rows
