"""Makes a cluster of one from the rows of another.

The new identity lies in DATA/refounding until everything else is on disk. Invariant: a directory is either what it was,
or a whole cluster of one; in between no node starts in it, and a repetition finishes it. Objects, users and access keys
stay as they are. Nodes, layout, the cluster's own keys and join tokens are new: members of the other one are strangers.
It begins a new history, so it sends nothing to targets or backup destinations until it is resumed.
"""

import shutil
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path
from typing import Final

import msgspec

from mys3d import limits
from mys3d.auth import cluster_keys
from mys3d.auth import schedules as schedule_secrets
from mys3d.auth.keychain import AUTHORITY
from mys3d.auth.targets import take_over
from mys3d.auth.vault import Vault
from mys3d.config import NodeConfig, write_remembered
from mys3d.consensus.disk import FileDisk
from mys3d.consensus.generation_files import GenerationFiles
from mys3d.consensus.store import RocksStore
from mys3d.consensus.store_faults import StoreStalled
from mys3d.errors import Rejected
from mys3d.filesystem.durable import exists, sync_folder, write_aside
from mys3d.model.access import Authority, Credential
from mys3d.model.encryption import EncryptionKey
from mys3d.model.members import Member
from mys3d.model.names import Instant, LogIndex, NodeId, Term
from mys3d.model.targets import IMPORT
from mys3d.node.identity import founding, known_directories, rebirth, rejoining
from mys3d.node.offline import former_members, sources
from mys3d.peers import identity as identities
from mys3d.peers import pki
from mys3d.peers.identity import Identity, Membership
from mys3d.ports import Clock, Entropy
from mys3d.registry import (
    cluster,
    encryption_keys,
    entries,
    histories,
    imports,
    keyring,
    keys,
    restores,
    schedules,
    targets,
)
from mys3d.registry.codec import encode
from mys3d.registry.commands import BeginHistory, InitialiseCluster, RotateKeys
from mys3d.registry.levels import LEVEL
from mys3d.registry.outcomes import Moment
from mys3d.registry.transaction import Overlay

FOLDER: Final = founding.REFOUNDING_NAME
_ROWS: Final = "rows.json"
_ROWS_AT_ONCE: Final = 1_000

# Rows that speak of the nodes, keys and log of one cluster: another one makes its own.
_OWN: Final = (
    keys.APPLIED, keys.CLUSTER, keys.GC_HOLD, keys.HOMES, keys.KEYRING, keys.LAYOUT, keys.MEMBERS, keys.OUTCOMES,
    keys.OUTCOMES_AT, keys.SINGLE_COPIES, keys.SINGLE_MACHINE, keys.TOKENS, keys.VOTERS, keys.BACKUP_RUNS,
    keys.OPEN_LIST,
)  # fmt: skip

Row = tuple[bytes, bytes]


class _Written(msgspec.Struct, frozen=True):
    """The finished rows, and where the log continues after them."""

    generation: str
    index: int
    term: int


@dataclass(frozen=True, slots=True)
class Origin:
    """Where the rows come from."""

    index: LogIndex  # the last entry of their log
    term: Term
    region: str
    former: tuple[str, ...] = ()  # names of members that may still come back with their blobs
    survivor: NodeId | None = None  # the id that this node had there; None: it was no member
    awaited: tuple[Member, ...] = ()  # from `former_members.awaited`


def belongs(key: bytes) -> bool:
    """True for a row that another cluster can take over."""
    return key[:1] not in _OWN


def is_begun(data: Path) -> bool:
    return exists(data / FOLDER / identities.NAME)


def has_rows(data: Path) -> bool:
    """True when only `finish` is left."""
    return is_begun(data) and exists(data / FOLDER / _ROWS)


def used_by_others(config: NodeConfig) -> list[Path]:
    """The directories for the registry and for blobs that hold another node's files. Empty once a restore has begun."""
    if is_begun(config.data):
        return []
    return [*([config.registry_path] if founding.has_registry(config) else []), *founding.owners_of_blobs(config)]


def begin(config: NodeConfig, clock: Clock, entropy: Entropy, cluster_id: bytes | None = None) -> Identity:
    """Make the identity of the new cluster, or find it again. Raises Unavailable, OSError.

    `cluster_id`: keep this one, because the directories of the blobs carry it. None: a new one.
    """
    folder = config.data / FOLDER
    if is_begun(config.data):
        identities.undo_move(folder, config.data)  # `finish` may have been interrupted
        return identities.load(folder)
    shutil.rmtree(folder, ignore_errors=True)  # what is left of one that was finished
    address = founding.addresses_of(config).peers
    if cluster_id is None:
        return identities.create_cluster(folder, entropy, clock.now(), address)
    authority, key, node = pki.new_authority(cluster_id, clock.now()), pki.new_key(), identities.new_node_id(entropy)
    membership = Membership(
        cluster_id=cluster_id,
        node=node,
        incarnation=entropy.token(identities.ID_BYTES),
        seeds={node: address},
        cluster_key=entropy.token(identities.KEY_BYTES),
        authority=authority,
        certificate=pki.certify_key(authority, key, node, clock.now()),
        key=key,
    )
    return identities.create(folder, membership)


def with_targets(rows: Iterable[Row], vault: Vault, openers: Sequence[bytes], entropy: Entropy) -> Iterator[Row]:
    """The same rows, with the secrets of targets and backup schedules sealed under the new cluster key, the
    restores of snapshots paused, and an import cancelled."""
    for key, row in rows:
        if key == keys.target(IMPORT):
            continue
        if key == keys.import_job():
            row = imports.cancelled(row)
        elif key[:1] == keys.TARGETS:
            found = targets.decode_target(row)
            row = encode(msgspec.structs.replace(found, sealed_secret=take_over(vault, openers, entropy, found)))
        elif key[:1] == keys.SCHEDULES:
            row = encode(schedule_secrets.take_over(vault, openers, entropy, schedules.decode_schedule(row)))
        elif key.startswith(keys.unfinished_restores()):
            row = restores.paused(row)
        yield key, row


def write_rows(
    config: NodeConfig,
    identity: Identity,
    rows: Iterable[Row],
    origin: Origin,
    sealed_again: Callable[[Credential], bytes],
    key_again: Callable[[EncryptionKey], bytes],
    entropy: Entropy,
) -> None:
    """Write the registry of the new cluster beside the present one, if there is one. It does not count yet.

    `rows` are those that `belongs` accepts. `sealed_again` seals a secret under the new cluster key,
    and `key_again` a key of encrypted objects.
    """
    config.registry_path.mkdir(mode=0o700, parents=True, exist_ok=True)
    files = GenerationFiles(config.registry_path)
    name = files.next_name()
    store = RocksStore(files.directory(name))
    try:
        left = iter(rows)
        while batch := list(islice(left, _ROWS_AT_ONCE)):
            _write(store, [(key, _row(key, row, sealed_again, key_again)) for key, row in batch])
        index = LogIndex(max(origin.index, 1) + 1)
        _write(store, _founded(store, config, identity, replace(origin, index=index), entropy))
        store.flush()
    finally:
        store.close()
    sync_folder(config.registry_path)
    written = _Written(name, index, max(origin.term, 1))
    write_aside(config.data / FOLDER / _ROWS, msgspec.json.encode(written))


def _write(store: RocksStore, rows: Sequence[tuple[bytes, bytes | None]]) -> None:
    """The store refuses writes while its buffers are full, and rows may arrive faster than the disk takes them."""
    try:
        store.write(rows)
    except StoreStalled:
        store.flush()
        store.write(rows)


def _row(
    key: bytes, row: bytes, sealed_again: Callable[[Credential], bytes], key_again: Callable[[EncryptionKey], bytes]
) -> bytes:
    if key[:1] == keys.ENCRYPTION_KEYS:
        one = encryption_keys.decode_key(row)
        return encode(msgspec.structs.replace(one, sealed=key_again(one)))
    if key[:1] != keys.CREDENTIALS:
        return row
    found = keyring.decode_credential(row)
    return encode(msgspec.structs.replace(found, sealed_secret=sealed_again(found)))


def _founded(
    store: RocksStore, config: NodeConfig, identity: Identity, origin: Origin, entropy: Entropy
) -> list[tuple[bytes, bytes | None]]:
    """What the founder of a cluster commits first, by the same rules."""
    tx = Overlay(store.reader())
    at, epoch = Moment(origin.index, entries.now(tx)), cluster.gc_epoch(tx)
    described = founding.description_of(config, identity)
    outcomes = [
        _first_keys(identity.cluster_key, identity.authority, entropy).apply(tx, at),
        InitialiseCluster(
            cluster_id=identity.cluster_id,
            node=identity.node,
            name=config.name,
            incarnation=identity.incarnation,
            addresses=described.addresses,
            zone=config.zone,
            capacity_bytes=described.capacity_bytes,
            region=origin.region,
            level=LEVEL,
            certificate=identity.certificate,
        ).apply(tx, at),
        BeginHistory(entropy.token(histories.SALT_BYTES)).apply(tx, at),
    ]
    assert not any(isinstance(outcome, Rejected) for outcome in outcomes), f"rows of a cluster are left: {outcomes}"
    cluster.put_former(tx, origin.former)
    if origin.survivor is not None:
        former_members.take_over(tx, origin.awaited, origin.survivor, identity.node)
    cluster.put_gc_epoch(tx, max(epoch, cluster.gc_epoch(tx)))  # blobs here remember touches of earlier epochs
    # Sequencers stay above those of the lost entries, also while the machine's clock is behind the registry's.
    entries.put_now(tx, Instant(at.now + limits.restore_clock_step_ms))
    entries.put_applied(tx, origin.index, Term(max(origin.term, 1)))
    return tx.writes()


def _first_keys(cluster_key: bytes, authority: Authority, entropy: Entropy) -> RotateKeys:
    nonce = entropy.token(cluster_keys.NONCE_BYTES)
    sealed = cluster_keys.seal(cluster_key, AUTHORITY, authority.key, nonce)
    return RotateKeys(1, cluster_keys.fingerprint(cluster_key), authority.certificate, sealed)


def finish(config: NodeConfig, identity: Identity) -> None:
    """Activate the new rows, a new journal and the new identity. Safe to repeat until it has finished."""
    data, folder = config.data, config.data / FOLDER
    written = msgspec.json.decode((folder / _ROWS).read_bytes(), type=_Written)
    (data / identities.NAME).unlink(missing_ok=True)  # from here on no node starts, until the last line but two
    sync_folder(data)
    rebirth.put_aside(data)
    (data / founding.BEGUN_NAME).unlink(missing_ok=True)
    (data / rejoining.REMOVED_NAME).unlink(missing_ok=True)
    disk = FileDisk(data / founding.JOURNAL_NAME, identity.cluster_id, base=(written.index, written.term))
    disk.directory.mkdir(mode=0o700, exist_ok=True)
    disk.load()
    disk.close()
    GenerationFiles(config.registry_path).switch(written.generation)
    identities.move(folder, data)
    write_remembered(data, {**config.remembered, "name": config.name, "zone": config.zone})
    shutil.rmtree(folder)
    known_directories.remember(config)


def paused_in(config: NodeConfig) -> histories.Paused:
    """What a cluster that `finish` has just made will not do until it is resumed. Raises Unavailable, OSError."""
    with closing(sources.open_rows(config)) as store:
        return histories.paused(store.reader())
