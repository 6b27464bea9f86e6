"""Creates accounts on a running store, and deletes them with all that they own.

Invariant: nothing is changed outside the account that was created here, whose name is random.
Source: docs/decisions/0090-a-pytest-plugin.md.
"""

import logging
import secrets
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from typing import Any, Final

from .client import Client
from .errors import Refused, StoreError
from .free_ports import HOST
from .identities import delete_identities
from .server import Server
from .store import ROOT_KEY, Account

_log: Final = logging.getLogger("mys3d.testing")


@dataclass(frozen=True, slots=True)
class Key:
    """A random access key."""

    access_key: str = field(default_factory=lambda: f"TEST{secrets.token_hex(8).upper()}")
    secret_key: str = field(default_factory=lambda: secrets.token_hex(20), repr=False)


# The account of each test of this process gets the same key, so that clients which the code under test has cached keep
# working.
TEST_KEY: Final = Key()


@contextmanager
def new_account(
    server: Server,
    endpoint: str,
    repair: Callable[[], None] = lambda: None,
    *,
    key: Key = TEST_KEY,
    nodes: Sequence[Client] = (),
) -> Iterator[Account]:
    """An account on a server of ours. If the clean-up fails, the server is stopped, so the next test gets a new one.

    `repair` runs after the test, and makes all nodes serve again. `nodes` are the admin ports of a cluster.
    """
    admin, *others = nodes or [Client(f"http://{HOST}:{server.port + 1}", ROOT_KEY, ROOT_KEY)]
    try:
        name = create_account(admin, key)
        for other in others:  # the call catches up first; a node that lags would take the key for the last test's
            other.call("bucket-list")
    except BaseException:
        server.stop()  # the key may belong to a user that no test has
        raise
    account = Account(endpoint, key.access_key, key.secret_key, bucket=name)
    yield account
    try:
        repair()
        left = [] if delete_plain_account(admin, account) else delete_account(admin, account)
    except StoreError as error:
        left = [str(error)]
    if left:
        _log.info("the next test gets a new store, because this one cannot be emptied: %s", "; ".join(left))
        server.stop()


def create_account(admin: Client, key: Key, roll_back: Callable[[str], None] = lambda _name: None) -> str:
    """Create a user with this key and with a bucket, and return the name of both. Raises StoreError.

    `roll_back` gets the name if this fails and the user may exist.
    """
    name, is_created = f"test-{secrets.token_hex(6)}", False
    try:
        admin.call("user-create", name=name)
        is_created = True
        admin.call("key-create", user=name, access_key=key.access_key, secret_key=key.secret_key)
        admin.call("bucket-create", bucket=name, owner=name)
    except BaseException as error:
        if is_created or not isinstance(error, Refused):
            roll_back(name)
        raise
    return name


def delete_plain_account(admin: Client, account: Account) -> bool:
    """Delete an account that has only its first bucket, as most have, with two requests. Raises StoreError.

    False: it has more, or its key no longer works.
    """
    owner = Client(account.endpoint, account.access_key, account.secret_key, account.region)
    owner.request("DELETE", f"/{account.bucket}", more={"x-minio-force-delete": "true"})
    return _deletes_user(admin, account.bucket)


def delete_account(admin: Client, account: Account) -> list[str]:
    """Delete the keys and then all that can be deleted, and return what stays and why. It can be repeated.

    The account's key is not used: the test may have deleted it, and it may belong to a later test. Raises StoreError.
    """
    name, key = account.bucket, Key()
    if not _users_of(admin, name):
        return []
    delete_keys(admin, name)
    admin.call("key-create", user=name, access_key=key.access_key, secret_key=key.secret_key)
    left = _delete_as_owner(admin, name, Client(account.endpoint, key.access_key, key.secret_key, account.region))
    if left:
        delete_keys(admin, name)
    return left


def delete_keys(admin: Client, name: str) -> None:
    """Delete the access keys of an account and of its IAM users. Raises StoreError."""
    for user in _users_of(admin, name):
        for access_key in user["access_keys"]:
            admin.call("key-delete", access_key=access_key)


def _users_of(admin: Client, name: str) -> list[Any]:
    return [user for user in admin.call("user-list") if (user["account"] or user["name"]) == name]


def _delete_as_owner(admin: Client, name: str, owner: Client) -> list[str]:
    left = []
    for bucket in _buckets_of(admin, name):
        if _delete_bucket(admin, bucket):
            # A policy can deny even root, but its owner may delete it.
            owner.request("DELETE", f"/{bucket}?policy=").require_known_outcome("DeleteBucketPolicy")
            if reason := _delete_bucket(admin, bucket):
                left.append(f"the bucket {bucket} ({reason})")
    try:
        if left or not _deletes_user(admin, name):
            delete_identities(admin, name, owner)
            if not left:
                admin.call("user-delete", user=name)
    except Refused as error:
        left.append(f"its users, groups, roles or policies ({error})")
    return left


def _buckets_of(admin: Client, owner: str) -> Iterator[str]:
    after = ""
    while buckets := admin.call("bucket-list", after=after):
        yield from (bucket["name"] for bucket in buckets if bucket["owner"] == owner)
        after = buckets[-1]["name"]


def _delete_bucket(admin: Client, bucket: str) -> str:
    """Return why the bucket stays, or nothing if it is deleted."""
    reason = ""
    try:
        progress = admin.call("bucket-count", bucket=bucket)
        while progress["after"]:
            progress = admin.call("bucket-count", bucket=bucket, after=progress["after"])
        while progress["confirm"]:
            progress = admin.call("bucket-empty", bucket=bucket, confirm=progress["confirm"], with_bucket=True)
            reason = reason or progress["kept_because"]
    except Refused as error:
        return str(error)
    return "" if progress["is_bucket_deleted"] else reason or "it is not empty"


def _deletes_user(admin: Client, name: str) -> bool:
    try:
        admin.call("user-delete", user=name)
    except Refused:
        return False
    return True
