"""How a running node becomes ready: the first start of a cluster, and each later one.

Invariant: every step is safe to repeat after a crash at any point. The environment sets initial values only; later
changes by an operator are never overwritten. A root key that was generated is on disk, 0600, before anything is served.
"""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from functools import partial
from typing import Final

import msgspec
import structlog
import trio

from mys3d import limits
from mys3d.auth.admission import Description, announce
from mys3d.auth.keychain import Keychain
from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.blobs.drives import disk_of_directory
from mys3d.config import Credentials, NodeConfig, generate_credentials
from mys3d.config.cluster_settings import DiskTiering, ErasureCoding
from mys3d.config.credentials import CREDENTIALS_NAME, pack_credentials, parse_credentials
from mys3d.consensus.consensus import Consensus
from mys3d.disks import devices
from mys3d.disks.local import LocalDisks
from mys3d.duties.membership.key_rotation import write_down
from mys3d.errors import OutcomeUnknown, Reason, Rejected, Unavailable
from mys3d.filesystem.durable import Files
from mys3d.messages import Message
from mys3d.model.buckets import BucketConfiguration
from mys3d.model.names import AccessKey, BucketName, UserId, parse_bucket_name
from mys3d.node.identity import founding
from mys3d.node.identity.acquaintances import Acquaintances
from mys3d.node.minio_access import follow_variables, has_changes
from mys3d.peers.identity import Identity
from mys3d.placement.copies import default_survive
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.commands import ChangeSettings, Command, CreateBucket, InitialiseCluster, PutCredential
from mys3d.registry.levels import LEVEL

_KEEP_DEFAULTS: Final = ChangeSettings()

log = structlog.get_logger("mys3d.node")


@dataclass(frozen=True, slots=True)
class FirstStart:
    """What the first node of a cluster needs to know."""

    cluster_id: bytes
    name: str
    zone: str
    description: Description
    region: str
    access_key: AccessKey
    secret: str
    bucket: BucketName | None  # None: create none
    settings: ChangeSettings = _KEEP_DEFAULTS
    certificate: bytes = b""  # of the node, DER


async def become_ready(
    config: NodeConfig,
    identity: Identity,
    ports: Ports,
    keys: Keychain,
    known: Acquaintances,
    consensus: Consensus,
    local: LocalDisks,
    files: Files,
) -> str:
    """Create the cluster, or continue with the existing one. Returns the name of this node."""
    if founding.is_founder(identity):
        plan = await trio.to_thread.run_sync(first_start_of, config, identity, local, files)
        await first_start(ports, keys, plan)
    await catch_up(ports)
    known.have_caught_up()
    if config.bucket is not None and config.access_key is not None:
        await ensure_bucket(ports, parse_bucket_name(config.bucket), AccessKey(config.access_key))
    name = await introduce(ports, config, identity)
    await consensus.flush()  # older software looks there, before it replays anything, whether it may start
    await until_settled(partial(follow_variables, config, files, ports, keys.vault))
    await compare_root_key(config, files, ports, keys.vault)
    initial = msgspec.structs.replace(settings_of(config), **dict.fromkeys(config.enforced_settings))
    for difference in settings_that_differ(ports, initial):
        log.warning("a setting of the cluster differs from this node's configuration", setting=difference)
    return name


async def wait_to_open(config: NodeConfig, files: Files, identity: Identity, ports: Ports, begun: trio.Event) -> bool:
    """Keep the ports of a new cluster closed until it has its root key and its first buckets, but not for long.

    Tests send requests as soon as a port answers. An existing cluster answers at once, with what it waits for, unless
    MinIO's variables have changed. Returns True if those are not applied yet, so that no access key may be accepted.
    """
    view = ports.registry.view()
    has_cluster, settings = queries.cluster(view) is not None, queries.settings(view)
    is_changed = await trio.to_thread.run_sync(has_changes, config, files, settings if has_cluster else None)
    if is_changed or (founding.is_founder(identity) and not has_cluster):
        with trio.move_on_after(limits.first_start_seconds):
            await begun.wait()
    return is_changed and not begun.is_set()


async def catch_up(ports: Ports) -> None:
    """Wait until this node has applied what the cluster had acknowledged, and so knows keys and layout."""
    has_waited = False
    while True:
        try:
            await ports.registry.barrier()
            if queries.layout(ports.registry.view()) is not None:
                return
        except Unavailable as error:
            if not has_waited:
                log.info("waiting for a majority of the voters", why=str(error))
            has_waited = True
        await trio.sleep(limits.membership_tick_seconds)  # a barrier without a majority fails at once


def first_start_of(config: NodeConfig, identity: Identity, local: LocalDisks, files: Files) -> FirstStart:
    """What the founder of a cluster needs to know; generates and keeps a root key when none is configured."""
    access_key, secret_key = _root_key(config, files)
    return FirstStart(
        cluster_id=identity.cluster_id,
        name=config.name,
        zone=config.zone,
        description=founding.description_of(config, identity),
        region=config.region,
        access_key=AccessKey(access_key),
        secret=secret_key,
        bucket=parse_bucket_name(config.bucket) if config.bucket is not None else None,
        settings=first_settings(config, local),
        certificate=identity.certificate,
    )


async def first_start(ports: Ports, keys: Keychain, plan: FirstStart) -> None:
    """Create a new cluster; waits until this node leads it. Safe to repeat at every start.

    The keys and the settings are stored before the cluster has its id: a cluster that has one has them too, and from
    then on those of the environment are ignored (`is_other_root_key` says when the root key differs). After a crash the
    rows may lag the log, and an old cluster looks like none: only after a barrier is its absence certain.
    """
    await until_settled(ports.registry.barrier)
    if queries.cluster(ports.registry.view()) is None:
        await until_settled(lambda: write_down(ports, keys))
        await until_settled(lambda: _store_root_key(ports, keys.vault, plan))
        await until_settled(lambda: _store_settings(ports, plan.settings))
        await until_settled(lambda: _initialise(ports, plan))
    if plan.bucket is not None:
        await ensure_bucket(ports, plan.bucket, plan.access_key)


def is_other_root_key(ports: Ports, vault: Vault, access_key: AccessKey, secret: str) -> bool:
    """True when a key is not root's in this cluster, or has another secret there."""
    found = queries.credential(ports.registry.view(), access_key)
    if found is None or not found.is_root or found.is_disabled:
        return True
    return vault.open(access_key, found.sealed_secret) != secret


async def ensure_bucket(ports: Ports, name: BucketName, owner: AccessKey) -> None:
    """Create a bucket unless it exists; waits for a leader."""
    await until_settled(lambda: _create_bucket(ports, name, owner))


async def _store_root_key(ports: Ports, vault: Vault, plan: FirstStart) -> None:
    sealed = vault.seal(plan.access_key, plan.secret, ports.entropy.token(NONCE_BYTES))
    command = PutCredential(plan.access_key, sealed, "root", is_root=True, replace=True, generation=vault.generation)
    await ports.registry.propose(command)


def settings_that_differ(ports: Ports, wanted: ChangeSettings) -> list[str]:
    """The configured settings of the whole cluster that differ from its own, as messages for the log. Changes
    nothing."""
    found = queries.settings(ports.registry.view())
    pairs = [(name, getattr(wanted, name), getattr(found, name)) for name in wanted.__struct_fields__]
    return [f"{name} is {has}, configured {value}" for name, value, has in pairs if value not in (None, has)]


def settings_of(config: NodeConfig) -> ChangeSettings:
    """The configured settings of the whole cluster."""
    return ChangeSettings(**config.cluster)


def first_settings(config: NodeConfig, local: LocalDisks) -> ChangeSettings:
    """The settings of a new cluster: by default, several disks protect each other by erasure coding, and SSDs
    beside hard disks get the metadata and the small blobs."""
    inherited = config.compatibility.as_cluster_settings() if config.minio_compatible else {}
    configured = ChangeSettings(**{**inherited, **config.cluster_defaults, **config.cluster})
    count = disks_count(config, local)
    survive = (default_survive(count) or None) if configured.survive is None else configured.survive
    coding = configured.erasure_coding or (ErasureCoding.ON if survive and count > 1 else None)
    classes = {local.class_of(folder.path) for folder in config.blobs}
    tiering = configured.disk_tiering or (DiskTiering.ON if classes >= {devices.SSD, devices.HDD} else None)
    return msgspec.structs.replace(configured, survive=survive, erasure_coding=coding, disk_tiering=tiering)


def disks_count(config: NodeConfig, local: LocalDisks) -> int:
    """How many separate disks the directories for blobs are on."""
    disks = set()
    for folder in config.blobs:
        try:
            disks.add(disk_of_directory(folder.path, local))
        except OSError as error:
            log.warning("a directory does not count as a disk", path=str(folder.path), why=str(error))
    return len(set(devices.merged(disks).values()))


def _root_key(config: NodeConfig, files: Files) -> tuple[str, str]:
    if config.access_key is not None and config.secret_key is not None:
        return config.access_key, config.secret_key
    try:
        kept = _kept_key(config, files)
    except ValueError as error:
        raise Unavailable(str(error)) from error
    if kept is None:
        kept = generate_credentials(config.region)
        files.write(CREDENTIALS_NAME, pack_credentials(kept))
    return kept.access_key, kept.secret_key


def _kept_key(config: NodeConfig, files: Files) -> Credentials | None:
    """From any mirror that can be read. Raises ValueError, OSError."""
    try:
        return parse_credentials(files.read(CREDENTIALS_NAME), config.data / CREDENTIALS_NAME)
    except FileNotFoundError:
        return None


async def _store_settings(ports: Ports, settings: ChangeSettings) -> None:
    if settings != _KEEP_DEFAULTS:
        await ports.registry.propose(settings)


async def _initialise(ports: Ports, plan: FirstStart) -> None:
    command = InitialiseCluster(
        cluster_id=plan.cluster_id,
        node=ports.node,
        name=plan.name,
        incarnation=plan.description.incarnation,
        addresses=plan.description.addresses,
        zone=plan.zone,
        capacity_bytes=plan.description.capacity_bytes,
        region=plan.region,
        level=LEVEL,
        certificate=plan.certificate,
    )
    await _propose_once(ports, command, Reason.ALREADY_INITIALISED)


async def _create_bucket(ports: Ports, name: BucketName, owner: AccessKey) -> None:
    if queries.bucket(ports.registry.view(), name) is not None:
        return
    root = queries.root_credential(ports.registry.view())  # its id, also if it signs with another key now
    command = CreateBucket(name, UserId(owner) if root is None else root.root_id, BucketConfiguration())
    await _propose_once(ports, command, Reason.BUCKET_OWNED_BY_YOU, Reason.BUCKET_EXISTS)


async def _propose_once(ports: Ports, command: Command, *done: Reason) -> None:
    """Propose; a refusal because it is already done counts as success."""
    try:
        await ports.registry.propose(command)
    except Rejected as refusal:
        if refusal.reason not in done:
            raise


async def until_settled(step: Callable[[], Awaitable[object]]) -> None:
    """Repeat a step while no leader answers. It checks the applied rows first, so it is safe to repeat."""
    while True:
        try:
            await step()
            return
        except (Unavailable, OutcomeUnknown):
            await trio.sleep(limits.membership_tick_seconds)


async def introduce(ports: Ports, config: NodeConfig, identity: Identity) -> str:
    """Bring the node's row and the settings in its directory up to date. Returns the name that the node has."""
    why = await announce(ports, founding.description_of(config, identity))
    members = queries.members(ports.registry.view())
    own = next((member for member in members if member.id == ports.node), None)
    if own is None:
        return config.name  # it was removed
    if why:
        log.warning("this node keeps its name", name=own.name, configured=config.name, why=why)
    if any(member.name == own.name for member in members if member.id != own.id):
        remedy = str(Message("start.rename-one"))
        log.warning("another node has the same name", name=own.name, remedy=remedy)
    await trio.to_thread.run_sync(partial(founding.keep_settings, config, name=own.name, zone=own.zone))
    return own.name


async def compare_root_key(config: NodeConfig, files: Files, ports: Ports, vault: Vault) -> None:
    """Look at the configured key and at the file, once this node has caught up. Never stops a start."""
    try:
        access_key, secret = AccessKey(config.access_key or ""), config.secret_key
        if secret is not None and is_other_root_key(ports, vault, access_key, secret):
            log.warning(
                "the configured root key differs from the cluster's, which stays in force",
                configured=access_key,
                remedy=str(Message("start.configure-root-key")),
            )
        await _renew_file(config, files, ports, vault)
    except (OSError, ValueError, Unavailable) as error:
        log.warning("root's key on this machine was not compared with the cluster's", why=str(error))


async def _renew_file(config: NodeConfig, files: Files, ports: Ports, vault: Vault) -> None:
    kept = await trio.to_thread.run_sync(_kept_key, config, files)
    if kept is None or not is_other_root_key(ports, vault, AccessKey(kept.access_key), kept.secret_key):
        return
    found = await ports.registry.scan(queries.current_root_key)
    if found is not None:
        secret = vault.open(found.access_key, found.sealed_secret)
        text = pack_credentials(Credentials(found.access_key, secret, config.region))
        await trio.to_thread.run_sync(files.write, CREDENTIALS_NAME, text)
        log.info("wrote root's present key", path=str(config.data / CREDENTIALS_NAME))
