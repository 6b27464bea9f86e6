"""The cluster key: fingerprint, sealing, envelopes.        Floor: auth (pure). Called by: keychain, rotation.

Law: a cluster key leaves its node only inside an envelope, which one member can open, or under the key that follows it.
Sealed data names its purpose, so that it cannot be opened for another one.
Source: RFC 9180 (HPKE); NIST SP 800-38D (GCM); BLAKE3 paper, key derivation mode.
"""

from typing import Final

from blake3 import blake3
from cryptography import x509
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives import hpke, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

KEY_BYTES: Final = 32
NONCE_BYTES: Final = 12  # NIST SP 800-38D, section 5.2.1.1: the recommended length
FINGERPRINT_BYTES: Final = 16
_FINGERPRINT: Final = "mys3d 2026 fingerprint of a cluster key"
_SEALED: Final = "mys3d 2026 what lies under a cluster key"
_ENVELOPE: Final = b"mys3d 2026 cluster key for one member"
_SUITE: Final = hpke.Suite(hpke.KEM.P256, hpke.KDF.HKDF_SHA256, hpke.AEAD.AES_256_GCM)


class WrongKey(Exception):
    """This key does not open the sealed data."""


def fingerprint(cluster_key: bytes) -> bytes:
    """Identify a key without revealing it."""
    return blake3(cluster_key, derive_key_context=_FINGERPRINT).digest(FINGERPRINT_BYTES)


def seal(cluster_key: bytes, purpose: bytes, secret: bytes, nonce: bytes) -> bytes:
    """Return nonce + ciphertext. A nonce is random and never used twice."""
    assert len(nonce) == NONCE_BYTES, f"a nonce has {NONCE_BYTES} bytes, found {len(nonce)}"
    return nonce + _cipher(cluster_key).encrypt(nonce, secret, purpose)


def unseal(cluster_key: bytes, purpose: bytes, sealed: bytes) -> bytes:
    """Raises WrongKey."""
    try:
        return _cipher(cluster_key).decrypt(sealed[:NONCE_BYTES], sealed[NONCE_BYTES:], purpose)
    except (InvalidTag, ValueError) as error:
        raise WrongKey(f"{purpose.decode()} was not sealed under this cluster key") from error


def enclose(cluster_key: bytes, certificate: bytes) -> bytes:
    """Seal a cluster key for the owner of a certificate (DER). Raises ValueError, TypeError: it is not a node's
    certificate."""
    public_key = x509.load_der_x509_certificate(certificate).public_key()
    if not isinstance(public_key, ec.EllipticCurvePublicKey):
        raise TypeError("a node's key is on the curve P-256")
    return _SUITE.encrypt(cluster_key, public_key, _ENVELOPE)


def disclose(sealed: bytes, private_key: bytes) -> bytes:
    """Return the cluster key in an envelope; `private_key` is PEM. Raises WrongKey: it is for another member."""
    key = serialization.load_pem_private_key(private_key, None)
    assert isinstance(key, ec.EllipticCurvePrivateKey), "a node's key is on the curve P-256"
    try:
        return _SUITE.decrypt(sealed, key, _ENVELOPE)
    except (InvalidTag, ValueError) as error:
        raise WrongKey("the envelope is not for this node") from error


def _cipher(cluster_key: bytes) -> AESGCM:
    return AESGCM(blake3(cluster_key, derive_key_context=_SEALED).digest())
