"""The settings that S3 operations obey, in a node and its gateways.        Floor: composition root.

Called by: life, gateways. Law: both make their `Services` here, so they answer alike.
"""

from functools import partial

import msgspec

from mys3d.admin.calls import Endpoint
from mys3d.api.public_host import Mismatches
from mys3d.api.services import Services
from mys3d.auth.issuers import Issuers
from mys3d.auth.vault import Vault
from mys3d.config import Address, NodeConfig
from mys3d.config.minio_compatibility import Compatibility
from mys3d.config.values import origin_of_url
from mys3d.engine.budget import BufferBudget
from mys3d.model.cors import ConsolePlace
from mys3d.ports import Clock, ObjectPorts
from mys3d.web.fetching import fetch, fetch_from_kubernetes


class S3Settings(msgspec.Struct, frozen=True):
    """Fields of `NodeConfig`, without its secrets."""

    region: str
    domains: tuple[str, ...]
    websites: tuple[str, ...]
    public_endpoint: str
    signature_v2: bool
    guess_types: bool
    sandbox_pages: bool
    compatibility: Compatibility
    admin_tls: bool
    admin_bind: Address
    admin_endpoint: str | None
    encrypts_all: bool = False


def settings_of(config: NodeConfig) -> S3Settings:
    return msgspec.convert(config, S3Settings, from_attributes=True)


def issuers_of(config: NodeConfig, clock: Clock) -> Issuers:
    """Of the node itself: gateways hand requests of STS back to it."""
    api = config.kubernetes
    return Issuers(clock, fetch, {} if api is None else {api.issuer: partial(fetch_from_kubernetes, api)})


def services_of(config: S3Settings, ports: ObjectPorts, budget: BufferBudget, vault: Vault) -> Services:
    """What the S3 operations of this node may use, and the settings that they obey."""
    return Services(
        ports,
        budget,
        vault,
        config.region,
        ports.node,
        Issuers(ports.clock, fetch),
        domains=config.domains,
        websites=config.websites,
        endpoint=config.public_endpoint,
        mismatches=Mismatches(config.public_endpoint),
        accepts_v2=config.signature_v2,
        guesses_types=config.guess_types,
        sandboxes_pages=config.sandbox_pages,
        own_compatibility=config.compatibility,
        encrypts_all=config.encrypts_all,
        console=ConsolePlace(
            "https" if config.admin_tls else "http", config.admin_bind.port, origin_of_url(config.admin_endpoint or "")
        ),
    )


def endpoint_of(config: NodeConfig) -> Endpoint:
    scheme = "https" if config.certificate else "http"
    return Endpoint(config.public_endpoint, scheme, config.s3_bind.port, config.region)
