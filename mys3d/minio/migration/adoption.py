"""Recognises the users, groups and policies that an init script or a declared file made before an import.

Such a script has usually run on the source too, so what it made here is a part of what the source has. The import may
then complete it, as if it had begun it.

Invariant: adopting an item gives new permissions only to keys that have them at the source.
"""

from collections.abc import Mapping, Sequence
from itertools import islice
from typing import Final

from mys3d import limits
from mys3d.admin.access.rights import NONE
from mys3d.minio.account import rights_of
from mys3d.minio.migration.access_keys import Keys
from mys3d.minio.migration.buckets import is_root
from mys3d.minio.migration.draft import Draft, Origin
from mys3d.minio.migration.iam_export import Export
from mys3d.model.access import Rights, User
from mys3d.model.names import UserId
from mys3d.policy import minio
from mys3d.registry import queries
from mys3d.registry.import_marks import GROUP, POLICY, USER, Item, mark_of
from mys3d.registry.rights import READY_MADE, all_rights, of_group


class Adoption:
    def __init__(self, draft: Draft, export: Export, keys: Keys, groups_of: Mapping[str, Sequence[str]]) -> None:
        """`groups_of`: the groups of each user at the source."""
        self._draft, self._export, self._keys = draft, export, keys
        self._groups_of: Final = groups_of

    def includes_user(self, user: User) -> bool:
        """True for the source's user with some or all of its policies and groups."""
        if not self._is_unclaimed(Item(USER, user.name)) or not self._is_same_person(user):
            return False
        here = rights_of(self._draft.rows, user.id)
        policies, groups = self._export.user_policies.get(user.name, ()), self._groups_of.get(user.name, ())
        return (
            is_plain(here) and not here.inline and _policies(here) <= set(policies) and set(here.groups) <= set(groups)
        )

    def includes_group(self, name: str, here: Rights) -> bool:
        return here.name == name and self._is_unclaimed(Item(GROUP, name)) and self._group_may_gain(here)

    def includes_policy(self, name: str, here: str, there: str) -> bool:
        """True for the source's statements with Amazon's meaning, if all who have them here are the source's."""
        if not self._is_unclaimed(Item(POLICY, name)) or not minio.is_same_text(here, there):
            return False
        holders = islice(all_rights(self._draft.rows), limits.users_max + 2 * limits.policies_max)
        return all(
            self._group_may_gain(held) if holder == of_group(held.name) else self._user_may_gain(UserId(holder[1:]))
            for holder, held in holders
            if name in (*held.policies, held.boundary)
        )

    def _is_unclaimed(self, item: Item) -> bool:
        """An archive of `mc admin` has no source, and only adds what is absent."""
        draft = self._draft
        return bool(draft.source) and draft.origin(item) is Origin.LOCAL and mark_of(draft.rows, item) is None

    def _is_same_person(self, user: User) -> bool:
        rows = self._draft.rows
        has_password = queries.password(rows, user.id) is not None
        return is_root(rows, user.account) and not has_password and self._keys.has_only_those_of_source(user)

    def _group_may_gain(self, here: Rights) -> bool:
        if here.name not in self._export.groups or not is_plain(here) or here.inline:
            return False
        is_within = _policies(here) <= set(self._export.group_policies.get(here.name, ()))
        return is_within and all(map(self._user_may_gain, queries.members_of(self._draft.rows, here.name)))

    def _user_may_gain(self, user_id: UserId) -> bool:
        """True for the source's user, if it lacks none of the policies that may deny there what it would gain."""
        rows, export = self._draft.rows, self._export
        user = queries.user(rows, user_id)
        if user is None or not self._is_same_person(user) or export.users[user.name].is_disabled:
            return False
        here, groups = rights_of(rows, user_id), self._groups_of.get(user.name, ())
        if _policies(here) != set(export.user_policies.get(user.name, ())) or set(here.groups) != set(groups):
            return False
        return all(
            not export.groups[name].is_disabled
            and _policies(queries.rights(rows, of_group(name)) or NONE) == set(export.group_policies.get(name, ()))
            for name in groups
        )


def is_plain(here: Rights) -> bool:
    """True for a user or group without what MinIO does not have: a boundary, a path or tags."""
    return (here.boundary, here.path, here.tags) == ("", "/", ())


def _policies(here: Rights) -> set[str]:
    """A ready-made policy such as `readwrite` stands for MinIO's policy of that name."""
    return {name.removeprefix(READY_MADE) for name in here.policies}
