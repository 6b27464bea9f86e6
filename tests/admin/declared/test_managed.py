"""A managed file changes what it declared, after the acknowledgements that it needs, and nothing else."""

import copy
import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
import trio
from trio.testing import wait_all_tasks_blocked

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access import encryption_keys, rights, users
from mys3d.admin.declared.apply import apply_state
from mys3d.admin.declared.file import read_declared
from mys3d.admin.declared.settings import SETTINGS as KNOWN
from mys3d.admin.declared.state import read_state
from mys3d.admin.monitoring.warnings import cluster_warnings
from mys3d.auth.targets import secret_of
from mys3d.auth.vault import Vault
from mys3d.errors import Unavailable
from mys3d.model.access import DISABLED
from mys3d.model.acl import PublicAccessBlock
from mys3d.model.locks import LockRules, Mode
from mys3d.registry import declared, members, queries, targets
from mys3d.registry.commands import BlockPublicAccess, DeleteBucket, LockBucket, SetTrash
from mys3d.registry.rights import of_user
from tests.admin.declared import test_apply
from tests.admin.declared.model import as_toml
from tests.admin.declared.test_apply import Dying, Node, apply, forget, prepared
from tests.admin.declared.test_values import RULE, SETTINGS
from tests.world import FakeClock

node = test_apply.node  # a fixture
HOOK = {"hook": {"kind": "webhook", "address": "http://127.0.0.1:1/", "secret": "the-hooks-token"}}
EVERYTHING = {**SETTINGS, "quota": {"size": "1GB", "objects": 5}, "trash_days": 7}
DENY = {"Effect": "Deny", "Action": "s3:DeleteObject", "Resource": "*"}
ALLOW = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "arn:aws:s3:::new/*"}
FROM_HERE = {"Condition": {"IpAddress": {"aws:SourceIp": "10.0.0.0/8"}}}
APP = {"users": {"app": {"secret": "first-secret"}}}


async def revise(node: Node, revision: int, content: Any, *lines: str, dry_run: bool = False) -> Any:
    return await apply(node, {"managed": True, "revision": revision, "acknowledge": lines, **content}, dry_run=dry_run)


async def agreed(node: Node, revision: int, content: Any) -> Any:
    asked = await revise(node, revision, content, dry_run=True)
    done = await revise(node, revision, content, *asked.unacknowledged)
    assert (done.outcome, done.faults) == ("applied", [])
    return done


def bucket(**settings: Any) -> Any:
    return {"buckets": {"new": settings}}


def settings_of(node: Node) -> dict[str, Any]:
    view = node[0].registry.view()
    found = {name: each.current(view, queries.bucket(view, "new")) for name, each in KNOWN.items()}
    return {name: value for name, value in found.items() if value is not None}


def secret(node: Node, name: str = "app") -> str | None:
    """None: the key does not work."""
    view = node[0].registry.view()
    key = queries.credential(view, name)
    if (
        key is None
        or key.is_disabled
        or DISABLED in dict((queries.rights(view, of_user(key.user)) or rights.NONE).inline)
    ):
        return None
    return node[1].open(key.access_key, key.sealed_secret)


def rows(node: Node) -> Any:
    """All but those of the log, the clock and the ring."""
    return [row for row in node[0].registry.view().scan(b"", b"\xff") if row[0][:1] not in b"anxyHF"]


def lock(mode: str, days: int) -> Any:
    return {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": mode, "Days": days}}}


def lifecycle(**changes: Any) -> Any:
    return bucket(lifecycle={"Rules": [{**RULE, **changes}]})


def policy(*statements: Any, **user: Any) -> Any:
    return {"policies": {"p": {"Statement": statements}}, "groups": {"g": {"policies": ["p"]}}, "users": {"app": user}}


def key(**limits: Any) -> Any:
    return {"users": {"app": {"keys": {"K": {"secret": "a-secret", **limits}}}}}


async def test_a_dry_run_shows_the_difference_and_changes_nothing(node: Node) -> None:
    await revise(node, 1, bucket(trash_days=7) | APP)
    index = queries.applied(node[0].registry.view())
    done = await revise(node, 2, bucket(trash_days=9) | {"users": {"bob": {}}}, dry_run=True)
    assert done.added == ["user bob"] and queries.applied(node[0].registry.view()) == index
    assert [(each.thing, each.field, each.here, each.declared) for each in done.changed] == [
        ("app", "key", "enabled", "disabled"),
        ("app", "user", "enabled", "disabled"),
        ("new", "trash_days", "7", "9"),
    ]


async def test_several_users_are_disabled_only_by_name(node: Node) -> None:
    await revise(node, 1, {"users": {name: {"secret": "a-secret"} for name in ("ann", "bob", "cat")}})
    left = {"users": {"cat": {}}}
    needed = ["2 disable keys.cat", "2 disable users.ann", "2 disable users.bob"]
    assert (await revise(node, 2, left)).unacknowledged == needed
    assert (await revise(node, 2, left, *needed[1:])).outcome == "refused" and secret(node, "ann")
    await revise(node, 2, left, *needed)
    assert [secret(node, name) for name in ("ann", "bob", "cat")] == [None] * 3


async def test_a_bucket_that_blocks_public_policies_stays_closed(node: Node) -> None:
    await revise(node, 1, bucket())
    found = queries.bucket(node[0].registry.view(), "new")
    await node[0].registry.propose(BlockPublicAccess(found.id, PublicAccessBlock(True, True, True, True)))
    assert (await revise(node, 2, bucket(public="read"), "2 open buckets.new.public=read")).outcome == "refused"


async def test_revisions(node: Node) -> None:
    content = {"users": {"app": {"secret": "first-secret", "policies": ["read-only", "write-only"]}, "bob": {}}}
    await revise(node, 5, content)
    before = rows(node)
    same = {
        "groups": {},
        "users": {"bob": {}, "app": {"policies": ["write-only", "read-only"], "secret": "first-secret"}},
    }
    assert (await revise(node, 5.0, same, "5 disable users.x")).outcome == "unchanged"
    for older in (await revise(node, 4, bucket()), await apply(node, bucket())):
        assert (older.outcome, older.revision, older.faults) == ("ignored", 5, [])
    content["users"]["app"]["secret"] = "second-secret"
    assert "raise the revision" in str((await revise(node, 5, content)).faults[0].message)
    assert rows(node) == before
    await revise(node, 6, content)
    assert secret(node) == "second-secret"


async def test_only_a_higher_revision_resets_a_setting_that_was_changed_by_hand(node: Node) -> None:
    await revise(node, 1, bucket(trash_days=7))
    await node[0].registry.propose(SetTrash(queries.bucket(node[0].registry.view(), "new").id, 1))
    assert [each.here for each in (await revise(node, 1, bucket(trash_days=7))).differences] == ["1"]
    await revise(node, 2, bucket(trash_days=7))
    assert settings_of(node) == {"trash_days": 7}


async def test_a_target_is_changed_and_no_secret_is_stored_or_shown(node: Node) -> None:
    await revise(node, 1, {"targets": HOOK, **APP})
    done = await revise(node, 2, {"targets": {"hook": HOOK["hook"] | {"secret": "another-token"}}, **APP})
    view = node[0].registry.view()
    assert secret_of(node[1], targets.target(view, "hook")) == "another-token"
    everything = repr([done, node[0].registry.cluster.log, list(view.scan(b"", b"\xff"))])
    assert not any(each in everything for each in ("another-token", "the-hooks-token", "first-secret"))
    assert await encryption_keys.list_all(node[0], calls.ListEncryptionKeys()) == []


async def test_a_key_whose_secret_is_no_longer_given_keeps_it_and_is_reported(node: Node) -> None:
    await revise(node, 1, APP)
    done = await revise(node, 2, {"users": {"app": {"new_secret_file": "a"}}})
    assert [(each.thing, each.field) for each in done.differences] == [("app", "secret")]
    assert (secret(node), done.secrets) == ("first-secret", [])


async def test_an_apply_reads_no_keys_of_users_that_no_file_has_named(node: Node, monkeypatch: Any) -> None:
    hand = await users.add_user(node[0], "hand")
    await users.create_key(*node, calls.CreateKey("hand", access_key="HAND"))
    await apply(node, {"users": {"early": {"secret": "a-secret"}}})
    await revise(node, 1, APP)
    await revise(node, 2, {})
    await users.create_key(*node, calls.CreateKey("early", access_key="OTHER"))
    await users.delete_key(node[0], calls.DeleteKey("app"))
    await users.create_key(*node, calls.CreateKey("hand", access_key="app"))
    read: list[str] = []
    for name in ("credential", "access_keys"):
        query = getattr(queries, name)
        monkeypatch.setattr(queries, name, lambda rows, name, query=query: read.append(name) or query(rows, name))
    left = {(each.thing, each.field) for each in (await revise(node, 3, {})).differences}
    assert left == {("early", "user"), ("early", "key"), ("app", "key")}
    assert {hand.id, "HAND", "OTHER"}.isdisjoint(read)


async def test_two_sites_get_the_same_users_and_other_digests(make_grid: Any, make_keychain: Any) -> None:
    sites = [(await prepared(await make_grid(2), make_keychain))[number] for number in range(2)]
    await revise(sites[0], 1, {"users": {"app": {"secret": "older-secret"}}})
    for site in sites:
        await revise(site, 2, APP)
    assert [secret(site) for site in sites] == ["first-secret"] * 2
    assert len({declared.managed(site[0].registry.view()).digest for site in sites}) == 2


async def test_after_a_restore_without_secrets_a_higher_revision_sets_them_again(node: Node) -> None:
    await revise(node, 1, bucket())
    other = Vault(b"k" * 32)
    other.generation = node[1].generation
    other.keys = (other.generation, *other.keys[1:])
    assert (await revise((node[0], other), 1, bucket())).outcome == "refused"
    assert (await revise((node[0], other), 2, APP)).outcome == "applied"


async def test_a_crash_after_any_command_is_finished_by_the_next_apply(make_grid: Any, make_keychain: Any) -> None:
    first = {"users": {"old": {"secret": "a-secret"}, **APP["users"]}}
    second = {"users": {"app": {"secret": "second-secret"}, "ann": {"new_secret_file": "a"}}, **lifecycle()}
    for count in range(100):
        (node,) = await prepared(await make_grid(1), make_keychain)
        await revise(node, 1, first)
        dying: Any = Dying(node[0].registry, count)
        try:
            await revise((replace(node[0], registry=dying), node[1]), 2, second)
            break
        except Unavailable:
            late = replace(node[0], clock=FakeClock(node[0].clock.now() + 1001 * limits.declared_unfinished_seconds))
            assert [each.kind for each in cluster_warnings(late)] == ["file-not-applied"][:count]
            done = await revise(node, 2, second)
        assert [(each.access_key, each.secret_key) for each in done.secrets] == [("ann", secret(node, "ann"))]
        assert (secret(node), secret(node, "old"), list(settings_of(node))) == ("second-secret", None, ["lifecycle"])
        assert cluster_warnings(late) == []
    assert 7 < count < 99


class Stalling(Dying):
    """A registry whose node stalls before a command, until `gate` is set."""

    gate: trio.Event

    async def propose(self, command: Any) -> Any:
        self._left -= 1
        if self._left == -1:
            await self.gate.wait()
        return await self._registry.propose(command)


@pytest.mark.parametrize("switch", [{}, {"managed": True, "revision": 1}])
@pytest.mark.parametrize("count", range(6))
async def test_an_older_apply_in_flight_changes_nothing_more(node: Node, switch: Any, count: int) -> None:
    stalling: Any = Stalling(node[0].registry, count)
    stalling.gate = trio.Event()
    older = {**switch, **bucket(trash_days=1, compression=True), **APP}
    async with trio.open_nursery() as nursery:
        nursery.start_soon(apply, (replace(node[0], registry=stalling), node[1]), older)
        await wait_all_tasks_blocked()
        await agreed(node, 2, bucket(trash_days=9))
        before = rows(node)
        stalling.gate.set()
    assert rows(node) == before


async def test_a_lock_that_is_raised_by_hand_during_an_apply_stays(node: Node) -> None:
    await revise(node, 1, bucket(object_lock=lock("GOVERNANCE", 1)))
    stalling: Any = Stalling(node[0].registry, 1)
    stalling.gate = trio.Event()
    async with trio.open_nursery() as nursery:
        slow = (replace(node[0], registry=stalling), node[1])
        nursery.start_soon(revise, slow, 2, bucket(object_lock=lock("GOVERNANCE", 2)))
        await wait_all_tasks_blocked()
        found = queries.bucket(node[0].registry.view(), "new")
        await node[0].registry.propose(LockBucket(found.id, LockRules(Mode.GOVERNANCE, 9)))
        stalling.gate.set()
    assert settings_of(node)["object_lock"].days == 9


async def test_the_variable_adds_only_buckets_that_the_file_does_not_name(node: Node) -> None:
    await revise(node, 1, bucket())
    await node[0].registry.propose(DeleteBucket(queries.bucket(node[0].registry.view(), "new").id, "new"))
    state = replace(read_state({"buckets": {"new": {"public": "read"}, "other": {}}}), yields=True)
    assert (await apply_state(*node, state, forget)).added == ["bucket other"]


async def test_it_waits_for_the_upgrade_of_every_member(node: Node, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(members, "MANAGED_FILES", 99)
    with pytest.raises(Unavailable, match="upgraded: n1"):
        await revise(node, 1, APP)
    assert (await apply(node, APP)).added == ["user app", "key app"]


@pytest.mark.parametrize(
    ("document", "words"),
    [
        ({"managed": True}, "needs a revision"),
        ({"revision": 1}, "only with managed"),
        ({"managed": "yes", "revision": 1}, "true or false"),
        ({"managed": True, "revision": 0}, "whole number"),
        ({"managed": True, "revision": 1e300}, "whole number"),
        ({"managed": True, "revision": 1, "acknowledge": ["all"]}, "as a dry run prints"),
        ({"managed": True, "revision": 1, "users": {"a": {"keys": {"K": {}}}}}, "needs secret_file"),
        ({"managed": True, "revision": 1, "users": {"a": {}, "A": {}}}, "letter case"),
        ({"targets": {"t": {"kind": "webhook"}}}, "address is missing"),
        ({"targets": {"t": {"kind": "s3", "address": "http://a"}}}, "one of webhook"),
        ({"targets": {"t": {"kind": "kafka", "address": "kafka://a"}}}, "topic"),
    ],
)
async def test_an_invalid_document_changes_nothing(node: Node, document: Any, words: str) -> None:
    before, done = rows(node), await apply(node, copy.deepcopy(document) | bucket())
    assert done.outcome == "refused" and words in str(done.faults[0].message) and rows(node) == before


@pytest.mark.parametrize("write", [as_toml, json.dumps])
def test_a_file_that_is_cut_at_any_byte_is_invalid_or_declares_nothing(tmp_path: Path, write: Any) -> None:
    document = {"managed": True, "revision": 12, **bucket(trash_days=30), **key(only="read-only")}
    text, path = write(document).strip(), tmp_path / "declared"
    for length in range(len(text) + 1):
        path.write_text(text[:length])
        found = read_declared(path, {})
        assert (not found.problems and bool(found.state.things)) == (length == len(text)), text[:length]


@pytest.mark.parametrize(
    "text", ["managed = true\nrevision = 1\n[end]\n[users.a]\n", "users.a = {}\nmanaged = true\nrevision = 1\n[end]\n"]
)
def test_nothing_stands_before_the_switch_or_after_the_end(tmp_path: Path, text: str) -> None:
    (tmp_path / "declared").write_text(text)
    assert len(read_declared(tmp_path / "declared", {}).problems) == 1
