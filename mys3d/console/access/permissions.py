"""Give permissions to users and groups, and take them away.

No form grants anything by default: the access level and "all buckets" are explicit choices. Administrator access, and
access to a bucket that does not exist, need a confirmation.
"""

import json
from collections.abc import Sequence
from http import HTTPStatus
from typing import Any, Final

from quart import Response

from mys3d import limits
from mys3d.admin.calls import CALLS, ChangeRights, Request, Right, right_to
from mys3d.auth.identities import named_policy
from mys3d.console.frame.forms import FieldError
from mys3d.console.frame.visit import Visit, page
from mys3d.minio.calls import PLACE
from mys3d.model.access import DISABLED, ReadyMade
from mys3d.model.names import BucketName, parse_bucket_name
from mys3d.policy.coverage import Access, may_allow
from mys3d.policy.decide import CLUSTER
from mys3d.policy.language import VERSIONS, Policy
from mys3d.policy.ready_made import ACTIONS, is_ready_made
from mys3d.policy.stored import stored
from mys3d.policy.wildcards import MANY
from mys3d.registry import queries
from mys3d.registry.rights import READY_MADE, of_group, of_user

# A user with an account of its own needs no permission to create buckets, or IAM identities in that account.
NO_OWN_BUCKETS: Final = "no-own-buckets"
_CREATING: Final = (
    "s3:CreateBucket", "iam:CreateUser", "iam:CreateGroup", "iam:CreateRole", "iam:CreatePolicy",
    "iam:CreateOpenIDConnectProvider",
)  # fmt: skip
_DENIAL: Final = json.dumps(
    {"Version": VERSIONS[0], "Statement": [{"Effect": "Deny", "Action": _CREATING, "Resource": "*"}]}
)
RETAINING: Final = "read-write-retention"  # the level of `retaining_policy`
# Whoever may give access to others can take any access.
_PUBLISHING: Final = Access("s3:putbucketpolicy", f"arn:aws:s3:::{MANY}")
_GRANTING: Final = (
    *(Access(right_to(c.record).lower(), CLUSTER) for c in CALLS.values() if c.right in (Right.ACCESS, Right.SECRETS)),
    *(Access(action, f"arn:aws:iam::{MANY}") for action in ("iam:attachuserpolicy", "iam:putuserpolicy")),
    *(Access(action, PLACE.arn) for action in ("admin:attachuserorgrouppolicy", "admin:createuser")),
)


def deny_own_buckets(user: str) -> ChangeRights:
    """The change after which a user may do only what its policies allow."""
    return ChangeRights(user, attach=(NO_OWN_BUCKETS,), text=_DENIAL)


def retaining_policy(bucket: str) -> str:
    """Read and write, and lock versions. Shortening a retention needs s3:BypassGovernanceRetention, which it lacks."""
    allowed = {"Effect": "Allow", "Resource": [f"arn:aws:s3:::{bucket}{rest}" for rest in ("", "/*")]}
    statements = [
        {**allowed, "Action": [*ACTIONS[ReadyMade.READ_WRITE], "s3:PutObjectRetention"]},
        {
            **allowed,
            "Action": ["s3:PutObjectLegalHold"],
            "Condition": {"StringEquals": {"s3:object-lock-legal-hold": "ON"}},
        },
    ]
    return json.dumps({"Version": VERSIONS[0], "Id": f"{RETAINING} in {bucket}", "Statement": statements})


def require(visit: Visit, *records: type[Request[object]]) -> None:
    """Raise FieldError unless the visitor may make all these calls: before a question, or the first of some steps."""
    for record in records:
        if missing := visit.visitor.lacks(record):
            raise FieldError("", visit.t("You need the permission {name}.", name=missing), status=HTTPStatus.FORBIDDEN)


def level_in(visit: Visit, field: str) -> ReadyMade:
    """The access level that was chosen. Raises FieldError."""
    if visit.given.get(field, "") not in list(ReadyMade):
        raise FieldError(field, visit.t("Choose an access level."))
    return ReadyMade(visit.given[field])


def bucket_names_in(visit: Visit, field: str) -> tuple[str, ...]:
    """The names in a field, at least one. Raises FieldError."""
    names = tuple(dict.fromkeys(" ".join(visit.listed(field)).replace(",", " ").split()))
    if not names:
        raise FieldError(field, visit.t("Enter the name of a bucket."))
    if len(names) > limits.console_buckets_granted_max:
        raise FieldError(field, visit.t("Enter at most {count} buckets.", count=limits.console_buckets_granted_max))
    for name in names:
        try:
            parse_bucket_name(name)
        except ValueError as error:
            text = visit.t("A bucket name has 3 to 63 lower-case letters, digits, dots and hyphens.")
            raise FieldError(field, text) from error
    return names


def buckets_in(visit: Visit, suffix: str = "") -> tuple[str, ...]:
    """The buckets that the fields `scope` and `buckets` choose. Empty: all. Raises FieldError."""
    match visit.given.get(f"scope{suffix}"):
        case "all":
            return ()
        case "some":
            return bucket_names_in(visit, f"buckets{suffix}")
    raise FieldError(f"scope{suffix}", visit.t("Choose specific buckets or all buckets."))


def missing_buckets(visit: Visit, names: Sequence[str]) -> list[str]:
    """A remark for each bucket that does not exist."""
    view = visit.visitor.ports.registry.view()
    return [
        visit.t(
            "There is no bucket {bucket}. The permission will apply to any bucket that gets this name.", bucket=each
        )
        for each in names
        if queries.bucket(view, BucketName(each)) is None
    ]


def is_administrative(policy: Policy) -> bool:
    """True when a policy may let its holder give access to anyone, and so to itself."""
    return any(may_allow(policy, access) for access in _GRANTING)


def describe(visit: Visit, name: str) -> str:
    """What lists call a policy. One that is limited to a bucket is stored as LEVEL@BUCKET."""
    level, _, bucket = name.partition("@")
    levels: dict[str, str] = {
        ReadyMade.READ_ONLY: visit.t("Read only"),
        ReadyMade.READ_WRITE: visit.t("Read and write"),
        RETAINING: visit.t("Read, write and lock"),
        ReadyMade.WRITE_ONLY: visit.t("Write only"),
        ReadyMade.ADMINISTRATOR: visit.t("Full control"),
    }
    if level not in levels or queries.policy(visit.visitor.ports.registry.view(), name) is not None:
        return name
    if name == ReadyMade.ADMINISTRATOR:
        return visit.t("Administrator")
    return visit.t("{level} in {buckets}", level=levels[level], buckets=bucket or visit.t("all buckets"))


def some_of(visit: Visit, names: Sequence[str]) -> str:
    """The first names of a list, for a sentence."""
    shown, more = ", ".join(names[: limits.console_names_listed_max]), len(names) - limits.console_names_listed_max
    return visit.t("{names} and {count} more", names=shown, count=more) if more > 0 else shown


def confirm_grant(visit: Visit, change: ChangeRights) -> None:
    """Raise Question if the change makes an administrator, gives full control, or names a missing bucket."""
    name, effects = change.user or change.group, []
    holder = visit.t("The user {name}", name=name) if change.user else visit.t("The group {name}", name=name)
    gained = _policies_gained(visit, change)
    is_administrator = any(map(is_administrative, gained))
    if is_administrator:
        effects.append(
            visit.t(
                "This gives {name} administrator access: to manage users and their keys, and so to read and delete "
                "the data in every bucket.",
                name=name,
            )
        )
        if _needs_own_buckets(visit, change):
            effects.append(visit.t("May create buckets is turned on for {name}.", name=name))
    elif change.buckets and ReadyMade.ADMINISTRATOR in change.attach:
        effects.append(
            visit.t(
                "{holder} can then change the settings of {buckets}, make objects public, and delete everything there.",
                holder=holder,
                buckets=some_of(visit, change.buckets),
            )
        )
    elif any(may_allow(policy, _PUBLISHING) for policy in gained):
        effects.append(visit.t("{holder} can then change bucket policies, and so make objects public.", holder=holder))
    effects += missing_buckets(visit, change.buckets) if change.attach else []
    if effects:
        title = visit.t("Grant administrator access?") if is_administrator else visit.t("Grant this access?")
        visit.confirm(title, *effects, button=visit.t("Grant access"))


def _policies_gained(visit: Visit, change: ChangeRights) -> list[Policy]:
    """Those that are attached for all buckets, and those of the groups that are joined."""
    view = visit.visitor.ports.registry.view()
    names = [n if queries.policy(view, n) else f"{READY_MADE}{n}" for n in change.attach if not change.buckets]
    groups = [found for name in change.join if (found := queries.rights(view, of_group(name))) is not None]
    names += [name for group in groups for name in group.policies]
    inline = [stored(text) for group in groups for _, text in group.inline]
    return [named_policy(view, name) for name in names] + inline


@page("/grant-access", "POST")
async def grant_access(visit: Visit) -> Response:
    """Give a user or a group an access level in some buckets, or in all."""
    user, group = visit.given.get("user", ""), visit.given.get("group", "")
    change = ChangeRights(user, group, attach=(level_in(visit, "level"),), buckets=buckets_in(visit))
    return await _apply(visit, change, "level")


@page("/change-rights", "POST")
async def change_rights(visit: Visit) -> Response:
    """Attach or detach a policy, join or leave a group."""
    fields: dict[str, Any] = {
        name: tuple(filter(None, visit.listed(name)[: limits.console_buckets_granted_max]))
        for name in ("attach", "detach", "buckets", "join", "leave")
    }
    change = ChangeRights(visit.given.get("user", ""), visit.given.get("group", ""), **fields)
    field = "join" if "join" in visit.given else "attach"
    if not change.changes:
        raise FieldError(field, visit.t("Choose an entry of the list."))
    return await _apply(visit, change, field)


async def _apply(visit: Visit, change: ChangeRights, field: str) -> Response:
    require(visit, ChangeRights)
    confirm_grant(visit, change)
    _confirm_loss(visit, change)
    with visit.field(field):
        found = await visit.visitor.ask(change)
    if _needs_own_buckets(visit, change):
        await visit.visitor.ask(ChangeRights(change.user, detach=(NO_OWN_BUCKETS,)))
    said = visit.t("The permissions of {name} were changed.", name=found.name)
    return visit.go("group" if change.group else "user", said, name=found.name)


def _confirm_loss(visit: Visit, change: ChangeRights) -> None:
    """Raise Question before a document is removed that is stored nowhere else."""
    if lost := lost_policies(visit, change):
        title = visit.t("Delete the policy {name}?", name=some_of(visit, lost))
        visit.confirm(title, loss_of_text(visit, change), button=visit.t("Delete policy"))


def lost_policies(visit: Visit, change: ChangeRights) -> list[str]:
    """The names of the documents that a change removes, and that no button writes again."""
    inline = _inline_policies(visit, change)
    written = (name for name in change.detach if name in inline and name not in (NO_OWN_BUCKETS, DISABLED))
    return [name for name in written if not is_ready_made(inline[name])]


def loss_of_text(visit: Visit, change: ChangeRights) -> str:
    return visit.t("Only {name} has this policy, so removing it deletes its text.", name=change.user or change.group)


def _inline_policies(visit: Visit, change: ChangeRights) -> dict[str, str]:
    """Those that the user or group has before the change, by name."""
    view = visit.visitor.ports.registry.view()
    user = queries.find_user(view, change.user) if change.user else None
    rights = queries.rights(view, of_group(change.group) if user is None else of_user(user.id))
    return {} if rights is None else dict(rights.inline)


def _needs_own_buckets(visit: Visit, change: ChangeRights) -> bool:
    """True for a new administrator who is still denied to create buckets. Joining a group never lifts that."""
    if change.group or change.join or NO_OWN_BUCKETS not in _inline_policies(visit, change):
        return False
    creating = Access("s3:createbucket", f"arn:aws:s3:::{MANY}")
    return any(is_administrative(each) and may_allow(each, creating) for each in _policies_gained(visit, change))
