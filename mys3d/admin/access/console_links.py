"""Links that sign in to the console of this node.

Invariant: a link works once. It is a secret behind the # of an address, which browsers send to no server and proxies
never see. The node remembers only its digest, and forgets it when it restarts.
"""

from base64 import urlsafe_b64encode
from collections import OrderedDict
from typing import Final

from blake3 import blake3

from mys3d import limits
from mys3d.admin import calls
from mys3d.admin.handlers import handles
from mys3d.model.names import Instant
from mys3d.ports import Ports
from mys3d.registry import queries

_SECRET_BYTES: Final = 24


class Links:
    """The links that were made and not used."""

    def __init__(self, address: str) -> None:
        """`address`: of the console, as browsers know it."""
        self.address: Final = address
        self._open: Final[OrderedDict[bytes, Instant]] = OrderedDict()  # digest of the secret -> when it ends

    def add(self, secret: str, now: Instant, generation: int = 0) -> None:
        """`generation`: of the cluster key. Another one ends the link, as it ends sessions and join tokens."""
        self._open[_digest(secret, generation)] = Instant(now + limits.console_link_seconds * 1000)
        while len(self._open) > limits.console_links_max:
            self._open.popitem(last=False)

    def use(self, secret: str, now: Instant, generation: int = 0) -> bool:
        """True once for each secret that was added, within its time."""
        ends_at = self._open.pop(_digest(secret, generation), None)
        return ends_at is not None and now < ends_at


def _digest(secret: str, generation: int) -> bytes:
    return blake3(f"{generation} {secret}".encode()).digest()


@handles(calls.NewConsoleLink)
async def new_link(ports: Ports, links: Links) -> calls.ConsoleLink:
    """A link for someone who can already administer the cluster."""
    secret = urlsafe_b64encode(ports.entropy.token(_SECRET_BYTES)).decode()
    links.add(secret, ports.clock.now(), queries.key_generation(ports.registry.view()))
    return calls.ConsoleLink(f"{links.address}/sign-in#{secret}")
