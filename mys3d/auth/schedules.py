"""Seals and opens the secret keys of backup destinations.        Floor: auth. Called by: duties, admin, node.

Law: a secret is bound to the name of its schedule, and is opened only for a run.
"""

from collections.abc import Sequence

from msgspec.structs import replace

from mys3d.auth.vault import NONCE_BYTES, Vault
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.names import AccessKey
from mys3d.model.schedules import Schedule
from mys3d.ports import Entropy


def sealed_as(name: str) -> AccessKey:
    """The name that a secret is bound to. No access key contains a NUL."""
    return AccessKey(f"\x00schedule\x00{name}")


def seal(vault: Vault, entropy: Entropy, name: str, secret: str) -> bytes:
    return vault.seal(sealed_as(name), secret, entropy.token(NONCE_BYTES)) if secret else b""


def secret_of(vault: Vault, schedule: Schedule) -> str:
    """Empty: it has none. Raises Unavailable: the cluster was restored without its secrets."""
    try:
        return vault.open(sealed_as(schedule.name), schedule.sealed_secret) if schedule.sealed_secret else ""
    except Unavailable as error:
        raise Unavailable(Message("kms.schedule-secret")) from error


def take_over(vault: Vault, openers: Sequence[bytes], entropy: Entropy, schedule: Schedule) -> Schedule:
    """The schedule of another cluster, for this one. A secret that none of `openers` opens stays as it is."""
    sealed = vault.take_over(sealed_as(schedule.name), schedule.sealed_secret, openers, entropy.token(NONCE_BYTES))
    return replace(schedule, sealed_secret=sealed or schedule.sealed_secret)
