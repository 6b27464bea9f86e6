"""Seals and opens the secrets of targets.        Floor: auth. Called by: duties, admin, node, backup.

Law: a secret is bound to the name of its target, and is opened only to connect to it.
"""

from collections.abc import Sequence

from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.names import AccessKey
from mys3d.model.targets import Target
from mys3d.ports import Entropy


def sealed_as(name: str) -> AccessKey:
    """The name that a secret is bound to. No access key contains a NUL."""
    return AccessKey(f"\x00target\x00{name}")


def seal(vault: Vault, entropy: Entropy, name: str, secret: str) -> bytes:
    return vault.seal(sealed_as(name), secret, entropy.token(NONCE_BYTES)) if secret else b""


def secret_of(vault: Vault, target: Target) -> str:
    """Empty: it has none. Raises Unavailable: the cluster was restored without its secrets."""
    try:
        return vault.open(sealed_as(target.name), target.sealed_secret) if target.sealed_secret else ""
    except Unavailable as error:
        raise Unavailable(Message("kms.target-secret", name=target.name)) from error


def take_over(vault: Vault, openers: Sequence[bytes], entropy: Entropy, target: Target) -> bytes:
    """The secret of another cluster's target, sealed for this one. Unchanged if none of `openers` opens it."""
    nonce = entropy.token(NONCE_BYTES)
    return vault.take_over(sealed_as(target.name), target.sealed_secret, openers, nonce) or target.sealed_secret
