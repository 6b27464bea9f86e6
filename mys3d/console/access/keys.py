"""Access keys: those of the visitor, and those of any user for an administrator.

A secret is in one answer, and nowhere else: not in an address, a cookie, or a page that a browser keeps. A form with
the field `own` is about the visitor's keys, and follows the rules of `own_keys`.
"""

from functools import partial
from http import HTTPStatus
from typing import Final, TypeVar

from quart import Response

from mys3d import limits
from mys3d.admin.access.snippets import Access, snippets_of
from mys3d.admin.calls import ChangeKey, CreateKey, DeleteKey, KeyState, ListUsers, Request, UserInfo
from mys3d.api.restrictions import restrictions_of
from mys3d.console.access import permissions
from mys3d.console.access.own_keys import OwnKeyExchange, owner_of
from mys3d.console.access.users import KeyCard, asked, bucket_names, drawn_user, keys_of
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.errors import S3Error
from mys3d.model.access import ReadyMade
from mys3d.policy.work import Budget

TITLES: Final = {"aws": "aws cli", "boto3": "Python (boto3)", "terraform": "Terraform"}
_EXAMPLE_BUCKET: Final = "my-bucket"
_Response = TypeVar("_Response")


@page("/access-keys")
async def show_own(visit: Visit) -> Response:
    return await _drawn_own(visit)


async def _drawn_own(visit: Visit, made: KeyCard | None = None) -> Response:
    """`made`: a new access key with its secret."""
    visitor, view = visit.visitor, visit.visitor.ports.registry.view()
    owner = owner_of(view, visitor.principal)
    if owner is None:
        return await _drawn_without_keys(visit)
    try:
        (user,), refusal = await visitor.ask(ListUsers(owner.id), OwnKeyExchange), ""
    except S3Error as error:
        user, refusal = None, visit.explain(error)[1]
    restrictions = await restrictions_of(visitor.ports.registry.view(), visitor.principal, Budget())
    return await visit.show_list(
        "access_keys.html",
        user=user,
        keys=[] if user is None else keys_of([user]),
        refusal=refusal,
        is_restricted=restrictions is not None and not restrictions.may_renew,
        made=made,
        now=visitor.ports.clock.now(),
        buckets=await bucket_names(visit),
        describe=partial(permissions.describe, visit),
    )


async def _drawn_without_keys(visit: Visit) -> Response:
    """For root, who sees the newest keys of the first users in place of its own, and for roles."""
    users = await visit.visitor.ask(ListUsers(limit=limits.console_rows)) if visit.visitor.principal.is_root else []
    keys = keys_of(users)
    return await visit.show_list(
        "access_no_keys.html",
        keys=keys[: limits.console_rows],
        are_more=len(users) == limits.console_rows or len(keys) > limits.console_rows,
        now=visit.visitor.ports.clock.now(),
        describe=partial(permissions.describe, visit),
    )


@page("/create-key", "POST")
async def create_key(visit: Visit) -> Response:
    """Answer with the page that lists the key, and the secret in it."""
    title, is_own = visit.given.get("title", "").strip(), "own" in visit.given
    if len(title) > limits.key_words_chars_max:
        raise FieldError("title", visit.t("Enter a name of 1 to {count} characters.", count=limits.key_words_chars_max))
    if visit.given.get("limit") not in ("none", "some"):
        raise FieldError("limit", visit.t("Choose the permissions of the key."))
    is_limited = visit.given["limit"] == "some"
    level = permissions.level_in(visit, "level") if is_limited else None
    buckets = permissions.buckets_in(visit) if is_limited else ()
    user = visit.visitor.principal.actor if is_own else visit.given["user"]
    wanted = CreateKey(user, buckets, level, expires_seconds=expiry_in(visit), title=title)
    if remarks := permissions.missing_buckets(visit, buckets):
        visit.confirm(visit.t("Create this access key?"), *remarks, button=visit.t("Create access key"))
    made = await _ask(visit, wanted)
    bucket = buckets[0] if buckets else _EXAMPLE_BUCKET
    access = Access(visit.s3_origin, visit.parts.services.region, bucket, made.access_key, made.secret_key)
    card = KeyCard(made, access.region, programs_for(access, level), "" if buckets else bucket)
    return await (_drawn_own(visit, card) if is_own else drawn_user(visit, user, card))


def programs_for(access: Access, limit: ReadyMade | None) -> list[tuple[str, str]]:
    """The title of each client, and what to paste into it."""
    return [(TITLES.get(each.program, each.program), each.text) for each in snippets_of(access, limit)]


def expiry_in(visit: Visit) -> int:
    """The seconds after which a new key expires; 0: never. Raises FieldError if nothing was chosen."""
    seconds = visit.whole_in("expires", 0, limits.console_key_seconds_max)
    if seconds is None:
        raise FieldError("expires", visit.t("Choose when the key expires."))
    return seconds


@page("/change-key", "POST")
async def change_key(visit: Visit) -> Response:
    """Disable or enable an access key."""
    key, state = visit.given["access_key"], KeyState(visit.given["state"])
    if state is KeyState.DISABLED and key == visit.visitor.session.key:
        effect = visit.t("You signed in with this key, so you will be signed out.")
        visit.confirm(visit.t("Disable the access key {key}?", key=key), effect, button=visit.t("Disable"))
    if (await _ask(visit, ChangeKey(key, state))).is_disabled:
        return _back(visit, visit.t("The access key {key} is disabled.", key=key))
    return _back(visit, visit.t("The access key {key} is enabled.", key=key))


@page("/delete-key", "POST")
async def delete_key(visit: Visit) -> Response:
    key = visit.given["access_key"]
    if not visit.is_confirmed():
        effects = [
            visit.t("Applications that use this key, and presigned URLs made with it, stop working at once."),
            *await _last_use(visit, key),
            visit.t("This cannot be undone. To try it first, disable the key."),
        ]
        if key == visit.visitor.session.key:
            effects.append(visit.t("You signed in with this key, so you will be signed out."))
        visit.confirm(visit.t("Delete the access key {key}?", key=key), *effects, button=visit.t("Delete access key"))
    await _ask(visit, DeleteKey(key))
    return _back(visit, visit.t("The access key {key} was deleted.", key=key))


async def _last_use(visit: Visit, key: str) -> list[str]:
    """A sentence, if the visitor may know it. Raises FieldError: the user has no such key."""
    users: list[UserInfo] | None
    if "own" in visit.given:
        users = await _ask(visit, ListUsers(visit.visitor.principal.actor))
    else:
        users = await asked(visit, ListUsers(visit.given["user"], limit=1))
    if users is None:
        return []
    used_at = next((each.used_at for user in users for each in user.keys or () if each.access_key == key), None)
    if used_at is None:
        raise FieldError("", visit.t("There is no access key {name}.", name=key), status=HTTPStatus.CONFLICT)
    days = (visit.visitor.ports.clock.now() - used_at) // 86_400_000
    if not used_at:
        return [visit.t("No use of this key has been recorded.")]
    if days < 1:
        return [visit.t("It was used in the last 24 hours.")]
    return [visit.tn(days, "It was last used {count} day ago.", "It was last used {count} days ago.")]


async def _ask(visit: Visit, record: Request[_Response]) -> _Response:
    """Raises as `Visitor.ask`."""
    return await (visit.visitor.ask(record, OwnKeyExchange) if "own" in visit.given else visit.visitor.ask(record))


def _back(visit: Visit, said: str) -> Response:
    return visit.go("access-keys", said) if "own" in visit.given else visit.go("user", said, name=visit.given["user"])
