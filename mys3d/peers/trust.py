"""Which certificates this node accepts, and the keys it gives to new members.        Floor: driver.

Called by: network, link, server. Law: a member must present the certificate in its row, so a signed certificate alone
makes no member. Rows written by the first release have no certificate: for these the authority's signature is enough.
"""

from collections.abc import Mapping
from typing import Final

from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.access import Authority
from mys3d.model.lineage import Lineage
from mys3d.model.names import Instant, NodeId
from mys3d.peers import pki
from mys3d.peers.identity import Identity
from mys3d.peers.marks import Marks


class Trust:
    """The TLS contexts, the certificates and marks of the members, and the current keys of the cluster."""

    def __init__(self, me: Identity, marks: Marks | None = None) -> None:
        self.marks: Final = marks or Marks(Lineage(), {})
        self.cluster_key = me.cluster_key
        self.authority = me.authority
        self.server: Final = pki.server_context(me.tls)
        self.client: Final = pki.client_context(me.tls)
        self._me: Final = me
        self._certificates: dict[NodeId, bytes] = {}
        self._loaded: Final[set[bytes]] = set()
        self.set_members(me.certificates)

    def set_members(self, certificates: Mapping[NodeId, bytes]) -> None:
        """Accept these certificates (DER) of these nodes. Empty: any that the authority signed for the node.

        Adding a certificate to a context takes 0.2 ms, so only new ones are added. The contexts keep those of nodes
        that have left; `check` refuses them.
        """
        self._certificates = dict(certificates)
        for certificate in set(certificates.values()) - self._loaded - {b""}:
            pki.trust_certificate(self.server, certificate)
            pki.trust_certificate(self.client, certificate)
            self._loaded.add(certificate)

    def check(self, node: NodeId, certificate: bytes | None) -> None:
        """Raises ValueError if `node` presents another certificate than the one in its row."""
        known = self._certificates.get(node, b"")
        if known and certificate != known:
            raise ValueError(f"node {node} shows another certificate than the one that it is known by")

    def signing_authority(self) -> Authority:
        """The authority that signs for new members. Raises Unavailable if this node does not have its key."""
        if not self.authority.key:
            raise Unavailable(Message("peers.no-cluster-keys"))
        return self.authority

    def proof(self, now: Instant) -> bytes:
        """The proof for a joining node that this one is a member: the authority, and its certificate for our key."""
        authority, certificate = self.authority, self._me.certificate
        if not authority.key or pki.is_issued(authority.certificate, certificate):
            return authority.certificate
        return authority.certificate + pki.certify_again(authority, certificate, self._me.node, now)
