"""The cluster's own secrets, as this node knows them.        Floor: auth. Called by: node, rotation.

Law: the keys follow the keyring row, however many rotations were missed: the current key is in this node's envelope,
and the previous one is sealed under it. A node that leaves has no envelope, and keeps its old key.
"""

from typing import Final

import structlog

from mys3d.auth import cluster_keys
from mys3d.auth.cluster_keys import WrongKey
from mys3d.auth.vault import Vault, opener_of
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.access import Authority, Keyring
from mys3d.model.names import NodeId

log = structlog.get_logger("mys3d.engine")

AUTHORITY: Final = b"the key of the authority"
FORMER: Final = b"the cluster key before"  # these two are part of what is sealed: never change them


class Keychain:
    """The current cluster key and authority. It gives `vault` the keys that open every secret."""

    def __init__(
        self, node: NodeId, private_key: bytes, cluster_key: bytes, authority: Authority, vault: Vault
    ) -> None:
        self.cluster_key = cluster_key
        self.authority = authority  # its key is empty until this node has read it from the keyring
        self.vault: Final = vault
        self._node: Final = node
        self._private_key: Final = private_key  # PEM: opens this node's envelopes
        self._followed: Keyring | None = None
        self.is_registered = False  # the registry holds the authority's key, and this node can read it

    def follow(self, keyring: Keyring | None) -> bool:
        """Take the keys from the row. True: the cluster key or the authority changed."""
        if keyring is None or keyring == self._followed:
            return False
        try:
            cluster_key = self._key_of(keyring)
            authority_key = cluster_keys.unseal(cluster_key, AUTHORITY, keyring.authority_key)
            former = cluster_keys.unseal(cluster_key, FORMER, keyring.former) if keyring.former else None
        except WrongKey as error:
            log.debug("cluster_key.not_for_this_node", generation=keyring.generation, why=str(error))
            had_authority = bool(self.authority.key)
            self.authority = Authority(self.authority.certificate, b"")  # who joined through it would lack the key
            return had_authority
        finally:
            self._followed = keyring
        authority = Authority(keyring.authority, authority_key)
        is_new = (cluster_key, authority) != (self.cluster_key, self.authority)
        self.cluster_key, self.authority = cluster_key, authority
        self.vault.use(keyring.generation, cluster_key, former)
        self.is_registered = True
        return is_new

    def check(self, keyring: Keyring | None) -> None:
        """Raises Unavailable when this node does not have the cluster key of the row."""
        if keyring is not None and not self._has_key_of(keyring):
            raise Unavailable(Message("kms.no-cluster-key"))

    def _has_key_of(self, keyring: Keyring) -> bool:
        return cluster_keys.fingerprint(self.cluster_key) == keyring.fingerprint

    def _key_of(self, keyring: Keyring) -> bytes:
        """Raises WrongKey: the key is for others."""
        if self._has_key_of(keyring):
            return self.cluster_key
        for envelope in keyring.envelopes:
            if envelope.node == self._node:
                return cluster_keys.disclose(envelope.sealed, self._private_key)
        raise WrongKey("there is no envelope for this node: it is leaving the cluster, or had not joined yet")


def openers_of(keyring: Keyring | None, cluster_key: bytes) -> list[bytes]:
    """The keys that open the secrets of access keys: one, or two while secrets are being resealed.

    Raises Unavailable: the cluster key is not the one of the keyring.
    """
    if keyring is None:
        return [opener_of(cluster_key)]
    if cluster_keys.fingerprint(cluster_key) != keyring.fingerprint:
        raise Unavailable(Message("kms.old-cluster-key"))
    former = [cluster_keys.unseal(cluster_key, FORMER, keyring.former)] if keyring.former else []
    return [opener_of(key) for key in (cluster_key, *former)]
