"""The settings of a bucket of a running store, and MinIO's export of its users."""

import io
import zipfile

import tests.importer.stores
import tests.sites
from mys3d import limits
from mys3d.ports import HttpAnswer
from tests.importer.stores import source_of, when
from tests.operations.conftest import ACCESS_KEY
from tests.sites import refusal

sites, store = tests.sites.sites, tests.importer.stores.store

FILES = ("policies", "users", "groups", "svcaccts", "user_mappings", "group_mappings")


async def test_only_settings_that_exist_are_returned_and_a_refused_one_is_not_absent(store, autojump_clock):
    await store("PUT", "?tagging", b"<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>")
    answers = {
        "?policy": refusal(403, "AccessDenied"),
        "?cors": HttpAnswer(404, {}, b"<html>Not found</html>"),
        "?website": refusal(501, "NotImplemented"),
        "?lifecycle": refusal(500, "InternalError"),
        "get-bucket-quota": HttpAnswer(200, {}, b'{"size": 5}'),
    }
    store.instead = lambda request: next((answer for word, answer in answers.items() if word in request.url), None)
    bucket = await (await source_of(store)).bucket("photos")
    assert bucket.documents.keys() - {"encryption"} == {"versioning", "object-lock", "tagging", "quota"}
    assert sorted(bucket.unreadable) == ["cors", "lifecycle", "policy"]
    assert "s3:GetBucketPolicy" in bucket.unreadable["policy"]


def export(**files):
    archive = io.BytesIO()
    with zipfile.ZipFile(archive, "w", zipfile.ZIP_DEFLATED) as opened:
        for name, text in files.items():
            opened.writestr(f"iam-assets/{name}.json", text)
    return HttpAnswer(200, {}, archive.getvalue())


async def test_minios_users_are_complete_or_unreadable(store, autojump_clock, monkeypatch):
    monkeypatch.setattr(limits, "source_iam_bytes_max", 1000)
    source, whole = await source_of(store, "MinIO"), dict.fromkeys(FILES, "{}")

    async def iam(answer):
        store.instead = when("export-iam", answer)
        return await source.iam()

    setup = await iam(export(**whole))
    assert (sorted(setup.files), setup.root_access_key) == (sorted(f"{name}.json" for name in FILES), ACCESS_KEY)
    assert (await iam(export(**whole | {"users": f'{{"{ACCESS_KEY}": {{}}}}'}))).root_access_key == ""
    for answer, words in (
        (export(policies="{}"), "incomplete"),
        (export(**whole | {"users": " " * 1001}), "more than 1000 bytes"),
        (HttpAnswer(200, {}, b"PK"), "not a valid archive"),
        (HttpAnswer(403, {}, b"{}"), "admin:ExportIAM"),
        (HttpAnswer(426, {}, b"{}"), "cannot export"),
    ):
        setup = await iam(answer)
        assert (setup.files, words in setup.unreadable) == ({}, True)
