"""Create a bucket with versioning, object lock, a trash and a quota.

The whole form is checked before the bucket exists. If a later step fails, the others are still taken, and the page
says which took effect.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from http import HTTPStatus

from quart import Response

from mys3d import limits
from mys3d.admin.calls import SetQuota, SetTrash
from mys3d.console.buckets.bucket_documents import write
from mys3d.console.buckets.bucket_protection import compliance_effect, lock_document, lock_in, trash_effect
from mys3d.console.buckets.documents import LOCK, VERSIONING
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.replies import Refusal
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import OutcomeUnknown, Rejected, S3Error, Unavailable
from mys3d.model.locks import Mode
from mys3d.model.names import parse_bucket_name

_Step = tuple[str, Callable[[], Awaitable[object]]]  # its label, and what takes it


@page("/create-bucket")
async def show(visit: Visit) -> Response:
    return visit.show("bucket_new.html", outcomes=[])


@page("/create-bucket", "POST")
async def create(visit: Visit) -> Response:
    name = await _free_name(visit)
    rules = lock_in(visit) if "lock" in visit.given else None
    steps = _steps(visit, name)
    if rules is not None and rules.mode is not None:
        steps.insert(0, (visit.t("Default retention"), partial(write, visit.visitor, name, LOCK, lock_document(rules))))
    if rules is not None:
        is_final = rules.mode is Mode.COMPLIANCE
        visit.confirm(
            visit.t("Create {name} with object lock?", name=name),
            *([compliance_effect(visit, rules)] if is_final else []),
            visit.t("Object lock and versioning can never be turned off in this bucket."),
            *([trash_effect(visit)] if "trash" in visit.given else []),
            button=visit.t("Create bucket"),
            name=name if is_final else "",
        )
    with visit.field("name"):
        await visit.visitor.s3(
            "PUT", name, headers={} if rules is None else {"x-amz-bucket-object-lock-enabled": "true"}
        )
    outcomes = [(label, await _failure_of(visit, step)) for label, step in steps]
    if any(failure for _, failure in outcomes):
        done = [] if rules is None else [(visit.t("Object lock"), "")]
        return visit.show("bucket_new.html", name=name, outcomes=done + outcomes)
    return visit.go("objects", visit.t("{name} was created.", name=name), bucket=name)


async def _free_name(visit: Visit) -> str:
    """Raises FieldError, also for a bucket of the visitor: S3 answers 200 to who creates its own again."""
    name = visit.given["name"].strip()
    try:
        parse_bucket_name(name)
    except ValueError as error:
        raise FieldError("name", _why_invalid(visit, name)) from error
    try:
        await visit.visitor.s3("HEAD", name)
    except Refusal as refusal:
        if refusal.status not in (HTTPStatus.FORBIDDEN, HTTPStatus.NOT_FOUND):
            raise
        if visit.visitor.bucket(name) is None or visit.visitor.lacks("s3:CreateBucket", name):
            return name
    why = visit.t("A bucket with this name already exists. Choose another name.")
    raise FieldError("name", why, status=HTTPStatus.CONFLICT)


def _why_invalid(visit: Visit, name: str) -> str:
    if not limits.bucket_name_min <= len(name) <= limits.bucket_name_max:
        return visit.t("Use 3 to 63 characters.")
    if name.strip("abcdefghijklmnopqrstuvwxyz0123456789.-"):
        return visit.t("Use only lower-case letters, digits, dots and hyphens.")
    if name != name.strip(".-") or any(pair in name for pair in ("..", ".-", "-.")):
        return visit.t("Begin and end with a letter or a digit, and put one on each side of a dot.")
    return visit.t("This name looks like an IP address, or begins or ends in a way that S3 reserves.")


def _steps(visit: Visit, name: str) -> list[_Step]:
    """What else the form asks for, apart from object lock. Raises FieldError."""
    visitor, steps = visit.visitor, list[_Step]()
    if "keeps_versions" in visit.given and "lock" not in visit.given:
        steps.append((visit.t("Versioning"), partial(write, visitor, name, VERSIONING, {"Status": "Enabled"})))
    if "trash" in visit.given:
        days = visit.whole_in("trash_days", 1, limits.trash_days_max)
        if days is None:
            raise FieldError("trash_days", visit.t("Enter a number of days."))
        steps.append((visit.t("Trash"), partial(visitor.ask, SetTrash(name, days))))
    if "quota" in visit.given:
        size = visit.size_in("size")
        if size is None:
            raise FieldError("size", visit.t("Enter a size above 0 with its unit, such as 500 MB or 1.5 TB."))
        steps.append((visit.t("Quota"), partial(visitor.ask, SetQuota(name, bytes_max=size))))
    return steps


async def _failure_of(visit: Visit, step: Callable[[], Awaitable[object]]) -> str:
    """Take a step, and return why it failed. Empty: it did not."""
    try:
        await step()
    except (S3Error, Rejected, Unavailable, OutcomeUnknown) as error:
        return visit.explain(error)[1]
    return ""
