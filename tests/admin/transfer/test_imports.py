"""The calls that begin, confirm, follow and cancel an import."""

from typing import Any

import msgspec
import pytest

import tests.import_jobs
import tests.objects.test_restore
import tests.restoring
from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.transfer import imports
from mys3d.errors import Rejected, S3Error
from mys3d.messages.wire import as_record
from mys3d.model.declarations import Impact, without_secrets
from mys3d.model.imports import Phase, Totals
from mys3d.registry import members
from mys3d.registry.levels import LEVEL
from tests.import_jobs import SECRET_KEY, URL, Jobs
from tests.operations.test_authoring import only

jobs, photos, eve = tests.import_jobs.jobs, tests.restoring.photos, tests.objects.test_restore.eve


async def test_each_call_can_be_repeated_and_no_answer_has_the_secret(jobs: Jobs) -> None:
    begun = await jobs.begin(buckets=("b", "a", "b"))
    assert (await jobs.begin(buckets=("a", "b"))).job.id == begun.job.id
    with pytest.raises(Rejected, match="is running"):
        await jobs.begin()
    with pytest.raises(Rejected, match="no plan to confirm"):
        await jobs.confirm()
    await jobs.planned()
    answers = [begun, await jobs.confirm(), await jobs.confirm(), await jobs.status()]
    assert answers[-1].running_import.phase is Phase.COPYING
    answers += [await imports.cancel_import(request=calls.CancelImport(), **jobs.parts) for _ in range(2)]
    assert answers[-1].job.phase is Phase.CANCELLED and (await jobs.status()).running_import is None
    assert SECRET_KEY.encode() not in msgspec.json.encode(answers, enc_hook=as_record)
    await jobs.begin()
    with pytest.raises(Rejected, match="another import has replaced this one"):
        await imports.cancel_import(request=calls.CancelImport(begun.job.id), **jobs.parts)


async def test_a_source_that_is_not_valid_begins_nothing(jobs: Jobs, monkeypatch: Any) -> None:
    for fields, words in (
        ({"url": ""}, "either the URL"),
        ({"path": "/old", "url": URL}, "either the URL"),
        ({"path": "old"}, "absolute path"),
        ({"url": f"{URL}/photos"}, "without a bucket"),
        ({"url": "http://ann:secret@old.example"}, "without a user or a password"),
        ({"secret_key": ""}, "the secret key"),
        ({"authority": "nonsense"}, "PEM"),
    ):
        with pytest.raises(Rejected, match=words):
            await jobs.begin(**fields)
    monkeypatch.setattr(members, "IMPORTS", LEVEL + 1)
    with pytest.raises(Rejected, match="needs this release on all nodes: upgrade n1"):
        await jobs.begin()
    assert jobs.job is None


async def test_a_plan_whose_metadata_does_not_fit_starts_only_if_the_caller_insists(jobs: Jobs) -> None:
    usable_bytes = (await jobs.status()).space.usable_bytes
    await jobs.begin()
    await jobs.planned(Totals(copied_versions=2, copied_bytes=usable_bytes - limits.version_overhead_bytes))
    space = (await imports.show_import(**jobs.parts)).job.space
    assert space == calls.ImportFit(usable_bytes + limits.version_overhead_bytes, usable_bytes, False)
    with pytest.raises(Rejected, match="of usable space is free"):
        await jobs.confirm()
    assert (await jobs.confirm(ignore_space=True)).job.phase is Phase.COPYING


async def test_a_visitor_needs_the_permission_to_grant_permissions(photos: Any, eve: Any) -> None:
    client, caller = eve
    parts: Any = {"ports": photos.ports, "missing": None, "scrub": None, "caller": caller}
    request = calls.BeginImport(path="/old")
    await only(client, ["mys3d:BeginImport", "mys3d:ConfirmImport"])
    with pytest.raises(S3Error, match="mys3d:ChangeRights"):
        await imports.begin_import(vault=photos.vault, request=request, **parts)
    with pytest.raises(S3Error, match="mys3d:ChangeRights"):
        await imports.confirm_import(request=calls.ConfirmImport(1), **parts)
    await only(client, ["mys3d:*"])
    assert (await imports.begin_import(vault=photos.vault, request=request, **parts)).job.address == "/old"


def test_the_pipeline_refuses_restricted_credentials_and_logs_no_secret() -> None:
    begin, confirm = (calls.CALLS[name].declaration() for name in ("import-begin", "import-confirm"))
    assert begin.impact is confirm.impact is Impact.GRANT
    request = calls.BeginImport("http://ann:hush@old.example", secret_key="hush", session_token="hush")
    assert "hush" not in str(without_secrets(begin.secrets, msgspec.to_builtins(request)))
