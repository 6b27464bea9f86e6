"""Storing policies that were written for MinIO.

Invariant: no node reads such a policy as allowing more than it did at MinIO. While some member still runs release 0.2,
only a policy that allows no more with Amazon's meaning is stored, and keeps that meaning; any other one is refused.
Source: docs/decisions/0075.
"""

from collections.abc import Iterable

from mys3d.admin.access import rights
from mys3d.admin.access.policy_sizes import check_understood
from mys3d.errors import Reason, Rejected, message_of
from mys3d.messages import Message
from mys3d.model.access import ROOTS
from mys3d.model.names import UserId
from mys3d.policy import minio
from mys3d.policy.language import PolicyFault, is_same_document
from mys3d.policy.ready_made import ACTIONS
from mys3d.ports import Ports
from mys3d.registry import members, queries
from mys3d.registry.commands import PutPolicy
from mys3d.registry.rights import READY_MADE, all_rights, of_user
from mys3d.registry.transaction import Reader


async def put_policy(ports: Ports, name: str, text: str) -> None:
    """Store a policy of MinIO under a name, which may be that of a ready-made policy that nobody has.

    Raises Rejected (NAME_TAKEN, TOO_LARGE, INVALID_COMMAND), Unavailable, OutcomeUnknown.
    """
    await ports.registry.barrier()
    view = ports.registry.view()
    before = queries.policy(view, name)
    _translated(text)
    is_unchanged = before is not None and is_same_document(before.text, text)
    if not _is_upgraded(view) and (is_unchanged or (before is None and minio.is_built_in(name, text))):
        return  # scripts that run at each start go on working during an upgrade
    wanted = minio.text_to_keep(before.text if before else None, _text_to_store(view, text))
    if name in ACTIONS and not minio.is_built_in(name, text):
        await ports.registry.scan(lambda reader: check_unused(reader, name))
    await rights.store_policy(ports, PutPolicy(name, wanted))


async def prepare_attaching(ports: Ports, names: Iterable[str]) -> None:
    """Store those of MinIO's built-in policies that are among `names`, so that attaching them gives MinIO's meaning.

    The ready-made policies of the same names keep theirs. Raises Rejected TOO_LARGE, Unavailable, OutcomeUnknown.
    """
    for name in names:
        view = ports.registry.view()
        if name in minio.BUILT_IN and queries.policy(view, name) is None and _is_upgraded(view):
            try:
                await rights.store_policy(ports, PutPolicy(name, minio.wrap(minio.BUILT_IN[name]), revision=0))
            except Rejected as refusal:
                if refusal.reason is not Reason.RIGHTS_CHANGED:  # another request has just stored one of that name
                    raise


def limit_text(reader: Reader, text: str) -> str:
    """The text to store for the policy of a service account. Empty: it inherits all that its user may do.

    Raises Rejected INVALID_COMMAND, Unavailable.
    """
    return "" if minio.is_blank(text) else _text_to_store(reader, text)


def _text_to_store(reader: Reader, text: str) -> str:
    """A policy of MinIO as every member reads it. Raises Rejected INVALID_COMMAND; Unavailable: upgrade first."""
    translated = _translated(text)
    if not _is_upgraded(reader) and minio.is_no_wider_as_amazons(text):
        return text
    check_understood(reader, translated)
    return translated


def _translated(text: str) -> str:
    try:
        return minio.translate_identity(text)
    except PolicyFault as fault:
        raise Rejected(Reason.INVALID_COMMAND, message_of(fault)) from fault


def _is_upgraded(reader: Reader) -> bool:
    return members.lowest_level(reader) >= members.MINIO_POLICIES


def check_unused(reader: Reader, name: str) -> None:
    """Raise Rejected NAME_TAKEN when someone has the ready-made policy: one name would stand for two policies."""
    stored, roots = f"{READY_MADE}{name}", queries.user_named(reader, ROOTS)
    for holder, held in all_rights(reader):
        if stored in (*held.policies, held.boundary) and (roots is None or holder != of_user(roots)):
            who = held.name or queries.called(reader, UserId(holder[1:]))
            raise Rejected(Reason.NAME_TAKEN, Message("users.ready-made-in-use", holder=who, name=name))
