"""Users, their access keys, and root's.

Invariant: the secret of a user is shown once, in the answer to the call that made it; it is stored encrypted. Once a
new secret is applied, the previous one is refused, unless it is kept for a stated time. Root's secret is shown to
anyone who has the cluster key, because that key decrypts all secrets anyway.
"""

import base64
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from datetime import UTC, datetime
from functools import partial
from hmac import compare_digest
from itertools import islice
from typing import Any, Final

from msgspec.structs import asdict

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import NONE, checked_buckets, checked_policy, find_user, name_of, names_of, not_found
from mys3d.admin.handlers import handles
from mys3d.auth.data_keys import RING_PREFIX
from mys3d.auth.decisions import decide_at_once
from mys3d.auth.identities import acting_as
from mys3d.auth.root_history import command_to_record
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.duties.membership.key_rotation import check_software
from mys3d.errors import Reason, Rejected, S3Error, Unavailable
from mys3d.messages import Message, verbatim
from mys3d.messages.adapter import recognize
from mys3d.model.access import ROOT_ACCOUNT, Credential, ReadyMade, User, account_number, is_scoped
from mys3d.model.authors import Author
from mys3d.model.names import AccessKey, BucketName, Instant, UserId
from mys3d.policy.decide import Resource
from mys3d.policy.facts import Context
from mys3d.policy.ready_made import origin_of, text_of, title_of
from mys3d.policy.work import Budget, Exhausted
from mys3d.ports import Entropy, ObjectPorts, Ports
from mys3d.registry import queries
from mys3d.registry.buckets import document
from mys3d.registry.codec import FORMAT
from mys3d.registry.commands import (
    ChangeKey,
    Command,
    CreateKey,
    CreateUser,
    DeleteKey,
    DeleteUser,
    Replacement,
    ReplaceSecrets,
)
from mys3d.registry.levels import obstacle
from mys3d.registry.rights import of_user
from mys3d.registry.transaction import Reader

_USER_ID_BYTES: Final = 32
_ACCESS_KEY_BYTES: Final = 12
_ACCESS_KEY: Final = re.compile(r"(?! )[^,]{1,128}(?<! )")  # what both signature versions can name in a header
_SECRET_CHARS_MIN: Final = 8  # as the least strict of other stores (MinIO)
_SECRET_CHARS_MAX: Final = 128
_EMAIL: Final = re.compile(r"[!-?A-~]+@[!-?A-~]+")  # ASCII with one "@", without spaces: nothing is sent there


@handles(calls.CreateUser)
async def create_user(ports: Ports, request: calls.CreateUser) -> calls.UserInfo:
    """Raises Rejected (USER_EXISTS, TOO_LARGE, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    check_user(request)
    made = await add_user(ports, request.name, request.email)
    return _shown(ports.registry.view(), made)


async def add_user(ports: ObjectPorts, name: str, email: str = "", **more: Any) -> User:
    """`more`: further fields of `CreateUser`. Raises Rejected (USER_EXISTS, TOO_LARGE, NO_SUCH_USER, NO_SUCH_POLICY),
    Unavailable, OutcomeUnknown."""
    _check_room(await ports.registry.scan(queries.users), UserId(more.get("account", "")))
    made = user_command(ports, name, email, **more)
    await ports.registry.propose(made)
    return find_user(ports.registry.view(), made.id)


def user_command(ports: ObjectPorts, name: str, email: str, **more: Any) -> CreateUser:
    return CreateUser(UserId(ports.entropy.token(_USER_ID_BYTES).hex()), name, email, **more)


def _check_room(users: Sequence[User], account: UserId) -> None:
    """Raise Rejected TOO_LARGE. Accounts other than root's cannot use up the users of the whole cluster."""
    if len(users) >= limits.users_max:
        raise Rejected(Reason.TOO_LARGE, Message("users.too-many", count=limits.users_max))
    if account_number(account) in ("", ROOT_ACCOUNT):
        return
    if sum(user.account == account for user in users) >= limits.account_users_max:
        raise Rejected(Reason.TOO_LARGE, Message("users.account-full", count=limits.account_users_max))
    if len(users) >= limits.users_max - limits.users_reserved:
        raise Rejected(Reason.TOO_LARGE, Message("users.reserved-for-root", count=limits.users_reserved))


@handles(calls.ListUsers)
async def list_users(ports: Ports, request: calls.ListUsers) -> list[calls.UserInfo]:
    """Raises Rejected NO_SUCH_USER, Unavailable."""
    await ports.registry.barrier()
    if request.user:
        view = ports.registry.view()
        return [_shown(view, find_user(view, request.user))]
    return await ports.registry.scan(lambda reader: [_shown(reader, user) for user in _fitting(reader, request)])


def _fitting(reader: Reader, request: calls.ListUsers) -> Iterator[User]:
    """The users that are looked for."""
    words = request.find.lower()
    found = (user for user in queries.users(reader) if words in user.name.lower() or words in user.email.lower())
    return islice(found, request.limit or None)


@handles(calls.DeleteUser)
async def delete_user(ports: Ports, request: calls.DeleteUser) -> calls.UserInfo:
    """Remove a user and its keys. Raises Rejected (NO_SUCH_USER, USER_OWNS_BUCKETS), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    found = find_user(ports.registry.view(), request.user)
    shown = _shown(ports.registry.view(), found)
    await ports.registry.propose(DeleteUser(found.id))
    return shown


@handles(calls.CreateKey)
async def create_key(ports: ObjectPorts, vault: Vault, request: calls.CreateKey) -> calls.NewKey:
    """Raises Rejected (NO_SUCH_USER, ACCESS_KEY_EXISTS, TOO_LARGE, KEYS_ROTATED, INVALID_COMMAND), Unavailable,
    OutcomeUnknown."""
    check_key(request)
    policy = policy_of_key(request)
    await ports.registry.barrier()
    user = find_user(ports.registry.view(), request.user)
    made, secret = key_command(ports, vault, request, user.id)
    access_key, sealed, expires_at = made.access_key, made.sealed_secret, made.expires_at
    _check_software(ports.registry.view(), made, "keys.limits-need-upgrade")
    await ports.registry.propose(made)
    found = Credential(FORMAT, access_key, sealed, user.id, False, ports.clock.now(), expires_at, policy)
    return calls.NewKey(
        access_key=access_key,
        secret_key=secret,
        user=user.name,
        user_id=user.id,
        expires_at=expires_at,
        allows=_allowed(ports, user, found),
    )


def key_command(ports: ObjectPorts, vault: Vault, request: calls.CreateKey, user: UserId) -> tuple[CreateKey, str]:
    """The command that creates a key, and its secret. Raises Rejected INVALID_COMMAND."""
    policy = policy_of_key(request)
    access_key = AccessKey(request.access_key) or new_access_key(ports.entropy)
    secret = request.secret_key or new_secret(ports.entropy)
    sealed = vault.seal(access_key, secret, ports.entropy.token(NONCE_BYTES))
    expires_at = Instant(ports.clock.now() + 1000 * request.expires_seconds) if request.expires_seconds else None
    made = CreateKey(access_key, sealed, user, vault.generation, expires_at, policy, request.title, request.description)
    return made, secret


def check_key(request: calls.CreateKey) -> None:
    """Raise Rejected INVALID_COMMAND when no client could sign with such a key."""
    if request.access_key and not (request.access_key.isprintable() and _ACCESS_KEY.fullmatch(request.access_key)):
        raise Rejected(Reason.INVALID_COMMAND, Message("keys.invalid-name"))
    if request.access_key.startswith(RING_PREFIX):
        raise Rejected(Reason.INVALID_COMMAND, Message("keys.reserved-prefix", prefix=RING_PREFIX))
    if request.secret_key and not (
        request.secret_key.isprintable() and _SECRET_CHARS_MIN <= len(request.secret_key) <= _SECRET_CHARS_MAX
    ):
        expected = Message(
            "keys.invalid-secret", least=_SECRET_CHARS_MIN, most=_SECRET_CHARS_MAX, length=len(request.secret_key)
        )
        raise Rejected(Reason.INVALID_COMMAND, expected)


def policy_of_key(request: calls.CreateKey | calls.ChangeKey, before: str = "") -> str:
    """What limits a key that was limited by `before`. Empty: nothing. Raises Rejected INVALID_COMMAND."""
    is_made = request.only is not None or request.buckets != ()
    if request.policy and is_made:
        raise Rejected(Reason.INVALID_COMMAND, Message("keys.policy-and-limits"))
    if not is_made:
        return checked_policy(request.policy) if request.policy else before
    origin = origin_of(before) if before else (ReadyMade.ADMINISTRATOR, ())
    if origin is None:
        raise Rejected(Reason.INVALID_COMMAND, Message("keys.has-custom-policy"))
    return text_of(request.only or origin[0], checked_buckets(request.buckets) or origin[1])


_LEVELS: Final = {
    ReadyMade.READ_ONLY: Message("keys.read-only"),
    ReadyMade.READ_WRITE: Message("keys.read-write"),
    ReadyMade.WRITE_ONLY: Message("keys.write-only"),
    ReadyMade.ADMINISTRATOR: Message("keys.administrator"),
}


def _allowed(ports: ObjectPorts, user: User, credential: Credential) -> Message:
    """Describe what a key allows."""
    expires_at = credential.expires_at
    if expires_at is not None and expires_at <= ports.clock.now():
        return Message("keys.expired", time=_shown_time(expires_at))
    key = Message("keys.disabled-key" if credential.is_disabled else "keys.enabled-key")
    until = verbatim("") if expires_at is None else Message("keys.until", time=_shown_time(expires_at))
    if not credential.policy:
        return Message("keys.allows-all", key=key, user=user.name, until=until)
    origin = origin_of(credential.policy)
    if origin is None:
        return Message("keys.allows-policy", key=key, user=user.name, until=until)
    only, buckets = origin
    level = Message("keys.in-buckets", level=_LEVELS[only], buckets=buckets) if buckets else _LEVELS[only]
    allows = Message("keys.allows-level", key=key, level=level, user=user.name, until=until)
    budget = Budget(limits.decisions_at_once_work_max)
    missing = tuple(name for name in buckets if not _has_rights(ports, user, BucketName(name), only, budget))
    return Message("keys.user-lacks-access", allows=allows, user=user.name, buckets=missing) if missing else allows


def _has_rights(ports: ObjectPorts, user: User, name: BucketName, only: ReadyMade, budget: Budget) -> bool:
    """False when a user certainly may not do in a bucket what its key is for. The bucket's own policy may say more.

    True also when `budget` does not suffice to tell: the answer only words a hint.
    """
    view = ports.registry.view()
    bucket = queries.bucket(view, name)
    if bucket is None:
        return False
    if budget.is_exhausted or document(view, bucket.id, "policy") != b"":
        return True
    caller, resource = acting_as(view, user.id), Resource(bucket, "k")
    actions = ("s3:PutObject",) if only is ReadyMade.WRITE_ONLY else ("s3:GetObject", "s3:ListBucket")
    try:
        return any(decide_at_once(ports, caller, each, resource, Context(), budget).is_allowed for each in actions)
    except Exhausted:
        return True


def _shown_time(time: Instant) -> str:
    return datetime.fromtimestamp(time / 1000, UTC).strftime("%Y-%m-%d %H:%M UTC")


@handles(calls.ChangeKey)
async def change_key(ports: Ports, request: calls.ChangeKey) -> calls.ChangedKey:
    """Raises Rejected (NO_SUCH_ACCESS_KEY, RIGHTS_CHANGED, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    before = _key_of_user(ports.registry.view(), request.access_key)
    if before is None:
        raise not_found(Reason.NO_SUCH_ACCESS_KEY, request.access_key)
    is_disabled = None if request.state is None else request.state is calls.KeyState.DISABLED
    seconds = request.expires_seconds
    expires_at = Instant(ports.clock.now() + 1000 * seconds if seconds else 0) if seconds is not None else None
    policy = policy_of_key(request, "" if request.drop_limits else before.policy)
    new, former = (policy, before.policy) if policy != before.policy else (None, None)
    words = request.title, request.description
    wanted = ChangeKey(before.access_key, is_disabled, expires_at, new, former, *words)
    _check_software(ports.registry.view(), wanted, "keys.change-needs-upgrade")
    await ports.registry.propose(wanted)
    found = _key_of_user(ports.registry.view(), request.access_key)
    user = queries.user(ports.registry.view(), UserId(before.user))
    if found is None or user is None:  # it was deleted a moment later
        raise not_found(Reason.NO_SUCH_ACCESS_KEY, request.access_key)
    return calls.ChangedKey(**asdict(_shown_key(found)), user=user.name, allows=_allowed(ports, user, found))


def _check_software(reader: Reader, command: Command, message_id: str) -> None:
    """Raise Unavailable, with the names of the nodes to upgrade, while some node would ignore a limit of a key."""
    if why := obstacle(reader, command):
        raise Unavailable(Message(message_id, upgrade=recognize(why)))


def _key_of_user(reader: Reader, access_key: str) -> Credential | None:
    """Raises Rejected NO_SUCH_ACCESS_KEY: it is root's."""
    found = queries.credential(reader, AccessKey(access_key))
    if found is not None and found.is_root:
        detail = Message("keys.is-root-key", access_key=access_key)
        raise Rejected(Reason.NO_SUCH_ACCESS_KEY, detail)
    return found


@handles(calls.DeleteKey)
async def delete_key(ports: Ports, request: calls.DeleteKey) -> calls.KeyName:
    """Raises Rejected NO_SUCH_ACCESS_KEY, Unavailable, OutcomeUnknown."""
    _key_of_user(ports.registry.view(), request.access_key)
    await ports.registry.propose(DeleteKey(AccessKey(request.access_key)))
    return calls.KeyName(access_key=request.access_key)


def check_user(request: calls.CreateUser) -> None:
    if not request.name.isprintable():
        raise Rejected(Reason.INVALID_COMMAND, Message("users.unprintable-name"))
    if is_scoped(request.name):
        raise Rejected(Reason.INVALID_COMMAND, Message("users.name-of-account"))
    if request.email and not _EMAIL.fullmatch(request.email):
        raise Rejected(Reason.INVALID_COMMAND, Message("users.invalid-email", email=request.email))


def _shown(reader: Reader, user: User) -> calls.UserInfo:
    rights = queries.rights(reader, of_user(user.id)) or NONE
    names = queries.access_keys(reader, user.id)
    return calls.UserInfo(
        id=user.id,
        name=user.name,
        email=user.email,
        created_at=user.created_at,
        account=_head_of(reader, user),
        access_keys=list(names),
        keys=[_shown_key(found) for name in names if (found := queries.credential(reader, name)) is not None],
        has_password=queries.password(reader, user.id) is not None,
        policies=names_of(rights),
        groups=list(rights.groups),
    )


def _head_of(reader: Reader, user: User) -> str:
    """The name of the user whose account `user` is a member of; it stays while it has members."""
    head = queries.user(reader, UserId(user.account))
    return "" if not user.account else "root" if head is None else head.name


def _shown_key(found: Credential) -> calls.KeyInfo:
    return calls.KeyInfo(
        access_key=found.access_key,
        created_at=found.created_at,
        expires_at=found.expires_at,
        used_at=found.used_at,
        limits=title_of(found.policy) if found.policy else "",
        is_disabled=found.is_disabled,
        title=found.title,
    )


def _text(data: bytes) -> str:
    return base64.b32encode(data).decode().rstrip("=")


def new_access_key(entropy: Entropy) -> AccessKey:
    return AccessKey("MY" + _text(entropy.token(_ACCESS_KEY_BYTES))[:18])


SECRET_BYTES = 25  # 40 characters, as long as those of AWS


def new_secret(entropy: Entropy) -> str:
    return base64.b32encode(entropy.token(SECRET_BYTES)).decode().lower()


@handles(calls.ShowSecret)
async def show_secret(
    ports: Ports, vault: Vault, request: calls.ShowSecret, caller: Author | None = None
) -> calls.KeyPair:
    """Only for the cluster key, which opens all secrets anyway. Raises Rejected NO_SUCH_ACCESS_KEY, S3Error
    AccessDenied, Unavailable."""
    if caller is not None:
        raise S3Error("AccessDenied", Message("requests.only-from-this-machine"))
    await ports.registry.barrier()
    view = ports.registry.view()
    key, owner = _key_of_user(view, request.access_key), queries.user_named(view, request.user)
    if key is None or (request.user and owner != key.user):
        raise not_found(Reason.NO_SUCH_ACCESS_KEY, request.access_key)
    return calls.KeyPair(access_key=key.access_key, secret_key=vault.open(key.access_key, key.sealed_secret))


@handles(calls.ShowRootKey)
async def root_key(ports: Ports, vault: Vault, region: str, request: calls.ShowRootKey) -> calls.RootKey:
    """Return a key that S3 accepts here now. Raises Rejected NO_SUCH_ACCESS_KEY, Unavailable."""
    await ports.registry.barrier()
    found = queries.credential(ports.registry.view(), AccessKey(request.access_key))
    if found is None or not found.is_root or found.is_disabled:
        found = await ports.registry.scan(queries.current_root_key)
    if found is None:
        raise Rejected(Reason.NO_SUCH_ACCESS_KEY, Message("keys.no-root-key"))
    secret = vault.open(found.access_key, found.sealed_secret)
    return calls.RootKey(access_key=found.access_key, secret_key=secret, region=region)


async def change_secret(ports: Ports, vault: Vault, access_key: AccessKey, secret: str) -> None:
    """Give a key of a user a secret that its user chose. The previous one is refused at once.

    Raises Rejected (NO_SUCH_ACCESS_KEY, KEYS_ROTATED, INVALID_COMMAND), Unavailable, OutcomeUnknown.
    """
    check_key(calls.CreateKey("", secret_key=secret))
    await check_keyring(ports)
    if (key := _key_of_user(ports.registry.view(), access_key)) is None:
        raise not_found(Reason.NO_SUCH_ACCESS_KEY, access_key)
    with suppress(Unavailable):  # a secret that cannot be opened any more is replaced
        present, *former = vault.accepted(access_key, key.sealed_secret, ports.clock.now())
        if not former and compare_digest(present.encode(), secret.encode()):
            return  # init scripts do this at each start, and an import must not take it for a change
    sealed = vault.seal(access_key, secret, ports.entropy.token(NONCE_BYTES))
    await ports.registry.propose(ReplaceSecrets(vault.generation, (Replacement(access_key, b"", sealed),)))


async def check_keyring(ports: Ports) -> None:
    """Raise Unavailable while a node that leaves could still decrypt new secrets."""
    await ports.registry.barrier()
    check_software(ports.registry.view())
    keyring = queries.keyring(ports.registry.view())
    if keyring is None or keyring.is_due:
        raise Unavailable(Message("keys.cluster-keys-first"))


@handles(calls.RotateSecrets)
async def rotate_secrets(ports: Ports, vault: Vault, request: calls.RotateSecrets) -> calls.RotatedSecrets:
    """Raises Rejected (NO_SUCH_ACCESS_KEY, TOO_LARGE, KEYS_ROTATED), Unavailable, OutcomeUnknown."""
    if request.keep_seconds > limits.former_secret_seconds_max:
        days = limits.former_secret_seconds_max // 86400
        raise Rejected(Reason.INVALID_COMMAND, Message("keys.kept-too-long", days=days))
    await check_keyring(ports)
    found = await _credentials(ports, request)
    for each in found:
        if (record := await command_to_record(ports, vault, each)) is not None:
            await ports.registry.propose(record)
    secrets = {each.access_key: new_secret(ports.entropy) for each in found}
    until = Instant(ports.clock.now() + 1000 * request.keep_seconds)
    replacements = tuple(
        Replacement(each.access_key, b"", _sealed(ports, vault, each, secrets[each.access_key], until))
        for each in found
    )
    if replacements:
        await ports.registry.propose(ReplaceSecrets(vault.generation, replacements))
    view = ports.registry.view()
    return calls.RotatedSecrets(
        keys=[
            calls.RotatedSecret(
                access_key=each.access_key,
                secret_key=secrets[each.access_key],
                user="root" if each.is_root else name_of(view, UserId(each.user)),
            )
            for each in found
            if queries.credential(view, each.access_key) is not None
        ],
        after=found[-1].access_key if len(found) >= limits.secrets_replaced_max and not request.access_keys else "",
    )


def _sealed(ports: Ports, vault: Vault, before: Credential, secret: str, until: Instant) -> bytes:
    """Seal a new secret, together with the previous one while that is still accepted."""
    is_kept = until > ports.clock.now()
    former = vault.open(before.access_key, before.sealed_secret) if is_kept else ""
    return vault.seal(before.access_key, secret, ports.entropy.token(NONCE_BYTES), former, until)


async def _credentials(ports: Ports, request: calls.RotateSecrets) -> list[Credential]:
    if not request.access_keys:
        query = partial(queries.credentials, after=request.after, limit=limits.secrets_replaced_max)
        return await ports.registry.scan(query)
    found: list[Credential] = []
    for access_key in dict.fromkeys(request.access_keys):
        credential = queries.credential(ports.registry.view(), AccessKey(access_key))
        if credential is None:
            raise not_found(Reason.NO_SUCH_ACCESS_KEY, access_key)
        found.append(credential)
    return found
