"""A cluster in memory whose import is moved through its phases by the test, with the commands that the job uses."""

from dataclasses import dataclass
from typing import Any

import pytest
from msgspec.structs import replace

from mys3d.admin import calls
from mys3d.admin.monitoring.status import cluster_status
from mys3d.admin.transfer import imports as import_calls
from mys3d.auth.vault import Vault
from mys3d.model.imports import Finding, Import, Options, Phase, Totals, Verdict
from mys3d.model.lifecycle import Lifecycle
from mys3d.model.names import Instant
from mys3d.registry import imports
from mys3d.registry.commands import UpdateImport
from mys3d.registry.lifecycle import LIFECYCLE
from tests.typing_in import type_in

URL, ACCESS_KEY, SECRET_KEY = "http://old.example:9000", "old-root", "secret-of-the-old-root"
PLAN = Totals(3, 4, 5000, 4, 5000)


def differences(count: int) -> list[Finding]:
    return [Finding(Verdict.DIFFERENT, "object", f"k{number}", "It is missing.", "photos") for number in range(count)]


def import_state(phase: Phase, error: str = "", **fields: Any) -> calls.ImportState:
    """As a node reports an import from the volume /old."""
    job = Import(1, 7, Options("/old"), phase, Instant(0), Instant(0), 7, error=error)
    return replace(import_calls.state_of(None, job, None), **fields)  # type: ignore[arg-type] # it reads no row


@dataclass
class Jobs:
    """The calls go to the first node."""

    grid: Any

    def __post_init__(self) -> None:
        node = self.grid[0]
        self.ports, self.vault = node.ports, Vault(bytes(32))
        self.parts = {"ports": node.ports, "missing": node.missing, "scrub": node.scrub}

    @property
    def job(self) -> Any:
        return imports.current(self.ports.registry.view())

    async def begin(self, caller: Any = None, **fields: Any) -> Any:
        source = {} if "path" in fields else {"url": URL, "access_key": ACCESS_KEY, "secret_key": SECRET_KEY}
        request = calls.BeginImport(**source | fields)
        return await import_calls.begin_import(vault=self.vault, request=request, caller=caller, **self.parts)

    async def confirm(self, **fields: Any) -> Any:
        return await import_calls.confirm_import(request=calls.ConfirmImport(self.job.id, **fields), **self.parts)

    async def update(self, findings: list[Finding] | None = None, **fields: Any) -> None:
        if findings is not None:
            fields["findings_count"] = len(findings)
        await self.ports.registry.propose(UpdateImport(replace(self.job, **fields), 0, tuple(findings or ())))

    async def planned(self, plan: Totals = PLAN, findings: list[Finding] | None = None) -> None:
        await self.update(findings, phase=Phase.PLANNED, source="MinIO", plan=plan, walk=plan)

    async def copying(self, **fields: Any) -> None:
        await self.begin(**fields)
        await self.planned()
        await self.confirm()

    async def done(self, differences_count: int = 0) -> None:
        counts = {"walk": PLAN, "copied": PLAN, "differences_count": differences_count}
        await self.update(differences(differences_count), phase=Phase.DONE, **counts)

    async def pause_rules(self) -> None:
        """Of the bucket `photos`."""
        await self.ports.registry.propose(LIFECYCLE.put(self.grid.bucket, Lifecycle(())))
        await self.ports.registry.propose(imports.PAUSE.put(self.grid.bucket, imports.Pause()))

    async def status(self) -> Any:
        return await cluster_status(**self.parts)

    async def type_in(self, command: str, given: str = "") -> Any:
        return await type_in(command, given, vault=self.vault, **self.parts)


@pytest.fixture
async def jobs(make_grid: Any, monkeypatch: pytest.MonkeyPatch) -> Jobs:
    """One node, in a shell that has the keys of the source."""
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", ACCESS_KEY)
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", SECRET_KEY)
    return Jobs(await make_grid(1))
