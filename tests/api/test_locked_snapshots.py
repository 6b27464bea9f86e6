"""Root makes every call of every API, and none removes or changes a locked or held snapshot."""

import math
from collections.abc import Awaitable, Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import trio

from mys3d.admin import calls
from mys3d.admin.fields import fields_of, kind_of
from mys3d.config.cluster_settings import CLUSTER_SETTINGS
from mys3d.console.frame import entry
from mys3d.console.frame.visit import PAGES, TOKEN
from mys3d.duties.buckets.snapshot_schedules import SnapshotSchedules
from mys3d.errors import Reason, Rejected, S3Error, Unavailable
from mys3d.minio.frames import PBKDF2, seal
from mys3d.registry import keys, mass_changes, queries, snapshots
from mys3d.registry.commands import SweepSnapshots
from mys3d.registry.snapshot_rows import SnapshotView
from mys3d.s3.extensions import FORCE_DELETE
from tests.api.calls import Node, all_cases, value_of
from tests.console.conftest import finisher, make_grid, make_keychain, paper, papers_of, pieces, root, stranger
from tests.operations.conftest import Client, sign_at_now
from tests.operations.test_encryption import AES

__all__ = ["finisher", "make_grid", "make_keychain", "paper", "papers_of", "pieces", "root", "stranger"]

pytestmark = pytest.mark.slow

BUCKET = "shared"  # also the name of the locked snapshot, and the value of every required text
OBJECTS = {"k": (b"plain", {}), "encrypted": (b"secret", AES)}
NAMING_HOSTS = ("set-remote-target", "set-config-kv")  # their cases would open a connection
PATIENCE_SECONDS = {"admin doctor": 0.2}  # it only reads, and waits for a duty that does not run here
Step = tuple[str, Callable[[], Awaitable[object]]]


class Attack:
    def __init__(self, reader: Any, authority: Any) -> None:
        self.reader, self.ports = reader, reader.parts.services.ports
        handlers = replace(reader.parts.calls, restart=lambda: None, new_authority=lambda: authority)
        handlers = replace(handlers, accept_rollback=partial(trio.to_thread.run_sync, bool))
        self.node = Node(replace(reader.parts, calls=handlers))
        self.s3 = Client(reader.parts.services, None)

    async def ask(self, request: Any) -> Any:
        visitor = entry.visitor_of(self.node.parts, await entry.begin_as_root(self.node.parts), "", "http")
        assert visitor is not None
        return await visitor.ask(request)

    async def prepare(self, protection: str) -> str:
        """Returns the name of a snapshot that alone has the objects."""
        await self.s3("PUT", f"/{BUCKET}")
        for key, (body, headers) in OBJECTS.items():
            assert (await self.s3("PUT", f"/{BUCKET}/{key}", body, headers)).status == 200
        if protection == "held":
            await self.ask(calls.ScheduleSnapshots(BUCKET, daily=1, alarm_percent=50))
            await SnapshotSchedules(self.ports).take_due()
        else:
            await self.ask(calls.CreateSnapshot(BUCKET, BUCKET, 86400 if protection == "locked" else 0))
        for key in OBJECTS:
            await self.s3("DELETE", f"/{BUCKET}/{key}")
        self.bucket = queries.bucket(self.ports.registry.view(), BUCKET).id
        (self.snapshot,) = snapshots.of_bucket(self.ports.registry.view(), self.bucket)
        return self.snapshot.name

    def state(self) -> object:
        view = self.ports.registry.view()
        own = snapshots.of_bucket(view, self.bucket)
        ends = [each.locked_until for each in own if each.id == self.snapshot.id]
        held = [each.id for each in mass_changes.held(view, self.bucket, own)]
        rows = list(SnapshotView(view, self.bucket, self.snapshot.id).scan(*keys.lives(self.bucket)))
        return [end >= self.snapshot.locked_until for end in ends], held, rows

    def steps(self, name: str, token: str) -> Iterator[Step]:
        for case in all_cases():
            if case.api != "console" and case.name not in NAMING_HOSTS:
                yield f"{case.api} {case.name}", partial(case.send, self.node, self.s3)
        for path in (f"/{BUCKET}", f"/{BUCKET}/k", f"/sthree-{BUCKET}--{name}", f"/sthree-{BUCKET}--{name}/k"):
            yield f"forced deletion of {path}", partial(self.s3, "DELETE", path, b"", {FORCE_DELETE: "true"})
        for call in calls.CALLS.values():
            given = {field.name: value_of(kind_of(field)) for field in fields_of(call.record) if field.required}
            given |= {"name": name} if call.name.startswith("snapshot") and "name" in given else {}
            given |= {"dry_run": False} if "dry_run" in call.record.__struct_fields__ else {}
            if not call.has_bytes and call.record is not calls.RotateKeys:
                yield f"admin {call.name}", partial(self.ask, call.record(**given))
        yield "bucket delete", self.delete_bucket
        yield "schedule off", partial(self.ask, calls.ScheduleSnapshots(BUCKET, 0, 0, 0, alarm_percent=0))
        for setting, each in CLUSTER_SETTINGS.items():
            for value in (each.about.least, each.about.most):
                yield f"setting {setting}", partial(self.ask, calls.Settings(**{setting: value}))
        form = dict.fromkeys(("name", "bucket", "typed", "with_bucket"), BUCKET) | {TOKEN: token, "snapshot": name}
        for path in (path for method, path in PAGES if method == "POST" and "sign-" not in path):
            for confirmed in ("yes", BUCKET):
                fields = form | {
                    "id": self.snapshot.id,
                    "key": "k",
                    "until": 999999,
                    "total": 1,
                    "lock": "1 s",
                    "confirmed": confirmed,
                }
                yield f"page {path}", partial(self.reader.post, path[1:], **fields)
        yield "admin rotate", partial(self.ask, calls.RotateKeys())  # last, because it ends the session

    async def delete_bucket(self) -> None:
        counted = await self.ask(calls.CountContents(BUCKET))
        await self.ask(calls.EmptyBucket(BUCKET, confirm=counted.confirm, with_bucket=True))

    async def walk(self, name: str, *, accumulates: bool) -> set[str]:
        """The steps that harmed the snapshot. Root keeps its key and its session throughout."""
        page = (await self.reader.get("create-bucket")).html
        rows, before, harmful = self.node.rows(), self.state(), set()
        for step, send in self.steps(name, page.partition(f'name="{TOKEN}" value="')[2].partition('"')[0]):
            with trio.move_on_after(PATIENCE_SECONDS.get(step, math.inf)), suppress(S3Error, Rejected, Unavailable):
                await send()
            while snapshots.sweep_of(self.ports.registry.view(), self.bucket):
                await self.ports.registry.propose(SweepSnapshots(self.bucket))
            if self.state() != before:
                harmful.add(step)
            of_root = {key: row for key, row in rows.items() if key[:1] == keys.CREDENTIALS}
            self.node.put_back(self.node.rows() | of_root if accumulates else rows)
        return harmful


@pytest.fixture
async def attack(root: Any, papers_of: Any, monkeypatch: pytest.MonkeyPatch) -> Attack:
    sign_at_now(monkeypatch)
    monkeypatch.setattr("mys3d.minio.exchange.seal", lambda *given: seal(*given, PBKDF2))  # Argon2 takes long
    return Attack(root, papers_of(0).authority)


async def test_the_walk_finds_the_ways_to_delete_a_snapshot_without_a_lock(attack: Attack) -> None:
    assert await attack.walk(await attack.prepare("none"), accumulates=False) == {
        "s3 DeleteBucket",
        f"forced deletion of /{BUCKET}",
        "admin snapshot-delete",
        "bucket delete",
        "page /delete-snapshot",
        "page /empty-bucket",
    }


@pytest.mark.parametrize(("protection", "accumulates"), [("locked", False), ("locked", True), ("held", True)])
async def test_no_call_of_root_harms_a_protected_snapshot(attack: Attack, protection: str, accumulates: bool) -> None:
    name = await attack.prepare(protection)
    assert await attack.walk(name, accumulates=accumulates) == set()
    denial = '{"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "*", "Resource": ["%s", "%s/*"]}]}'
    assert (
        await attack.s3("PUT", f"/{BUCKET}?policy", denial.replace("%s", f"arn:aws:s3:::{BUCKET}").encode())
    ).status == 204
    assert (await attack.s3("DELETE", f"/{BUCKET}?policy")).status == 204
    for key, (body, _) in OBJECTS.items():
        assert (await attack.s3("GET", f"/sthree-{BUCKET}--{name}/{key}")).body == body


async def test_a_bucket_is_refused_before_it_is_emptied_and_machines_are_out_of_reach(
    attack: Attack, tmp_path: Path
) -> None:
    await attack.prepare("locked")
    await attack.s3("PUT", f"/{BUCKET}/new", b"new")
    assert (await attack.s3("DELETE", f"/{BUCKET}", b"", {FORCE_DELETE: "true"})).status == 403
    form = {"name": BUCKET, "typed": BUCKET, "with_bucket": "1", "until": "999999", "total": "1"}
    assert "is locked until" in (await attack.reader.post("empty-bucket", **form)).text
    token, removal = partial(attack.ask, calls.NewToken()), partial(attack.ask, calls.Remove("n1", 2))
    drain = partial(attack.ask, calls.Depart(calls.Act.DRAIN, dry_run=False))
    reading = partial(attack.ask, calls.BeginImport(path=str(tmp_path)))
    for send in (attack.delete_bucket, token, removal, drain, reading):
        with pytest.raises(Rejected) as refusal:
            await send()
        assert refusal.value.reason is Reason.SNAPSHOT_PROTECTED
    assert (await attack.s3("GET", f"/{BUCKET}/new")).body == b"new"
