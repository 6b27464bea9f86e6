"""Joins an existing cluster.        Floor: composition root. Called by: cli.

Law: after a join the directory is that of a member, or it is as empty as before; running the node is another step.
"""

from dataclasses import replace

from mys3d import limits
from mys3d.config import NodeConfig
from mys3d.errors import Reason, Rejected, Unavailable
from mys3d.model.members import PLAIN_JOIN, JoinOptions
from mys3d.node import founding
from mys3d.node.world import MachineClock, MachineEntropy
from mys3d.peers.join import Candidate, join, parse_token


async def join_cluster(config: NodeConfig, token: str, replaces: str = "") -> NodeConfig:
    """Present `token` to the member that made it and write this node's identity. Returns the configuration with the
    name that the node has now: without a configured one it gets the host name, with a number where that is taken.

    `replaces`: a dead member. The node gets its name and zone, unless it is configured with its own.
    Raises Unavailable (unreachable, directory not usable, malformed token), Rejected (TOKEN_INVALID, NAME_TAKEN, ...).
    """
    try:
        parsed = parse_token(token)
    except ValueError as error:
        raise Unavailable(str(error)) from error
    founding.check_registry_is_new(config)
    candidate = Candidate(
        name=config.name,
        addresses=founding.addresses_of(config),
        zone=config.zone,
        capacity_bytes=founding.capacity_of(config),
        now=MachineClock().now(),
        options=_options_of(config, replaces),
    )
    if candidate.options.takes_name:
        await join(parsed, config.data, replace(candidate, name=replaces), MachineEntropy())
        return replace(config, name=replaces)
    refusals: list[Rejected] = []
    for name in names_of(config):
        try:
            await join(parsed, config.data, replace(candidate, name=name), MachineEntropy())
            return replace(config, name=name, remembered={**config.remembered, "name": name})
        except Rejected as error:
            if error.reason is not Reason.NAME_TAKEN:
                raise
            refusals.append(error)
    raise refusals[0]


def _options_of(config: NodeConfig, replaces: str) -> JoinOptions:
    if not replaces:
        return PLAIN_JOIN
    return JoinOptions(replaces, takes_name="name" not in config.remembered, takes_zone="zone" not in config.remembered)


def names_of(config: NodeConfig) -> list[str]:
    """Possible names of the node, the best one first. A configured name is the only one."""
    if "name" in config.remembered:
        return [config.name]
    stem = config.name[: limits.node_name_chars_max - 4]
    return [config.name, *(f"{stem}-{number}" for number in range(2, limits.members_max + 1))]
