"""A source in memory, and a cluster in memory that imports from it."""

import hashlib
from collections.abc import AsyncGenerator
from dataclasses import dataclass, field
from typing import Any

import pytest
from msgspec.structs import replace

import mys3d.importer.work  # noqa: F401 # in a thread, virtual time would run on meanwhile
from mys3d.admin.transfer import import_control
from mys3d.importer.duty import Importing
from mys3d.importer.source import NULL, Changed, Details, Download, History, Identified, SourceVersion, Unreadable
from mys3d.model.imports import BucketSetup, Import, Options, Phase
from mys3d.model.locks import Lock
from mys3d.model.objects import Content
from mys3d.registry import imported, imports, invariants, queries
from mys3d.s3 import version_ids
from tests.operations.conftest import open_store, sign_at_now

VERSIONED = {"versioning": b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"}
LOCKING = VERSIONED | {
    "object-lock": b"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled></ObjectLockConfiguration>"
}
LONG_AGO = 1_400_000_000_000
TAGS = b"<Tagging><TagSet><Tag><Key>by</Key><Value>client</Value></Tag></TagSet></Tagging>"


def md5(data: bytes) -> bytes:
    return hashlib.md5(data, usedforsecurity=False).digest()


@dataclass
class Stored:
    version: SourceVersion
    parts: tuple[bytes, ...] = ()
    details: Details = field(default_factory=lambda: Details(Content("text/plain")))
    checksums: tuple[Any, ...] = ()
    unreadable: str = ""


class Old:
    """A store with the bucket `photos`."""

    identity, description = "old", "S3 store"

    def __init__(self) -> None:
        self.keys: dict[str, list[Stored]] = {}
        self.documents = dict(VERSIONED)
        self.names = ["photos"]
        self.order: Any = None  # of the listing
        self.lists_details = False
        self.blind_spots: list[str] = []
        self.reads: list[str] = []
        self.before_read: Any = None
        self.identified: Any = None  # what is at its address now; None: this store
        self.users: Any = None
        self._count = 0

    def put(self, key: str, *parts: bytes, is_null: bool = False, etag: str = "", **details: Any) -> Stored:
        """Without parts it adds a delete marker."""
        self._count += 1
        whole = md5(b"".join(parts)).hex()
        etag = etag or (whole if len(parts) < 2 else f"{md5(b''.join(map(md5, parts))).hex()}-{len(parts)}")
        name, size = NULL if is_null else f"v{self._count}", sum(map(len, parts))
        version = SourceVersion(key, name, LONG_AGO + self._count, size, etag if parts else "", not parts)
        stored = Stored(version, parts, Details(Content("text/plain", tags=details.pop("tags", ())), **details))
        self.keys[key] = [*(each for each in self.keys.get(key, ()) if each.version.id != name), stored]
        return stored

    def remove(self, stored: Stored) -> None:
        self.keys[stored.version.key].remove(stored)

    def state(self) -> dict[str, list[Any]]:
        return {key: [_described(each) for each in stored] for key, stored in self.keys.items() if stored}

    async def identify(self) -> Identified:
        return self.identified or Identified(self.identity)

    async def notes(self) -> list[str]:
        return []

    async def comparison_notes(self) -> list[str]:
        return self.blind_spots

    async def bucket_names(self) -> list[str]:
        return self.names

    async def bucket(self, name: str) -> BucketSetup:
        if name not in self.names:
            raise Unreadable("The source does not have this bucket.")
        return BucketSetup(name, None, True, dict(self.documents))

    async def iam(self) -> Any:
        return self.users

    async def histories(self, bucket: str, after: str = "") -> AsyncGenerator[History, None]:
        for key in sorted(self.keys, key=self.order):
            if key > after and self.keys[key]:
                yield await self.history(bucket, key)

    async def history(self, bucket: str, key: str) -> History:
        stored = self.keys.get(key, ())
        return History(key, [replace(s.version, details=s.details if self.lists_details else None) for s in stored])

    def _find(self, version: SourceVersion) -> Stored:
        listed = replace(version, details=None)
        stored = next((each for each in self.keys[version.key] if each.version == listed), None)
        if stored is None:
            raise Changed
        return stored

    async def details(self, bucket: str, version: SourceVersion) -> Details:
        return self._find(version).details

    async def open(self, bucket: str, version: SourceVersion) -> Download:
        stored = self._find(version)

        async def read(start: int, stop: int) -> AsyncGenerator[bytes, None]:
            self.reads.append(version.key)
            if self.before_read is not None:
                await self.before_read(stored)
            if stored.unreadable:
                raise Unreadable(stored.unreadable)
            yield b"".join(stored.parts)[start:stop]

        lengths = [len(part) for part in stored.parts] if len(stored.parts) > 1 else ()
        return Download(stored.details, read, lengths, stored.checksums)


def _described(stored: Stored) -> Any:
    version, details = stored.version, stored.details
    rest = () if version.is_marker else (b"".join(stored.parts), details.content.tags, details.lock or Lock())
    return version.modified_at, version.id == NULL, version.etag, *rest


class Move:
    def __init__(self, client: Any) -> None:
        self.client, self.old = client, Old()
        self.ports, self.vault = client.services.ports, client.services.vault
        self.importing = Importing(self.ports, client.services, self._open)

    async def _open(self, *_: Any) -> Old:
        return self.old

    @property
    def view(self) -> Any:
        return self.ports.registry.view()

    @property
    def job(self) -> Import:
        return imports.current(self.view)

    @property
    def bucket(self) -> Any:
        return queries.bucket(self.view, "photos")

    async def s3(self, method: str, path: str, body: bytes = b"", headers: Any = None) -> Any:
        answer = await self.client(method, f"/photos{path}", body, headers)
        assert answer.status < 300, answer
        return answer

    async def plan(self, **options: Any) -> Import:
        await import_control.begin(self.ports, self.vault, Options("http://old", **options), None)
        await self.importing.look()
        return self.job

    async def run(self, **options: Any) -> dict[str, str]:
        """A whole import. Returns the differences by key."""
        await import_control.confirm(self.ports, (await self.plan(**options)).id)
        await self.importing.look()
        assert (self.job.phase, self.job.error, invariants.violations(self.view)) == (Phase.DONE, "", [])
        return self.findings("different")

    def findings(self, verdict: str) -> dict[str, str]:
        return {each.name: each.text for each in imports.findings(self.view, 0, 10**6) if each.verdict == verdict}

    def versions(self, key: str) -> Any:
        return imported.local_key(self.view, self.bucket.id, key).versions

    async def state(self) -> dict[str, list[Any]]:
        """As `Old.state`, with the bytes that clients get."""
        state: dict[str, list[Any]] = {}
        after = ""
        while page := imported.local_page(self.view, self.bucket.id, after):
            for key, version in ((local.key, version) for local in page for version in local.versions):
                rest = ()
                if not version.is_marker:
                    body = (await self.s3("GET", f"/{key}?versionId={version_ids.of(version)}")).body
                    rest = body, version.content.tags, version.lock or Lock()
                state.setdefault(key, []).append((version.modified_at, version.is_null, version.etag, *rest))
            after = page[-1].key
        return state


@pytest.fixture
async def move(monkeypatch: Any, nursery: Any) -> Any:
    sign_at_now(monkeypatch)
    return Move(await open_store(nursery))
