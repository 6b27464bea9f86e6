"""What is missing is added, once, whatever happens meanwhile; what exists stays as it is."""

import json
from collections.abc import Awaitable, Callable
from dataclasses import replace
from typing import Any

import pytest
import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.users import create_key, create_user, delete_user
from mys3d.admin.declared.apply import apply_document, apply_state
from mys3d.admin.declared.state import Key, read_state
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.duties.membership.key_rotation import write_down
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages.wire import to_plain
from mys3d.model.buckets import Versioning
from mys3d.model.names import AccessKey, BucketId, BucketName
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import DeleteBucket, PutCredential
from mys3d.registry.documents import POLICY
from mys3d.registry.rights import of_user

Node = tuple[Ports, Vault]
ROOT = AccessKey("AKIAROOT")
DOCUMENT: dict[str, Any] = {
    "buckets": {
        "new": {"public": "read", "versioning": True, "compression": True, "tags": {"team": "web"}},
        "plain": {},
    },
    "policies": {"keep": {"Statement": [{"Effect": "Deny", "Action": "s3:DeleteObject*", "Resource": "*"}]}},
    "groups": {"team": {"policies": ["read-only"]}},
    "users": {
        "app": {"secret": "a-secret", "policies": ["read-write@new", "keep"]},
        "ann": {"groups": ["team"], "keys": {"ANNS": {"new_secret_file": "a"}}},
    },
}
ALL = ["bucket new", "bucket plain", "policy keep", "group team", "user app", "key app", "user ann", "key ANNS"]


async def forget(key: Key, secret: str) -> None:
    assert secret, key


async def prepared(grid: Any, make_keychain: Any) -> list[Node]:
    """The nodes of a grid, with the keys of the cluster and root's."""
    nodes = [(node.ports, make_keychain(node.ports, number)) for number, node in enumerate(grid.nodes)]
    ports, keys = nodes[0]
    await write_down(ports, keys)
    sealed = keys.vault.seal(ROOT, "root's secret", bytes(NONCE_BYTES))
    await ports.registry.propose(PutCredential(ROOT, sealed, "root", True, False, keys.vault.generation))
    return [(ports, keys.vault) for ports, keys in nodes]


@pytest.fixture
async def node(make_grid: Callable[[int], Awaitable[Any]], make_keychain: Any) -> Node:
    return (await prepared(await make_grid(1), make_keychain))[0]


async def start(node: Node, document: Any = DOCUMENT) -> Any:
    """As a node does it when it starts."""
    return await apply_state(*node, read_state(document), forget)


async def apply(node: Node, document: Any = DOCUMENT, *, dry_run: bool = False) -> Any:
    return await apply_document(*node, calls.Apply(json.dumps(document), dry_run))


def check_all(node: Node) -> None:
    """Everything of DOCUMENT is there, with all that it says."""
    view, vault = node[0].registry.view(), node[1]
    bucket = queries.bucket(view, BucketName("new"))
    assert bucket is not None and bucket.versioning is Versioning.ENABLED and bucket.compresses
    assert (bucket.owner, bucket.configuration.tags) == (ROOT, (("team", "web"),))
    policy = POLICY.of(view, bucket.id)
    assert policy is not None and "s3:GetObject" in policy.text
    plain = queries.bucket(view, BucketName("plain"))
    assert plain is not None and POLICY.of(view, plain.id) is None
    app, ann = queries.find_user(view, "app"), queries.find_user(view, "ann")
    assert app is not None and ann is not None and app.account == ROOT
    rights = queries.rights(view, of_user(app.id))
    assert rights is not None and rights.policies == ("keep",)
    assert [name for name, _ in rights.inline] == ["read-write@new"]
    assert queries.members_of(view, "team") == [ann.id]
    key = queries.credential(view, AccessKey("app"))
    assert key is not None and vault.open(key.access_key, key.sealed_secret) == "a-secret"
    assert queries.access_keys(view, ann.id) == ["ANNS"]


async def test_a_first_start_adds_everything_and_the_second_nothing(node: Node) -> None:
    assert (await start(node)).added == ALL
    check_all(node)
    before = queries.applied(node[0].registry.view())
    nothing = {
        name: [] for name in ("added", "deleted", "differences", "secrets", "faults", "changed", "unacknowledged")
    }
    assert to_plain(await start(node)) == nothing | {"outcome": "applied", "revision": 0}
    assert queries.applied(node[0].registry.view()) == before


class Dying:
    """A registry whose node dies after so many commands."""

    def __init__(self, registry: Any, commands_count: int) -> None:
        self._registry, self._left = registry, commands_count

    def __getattr__(self, name: str) -> Any:
        return getattr(self._registry, name)

    async def propose(self, command: Any) -> Any:
        if self._left == 0:
            raise Unavailable("the node died")
        self._left -= 1
        return await self._registry.propose(command)


async def test_a_crash_after_any_command_is_completed_by_the_next_start(
    make_grid: Callable[[int], Awaitable[Any]], make_keychain: Any
) -> None:
    is_complete, count = False, 0
    while not is_complete:
        ((ports, vault),) = await prepared(await make_grid(1), make_keychain)
        dying: Any = Dying(ports.registry, count)
        try:
            await start((replace(ports, registry=dying), vault))
            is_complete = True
        except Unavailable:
            await start((ports, vault))
        check_all((ports, vault))
        assert (await start((ports, vault))).added == []
        count += 1
    assert count > len(ALL)


async def test_two_nodes_that_start_at_once_add_each_thing_once(
    make_grid: Callable[[int], Awaitable[Any]], make_keychain: Any
) -> None:
    nodes = await prepared(await make_grid(3), make_keychain)
    secrets: set[str] = set()

    async def keep(_: Key, secret: str) -> None:
        secrets.add(secret)

    async with trio.open_nursery() as nursery:
        for ports, vault in nodes:
            nursery.start_soon(apply_state, ports, vault, read_state(DOCUMENT), keep)
    check_all(nodes[0])
    assert len(secrets) == 1, "all nodes know the secret that counts"
    assert len(queries.users(nodes[0][0].registry.view())) == 2


async def test_what_was_deleted_comes_back_only_when_someone_says_so(node: Node) -> None:
    await start(node)
    ports = node[0]
    await delete_user(ports, calls.DeleteUser("ann"))
    plain = queries.bucket(ports.registry.view(), BucketName("plain"))
    assert plain is not None
    await ports.registry.propose(DeleteBucket(BucketId(plain.id), plain.name))
    done = await start(node)
    assert (done.added, done.deleted) == ([], ["bucket plain", "user ann", "key ANNS"])
    more = {"users": {"ann": {"keys": {"OTHER": {"secret": "a-secret"}}}}}
    assert (await start(node, more)).deleted == ["user ann", "key OTHER"]
    assert (await apply(node, dry_run=True)).added == ["bucket plain", "user ann", "key ANNS"]
    done = await apply(node)
    assert done.added == ["bucket plain", "user ann", "key ANNS"]
    assert [each.access_key for each in done.secrets] == ["ANNS"]
    check_all(node)


async def test_what_exists_is_left_as_it_is_and_the_difference_is_named(node: Node) -> None:
    ports, vault = node
    await create_user(ports, calls.CreateUser("ann"))
    await create_key(ports, vault, calls.CreateKey("ann", access_key="app", secret_key="another secret"))
    document = {
        "buckets": {"photos": {"public": "read", "versioning": True, "compression": True}},
        "users": {"ann": {"policies": ["read-only"]}, "app": {"secret": "a-secret"}},
    }
    done = await start(node, document)
    assert done.added == ["user app"]
    found = [(each.thing, each.field, each.here, each.declared) for each in done.differences]
    assert found == [
        ("photos", "public", "none", "read"),
        ("photos", "versioning", "false", "true"),
        ("photos", "compression", "false", "true"),
        ("ann", "policies", "none", "read-only"),
        ("app", "user", "ann", "app"),
        ("app", "secret", "another one", "the same"),
    ]


async def test_a_bucket_may_have_a_policy_of_its_own(node: Node) -> None:
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::new/a/*"}
    document = {"buckets": {"new": {"policy": {"Statement": statement}}}}
    await start(node, document)
    view = node[0].registry.view()
    bucket = queries.bucket(view, BucketName("new"))
    assert bucket is not None
    policy = POLICY.of(view, bucket.id)
    assert policy is not None and json.loads(policy.text)["Statement"] == statement
    assert (await start(node, document)).differences == []
    (found,) = (await start(node, {"buckets": {"new": {"public": "read"}}})).differences
    assert found.here == "what its policy says"
    (found,) = (
        await start(
            node, {"buckets": {"photos": {"policy": {"Statement": {**statement, "Resource": "arn:aws:s3:::photos/*"}}}}}
        )
    ).differences
    assert (found.field, found.here) == ("policy", "none")


async def test_with_a_fault_anywhere_nothing_is_added(node: Node) -> None:
    document = {
        "buckets": {"new": {}},
        "groups": {"team": {"policies": ["read-onyl"]}},
        "users": {"ann": {"groups": ["team", "none"], "policies": ["read-only@A"], "secret_env": "X"}},
    }
    done = await apply(node, document)
    assert [(each.path, str(each.message)) for each in done.faults] == [
        (("groups", "team", "policies"), 'there is no policy read-onyl - did you mean "read-only"?'),
        (("users", "ann", "policies"), 'there is no policy read-only@A - did you mean "read-only"?'),
        (("users", "ann", "groups"), "there is no group none"),
        (("users", "ann"), "ann: X is not set"),
    ]
    assert queries.bucket(node[0].registry.view(), BucketName("new")) is None
    assert done.added == []


async def test_an_address_belongs_to_one_user(node: Node) -> None:
    await create_user(node[0], calls.CreateUser("old", "old@example.org"))
    addresses = {"ann": "new@example.org", "bob": "new@example.org", "carl": "old@example.org", "dora": "d@example.org"}
    document = {"users": {name: {"email": email} for name, email in addresses.items()}}
    done = await start(node, document)
    assert [each.path[1] for each in done.faults] == ["ann", "bob", "carl"]
    assert str(done.faults[0].message) == "another user has the address new@example.org"


async def test_a_secret_is_not_needed_once_its_key_exists(node: Node) -> None:
    await start(node)
    document = {"users": {"app": {"secret_env": "APP_SECRET"}}}
    assert (await start(node, document)).faults == []


@pytest.mark.parametrize("text", ["[1]", "{", pytest.param("[" * 5000, id="nested")])
async def test_what_is_not_a_document_is_refused(node: Node, text: str) -> None:
    with pytest.raises(Rejected) as refusal:
        await apply_document(*node, calls.Apply(text))
    assert refusal.value.reason is Reason.INVALID_COMMAND


async def test_what_is_declared_no_longer_is_forgotten_first(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(limits, "declared_things_max", 2)
    await start(node, {"users": {"ann": {}, "bob": {}}})
    await delete_user(node[0], calls.DeleteUser("ann"))
    for added in (["user eve"], []):
        found = await start(node, {"users": {"ann": {}, "eve": {}}})
        assert (found.added, found.deleted) == (added, ["user ann"])


def shared_with(name: str) -> dict[str, Any]:
    """A document with a bucket whose policy names a user."""
    principal = {"AWS": f"arn:aws:iam:::user/{name}"}
    statement = {
        "Effect": "Allow",
        "Principal": principal,
        "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::shared/*",
    }
    return {"buckets": {"shared": {"policy": {"Statement": [statement]}}}}


@pytest.mark.parametrize("dry_run", [False, True])
async def test_a_bucket_policy_that_names_no_one_is_refused_and_nothing_is_added(node: Node, dry_run: bool) -> None:
    (fault,) = (await apply(node, shared_with("anne") | {"users": {"ann": {}}}, dry_run=dry_run)).faults
    assert fault.path == ("buckets", "shared", "policy")
    assert str(fault.message).endswith("found 'arn:aws:iam:::user/anne'")
    view = node[0].registry.view()
    assert (queries.bucket(view, BucketName("shared")), queries.user_named(view, "ann")) == (None, None)


@pytest.mark.parametrize("is_declared", [False, True])
async def test_a_bucket_policy_may_name_a_user_of_the_cluster_or_the_document(node: Node, is_declared: bool) -> None:
    if not is_declared:
        await create_user(node[0], calls.CreateUser("ann"))
    await apply(node, shared_with("ann") | ({"users": {"ann": {}}} if is_declared else {}))
    view = node[0].registry.view()
    bucket = queries.bucket(view, BucketName("shared"))
    assert bucket is not None
    policy = POLICY.of(view, bucket.id)
    assert policy is not None
    assert "arn:aws:iam:::user/ann" in policy.text


async def test_a_declared_schedule_of_snapshots_is_set_once_and_compared_later(node: Node) -> None:
    def document(counts: object) -> Any:
        return {"buckets": {"new": {"snapshots": counts}}}

    for wrong in ({"monthly": 1}, {"daily": True}, {"daily": -1}, {"daily": 241}, 7):
        assert (await apply(node, document(wrong))).faults[0].path == ("buckets", "new", "snapshots")
    await apply(node, document({"hourly": 24, "weekly": 4}))
    assert to_plain((await apply(node, document({"daily": 1}))).differences) == [
        {"thing": "new", "field": "snapshots", "here": "24 hourly, 4 weekly", "declared": "1 daily"}
    ]


async def test_a_declared_schedule_has_locks_and_an_alarm(node: Node) -> None:
    def document(**more: object) -> Any:
        return {"buckets": {"new": {"snapshots": {"daily": 7, **more}}}}

    for lock in ("7d", {"hourly": "1h"}, {"daily": 7}, {"daily": "300d"}, {"daily": "soon"}, {"daily": "6M"}):
        assert (await apply(node, document(lock=lock))).faults[0].path == ("buckets", "new", "snapshots")
    assert (await apply(node, document(alarm=101))).faults
    await apply(node, document(lock={"daily": "14d"}))
    assert not (await apply(node, document(lock={"daily": "336h"}, alarm=65))).differences
    (difference,) = to_plain((await apply(node, document())).differences)
    assert difference["here"] == "7 daily locked for 14d, with an alarm at 65 %"


async def test_limits_that_an_existing_key_lacks_are_reported(node: Node) -> None:
    def keys(**limits):
        return {"users": {"app": {"keys": {"K": {"secret": "a-secret-1", **limits}}}}}

    await apply(node, keys(only="read-write"))
    assert (await apply(node, keys(only="read-write"))).differences == []
    (found,) = (await apply(node, keys(only="read-only"))).differences
    assert (found.thing, found.field, found.declared) == ("K", "limits", "those of the file")
