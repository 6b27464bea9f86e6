"""Create a key for one bucket, and show it on a card with what to paste into clients.

The secret is in one answer. A bucket that does not exist is created, after a confirmation.
"""

from contextlib import nullcontext
from itertools import count
from typing import Final

from quart import Response

from mys3d.admin.access.snippets import Access
from mys3d.admin.calls import ChangeRights, CreateKey, CreateUser, HandedOver, HandOver, NewKey
from mys3d.console.access import permissions
from mys3d.console.access.keys import expiry_in, programs_for
from mys3d.console.access.users import bucket_names, new_user, user_in, user_names
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.model.access import ReadyMade
from mys3d.model.buckets import Bucket
from mys3d.model.names import BucketName
from mys3d.registry import queries

_STEM_CHARS_MAX: Final = 56  # of the name of a user, before a hyphen and its number


@page("/hand-over")
async def show_form(visit: Visit) -> Response:
    name = visit.given.get("bucket", "").strip()
    bucket = (
        _bucket(visit, name) if name and not visit.visitor.lacks("s3:GetBucketObjectLockConfiguration", name) else None
    )
    return visit.show(
        "access_hand_over.html",
        bucket=name,
        is_locked=bucket is not None and bucket.lock is not None,
        buckets=await bucket_names(visit),
        users=await user_names(visit),
    )


@page("/hand-over", "POST")
async def hand_over(visit: Visit) -> Response:
    """Create what is missing of bucket, user and permission, then a key, and answer with the card."""
    name, *others = permissions.bucket_names_in(visit, "bucket")
    if others:
        raise FieldError("bucket", visit.t("Enter the name of one bucket."))
    level, seconds, bucket = permissions.level_in(visit, "level"), expiry_in(visit), _bucket(visit, name)
    permissions.require(visit, *((HandOver,) if bucket is None else (CreateKey, ChangeRights)))
    retains = level is ReadyMade.READ_WRITE and "retains" in visit.given
    if retains and (bucket is None or bucket.lock is None):
        raise FieldError("retains", visit.t("This needs an existing bucket with object lock."))
    user = visit.given.get("user", "").strip() or _free_name(visit, name)
    known = queries.find_user(visit.visitor.ports.registry.view(), user)
    user = user_in(visit, "user", user).name if known is None else known.name
    granted = f"{permissions.RETAINING if retains else level}@{name}"
    made: HandedOver | NewKey
    if bucket is None:
        made = await _with_new_bucket(visit, HandOver(name, user, level, seconds))
    else:
        grant = ChangeRights(user, attach=(level,), buckets=(name,))
        wanted = CreateKey(user, (name,), level, expires_seconds=seconds)
        permissions.confirm_grant(visit, grant)
        if retains:
            grant = ChangeRights(user, attach=(granted,), text=permissions.retaining_policy(name))
            wanted = CreateKey(user, policy=grant.text, expires_seconds=seconds)
        made = await _for_bucket(
            visit, wanted, grant, is_new=known is None, owns=known is not None and known.id == bucket.owner
        )
    access = Access(visit.s3_origin, visit.parts.services.region, name, made.access_key, made.secret_key)
    return visit.show(
        "access_card.html",
        access=access,
        user=user,
        allows=permissions.describe(visit, granted),
        expires_at=made.expires_at,
        programs=programs_for(access, level),
    )


def _free_name(visit: Visit, bucket: str) -> str:
    """For a new user: the name of the bucket, with a number if that is taken."""
    view = visit.visitor.ports.registry.view()
    names = (bucket if number == 1 else f"{bucket[:_STEM_CHARS_MAX]}-{number}" for number in count(1))
    return next(name for name in names if queries.find_user(view, name) is None)


def _bucket(visit: Visit, name: str) -> Bucket | None:
    return queries.bucket(visit.visitor.ports.registry.view(), BucketName(name))


async def _with_new_bucket(visit: Visit, wanted: HandOver) -> HandedOver:
    """Raises Question, FieldError."""
    known = queries.find_user(visit.visitor.ports.registry.view(), wanted.user)
    is_new = known is None
    owning = visit.t(
        "The user {user} will own the bucket and have full control of it. The access level limits only the key.",
        user=wanted.user,
    )
    visit.confirm(
        visit.t("Create the bucket {bucket}?", bucket=wanted.bucket),
        visit.t(
            "There is no bucket {bucket}. It will be created for the user {user}.",
            bucket=wanted.bucket,
            user=wanted.user,
        ),
        *([owning] if known is None or not known.account else []),
        button=visit.t("Create bucket and key"),
        is_dangerous=False,
    )
    # `mys3d:HandOver` is enough for this page. Without the other two the user is as `mys3d handover` makes it.
    is_denied = is_new and not (visit.visitor.lacks(CreateUser) or visit.visitor.lacks(ChangeRights))
    with visit.field("bucket"):
        async with new_user(visit, CreateUser(wanted.user), "user") if is_denied else nullcontext():
            if is_denied:
                await visit.visitor.ask(permissions.deny_own_buckets(wanted.user))
            return await visit.visitor.ask(wanted)


async def _for_bucket(visit: Visit, wanted: CreateKey, grant: ChangeRights, *, is_new: bool, owns: bool) -> NewKey:
    """Give the user the permission unless it owns the bucket, and the key. Raises FieldError."""
    with visit.field("user"):
        async with new_user(visit, CreateUser(wanted.user), "user") if is_new else nullcontext():
            if is_new:
                await visit.visitor.ask(permissions.deny_own_buckets(wanted.user))
            if not owns:
                await visit.visitor.ask(grant)
            return await visit.visitor.ask(wanted)
