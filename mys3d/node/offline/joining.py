"""Joins an existing cluster.

Invariant: after a join the directory is that of a member, or it is as it was before; running the node is another step.
A machine that holds blobs joins only the cluster that they belong to.
"""

from dataclasses import replace
from functools import partial

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.blobs.identity import directory_of
from mys3d.config import NodeConfig
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.messages import Message
from mys3d.model.members import JoinOptions
from mys3d.node.identity import founding, rejoining
from mys3d.node.mirrors import starting
from mys3d.node.mirrors.metadata import newest_mirror
from mys3d.node.offline import recovering
from mys3d.node.offline.last_write import last_write
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers import identity as identities
from mys3d.peers.identity import Identity
from mys3d.peers.join import Candidate, Token, join, parse_token

log = structlog.get_logger("mys3d.node")


async def join_cluster(
    config: NodeConfig,
    token: str,
    replaces: str = "",
    *,
    is_rejoin: bool = False,
    discards_writes: bool = False,
    is_witness: bool = False,
    single_machine_writes: bool = False,
) -> NodeConfig:
    """Present `token` to the member that made it and write this node's identity. Returns the configuration with the
    name that the node has now: without a configured one it gets the host name, with a number where that is taken.

    `replaces`: a dead member. The node gets its name and zone, unless it is configured with its own.
    `is_rejoin`: the directory is that of a former member, and keeps its blobs. A former witness is one again.
    `discards_writes`: also if it has writes that the recovered cluster lacks.
    Raises Unavailable (unreachable, directory not usable, malformed token), Rejected (TOKEN_INVALID, NAME_TAKEN, ...).
    """
    founding.refuse_unfinished(config)
    if rejoining.is_begun(config.data):  # it was admitted, and interrupted afterwards: the start continues
        return config
    try:
        parsed = parse_token(token)
    except ValueError as error:
        raise Unavailable(str(error)) from error
    if is_rejoin:
        config = await trio.to_thread.run_sync(partial(newest_mirror, config, to_write=True))
    else:
        founding.check_registry_is_new(config)
    former = _former_identity(config) if is_rejoin else None
    if former is not None:
        is_witness = _role_after_rejoin(config, former, is_witness=is_witness)
    owners = founding.owners_of_blobs(config) | ({} if former is None else {config.data: former.cluster_id})
    candidate = Candidate(
        name=config.name,
        addresses=founding.addresses_of(config),
        zone=config.zone,
        capacity_bytes=founding.capacity_of(config),
        now=MachineClock().now(),
        options=JoinOptions(
            replaces,
            takes_name=bool(replaces) and "name" not in config.remembered,
            takes_zone=bool(replaces) and "zone" not in config.remembered,
            former_id="" if former is None else former.node,
            is_witness=is_witness,
            single_machine_writes=single_machine_writes,
            directories=tuple(each.hex() for each in map(directory_of, owners) if each is not None),
        ),
        owners=owners,
    )
    if former is not None and not discards_writes:
        candidate = replace(candidate, options=_with_last_write(candidate.options, config, former))
    place = replace(config, data=rejoining.prepare(config.data)) if is_rejoin else config
    joined = replace(await _join_by_a_free_name(place, parsed, candidate), data=config.data)
    if not is_rejoin:  # if it is killed before its first run, `start` must not listen on the default address
        founding.keep_settings(joined)
    return joined


def _former_identity(config: NodeConfig) -> Identity | None:
    """None: it is lost or damaged. The directories of the blobs still say which cluster they belong to."""
    try:
        return identities.load(config.data)
    except Unavailable as error:
        log.info("the former identity is not known", why=str(error))
        return None


def _with_last_write(options: JoinOptions, config: NodeConfig, former: Identity) -> JoinOptions:
    if starting.newest(config).is_outgrown:  # its log has parted from the cluster's, so positions cannot be compared
        raise Rejected(Reason.STILL_NEEDED, Message("ownership.outgrown-writes", path=config.named_data))
    try:
        position, recoveries = last_write(config, former)
    except Unavailable as error:
        log.info("the former metadata cannot be read", why=str(error))
        return options
    return msgspec.structs.replace(options, last_write=position, recoveries=recoveries)


def _role_after_rejoin(config: NodeConfig, former: Identity, *, is_witness: bool) -> bool:
    """True: it joins as a witness. Raises Rejected for a storage member that asks for that: no one would fetch its
    blobs."""
    try:
        row = recovering.own_row(config, former)
    except Unavailable as error:
        log.info("the former role is not known", why=str(error))
        return is_witness
    if row is not None and is_witness and not row.is_witness:
        raise Rejected(Reason.STILL_NEEDED, Message("start.former-storage-member", data=config.data))
    return is_witness or (row is not None and row.is_witness)


async def _join_by_a_free_name(config: NodeConfig, token: Token, candidate: Candidate) -> NodeConfig:
    if candidate.options.takes_name:
        await join(token, config.data, replace(candidate, name=candidate.options.replaces), MachineEntropy())
        return replace(config, name=candidate.options.replaces)
    refusals: list[Rejected] = []
    for name in names_of(config):
        try:
            await join(token, config.data, replace(candidate, name=name), MachineEntropy())
            return replace(config, name=name, remembered={**config.remembered, "name": name})
        except Rejected as error:
            if error.reason is not Reason.NAME_TAKEN:
                raise
            refusals.append(error)
    raise refusals[0]


def names_of(config: NodeConfig) -> list[str]:
    """Possible names of the node, the best one first. A configured name is the only one."""
    if "name" in config.remembered:
        return [config.name]
    stem = config.name[: limits.node_name_chars_max - 4]
    return [config.name, *(f"{stem}-{number}" for number in range(2, limits.members_max + 1))]
