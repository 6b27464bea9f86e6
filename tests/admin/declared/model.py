"""Random histories of a managed file on a cluster in memory, judged after each command by what the manual promises.

The file is edited, loses lines, is cut short and is rolled back. Nodes apply current and older ones, die half way, and
stall in the middle of an apply, while an operator changes things by hand. The judge shares no code with the planner: it
compares what objects, locks and keys were before and after a command, and knows what the operator has agreed to.
"""

import copy
import json
from contextlib import suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from random import Random
from typing import Any

import trio
from trio.testing import wait_all_tasks_blocked

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access import rights, users
from mys3d.admin.declared.apply import apply_state
from mys3d.admin.declared.file import read_declared
from mys3d.admin.declared.state import State, read_state
from mys3d.duties.buckets.lifecycle import run_due
from mys3d.errors import Rejected, Unavailable
from mys3d.model.access import DISABLED
from mys3d.model.locks import LockRules, Mode
from mys3d.registry import declared, declared_records, invariants, queries
from mys3d.registry.commands import LockBucket, SetTrash
from mys3d.registry.documents import POLICY
from mys3d.registry.lifecycle import LIFECYCLE
from mys3d.registry.rights import of_user
from mys3d.registry.snapshot_schedules import pending_of
from mys3d.registry.snapshots import SCHEDULE
from tests.admin.declared.test_apply import ROOT, prepared
from tests.registry.conftest import put
from tests.world import FakeClock

BUCKETS, USERS = ("aaa", "bbb"), ("ann", "bob", "cat")
NEVER = 2**63
FIRST = {
    "buckets": {"aaa": {"versioning": True, "trash_days": 30}, "bbb": {}},
    "users": {name: {"secret": f"{name}-secret-0", "policies": ["read-write"]} for name in USERS},
}


def as_toml(document: dict[str, Any]) -> str:
    def inline(value: Any) -> str:
        if isinstance(value, dict):
            return "{ " + ", ".join(f"{name} = {inline(each)}" for name, each in value.items()) + " }"
        return f"[{', '.join(map(inline, value))}]" if isinstance(value, list) else json.dumps(value)

    lines = [
        f"{name} = {inline(document[name])}" for name in ("managed", "revision", "acknowledge") if name in document
    ]
    for kind in ("buckets", "users"):
        for name, table in document.get(kind, {}).items():
            lines += [f"[{kind}.{name}]", *(f"{key} = {inline(value)}" for key, value in table.items())]
    return "\n".join([*lines, "[end]", ""])


@dataclass
class Facts:
    """What the promises are about."""

    revision: int = 0
    finished: int = 0
    due: dict[tuple[str, str], int] = field(default_factory=dict)  # when each object expires
    keeps: dict[str, tuple[int, bool]] = field(default_factory=dict)  # days of the trash, and versioning
    locks: dict[str, tuple[int, ...]] = field(default_factory=dict)  # none of these numbers may fall
    public: set[str] = field(default_factory=set)
    working: set[tuple[str, str, str]] = field(default_factory=set)  # user, access key and secret
    by_hand: set[object] = field(default_factory=set)


class Watched:
    """The registry of one apply, which may die or stall before a command."""

    def __init__(self, history: "History", registry: Any, revision: int, stops_at: int, gate: trio.Event | None):
        self._history, self._registry, self._revision = history, registry, revision
        self._left, self._gate = stops_at, gate

    def __getattr__(self, name: str) -> Any:
        return getattr(self._registry, name)

    async def propose(self, command: Any) -> Any:
        self._left -= 1
        if self._left == 0 and self._gate is None:
            raise Unavailable("the node died")
        if self._left == 0 and self._gate is not None:
            await self._gate.wait()
        async with self._history.turn:
            before = self._history.facts()
            applied = await self._registry.propose(command)
            self._history.judge(before, self._history.facts(), self._revision)
            return applied


class History:
    def __init__(self, seed: int, grid: Any, nodes: Any, folder: Path) -> None:
        self.random, self.grid, self.nodes, self.folder = Random(seed), grid, nodes, folder
        self.ports, self.vault = nodes[0]
        self.turn = trio.Lock()
        self.files: list[dict[str, Any]] = []
        self.agreed: set[tuple[int, str, str]] = set()  # revision, word, and the bucket, user or key
        self.objects: list[tuple[str, str]] = []
        self.doomed: set[tuple[str, str]] = set()  # by rules that the operator has agreed to
        self.dead: set[tuple[str, str, str]] = set()
        self.gates: list[trio.Event] = []
        self.counts = dict.fromkeys(("commands", "applied", "ignored", "refused", "unchanged", "died", "invalid"), 0)

    def facts(self) -> Facts:
        view = self.ports.registry.view()
        state = declared.managed(view)
        facts = Facts(state.revision, state.finished)
        for bucket in filter(None, (queries.bucket(view, name) for name in BUCKETS)):
            rules, lock = LIFECYCLE.of(view, bucket.id), bucket.lock or LockRules()
            for name, key in (each for each in self.objects if each[0] == bucket.name):
                expiry = rules and rules.expiry(key, queries.live(view, bucket.id, key))
                facts.due[name, key] = expiry[0] if expiry else NEVER
            facts.keeps[bucket.name] = bucket.trash_days, bucket.versioning == "Enabled"
            schedule = SCHEDULE.of(view, bucket.id)
            locked = (schedule.locks.daily, schedule.retention.daily) if schedule and schedule.locks.daily else (0, 0)
            is_steady = pending_of(view, bucket.id) is None
            facts.locks[bucket.name] = bool(bucket.lock), lock.mode is Mode.COMPLIANCE, lock.days, *locked, is_steady
            facts.public |= {bucket.name} if POLICY.of(view, bucket.id) else set()
        for key in queries.credentials(view, "", 100):
            held = queries.rights(view, of_user(key.user)) or rights.NONE
            name = queries.called(view, key.user)
            if key.is_root or key.access_key.startswith("HAND"):
                facts.by_hand.add(key)
            elif not key.is_disabled and DISABLED not in dict(held.inline):
                facts.working.add((name, key.access_key, self.vault.open(key.access_key, key.sealed_secret)))
            facts.by_hand |= {name} if "hand" in dict(held.inline) else set()
        return facts

    def judge(self, before: Facts, after: Facts, revision: int) -> None:
        """One command of a file with this revision."""
        self.counts["commands"] += 1

        def is_agreed(word: str, *names: str) -> bool:
            return any(w == word and n in names and before.finished < r <= revision for r, w, n in self.agreed)

        assert revision >= before.revision or after == before, "an older file has changed something"
        assert revision > before.finished or after == before, "a revision was applied twice"
        assert before.by_hand <= after.by_hand, "something that was made by hand was touched"
        for name, lock in before.locks.items():
            assert name in after.locks, "a bucket was deleted"
            assert all(map(int.__le__, lock, after.locks[name])), "a lock was weakened"
            assert lock[1] == after.locks[name][1] or is_agreed("compliance", name), "COMPLIANCE was set unasked"
            keeps_less = any(map(int.__gt__, before.keeps[name], after.keeps[name]))
            assert not keeps_less or is_agreed("expire", name) or self._is_new(name, revision), "deleted data is lost"
        for each in (each for each, due in before.due.items() if after.due[each] < due):
            assert is_agreed("expire", each[0]) or self._is_new(each[0], revision), "an object is lost"
            self.doomed.add(each)
        assert all(is_agreed("open", name) for name in after.public - before.public), "a bucket was opened unasked"
        for user, key, secret in (after.working - before.working) & self.dead:
            assert is_agreed("enable", user, key) or is_agreed("secret", key), f"a removed key works again: {secret}"
        self.dead |= before.working - after.working

    def _is_new(self, bucket: str, revision: int) -> bool:
        subject = declared_records.Subject("buckets", bucket)
        return declared_records.record(self.ports.registry.view(), subject).created_in == revision

    async def apply(self, state: State, stops_at: int = 0, gate: trio.Event | None = None) -> None:
        ports, vault = self.random.choice(self.nodes)
        watched: Any = Watched(self, ports.registry, state.revision, stops_at, gate)
        try:
            done = await apply_state(replace(ports, registry=watched), vault, state, None, again=stops_at == 0)
            self.counts[done.outcome] += 1
        except Unavailable:
            self.counts["died"] += 1

    async def revise(self, content: dict[str, Any], *, agrees: bool) -> None:
        """The next revision. Acknowledgements are never cleared away."""
        lines = self.files[-1]["acknowledge"] if self.files else []
        file = {**content, "managed": True, "revision": len(self.files) + 1, "acknowledge": lines}
        if agrees:
            asked = await apply_state(self.ports, self.vault, read_state(file), None, dry_run=True)
            file["acknowledge"] = lines + asked.unacknowledged
            for revision, word, subject in map(str.split, asked.unacknowledged):
                self.agreed.add((int(revision), word, subject.partition("=")[0].split(".")[1]))
        self.files.append(file)

    def edited(self) -> dict[str, Any]:
        """Mostly of the content that the cluster has, as an operator takes back what was refused."""
        pick, has = self.random.choice, self.facts().revision
        content = copy.deepcopy(self.files[has - 1 if self.random.random() < 0.85 else -1])
        for _ in range(self.random.randint(1, 3)):
            if self.random.random() < 0.5:
                name, value = pick(self._settings())
                content.setdefault("buckets", {}).setdefault(pick(BUCKETS), {})[name] = value
                continue
            name, number, entries = pick(USERS), self.random.randrange(3), content.setdefault("users", {})
            if self.random.random() < 0.3:
                entries.pop(name, None)
                continue
            entries.setdefault(name, {}).update(
                pick((
                    {"secret": f"{name}-secret-{number}"},
                    {"policies": pick(([], ["read-only"], ["read-write", "read-only@aaa"]))},
                    {"keys": pick(({}, {f"K{name}": {"secret": f"second-secret-{number}", "only": "read-only"}}))},
                ))
            )  # fmt: skip
        return content

    def _settings(self) -> list[tuple[str, Any]]:
        pick = self.random.choice
        rule = {"Status": "Enabled", "Expiration": {"Days": pick((3, 30))}, "Filter": {"Prefix": pick(("tmp/", "x"))}}
        retention = {"Mode": pick(("GOVERNANCE", "GOVERNANCE", "COMPLIANCE")), "Days": pick((1, 5, 50))}
        return [
            *[("lifecycle", {"Rules": [rule]})] * 3,
            ("object_lock", {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": retention}}),
            ("snapshots", {"daily": pick((3, 9)), "lock": {"daily": pick(("2d", "3d"))}}),
            ("trash_days", pick((0, 7, 30))),
            ("trash_days", pick((7, 30))),
            ("versioning", pick((True, False))),
            ("public", pick(("none", "read"))),
            ("quota", {"objects": pick((1000, 2000))}),
        ]

    def without_a_line(self) -> dict[str, Any]:
        """As when a template or its values have lost a part, and the file itself is whole."""
        content = copy.deepcopy(self.files[self.facts().revision - 1])
        places = []

        def walk(value: Any) -> None:
            if isinstance(value, dict):
                places.extend((value, name) for name in value)
            for each in value.values() if isinstance(value, dict) else value if isinstance(value, list) else ():
                walk(each)

        walk([content.get("buckets", {}), content.get("users", {})])
        if places:
            table, name = self.random.choice(places)
            del table[name]
        return content

    async def cut_short(self) -> None:
        await self.revise(self.edited(), agrees=True)
        text = as_toml(self.files[-1])
        line_ends = [index for index, char in enumerate(text[:-1]) if char == "\n"]
        (path := self.folder / "cut.toml").write_text(
            text[: self.random.choice((self.random.choice(line_ends), self.random.randrange(len(text) - 1)))]
        )
        found, before = read_declared(path, {}), self.facts()
        self.counts["invalid"] += bool(found.problems)
        if not found.problems:
            await self.apply(found.state)
        assert self.facts() == before, "a file that was cut short has changed something"

    async def by_hand(self) -> None:
        name, before = self.random.choice(USERS), self.facts()
        bucket = queries.bucket(self.ports.registry.view(), self.random.choice(BUCKETS))
        key, lock = self.random.choice((name, f"K{name}")), bucket.lock or LockRules()
        text = json.dumps({"Statement": {"Effect": "Allow", "Action": "s3:ListBucket", "Resource": "*"}})
        actions = (
            lambda: users.change_key(self.ports, calls.ChangeKey(key, state=calls.KeyState.DISABLED)),
            lambda: users.delete_key(self.ports, calls.DeleteKey(key)),
            lambda: users.rotate_secrets(self.ports, self.vault, calls.RotateSecrets((key,))),
            lambda: users.delete_user(self.ports, calls.DeleteUser(name)),
            lambda: users.create_key(self.ports, self.vault, calls.CreateKey(name, access_key=f"HAND{name}")),
            lambda: rights.change_rights(self.ports, calls.ChangeRights(name, attach=("hand",), text=text)),
            lambda: self.ports.registry.propose(SetTrash(bucket.id, 60)),
            lambda: self.ports.registry.propose(
                LockBucket(bucket.id, LockRules(lock.mode or Mode.GOVERNANCE, lock.days + 1))
            ),
        )
        with suppress(Rejected):  # it is not there, or the bucket has no versions
            await self.random.choice(actions)()
        self.dead |= before.working - self.facts().working

    async def write(self, bucket: str, key: str) -> None:
        view = self.ports.registry.view()
        epochs = {"layout_epoch": queries.layout(view).epoch, "gc_epoch": queries.gc_epoch(view)}
        await self.ports.registry.propose(put(queries.bucket(view, bucket).id, key, "data", **epochs))
        self.objects.append((bucket, key))

    async def start_nodes(self, nursery: trio.Nursery, file: dict[str, Any]) -> None:
        """One to three at once. Each runs through, dies, or stalls until later."""
        for _ in range(self.random.choice((1, 1, 2, 3))):
            fate, gate = self.random.choice(("runs", "runs", "dies", "stalls")), trio.Event()
            self.gates += [gate] if fate == "stalls" else []
            stops_at = 0 if fate == "runs" else self.random.randint(1, 4)
            nursery.start_soon(self.apply, read_state(file), stops_at, gate if fate == "stalls" else None)

    async def act(self, nursery: trio.Nursery) -> None:
        pick, older = self.random.random(), self.random.choice(self.files)
        if pick < 0.55:
            content = self.edited() if pick < 0.35 else self.without_a_line() if pick < 0.45 else older
            await self.revise(content, agrees=self.random.random() < (0.7 if pick < 0.35 else 0.2))
            await self.start_nodes(nursery, self.files[-1])
        elif pick < 0.6:
            await self.cut_short()
        elif pick < 0.7:
            await self.start_nodes(nursery, self.random.choice((older, self.files[self.facts().revision - 1])))
        elif pick < 0.75:
            await self.start_nodes(nursery, {kind: older.get(kind, {}) for kind in ("buckets", "users")})
        elif pick < 0.87:
            await self.by_hand()
        elif self.gates:
            self.gates.pop(self.random.randrange(len(self.gates))).set()
        await wait_all_tasks_blocked()

    async def finish(self) -> None:
        """The cluster follows a last file, and no object is gone that the operator has not given up."""
        content = {"buckets": {name: {} for name in BUCKETS}, "users": {"zoe": {"secret": "the-last-secret"}}}
        clock = FakeClock(self.ports.clock.now() + 100 * limits.day_ms, stands=True)
        self.grid.cluster.believe(clock)
        await run_due(replace(self.ports, clock=clock))
        view = self.ports.registry.view()
        for name, key in set(self.objects) - self.doomed:
            version = queries.live(view, queries.bucket(view, name).id, key)
            assert version is not None and not version.is_marker, "an object is lost"
        self.objects = []
        await self.revise(content, agrees=True)
        await self.apply(read_state(self.files[-1]))
        facts = self.facts()
        assert facts.finished == len(self.files)
        assert facts.working == {("zoe", "zoe", "the-last-secret")}, "a removed key still works"
        assert queries.credential(view, ROOT) is not None
        assert invariants.violations(self.ports.registry.view()) == []


async def play(seed: int, steps: int, make_grid: Any, make_keychain: Any, folder: Path) -> dict[str, int]:
    """Raises AssertionError, also in a group. Returns how often what happened."""
    grid = await make_grid(2)
    history = History(seed, grid, await prepared(grid, make_keychain), folder)
    await history.revise(FIRST, agrees=True)
    await history.apply(read_state(history.files[0]))
    for bucket in BUCKETS:
        for key in ("tmp/a", "kept/b", "x"):
            await history.write(bucket, key)
    async with trio.open_nursery() as nursery:
        for _ in range(steps):
            await history.act(nursery)
        for gate in history.gates:
            gate.set()
    await history.finish()
    return history.counts
