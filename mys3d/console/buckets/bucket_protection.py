"""The tab Data protection of a bucket: versioning, object lock and encryption."""

from typing import Final

from quart import Response

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.buckets.usage import used_by
from mys3d.console.access.users import asked
from mys3d.console.buckets.bucket_documents import named_bucket, read_to_edit, read_to_show, require, saved, write
from mys3d.console.buckets.documents import ENCRYPTION, LOCK, VERSIONING, Tree
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.model.buckets import Versioning
from mys3d.model.locks import LockRules, Mode
from mys3d.s3.dates import iso_date

_TAB: Final = "bucket-protection"
_DEFAULT: Final = "ApplyServerSideEncryptionByDefault"


@page("/bucket-protection")
async def show(visit: Visit) -> Response:
    bucket, visitor = await named_bucket(visit), visit.visitor
    used = used_by(visitor.ports.registry.view(), bucket)
    keys = await asked(visit, calls.ListEncryptionKeys()) if visitor.ports.key_server is None else None
    return visit.show(
        "bucket_protection.html",
        bucket=bucket,
        held=used if used.is_counted and not visitor.lacks("s3:ListBucket", bucket.name) else None,
        encryption=await read_to_show(visitor, bucket.name, ENCRYPTION),
        key_names=None if keys is None else [each.name for each in keys],
    )


@page("/set-versioning", "POST")
async def set_versioning(visit: Visit) -> Response:
    bucket, status = await named_bucket(visit), Versioning(visit.given["status"])
    require(visit, bucket.name, VERSIONING.writing.action)
    if status is not Versioning.ENABLED:
        if bucket.lock is not None:
            raise FieldError("", visit.t("Versioning stays on in a bucket with object lock."))
        effects = [visit.t("New uploads get no version of their own: the next upload or deletion replaces them.")]
        if not visit.visitor.lacks("s3:ListBucket", bucket.name):
            used = used_by(visit.visitor.ports.registry.view(), bucket)
            count = used.versions_count
            effects.append(visit.tn(count, "{count} existing version is kept.", "{count} existing versions are kept."))
        effects.append(visit.t("A version that was written while versioning was off can be replaced in the same way."))
        visit.confirm(visit.t("Suspend versioning?"), *effects, button=visit.t("Suspend versioning"))
    elif bucket.trash_days and bucket.versioning is not Versioning.ENABLED:
        title, button = visit.t("Enable versioning?"), visit.t("Enable versioning")
        visit.confirm(title, trash_effect(visit), button=button, is_dangerous=False)
    await write(visit.visitor, bucket.name, VERSIONING, {"Status": status.value})
    return saved(visit, _TAB)


def trash_effect(visit: Visit) -> str:
    """For each question that turns versioning on in a bucket with a trash."""
    return (
        visit.t("With versioning, deleted and overwritten objects become old versions instead of going to the trash.")
        + " "
        + visit.t("They stay until you or a lifecycle rule delete them.")
    )


@page("/set-object-lock", "POST")
async def set_lock(visit: Visit) -> Response:
    bucket, rules = await named_bucket(visit), lock_in(visit)
    needs_versioning = bucket.versioning is not Versioning.ENABLED
    require(visit, bucket.name, LOCK.writing.action, *([VERSIONING.writing.action] if needs_versioning else []))
    is_final = rules.mode is Mode.COMPLIANCE and rules != bucket.lock
    effects = [compliance_effect(visit, rules)] if is_final else []
    if bucket.lock is None:
        effects.append(visit.t("Object lock and versioning can never be turned off in this bucket."))
    if needs_versioning:
        effects.append(visit.t("Versioning is turned on too, so overwritten and deleted objects keep taking space."))
        effects += [trash_effect(visit)] if bucket.trash_days else []
    if effects:
        visit.confirm(
            visit.t("Enable object lock?") if bucket.lock is None else visit.t("Use compliance retention?"),
            *effects,
            visit.t("Objects that are already in the bucket are not affected."),
            button=visit.t("Enable object lock") if bucket.lock is None else visit.t("Save"),
            name=bucket.name if is_final else "",
        )
    if needs_versioning:
        await write(visit.visitor, bucket.name, VERSIONING, {"Status": "Enabled"})
    await write(visit.visitor, bucket.name, LOCK, lock_document(rules))
    return saved(visit, _TAB)


def lock_in(visit: Visit) -> LockRules:
    """The default retention in the fields of `bucket_parts.retention_fields`. Raises FieldError."""
    if not visit.given.get("mode"):
        return LockRules()
    mode, is_years = Mode(visit.given["mode"]), visit.given.get("unit") == "years"
    period = visit.whole_in("period", 1, limits.retention_days_max // (365 if is_years else 1))
    if period is None:
        raise FieldError("period", visit.t("Enter how long new objects stay locked."))
    return LockRules(mode, years=period) if is_years else LockRules(mode, period)


def lock_document(rules: LockRules) -> Tree:
    if rules.mode is None:
        return {"ObjectLockEnabled": "Enabled"}
    period = {"Years": str(rules.years)} if rules.years else {"Days": str(rules.days)}
    return {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": rules.mode.value, **period}}}


def compliance_effect(visit: Visit, rules: LockRules) -> str:
    lock = rules.lock_at(visit.visitor.ports.clock.now())
    assert lock is not None and lock.until is not None, "compliance is a retention"
    years, days = rules.years, rules.days
    return visit.t(
        "Nobody, not even root, can delete a new object for {period}. One uploaded today takes space until {date}.",
        period=visit.tn(years, "{count} year", "{count} years")
        if years
        else visit.tn(days, "{count} day", "{count} days"),
        date=iso_date(lock.until)[:10],
    )


@page("/set-bucket-encryption", "POST")
async def set_encryption(visit: Visit) -> Response:
    stored = (await read_to_edit(visit, ENCRYPTION)).tree.get("Rule") or {}
    method, key = visit.given.get("method", ""), visit.given.get("key", "").strip()
    rule: Tree = {}
    if method:
        rule[_DEFAULT] = {"SSEAlgorithm": method} | ({"KMSMasterKeyID": key} if key and method != "AES256" else {})
        rule |= {name: text for name, text in stored.items() if name == "BucketKeyEnabled"}
    if "blocks_customer_keys" in visit.given:
        rule["BlockedEncryptionTypes"] = {"EncryptionType": ["SSE-C"]}
    with visit.field("key"):
        await write(visit.visitor, visit.given["name"], ENCRYPTION, {"Rule": rule} if rule else {})
    return saved(visit, _TAB)
