"""Who gains access because two stores become one.        Floor: minio (pure).

Law: the notes err on one side: conditions and Deny statements are not evaluated, so they may name too many.
"""

from collections.abc import Iterable, Iterator
from itertools import islice

from mys3d import limits
from mys3d.auth.identities import named_policy
from mys3d.messages import Message
from mys3d.minio.account import ROOTS, is_enabled
from mys3d.minio.migration.draft import Draft, Origin, Status, listed
from mys3d.model.access import Rights, is_scoped
from mys3d.model.names import UserId
from mys3d.policy.coverage import Access, may_allow
from mys3d.policy.language import Policy
from mys3d.policy.stored import stored
from mys3d.policy.wildcards import MANY
from mys3d.registry import buckets, queries
from mys3d.registry.import_marks import BUCKET, GROUP, USER, Item, mark_of
from mys3d.registry.rights import all_rights, of_group, of_user


def note_local_readers(draft: Draft, bucket: str) -> None:
    """Name the users, groups and roles of this cluster whose policies reach an imported bucket."""
    readers = [name for name, policies in _holders(draft, are_imported=False) if _may_read(policies, bucket)]
    if readers:
        text = Message("migration.local-readers", readers=listed(readers))
        draft.say(Status.NOTE, BUCKET, "", text, bucket)


def note_imported_readers(draft: Draft) -> None:
    """Name the buckets of this cluster that the policies of imported users and groups reach."""
    marks = ((name, mark_of(draft.rows, Item(BUCKET, name))) for _, name in buckets.names(draft.rows))
    own = sorted(name for name, mark in marks if mark is None or mark.source != draft.source or mark.is_shared)
    holders = list(_holders(draft, are_imported=True)) if own else []
    examined = own[: limits.import_comparisons_max // max(1, len(holders))]
    readers = {name: [each for each, policies in holders if _may_read(policies, name)] for name in examined}
    reached = [name for name, names in readers.items() if names]
    if reached:
        who = listed(dict.fromkeys(each for names in readers.values() for each in names))
        text = Message("migration.imported-readers", buckets=listed(reached), readers=who)
        draft.say(Status.NOTE, USER, "", text)
    if holders and len(examined) < len(own):
        text = Message("migration.not-examined", count=len(own) - len(examined))
        draft.say(Status.NOTE, USER, "", text)


def _holders(draft: Draft, *, are_imported: bool) -> Iterator[tuple[str, list[Policy]]]:
    """Members of other accounts are left out: they need a grant of the bucket as well."""
    for holder, held in islice(all_rights(draft.rows), limits.users_max + 2 * limits.policies_max):
        item = _item_of(draft, holder, held)
        is_imported = draft.origin(item) in (Origin.IMPORTED, Origin.CHANGED)
        if is_imported == are_imported and is_enabled(held) and not is_scoped(item.name):
            policies = [named_policy(draft.rows, name) for name in held.policies]
            name = Message("migration.accounts-of-root") if item == Item(USER, ROOTS) else _named(item)
            yield str(name), policies + [stored(text) for _, text in held.inline]


def _named(item: Item) -> Message:
    ids = {USER: "migration.named-user", GROUP: "migration.named-group", "role": "migration.named-role"}
    return Message(ids[item.kind], name=item.name)


def _item_of(draft: Draft, holder: str, held: Rights) -> Item:
    if holder == of_user(UserId(holder[1:])):
        return Item(USER, queries.called(draft.rows, UserId(holder[1:])))
    return Item(GROUP if holder == of_group(holder[1:]) else "role", held.name)


def _may_read(policies: Iterable[Policy], bucket: str) -> bool:
    objects = f"arn:aws:s3:::{bucket}/{MANY}"
    reading = Access("s3:getobject", objects), Access("s3:getobjectversion", objects)
    return any(may_allow(policy, access) for policy in policies for access in reading)
