"""Secrets of access keys, sealed.        Floor: auth. Called by: auth, and every layer above it.

Law: a secret leaves this module in plain text only for a signature check; it is stored with AES-256-GCM under a key
derived from the cluster key, bound to its access key, so that a sealed secret cannot serve another access key.
A secret that was replaced may be sealed together with the new one, and is accepted until a stated time.
Source: NIST SP 800-38D; BLAKE3 paper, key derivation mode.
"""

from collections.abc import Sequence
from typing import Final

from blake3 import blake3
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from mys3d import limits
from mys3d.errors import Unavailable
from mys3d.messages import Message
from mys3d.model.names import AccessKey, Instant

NONCE_BYTES: Final = 12  # NIST SP 800-38D, section 5.2.1.1: the recommended length
_CONTEXT: Final = "mys3d 2026 sealed secrets of access keys"
_SESSIONS: Final = "mys3d 2026 tokens of temporary credentials"
_OPENED_MAX: Final = 1024  # opened secrets kept in memory; opening one costs about 5 us
_NEVER: Final = Instant(0)
# A former secret that ends later than this from now got its date from a clock that was ahead.
_FORMER_MS_MAX: Final = 1000 * limits.former_secret_seconds_max + limits.clock_gap_ms_max
_BETWEEN: Final = "\n"  # secret, former secret, last millisecond of that one: no secret has a line end

ClusterKeys = tuple[int, bytes, bytes | None]  # the arguments of `Vault.use`


class Vault:
    """Seals secrets under the current cluster key, and opens those sealed under it or the previous one."""

    def __init__(self, cluster_key: bytes) -> None:
        self.keys: ClusterKeys = (0, cluster_key, None)  # for the vaults of this node's gateways
        self.generation = 0  # of the current cluster key
        self._ciphers: tuple[AESGCM, ...] = (_cipher(cluster_key),)  # the current one first
        self.sessions = _cipher_of_sessions(cluster_key)  # of the current cluster key alone
        self._opened: Final[dict[tuple[AccessKey, bytes], str]] = {}

    @classmethod
    def for_reading(cls, openers: Sequence[bytes]) -> "Vault":
        """A vault that opens the secrets of a cluster whose key is not known, as in a backup. Not for sealing."""
        vault = cls(bytes(32))
        vault._ciphers = tuple(map(AESGCM, openers))
        return vault

    def copy(self) -> "Vault":
        """A vault that keeps the current cluster key when this one switches to another."""
        keys = self.keys
        vault = Vault(keys[1])
        vault.use(*keys)
        return vault

    def use(self, generation: int, cluster_key: bytes, former: bytes | None) -> None:
        """Switch to another cluster key. `former` opens secrets that were not resealed yet; None: all were."""
        self.generation, self.keys = generation, (generation, cluster_key, former)
        self._ciphers = tuple(_cipher(key) for key in (cluster_key, former) if key is not None)
        self.sessions = _cipher_of_sessions(cluster_key)
        self._opened.clear()

    def seal(
        self, access_key: AccessKey, secret: str, nonce: bytes, former: str = "", until: Instant = _NEVER
    ) -> bytes:
        """Return nonce + ciphertext. A nonce is random and never used twice.

        `former`: the previous secret, also accepted until `until`. Empty: there is none.
        """
        text = _BETWEEN.join((secret, former, str(until))) if former else secret
        return self._sealed(access_key, text, nonce)

    def reseal(self, access_key: AccessKey, sealed: bytes, nonce: bytes) -> bytes:
        """Reseal a secret of the previous key under the current one. Raises as `open`."""
        return self._sealed(access_key, self._text(access_key, sealed), nonce)

    def open(self, access_key: AccessKey, sealed: bytes) -> str:
        """Return the secret. Raises Unavailable when it was sealed under another cluster key or for another name."""
        return self._text(access_key, sealed).partition(_BETWEEN)[0]

    def accepted(self, access_key: AccessKey, sealed: bytes, now: Instant) -> tuple[str, ...]:
        """Return the secrets that are valid for an access key now, the current one first. Raises as `open`."""
        secret, *former = self._text(access_key, sealed).split(_BETWEEN)
        is_kept = former and now <= int(former[1]) and not self.keeps_former_too_long(access_key, sealed, now)
        return (secret, former[0]) if is_kept else (secret,)

    def keeps_former_too_long(self, access_key: AccessKey, sealed: bytes, now: Instant) -> bool:
        """True if a former secret ends later than a rotation at this time could ask for. Raises as `open`."""
        _, *former = self._text(access_key, sealed).split(_BETWEEN)
        return bool(former) and int(former[1]) - now > _FORMER_MS_MAX

    def _sealed(self, access_key: AccessKey, text: str, nonce: bytes) -> bytes:
        assert len(nonce) == NONCE_BYTES, f"a nonce has {NONCE_BYTES} bytes, found {len(nonce)}"
        return nonce + self._ciphers[0].encrypt(nonce, text.encode(), access_key.encode())

    def _text(self, access_key: AccessKey, sealed: bytes) -> str:
        name = (access_key, sealed)
        opened = self._opened.get(name)
        if opened is not None:
            return opened
        secrets = (_open(cipher, access_key, sealed) for cipher in self._ciphers)
        secret = next((secret for secret in secrets if secret is not None), None)
        if secret is None:
            raise Unavailable(Message("keys.secret-unreadable", access_key=access_key))
        if len(self._opened) >= _OPENED_MAX:
            self._opened.clear()
        self._opened[name] = secret
        return secret

    def take_over(self, access_key: AccessKey, sealed: bytes, openers: Sequence[bytes], nonce: bytes) -> bytes | None:
        """Reseal a secret from another cluster. None: none of its `openers` opens it."""
        texts = (_open(AESGCM(opener), access_key, sealed) for opener in openers)
        text = next((text for text in texts if text is not None), None)
        return None if text is None else self._sealed(access_key, text, nonce)

    def is_present(self, access_key: AccessKey, sealed: bytes) -> bool:
        """True when a secret is sealed under the current cluster key."""
        return _open(self._ciphers[0], access_key, sealed) is not None


def opener_of(cluster_key: bytes) -> bytes:
    """The key derived from the cluster key that opens the secrets of access keys, and nothing else."""
    assert len(cluster_key) == 32, f"a cluster key has 32 bytes, found {len(cluster_key)}"
    return blake3(cluster_key, derive_key_context=_CONTEXT).digest()


def _cipher(cluster_key: bytes) -> AESGCM:
    return AESGCM(opener_of(cluster_key))


def _cipher_of_sessions(cluster_key: bytes) -> AESGCM:
    return AESGCM(blake3(cluster_key, derive_key_context=_SESSIONS).digest())


def _open(cipher: AESGCM, access_key: AccessKey, sealed: bytes) -> str | None:
    """None: it was sealed under another key, or for another name."""
    try:
        return cipher.decrypt(sealed[:NONCE_BYTES], sealed[NONCE_BYTES:], access_key.encode()).decode()
    except (InvalidTag, ValueError):
        return None
