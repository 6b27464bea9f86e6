"""The frozen record of one node's configuration, and the problems of an invalid one.        Floor: config.

Called by: node, cli. Law: a `NodeConfig` that exists is valid; secrets never appear in its repr.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from ipaddress import IPv4Network, IPv6Network
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from mys3d import limits
from mys3d.config.cluster_settings import AutoEncryption
from mys3d.config.minio_compatibility import Compatibility


class Address(NamedTuple):
    """Where a socket listens."""

    host: str
    port: int

    def __str__(self) -> str:
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class BlobsFolder(NamedTuple):
    """A directory for blobs."""

    path: Path
    capacity_bytes: int | None = None  # None: the size of its file system

    def __str__(self) -> str:
        return str(self.path) if self.capacity_bytes is None else f"{self.path}={self.capacity_bytes}"


@dataclass(frozen=True, slots=True)
class Webhook:
    """A target of events that MinIO's variables define."""

    name: str
    address: str
    token: str = field(repr=False)


@dataclass(frozen=True, slots=True)
class OpenId:
    """The OpenID Connect provider whose users may sign in to the console."""

    issuer: str
    client: str
    role: str  # the ARN of the role that they get
    secret: str = field(default="", repr=False)  # empty: the client needs none
    scopes: str = "openid profile email"
    label: str = ""  # on the button
    userinfo: bool = True  # claims are also fetched from its UserInfo endpoint, if it has one


class Kubernetes(msgspec.Struct, frozen=True):
    """The API server that issues service account tokens, and how this node reads its keys."""

    issuer: str
    token_file: Path | None = None  # None: the requests are anonymous
    ca_file: Path | None = None  # None: the certificate authorities of the system


@dataclass(frozen=True, slots=True)
class Kms:
    """A key server with Vault's transit API."""

    url: str
    key: str = "mys3d"  # for objects whose requests name none
    mount: str = "transit"
    namespace: str = ""
    token: str = field(default="", repr=False)  # empty: the node logs in with the role, or a proxy adds a token
    role_id: str = ""
    secret_id: str = field(default="", repr=False)


@dataclass(frozen=True, slots=True)
class Origin:
    """Where a configuration was read, and what was written there."""

    directory: Path = Path("/")
    toml_name: str = ""
    values: Mapping[str, Any] = field(default_factory=dict, repr=False)  # by setting: its text, or its value in TOML


@dataclass(frozen=True, slots=True)
class NodeConfig:
    """The configuration of one node. `notes` are sentences for the log: which defaults were chosen."""

    data: Path
    registry_path: Path
    blobs: tuple[BlobsFolder, ...]  # at least one
    s3_bind: Address
    admin_bind: Address
    peers_bind: Address
    advertise_host: str  # what other nodes and clients connect to
    endpoint: str  # public S3 URL
    name: str
    zone: str
    capacity_bytes: int | None  # None: the size of the file system
    region: str
    access_key: str | None  # None: generated on the first start
    secret_key: str | None = field(repr=False)  # None exactly when access_key is None
    bucket: str | None  # created at start; None: no bucket
    log_level: str  # debug, info, warning or error
    log_format: str = "text"  # "json": one object a line
    cluster: Mapping[str, Any] = field(default_factory=dict)  # settings of the whole cluster, for its first start
    cluster_defaults: Mapping[str, Any] = field(default_factory=dict)  # the command's, for those that `cluster` lacks
    domains: tuple[str, ...] = ()  # the Host header may be BUCKET.DOMAIN for each
    websites: tuple[str, ...] = ()  # the Host header BUCKET.NAME, or NAME itself, means a website
    machine: str = ""  # which it may share with other nodes; empty: it has one of its own
    is_endpoint_named: bool = False  # False: `endpoint` is made from the address of this machine
    is_region_named: bool = False  # False: `region` is the default
    minio_compatible: bool | None = None  # accept what MinIO accepts and Amazon refuses; None: as the cluster says
    proxies: tuple[IPv4Network | IPv6Network, ...] = ()  # what they say about their clients is believed
    signature_v2: bool = True  # requests, links and forms that are signed in Version 2 are accepted
    admin_endpoint: str | None = None  # where browsers find the console; None: at the host name of their request
    guess_types: bool = True  # guess the content type from the key when the client sends none
    sandbox_pages: bool = False  # browsers run no scripts in pages that are stored as objects
    gateways: int | None = 0  # further processes that serve objects; None: as many as the load needs
    certificate: tuple[Path, Path] | None = None  # chain and key of the S3 port; None: plain HTTP
    admin_tls: bool = False  # https on the admin port
    metrics_token: str | None = field(default=None, repr=False)  # lets Prometheus read the metrics; None: no token does
    metrics_open: bool = False  # anyone who reaches the admin port may read them
    s3_metrics_open: bool = False  # anyone who reaches the S3 port may read those at MinIO's addresses
    webhooks: tuple[Webhook, ...] = ()
    openid: OpenId | None = None  # None: people sign in by password or key
    kubernetes: Kubernetes | None = None  # None: all providers are asked alike
    kms: Kms | None = None  # None: the keys of encrypted objects are in the registry
    minio_kms_secret: bytes = field(default=b"", repr=False)  # the key of MINIO_KMS_SECRET_KEY; empty: there is none
    minio_restrictions: Mapping[str, str] = field(default_factory=dict, repr=False)  # see minio_access.py
    slow_request_ms: int = limits.slow_request_ms  # slower requests have a line in the log; 0: none
    log_keep_entries: int = limits.log_keep_entries  # applied entries of the Raft log kept for nodes that lag a little
    buckets: tuple[tuple[str, str], ...] = ()  # created at start, each with what everyone may do there
    cors_origins: tuple[str, ...] = ()  # pages of these may call STS, and use buckets that have no CORS rules
    apply: Path | None = None  # a file whose buckets, users and keys are added at each start; None: there is none
    peers_bulk: str = "records"  # how blobs travel: in our encrypted records, in "tls", or "plain"
    drives: tuple[tuple[Path, tuple[str, ...]], ...] = ()  # paths, each with the names of the drives below it
    disk_classes: tuple[tuple[Path, str], ...] = ()  # paths, each with "ssd" or "hdd" for the disks below it
    acknowledged: tuple[tuple[Path, tuple[str, ...]], ...] = ()  # paths, each with kinds of warnings to leave out
    direct_writes: bool = True  # large blobs bypass the page cache, where the file system gains by it
    state: Path | None = None  # where this machine notes which directories hold nodes; None: nowhere
    named: tuple[Path, Path] | None = None  # the configured `data` and `registry_path`, while a mirror stands in
    given: tuple[Path, ...] = ()  # the directories that the operator named, unlike remembered ones; empty: all
    accepted_loss: int = 0  # the operator's word: start although the disks may be older than the list of this number
    has_takeover: bool = False  # `data` lies in a volume of MinIO, which the node takes over or has taken over
    is_data_named: bool = True  # False: no directory was given, `data` is the default
    peer_hints: tuple[str, ...] = ()  # where other members may listen, when all have moved; host:port each
    remembered: Mapping[str, object] = field(
        default_factory=dict
    )  # settings that the next start in this directory reuses
    secret_files: tuple[Path, ...] = ()  # made by the operator: configuration with a secret key, the certificate's key
    origin: Origin = field(default=Origin(), compare=False)
    notes: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()  # sentences for the log as well: what should be changed

    def like_minio(self) -> "NodeConfig":
        """The same with the defaults of MinIO, which lets pages of all origins call it."""
        return replace(self, minio_compatible=True, cors_origins=self.cors_origins or ("*",))

    @property
    def compatibility(self) -> Compatibility:
        region = self.region if self.is_region_named else ""
        return Compatibility(self.minio_compatible, region, tuple(sorted(self.cors_origins)))

    @property
    def notable(self) -> tuple[str, ...]:
        """The notes that say more than that a default or a remembered value applies."""
        return tuple(note for note in self.notes if " not set, " not in note and not note.endswith(", as before"))

    @property
    def encrypts_all(self) -> bool:
        return self.cluster.get("auto_encryption") is AutoEncryption.ON

    @property
    def enforced_settings(self) -> dict[str, Any]:
        """The settings of the cluster that every start applies, not only the first."""
        names = ("default_kms_key", *(("auto_encryption",) if self.encrypts_all else ()))
        return {name: self.cluster[name] for name in names if name in self.cluster}

    @property
    def named_data(self) -> Path:
        """The data directory as it is configured. If its disk is lost, `data` is a mirror on another one."""
        return self.named[0] if self.named else self.data

    @property
    def named_registry(self) -> Path:
        return self.named[1] if self.named else self.registry_path

    @property
    def public_endpoint(self) -> str:
        """What clients use, if it was configured: signatures and links count for it. Else empty."""
        return self.endpoint if self.is_endpoint_named else ""

    @property
    def admin_certificate(self) -> tuple[Path, Path] | None:
        """Chain and key of the admin port: those of S3, else the node's own. None: plain HTTP."""
        own = self.data / "tls" / "node.pem", self.data / "tls" / "node.key"
        return (self.certificate or own) if self.admin_tls else None


class Problem(msgspec.Struct, frozen=True):
    """One thing that is wrong, where it was found, and the line itself when it came from a file."""

    where: str
    message: str
    excerpt: str = ""

    def __str__(self) -> str:
        head = f"{self.where}: {self.message}"
        return f"{head}\n{self.excerpt}" if self.excerpt else head


class ConfigurationInvalid(ValueError):
    """The configuration has at least one problem. `problems` lists them all."""

    def __init__(self, problems: tuple[Problem, ...]) -> None:
        count = f"{len(problems)} problem{'s' if len(problems) > 1 else ''}, nothing started."
        super().__init__("\n".join([*map(str, problems), count]))
        self.problems = problems
