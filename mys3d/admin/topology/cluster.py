"""What holds for the whole cluster: settings, join tokens, its own keys.

Invariant: what is answered was applied: a change after its own commit, a question after a barrier.
"""

from collections.abc import Callable

import msgspec
import structlog

from mys3d.admin import calls
from mys3d.admin.handlers import handles
from mys3d.admin.topology.growth import joining_notes
from mys3d.admin.topology.lock_rules import PLACING_SETTINGS
from mys3d.admin.topology.minio_compatibility import share_compatibility
from mys3d.admin.topology.survive import refuse_without_plan
from mys3d.admin.topology.tiering import refuse_tiering_without_plan
from mys3d.auth.admission import create_token, refuse_if_reached, replaceable
from mys3d.auth.keychain import Keychain
from mys3d.config.cluster_settings import CLUSTER_SETTINGS, WINDOW, risks_of_writes
from mys3d.config.maintenance_window import window_mistake
from mys3d.duties.membership.key_rotation import renew
from mys3d.duties.repair.copies import MissingCopies
from mys3d.duties.repair.scrub import Scrub
from mys3d.errors import Reason, Rejected
from mys3d.messages import Message
from mys3d.model.access import Authority
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings

log = structlog.get_logger("mys3d.admin")


@handles(calls.Settings)
async def settings(
    ports: Ports, missing: MissingCopies, scrub: Scrub, request: calls.Request[object]
) -> calls.SettingValues:
    """As `change_settings`. Raises Rejected DISKS_UNFIT too: some settings need a plan."""
    given = msgspec.structs.asdict(request)
    if mistake := window_mistake(given[WINDOW] or ""):
        raise Rejected(Reason.INVALID_COMMAND, mistake.about(WINDOW))
    if given["survive"] is not None or given["erasure_coding"] is not None:
        await refuse_without_plan(ports, missing, scrub, given["survive"], given["erasure_coding"])
    if given["disk_tiering"] is not None:
        await refuse_tiering_without_plan(ports, given["disk_tiering"])
    # Proposing an unchanged value could undo a concurrent change, or count as the confirmation of a plan.
    present = queries.settings(ports.registry.view())
    staying = {name: None for name in PLACING_SETTINGS if given[name] == getattr(present, name)}
    return await change_settings(ports, msgspec.structs.replace(request, **staying))


async def change_settings(ports: Ports, request: calls.Request[object]) -> calls.SettingValues:
    """Change those that are given; return all. Raises Rejected (out of bounds), Unavailable, OutcomeUnknown."""
    if request == calls.Settings():
        await ports.registry.barrier()
    else:
        before, given = queries.settings(ports.registry.view()), msgspec.structs.asdict(request)
        await ports.registry.propose(ChangeSettings(**given))
        for risk in risks_of_writes({name: value for name, value in given.items() if value != getattr(before, name)}):
            log.warning("settings.protection_lowered", risk=str(risk))
    found = queries.settings(ports.registry.view())
    return {name: getattr(found, name) for name in CLUSTER_SETTINGS}


@handles(calls.NewToken)
async def new_token(
    ports: Ports, keys: Keychain, join_token: Callable[[bytes], str], request: calls.NewToken
) -> calls.NewJoinToken:
    """Raises Rejected (the member to replace is unknown, or answers), Unavailable, OutcomeUnknown."""
    if (takeover := ports.takeover().state) is not None and not takeover.is_complete:
        raise Rejected(Reason.STILL_NEEDED, Message("takeover.no-token", path=takeover.path))
    replaces = None
    if request.replace:
        await ports.registry.barrier()
        member = replaceable(ports, request.replace)
        await refuse_if_reached(ports, member)
        replaces = member.id
    await share_compatibility(ports)
    secret, expires_at = await create_token(ports, replaces=replaces)
    keys.check(queries.keyring(ports.registry.view()))
    notes = () if replaces else joining_notes(ports.registry.view())
    return calls.NewJoinToken(join_token(secret), expires_at, notes)


@handles(calls.RotateKeys)
async def rotate_keys(ports: Ports, keys: Keychain, new_authority: Callable[[], Authority]) -> calls.RotatedClusterKeys:
    """Raises as `renew`."""
    generation = await renew(ports, keys, new_authority)
    away = [
        member.name
        for member in queries.members(ports.registry.view())
        if member.id != ports.node and not ports.peers.reachable(member.id)
    ]
    return calls.RotatedClusterKeys(generation, tuple(away))


@handles(calls.ShowEndpoint)
async def show_endpoint(endpoint: calls.Endpoint, region: str) -> calls.Endpoint:
    return msgspec.structs.replace(endpoint, region=region)
