"""Rotate the keys of the cluster.

Invariant: a node that leaves gets none of the new keys, and its old ones become useless: the cluster key, the keys
derived from it and the authority are replaced, and join tokens are dropped. Each step is one command, so that another
leader can continue. Any node may reseal the secrets of access keys; a secret that was changed meanwhile is not touched.
"""

from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

import structlog
import trio

from mys3d import limits
from mys3d.auth import cluster_keys
from mys3d.auth import schedules as schedule_secrets
from mys3d.auth import targets as target_secrets
from mys3d.auth.data_keys import sealed_as
from mys3d.auth.keychain import AUTHORITY, FORMER, Keychain
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.duties.duty import Duty
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.access import Authority, Credential, Envelope, Keyring
from mys3d.model.members import Member, MemberState
from mys3d.model.names import AccessKey
from mys3d.ports import Ports
from mys3d.registry import queries, schedules, targets
from mys3d.registry.commands import (
    JoinMember,
    RemoveMember,
    Replacement,
    ReplaceSecrets,
    ResealedKey,
    ResealEncryptionKeys,
    ResealSchedule,
    ResealTarget,
    RotateKeys,
    UpdateMember,
)
from mys3d.registry.keys import encryption_key as row_key
from mys3d.registry.levels import obstacle
from mys3d.registry.members import ROTATION, below
from mys3d.registry.transaction import Reader

log = structlog.get_logger("mys3d.engine")

_CHANGES: Final = (JoinMember, RemoveMember, RotateKeys, UpdateMember)  # after which there may be something to do


async def write_down(ports: Ports, keys: Keychain) -> None:
    """Store the keys that the founder of a cluster made in its registry, as number 1. Safe to repeat."""
    if queries.keyring(ports.registry.view()) is None:
        try:
            await ports.registry.propose(_rotation(ports, 1, keys.cluster_key, keys.authority))
        except Rejected as refusal:
            if refusal.reason is not Reason.KEYS_ROTATED:  # else an earlier attempt succeeded after all
                raise


async def renew(ports: Ports, keys: Keychain, new_authority: Callable[[], Authority]) -> int:
    """Rotate the keys, or wait until another node did; return the number of the new ones. Raises as `rotate`."""
    await ports.registry.barrier()
    before = queries.key_generation(ports.registry.view())
    for _ in range(limits.rotation_attempts_max):
        try:
            if queries.key_generation(ports.registry.view()) == before:
                return (await rotate(ports, keys, new_authority)).generation
            await reseal(ports, keys.vault)
            return queries.key_generation(ports.registry.view())
        except Rejected as refusal:
            if refusal.reason not in (Reason.KEYS_ROTATED, Reason.MEMBERS_CHANGED):
                raise
    raise Unavailable(Message("requests.members-changing"))


async def rotate(ports: Ports, keys: Keychain, new_authority: Callable[[], Authority]) -> Keyring:
    """Give the cluster new keys, and seal all secrets again. Returns the new keyring.

    Raises Rejected (KEYS_ROTATED: another node did just that; MEMBERS_CHANGED), Unavailable (also when this node is
    leaving, and while a member runs software that does not know of it), OutcomeUnknown.
    """
    await ports.registry.barrier()
    await reseal(ports, keys.vault)
    view = ports.registry.view()
    check_software(view)
    staying = [member for member in queries.members(view) if member.state is not MemberState.LEAVING]
    if ports.node not in [member.id for member in staying]:
        raise Unavailable(Message("requests.node-leaving"))
    keys.check(queries.keyring(view))
    generation = queries.key_generation(view) + 1
    cluster_key = ports.entropy.token(cluster_keys.KEY_BYTES)
    former = cluster_keys.seal(cluster_key, FORMER, keys.cluster_key, ports.entropy.token(NONCE_BYTES))
    command = _rotation(ports, generation, cluster_key, new_authority(), await _envelopes(cluster_key, staying), former)
    await ports.registry.propose(command)
    await reseal(ports, keys.vault)
    found = queries.keyring(ports.registry.view())
    assert found is not None, "a cluster whose keys were rotated has a keyring"
    return found


def check_software(view: Reader) -> None:
    """Raise Unavailable, with the names of the nodes to upgrade, while some member's software cannot rotate keys."""
    if old := below(view, ROTATION):
        leaving = [member.name for member in queries.members(view) if member.state is MemberState.LEAVING]
        first = [name for name in old if name not in leaving]
        why = "requests.rotation-needs-upgrade" if first else "requests.rotation-awaits-removal"
        raise Unavailable(Message(why, nodes=tuple(first or old)))


async def reseal(ports: Ports, vault: Vault) -> None:
    """Seal again what is still sealed under the previous cluster key. Raises as `Registry.propose`.

    Rejected KEYS_ROTATED: another rotation overtook this walk, so some secrets may not have been resealed.
    """
    after, generation = "", vault.generation
    await _reseal_ring(ports, vault)
    await _reseal_targets(ports, vault, generation)
    while (keyring := queries.keyring(ports.registry.view())) is not None and keyring.former:
        found = await ports.registry.scan(partial(queries.credentials, after=after, limit=limits.secrets_replaced_max))
        if not keyring.generation == generation == vault.generation:
            raise Rejected(Reason.KEYS_ROTATED, Message("members.was-sealing", generation=generation))
        is_last = len(found) < limits.secrets_replaced_max
        replacements = tuple(again for each in found if (again := _replacement(ports, vault, each)) is not None)
        if replacements or is_last:
            await ports.registry.propose(ReplaceSecrets(generation, replacements, is_last))
        if is_last:
            return
        after = found[-1].access_key


async def _reseal_ring(ports: Ports, vault: Vault) -> None:
    """As `reseal`, for the keys of encrypted objects. It comes first: with the last access key the former key goes."""
    after, generation = b"", vault.generation
    while (keyring := queries.keyring(ports.registry.view())) is not None and keyring.former:
        query = partial(queries.encryption_keys, after=after, limit=limits.secrets_replaced_max)
        found = await ports.registry.scan(query)
        if not keyring.generation == generation == vault.generation:
            raise Rejected(Reason.KEYS_ROTATED, Message("members.was-sealing", generation=generation))
        resealed: list[ResealedKey] = []
        for each in found:
            name = sealed_as(each.name, each.number)
            again = _resealed(ports, vault, name, each.sealed)
            if again is not None:
                resealed.append(ResealedKey(each.name, each.number, each.sealed, again))
        if resealed:
            await ports.registry.propose(ResealEncryptionKeys(generation, tuple(resealed)))
        if len(found) < limits.secrets_replaced_max:
            return
        after = row_key(found[-1].name, found[-1].number)


async def _reseal_targets(ports: Ports, vault: Vault, generation: int) -> None:
    """As `_reseal_ring`, for the secrets of targets and of backup schedules."""
    keyring = queries.keyring(ports.registry.view())
    if keyring is None or not keyring.former:
        return
    for each in await ports.registry.scan(targets.rows):
        name = target_secrets.sealed_as(each.name)
        if each.sealed_secret and (again := _resealed(ports, vault, name, each.sealed_secret)) is not None:
            await ports.registry.propose(ResealTarget(generation, each.name, each.sealed_secret, again))
    for schedule in await ports.registry.scan(schedules.schedules):
        name, sealed = schedule_secrets.sealed_as(schedule.name), schedule.sealed_secret
        if sealed and (again := _resealed(ports, vault, name, sealed)) is not None:
            await ports.registry.propose(ResealSchedule(generation, schedule.name, sealed, again))


def _replacement(ports: Ports, vault: Vault, found: Credential) -> Replacement | None:
    """None: there is nothing to do, or nothing that could be done."""
    sealed = _resealed(ports, vault, found.access_key, found.sealed_secret)
    return None if sealed is None else Replacement(found.access_key, found.sealed_secret, sealed)


def _resealed(ports: Ports, vault: Vault, name: AccessKey, sealed: bytes) -> bytes | None:
    """A secret, sealed again. None as above: one that does not open must not keep the others from being resealed."""
    if vault.is_present(name, sealed):
        return None
    try:
        return vault.reseal(name, sealed, ports.entropy.token(NONCE_BYTES))
    except Unavailable as error:
        keyring = queries.keyring(ports.registry.view())
        if keyring is not None and keyring.former:  # else another node has resealed all since this one was read
            log.error("a secret stays as it is", why=str(error))
        return None


def _rotation(
    ports: Ports,
    generation: int,
    cluster_key: bytes,
    authority: Authority,
    envelopes: tuple[Envelope, ...] = (),
    former: bytes = b"",
) -> RotateKeys:
    return RotateKeys(
        generation,
        cluster_keys.fingerprint(cluster_key),
        authority.certificate,
        cluster_keys.seal(cluster_key, AUTHORITY, authority.key, ports.entropy.token(NONCE_BYTES)),
        envelopes,
        former,
    )


async def _envelopes(cluster_key: bytes, staying: Sequence[Member]) -> tuple[Envelope, ...]:
    """One for each member. Raises Unavailable: the certificate of one is not known yet."""
    unknown = [member.name for member in staying if not member.certificate]
    if unknown:
        raise Unavailable(Message("requests.certificate-unknown", nodes=tuple(unknown)))
    found: list[Envelope] = []
    for member in staying:
        try:
            found.append(Envelope(member.id, cluster_keys.enclose(cluster_key, member.certificate)))
        except (ValueError, TypeError) as error:
            raise Unavailable(Message("requests.key-not-wrapped", node=member.name, error=str(error))) from error
        await trio.lowlevel.checkpoint()  # 160 us each
    return tuple(found)


def rotation(ports: Ports, keys: Keychain, certificate: bytes, new_authority: Callable[[], Authority]) -> Duty:
    """Rotate after a member was removed, and finish what another node began. `certificate` is this node's, DER.

    It runs when members or keys change, and periodically: a leader may have died halfway.
    """

    async def look() -> None:
        view = ports.registry.view()
        me = queries.member(view, ports.node)
        if me is None:
            return
        if me.certificate != certificate:
            tell = UpdateMember(ports.node, certificate=certificate)
            if not obstacle(view, tell):
                await ports.registry.propose(tell)
            return
        if not ports.registry.status().is_leader or me.state is MemberState.LEAVING:
            return
        keyring = queries.keyring(view)
        if keyring is not None and keyring.former:
            await reseal(ports, keys.vault)
        elif keyring.is_due if keyring is not None else _is_known(queries.members(view)):
            await rotate(ports, keys, new_authority)

    return Duty(ports, "rotation", look, limits.keys_look_seconds, changes=_CHANGES, slows_down=True, is_aligned=True)


def _is_known(members: Sequence[Member]) -> bool:
    """True when the certificate of every member is known: no member runs the first release, which kept its keys on each
    disk."""
    return all(member.certificate for member in members)
