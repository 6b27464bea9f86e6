"""What users and groups may do: their policies, groups and limits.

Invariant: a policy is read before it is stored, so every stored one can be evaluated. When a call has returned, no node
decides as before: whoever is not root waits for a barrier with each request.
"""

from collections.abc import Sequence
from typing import Final

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.access.policy_sizes import propose_within_limit
from mys3d.admin.handlers import handles
from mys3d.auth.identities import acting_as, identified
from mys3d.errors import Reason, Rejected, message_of
from mys3d.messages import Message
from mys3d.model.access import Rights, User, bare
from mys3d.model.names import UserId, parse_bucket_name
from mys3d.policy.facts import arn_of
from mys3d.policy.language import PolicyFault
from mys3d.policy.ready_made import ACTIONS, parsed, text_of
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import PutPolicy, SetRights
from mys3d.registry.rights import READY_MADE, changed, is_name, of_group, of_user
from mys3d.registry.transaction import Reader

NONE: Final = Rights(0, 0)


@handles(calls.ChangeRights)
async def change_rights(ports: Ports, request: calls.ChangeRights) -> calls.RightsInfo:
    """Raises Rejected (NO_SUCH_USER, NO_SUCH_GROUP, NO_SUCH_POLICY, RIGHTS_CHANGED, INVALID_COMMAND), Unavailable,
    OutcomeUnknown."""
    if bool(request.user) == bool(request.group):
        raise Rejected(Reason.INVALID_COMMAND, Message("users.user-or-group"))
    await ports.registry.barrier()
    view = ports.registry.view()
    holder = of_user(find_user(view, request.user).id) if request.user else of_group(request.group)
    if request.changes:
        await propose_within_limit(ports, _changed(view, holder, request))
    return _shown(ports.registry.view(), holder)


def _changed(reader: Reader, holder: str, request: calls.ChangeRights) -> SetRights:
    """The rights that a request wants. Raises Rejected (NO_SUCH_GROUP, NO_SUCH_POLICY, INVALID_COMMAND)."""
    found = queries.rights(reader, holder)
    if found is None and request.group:
        raise not_found(Reason.NO_SUCH_GROUP, request.group)
    return edited(reader, holder, found or NONE, request)


def edited(reader: Reader, holder: str, before: Rights, request: calls.ChangeRights) -> SetRights:
    """Raises Rejected (NO_SUCH_GROUP, NO_SUCH_POLICY, INVALID_COMMAND)."""
    policies, inline, groups = list(before.policies), dict(before.inline), list(before.groups)
    for name in _within(request.detach, request.buckets) if request.buckets else request.detach:
        kept = [each for each in policies if each.removeprefix(READY_MADE) != name]
        if len(kept) == len(policies) and inline.pop(name, None) is None:
            attached = tuple(names_of(before)) or Message("users.no-policies")
            raise Rejected(Reason.NO_SUCH_POLICY, Message("users.not-attached", name=name, attached=attached))
        policies = kept
    if request.text or request.buckets:
        inline |= _own(request)
    else:
        policies += [_stored(reader, name) for name in request.attach]
    for name in request.leave:
        if name not in groups:
            raise Rejected(Reason.NO_SUCH_GROUP, Message("users.not-in-group", group=name))
        groups.remove(name)
    boundary = before.boundary if request.boundary is None else _stored(reader, request.boundary)
    return changed(
        holder,
        before,
        policies=tuple(dict.fromkeys(policies)),
        inline=tuple(inline.items()),
        boundary=boundary,
        groups=tuple(dict.fromkeys([*groups, *request.join])),
    )


def _within(names: Sequence[str], buckets: Sequence[str]) -> list[str]:
    """What ready-made policies for some buckets alone are called."""
    return [f"{name}@{bucket}" for name in names for bucket in buckets]


def _own(request: calls.ChangeRights) -> dict[str, str]:
    """Policies that one user or group alone gets, by name. Raises Rejected INVALID_COMMAND."""
    if request.text:
        if len(request.attach) != 1 or request.buckets:
            raise Rejected(Reason.INVALID_COMMAND, Message("users.inline-policy-name"))
        return {request.attach[0]: checked_policy(request.text)}
    for name in request.attach:
        if name not in ACTIONS:
            known = tuple(map(str, ACTIONS))
            raise Rejected(Reason.INVALID_COMMAND, Message("users.not-per-bucket", known=known, name=name))
    buckets = checked_buckets(request.buckets)
    texts = [text_of(name, [bucket]) for name in request.attach for bucket in buckets]
    return dict(zip(_within(request.attach, buckets), texts, strict=True))


def _stored(reader: Reader, name: str) -> str:
    """A policy as rights name it: one that has a row comes first."""
    return f"{READY_MADE}{name}" if name in ACTIONS and queries.policy(reader, name) is None else name


def names_of(rights: Rights) -> list[str]:
    return [*(name.removeprefix(READY_MADE) for name in rights.policies), *(name for name, _ in rights.inline)]


def _shown(reader: Reader, holder: str) -> calls.RightsInfo:
    """Raises Rejected NO_SUCH_GROUP."""
    found, is_group = queries.rights(reader, holder), holder == of_group(holder[1:])
    if found is None and is_group:
        raise not_found(Reason.NO_SUCH_GROUP, holder[1:])
    rights = found or NONE
    members = queries.members_of(reader, holder[1:]) if is_group else []
    name = rights.name if is_group else name_of(reader, UserId(holder[1:]))
    return calls.RightsInfo(
        name=name,
        arn="" if is_group else _arn_of(reader, UserId(holder[1:]), name),
        policies=names_of(rights),
        boundary=rights.boundary.removeprefix(READY_MADE),
        groups=list(rights.groups),
        members=[name_of(reader, member) for member in members],
    )


def name_of(reader: Reader, user: UserId) -> str:
    """What an operator calls a user. Names of members begin with the number of their account."""
    found = queries.user(reader, user)
    return user if found is None else found.name


def _arn_of(reader: Reader, user: UserId, name: str) -> str:
    return arn_of(identified(reader, acting_as(reader, user)), bare(name)) or ""


@handles(calls.CreateGroup)
async def create_group(ports: Ports, request: calls.CreateGroup) -> calls.RightsInfo:
    """Raises Rejected (NAME_TAKEN, TOO_LARGE, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    _check_name(request.group)
    holder = of_group(request.group)
    names = await ports.registry.scan(queries.groups)
    await ports.registry.barrier()
    if (other := queries.rights(ports.registry.view(), holder)) is not None:
        message_id = "users.group-exists" if other.name == request.group else "users.group-differs-in-case"
        raise Rejected(Reason.NAME_TAKEN, Message(message_id, name=other.name))
    if sum("/" not in name for name in names) >= limits.policies_max:  # those of other accounts have one
        raise Rejected(Reason.TOO_LARGE, Message("users.too-many-groups", count=limits.policies_max))
    await ports.registry.propose(SetRights(holder, 0, created_at=ports.clock.now(), name=request.group))
    return _shown(ports.registry.view(), holder)


@handles(calls.ListGroups)
async def list_groups(ports: Ports) -> list[calls.RightsInfo]:
    """Raises Unavailable."""
    await ports.registry.barrier()
    return await ports.registry.scan(lambda reader: [_shown(reader, of_group(name)) for name in queries.groups(reader)])


@handles(calls.DeleteGroup)
async def delete_group(ports: Ports, request: calls.DeleteGroup) -> calls.RightsInfo:
    """Raises Rejected (NO_SUCH_GROUP, STILL_NEEDED, RIGHTS_CHANGED), Unavailable, OutcomeUnknown."""
    await ports.registry.barrier()
    holder = of_group(request.group)
    shown, found = _shown(ports.registry.view(), holder), queries.rights(ports.registry.view(), holder)
    await ports.registry.propose(SetRights(holder, 0 if found is None else found.revision, is_gone=True))
    return shown


@handles(calls.PutPolicy)
async def put_policy(ports: Ports, request: calls.PutPolicy) -> calls.PolicyInfo:
    """Raises Rejected (NAME_TAKEN, TOO_LARGE, INVALID_COMMAND), Unavailable, OutcomeUnknown."""
    if request.policy in ACTIONS and queries.policy(ports.registry.view(), request.policy) is None:
        raise Rejected(Reason.NAME_TAKEN, Message("users.name-is-ready-made", name=request.policy))
    await store_policy(ports, PutPolicy(request.policy, checked_policy(request.text)))
    return calls.PolicyInfo(name=request.policy, text=request.text, is_ready_made=False)


async def store_policy(ports: Ports, command: PutPolicy) -> None:
    """Store a valid policy. Raises Rejected (TOO_LARGE, INVALID_COMMAND), and as `propose_within_limit`."""
    _check_name(command.name)
    names = [each.name for each in await ports.registry.scan(queries.policies)]
    if sum("/" not in name for name in names) >= limits.policies_max and command.name not in names:
        raise Rejected(Reason.TOO_LARGE, Message("users.too-many-policies", count=limits.policies_max))
    await propose_within_limit(ports, command)


@handles(calls.ListPolicies)
async def list_policies(ports: Ports) -> list[calls.PolicyInfo]:
    """Raises Unavailable."""
    await ports.registry.barrier()
    found = await ports.registry.scan(queries.policies)
    replaced = {each.name for each in found}
    names = [name for name in ACTIONS if name not in replaced]
    ready = [calls.PolicyInfo(name=name, text=text_of(name), is_ready_made=True) for name in names]
    return ready + [calls.PolicyInfo(name=each.name, text=each.text, is_ready_made=False) for each in found]


@handles(calls.DeletePolicy)
async def delete_policy(ports: Ports, request: calls.DeletePolicy) -> calls.DeletedPolicy:
    """Raises Rejected (NO_SUCH_POLICY, STILL_NEEDED), Unavailable, OutcomeUnknown."""
    _check_name(bare(request.policy))
    await ports.registry.propose(PutPolicy(request.policy, ""))
    return calls.DeletedPolicy(name=request.policy)


def find_user(reader: Reader, words: str) -> User:
    """Raises Rejected NO_SUCH_USER."""
    found = queries.find_user(reader, words)
    if found is None:
        raise not_found(Reason.NO_SUCH_USER, words)
    return found


def not_found(reason: Reason, name: str) -> Rejected:
    """A refusal whose detail is a name. Without the record, a name with a space would be taken for a sentence."""
    return Rejected(reason, name and Message(f"reason.{reason}", name=name).received_as(name))


def checked_policy(text: str) -> str:
    """A policy that can be attached to users. Raises Rejected INVALID_COMMAND: where it is wrong."""
    try:
        parsed(text)
    except PolicyFault as fault:
        raise Rejected(Reason.INVALID_COMMAND, message_of(fault)) from fault
    return text


def checked_buckets(names: Sequence[str]) -> Sequence[str]:
    """Names that buckets may have. Raises Rejected INVALID_COMMAND."""
    try:
        return [parse_bucket_name(name) for name in names]
    except ValueError as error:
        raise Rejected(Reason.INVALID_COMMAND, message_of(error)) from error


def _check_name(name: str) -> None:
    if not is_name(name):
        raise Rejected(Reason.INVALID_COMMAND, Message("users.invalid-name", name=name))
