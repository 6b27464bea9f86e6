"""Calls about users, keys, groups and policies."""

import enum
from typing import Annotated

from msgspec import UNSET, Meta, Struct, UnsetType

from mys3d import limits
from mys3d.admin.calls.table import Bucket, Request, Right, User, call
from mys3d.messages import Message, verbatim
from mys3d.model.access import ReadyMade
from mys3d.model.declarations import hidden
from mys3d.model.names import UserId


class KeyName(Struct, frozen=True):
    access_key: str


class KeyPair(KeyName, frozen=True):
    secret_key: str


class KeyInfo(KeyName, frozen=True):
    """An access key without its secret. Times are milliseconds since 1970."""

    created_at: int
    expires_at: int | None  # None: never
    used_at: int  # to the hour; 0: not yet
    limits: str  # the Id of the policy that limits it; empty: it may do all that its user may
    is_disabled: bool
    title: str = ""  # what its user calls it


class UserInfo(Struct, frozen=True, kw_only=True):
    """A user. Release 0.1 had no accounts, passwords, policies or groups, and sends only the names of keys."""

    id: UserId
    name: str
    email: str
    created_at: int
    account: str = ""  # the user or root whose account it is a member of; empty: its own
    access_keys: list[str]
    keys: list[KeyInfo] | UnsetType = UNSET
    has_password: bool = False  # for the console
    policies: list[str] = []  # inline policies too
    groups: list[str] = []


@call("user-create", Right.ACCESS)
class CreateUser(Request[UserInfo], frozen=True):
    """Create a user."""

    name: Annotated[
        str,
        Meta(
            min_length=1,
            max_length=limits.user_name_chars_max,
            description="The name of the user, in printable characters.",
        ),
    ]
    email: Annotated[
        str, Meta(max_length=limits.email_chars_max, description="An e-mail address, which also identifies the user.")
    ] = ""


@call("user-list", Right.READ)
class ListUsers(Request[list[UserInfo]], frozen=True):
    """List users and the names of their access keys."""

    user: Annotated[str, Meta(description="Only this one, by id, name or e-mail address.")] = ""
    find: Annotated[str, Meta(description="Only those with this in their name or e-mail address.")] = ""
    limit: Annotated[int, Meta(ge=0, description="The maximum number of entries. 0: all.")] = 0


@call("user-delete", Right.CHANGE)
class DeleteUser(Request[UserInfo], frozen=True):
    """Delete a user and all its access keys. Refused while it owns buckets."""

    user: User


class ChangedPassword(Struct, frozen=True):
    user: str
    had_password: bool
    has_password: bool


@call("user-password", Right.ACCESS, secrets=hidden("secret_password"))
class ChangePassword(Request[ChangedPassword], frozen=True):
    """Give a user another password for the console, or none. It ends the sessions that the one before began."""

    user: User
    secret_password: Annotated[str, Meta(max_length=limits.password_chars_max, description="The new password.")] = ""
    remove: Annotated[bool, Meta(description="Remove the password that the user has.")] = False
    must_change: Annotated[bool, Meta(description="The user has to choose another one at the next sign-in.")] = False


Buckets = Annotated[tuple[str, ...], Meta(max_length=20, description="Limit the key to these buckets.")]
Only = Annotated[ReadyMade | None, Meta(description="Limit the key to what this ready-made policy allows.")]
KeyPolicy = Annotated[
    str, Meta(description="Limit the key to what this policy document allows, instead of `buckets` and `only`.")
]


class NewKey(KeyPair, frozen=True):
    user: str
    user_id: str
    expires_at: int | None = None  # None: never
    allows: Message = verbatim("")  # empty from release 0.1, whose keys have no limits


@call("key-create", Right.SECRETS, secrets=hidden("secret_key"))
class CreateKey(Request[NewKey], frozen=True):
    """Create an access key for a user. Its secret is not shown again."""

    user: User
    buckets: Buckets = ()
    only: Only = None
    policy: KeyPolicy = ""
    expires_seconds: Annotated[int, Meta(ge=0, description="Refuse it after this time. Default: never.")] = 0
    access_key: Annotated[str, Meta(description="An access key from another store. Default: a new one.")] = ""
    secret_key: Annotated[str, Meta(description="Its secret. Default: a new one.")] = ""
    title: Annotated[str, Meta(max_length=limits.key_words_chars_max, description="A name for the key.")] = ""
    description: Annotated[
        str, Meta(max_length=limits.key_words_chars_max, description="A description of the key.")
    ] = ""


class HandedOver(Struct, frozen=True):
    """What the other side needs, besides the address."""

    bucket: str
    region: str
    access_key: str
    secret_key: str
    expires_at: int | None  # None: never
    user: str
    is_new_user: bool
    allows: Message


@call("handover", Right.SECRETS)
class HandOver(Request[HandedOver], frozen=True):
    """Create a bucket, and an access key that is limited to it. Its secret is not shown again."""

    bucket: Bucket
    user: Annotated[str, Meta(description="The owner, who is created if missing. Default: the name of the bucket.")] = (
        ""
    )
    only: Only = None
    expires_seconds: Annotated[int, Meta(ge=0, description="Refuse the key after this time. 0: never.")] = 30 * 86400


class ChangedKey(KeyInfo, frozen=True, kw_only=True):
    user: str
    allows: Message


class KeyState(enum.StrEnum):
    """Whether an access key is accepted."""

    ENABLED = "enabled"
    DISABLED = "disabled"


@call(
    "key-change",
    Right.ACCESS,
    revokes=lambda request: request == ChangeKey(request.access_key, KeyState.DISABLED),
)
class ChangeKey(Request[ChangedKey], frozen=True):
    """Disable or enable an access key, or change its limits or expiry."""

    access_key: Annotated[str, Meta(description="The access key.")]
    state: Annotated[KeyState | None, Meta(description="A disabled key is refused until it is enabled again.")] = None
    drop_limits: Annotated[bool, Meta(description="Remove the limits that it has. New ones may be given, too.")] = False
    buckets: Buckets = ()
    only: Only = None
    policy: KeyPolicy = ""
    expires_seconds: Annotated[
        Annotated[int, Meta(ge=0)] | None, Meta(description="Refuse it after this time from now. 0: never.")
    ] = None
    title: Annotated[
        Annotated[str, Meta(max_length=limits.key_words_chars_max)] | None, Meta(description="A name for the key.")
    ] = None
    description: Annotated[
        Annotated[str, Meta(max_length=limits.key_words_chars_max)] | None,
        Meta(description="A description of the key."),
    ] = None


@call("key-delete", Right.CHANGE)
class DeleteKey(Request[KeyName], frozen=True):
    """Delete an access key."""

    access_key: Annotated[str, Meta(description="The access key.")]


Group = Annotated[str, Meta(description="The name of a group.")]
PolicyName = Annotated[str, Meta(description="The name of a policy.")]


class RightsInfo(Struct, frozen=True):
    """What is attached to a user or a group."""

    name: str
    arn: str  # what policies call a user; empty: this is a group
    policies: list[str]  # inline policies too
    boundary: str
    groups: list[str]
    members: list[str]


@call("rights", Right.ACCESS, reads=lambda request: not request.changes)
class ChangeRights(Request[RightsInfo], frozen=True):
    """Show or change what a user or group may do beyond its own buckets."""

    user: Annotated[str, Meta(description="The id, name or e-mail address of a user.")] = ""
    group: Annotated[str, Meta(description="In place of the user, the name of a group.")] = ""
    attach: Annotated[tuple[str, ...], Meta(description="The names of the policies.")] = ()
    detach: Annotated[tuple[str, ...], Meta(description="The names of the policies.")] = ()
    buckets: Annotated[tuple[str, ...], Meta(description="Attach or detach them for these buckets only.")] = ()
    text: Annotated[str, Meta(description="Attach this document, under the one name given.")] = ""
    boundary: Annotated[
        str | None, Meta(description="The name of a policy to use as the permissions boundary. Empty removes it.")
    ] = None
    join: Annotated[tuple[str, ...], Meta(description="Groups that the user joins.")] = ()
    leave: Annotated[tuple[str, ...], Meta(description="Groups that the user leaves.")] = ()

    @property
    def changes(self) -> bool:
        return any((self.attach, self.detach, self.boundary is not None, self.join, self.leave))


@call("group-create", Right.CHANGE)
class CreateGroup(Request[RightsInfo], frozen=True):
    """Create a group of users."""

    group: Group


@call("group-list", Right.READ)
class ListGroups(Request[list[RightsInfo]], frozen=True):
    """List groups with their members and policies."""


@call("group-delete", Right.CHANGE)
class DeleteGroup(Request[RightsInfo], frozen=True):
    """Delete a group. Refused while it has members."""

    group: Group


class PolicyInfo(Struct, frozen=True):
    name: str
    text: str
    is_ready_made: bool


@call("policy-put", Right.ACCESS)
class PutPolicy(Request[PolicyInfo], frozen=True):
    """Create a policy that users and groups can share, or replace its text."""

    policy: PolicyName
    text: Annotated[str, Meta(min_length=1, description="The policy document, in IAM's format.")]


@call("policy-list", Right.READ)
class ListPolicies(Request[list[PolicyInfo]], frozen=True):
    """List the policies that can be attached to users and groups."""


class DeletedPolicy(Struct, frozen=True):
    name: str


@call("policy-delete", Right.CHANGE)
class DeletePolicy(Request[DeletedPolicy], frozen=True):
    """Delete a policy. Refused while a user or group has it."""

    policy: PolicyName


class RootKey(KeyPair, frozen=True):
    region: str


@call("key-root", Right.SECRETS, reads=lambda _: True)
class ShowRootKey(Request[RootKey], frozen=True):
    """Show root's access key and its secret."""

    access_key: Annotated[str, Meta(description="This one, if root has several.")] = ""


@call("key-secret", Right.SECRETS, reads=lambda _: True, is_local=True)
class ShowSecret(Request[KeyPair], frozen=True):
    """Show the secret of a user's access key. The Helm chart fills the Secrets of applications with it."""

    access_key: Annotated[str, Meta(description="The access key.")]
    user: Annotated[str, Meta(description="Only if it is a key of the user with this name.")] = ""


class RotatedSecret(KeyPair, frozen=True):
    user: str


class RotatedSecrets(Struct, frozen=True):
    keys: list[RotatedSecret]
    after: str  # where the next call continues; empty: these were the last


@call("key-rotate", Right.SECRETS)
class RotateSecrets(Request[RotatedSecrets], frozen=True):
    """Give access keys other secrets: those that are named, or the next of all of them, root's too."""

    access_keys: Annotated[
        tuple[str, ...],
        Meta(max_length=limits.secrets_replaced_max, description="The access keys to rotate. Default: all."),
    ] = ()
    after: Annotated[str, Meta(description="When rotating all keys, continue after this one.")] = ""
    keep_seconds: Annotated[
        int,
        Meta(
            ge=0,
            description="How long the old secrets stay valid: at most "
            f"{limits.former_secret_seconds_max // 86400} days.",
        ),
    ] = 0


class DeclaredFault(Struct, frozen=True):
    """Where in a document something is wrong, from the outermost table on, and what was expected."""

    path: tuple[str, ...]
    message: Message


class DeclaredDifference(Struct, frozen=True):
    """A field whose value in the cluster is not the declared one."""

    thing: str  # the name of the bucket, policy, group, user or key
    field: str  # as the document calls it
    here: str
    declared: str


class DeclaredOutcome(enum.StrEnum):
    APPLIED = "applied"
    UNCHANGED = "unchanged"  # this revision was applied before
    IGNORED = "ignored"  # the cluster has a higher revision
    REFUSED = "refused"  # `faults` says why


class ApplyResult(Struct, frozen=True):
    added: list[str]  # such as "bucket photos"; in a dry run, what would be added
    deleted: list[str]  # these existed once, and are not added again
    differences: list[DeclaredDifference]
    secrets: list[KeyPair]
    faults: list[DeclaredFault]  # if there is one, nothing was added
    outcome: DeclaredOutcome = DeclaredOutcome.APPLIED
    revision: int = 0  # of the cluster; 0: no file manages it
    changed: list[DeclaredDifference] = []  # by a managed file; in a dry run or a refusal, what would be
    unacknowledged: list[str] = []  # the lines that its `acknowledge` lacks


@call(
    "apply",
    Right.SECRETS,
    secrets=hidden("secret_document"),
    reads=lambda request: request.dry_run,
)
class Apply(Request[ApplyResult], frozen=True):
    """Add what a document declares and the cluster lacks. A managed one also changes what it has declared."""

    secret_document: Annotated[str, Meta(min_length=1, description="The declarations of an apply file, as JSON.")]
    dry_run: Annotated[bool, Meta(description="Only say what is missing, and what differs.")] = True
    keeps_deleted: Annotated[bool, Meta(description="As at a start: do not add again what was deleted.")] = False
