"""Users and their access keys.        Floor: registry (pure).

Law: an id, a name, an e-mail and an access key belong to one user at most, and no id is an access key: the owner of a
bucket is one of the two. Names, e-mails, keys and buckets of a user are rows that lead to or from it, so that no rule
ever searches.
"""

import re
from collections.abc import Iterator
from itertools import islice
from typing import Final

import msgspec

from mys3d import limits
from mys3d.errors import Reason, Rejected
from mys3d.model.access import Credential, User, is_scoped, scoped
from mys3d.model.names import AccessKey, BucketName, Instant, UserId
from mys3d.registry import accounts, counters, declared_records, faults, keyring, keys, passwords, rights
from mys3d.registry.codec import FORMAT, decoder, encode
from mys3d.registry.outcomes import Applied, Moment, Outcome
from mys3d.registry.transaction import Reader, Transaction

_USER: Final = re.compile(r"[0-9a-f]{64}")


class UserNameRow(msgspec.Struct, frozen=True, array_like=True):
    """From a user's name or e-mail to its id."""

    format: int
    user: UserId


class UserThingRow(msgspec.Struct, frozen=True, array_like=True):
    """That a user has the key or bucket which the row's key names."""

    format: int


decode_user: Final = decoder(User).decode
decode_user_name: Final = decoder(UserNameRow).decode
decode_thing: Final = decoder(UserThingRow).decode


def user(reader: Reader, user_id: UserId) -> User | None:
    row = reader.get(keys.user(user_id))
    return None if row is None else decode_user(row)


def called(reader: Reader, owner: UserId) -> str:
    """What people call the owner of something: the name of a user, or root. Who is gone has its id alone."""
    found = user(reader, owner)
    if found is not None:
        return found.name
    key = keyring.credential(reader, AccessKey(owner))
    return "root" if key is not None and key.is_root else owner


def users(reader: Reader) -> list[User]:
    """The first `limits.users_max` users, by id."""
    return [decode_user(row) for _, row in islice(reader.scan(*keys.stretch(keys.USERS)), limits.users_max)]


def find_user(reader: Reader, words: str) -> User | None:
    """The user of an id, name or e-mail."""
    by_id = user(reader, UserId(words))
    if by_id is not None:
        return by_id
    found = user_named(reader, words) or user_of_email(reader, words)
    return None if found is None else user(reader, found)


def user_named(reader: Reader, name: str) -> UserId | None:
    """A member of an account is found in any case of its letters, unless another user has exactly this name."""
    row = reader.get(keys.exact_user_name(name)) or reader.get(keys.user_name(name))
    if row is not None:
        return decode_user_name(row).user
    row = reader.get(keys.user_name(name.lower()))
    found = None if row is None else user(reader, decode_user_name(row).user)
    return found.id if found is not None and found.account else None


def user_of_email(reader: Reader, email: str) -> UserId | None:
    row = reader.get(keys.user_email(email))
    return None if row is None else decode_user_name(row).user


def put_user(tx: Transaction, record: User) -> None:
    tx.put(keys.user(record.id), encode(record))
    for key in names_of(record):
        tx.put(key, encode(UserNameRow(FORMAT, record.id)))


def drop_user(tx: Transaction, record: User) -> None:
    for key in (keys.user(record.id), *names_of(record)):
        tx.delete(key)


def names_of(record: User) -> list[bytes]:
    """The keys of the rows that lead to a user."""
    name = record.name.lower() if record.account else record.name
    by_name = keys.exact_user_name(record.name) if record.is_case_sensitive else keys.user_name(name)
    return [by_name, *([keys.user_email(record.email)] if record.email else [])]


def _is_name_taken(reader: Reader, record: User) -> bool:
    if reader.get(names_of(record)[0]) is not None or reader.get(keys.exact_user_name(record.name)) is not None:
        return True
    other_id = user_named(reader, record.name) if record.is_case_sensitive else None
    other = None if other_id is None else user(reader, other_id)
    return other is not None and other.name == record.name


def access_keys(reader: Reader, user_id: UserId) -> list[AccessKey]:
    """All access keys of a user, sorted."""
    start, stop = keys.stretch(keys.user_key(user_id, ""))
    return [
        AccessKey(key[len(start) :].decode()) for key, _ in islice(reader.scan(start, stop), limits.keys_per_user_max)
    ]


def has_access_key(reader: Reader, user_id: UserId, access_key: AccessKey) -> bool:
    return reader.get(keys.user_key(user_id, access_key)) is not None


def put_access_key(tx: Transaction, user_id: UserId, access_key: AccessKey) -> None:
    tx.put(keys.user_key(user_id, access_key), encode(UserThingRow(FORMAT)))


def drop_access_key(tx: Transaction, user_id: UserId, access_key: AccessKey) -> None:
    tx.delete(keys.user_key(user_id, access_key))


def bucket_names(reader: Reader, user_id: UserId, after: str, limit: int) -> list[BucketName]:
    """At most `limit` names of a user's buckets that sort after `after`."""
    start, stop = keys.stretch(keys.user_bucket(user_id, ""))
    first = start + after.encode() + b"\x00" if after else start
    return [BucketName(key[len(start) :].decode()) for key, _ in islice(reader.scan(first, stop), limit)]


def put_bucket_name(tx: Transaction, user_id: UserId, name: BucketName) -> None:
    tx.put(keys.user_bucket(user_id, name), encode(UserThingRow(FORMAT)))


def drop_bucket_name(tx: Transaction, user_id: UserId, name: BucketName) -> None:
    tx.delete(keys.user_bucket(user_id, name))


class PutCredential(msgspec.Struct, frozen=True, array_like=True, tag="cred"):
    """Store an access key. Refused: ACCESS_KEY_EXISTS unless `replace`, KEYS_ROTATED (the secret is sealed under an
    earlier cluster key)."""

    access_key: AccessKey
    sealed_secret: bytes
    user: str
    is_root: bool
    replace: bool
    generation: int = 0  # of the cluster key that the secret is sealed under

    def fault(self) -> str:
        return faults.names(self.access_key)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if self.generation != keyring.key_generation(tx):
            return keyring.stale(tx)
        found = keyring.credential(tx, self.access_key)
        if found is not None and not self.replace:
            return Rejected(Reason.ACCESS_KEY_EXISTS)
        is_users = found is not None and has_access_key(tx, UserId(found.user), self.access_key)
        if is_users or user(tx, UserId(self.access_key)) is not None:
            return Rejected(Reason.ACCESS_KEY_EXISTS)  # a user's: only root's is put here
        record = Credential(FORMAT, self.access_key, self.sealed_secret, self.user, self.is_root, created_at=at.now)
        keyring.put_credential(tx, record)
        return Applied(at.index)


class CreateUser(msgspec.Struct, frozen=True, array_like=True, tag="user"):
    """Add a user. Refused: USER_EXISTS (its id, name or e-mail is taken), NO_SUCH_USER (the head of its account)."""

    id: UserId
    name: str
    email: str  # ASCII; empty: none
    account: str = ""  # as in `User`
    boundary: str = ""  # here and below: as in `Rights`
    path: str = "/"
    tags: tuple[tuple[str, str], ...] = ()
    is_case_sensitive: bool = False  # as in `User`

    def fault(self) -> str:
        if self.is_case_sensitive and (not self.account or is_scoped(self.name)):
            return "a case-sensitive name outside root's account"
        is_email = self.email.isascii() and len(self.email) <= limits.email_chars_max
        fault = _fault_of_id(self.id) or faults.names(self.name, self.account or "-") or self._rights().fault()
        return fault or ("" if is_email else "an e-mail beyond ASCII or its length")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if user(tx, self.id) is not None or keyring.credential(tx, AccessKey(self.id)) is not None:
            return Rejected(Reason.USER_EXISTS, self.id)
        made = User(FORMAT, self.id, self.name, self.email, at.now, self.account, self.is_case_sensitive)
        if _is_name_taken(tx, made):
            return Rejected(Reason.USER_EXISTS, self.name)
        if self.email and user_of_email(tx, self.email) is not None:
            return Rejected(Reason.USER_EXISTS, self.email)
        if self.account and not _is_head(tx, self.account):
            return Rejected(Reason.NO_SUCH_USER, self.account)
        put_user(tx, made)
        has_none = (self.boundary, self.path, self.tags) == ("", "/", ())
        return Applied(at.index) if has_none else self._rights().apply(tx, at)

    def _rights(self) -> rights.SetRights:
        return rights.SetRights(rights.of_user(self.id), 0, boundary=self.boundary, path=self.path, tags=self.tags)


class RenameUser(msgspec.Struct, frozen=True, array_like=True, tag="rnuser"):
    """Give a member of an account another name. Refused: NO_SUCH_USER, USER_EXISTS (the name is taken)."""

    id: UserId
    name: str

    def fault(self) -> str:
        return _fault_of_id(self.id) or faults.names(self.name)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = user(tx, self.id)
        if found is None or not found.account:
            return Rejected(Reason.NO_SUCH_USER, self.id)
        drop_user(tx, found)
        renamed = msgspec.structs.replace(found, name=self.name, is_case_sensitive=False)
        if _is_name_taken(tx, renamed):
            return Rejected(Reason.USER_EXISTS, self.name)
        put_user(tx, renamed)
        return Applied(at.index)


class DeleteUser(msgspec.Struct, frozen=True, array_like=True, tag="rmuser"):
    """Remove a user, all its keys and its password. Refused: NO_SUCH_USER, USER_OWNS_BUCKETS, STILL_NEEDED
    (its account has users, groups, policies or roles)."""

    id: UserId

    def fault(self) -> str:
        return _fault_of_id(self.id)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = user(tx, self.id)
        if found is None:
            return Rejected(Reason.NO_SUCH_USER, self.id)
        if bucket_names(tx, self.id, "", 1):
            return Rejected(Reason.USER_OWNS_BUCKETS, found.name)
        if not found.account and _is_account_used(tx, self.id):
            return Rejected(Reason.STILL_NEEDED, f"the account of {found.name} has users, groups, policies or roles")
        for access_key in access_keys(tx, self.id):
            _drop_key(tx, self.id, access_key)
        rights.drop_rights(tx, rights.of_user(self.id))
        passwords.drop_password(tx, self.id)
        counters.limit_user(tx, self.id, None)
        if not found.account:
            accounts.drop_account(tx, self.id)
        drop_user(tx, found)
        return Applied(at.index)


class CreateKey(msgspec.Struct, frozen=True, array_like=True, tag="key"):
    """Give a user one key more. Refused: NO_SUCH_USER, ACCESS_KEY_EXISTS, TOO_LARGE (it has the most it may have),
    KEYS_ROTATED (the secret is sealed under an earlier cluster key)."""

    access_key: AccessKey
    sealed_secret: bytes
    user: UserId
    generation: int = 0  # of the cluster key that the secret is sealed under
    expires_at: Instant | None = None  # None: never
    policy: str = ""  # limits what the key is good for; empty: nothing does
    title: str = ""  # here and below: as in `Credential`
    description: str = ""

    def fault(self) -> str:
        fault = _fault_of_id(self.user) or faults.names(self.access_key) or faults.number(self.expires_at or 0)
        return fault or _fault_of_policy(self.policy) or _fault_of_words(self.title, self.description)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        if self.generation != keyring.key_generation(tx):
            return keyring.stale(tx)
        if user(tx, self.user) is None:
            return Rejected(Reason.NO_SUCH_USER, self.user)
        is_taken = keyring.credential(tx, self.access_key) is not None
        if is_taken or user(tx, UserId(self.access_key)) is not None:
            return Rejected(Reason.ACCESS_KEY_EXISTS)
        if len(access_keys(tx, self.user)) >= limits.keys_per_user_max:
            return Rejected(Reason.TOO_LARGE, f"a user has at most {limits.keys_per_user_max} access keys")
        record = Credential(
            FORMAT,
            self.access_key,
            self.sealed_secret,
            self.user,
            False,
            at.now,
            self.expires_at,
            self.policy,
            title=self.title,
            description=self.description,
        )
        keyring.put_credential(tx, record)
        put_access_key(tx, self.user, self.access_key)
        return Applied(at.index)


class ChangeKey(msgspec.Struct, frozen=True, array_like=True, tag="chkey"):
    """Disable or enable a key of a user, or change its limits.

    Refused: NO_SUCH_ACCESS_KEY (also root's), RIGHTS_CHANGED (its policy is no longer `former_policy`).
    """

    access_key: AccessKey
    is_disabled: bool | None = None  # None here and below: as it is
    expires_at: Instant | None = None  # 0: never
    policy: str | None = None  # empty: no limit
    former_policy: str | None = None  # None: any
    title: str | None = None
    description: str | None = None

    def fault(self) -> str:
        fault = faults.names(self.access_key) or faults.number(self.expires_at or 0) or _fault_of_policy(self.policy)
        return fault or _fault_of_words(self.title or "", self.description or "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = keyring.credential(tx, self.access_key)
        if found is None or not has_access_key(tx, UserId(found.user), self.access_key):
            return Rejected(Reason.NO_SUCH_ACCESS_KEY, self.access_key)
        if self.former_policy not in (None, found.policy):
            return Rejected(Reason.RIGHTS_CHANGED, "its limits were changed at the same time: try again")
        record = msgspec.structs.replace(
            found,
            is_disabled=found.is_disabled if self.is_disabled is None else self.is_disabled,
            expires_at=found.expires_at if self.expires_at is None else self.expires_at or None,
            policy=found.policy if self.policy is None else self.policy,
            title=found.title if self.title is None else self.title,
            description=found.description if self.description is None else self.description,
        )
        keyring.put_credential(tx, record)
        if self.is_disabled:  # if the file itself disables the key, its entry writes the record afterwards
            declared_records.note_disabled_by_hand(tx, self.access_key)
        return Applied(at.index)


class DeleteKey(msgspec.Struct, frozen=True, array_like=True, tag="rmkey"):
    """Remove a key of a user. Refused: NO_SUCH_ACCESS_KEY (also root's: it belongs to no user)."""

    access_key: AccessKey

    def fault(self) -> str:
        return faults.names(self.access_key)

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        found = keyring.credential(tx, self.access_key)
        if found is None or not has_access_key(tx, UserId(found.user), self.access_key):
            return Rejected(Reason.NO_SUCH_ACCESS_KEY, self.access_key)
        _drop_key(tx, UserId(found.user), self.access_key)
        return Applied(at.index)


class NoteKeyUses(msgspec.Struct, frozen=True, array_like=True, tag="used"):
    """Store when some access keys were last used. What was deleted meanwhile stays deleted."""

    uses: tuple[tuple[AccessKey, Instant], ...]

    def fault(self) -> str:
        if len(self.uses) > limits.secrets_replaced_max:
            return f"{len(self.uses)} access keys"
        return next(filter(None, (faults.names(name) or faults.number(time) for name, time in self.uses)), "")

    def apply(self, tx: Transaction, at: Moment) -> Outcome:
        for access_key, used_at in self.uses:
            found = keyring.credential(tx, access_key)
            if found is not None and found.used_at < used_at:
                keyring.put_credential(tx, msgspec.structs.replace(found, used_at=used_at))
        return Applied(at.index)


def _drop_key(tx: Transaction, user: UserId, access_key: AccessKey) -> None:
    keyring.drop_credential(tx, access_key)
    drop_access_key(tx, user, access_key)


def _is_head(tx: Transaction, name: str) -> bool:
    """True for a user with an account of its own, and for root."""
    found = user(tx, UserId(name))
    if found is not None:
        return not found.account
    root = keyring.credential(tx, AccessKey(name))
    return root is not None and root.is_root


def _is_account_used(tx: Transaction, head: UserId) -> bool:
    start = scoped(head, "")
    places = (keys.user_name(start), keys.policy(start), *(keys.rights(kind + start) for kind in rights.KINDS))
    return any(next(tx.scan(*keys.stretch(place)), None) is not None for place in places)


def _fault_of_id(text: str) -> str:
    return "" if _USER.fullmatch(text) else f"a user id of {len(text)} characters"


def _fault_of_policy(text: str | None) -> str:
    is_short = len((text or "").encode()) <= limits.policy_bytes_max
    return "" if is_short else f"a policy of {len(text or '')} characters"


def _fault_of_words(*texts: str) -> str:
    longest = max(len(text) for text in texts)
    return "" if longest <= limits.key_words_chars_max else f"a name or description of {longest} characters"


def check_users(reader: Reader) -> Iterator[str]:
    yield from _check_users(reader)
    yield from _check_names(reader)
    yield from _check_keys(reader)


def _check_users(reader: Reader) -> Iterator[str]:
    """A user lies under its id, which is not an access key, and its names lead to it."""
    for key, row in reader.scan(*keys.stretch(keys.USERS)):
        user = decode_user(row)
        if keys.user(user.id) != key:
            yield f"user {user.id} lies under another key"
        if keyring.credential(reader, AccessKey(user.id)) is not None:
            yield f"user {user.id}: its id is an access key"
        for name in names_of(user):
            found = reader.get(name)
            if found is None or decode_user_name(found).user != user.id:
                yield f"user {user.id}: the name {name[2:].decode()} does not lead to it"


def _check_names(reader: Reader) -> Iterator[str]:
    """A name or e-mail is that of the user it leads to."""
    for key, row in reader.scan(*keys.stretch(keys.USER_NAMES)):
        found = user(reader, decode_user_name(row).user)
        if found is None or key not in names_of(found):
            yield f"row {key.hex()}: leads to a user of another name"


def _check_keys(reader: Reader) -> Iterator[str]:
    """What a user has as keys are its credentials, and the other way round."""
    for key, row in reader.scan(*keys.stretch(keys.USER_KEYS)):
        decode_thing(row)
        user_id, access_key = owned(key)
        found = keyring.credential(reader, AccessKey(access_key))
        if found is None or found.user != user_id or found.is_root:
            yield f"user {user_id}: has the access key {access_key}, which is not its own"
        if user(reader, user_id) is None:
            yield f"access key {access_key}: its user {user_id} is gone"
    for _, row in reader.scan(*keys.stretch(keys.CREDENTIALS)):
        credential = keyring.decode_credential(row)
        owner = UserId(credential.user)
        is_users = not credential.is_root and user(reader, owner) is not None
        if is_users and not has_access_key(reader, owner, credential.access_key):
            yield f"access key {credential.access_key}: its user {owner} does not know it"


def owned(key: bytes) -> tuple[UserId, str]:
    """The user and what it owns, from the key of a row."""
    user_id, _, name = key[1:].decode().partition("\x00")
    return UserId(user_id), name
