"""`mc admin cluster iam import` and `mc admin cluster bucket import`.        Floor: minio. Called by: front.

Law: an archive adds what is absent, and never changes or deletes what exists. Besides the permission to import, its
sender needs those of the single calls that would do the same.
Source: madmin-go, ImportIAMResult and BucketMetaImportErrs; archives that a MinIO exports.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from functools import partial
from typing import Final

from mys3d import limits
from mys3d.admin.transfer.import_fixes import fix_of
from mys3d.errors import S3Error
from mys3d.minio import errors
from mys3d.minio.calls import PLACE, Body, Desk, Fields, call
from mys3d.minio.migration import buckets, iam, iam_export
from mys3d.minio.migration.access_keys import SERVICE_ACCOUNT
from mys3d.minio.migration.draft import Entry, Status, carry_out, listed
from mys3d.minio.migration.iam_export import Export
from mys3d.minio.migration.settings import SETTINGS, Wanted, wanted_of
from mys3d.minio.zips import BadArchive, unpack
from mys3d.model.declarations import Impact
from mys3d.model.imports import BucketSetup, IamSetup, Verdict
from mys3d.model.names import BucketName
from mys3d.operations.authoring import author_of
from mys3d.policy.decide import Resource, admin_resource
from mys3d.registry import queries
from mys3d.registry.import_marks import GROUP, POLICY, USER
from mys3d.runtime.threads import in_turn

_ANONYMOUS_SOURCE: Final = ""  # an archive does not say which MinIO wrote it, so no marks are kept
_ADD_KEY: Final = "mys3d:AddEncryptionKey"
_ENTITIES: Final = {POLICY: "policies", USER: "users", GROUP: "groups", SERVICE_ACCOUNT: "serviceAccounts"}
# By the name of a file: its subresource, and its field in the answer.
_FILES: Final[Mapping[str, tuple[str, str]]] = {
    "policy.json": ("policy", "policy"),
    "notification.xml": ("notification", "notification"),
    "lifecycle.xml": ("lifecycle", "lifecycle"),
    "bucket-encryption.xml": ("encryption", "sse"),
    "tagging.xml": ("tagging", "tagging"),
    "quota.json": ("quota", "quota"),
    "object-lock.xml": ("object-lock", "olock"),
    "versioning.xml": ("versioning", "versioning"),
    "cors.xml": ("cors", "cors"),
    "replication.xml": ("replication", ""),
}
_FIELDS: Final = dict(_FILES.values())
_TARGETS: Final = "bucket-targets.json"  # of replication, which is reported by its own file


class ImportUsers(Fields, frozen=True):
    archive: bytes


class ImportBuckets(Fields, frozen=True):
    archive: bytes
    bucket: str = ""  # empty: all in the archive


@call("PUT", "import-iam", ImportUsers, "admin:ImportIAM", Impact.GRANT, secrets=("archive",), body=Body.ARCHIVE)
async def import_iam(desk: Desk, request: ImportUsers) -> None:
    """The older call has no answer, so what was left out is an error.

    `mc` 2025-08 cannot decode the failures in the answer of the newer call, and then sends this one.
    """
    failed = [entry for entry in await _import_users(desk, request) if entry.status is Status.LEFT_OUT]
    if failed:
        reasons = listed(f"{entry.kind} {entry.name}: {_with_fix(entry).removesuffix('.')}" for entry in failed)
        raise S3Error(errors.INVALID, f"Everything was imported except {reasons}.")


@call("PUT", "import-iam-v2", ImportUsers, "admin:ImportIAM", Impact.GRANT, secrets=("archive",), body=Body.ARCHIVE)
async def import_iam_v2(desk: Desk, request: ImportUsers) -> object:
    answer: dict[str, defaultdict[str, list[object]]] = {
        part: defaultdict(list) for part in ("skipped", "removed", "added", "failed")
    }
    for entry in await _import_users(desk, request):
        if entry.status is Status.LEFT_OUT:
            answer["failed"][_ENTITIES[entry.kind]].append({"name": entry.name, "error": _with_fix(entry)})
        elif entry.status is not Status.NOTE:
            answer["added" if entry.status is Status.PENDING else "skipped"][_ENTITIES[entry.kind]].append(entry.name)
    return answer


def _with_fix(entry: Entry) -> str:
    return f"{entry.text} {fix_of(Verdict.LEFT_OUT, entry.text)}".rstrip()


async def _import_users(desk: Desk, request: ImportUsers) -> list[Entry]:
    """Raises S3Error, Unavailable, OutcomeUnknown."""
    export = await in_turn(partial(_export_in, request.archive))
    for right in _rights_for(export):
        await desk.check(right)
    view = desk.ports.registry.view()
    parents = {account.parent for account in export.service_accounts.values()}
    if not desk.call.caller.is_root and any(buckets.is_root(view, parent) for parent in parents):
        raise S3Error("AccessDenied", "Only root may see and change the access keys of root.")
    reconcile = partial(iam.reconcile, export=export, vault=desk.parts.vault, entropy=desk.ports.entropy)
    return (await carry_out(desk.ports, _ANONYMOUS_SOURCE, reconcile))[0].entries


def _files_in(archive: bytes) -> dict[str, bytes]:
    try:
        return unpack(archive, limits.import_unpacked_bytes_max)
    except BadArchive as error:
        raise S3Error(errors.INVALID, f"The file {error}.") from error


def _export_in(archive: bytes) -> Export:
    files = {path.removeprefix(iam_export.FOLDER): data for path, data in _files_in(archive).items()}
    try:
        return iam_export.read(IamSetup(files))
    except iam_export.BadExport as error:
        expected = "Expected an archive of `mc admin cluster iam export`"
        raise S3Error(errors.INVALID, f"{expected}, but {error}. Nothing was imported.") from error


def _rights_for(export: Export) -> Iterator[str]:
    """By what the archive holds, and not by what it would change: the answer also tells which secrets match."""
    needs = {
        "admin:CreatePolicy": export.policies or export.user_policies or export.group_policies,
        "admin:CreateUser": export.users,
        "admin:CreateServiceAccount": export.service_accounts,
        "admin:AddUserToGroup": export.groups,
        "admin:AttachUserOrGroupPolicy": export.user_policies or export.group_policies,
    }
    return (right for right, entries in needs.items() if entries)


@call(
    "PUT",
    "import-bucket-metadata",
    ImportBuckets,
    "admin:ImportBucketMetadata",
    Impact.GRANT,
    secrets=("archive",),
    body=Body.ARCHIVE,
)
async def import_buckets(desk: Desk, request: ImportBuckets) -> object:
    setups = await in_turn(partial(_buckets_in, request.archive, request.bucket.strip("/")))
    return {"buckets": {setup.name: await _import_bucket(desk, setup) for setup in setups}}


def _buckets_in(archive: bytes, only: str) -> list[BucketSetup]:
    """Raises S3Error."""
    documents: defaultdict[str, dict[str, bytes]] = defaultdict(dict)
    for path, data in _files_in(archive).items():
        bucket, _, file = path.partition("/")
        if not file or "/" in file or path.startswith(iam_export.FOLDER):
            expected = "Expected an archive of `mc admin cluster bucket export`, with files BUCKET/NAME"
            raise S3Error(errors.INVALID, f"{expected}, found {path[: limits.audit_text_chars_max]}.")
        documents[bucket] |= {} if file == _TARGETS else {_FILES.get(file, (f"file {file}",))[0]: data}
    if only and only not in documents:
        raise S3Error(errors.INVALID, f"The archive has no bucket {only}.")
    if len(documents) > limits.buckets_max:
        raise S3Error(errors.INVALID, f"The archive has more than {limits.buckets_max} buckets.")
    return [BucketSetup(name, None, True, each) for name, each in sorted(documents.items()) if only in ("", name)]


async def _import_bucket(desk: Desk, setup: BucketSetup) -> dict[str, object]:
    """Raises Unavailable, OutcomeUnknown."""
    wanted = await in_turn(partial(wanted_of, setup, author_of(desk.call)))
    if (right := await _missing_right(desk, wanted)) is not None:
        return {"error": f"Nothing was imported, because that takes the permission {right}."}
    has_key_server = desk.ports.key_server is not None
    stage = buckets.Stage.WITHOUT_OBJECTS
    reconcile = partial(buckets.reconcile, wanted=wanted, stage=stage, has_key_server=has_key_server)
    draft, is_imported = await carry_out(desk.ports, _ANONYMOUS_SOURCE, reconcile)
    if is_imported and wanted.values.get("encryption") is not None:
        await buckets.create_default_key(desk.ports, desk.parts.vault, setup.name)
    return _status_of(draft.entries)


async def _missing_right(desk: Desk, wanted: Wanted) -> str | None:
    view, name = desk.ports.registry.view(), BucketName(wanted.setup.name)
    bucket = queries.bucket(view, name)
    actions = ["s3:CreateBucket"] if bucket is None else []
    actions += [setting.action for each, setting in SETTINGS.items() if wanted.values.get(each) is not None]
    if wanted.values.get("notification") is not None:
        actions += ["s3:ListBucket", "s3:ListenBucketNotification"]  # what events tell; checked again as they are sent
    if (key := buckets.named_key(wanted.values.get("encryption"))) and queries.newest_key(view, key) is None:
        actions.append(_ADD_KEY)
    for action in actions:
        places = {"s3": Resource(bucket, name=name), "admin": PLACE, "mys3d": admin_resource(action)}
        verdict = await desk.call.acting(action).decide(places[action.partition(":")[0]])
        if not verdict.is_allowed:
            desk.call.event.refusal = verdict
            return action
    return None


def _status_of(entries: Iterable[Entry]) -> dict[str, object]:
    """`mc` shows a mark for each setting, and one error for the rest."""
    problems: dict[str, list[str]] = {}
    for entry in entries:
        field = _FIELDS.get(entry.kind, "")
        problems.setdefault(field, []).extend([_with_fix(entry)] if entry.status is Status.LEFT_OUT else [])
    texts = {field: " ".join(each) for field, each in problems.items()}
    status: dict[str, object] = {"error": rest} if (rest := texts.pop("", "")) else {}
    return status | {field: {"isSet": True, **({"error": text} if text else {})} for field, text in texts.items()}
