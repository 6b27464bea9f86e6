"""Every setting, once.        Floor: config (pure). Called by: load.py, the command line, tests of the example file.

Law: a name an operator may write appears in this table and nowhere else; the example file is checked against it.
The comment above a setting is its meaning: `make docs` copies it to the manual and to the example file.
"""

from typing import Final

import msgspec

from mys3d import limits
from mys3d.config import values
from mys3d.config.cluster_settings import CLUSTER_SETTINGS, CONFIGURED_SETTINGS


class Setting(msgspec.Struct, frozen=True):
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
    # The data directory. It holds everything that belongs to one node.
    Setting("data", "node.data", values.read_path, "a path", "./mys3d-data"),
    # The directory of the registry, which holds all metadata.
    Setting("registry", "node.registry", values.read_path, "a path", "registry/ in the data directory", "DB_BOLT_PATH"),
    # The directories for object data, one for each disk. `PATH=SIZE` sets the capacity of one. See
    # docs/operate/disks.md.
    Setting(
        "blobs",
        "node.blobs",
        values.read_blobs,
        'paths such as "/mnt/a" or "/mnt/a=2TB", no path twice',
        "blobs/ in the data directory",
    ),
    # The name of the node in `mys3d status` and in commands.
    Setting("name", "node.name", values.read_name, _NAMES, "the host name"),
    # The failure domain of the node, such as a rack, a room or a site. Copies are spread over zones first.
    Setting("zone", "node.zone", values.read_name, _NAMES, "default"),
    # The physical machine. Give nodes that share one the same value, so that copies go to different machines.
    Setting("machine", "node.machine", values.read_machine, _MACHINES, "the node has a machine of its own"),
    # How much the node may store. Once it holds this much, it accepts no new blobs.
    Setting(
        "capacity",
        "node.capacity",
        values.read_size,
        'a size such as "2TB" or "500GiB"',
        "the size of the file system",
    ),
    # The drives below directories, where the node cannot see them. Directories with a name in common count as one disk.
    # See docs/deploy/hardware.md.
    Setting(
        "drives",
        "node.drives",
        values.read_drives,
        'paths with names of drives, such as "/mnt/a=one" or "/mnt/pool=one+two", no path twice',
        "the drives that the system reports",
    ),
    # Which directories are on SSDs and which on hard disks, where the system does not say it or is wrong. Virtual and
    # USB disks often claim to rotate. See docs/deploy/hardware.md.
    Setting(
        "disk_classes",
        "node.disk_classes",
        values.read_disk_classes,
        'paths with ssd or hdd, such as "/mnt/a=ssd" or "/mnt/pool=hdd", no path twice',
        "the classes that the system reports",
    ),
    # Warnings about the host that you have dealt with, each for the directories below a path. The kinds are
    # syncs-unsafe, backup-unsafe and disk-unmounted. See docs/reference/hosts.md.
    Setting(
        "acknowledged",
        "node.acknowledged",
        values.read_acknowledged,
        'paths with syncs-unsafe, backup-unsafe or disk-unmounted, such as "/mnt/usb=syncs-unsafe", no path twice',
        "none",
    ),
    # Write large blobs with direct I/O on ext4 and XFS. If false, all writes go through the page cache.
    Setting("direct_writes", "node.direct_writes", values.read_bool, _BOOLS, "true"),
    # The directory in which this machine records which directories hold nodes. Keep it on another disk than theirs.
    Setting("state", "node.state", values.read_path, "a path", "/var/lib/mys3d-nodes, or ~/.local/state/mys3d-nodes"),
    # The address on which the S3 port and the peer port listen.
    Setting("bind", "node.bind", values.read_host, _HOSTS, "0.0.0.0"),
    # The address that other nodes connect to.
    Setting("advertise", "node.advertise", values.read_host, _HOSTS, "this machine's address"),
    # The port of the S3 API.
    Setting("port", "s3.port", values.read_first_port, "a whole number from 1 to 65533", "9000", "S3_PORT"),
    # The public URL of the S3 API. Signatures for its host are accepted, and presigned URLs use it. See
    # docs/deploy/behind-a-proxy.md.
    Setting(
        "endpoint",
        "s3.endpoint",
        values.read_endpoint,
        'a URL such as "http://s3.example.org:9000"',
        "http://ADVERTISE:PORT",
        "S3_ENDPOINT",
    ),
    # Trusted reverse proxies. Only their `Forwarded` and `X-Forwarded-*` headers are used.
    Setting("proxies", "s3.proxies", values.read_networks, _NETWORKS, "none"),
    # Root's access key. Set it together with its secret, or set neither. Only the first start of a cluster uses them,
    # unless it has `minio_access`; generated ones are saved in the file `credentials` of the data directory.
    Setting(
        "access_key",
        "s3.access_key",
        values.read_access_key,
        "3 to 128 characters without commas",
        "generated at the first start",
        "S3_ACCESSKEY",
    ),
    # Root's secret key. It is safer in the environment than in a file.
    Setting(
        "secret_key",
        "s3.secret_key",
        values.read_secret_key,
        "8 to 256 bytes of text",
        "generated at the first start",
        "S3_SECRETKEY",
        is_secret=True,
    ),
    # A bucket that is created at start if it is missing.
    Setting("bucket", "s3.bucket", values.read_text, "a bucket name", "none", "S3_BUCKET"),
    # More buckets to create at start. `NAME:download` allows anonymous reads, `NAME:upload` anonymous writes, and
    # `NAME:public` both.
    Setting(
        "buckets",
        "s3.buckets",
        values.read_buckets,
        'bucket names such as "a" or "a:download"',
        "none",
    ),
    # A file of buckets, users and keys. Each start applies it. See docs/deploy/apply.md.
    Setting("apply", "s3.apply", values.read_path, "a path", "none"),
    # The region that clients sign their requests for. Only the first start of a cluster uses it.
    Setting("region", "s3.region", values.read_region, 'a region such as "us-east-1"', "us-east-1"),
    # Treat regions, role ARNs and CORS as MinIO does. See docs/reference/minio.md.
    Setting(
        "minio_compatible",
        "s3.minio_compatible",
        values.read_bool,
        _BOOLS,
        "true with `mys3d server`, and otherwise the cluster's `minio_compatible`",
    ),
    # Domains for virtual-hosted-style requests to `BUCKET.DOMAIN`. You have to create the DNS records.
    Setting("domain", "s3.domain", values.read_domains, _DOMAINS, "none: path-style requests only"),
    # Domains for static websites: `BUCKET.DOMAIN` serves the website of that bucket. See docs/use/website.md.
    Setting("website_domain", "s3.website_domain", values.read_domains, _SITES, "none"),
    # The TLS certificate chain in PEM, which turns on HTTPS on the S3 port. It is reloaded when the file changes.
    Setting("certificate", "s3.certificate", values.read_path, "a path", "none: plain HTTP"),
    # The private key of the certificate, in PEM.
    Setting("certificate_key", "s3.certificate_key", values.read_path, "a path", "none: plain HTTP"),
    # Accept Signature Version 2. If false, requests, presigned URLs and POST forms must use Version 4.
    Setting("signature_v2", "s3.signature_v2", values.read_bool, _BOOLS, "true"),
    # Guess a missing `Content-Type` from the key, so that photo.jpg is `image/jpeg`. Amazon S3 does not do this.
    Setting("guess_types", "s3.guess_types", values.read_bool, _BOOLS, "true"),
    # The number of gateways: worker processes with which the node uses more cores. `auto` starts them under load.
    Setting("gateways", "s3.gateways", values.read_gateways, f"auto, or 0 to {limits.gateways_max}", "auto"),
    # Prevent browsers from running scripts in stored HTML, SVG and XML. The default is `true` if `admin.endpoint` has
    # a path, unless `s3.endpoint` is at another origin.
    Setting("sandbox_pages", "s3.sandbox_pages", values.read_bool, _BOOLS, "false"),
    # Origins whose web pages may call STS, and use buckets that have no CORS rules. `*` allows all origins.
    Setting(
        "cors_origins",
        "s3.cors_origins",
        values.read_origins,
        'origins such as "https://app.example.org" or "*"',
        "none, but `*` with `s3.minio_compatible`",
    ),
    # Serve the MinIO-compatible metrics on the S3 port without a token.
    Setting("s3_metrics_open", "s3.metrics_open", values.read_bool, _BOOLS, "false"),
    # The address on which the admin port listens. A data directory of release 0.1 defaults to `node.bind`.
    Setting("admin_bind", "admin.bind", values.read_host, _HOSTS, "127.0.0.1"),
    # The port of the console, the admin API and `/metrics`.
    Setting("admin_port", "admin.port", values.read_port, _PORTS, "s3.port + 1"),
    # Use HTTPS on the admin port, with `s3.certificate` or else with the node's own certificate.
    Setting("admin_tls", "admin.tls", values.read_bool, _BOOLS, "false"),
    # The public URL of the console, with its path if a proxy serves it under one. Prefer a host name that serves no
    # objects.
    Setting(
        "admin_endpoint",
        "admin.endpoint",
        values.read_console_url,
        'a URL such as "https://console.example.org"',
        "the host name of S3, at admin.port",
    ),
    # The bearer token with which Prometheus reads the metrics. Use the same one on every node.
    Setting(
        "metrics_token",
        "admin.metrics_token",
        values.read_bearer_token,
        "8 to 128 visible ASCII characters",
        "none: scrapes are refused",
        is_secret=True,
    ),
    # Serve `/metrics` on the admin port without a token.
    Setting("metrics_open", "admin.metrics_open", values.read_bool, _BOOLS, "false"),
    # The issuer URL of the provider, exactly as the provider reports it.
    Setting("openid_issuer", "openid.issuer", values.read_issuer, _ISSUERS, "none"),
    # The client ID of the console at the provider.
    Setting("openid_client", "openid.client", values.read_text, "a client id", "none"),
    # The client secret. A public client has none.
    Setting(
        "openid_secret",
        "openid.secret",
        values.read_text,
        "the secret of the client",
        "none",
        is_secret=True,
    ),
    # The role that users assume when they sign in. It determines their permissions.
    Setting("openid_role", "openid.role", values.read_role, _ROLES, "none"),
    # The scopes that the console requests.
    Setting(
        "openid_scopes", "openid.scopes", values.read_scopes, 'scopes such as "email groups"', "openid profile email"
    ),
    # The name of the provider on the sign-in button.
    Setting("openid_label", "openid.label", values.read_text, "a few words", "the host name of the provider"),
    # Also read claims from the provider's UserInfo endpoint. If false, only those of the ID token are used.
    Setting("openid_userinfo", "openid.userinfo", values.read_bool, _BOOLS, "true"),
    # The issuer of the service account tokens, if that is the API server of Kubernetes.
    Setting("kubernetes_issuer", "kubernetes.issuer", values.read_https_issuer, _API_SERVERS, "none"),
    # A file with the token for reading the signing keys of this issuer. It is sent to no other server.
    Setting("kubernetes_token_file", "kubernetes.token_file", values.read_path, "a path", "none"),
    # The certificate authority of the API server, in PEM.
    Setting(
        "kubernetes_ca_file", "kubernetes.ca_file", values.read_path, "a path", "the system's certificate authorities"
    ),
    # The URL of the key server that holds the encryption keys.
    Setting("kms_url", "kms.url", values.read_key_server, _KEY_SERVERS, "none: keys are kept in the registry"),
    # The key in that server for SSE-S3, and for SSE-KMS if no request, bucket or `default_kms_key` names one.
    Setting("kms_key", "kms.key", values.read_name, _NAMES, "mys3d"),
    # The mount path of the transit engine.
    Setting("kms_mount", "kms.mount", values.read_mount, 'a path such as "transit"', "transit"),
    # The Vault namespace.
    Setting("kms_namespace", "kms.namespace", values.read_mount, 'a path such as "admin/team"', "the root namespace"),
    # A Vault token. It is used until Vault refuses it, and is never renewed.
    Setting("kms_token", "kms.token", values.read_text, "a token", "none", is_secret=True),
    # The role ID of an AppRole. The node logs in with it, and again whenever its token has expired.
    Setting("kms_role_id", "kms.role_id", values.read_text, "the id of an AppRole", "none"),
    # The secret ID of that AppRole.
    Setting("kms_secret_id", "kms.secret_id", values.read_text, "a secret id", "none", is_secret=True),
    # The key of MINIO_KMS_SECRET_KEY, without its name. It opens the users on MinIO's volume. With `minio_access`, new
    # encrypted objects cannot be read without it, so every node needs it.
    Setting("minio_kms_secret", "kms.minio_secret", values.read_key, "32 bytes in Base64", "none", is_secret=True),
    # The port for connections between nodes, which use TLS.
    Setting("peers_port", "peers.port", values.read_port, _PORTS, "s3.port + 2"),
    # How object data travels between nodes: in large encrypted `records`, in standard `tls`, or unencrypted with
    # `plain`. See docs/deploy/tls.md.
    Setting("peers_bulk", "peers.bulk", values.read_bulk, "records, tls or plain", "records"),
    *(
        Setting(each.name, f"cluster.{each.name}", values.reader_of(each), each.expected, str(each.default) or "none")
        for each in CLUSTER_SETTINGS.values()
        if each.name in CONFIGURED_SETTINGS
    ),
    # How many Raft log entries are kept for nodes that lag. A node that is further behind fetches a snapshot.
    Setting(
        "log_keep_entries",
        "registry.log_keep_entries",
        values.read_log_entries,
        "a whole number from 0 to 25000",
        "20000",
    ),
    # The lowest level that is logged.
    Setting("log_level", "log.level", values.read_log_level, "debug, info, warning or error", "info"),
    # The format of the log. `json` writes one object per line, for log collectors.
    Setting("log_format", "log.format", values.read_log_format, "text or json", "text"),
    # Log each request that keeps its client waiting for this many milliseconds.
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
    "MYS3D_PROFILE",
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
