"""Walks a MinIO volume to sum up what it holds, and makes sure that no MinIO runs on it meanwhile.

Invariant: nothing is written. Two surveys are equal unless objects, settings or users have changed in between: a MinIO
that only starts, or an init container that repeats its commands, changes none of them.
"""

import json
from collections.abc import Iterator
from contextlib import aclosing
from pathlib import Path
from typing import Final

import trio
from blake3 import blake3

from mys3d import limits
from mys3d.errors import Reason, Rejected, Unavailable, message_of
from mys3d.importer.matching import fingerprint_of
from mys3d.importer.source import NULL, Unreadable, Unusable
from mys3d.importer.takeover.record import BucketSummary, Contents, Record
from mys3d.importer.volume.activity import activity_of, is_locked
from mys3d.importer.volume.drive import recognise
from mys3d.importer.volume.reader import Volume
from mys3d.importer.volume.stored import StoredKey
from mys3d.messages import Message
from mys3d.model.imports import Totals
from mys3d.model.names import Instant
from mys3d.ports import Ports
from mys3d.registry.imported import digest

_DATES: Final = frozenset({"updatedAt", "UpdateDate", "CreateDate"})  # MinIO renews them when a command is repeated
_BLOCK_BYTES: Final = 4096  # of the usual file systems


class Survey:
    """One walk over a volume. `began_at`: keys that have expired since then still count, because that is no change."""

    def __init__(self, volume: Volume, path: Path, began_at: Instant) -> None:
        self._volume, self._path, self._began_at = volume, path, began_at
        self.versions_count = 0  # so far

    async def of_stopped(self, now: Instant) -> tuple[str, Contents]:
        """Return the digest of the volume's activity, and its contents. Raises Rejected if MinIO runs, and as `run`.

        Most releases hold no lock, so the only sign of a MinIO in another container is that it writes now and then.
        """
        activity = await trio.to_thread.run_sync(activity_of, self._path)
        quiet_seconds = max(0, now - activity.written_at) / 1000
        deadline, found = trio.current_time() + limits.minio_heartbeat_seconds - quiet_seconds, list[Contents]()

        async def walk() -> None:
            found.append(await self.run())

        def is_stopped() -> bool:
            return not is_locked(self._path) and activity_of(self._path) == activity

        async with trio.open_nursery() as nursery:
            nursery.start_soon(walk)
            while True:
                is_last = bool(found) and trio.current_time() >= deadline
                if not await trio.to_thread.run_sync(is_stopped):
                    nursery.cancel_scope.cancel()
                    break
                if is_last:
                    return activity.digest, found[0]
                await trio.sleep(limits.takeover_poll_seconds)
        raise Rejected(Reason.STILL_NEEDED, Message("takeover.minio-runs", path=self._path))

    async def run(self) -> Contents:
        """Raises Unusable, Unavailable."""
        buckets = {name: await self._bucket(name) for name in await self._volume.bucket_names()}
        iam = await self._volume.iam(self._began_at)
        users = digest(sorted((name, _canonical(data)) for name, data in iam.files.items()), bool(iam.unreadable))
        return Contents(self._volume.identity, buckets, users.hex())

    async def _bucket(self, name: str) -> BucketSummary:
        documents, objects = list[tuple[str, bytes]](), blake3()
        keys_count = versions_count = bytes_count = unreadable_count = stored_bytes = 0
        is_versioned = False
        try:
            setup = await self._volume.bucket(name)
            documents = sorted((kind, _canonical(data)) for kind, data in setup.documents.items())
            async with aclosing(self._volume.stored_keys(name)) as keys:
                async for key in keys:
                    versions = [stored.version for stored in key.versions]
                    objects.update(digest(key.key, [fingerprint_of(each) for each in versions]))
                    keys_count += 1
                    versions_count += len(versions)
                    bytes_count += sum(each.size for each in versions if not each.obstacle)
                    unreadable_count += bool(key.obstacle) or any(each.obstacle for each in versions)
                    stored_bytes += stored_bytes_of(key)
                    is_versioned = is_versioned or any(each.id != NULL for each in versions)
                    self.versions_count += len(versions)
        except Unreadable:  # the comparison of the import says why
            unreadable_count += 1
        totals = Totals(keys_count, versions_count, bytes_count, left_out_keys=unreadable_count)
        return BucketSummary(digest(documents).hex(), objects.hexdigest(16), totals, stored_bytes, is_versioned)


async def has_changed(ports: Ports, path: Path, record: Record) -> bool:
    """Walk the volume, and compare it with the record. Raises Unavailable."""
    try:
        volume = Volume(ports.clock, await trio.to_thread.run_sync(recognise, path), ports.minio_kms_secret)
        return bool(list(changes(record.contents, await Survey(volume, path, record.began_at).run())))
    except Unusable as error:
        raise Unavailable(message_of(error)) from error


def stored_bytes_of(key: StoredKey) -> int:
    """Estimate what the files of a key take, with a directory for each."""
    sizes = [key.weight] if key.weight else []
    for stored in key.versions:
        if stored.inline is None:
            sizes += [part.size for part in stored.parts] or [stored.version.size]
    return sum(-(-size // _BLOCK_BYTES) + bool(key.weight) for size in sizes) * _BLOCK_BYTES


def changes(before: Contents, now: Contents) -> Iterator[Message]:
    """Yield what is different in a later survey."""
    for name in sorted(before.buckets.keys() | now.buckets.keys()):
        old, new = before.buckets.get(name), now.buckets.get(name)
        if new is None:
            yield Message("takeover.bucket-deleted", bucket=name)
        elif old is None:
            yield Message("takeover.bucket-new", bucket=name, count=new.totals.keys)
        else:
            if old.objects != new.objects:
                yield Message("takeover.objects-changed", bucket=name, before=old.totals.keys, count=new.totals.keys)
            if old.settings != new.settings:
                yield Message("takeover.settings-changed", bucket=name)
    if before.users != now.users:
        yield Message("takeover.users-changed")


def _canonical(data: bytes) -> bytes:
    """MinIO writes the members of a set in any order."""
    try:
        return _sorted(json.loads(data)).encode()
    except (ValueError, RecursionError):  # most settings of a bucket are XML
        return data


def _sorted(value: object) -> str:
    if isinstance(value, dict):
        members = (f"{json.dumps(name)}:{_sorted(each)}" for name, each in value.items() if name not in _DATES)
        return f"{{{','.join(sorted(members))}}}"
    return f"[{','.join(sorted(map(_sorted, value)))}]" if isinstance(value, list) else json.dumps(value)
