"""Backup schedules in the console."""

from contextlib import nullcontext
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from mys3d.admin import calls
from mys3d.console.frame.drawing import say
from mys3d.errors import message_of
from mys3d.messages import Message, clauses
from mys3d.model.schedules import Report, Result
from mys3d.ports.backups import NoBackups
from mys3d.remote.errors import Refused
from tests.console.buckets.test_trash import sign_in_with
from tests.messages.nonsense import nonsense

DIRECTORY = {"name": "usb", "kind": "directory", "directory": "/mnt/my usb", "every": "86400"}
BUCKET = DIRECTORY | {"kind": "bucket", "url": "http://127.0.0.1:1/far", "access_key": "AK", "secret_key": "hush-hush"}


@pytest.fixture
def destination(monkeypatch: Any) -> Any:
    """What the test of a destination reports. Real destinations are in tests/browser."""
    state = SimpleNamespace(report=Report(Result.SUCCEEDED, mount="/mnt"))

    async def test(*_: Any, **__: Any) -> Report:
        return state.report

    monkeypatch.setattr(NoBackups, "test", test)
    return state


async def test_a_schedule_is_created_paused_and_removed(root: Any, visitor: Any, destination: Any) -> None:
    assert "No backup is scheduled" in (await root.get("backups")).text
    assert (await root.post("set-backup-schedule", **BUCKET, at="02:30")).to == "backups"
    assert (await root.post("set-backup-schedule", **DIRECTORY)).field == "name"
    assert "Every day, 02:30 UTC" in (await root.get("backups")).text
    assert "hush-hush" not in (await root.get("backup-schedule?name=usb")).html
    await root.post("run-backup", name="usb")
    await root.post("pause-backup", name="usb")
    assert "Paused" in (await root.get("backups")).text
    await root.post("resume-backup", name="usb")
    assert (await root.post("remove-backup", name="usb")).is_question
    assert [each.state for each in await visitor.ask(calls.ListBackupSchedules())] == ["new"]
    await root.post("remove-backup", name="usb", confirmed="yes")
    assert await visitor.ask(calls.ListBackupSchedules()) == ()


@pytest.mark.slow
async def test_only_keeping_fewer_backups_asks(root: Any, destination: Any) -> None:
    form = DIRECTORY | {"edits": "on"}
    assert "all but the newest 7 backups" in (await root.post("set-backup-schedule", **form, keep="7")).text
    await root.post("set-backup-schedule", **form, keep="7", confirmed="yes")
    answers = [await root.post("set-backup-schedule", **form, keep=keep) for keep in ("6", "7", "8", "", "9")]
    assert [each.is_question for each in answers] == [True, False, False, False, True]


@pytest.mark.slow
async def test_mistakes_are_shown_at_their_fields_without_codes_or_flags(root: Any, destination: Any) -> None:
    for form, field, text in (
        (DIRECTORY, "name", "my disk"),
        (DIRECTORY, "directory", "usb"),
        (DIRECTORY, "directory", "http://127.0.0.1:1/far"),
        (DIRECTORY, "at", "25:00"),
        (DIRECTORY, "keep", "0"),
        (BUCKET, "url", "/mnt/usb"),
        (BUCKET, "url", "s3://far"),
        (BUCKET, "url", "http://me:hush-hush@127.0.0.1:1/far"),
        (BUCKET, "secret_key", ""),
        (BUCKET, "authority", "nonsense"),
    ):
        refused = await root.post("set-backup-schedule", **form | {field: text})
        assert (refused.field, "hush-hush" in refused.html) == (field, False)
    for form, detail, field, words in (
        (BUCKET, "the target answered 403 SignatureDoesNotMatch: no", "secret_key", "does not accept this secret key"),
        (BUCKET, "the target answered 400 Odd: Not now", "url", "(HTTP 400). Not now"),
        (DIRECTORY, str(Message("backups.root-disk", path="/usb")), "directory", "with “Allow the root file system”"),
    ):
        destination.report = Report(Result.FAILED, detail)
        refused = await root.post("set-backup-schedule", **form)
        assert (refused.field, words in refused.text) == (field, True), refused.text


@pytest.mark.slow
async def test_a_visitor_who_may_only_list_sees_how_to_restore(root: Any, visitor: Any, destination: Any) -> None:
    await visitor.ask(calls.RecordManualBackup("/mnt/my usb", "20260501T020000Z", objects_count=3))
    await sign_in_with(root, visitor, "mys3d:ListBackupSchedules")
    page = await root.get("backups")
    assert "mys3d restore '/mnt/my usb' --data /srv/new" in page.text
    assert "You need the permission mys3d:SetBackupSchedule" in page.html
    assert (await root.post("set-backup-schedule", **DIRECTORY)).status == 403


@pytest.mark.slow
async def test_a_web_server_is_not_taken_for_a_store(root: Any, destination: Any) -> None:
    destination.report = Report(Result.FAILED, "could not list http://far/copy/: the target answered 404")
    answer = await root.post("set-backup-schedule", **BUCKET)
    assert (answer.field, "not an S3 endpoint" in answer.text) == ("url", True)


@pytest.mark.parametrize("wording", [nullcontext, nonsense])
async def test_fields_and_french_do_not_depend_on_the_english(root: Any, destination: Any, wording: Any) -> None:
    await root.post("settings", language="fr", page="backups")
    with wording():
        denied = message_of(Refused(403, "SignatureDoesNotMatch", "no"))
        unread = partial(Message, "backups.read-failed", url="far")
        for form, detail, field, words in (
            (BUCKET, unread(cause=denied), "secret_key", "clé secrète"),
            (BUCKET, unread(cause="[SSL: CERTIFICATE_VERIFY_FAILED]"), "authority", "certificat du"),
            (DIRECTORY, Message("backups.root-disk", path="/usb"), "directory", "/usb se trouve sur le système"),
            (DIRECTORY | {"at": "25:00"}, "", "at", "Saisissez"),
        ):
            destination.report = Report(Result.FAILED, str(detail))
            refused = await root.post("set-backup-schedule", **form)
            assert (refused.field, words in refused.text) == (field, True), refused.text


async def test_several_notes_about_a_destination_are_each_translated(visitor: Any, destination: Any) -> None:
    notes = clauses([Message("backups.shared-disk", path="/usb"), Message("backups.cannot-delete")])
    destination.report = Report(Result.SUCCEEDED, str(notes), mount="/mnt")
    changed = await visitor.ask(calls.SetBackupSchedule("/usb"))
    assert (str(changed.note), say("fr", changed.note)) == (str(notes), say("fr", notes))
