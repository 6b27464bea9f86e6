"""A bucket and the key for it, to hand over to someone.

Invariant: all of it is there after the call, or nothing: a step that fails takes back those before it. The secret is in
the answer and nowhere else.
"""

from collections.abc import Awaitable, Callable
from typing import TypeVar

import structlog
import trio

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.rights import change_rights, find_user
from mys3d.admin.access.users import add_user, check_user, create_key, new_access_key
from mys3d.admin.buckets.contents import add_bucket, bucket_of
from mys3d.admin.calls import HandedOver
from mys3d.admin.handlers import handles
from mys3d.auth.vault import Vault
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.access import ReadyMade, User
from mys3d.model.names import BucketName
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import DeleteBucket, DeleteKey, DeleteUser

T = TypeVar("T")
log = structlog.get_logger("mys3d.admin")


Step = Callable[[], Awaitable[object]]


@handles(calls.HandOver)
async def hand_over(ports: Ports, vault: Vault, region: str, request: calls.HandOver) -> HandedOver:
    """Raises Rejected (BUCKET_EXISTS, USER_EXISTS, INVALID_COMMAND and those of `create_key`), Unavailable,
    OutcomeUnknown."""
    await ports.registry.barrier()
    view, name = ports.registry.view(), request.user or request.bucket
    known = queries.find_user(view, name)
    if queries.bucket(view, BucketName(request.bucket)) is not None:
        raise Rejected(Reason.BUCKET_EXISTS, request.bucket)
    if known is not None and not request.user:
        raise Rejected(Reason.USER_EXISTS, Message("handover.user-exists", name=name))
    if known is None and name == "root":
        raise Rejected(Reason.INVALID_COMMAND, Message("handover.not-for-root"))
    undo: list[Step] = []
    try:
        if known is None:
            check_user(calls.CreateUser(name))
            await _do(undo, lambda: add_user(ports, name), lambda: _drop_user(ports, name))
        user = find_user(ports.registry.view(), name)
        await _do(undo, lambda: add_bucket(ports, request.bucket, user.id), lambda: _drop_bucket(ports, request.bucket))
        if user.account:  # the bucket belongs to its account, in which a member has the rights that it is given
            await _do(
                undo,
                lambda: _change_right(ports, user, request),
                lambda: _change_right(ports, user, request, is_given=False),
            )
        key = await _add_key(ports, vault, user, request, undo)
    except BaseException:
        await _take_back(undo)
        raise
    return HandedOver(
        request.bucket,
        region,
        key.access_key,
        key.secret_key,
        key.expires_at,
        user.name,
        known is None,
        key.allows,
    )


async def _change_right(ports: Ports, user: User, request: calls.HandOver, *, is_given: bool = True) -> None:
    """Give a member of an account its right to the bucket, or take it back."""
    names = (request.only or ReadyMade.ADMINISTRATOR,)
    given, taken = (names, ()) if is_given else ((), names)
    await change_rights(ports, calls.ChangeRights(user.id, attach=given, detach=taken, buckets=(request.bucket,)))


async def _add_key(ports: Ports, vault: Vault, user: User, request: calls.HandOver, undo: list[Step]) -> calls.NewKey:
    access_key = new_access_key(ports.entropy)
    wanted = calls.CreateKey(
        user.id, (request.bucket,), request.only, expires_seconds=request.expires_seconds, access_key=access_key
    )
    drop = DeleteKey(access_key)
    return await _do(undo, lambda: create_key(ports, vault, wanted), lambda: ports.registry.propose(drop))


async def _do(undo: list[Step], step: Callable[[], Awaitable[T]], back: Step) -> T:
    """Take a step. `back` is how it is taken back, also when it is not known whether it was taken."""
    undo.append(back)
    try:
        return await step()
    except (Rejected, Unavailable):  # nothing has changed
        undo.pop()
        raise


async def _take_back(undo: list[Step]) -> None:
    """The last step first. LIMIT: what cannot be taken back in time stays, and the log says so."""
    with trio.CancelScope(deadline=trio.current_time() + limits.handover_undo_seconds, shield=True) as scope:
        while undo:
            try:
                await undo[-1]()
            except Rejected:  # it was never taken
                undo.pop()
            except (Unavailable, OutcomeUnknown):
                await trio.sleep(limits.handover_again_seconds)
            else:
                undo.pop()
    if scope.cancelled_caught:
        log.warning("handover.not_taken_back", steps=len(undo))


async def _drop_user(ports: Ports, name: str) -> None:
    """There was none of this name when the hand-over began."""
    await ports.registry.barrier()
    await ports.registry.propose(DeleteUser(find_user(ports.registry.view(), name).id))


async def _drop_bucket(ports: Ports, name: str) -> None:
    """As above."""
    await ports.registry.barrier()
    await ports.registry.propose(DeleteBucket(bucket_of(ports.registry.view(), name).id, BucketName(name)))
