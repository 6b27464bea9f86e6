"""Where the cluster differs from what a document declares.

Invariant: only what the document says is compared, in its own words. No secret is ever a part of an answer.
"""

from collections.abc import Iterator, Sequence

from mys3d.admin import calls
from mys3d.admin.access.rights import name_of
from mys3d.admin.declared.settings import SETTINGS, access_text, described
from mys3d.admin.declared.state import Bucket, Group, Key, Policy, Target, Thing, User
from mys3d.admin.declared.values import PUBLIC
from mys3d.auth.targets import secret_of
from mys3d.auth.vault import Vault
from mys3d.errors import Unavailable
from mys3d.model.access import Credential, ReadyMade, Rights
from mys3d.model.acl import PUBLIC as PUBLIC_GROUPS
from mys3d.model.acl import Permission
from mys3d.model.buckets import Bucket as StoredBucket
from mys3d.model.buckets import Versioning
from mys3d.model.names import AccessKey, UserId
from mys3d.model.snapshot_schedules import SnapshotSchedule
from mys3d.policy.minio import is_same_text
from mys3d.policy.ready_made import origin_of, title_of
from mys3d.registry import queries, targets
from mys3d.registry.documents import POLICY
from mys3d.registry.rights import READY_MADE, of_group, of_user
from mys3d.registry.snapshots import SCHEDULE
from mys3d.registry.transaction import Reader


def found(reader: Reader, thing: Thing) -> object | None:
    """What the cluster has under the name of a thing. None: nothing."""
    match thing:
        case Bucket():
            return queries.bucket(reader, thing.name)
        case Policy():
            return queries.policy(reader, thing.name)
        case Group():
            return queries.rights(reader, of_group(thing.name))
        case User():
            return queries.user_named(reader, thing.name)
        case Key():
            return queries.credential(reader, AccessKey(thing.name))
        case Target():
            return targets.target(reader, thing.name)


def differences(reader: Reader, vault: Vault, thing: Thing) -> Iterator[calls.DeclaredDifference]:
    """Each field of an existing thing in which the cluster differs."""
    for name, here, declared in _compared(reader, vault, thing):
        if here != declared:
            yield calls.DeclaredDifference(thing=thing.name, field=name, here=here, declared=declared)


def present_secret(reader: Reader, vault: Vault, key: Credential) -> str | None:
    """None: it does not open, so the key does not work. Raises Unavailable while `vault` lacks the cluster's key."""
    try:
        return vault.open(key.access_key, key.sealed_secret)
    except Unavailable:
        if vault.generation != queries.key_generation(reader):
            raise
        return None


def opened_by_acl(reader: Reader, bucket: StoredBucket, public: str) -> str:
    """What the ACL of a bucket grants everyone beyond a word of `PUBLIC`. Empty: nothing. Objects are not read."""
    if bucket.ignores_public_grants or queries.settings(reader).has_minio_access:
        return ""
    granted = {Permission(each.permission).value for each in bucket.acl.grants if each.grantee in PUBLIC_GROUPS}
    beyond = sorted(granted - set(public.upper().split("-")))
    return f"{' and '.join(beyond)} by its ACL" if beyond else ""


def _compared(reader: Reader, vault: Vault, thing: Thing) -> Iterator[tuple[str, str, str]]:
    match thing:
        case Bucket():
            yield from _of_bucket(reader, thing)
        case Policy():
            stored = queries.policy(reader, thing.name)
            is_same = stored is not None and is_same_text(stored.text, thing.text)
            yield "text", "the same" if is_same else "another one", "the same"
        case Group():
            yield "policies", *_lists(_policies(queries.rights(reader, of_group(thing.name))), thing.policies)
        case User():
            user = queries.user_named(reader, thing.name)
            rights = None if user is None else queries.rights(reader, of_user(user))
            yield "policies", *_lists(_policies(rights), thing.policies)
            yield "groups", *_lists([] if rights is None else rights.groups, thing.groups)
        case Key():
            stored_key = queries.credential(reader, AccessKey(thing.name))
            assert stored_key is not None, "only what exists is compared"
            yield "user", "root" if stored_key.is_root else name_of(reader, UserId(stored_key.user)), thing.user
            if thing.secret:
                is_same = present_secret(reader, vault, stored_key) == thing.secret
                yield "secret", "the same" if is_same else "another one", "the same"
            if thing.only or thing.buckets:
                yield "limits", _limits_of(stored_key.policy, thing), "those of the file"
        case Target():
            for name, is_same in _of_target(reader, vault, thing).items():
                yield name, "the same" if is_same else "another one", "the same"


def _limits_of(policy: str, thing: Key) -> str:
    only, buckets = (origin_of(policy) if policy else None) or (None, ())
    if (only, set(buckets)) == (thing.only or ReadyMade.ADMINISTRATOR, set(thing.buckets)):
        return "those of the file"
    return title_of(policy) if policy else "none"


def _of_target(reader: Reader, vault: Vault, thing: Target) -> dict[str, bool]:
    """No value is shown, because addresses and options may have tokens."""
    here, wanted = targets.target(reader, thing.name), thing.request
    assert here is not None, "only what exists is compared"
    try:
        has_secret = thing.lack is not None or secret_of(vault, here) == wanted.secret
    except Unavailable:  # it was restored without its secret
        has_secret = False
    return {
        "kind": here.kind is wanted.kind,
        "address": here.address == wanted.address,
        "options": {f"{name}={value}" for name, value in here.options} == set(wanted.options),
        "authority": here.authority == wanted.authority,
        "buckets": set(here.buckets) == set(wanted.buckets),
        "secret": has_secret,
    }


def _of_bucket(reader: Reader, thing: Bucket) -> Iterator[tuple[str, str, str]]:
    bucket = queries.bucket(reader, thing.name)
    assert bucket is not None, "only what exists is compared"
    policy = POLICY.of(reader, bucket.id)
    text = "" if policy is None else policy.text
    if thing.policy is not None:
        is_same = text != "" and is_same_text(text, thing.policy)
        yield "policy", "the same" if is_same else "another one" if text else "none", "the same"
    if thing.public is not None:
        texts = {word: access_text(thing.name, word) for word in PUBLIC.values()}
        words = (word for word, own in texts.items() if own == text or (own and text and is_same_text(own, text)))
        yield "public", next(words, "what its policy says"), thing.public
        if opened := opened_by_acl(reader, bucket, thing.public):
            yield "public", opened, thing.public
    if thing.versioning is not None:
        yield "versioning", _word(bucket.versioning is Versioning.ENABLED), _word(thing.versioning)
    if thing.compression is not None:
        yield "compression", _word(bucket.compresses), _word(thing.compression)
    if thing.tags is not None:
        yield "tags", _tags(bucket.configuration.tags), _tags(thing.tags)
    if thing.snapshots is not None:
        yield "snapshots", str((SCHEDULE.of(reader, bucket.id) or SnapshotSchedule()).settings), str(thing.snapshots)
    for name, wanted in thing.settings.items():
        if (here := SETTINGS[name].current(reader, bucket)) != wanted:
            yield name, *described(name, here, wanted)


def _word(value: bool) -> str:
    return "true" if value else "false"


def _tags(tags: Sequence[tuple[str, str]]) -> str:
    return ", ".join(f"{key}={value}" for key, value in tags) or "none"


def _policies(rights: Rights | None) -> list[str]:
    if rights is None:
        return []
    return [*(name.removeprefix(READY_MADE) for name in rights.policies), *(name for name, _ in rights.inline)]


def _lists(here: Sequence[str], declared: Sequence[str]) -> tuple[str, str]:
    """Both as text, equal when the cluster has all that is declared: it may have more."""
    wanted = ", ".join(declared) or "none"
    return (wanted if set(declared) <= set(here) else ", ".join(here) or "none"), wanted
