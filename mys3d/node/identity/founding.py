"""The identity of a data directory.

Invariant: a directory without an identity becomes a new cluster of one; a directory with one keeps it for ever.
"""

import shutil
import socket
from pathlib import Path
from typing import Final

import structlog

from mys3d.auth.admission import Description
from mys3d.blobs import roster
from mys3d.blobs.identity import cluster_of
from mys3d.config import NodeConfig, write_remembered
from mys3d.disks.devices import file_system_number
from mys3d.errors import Unavailable
from mys3d.filesystem.durable import exists, nearest_existing
from mys3d.messages import Message
from mys3d.model.members import Addresses
from mys3d.node.identity import belongings, known_directories
from mys3d.node.ownership.probing import REGISTRY_FILES
from mys3d.peers import identity as identities
from mys3d.peers.identity import Identity
from mys3d.ports import Clock, Entropy
from mys3d.registry import queries
from mys3d.registry.levels import LEVEL
from mys3d.registry.transaction import Reader

log = structlog.get_logger("mys3d.node")

BEGUN_NAME: Final = "begun"
JOURNAL_NAME: Final = "journal"
REFOUNDING_NAME: Final = "refounding"  # here is what a restore or recover has not finished
ROSTER_NAME: Final = roster.NAME
_EVERYWHERE: Final = {"0.0.0.0", "::", ""}


def open_identity(config: NodeConfig, entropy: Entropy, clock: Clock) -> Identity:
    """Load the identity of the data directory, or make the directory a new cluster. Raises Unavailable."""
    refuse_unfinished(config)
    if identities.exists(config.data):
        identity = identities.load(config.data)
    else:
        check_registry_is_new(config)
        _check_blobs_are_new(config)
        identities.check_writable(config.data)
        identity = identities.create_cluster(config.data, entropy, clock.now(), addresses_of(config).peers)
    settle_in(config)
    return identity


def settle_in(config: NodeConfig) -> None:
    """Close the directories to other accounts, and remember them. The node has proven that they are its own."""
    belongings.close(config)
    known_directories.remember(config)
    keep_settings(config)


def refuse_unfinished(config: NodeConfig) -> None:
    if identities.exists(config.data / REFOUNDING_NAME):
        raise Unavailable(f"a restore or recover of {config.data} was not finished: run the same command again")


def owners_of_blobs(config: NodeConfig) -> dict[Path, bytes]:
    """The directories for blobs that belong to a cluster already, and its id."""
    folders = belongings.blob_folders(config)
    return {folder.path: owner for folder in folders if (owner := cluster_of(folder.path)) is not None}


def keep_settings(config: NodeConfig, **known: object) -> None:
    """Save the settings of this start, and the node's name and zone in the cluster, for the next one."""
    try:
        write_remembered(config.data, {**config.remembered, **known})
    except OSError as error:
        log.warning("the settings could not be saved: give them again at the next start", why=str(error))


def has_registry(config: NodeConfig) -> bool:
    return any(exists(config.registry_path / name) for name in REGISTRY_FILES)


def check_registry_is_new(config: NodeConfig) -> None:
    """Rows, and other files under the names of a new node, belong to somebody else. Raises Unavailable."""
    if has_registry(config):
        registry, rejoin = config.registry_path, how_to_join_again(config)
        raise Unavailable(Message("start.registry-not-new", data=config.data, registry=registry, rejoin=rejoin))
    if taken := belongings.in_the_way(config):
        raise Unavailable(Message("start.foreign-file", path=taken[0]))


def how_to_join_again(config: NodeConfig) -> Message:
    """For a member that cannot start any more, and whose blobs are still there."""
    return Message("start.join-again", name=config.name, data=config.data)


def _check_blobs_are_new(config: NodeConfig) -> None:
    """Raise Unavailable before anything is written: a new cluster could not use them."""
    if owners := owners_of_blobs(config):
        found = f"{config.data} holds no node, but {', '.join(map(str, owners))} holds the blobs of a cluster"
        advice = "mount the disk of that node; if it is lost, join its cluster again, or move these directories away"
        raise Unavailable(f"{found}: {advice}")


def is_founder(identity: Identity) -> bool:
    """True while this node has never known another member: only such a node may begin a log of its own."""
    return set(identity.seeds) == {identity.node}


def refuse_loneliness(config: NodeConfig, identity: Identity, is_stale: bool) -> None:
    """Raise Unavailable when the rows are gone, the journal does not reach back, and no other node could give them."""
    if is_stale and is_founder(identity):
        raise Unavailable(
            f"{config.registry_path} lacks the rows that the journal continues, and this cluster has no other node: "
            f"put {config.registry_path} back as it was"
        )


def refuse_older_software(identity: Identity, reader: Reader) -> None:
    """A node that went back to older software may find unknown commands in its log."""
    member = queries.member(reader, identity.node)
    if member is not None and member.level > LEVEL:
        raise Unavailable(
            f"this node ran newer software before (level {member.level}, here {LEVEL}): install that again"
        )


def addresses_of(config: NodeConfig) -> Addresses:
    """Where others reach this node. An admin port that listens elsewhere than S3 is reached there only."""
    host = config.advertise_host
    if host in _EVERYWHERE:
        host = socket.gethostname()
    bare = f"[{host}]" if ":" in host else host
    return Addresses(
        s3=f"{bare}:{config.s3_bind.port}",
        admin=str(config.admin_bind) if console_of(config) is None else f"{bare}:{config.admin_bind.port}",
        peers=f"{bare}:{config.peers_bind.port}",
    )


def console_address(config: NodeConfig) -> str:
    """The address of the console for a browser, here or elsewhere."""
    return config.admin_endpoint or f"{'https' if config.admin_tls else 'http'}://{addresses_of(config).admin}"


def console_of(config: NodeConfig) -> tuple[str, int] | None:
    """Scheme and port of the admin port, for clients that have reached the S3 port. None: it listens on another
    address."""
    host, port = config.admin_bind
    is_near = host in _EVERYWHERE or host == config.s3_bind.host
    return ("https" if config.admin_tls else "http", port) if is_near else None


def description_of(config: NodeConfig, identity: Identity) -> Description:
    return Description(
        incarnation=identity.incarnation,
        addresses=addresses_of(config),
        zone=config.zone if "zone" in config.remembered else None,
        capacity_bytes=capacity_of(config),
        name=config.name if "name" in config.remembered else None,
    )


def capacity_of(config: NodeConfig) -> int:
    """The configured capacity, else what the directories for blobs are given, else the sizes of their file systems.

    It is the node's weight in layouts of four or more machines, where each keeps one copy. Dead disks do not count.
    """
    if config.capacity_bytes is not None:
        return config.capacity_bytes
    folders = belongings.blob_folders(config)
    folders = tuple(folder for folder in folders if cluster_of(folder.path) is not None) or folders
    sizes: dict[int, int] = {}  # by file system
    for path in (folder.path for folder in folders if folder.capacity_bytes is None):
        try:
            existing = nearest_existing(path)
            sizes[file_system_number(existing)] = shutil.disk_usage(existing).total
        except OSError as error:
            log.warning("a directory does not count towards the capacity", path=str(path), why=str(error))
    return sum(sizes.values()) + sum(folder.capacity_bytes or 0 for folder in folders)
