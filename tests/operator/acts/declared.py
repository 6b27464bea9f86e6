"""Revisions of a managed file of users and keys, and what an operator does to these by hand."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

from tests.harness.software import TODAY
from tests.operator.acts import act, is_calm
from tests.operator.world import BUCKET, World

TOPIC: Final = "managed files"
Entries = dict[str, str]  # access key -> its given secret; empty: the cluster generates one


def _has_keys(world: World) -> bool:
    return is_calm(world) and bool(world.judge.keys.secrets)


def _entries(world: World) -> Entries:
    return dict(world.judge.keys.entries)


def _name(world: World, kind: str) -> str:
    return f"{kind}-number-{world.judge.next_number()}"


def _apply(world: World, entries: Entries, acknowledged: list[str]) -> dict[str, Any]:
    """Apply the next revision. A user is in it as long as one of its keys is."""
    users: dict[str, Any] = {}
    number = len(world.revisions) + 1
    for key, secret in entries.items():
        user = users.setdefault(world.owners[key], {"policies": [f"read-write@{BUCKET}"], "keys": {}})
        user["keys"][key] = {"secret": secret} if secret else {"new_secret_file": f"{key}.{number}"}
    text = json.dumps({"managed": True, "revision": number, "acknowledge": acknowledged, "users": users})
    _file(world, number).write_text(text)
    world.site.note(f"echo '{text}' > {_file(world, number)}")
    _, output = world.site.ask(world.first, "apply", _file(world, number), "--json")
    return json.loads(output) if output.startswith("{") else {"outcome": "failed", "unacknowledged": []}


def _file(world: World, number: int) -> Path:
    return world.site.top / f"revision-{number}.json"


def _revise(world: World, entries: Entries, may_give_up: bool = True) -> None:
    """The operator copies the acknowledgements that are asked for, or thinks better of the revision."""
    result = _apply(world, entries, [])
    if lines := result["unacknowledged"]:
        if may_give_up and world.dice.random() < 0.3:
            return
        result = _apply(world, entries, lines)
    if world.expect(result["outcome"] == "applied", "a revision with all acknowledgements"):
        world.revisions.append(entries)
        files = {key: world.site.top / f"{key}.{len(world.revisions)}" for key in entries}
        generated = {key: file.read_text().strip() for key, file in files.items() if file.exists()}
        world.judge.keys.follow(entries, generated, lines)


@act(TOPIC, 6, 3, lambda world: is_calm(world) and world.software == TODAY)
def declare_keys(world: World) -> None:
    """For new users, and for those that are or were in the file."""
    entries = _entries(world)
    for _ in range(1 if entries else 2):
        key = _name(world, "key")
        world.owners[key] = world.dice.choice([*sorted(set(world.owners.values())), _name(world, "user")])
        entries[key] = world.dice.choice(["", _name(world, "secret")])
    _revise(world, entries)


@act(TOPIC, 3, when=lambda world: is_calm(world) and _entries(world))
def remove_or_rename_an_entry(world: World) -> None:
    """That of a key or of a user. What is renamed only in the file keeps its secrets, and is new to the cluster."""
    entries, is_user, is_renamed = _entries(world), world.dice.random() < 0.5, world.dice.random() < 0.4
    owner = world.owners[chosen := world.dice.choice(sorted(entries))]
    successor = _name(world, "user") if is_user else owner
    for key in [key for key in entries if world.owners[key] == owner] if is_user else [chosen]:
        secret = entries.pop(key)
        if is_renamed:
            world.owners[new := _name(world, "key")], entries[new] = successor, secret
    _revise(world, entries)


@act(TOPIC, 2, when=lambda world: is_calm(world) and _entries(world))
def rename_a_user_by_hand_and_in_the_file(world: World) -> None:
    old, new = world.owners[world.dice.choice(sorted(_entries(world)))], _name(world, "user")
    client = replace(world.site.client(world.first), service="iam")
    form = f"Action=UpdateUser&Version=2010-05-08&UserName={old}&NewUserName={new}"
    response = client.send("POST", "", form.encode(), {"Content-Type": "application/x-www-form-urlencoded"})
    world.site.note(f"aws iam update-user --user-name {old} --new-user-name {new}  # {response.status}")
    if world.expect(response.is_ok, "IAM's UpdateUser"):
        world.owners = {key: new if user == old else user for key, user in world.owners.items()}
        _revise(world, _entries(world), may_give_up=False)


@act(TOPIC, 6, 4, _has_keys)
def change_the_secrets_in_the_file(world: World) -> None:
    """To new ones, generated ones, or former ones. An entry that was removed may come back with it."""
    entries, keys = _entries(world), world.judge.keys
    for key in world.dice.sample(sorted(keys.given), min(2, len(keys.given))):
        # The manual promises to notice a secret that the file never gave only while the entry gives none.
        given = {each[key] for each in world.revisions if each.get(key)}
        former = sorted(given if keys.given[key] else {secret for name, secret in keys.revoked if name == key})
        entries[key] = world.dice.choice(["", _name(world, "secret"), *former * 4])
    _revise(world, entries)


@act(TOPIC, 2, when=lambda world: is_calm(world) and len(world.revisions) > 1)
def roll_back(world: World) -> None:
    _revise(world, world.dice.choice(world.revisions[:-1]))


@act(TOPIC, 2, when=lambda world: is_calm(world) and world.revisions)
def apply_an_old_file_again(world: World) -> None:
    """By hand, or as the file of a node that starts. It may be the present one, and has to change nothing."""
    file = _file(world, world.dice.randint(1, len(world.revisions)))
    if world.dice.random() < 0.5:
        world.ask("apply", file)
        return
    world.halt(machine := world.dice.choice(world.machines))
    world.boot(machine, options=["--apply", str(file)])


@act(TOPIC, 6, 4, _has_keys)
def revoke_a_key_by_hand(world: World) -> None:
    keys = world.judge.keys
    key, verb = world.dice.choice(sorted(keys.secrets)), world.dice.choice(["rotate", "rotate", "disable", "delete"])
    code, output = world.site.ask(world.first, "key", verb, key, "--json")
    if not world.expect(code == 0, f"`mys3d key {verb}`"):
        return
    if verb == "rotate":
        keys.secrets[key] = json.loads(output)["secret_key"]
    elif verb == "disable":
        keys.disabled.add(key)
    else:
        del keys.secrets[key]
        keys.disabled.discard(key)
    keys.settle()
