"""Passwords of users, for the console.

Invariant: another password ends the sessions that the one before began, on every node once the call has returned.
"""

from mys3d.admin import calls
from mys3d.admin.access.rights import not_found
from mys3d.admin.handlers import handles
from mys3d.auth.passwords import SALT_BYTES, digest_of
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.names import UserId
from mys3d.ports import ObjectPorts, Ports
from mys3d.registry import queries
from mys3d.registry.commands import SetPassword


@handles(calls.ChangePassword)
async def change_password(ports: Ports, request: calls.ChangePassword) -> calls.ChangedPassword:
    """Raises Rejected (NO_SUCH_USER, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    if bool(request.secret_password) == request.remove:
        raise Rejected(Reason.INVALID_COMMAND, Message("users.password-or-remove"))
    await ports.registry.barrier()
    user = queries.find_user(ports.registry.view(), request.user)
    if user is None and request.user == "root":
        raise Rejected(Reason.NO_SUCH_USER, Message("users.root-has-no-password"))
    if user is None:
        raise not_found(Reason.NO_SUCH_USER, request.user)
    before = queries.password(ports.registry.view(), user.id)
    await put_password(ports, user.id, request.secret_password, must_change=request.must_change)
    return calls.ChangedPassword(user=user.name, had_password=before is not None, has_password=not request.remove)


async def put_password(
    ports: ObjectPorts, user: UserId, password: str, former: str | None = None, *, must_change: bool = False
) -> None:
    """Give a user another password; an empty one: none. `former` and `must_change`: as in `SetPassword`.

    Raises Rejected (NO_SUCH_USER, RIGHTS_CHANGED, INVALID_COMMAND), Unavailable, OutcomeUnknown.
    """
    digest = await digest_of(password, ports.entropy.token(SALT_BYTES)) if password else ""
    await ports.registry.propose(SetPassword(user, digest, former, must_change))
