"""Every setting, once.        Floor: config (pure). Called by: load.py, the command line, tests of the example file.

Law: a name an operator may write appears in this table and nowhere else; the example file is checked against it.
"""

from dataclasses import dataclass
from typing import Final

from mys3d import limits
from mys3d.cluster_settings import CLUSTER_SETTINGS
from mys3d.config import values


@dataclass(frozen=True, slots=True)
class Setting:
    """One setting: where it may be written, how it is read, and the message when it is invalid."""

    name: str  # of the flag, with hyphens for underscores
    path: str  # table and key in cluster.toml
    read: values.Reader
    expected: str  # completes "must be ..."
    default: str  # as shown to an operator
    ancestor: str = ""  # the name that the ancestor project gave it
    is_secret: bool = False

    @property
    def variable(self) -> str:
        return f"MYS3D_{self.name.upper()}"

    @property
    def flag(self) -> str:
        return f"--{self.name.replace('_', '-')}"


_NAMES: Final = "1 to 63 letters, digits, dots, hyphens or underscores"
_MACHINES: Final = "1 to 253 letters, digits, dots, hyphens or underscores"
_HOSTS: Final = 'a host name or an address such as "10.0.0.1"'
_DOMAINS: Final = 'host names such as "s3.example.org", no name twice'
_SITES: Final = 'host names such as "web.example.org", no name twice'
_NETWORKS: Final = 'addresses or networks such as "10.0.0.5" or "10.0.1.0/24"'
_PORTS: Final = "a whole number from 1 to 65535"
_BOOLS: Final = "true or false"
_ISSUERS: Final = 'a URL such as "https://login.example.org/realms/staff"'
_API_SERVERS: Final = 'an https URL such as "https://kubernetes.default.svc.cluster.local"'
_KEY_SERVERS: Final = 'a URL such as "https://vault.example.org:8200"'
_ROLES: Final = 'the ARN of a role, such as "arn:aws:iam::000000000000:role/staff"'

SETTINGS: Final = (
    Setting("data", "node.data", values.read_path, "a path", "./mys3d-data"),
    Setting("registry", "node.registry", values.read_path, "a path", "registry/ in the data directory", "DB_BOLT_PATH"),
    Setting(
        "blobs",
        "node.blobs",
        values.read_blobs,
        'paths such as "/mnt/a" or "/mnt/a=2TB", no path twice',
        "blobs/ in the data directory",
    ),
    Setting("name", "node.name", values.read_name, _NAMES, "the host name"),
    Setting("zone", "node.zone", values.read_name, _NAMES, "default"),
    Setting("machine", "node.machine", values.read_machine, _MACHINES, "the node has a machine of its own"),
    Setting(
        "capacity",
        "node.capacity",
        values.read_size,
        'a size such as "2TB" or "500GiB"',
        "the size of the file system",
    ),
    Setting("direct_writes", "node.direct_writes", values.read_bool, _BOOLS, "true"),
    Setting("state", "node.state", values.read_path, "a path", "/var/lib/mys3d-nodes, or ~/.local/state/mys3d-nodes"),
    Setting("bind", "node.bind", values.read_host, _HOSTS, "0.0.0.0"),
    Setting("advertise", "node.advertise", values.read_host, _HOSTS, "this machine's address"),
    Setting("port", "s3.port", values.read_first_port, "a whole number from 1 to 65533", "9000", "S3_PORT"),
    Setting(
        "endpoint",
        "s3.endpoint",
        values.read_endpoint,
        'a URL such as "http://s3.example.org:9000"',
        "http://ADVERTISE:PORT",
        "S3_ENDPOINT",
    ),
    Setting("proxies", "s3.proxies", values.read_networks, _NETWORKS, "no proxy is believed"),
    Setting(
        "access_key",
        "s3.access_key",
        values.read_access_key,
        "3 to 128 characters without blanks, slashes or commas",
        "generated at the first start",
        "S3_ACCESSKEY",
    ),
    Setting(
        "secret_key",
        "s3.secret_key",
        values.read_secret_key,
        "8 to 128 visible ASCII characters",
        "generated at the first start",
        "S3_SECRETKEY",
        is_secret=True,
    ),
    Setting("bucket", "s3.bucket", values.read_text, "a bucket name", "no bucket is created", "S3_BUCKET"),
    Setting(
        "buckets",
        "s3.buckets",
        values.read_buckets,
        'bucket names such as "a" or "a:download"',
        "no bucket is created",
    ),
    Setting("apply", "s3.apply", values.read_path, "a path", "nothing is added at start"),
    Setting("region", "s3.region", values.read_region, 'a region such as "us-east-1"', "us-east-1"),
    Setting("minio_compatible", "s3.minio_compatible", values.read_bool, _BOOLS, "true with `mys3d server`"),
    Setting("domain", "s3.domain", values.read_domains, _DOMAINS, "addresses in path style alone"),
    Setting("website_domain", "s3.website_domain", values.read_domains, _SITES, "no bucket is a website"),
    Setting("certificate", "s3.certificate", values.read_path, "a path", "S3 is plain HTTP"),
    Setting("certificate_key", "s3.certificate_key", values.read_path, "a path", "S3 is plain HTTP"),
    Setting("signature_v2", "s3.signature_v2", values.read_bool, _BOOLS, "true"),
    Setting("guess_types", "s3.guess_types", values.read_bool, _BOOLS, "true"),
    Setting("gateways", "s3.gateways", values.read_gateways, f"auto, or 0 to {limits.gateways_max}", "auto"),
    Setting("sandbox_pages", "s3.sandbox_pages", values.read_bool, _BOOLS, "false"),
    Setting(
        "cors_origins",
        "s3.cors_origins",
        values.read_origins,
        'origins such as "https://app.example.org" or "*"',
        "pages of other origins need rules of the bucket",
    ),
    Setting("s3_metrics_open", "s3.metrics_open", values.read_bool, _BOOLS, "false"),
    Setting("admin_bind", "admin.bind", values.read_host, _HOSTS, "127.0.0.1"),
    Setting("admin_port", "admin.port", values.read_port, _PORTS, "s3.port + 1"),
    Setting("admin_tls", "admin.tls", values.read_bool, _BOOLS, "false"),
    Setting(
        "admin_endpoint",
        "admin.endpoint",
        values.read_origin,
        'a URL such as "https://console.example.org"',
        "the host name of S3, at admin.port",
    ),
    Setting(
        "metrics_token",
        "admin.metrics_token",
        values.read_secret_key,
        "8 to 128 visible ASCII characters",
        "no one reads the metrics",
        is_secret=True,
    ),
    Setting("metrics_open", "admin.metrics_open", values.read_bool, _BOOLS, "false"),
    Setting("openid_issuer", "openid.issuer", values.read_issuer, _ISSUERS, "no provider signs people in"),
    Setting("openid_client", "openid.client", values.read_text, "a client id", "no provider signs people in"),
    Setting(
        "openid_secret",
        "openid.secret",
        values.read_text,
        "the secret of the client",
        "the client needs none",
        is_secret=True,
    ),
    Setting("openid_role", "openid.role", values.read_role, _ROLES, "no provider signs people in"),
    Setting(
        "openid_scopes", "openid.scopes", values.read_scopes, 'scopes such as "email groups"', "openid profile email"
    ),
    Setting("openid_label", "openid.label", values.read_text, "a few words", "the host name of the provider"),
    Setting("openid_userinfo", "openid.userinfo", values.read_bool, _BOOLS, "true"),
    Setting("kubernetes_issuer", "kubernetes.issuer", values.read_https_issuer, _API_SERVERS, "none"),
    Setting("kubernetes_token_file", "kubernetes.token_file", values.read_path, "a path", "no token is sent"),
    Setting("kubernetes_ca_file", "kubernetes.ca_file", values.read_path, "a path", "the authorities of the system"),
    Setting("kms_url", "kms.url", values.read_key_server, _KEY_SERVERS, "keys are kept in the registry"),
    Setting("kms_key", "kms.key", values.read_name, _NAMES, "mys3d"),
    Setting("kms_mount", "kms.mount", values.read_mount, 'a path such as "transit"', "transit"),
    Setting("kms_namespace", "kms.namespace", values.read_mount, 'a path such as "admin/team"', "the root namespace"),
    Setting("kms_token", "kms.token", values.read_text, "a token", "no token is sent", is_secret=True),
    Setting("kms_role_id", "kms.role_id", values.read_text, "the id of an AppRole", "the node does not log in"),
    Setting("kms_secret_id", "kms.secret_id", values.read_text, "a secret id", "the role needs none", is_secret=True),
    Setting("peers_port", "peers.port", values.read_port, _PORTS, "s3.port + 2"),
    Setting("peers_bulk", "peers.bulk", values.read_bulk, "records, tls or plain", "records"),
    *(
        Setting(each.name, f"cluster.{each.name}", values.reader_of(each), each.expected, str(each.default) or "none")
        for each in CLUSTER_SETTINGS.values()
    ),
    Setting(
        "log_keep_entries",
        "registry.log_keep_entries",
        values.read_log_entries,
        "a whole number from 0 to 25000",
        "20000",
    ),
    Setting("log_level", "log.level", values.read_log_level, "debug, info, warning or error", "info"),
    Setting("log_format", "log.format", values.read_log_format, "text or json", "text"),
    Setting(
        "slow_request_ms",
        "log.slow_request_ms",
        values.read_slow_request,
        "a whole number from 0 to 3600000, 0 for none",
        str(limits.slow_request_ms),
    ),
)

TABLES: Final = tuple(dict.fromkeys(setting.path.split(".")[0] for setting in SETTINGS))
BY_PATH: Final = {setting.path: setting for setting in SETTINGS}
BY_VARIABLE: Final = {setting.variable: setting for setting in SETTINGS}
BY_ANCESTOR: Final = {setting.ancestor: setting for setting in SETTINGS if setting.ancestor}

# Read by the command line and by the entry point of the image, not by a node. The image sets the last two.
OTHER_VARIABLES: Final = (
    "MYS3D_CONFIG", "MYS3D_TOKEN", "MYS3D_TOKEN_FILE", "MYS3D_TEMPORARY", "MYS3D_DEFAULT_DATA", "MYS3D_ACCOUNT",
)  # fmt: skip

# What the ancestor's README and its example file put where a value belongs, compared without regard to case, and
# what people commonly write in such places. Text in angle brackets is a placeholder too.
PLACEHOLDERS: Final = frozenset(
    {
        "your-s3-endpoint", "your-s3-accesskey", "your-s3-secretkey", "your-minio-bucket",
        "your_s3_endpoint", "your_s3_accesskey", "your_s3_secretkey", "your_minio_bucket",
        "your-access-key", "your-secret-key", "your-bucket", "your-endpoint",
        "your_access_key", "your_secret_key", "your_bucket", "your_endpoint",
        "youraccesskey", "yoursecretkey", "accesskey", "secretkey", "changeme", "change-me", "xxx", "todo",
    }
)  # fmt: skip


def is_placeholder(text: str) -> bool:
    bare = text.strip().lower()
    return bare in PLACEHOLDERS or (bare.startswith("<") and bare.endswith(">"))
