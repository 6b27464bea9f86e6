"""Certificates of simulated nodes, and what is sealed by them.        Floor: tests. Called by: install, node.

Law: nothing here is random, so that the same seed gives the same trace. A certificate is a line that names its
node, and an envelope opens with the key that belongs to it, and with no other.
"""

from typing import Final

from mys3d.auth.cluster_keys import KEY_BYTES, WrongKey
from mys3d.model.access import Authority
from mys3d.model.names import NodeId

AUTHORITY: Final = Authority(b"the authority", b"its key")


def papers_of(node: NodeId) -> tuple[bytes, bytes]:
    """The certificate and the key of a node."""
    return b"certificate of %b\n" % node.encode(), b"key of %b\n" % node.encode()


def _lines(text: bytes) -> list[bytes]:
    return text.splitlines(keepends=True)


def _node_of(certificate: bytes) -> NodeId:
    return NodeId(certificate.split()[-1].decode())


def _enclose(cluster_key: bytes, certificate: bytes) -> bytes:
    return cluster_key + certificate


def _disclose(sealed: bytes, private_key: bytes) -> bytes:
    if sealed[KEY_BYTES:].split()[-1] != private_key.split()[-1]:
        raise WrongKey("the envelope is not for this node")
    return sealed[:KEY_BYTES]


PKI: Final = {  # in the place of functions of peers/pki.py
    "new_authority": lambda *_: AUTHORITY,
    "der_of": bytes,
    "pem_of": bytes,
    "ders_of": _lines,
    "node_of": _node_of,
}
ENVELOPES: Final = {"enclose": _enclose, "disclose": _disclose}  # the same of auth/cluster_keys.py
