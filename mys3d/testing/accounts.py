"""Gives each test a new account on a running store, and deletes it afterwards.

Invariant: a test finds nothing of an earlier one. What cannot be deleted, such as a locked object, costs a new store.
Source: docs/decisions/0090-a-pytest-plugin.md.
"""

import logging
import secrets
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from mys3d.admin import calls
from mys3d.cli.client import call_at
from mys3d.cli.failure import Failure
from mys3d.cli.nodes import RunningNode, read_node
from mys3d.testing.server import Server
from mys3d.testing.store import Account

# Each account of this process gets the same key, so that clients which the code under test has cached keep working.
_ACCESS_KEY: Final = f"TEST{secrets.token_hex(8).upper()}"
_SECRET_KEY: Final = secrets.token_hex(20)

_log: Final = logging.getLogger("mys3d.testing")


@contextmanager
def new_account(server: Server, endpoint: str, repair: Callable[[], None] = lambda: None) -> Iterator[Account]:
    """`repair` runs after the test, and makes all nodes serve again. If the clean-up fails, the server is stopped."""
    name = f"test-{secrets.token_hex(6)}"  # of the user and of the bucket
    try:
        node, *others = _running_nodes(server)
        call_at(node, calls.CreateUser(name=name))
        call_at(node, calls.CreateKey(user=name, access_key=_ACCESS_KEY, secret_key=_SECRET_KEY))
        call_at(node, calls.CreateBucket(bucket=name, owner=name))
        for other in others:  # the call catches up first; a node that lags would take the key for the last test's
            call_at(other, calls.ListBuckets())
    except BaseException:
        server.stop()  # the key may belong to a user that no test has
        raise
    yield Account(endpoint, _ACCESS_KEY, _SECRET_KEY, bucket=name)
    try:
        repair()
        _delete_account(_running_nodes(server)[0], name)
    except (Failure, RuntimeError) as error:
        _log.info("the next test gets a new store, because this one cannot be emptied: %s", error)
        server.stop()


def _running_nodes(server: Server) -> list[RunningNode]:
    nodes = [node for directory in server.node_directories() if (node := read_node(directory))]
    if not nodes:
        raise RuntimeError("no node of the store is running")
    return nodes


def _delete_account(node: RunningNode, user: str) -> None:
    after = ""
    while buckets := call_at(node, calls.ListBuckets(after=after)):
        for bucket in buckets:
            if bucket.owner == user:
                _delete_bucket(node, bucket.name)
        after = buckets[-1].name
    call_at(node, calls.DeleteUser(user=user))


def _delete_bucket(node: RunningNode, bucket: str) -> None:
    contents = call_at(node, calls.CountContents(bucket))
    while contents.after:
        contents = call_at(node, calls.CountContents(bucket, after=contents.after))
    emptied = call_at(node, calls.EmptyBucket(bucket, contents.confirm, with_bucket=True))
    while emptied.confirm:
        emptied = call_at(node, calls.EmptyBucket(bucket, emptied.confirm, with_bucket=True))
    if not emptied.is_bucket_deleted:
        raise RuntimeError(f"the bucket {bucket} stays: {emptied.kept_because}")
