"""The certificate that a listener shows.        Floor: web. Called by: front_config, serve, node.

Law: a pair of files that does not fit is refused at the start; later it is logged and the old pair stays in use,
so that a renewal may write the two files one after the other.
"""

import ssl
from pathlib import Path
from typing import Final

import structlog
import trio
from cryptography import x509

from mys3d import limits
from mys3d.duties.monitoring.node_warnings import Served
from mys3d.errors import Unavailable
from mys3d.model.names import Instant

log = structlog.get_logger("mys3d.web")

Stamp = tuple[int, int, int, int]


class Certificate:
    """A chain and its key, both PEM, and the contexts that show them to clients."""

    def __init__(self, chain: Path, key: Path, *, is_renewable: bool = True) -> None:
        self.chain: Final = chain
        self.key: Final = key
        self._is_renewable: Final = is_renewable
        self._contexts: Final[list[ssl.SSLContext]] = []
        self._shown: Stamp | None = None  # None: nothing was loaded yet
        self._expires_at: Instant | None = None
        self._troubles: list[str] = []  # of the last two looks, if they failed

    def check(self) -> None:
        """Read both files. Raises Unavailable: what is wrong with them. Blocks."""
        try:
            stamp = self._stamp()
            ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER).load_cert_chain(self.chain, self.key)
            expires_at = _expiry_of(self.chain.read_bytes())
        except (OSError, ValueError) as error:  # ssl.SSLError is an OSError
            raise Unavailable(f"certificate {self.chain} and key {self.key} cannot be used: {error}") from error
        self._shown, self._expires_at = stamp, expires_at

    def served(self, port: str) -> Served:
        """Files that did not fit at one look only were being renewed."""
        return Served(port, str(self.chain), self._expires_at, "".join(self._troubles[1:]))

    def attach(self, context: ssl.SSLContext) -> None:
        """Use renewed certificates in `context` too."""
        self._contexts.append(context)

    def renew(self) -> bool:
        """Load the files when they have changed; True when that was done. Raises Unavailable. Blocks."""
        if not self._is_renewable:
            return False
        try:
            if self._stamp() == self._shown:
                return False
        except OSError as error:
            raise Unavailable(f"the certificate cannot be read: {error}") from error
        self.check()
        for context in self._contexts:
            context.load_cert_chain(self.chain, self.key)
        return True

    async def watch(self) -> None:
        """Watch for changed files until cancelled. Open connections keep their certificate."""
        while True:
            await trio.sleep(limits.certificate_look_seconds)
            try:
                if await trio.to_thread.run_sync(self.renew):
                    log.info("the certificate was renewed", chain=str(self.chain))
                self._troubles = []
            except Unavailable as error:
                self._troubles = [*self._troubles[-1:], str(error.__cause__ or error)]
                log.warning("the old certificate is kept", why=str(error))

    def _stamp(self) -> Stamp:
        chain, key = self.chain.stat(), self.key.stat()
        return chain.st_mtime_ns, chain.st_size, key.st_mtime_ns, key.st_size


def _expiry_of(chain: bytes) -> Instant | None:
    """When the first of its certificates expires. None: it is in a form that only OpenSSL reads."""
    try:
        ends = [each.not_valid_after_utc for each in x509.load_pem_x509_certificates(chain)]
    except (ValueError, x509.InvalidVersion) as error:
        log.warning("certificate.expiry_unknown", why=str(error))
        return None
    return Instant(int(1000 * min(ends).timestamp()))


async def checked_certificate(files: tuple[Path, Path] | None, *, is_renewable: bool = True) -> Certificate | None:
    """Return the certificate of a chain and its key. None: there are no files. Raises Unavailable: they do not fit."""
    if files is None:
        return None
    certificate = Certificate(*files, is_renewable=is_renewable)
    await trio.to_thread.run_sync(certificate.check)
    return certificate
