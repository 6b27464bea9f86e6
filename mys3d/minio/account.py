"""Users and groups of root's account, under the names that MinIO's clients use.        Floor: minio.

Called by: files of calls.

Law: MinIO has one account, which is root's here: what belongs to another one is neither shown nor changed. In MinIO an
access key of root may do what root may; here root has one key, so others belong to the user ROOTS, who may do anything.
Only root sees and changes it.
"""

from itertools import islice
from typing import Final

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access import rights, users
from mys3d.errors import S3Error
from mys3d.minio import errors
from mys3d.minio.calls import Desk
from mys3d.model.access import DISABLED, Rights, User, is_scoped
from mys3d.model.access import ROOTS as ROOTS
from mys3d.model.names import UserId
from mys3d.policy.ready_made import DENIAL
from mys3d.ports import ObjectPorts, Ports
from mys3d.registry import queries
from mys3d.registry.rights import READY_MADE, named, of_group, of_user
from mys3d.registry.transaction import Reader

_NONE: Final = Rights(0, 0)


def find(desk: Desk, name: str) -> User:
    """A user by its name. Raises S3Error: XMinioAdminNoSuchUser, AccessDenied."""
    found = look_up(desk, name)
    if found is None:
        raise S3Error(errors.NO_SUCH_USER, f"There is no user {name}.")
    check_roots(desk, found)
    return found


def look_up(desk: Desk, name: str) -> User | None:
    """A user whose name is written exactly like this: another one would get rights that are not meant for it."""
    view = desk.ports.registry.view()
    user_id = queries.user_named(view, name)
    found = None if user_id is None else queries.user(view, user_id)
    return None if found is None or found.name != name or is_scoped(name) else found


async def add_member(ports: ObjectPorts, name: str, root: UserId) -> User:
    """Create a user of root's account, also `bob` beside `Bob`. Raises as `access.add_user`."""
    has_namesake = queries.user_named(ports.registry.view(), name.lower()) is not None
    return await users.add_user(ports, name, account=root, is_case_sensitive=has_namesake)


def check_roots(desk: Desk, user: User) -> None:
    """Raise S3Error AccessDenied when a user is root's, and the caller is not."""
    if user.name == ROOTS and not desk.call.caller.is_root:
        raise S3Error("AccessDenied", "Only root may see and change the access keys of root.")


def is_own(desk: Desk, user: UserId) -> bool:
    """True when the caller is this user."""
    return desk.call.caller.member == of_user(user)


def everyone(reader: Reader) -> list[User]:
    return [each for each in queries.users(reader) if not is_scoped(each.name)]


def groups_of(reader: Reader) -> dict[str, Rights]:
    """All groups by name, with what they may do."""
    own = (each for each in named(reader, of_group("")) if not is_scoped(each.name))
    return {each.name: each for each in islice(own, limits.policies_max)}


def rights_of(reader: Reader, user: UserId) -> Rights:
    return queries.rights(reader, of_user(user)) or _NONE


def names_of(found: Rights) -> list[str]:
    """The policies of a user or group, those of its own alone as well."""
    shared = (name.removeprefix(READY_MADE) for name in found.policies)
    return [*shared, *(name for name, _ in found.inline if name != DISABLED)]


def is_enabled(found: Rights) -> bool:
    return DISABLED not in dict(found.inline)


async def enable(ports: Ports, *, user: str = "", group: str = "", is_wanted: bool) -> None:
    """Enable a user (by its id) or a group again, or deny everything to the user's keys or the group's members.

    As in MinIO, a member of a disabled group also loses what its other policies allow.
    """
    holder = of_user(UserId(user)) if user else of_group(group)
    # A managed file disables with another text, which has to be replaced so that no later revision enables the user.
    denial = dict((queries.rights(ports.registry.view(), holder) or _NONE).inline).get(DISABLED)
    if denial == (None if is_wanted else DENIAL):
        return
    off = calls.ChangeRights(user, group=group, attach=(DISABLED,), text=DENIAL)
    on = calls.ChangeRights(user, group=group, detach=(DISABLED,))
    await rights.change_rights(ports, on if is_wanted else off)
