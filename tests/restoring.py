"""A bucket in memory whose snapshots are restored."""

from dataclasses import dataclass
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.admin.buckets import restores
from mys3d.duties.buckets.restores import advance
from mys3d.model.authors import Author
from mys3d.registry import invariants, keys, queries, versions
from mys3d.registry.commands import CreateSnapshot
from tests.operations.conftest import open_store, sign_at_now
from tests.typing_in import type_in

ENCRYPT = (
    b"<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm>"
    b"</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>"
)


@dataclass
class Photos:
    """The bucket `photos`."""

    client: Any

    def __post_init__(self) -> None:
        self.ports, self.vault = self.client.services.ports, self.client.services.vault
        self.id = queries.bucket(self.view, "photos").id

    @property
    def view(self) -> Any:
        return self.ports.registry.view()

    async def s3(self, method: str, path: str, body: bytes = b"", headers: Any = None) -> Any:
        answer = await self.client(method, f"/photos{path}", body, headers)
        assert answer.status < 300, answer
        return answer

    async def write(self, **objects: str | None) -> None:
        """None deletes."""
        for key, text in objects.items():
            await (self.s3("DELETE", f"/{key}") if text is None else self.s3("PUT", f"/{key}", text.encode()))

    async def versioning(self, status: str) -> None:
        body = f"<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>"
        await self.s3("PUT", "?versioning", body.encode())

    async def snapshot(self, name: str = "monday") -> None:
        await self.ports.registry.propose(CreateSnapshot(self.id, name))

    async def damaged(self) -> None:
        """Since `monday`, a was deleted, b was overwritten, and d is new."""
        await self.write(a="1", b="22", c="333")
        await self.snapshot()
        await self.write(a=None, b="evil", d="ransom")

    def live(self, key: str) -> Any:
        return versions.live(self.view, self.id, key)

    async def contents(self) -> dict[str, str]:
        names = keys.keys_of(key for key, _ in self.view.scan(*keys.lives(self.id)))
        return {key: (await self.s3("GET", f"/{key}")).body.decode() for key in names}

    async def plan(self, name: str = "monday", caller: Author | None = None, **fields: Any) -> Any:
        request = calls.RestoreSnapshot("photos", name, **fields)
        result = await restores.restore_snapshot(self.ports, self.vault, request, caller)
        return result.plan() if request.dry_run else result.status()

    async def begin(self, name: str = "monday", caller: Author | None = None, **fields: Any) -> Any:
        return await self.plan(name, caller, dry_run=False, **fields)

    async def run(self) -> Any:
        """Until the restore has ended or is blocked. Returns its status."""
        while await advance(self.ports, self.vault):
            pass
        assert invariants.violations(self.view) == []
        return await restores.show_restore(self.ports, calls.ShowRestore("photos"))

    async def restore(self, name: str = "monday", caller: Author | None = None, **fields: Any) -> Any:
        await self.begin(name, caller, **fields)
        return await self.run()

    async def type_in(self, command: str) -> Any:
        return await type_in(command, ports=self.ports, vault=self.vault)


def counts(answer: Any) -> dict[str, int]:
    """Of a plan or a status."""
    return {str(action): amount.objects_count for action, amount in answer.actions.items() if amount.objects_count}


@pytest.fixture
async def photos(nursery: Any, monkeypatch: pytest.MonkeyPatch) -> Photos:
    sign_at_now(monkeypatch)
    client = await open_store(nursery)
    await client("PUT", "/photos")
    return Photos(client)
