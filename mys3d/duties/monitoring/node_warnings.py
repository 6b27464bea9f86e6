"""Warnings that only one node can find: certificates, key server, OpenID providers, the erasure code's library.

Invariant: a node looks by itself, so a warning does not depend on a request that runs into the trouble. It is on the
board of the node for as long as it is true. The certificates between nodes last 50 years, and are not watched.
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Final

import msgspec
import trio

from mys3d import limits
from mys3d.auth.issuers import Issuers, Outage
from mys3d.auth.logins import AddressRefused, LoginPostponed, LoginRefused, NoMajority, RoleLocked
from mys3d.duties.duty import NEVER, Duty, is_witness, own_name
from mys3d.erasure import isal, reference
from mys3d.errors import Unavailable
from mys3d.model.encryption import OWN_KEY
from mys3d.model.names import Instant
from mys3d.model.problems import Kind, Problem, Severity, Template
from mys3d.ports import Ports
from mys3d.registry import queries
from mys3d.registry.coding_plans import DropCodingPlan, SetCodingPlan
from mys3d.runtime.meters import Gauge
from mys3d.s3.dates import iso_date

EXPIRY: Final = Gauge("mys3d_certificate_expiry_timestamp_seconds", "When the certificate of a port expires.", "port")

CERTIFICATE_EXPIRES: Final = Template(
    "certificate-expires",
    Kind.CERTIFICATE_EXPIRES,
    Severity.WARNING,
    "service_problems.certificate-expires",
    "service_problems.certificate-expires-risk",
    "service_problems.certificate-expires-remedy",
)
CERTIFICATE_EXPIRED: Final = Template(
    "certificate-expired",
    Kind.CERTIFICATE_EXPIRES,
    Severity.WARNING,
    "service_problems.certificate-expired",
    "service_problems.certificate-expired-risk",
    "service_problems.certificate-expires-remedy",
)
CERTIFICATE_UNUSABLE: Final = Template(
    "certificate-unusable",
    Kind.CERTIFICATE_UNUSABLE,
    Severity.WARNING,
    "service_problems.certificate-unusable",
    "service_problems.certificate-unusable-risk",
    "service_problems.certificate-unusable-remedy",
)
KEY_SERVER_FAILS: Final = Template(
    "key-server-fails",
    Kind.KEY_SERVER_FAILS,
    Severity.WARNING,
    "service_problems.key-server-fails",
    "service_problems.key-server-fails-risk",
    "service_problems.key-server-fails-remedy",
)
LOGIN_REFUSED: Final = Template(
    "key-server-login-refused",
    Kind.KEY_SERVER_FAILS,
    Severity.WARNING,
    "service_problems.key-server-login-refused",
    "service_problems.key-server-fails-risk",
    "service_problems.key-server-login-refused-remedy",
)
ROLE_LOCKED: Final = Template(
    "key-server-role-locked",
    Kind.KEY_SERVER_FAILS,
    Severity.WARNING,
    "service_problems.key-server-role-locked",
    "service_problems.key-server-fails-risk",
    "service_problems.key-server-role-locked-remedy",
)
ADDRESS_REFUSED: Final = Template(
    "key-server-address-refused",
    Kind.KEY_SERVER_FAILS,
    Severity.WARNING,
    "service_problems.key-server-address-refused",
    "service_problems.key-server-fails-risk",
    "service_problems.key-server-address-refused-remedy",
)
LOGIN_POSTPONED: Final = Template(
    "key-server-login-postponed",
    Kind.KEY_SERVER_FAILS,
    Severity.WARNING,
    "service_problems.key-server-login-postponed",
    "service_problems.key-server-fails-risk",
    "service_problems.key-server-login-postponed-remedy",
)
_OF_LOGINS: Final[Mapping[type[Unavailable], Template]] = {
    LoginRefused: LOGIN_REFUSED,
    RoleLocked: ROLE_LOCKED,
    AddressRefused: ADDRESS_REFUSED,
    LoginPostponed: LOGIN_POSTPONED,
}
PROVIDER_KEYS_STALE: Final = Template(
    "identity-provider-keys-stale",
    Kind.IDENTITY_PROVIDER_FAILS,
    Severity.WARNING,
    "service_problems.identity-provider-keys-stale",
    "service_problems.identity-provider-keys-stale-risk",
    "service_problems.identity-provider-keys-stale-remedy",
)
PROVIDER_KEYS_MISSING: Final = Template(
    "identity-provider-keys-missing",
    Kind.IDENTITY_PROVIDER_FAILS,
    Severity.WARNING,
    "service_problems.identity-provider-keys-missing",
    "service_problems.identity-provider-keys-missing-risk",
    "service_problems.identity-provider-keys-stale-remedy",
)
CODING_SLOW: Final = Template(
    "coding-slow",
    Kind.CODING_SLOW,
    Severity.WARNING,
    "storage_problems.coding-slow",
    "storage_problems.coding-slow-risk",
    "storage_problems.coding-slow-remedy",
)


def time_of(instant: int) -> str:
    """`2026-10-21 07:28 UTC`"""
    return f"{iso_date(Instant(instant))[:16].replace('T', ' ')} UTC"


class Served(msgspec.Struct, frozen=True):
    """The certificate that a port shows."""

    port: str  # "s3" or "admin"
    path: str
    expires_at: Instant | None  # of the certificate in its chain that expires first; None: not known
    trouble: str  # why the present files are not loaded; empty: they are


def certificates(ports: Ports, served: Callable[[], Iterable[Served]], *, has_any: bool) -> Duty:
    async def look() -> None:
        node, now, all_served = own_name(ports), ports.clock.now(), list(served())
        for each in all_served:
            if each.expires_at is not None:
                EXPIRY.set(each.expires_at / 1000, each.port)
        ports.warnings.replace(
            Kind.CERTIFICATE_EXPIRES, filter(None, (_expiry(each, node, now) for each in all_served))
        )
        unusable = [
            CERTIFICATE_UNUSABLE.problem(f"{node}:{each.path}", now, node=node, path=each.path, reason=each.trouble)
            for each in all_served
            if each.trouble
        ]
        ports.warnings.replace(Kind.CERTIFICATE_UNUSABLE, unusable)

    return Duty(ports, "certificates", look, limits.certificate_look_seconds if has_any else NEVER)


def _expiry(served: Served, node: str, now: Instant) -> Problem | None:
    if served.expires_at is None or now < served.expires_at - limits.warning_ahead_days * limits.day_ms:
        return None
    template = CERTIFICATE_EXPIRES if now < served.expires_at else CERTIFICATE_EXPIRED
    return template.problem(f"{node}:{served.path}", now, node=node, path=served.path, time=time_of(served.expires_at))


class KeyServerProbe:
    """Asks for the default key as an upload does. So it shares their token, their cache and their pause after a
    refused login."""

    def __init__(self, ports: Ports) -> None:
        self._ports: Final = ports
        self._failing_since = 0  # 0: the last probe succeeded
        self._rest_seconds = NEVER if ports.key_server is None else 0.0
        self.duty: Final = Duty(ports, "key-server", self._look, lambda: self._rest_seconds)

    async def _look(self) -> None:
        ports, found = self._ports, []
        assert ports.key_server is not None, "without a key server the duty never wakes"
        try:
            await ports.key_server.wrapping_key(OWN_KEY)
        except NoMajority:  # status says that already, and the key server was not asked
            self._failing_since, self._rest_seconds = 0, limits.key_server_again_seconds
        except Unavailable as error:
            template = _OF_LOGINS.get(type(error), KEY_SERVER_FAILS)
            is_shown = self._failing_since or template is not KEY_SERVER_FAILS  # one lost request needs no person
            self._failing_since = self._failing_since or ports.clock.now()
            if is_shown:
                node = own_name(ports)
                found.append(template.problem(node, self._failing_since, node=node, reason=error))
            self._rest_seconds = limits.key_server_again_seconds
        else:
            self._failing_since, self._rest_seconds = 0, limits.key_server_probe_seconds
        ports.warnings.replace(Kind.KEY_SERVER_FAILS, found)


def identity_providers(ports: Ports, issuers: Issuers) -> Duty:
    """Shows the providers whose keys cannot be refreshed, and retries them. It sleeps while there is none."""

    def show() -> None:
        ports.warnings.replace(
            Kind.IDENTITY_PROVIDER_FAILS, (_of_outage(each, own_name(ports)) for each in issuers.outages())
        )

    async def look() -> None:
        show()
        await issuers.retry_failing()
        show()

    def rest_seconds() -> float:
        is_shown = any(each.kind == Kind.IDENTITY_PROVIDER_FAILS for each in ports.warnings.all())
        return limits.issuer_retry_seconds if is_shown else NEVER

    duty = Duty(ports, "identity-providers", look, rest_seconds, pace_seconds=1.0)
    issuers.on_failure = duty.wake
    return duty


def _of_outage(outage: Outage, node: str) -> Problem:
    template = PROVIDER_KEYS_MISSING if outage.keys_until is None else PROVIDER_KEYS_STALE
    values = {"node": node, "issuer": outage.issuer, "reason": outage.reason, "time": time_of(outage.keys_until or 0)}
    return template.problem(f"{node}:{outage.issuer}", outage.since, **values)


def coding_library(ports: Ports) -> Duty:
    """Warns while this node may have to encode or decode shards without ISA-L. Other nodes never load it."""

    async def look() -> None:
        is_needed = queries.coding_plan(ports.registry.view()) is not None and not is_witness(ports)
        is_slow = is_needed and await trio.to_thread.run_sync(isal.fastest) is reference.multiply
        ports.warnings.replace(Kind.CODING_SLOW, [CODING_SLOW.problem(own_name(ports), node=own_name(ports))] * is_slow)

    return Duty(
        ports, "coding-library", look, limits.coding_library_look_seconds, changes=(SetCodingPlan, DropCodingPlan)
    )
