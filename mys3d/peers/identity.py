"""The identity of a node: ids, keys and certificates in its data directory.        Floor: driver. Called by: node,
join.

Law: `identity` is written last, so a directory that has it is complete. Every file is written under a temporary name,
synced and renamed, and its directory synced. Secrets have mode 0600. A directory of another format or cluster is
refused.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Final

import msgspec

from mys3d.config.sources import IDENTITY_MARK, LOOPBACK_NAME
from mys3d.errors import Unavailable
from mys3d.filesystem import durable
from mys3d.filesystem.durable import Files, Folder, sync_folder, write_aside
from mys3d.messages import Message
from mys3d.model.access import Authority
from mys3d.model.names import Instant, NodeId, parse_node_id
from mys3d.peers import pki
from mys3d.ports import Entropy
from mys3d.runtime.decoding import decode_json

FORMAT: Final = 2
NAME: Final = "identity"
# An empty directory in place of a temporary file. Releases 0.1 and 0.2 then fail before they found a node here.
BAR_NAME: Final = "identity.probe.new"
KEY_BYTES: Final = 32
ID_BYTES: Final = 16
_TLS: Final = "tls"
_MEMBERS: Final = "members.pem"
_OWN_TLS: Final = tuple(f"{_TLS}/{name}" for name in ("ca.pem", "ca.key", "node.pem", "node.key"))


class _Stored(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    format: int
    cluster_id: str
    node: str
    incarnation: str
    seeds: dict[str, str]


class _Numbered(msgspec.Struct, frozen=True):
    format: int


@dataclass(frozen=True, slots=True)
class Identity:
    """The identity of one node, as stored. `seeds` are the peers addresses of members, including its own.

    `authority` signed this node's certificate. Its key is empty once the cluster keeps it in the registry.
    """

    directory: Path
    cluster_id: bytes
    node: NodeId
    incarnation: bytes
    seeds: dict[NodeId, str]
    cluster_key: bytes
    authority: Authority
    certificate: bytes  # this node's, DER
    key: bytes  # PEM
    certificates: dict[NodeId, bytes]  # of members, DER: used to verify peers until the registry is available
    files: Files | None = field(default=None, compare=False)  # where changes are written; None: in `directory`

    def write(self, name: str, data: bytes) -> None:
        """Raises OSError."""
        (self.files or Folder(self.directory)).write(name, data)

    @property
    def tls(self) -> Path:
        """The folder of ca.pem, node.pem and node.key."""
        return self.directory / _TLS

    @property
    def address(self) -> str:
        """Where this node listens for peers. Empty: not known yet."""
        return self.seeds.get(self.node, "")

    def at(self, address: str) -> "Identity":
        """The same node, listening at `address` in this run."""
        return replace(self, seeds={**self.seeds, self.node: address})

    def with_incarnation(self, incarnation: bytes) -> "Identity":
        """Change the incarnation, under which this node votes, and store it. Raises Unavailable."""
        changed = replace(self, incarnation=incarnation)
        _guard(self.directory, lambda: _write_identity(changed))
        return changed

    def with_seeds(self, seeds: Mapping[NodeId, str], certificates: Mapping[NodeId, bytes]) -> "Identity":
        """Store the addresses and certificates of the members. Raises Unavailable.

        A certificate that does not name its node is left out, since the next start must be able to read the file.
        """
        sound = {node: certificate for node, certificate in certificates.items() if pki.is_of(certificate, node)}
        changed = replace(self, seeds=dict(seeds), certificates=sound)
        if changed.certificates != self.certificates:
            _guard(self.directory, lambda: _write_members(changed))
        if changed.seeds != self.seeds:
            _guard(self.directory, lambda: _write_identity(changed))
        return changed

    def with_cluster_key(self, cluster_key: bytes) -> "Identity":
        """Store the current cluster key, and delete the authority's, which is in the registry. Raises Unavailable.

        The file of the authority's key stays, empty: the first release reads it before it can report that it is too old
        for this directory.
        """
        changed = replace(self, cluster_key=cluster_key, authority=Authority(self.authority.certificate, b""))
        if changed.cluster_key != self.cluster_key:
            _guard(self.directory, lambda: self.write("cluster.key", cluster_key))
        if self.authority.key:
            _guard(self.directory, lambda: self.write(f"{_TLS}/ca.key", b""))
        return changed


class Membership(msgspec.Struct, frozen=True):
    """The content of a new directory: created for a new cluster, or received with a grant."""

    cluster_id: bytes
    node: NodeId
    incarnation: bytes
    seeds: dict[NodeId, str]
    cluster_key: bytes
    authority: Authority
    certificate: bytes  # PEM
    key: bytes
    certificates: dict[NodeId, bytes] = msgspec.field(default_factory=dict)  # of known members, DER


def exists(directory: Path) -> bool:
    return durable.exists(directory / NAME)


def new_node_id(entropy: Entropy) -> NodeId:
    return NodeId(entropy.token(ID_BYTES).hex())


def create_cluster(directory: Path, entropy: Entropy, now: Instant, address: str) -> Identity:
    """Make `directory` the first node of a new cluster. `address` is its peers address. Raises Unavailable."""
    cluster_id, node, key = entropy.token(ID_BYTES), new_node_id(entropy), pki.new_key()
    authority = pki.new_authority(cluster_id, now)
    membership = Membership(
        cluster_id=cluster_id,
        node=node,
        incarnation=entropy.token(ID_BYTES),
        seeds={node: address},
        cluster_key=entropy.token(KEY_BYTES),
        authority=authority,
        certificate=pki.certify_key(authority, key, node, now),
        key=key,
    )
    return create(directory, membership)


def create(directory: Path, membership: Membership) -> Identity:
    """Write all files of a member. Raises Unavailable if the directory has an identity or cannot be written."""
    if exists(directory):
        raise Unavailable(f"{directory} belongs to a node already: {directory / NAME} exists")
    identity = Identity(
        directory=directory,
        cluster_id=membership.cluster_id,
        node=membership.node,
        incarnation=membership.incarnation,
        seeds=membership.seeds,
        cluster_key=membership.cluster_key,
        authority=membership.authority,
        certificate=pki.der_of(membership.certificate),
        key=membership.key,
        certificates=membership.certificates,
    )
    _guard(directory, lambda: _write_all(identity, membership))
    return identity


def move(source: Path, directory: Path) -> None:
    """Replace the identity of `directory` by the one in `source`, `identity` last. Safe to repeat. Raises OSError."""
    members = f"{_TLS}/{_MEMBERS}"
    if durable.exists(source / _OWN_TLS[0]):  # nothing has moved yet
        (directory / _TLS).mkdir(mode=0o700, exist_ok=True)  # an operator may keep certificates there too
        (directory / members).unlink(missing_ok=True)
    for name in (*_OWN_TLS, members, "cluster.key", LOOPBACK_NAME, NAME):
        if durable.exists(source / name):
            (source / name).rename(directory / name)
            sync_folder((directory / name).parent)


def undo_move(source: Path, directory: Path) -> None:
    """Make `source` whole again after an interrupted `move` into a directory without an identity. Raises OSError."""
    for name in () if exists(directory) else (*_OWN_TLS, "cluster.key", LOOPBACK_NAME):
        if not durable.exists(source / name) and durable.exists(directory / name):
            (source / name).parent.mkdir(mode=0o700, exist_ok=True)
            (directory / name).rename(source / name)


def check_writable(directory: Path) -> None:
    """Check that files can be created here. Raises Unavailable."""
    _guard(directory, lambda: _probe(directory))


def load(directory: Path, cluster_id: bytes | None = None) -> Identity:
    """Read the identity, and check its cluster if `cluster_id` is given. Raises Unavailable with the fault and file."""
    path = directory / NAME
    try:
        stored = _decode(path, path.read_bytes())
        identity = Identity(
            directory=directory,
            cluster_id=_sized(path, bytes.fromhex(stored.cluster_id), ID_BYTES),
            node=parse_node_id(stored.node),
            incarnation=_sized(path, bytes.fromhex(stored.incarnation), ID_BYTES),
            seeds={parse_node_id(node): address for node, address in stored.seeds.items()},
            cluster_key=_sized(directory / "cluster.key", (directory / "cluster.key").read_bytes(), KEY_BYTES),
            authority=Authority((directory / _TLS / "ca.pem").read_bytes(), (directory / _TLS / "ca.key").read_bytes()),
            certificate=pki.der_of((directory / _TLS / "node.pem").read_bytes()),
            key=(directory / _TLS / "node.key").read_bytes(),
            certificates=_read_members(directory / _TLS / _MEMBERS),
        )
        _check_certificate(identity)
    except FileNotFoundError as error:
        raise Unavailable(Message("start.identity-file-missing", path=str(error.filename))) from error
    except OSError as error:
        raise Unavailable(f"{directory} cannot be read: {error}") from error
    except ValueError as error:
        raise Unavailable(f"{directory} is not usable: {error}") from error
    if cluster_id is not None and cluster_id != identity.cluster_id:
        raise Unavailable(f"{path} is of cluster {identity.cluster_id.hex()}, expected {cluster_id.hex()}")
    return identity


def _decode(path: Path, data: bytes) -> _Stored:
    try:
        found = decode_json(data, _Numbered).format
        if IDENTITY_MARK.get(found, found) != FORMAT:
            raise ValueError(f"{path} has format {found}, this version of mys3d reads format {FORMAT}")
        return decode_json(data, _Stored)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise ValueError(f"{path} is damaged: {error}") from error


def _sized(path: Path, value: bytes, size: int) -> bytes:
    if len(value) != size:
        raise ValueError(f"{path}: expected {size} bytes, found {len(value)}")
    return value


def _check_certificate(identity: Identity) -> None:
    """Check that the authority issued the certificate to this node. TLS checks `node.key` when it loads it."""
    named = pki.check_issued(identity.authority.certificate, identity.certificate)
    if named != identity.node:
        raise ValueError(f"{identity.tls / 'node.pem'} is of node {named}, expected {identity.node}")


def _guard(directory: Path, act: Callable[[], None]) -> None:
    try:
        act()
    except OSError as error:
        reason = error.strerror or str(error)
        raise Unavailable(f"{directory} cannot be used for data: {error.filename or directory}: {reason}") from error


def _write_all(identity: Identity, membership: Membership) -> None:
    identity.directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    sync_folder(identity.directory.parent)
    identity.tls.mkdir(mode=0o700, exist_ok=True)
    sync_folder(identity.directory)
    write_aside(identity.tls / "ca.pem", membership.authority.certificate)
    write_aside(identity.tls / "ca.key", membership.authority.key)
    write_aside(identity.tls / "node.key", membership.key)
    write_aside(identity.tls / "node.pem", membership.certificate)
    write_aside(identity.directory / "cluster.key", membership.cluster_key)
    write_aside(identity.directory / LOOPBACK_NAME, b"")
    if membership.certificates:
        _write_members(identity)
    _write_identity(identity)


def _write_members(identity: Identity) -> None:
    certificates = [pki.pem_of(certificate) for _, certificate in sorted(identity.certificates.items())]
    identity.write(f"{_TLS}/{_MEMBERS}", b"".join(certificates))


def _read_members(path: Path) -> dict[NodeId, bytes]:
    """Read the certificates of members. The file may be absent or empty at first. Raises ValueError."""
    text = path.read_bytes() if durable.exists(path) else b""
    return {pki.node_of(certificate): certificate for certificate in (pki.ders_of(text) if text else [])}


def _write_identity(identity: Identity) -> None:
    stored = _Stored(
        format=FORMAT,
        cluster_id=identity.cluster_id.hex(),
        node=identity.node,
        incarnation=identity.incarnation.hex(),
        seeds=dict(sorted(identity.seeds.items())),
    )
    identity.write(NAME, msgspec.json.format(msgspec.json.encode(stored)) + b"\n")


def _probe(directory: Path) -> None:
    directory.mkdir(mode=0o700, parents=True, exist_ok=True)
    if durable.is_directory(directory / BAR_NAME):
        (directory / BAR_NAME).rmdir()
    probe = directory / "identity.probe"
    write_aside(probe, b"")
    probe.unlink()
