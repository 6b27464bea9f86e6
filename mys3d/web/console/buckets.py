"""The list of buckets, and creating one.        Floor: web. Called by: frame.

Law: a page costs the same however many buckets there are; who looks for a name reads a bounded number of them.
"""

from dataclasses import dataclass
from typing import Final

from quart import Response

from mys3d.admin.calls import ListDeletedBuckets
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketName
from mys3d.model.usage import Held
from mys3d.registry import counters, queries
from mys3d.s3.dates import iso_date
from mys3d.web.console.access import asked
from mys3d.web.console.exposure import Exposure, exposure_of
from mys3d.web.console.frame import Visit, page
from mys3d.web.console.publishing import publish
from mys3d.web.console.replies import Refusal
from mys3d.web.console.visitor import Visitor

_SHOWN: Final = 100  # buckets of one page
_SEARCHED: Final = 1_000  # names of one request, when some are looked for
_REQUESTS_MAX: Final = 10


@dataclass(frozen=True, slots=True)
class Row:
    """One bucket in the list. None: the visitor may not know it, or it is not known yet."""

    name: str
    created: str
    versioning: str | None
    exposure: Exposure | None
    held: Held | None


@page("/buckets")
async def show(visit: Visit) -> Response:
    """`part`: of their names; `after`: where the page before ended."""
    part = visit.given.get("part", "").strip().lower()
    before = visit.given.get("after", "")
    missing = visit.visitor.lacks("s3:ListAllMyBuckets")
    found, after = ([], "") if missing else await _named(visit.visitor, part, before)
    if not before:
        found = sorted(found + await _of_others(visit.visitor, part))
    rows = [_row(visit.visitor, name, created) for name, created in found]
    deleted = [each for each in await asked(visit, ListDeletedBuckets()) or [] if part in each.bucket][:_SHOWN]
    return visit.show("buckets.html", rows=rows, part=part, after=after, missing=missing, deleted=deleted)


async def _named(visitor: Visitor, part: str, after: str) -> tuple[list[tuple[str, str]], str]:
    """Names and dates of the next buckets, and where those after them begin; empty: there are none."""
    found: list[tuple[str, str]] = []
    for _ in range(_REQUESTS_MAX):
        query = {"max-buckets": str(_SEARCHED if part else _SHOWN)}
        if after:
            query["continuation-token"] = after
        tree = (await visitor.s3("GET", query=query)).tree
        buckets = (tree["Buckets"] or {}).get("Bucket", [])
        found += [(each["Name"], each["CreationDate"]) for each in buckets if part in each["Name"]]
        after = tree.get("ContinuationToken") or ""
        if not after or len(found) >= _SHOWN:
            break
    return found, after


async def _of_others(visitor: Visitor, part: str) -> list[tuple[str, str]]:
    """Names and dates of buckets that the visitor may list and S3 does not name: it names the visitor's, all, or none.

    The first of the cluster's buckets alone are looked at, and at most a page of them is found.
    """
    if visitor.session.is_root:
        return []
    rows = await visitor.ports.registry.scan(lambda reader: queries.buckets(reader, "", _SEARCHED))
    is_blind = bool(visitor.lacks("s3:ListAllMyBuckets"))
    fitting = (each for each in rows if part in each.name and (is_blind or each.owner != visitor.principal.user))
    usable = await visitor.listable(fitting, _SHOWN)
    if not usable or is_blind:
        return [(each.name, iso_date(each.created_at)) for each in usable]
    named = (await visitor.s3("GET", query={"prefix": usable[0].name, "max-buckets": "1"})).tree
    first = (named["Buckets"] or {}).get("Bucket", [])
    if [each["Name"] for each in first] == [usable[0].name]:
        return []
    return [(each.name, iso_date(each.created_at)) for each in usable]


def _row(visitor: Visitor, name: str, created: str) -> Row:
    bucket = bucket_row(visitor, name)
    if bucket is None:  # it was deleted a moment ago
        return Row(name, created, None, None, None)
    may_see = not visitor.lacks("s3:GetBucketPolicyStatus", name)
    return Row(
        name,
        created,
        None if visitor.lacks("s3:GetBucketVersioning", name) else bucket.versioning,
        exposure_of(visitor.ports, bucket, visitor.page_budget(bucket)) if may_see else None,
        None if visitor.lacks("s3:ListBucket", name) else counters.held(visitor.ports.registry.view(), bucket.id),
    )


def bucket_row(visitor: Visitor, name: str) -> Bucket | None:
    """The bucket as it is applied here now. Show of it what the visitor may know."""
    return queries.bucket(visitor.ports.registry.view(), BucketName(name))


@page("/create-bucket")
async def ask_for_name(visit: Visit) -> Response:
    return _ask(visit)


def _ask(visit: Visit, refusal: Refusal | None = None) -> Response:
    """The form, with what was typed and why it was refused."""
    message = "" if refusal is None else visit.t(refusal.message or refusal.code)
    return visit.show(
        "bucket_new.html",
        200 if refusal is None else refusal.status,
        name=visit.given.get("name", "").strip(),
        keeps_versions="keeps_versions" in visit.given,
        is_public="is_public" in visit.given,
        message=message,
    )


@page("/create-bucket", "POST")
async def create(visit: Visit) -> Response:
    name = visit.given["name"].strip()
    try:
        await _check_free(visit, name)
        await visit.visitor.s3("PUT", name)
    except Refusal as refusal:
        return _ask(visit, refusal)
    try:
        await _set_up(visit, name)
    except Refusal as refusal:
        why = refusal.message or refusal.code
        return visit.go("bucket", visit.t("{name} was created, and not set up: {why}", name=name, why=why), name=name)
    return visit.go("bucket", visit.t("{name} was created.", name=name), name=name)


async def _set_up(visit: Visit, name: str) -> None:
    """Do what else the form asks for. Raises Refusal."""
    if "keeps_versions" in visit.given:
        body = b"<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"
        await visit.visitor.s3("PUT", name, query={"versioning": ""}, body=body)
    bucket = bucket_row(visit.visitor, name)
    if "is_public" in visit.given and bucket is not None:
        await publish(visit.visitor, bucket, lists=False)


async def _check_free(visit: Visit, name: str) -> None:
    """Raise Refusal for a bucket of the visitor: S3 answers 200 to who creates its own again."""
    if not name:
        raise Refusal(400, "InvalidBucketName", visit.t("A bucket needs a name."), "")
    try:
        await visit.visitor.s3("HEAD", name)
    except Refusal as refusal:
        if refusal.status in (403, 404):
            return
        raise
    raise Refusal(409, "BucketAlreadyOwnedByYou", visit.t("You have a bucket with this name already."), "")
