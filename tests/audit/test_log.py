"""What becomes a line of the audit log, and what a flood or a broken disk leaves of it."""

import json
import threading
from pathlib import Path
from typing import Any

import pytest
from msgspec.structs import replace
from trio.testing import wait_all_tasks_blocked

from mys3d import limits
from mys3d.audit import trail
from mys3d.audit.log import NOBODY, AuditLog, ForwardedAudit
from mys3d.config.cluster_settings import AuditReads
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import require_mounted
from mys3d.model.access import account_number
from mys3d.model.audit import Question
from mys3d.model.names import AccessKey, UserId
from mys3d.policy.decide import ANONYMOUS, Context, Resource, decide
from mys3d.policy.facts import Principal
from mys3d.ports import ADMIN, Event, Registry
from mys3d.registry.commands import ChangeSettings, CreateUser
from tests.grid import make_grid  # noqa: F401 # a fixture
from tests.harness.waiting import until
from tests.policy.test_decide import bucket_of
from tests.world import FakeClock

ANN = Principal(AccessKey("ANN"), UserId("a" * 64), is_root=False)


@pytest.fixture
async def registry(make_grid: Any) -> Registry:  # noqa: F811 # the fixture
    found: Registry = (await make_grid(1))[0].ports.registry
    await found.propose(CreateUser(ANN.user, "ann", ""))
    return found


@pytest.fixture
def audit(registry: Registry, tmp_path: Path) -> AuditLog:
    return AuditLog(tmp_path / "audit", registry, FakeClock())


def event(method: str, status: int, request: str = "R", **more: Any) -> Event:
    return Event(request, method, "10.0.0.9", "Some", ANN, "photos", "k", status, **more)


def refusal(request: str, caller: Principal = ANN, remote: str = "10.0.0.9") -> Event:
    verdict = decide(caller, "s3:GetObject", Resource(bucket_of("b" * 64), "k"), Context())
    return Event(request, "GET", remote, "GetObject", caller, "photos", "k", 403, "AccessDenied", refusal=verdict)


async def lines(audit: AuditLog, **question: Any) -> list[dict[str, Any]]:
    return [json.loads(line) for line in (await audit.find(Question(**question))).lines]


async def test_an_admin_call_about_a_bucket_is_found_by_its_name(audit: AuditLog) -> None:
    call = Event("1", ADMIN, "10.0.0.9", "bucket-empty", status=200)
    call.fields = {"bucket": "photos", "prefix": "a/", "with_bucket": True}
    audit.note(call)
    (found,) = await lines(audit, bucket="photos")
    assert (found["operation"], found["bucket"], found["key"]) == ("bucket-empty", "photos", "a/")


async def test_changes_and_refusals_have_lines_and_reads_have_none(audit: AuditLog) -> None:
    for each in (event("PUT", 200, "1"), event("GET", 200, "2"), event("PUT", 412, "3"), refusal("4")):
        audit.note(each)
    found = {line["request"]: line for line in await lines(audit)}
    assert sorted(found) == ["1", "4"]
    expected = {"user": "ann", "access_key": "ANN", "from": "10.0.0.9", "bucket": "photos", "key": "k", "status": 200}
    assert found["1"].items() >= expected.items()
    assert found["4"]["why"]["permission"] == "s3:GetObject"
    assert "not to ann" in found["4"]["why"]["sources"][0]["reason"]


async def test_lines_name_who_acted_in_an_account(audit: AuditLog, registry: Registry) -> None:
    await registry.propose(CreateUser(UserId("b" * 64), "000000000007/bob", "", account=ANN.user))
    audit.note(refusal("1", Principal(AccessKey("BOB"), ANN.user, is_root=False, member="u" + "b" * 64)))
    audit.note(refusal("2", Principal(AccessKey("ASIA"), ANN.user, is_root=False, member="rreader", session="s1")))
    found = {line["request"]: line["user"] for line in await lines(audit)}
    account = account_number(ANN.user)
    assert found == {"1": "000000000007/bob", "2": f"arn:aws:sts::{account}:assumed-role/reader/s1"}


async def test_reads_have_lines_when_that_is_set(
    audit: AuditLog, registry: Registry, nursery: Any, autojump_clock: Any
) -> None:
    await registry.propose(ChangeSettings(audit_reads=AuditReads.ON))
    nursery.start_soon(audit.run)
    await wait_all_tasks_blocked()
    audit.note(event("GET", 200))
    assert len(await lines(audit)) == 1
    nursery.cancel_scope.cancel()


@pytest.mark.parametrize("is_snapshot", [False, True])
async def test_an_idle_log_follows_its_setting(
    audit: AuditLog, registry: Registry, nursery: Any, monkeypatch: pytest.MonkeyPatch, is_snapshot: bool
) -> None:
    on_snapshot: list[Any] = []
    monkeypatch.setattr(registry, "on_replaced", on_snapshot.append)
    if is_snapshot:  # it brings rows, and no entries
        monkeypatch.setattr(registry, "subscribe", lambda *_: None)
    audit.follow(registry)
    nursery.start_soon(audit.run)
    await wait_all_tasks_blocked()
    await registry.propose(ChangeSettings(audit_reads=AuditReads.ON))
    if is_snapshot:
        on_snapshot[0]()
    await wait_all_tasks_blocked()
    assert audit.has_reads
    nursery.cancel_scope.cancel()


async def test_an_idle_log_notes_lines_that_were_left_out(audit: AuditLog, nursery: Any, tmp_path: Path) -> None:
    nursery.start_soon(audit.run)
    await wait_all_tasks_blocked()
    audit.leave_out(NOBODY, 7)
    await until(lambda: any(path.is_file() and path.stat().st_size for path in (tmp_path / "audit").rglob("*")))
    nursery.cancel_scope.cancel()


async def test_a_flood_of_refusals_hides_neither_others_nor_deletions(audit: AuditLog) -> None:
    audit.note(event("DELETE", 204, "gone"))
    for number in range(10_000):
        audit.note(refusal(f"flood {number}", ANONYMOUS))
    audit.note(refusal("mine"))
    assert sum(map(len, audit._waiting.values())) == limits.audit_refusals_each_max + 2, "memory does not grow"
    found = await lines(audit, limit=1000)
    assert len(found) == limits.audit_refusals_each_max + 2
    assert {"gone", "mine"} < {line["request"] for line in found}
    assert (await lines(audit, request="flood 19"))[0]["why"]["document"]["Statement"][0]["Principal"] == "*"


async def test_lines_are_found_by_object_user_and_time(audit: AuditLog) -> None:
    audit.note(event("PUT", 200, "1"))
    keys = [(f"k{number}", "", "") for number in range(1000)]
    audit.note(Event("2", "POST", "10.0.0.9", "DeleteObjects", ANN, "photos", "", 200, keys=keys))
    assert [line["request"] for line in await lines(audit, bucket="photos", key="k")] == ["1"]
    (many,) = await lines(audit, bucket="photos", key="k700")
    assert (many["keys"], many["keys_count"]) == ([{"key": "k700"}], 1000)
    assert len(await lines(audit, user="ann")) == len(await lines(audit, user="ANN")) == 2
    assert await lines(audit, user="bob") == await lines(audit, only_refused=True) == []
    assert await lines(audit, since=2_000_000_000_000) == []
    assert (await audit.find(Question(limit=1))).is_cut


async def test_a_broken_disk_costs_lines_and_no_request(audit: AuditLog, tmp_path: Path) -> None:
    (tmp_path / "audit").write_text("no folder")
    audit.note(event("PUT", 200, "1"))
    with pytest.raises(Unavailable, match="cannot be read"):
        await audit.find(Question())
    (tmp_path / "audit").unlink()
    audit.note(event("PUT", 200, "2"))
    assert [line["request"] for line in await lines(audit)] == ["2"]
    (file,) = (tmp_path / "audit").glob("refusals-*")
    assert '"left_out":1' in file.read_text()


async def test_a_check_covers_all_files(audit: AuditLog, tmp_path: Path) -> None:
    for number in range(3):
        audit.note(event("PUT", 200, str(number)))
    assert (await audit.find(Question(is_check=True))).faults == ()
    (file,) = (tmp_path / "audit").glob("changes-*")
    kept = file.read_text().splitlines(keepends=True)
    file.write_text("".join(kept[:2] + kept[3:]))
    found = await audit.find(Question(is_check=True))
    assert found.faults == (f"{file.name}, line 3: it was changed, or lines are missing before it",)


BOB = Principal(AccessKey("BOB"), UserId("b" * 64), is_root=False)


def deleting(request: str, *keys: tuple[str, str, str], caller: Principal = ANN) -> Event:
    return Event(request, "POST", "10.0.0.9", "DeleteObjects", caller, "photos", "", 200, keys=keys)


async def test_refused_keys_are_a_refusal_and_the_others_a_change(audit: AuditLog) -> None:
    audit.note(deleting("1", ("gone", "", ""), ("stays", "", "AccessDenied"), ("odd", "v", "NoSuchVersion")))
    (refused,) = await lines(audit, only_refused=True)
    assert (refused["status"], refused["keys"]) == (403, [{"key": "stays", "code": "AccessDenied"}])
    assert await lines(audit, bucket="photos", key="stays") == await lines(audit, request="1", limit=1) == [refused]
    (changed,) = await lines(audit, bucket="photos", key="gone")
    assert (changed["status"], [each["key"] for each in changed["keys"]]) == (200, ["gone", "odd"])


async def test_a_deletion_that_removed_nothing_is_no_change(audit: AuditLog, tmp_path: Path) -> None:
    for number in range(100):
        audit.note(deleting(str(number), ("k", "", "AccessDenied"), caller=ANONYMOUS))
        audit.note(deleting(str(number), ("k", "v", "NoSuchVersion"), caller=ANONYMOUS))
    assert len(await lines(audit)) == limits.audit_refusals_each_max
    assert list((tmp_path / "audit").glob("changes-*")) == []


async def test_refusals_from_many_addresses_and_keys_leave_others_their_reasons(audit: AuditLog) -> None:
    for number in range(2 * limits.audit_strangers_max):
        audit.note(Event("flood", "GET", f"10.0.0.{number % 200}", "GetObject", status=403))
    for number in range(2 * limits.audit_reasons_max):
        audit.note(refusal("bob", replace(BOB, access_key=AccessKey(f"BOB{number}"))))
    audit.note(refusal("mine"))
    assert "why" in (await lines(audit, request="mine"))[0]
    of_bob = await lines(audit, request="bob", limit=1000)
    assert sorted("why" in line for line in of_bob) == [False] * 50 + [True] * limits.audit_reasons_max
    assert (await audit.find(Question(is_check=True))).left_out_count == limits.audit_strangers_max


async def test_a_full_queue_drops_the_events_of_who_filled_it(audit: AuditLog, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "audit_waiting_bytes_max", 100_000)
    for number in range(1000):
        audit.note(replace(event("PUT", 200, "flood"), caller=replace(BOB, access_key=AccessKey(f"B{number % 50}"))))
        if number % 100 == 0:
            audit.note(event("PUT", 200, "mine"))
        assert audit._waiting_bytes <= 100_000
    assert len(await lines(audit, request="mine")) == 10
    kept_count = len(await lines(audit, request="flood", limit=1000))
    assert kept_count + (await audit.find(Question(is_check=True))).left_out_count == 1000


@pytest.mark.parametrize(
    "flood",
    [
        Event("flood", "DELETE", "::1", "DeleteObject", BOB, "b", "k", 204),
        Event("flood", "PUT", "::1", "PutObject", BOB, "b", "k", 503),
        Event("flood", "PUT", "::1", "PutObject", ANONYMOUS, "b", "k", 200, bucket_row=bucket_of(ANN.user)),
        Event("flood", "DELETE", "::1", "DeleteObject", replace(ANN, member="umember"), "b", "k", 204),
        Event("flood", "DELETE", "::1", "DeleteObject", replace(ANN, access_key=AccessKey("ANN2")), "b", "k", 204),
        Event("flood", "PUT", "::1", "PutObject", ANN, "b", "k", 200),
        Event("flood", "GET", "::1", "GetObject", ANN, "b", "k", 200),
        Event("flood", "POST", "::1", "GetSessionToken", ANN, status=200),
        Event("flood", "POST", "::1", "AssumeRoleWithWebIdentity", status=200),
    ],
)
async def test_no_flood_pushes_a_deletion_off_the_disk(
    audit: AuditLog, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, flood: Event
) -> None:
    monkeypatch.setattr(limits, "audit_changes_bytes_max", 200_000)
    audit.has_reads = True
    audit.note(event("DELETE", 204, "mine"))
    for _ in range(2000):
        audit.note(flood)
    assert len(await lines(audit, request="mine")) == 1
    checked = await audit.find(Question(is_check=True))
    assert (checked.faults, len(checked.removed)) == ((), 1)
    assert sum(path.stat().st_size for path in (tmp_path / "audit").glob("changes-*")) <= 200_000


async def test_lines_of_a_gateway_keep_their_owner(audit: AuditLog, registry: Registry) -> None:
    gateway = ForwardedAudit(registry, FakeClock(), audit.add)
    gateway.note(deleting("1", ("gone", "", ""), ("stays", "", "AccessDenied")))
    assert [(line["user"], line["status"]) for line in await lines(audit)] == [("ann", 403), ("ann", 200)]
    assert len(await lines(audit, only_refused=True)) == 1


async def test_the_log_continues_elsewhere_when_its_disk_hangs_and_is_given_up(
    registry: Registry, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    disks, released, begin = [tmp_path / "a", tmp_path / "b"], threading.Event(), trail.begin
    for disk in disks:
        disk.mkdir()

    def hang_on_the_first(folder: Path, *rest: Any) -> trail.File:
        if folder.parent.name == "a":
            del disks[0]
            assert released.wait(60), "the log has waited for a disk that is out of service"
            raise OSError("Input/output error")
        return begin(folder, *rest)

    monkeypatch.setattr(trail, "begin", hang_on_the_first)
    monkeypatch.setattr(limits, "disk_probe_seconds", 0.2)
    audit = AuditLog(lambda: disks[0] / "audit", registry, FakeClock(), lambda disk: disk not in disks)
    audit.note(event("PUT", 200, "1"))
    await audit._write()
    monkeypatch.undo()
    audit.note(event("PUT", 200, "2"))
    assert len(await lines(audit, bucket="photos")) == 1
    assert any(b'"left_out":1' in path.read_bytes() for path in (disks[0] / "audit").iterdir())
    released.set()


async def test_no_folder_is_made_on_a_mount_point_that_became_empty_after_the_check(
    registry: Registry, tmp_path: Path
) -> None:
    disk, checks = tmp_path / "disk", []
    disk.mkdir()
    (disk / "identity").touch()

    def where() -> Path:
        require_mounted(disk, "identity")
        checks.append(disk)
        if len(checks) == 2:  # the first is that of the start
            disk.rename(tmp_path / "away")
            disk.mkdir()
        return disk / "audit"

    audit = AuditLog(where, registry, FakeClock())
    audit.note(event("PUT", 200, "1"))
    await audit._write()
    assert (len(checks), list(disk.iterdir())) == (2, [])
