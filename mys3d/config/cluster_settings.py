"""The settings of a whole cluster.

Invariant: a setting is defined here once, with its default, its bounds and its effect; cluster.toml, the environment,
`mys3d settings`, the admin API, the registry and the reference page follow. These hold for every node alike, so they
are a registry record: configuration seeds it at the first start only. New fields come at the end, with the default that
older rows mean.
"""

import enum
import re
from collections.abc import Mapping
from typing import Annotated, Final, get_args, get_type_hints

import msgspec

from mys3d import limits
from mys3d.config.maintenance_window import Window, parse_window
from mys3d.messages import Message

WINDOW: Final = "maintenance_window"
_ORIGINS: Final = "minio_origins"
_ORIGIN_LIST: Final = re.compile(rf"[!-~]{{0,{limits.cors_bytes_max}}}")
_KEY_NAME: Final = re.compile(r"[A-Za-z0-9_.-]{0,128}")  # of the other settings that are texts


class AuditReads(enum.StrEnum):
    """Whether the audit log has a line for each request that only reads."""

    OFF = "off"
    ON = "on"


class WriteQuorum(enum.StrEnum):
    """How many durable copies acknowledge a write."""

    MAJORITY = "majority"  # of the homes: 2 of 3
    ALL = "all"


class SingleMachineWrites(enum.StrEnum):
    """Whether one of two storage machines acknowledges writes while the other is down."""

    OFF = "off"
    ON = "on"


class AutoEncryption(enum.StrEnum):
    """Whether every new object is encrypted."""

    OFF = "off"
    ON = "on"


class ErasureCoding(enum.StrEnum):
    """Whether large blobs are stored as shards instead of copies."""

    OFF = "off"
    ON = "on"


class DiskTiering(enum.StrEnum):
    """Whether a node with SSDs and hard disks uses them for different data."""

    OFF = "off"
    ON = "on"


class DropLeadingSlash(enum.StrEnum):
    """Whether new buckets ignore slashes at the start of a key."""

    OFF = "off"
    ON = "on"


class MinioAccess(enum.StrEnum):
    """Whether the cluster allows no more than MinIO does."""

    OFF = "off"
    ON = "on"


class RootAccess(enum.StrEnum):
    """Whether root's access key and service accounts are accepted."""

    OFF = "off"
    ON = "on"


class MinioCompatible(enum.StrEnum):
    """Whether nodes without their own setting treat regions, role ARNs and CORS as MinIO does."""

    OFF = "off"
    ON = "on"


class MinioHabits(enum.StrEnum):
    """Whether requests get MinIO's answer where Amazon's differs."""

    OFF = "off"
    ON = "on"


class About(msgspec.Struct, frozen=True):
    """What a setting does, and its valid values. Stored rows are not checked against it, so bounds may become
    narrower."""

    meaning: str
    least: int = 0  # of a number
    most: int = 0
    wrong: str = ""  # the message for a number out of bounds; the same in all releases
    is_for_tests: bool = False  # the console neither offers nor accepts it
    is_inherited: bool = False  # it comes from a setting of nodes, so it has no key or variable of its own


class ClusterSettings(msgspec.Struct, frozen=True, array_like=True):
    """The row of settings. Without one, the defaults hold."""

    format: int = 1
    write_quorum: Annotated[
        WriteQuorum,
        About(
            "`majority`: a write is acknowledged when 2 of 3 copies are on disk; it waits for the third, but not for "
            "long. `all`: it waits for every copy, so one node that is down stops writes unless a fourth takes its "
            "place"
        ),
    ] = WriteQuorum.MAJORITY
    straggler_ms: Annotated[
        int,
        About(
            "how long a write waits for the last copy once the others are on disk; for a node that is usually fast, "
            "four times its usual time if that is less",
            least=1,
            most=10_000,
            wrong="a straggler of {} ms",
        ),
    ] = 250
    gc_period_ms: Annotated[
        int,
        About(
            "the period of garbage collection. Deleted objects free their space one to two periods later",
            least=100,  # for tests; a write has to be committed within a period of its pushes
            most=24 * 3600 * 1000,
            wrong="a gc period of {} ms",
        ),
    ] = 600_000
    dead_after_ms: Annotated[
        int,
        About(
            "a Raft voter that is unreachable for this long loses its vote to another node, if one has the log. "
            "It returns as a learner, and keeps its partitions until `rebuild_after_ms`. With erasure coding, "
            "the shards of a failed disk are rebuilt on the other disks after this time",
            least=500,  # below that, an election looks like a death
            most=24 * 3600 * 1000,
            wrong="dead after {} ms",
        ),
    ] = 60_000  # a restart takes seconds, a reboot a minute
    audit_reads: Annotated[
        AuditReads,
        About(
            "`on`: the audit log has a line for every request that reads, too. Writes, deletions, refusals and admin "
            "calls always have one"
        ),
    ] = AuditReads.OFF
    day_ms: Annotated[
        int,
        About(
            "for tests only: the length of the days that the rules of buckets count. A shorter day deletes objects "
            "sooner, in every bucket. Object locks always count real days",
            least=100,
            most=24 * 3600 * 1000,
            is_for_tests=True,
        ),
    ] = 24 * 3600 * 1000
    small_body_bytes: Annotated[
        int,
        About(
            "in a cluster of up to three nodes, objects up to this size are sent with their metadata, which saves "
            "one round of syncs. 0 turns this off",
            most=limits.carried_bytes_max,
        ),
    ] = limits.carried_bytes_max
    rebuild_after_ms: Annotated[
        int,
        About(
            "once a node has been down for this long, the other nodes rebuild its copies if they are at least three "
            "and have room. Maintenance suspends it. 0: never",
            most=30 * 24 * 3600 * 1000,
        ),
    ] = 30 * 60 * 1000  # longer than a reboot with a file system check
    repair_bytes_per_second: Annotated[
        int,
        About(
            "the bandwidth that each node may use to fetch copies, for repair and rebalancing. 0: no limit", most=2**40
        ),
    ] = 0
    survive: Annotated[
        int,
        About(
            "how many simultaneous failures lose no data. With fewer than three machines, extra copies go to other "
            "disks; with 0, each machine keeps one copy. With erasure coding it sets the parity. A new cluster starts "
            "with 1 on two or three disks, and 2 on more. `mys3d survive` shows the cost of a change first",
            most=limits.replicas_max - 1,
        ),
    ] = 0
    single_machine_writes: Annotated[
        SingleMachineWrites,
        About(
            "`on`: in a cluster of two machines and a witness, one machine acknowledges writes while the other is "
            "down. Until that one returns, they are on one machine only. It never applies with `write_quorum=all`"
        ),
    ] = SingleMachineWrites.OFF
    event_backlog_max: Annotated[
        int,
        About(
            "how many events may wait for one target. Beyond it, the oldest event is dropped for each new one, and "
            "`mys3d status` reports the loss",
            least=1,
            most=10**9,
        ),
    ] = 500_000
    auto_encryption: Annotated[
        AutoEncryption,
        About(
            "`on`: new objects are encrypted even if neither their request nor their bucket asks for it, with "
            "`default_kms_key` if there is one, and otherwise with SSE-S3"
        ),
    ] = AutoEncryption.OFF
    default_kms_key: Annotated[
        str,
        About(
            "the key for SSE-KMS when neither the request nor its bucket names one. The key ring creates the key that "
            "is named here on first use; in a key server you create it. Empty: `kms.key` with a key server, and "
            "otherwise `aws/s3`, which you create"
        ),
    ] = ""
    erasure_coding: Annotated[
        ErasureCoding,
        About(
            "`on`: data above 512 KiB is stored as data and parity shards that survive `survive` failures, wherever "
            "that takes less space than copies. `off` converts it back to copies. A new single machine with several "
            "disks starts with `on`. `mys3d survive` shows the effects of a change first"
        ),
    ] = ErasureCoding.OFF
    erasure_coding_after_ms: Annotated[
        int,
        About(
            "how long new data keeps its copies before it is erasure-coded in the background, so that short-lived "
            "data is never coded",
            most=30 * 24 * 3600 * 1000,
        ),
    ] = 3600 * 1000
    maintenance_window: Annotated[
        str,
        About(
            "the hours of each day in which the scrub, garbage collection and other routine work may use the disks, "
            "with a time zone: `02:00-06:00 Europe/Berlin`. Repair, and freeing a disk that is nearly full, never "
            "wait for it. Empty: routine work is spread over the whole day"
        ),
    ] = ""
    disk_tiering: Annotated[
        DiskTiering,
        About(
            "`on`: a node with both SSDs and hard disks keeps its metadata and data of up to 512 KiB on the SSDs, and "
            "larger data on the hard disks, as far as `survive` allows. A new cluster starts with `on` if its first "
            "node has both. `mys3d disk tiering` shows the effects of a change first"
        ),
    ] = DiskTiering.OFF
    drop_leading_slash: Annotated[
        DropLeadingSlash,
        About(
            "`on`: every new bucket ignores slashes at the start of a key, as MinIO does, so `/a` and `a` are one "
            "object. Existing buckets do not change"
        ),
    ] = DropLeadingSlash.OFF
    minio_access: Annotated[
        MinioAccess,
        About(
            "`on`: as in MinIO, new ACLs are ignored, new bucket policies concern unsigned requests only, and a start "
            "follows a changed root key and MinIO's variables that restrict access. A cluster that takes over "
            "MinIO's volume starts with `on`"
        ),
    ] = MinioAccess.OFF
    root_access: Annotated[
        RootAccess,
        About(
            "`off`: root's access key, its sessions and its service accounts are refused. `mys3d settings` on the "
            "machine of a node still works. With `minio_access`, MINIO_API_ROOT_ACCESS sets it"
        ),
    ] = RootAccess.ON
    minio_habits: Annotated[
        MinioHabits,
        About(
            "`on`: MinIO's answers replace Amazon's where programs depend on them. For example, an unsigned `GET /` "
            "gets 403, and a public bucket accepts unsigned multipart uploads. A cluster that `mys3d server` creates "
            "starts with `on`"
        ),
    ] = MinioHabits.OFF
    minio_compatible: Annotated[
        MinioCompatible,
        About(
            "`on`: nodes without their own `s3.minio_compatible` treat regions, role ARNs and CORS as MinIO does",
            is_inherited=True,
        ),
    ] = MinioCompatible.OFF
    minio_region: Annotated[
        str,
        About("the `s3.region` that nodes inherit with `minio_compatible`. Empty: any region", is_inherited=True),
    ] = ""
    minio_origins: Annotated[
        str,
        About("the `s3.cors_origins` that nodes inherit with `minio_compatible`, with commas", is_inherited=True),
    ] = "*"
    minio_kms_fingerprint: Annotated[
        str,
        About(
            "identifies the MINIO_KMS_SECRET_KEY that encrypted objects need. With `minio_access`, the first node "
            "that has such a key sets it, and a node without that key encrypts nothing",
            is_inherited=True,
        ),
    ] = ""

    @property
    def has_minio_access(self) -> bool:
        return self.minio_access is MinioAccess.ON

    @property
    def drops_leading_slash(self) -> bool:
        return self.drop_leading_slash is DropLeadingSlash.ON

    @property
    def is_tiered(self) -> bool:
        return self.disk_tiering is DiskTiering.ON

    @property
    def window(self) -> Window | None:
        """None: routine work may use the disks at any time."""
        return parse_window(self.maintenance_window)


class ClusterSetting(msgspec.Struct, frozen=True):
    """One field of the record."""

    name: str
    kind: type[int] | type[str]
    default: object
    about: About

    @property
    def expected(self) -> str:
        """What it may be, in words."""
        if issubclass(self.kind, enum.StrEnum):
            return " or ".join(self.kind)
        if self.name == WINDOW:
            return "HH:MM-HH:MM and a time zone, or nothing"
        if self.name == _ORIGINS:
            return "origins with commas and no blanks between them"
        if self.kind is str:
            return "up to 128 letters, digits and _ . -"
        unit = " milliseconds" if self.name.endswith("_ms") else ""
        return f"{self.about.least} to {self.about.most}{unit}"


def _settings() -> dict[str, ClusterSetting]:
    defaults, found = ClusterSettings(), {}
    for name, hint in get_type_hints(ClusterSettings, include_extras=True).items():
        if name != "format":
            kind, about = get_args(hint)
            found[name] = ClusterSetting(name, kind, getattr(defaults, name), about)
    return found


CLUSTER_SETTINGS: Final[Mapping[str, ClusterSetting]] = _settings()
# Those that `cluster.toml` and variables give to a new cluster.
CONFIGURED_SETTINGS: Final = tuple(name for name, each in CLUSTER_SETTINGS.items() if not each.about.is_inherited)


def fault_of(name: str, value: object) -> str:
    """Why a setting cannot have this value; empty: it can."""
    about = CLUSTER_SETTINGS[name].about
    if name == WINDOW:
        return f"{name} is {CLUSTER_SETTINGS[name].expected}" if value and not parse_window(str(value)) else ""
    pattern = _ORIGIN_LIST if name == _ORIGINS else _KEY_NAME
    if CLUSTER_SETTINGS[name].kind is str and not pattern.fullmatch(str(value)):
        return f"{name} is {CLUSTER_SETTINGS[name].expected}"
    if not isinstance(value, int) or about.least <= value <= about.most:
        return ""
    return about.wrong.format(value) or f"{name} is {CLUSTER_SETTINGS[name].expected}, not {value}"


def risks_of_writes(changes: Mapping[str, object]) -> list[Message]:
    """What these new values mean for later writes. They have no plan, because they remove no stored copy."""
    risks = []
    if changes.get("write_quorum") == WriteQuorum.MAJORITY:
        risks.append(Message("survive.risk-of-majority"))
    if changes.get("single_machine_writes") == SingleMachineWrites.ON:
        risks.append(Message("survive.risk-of-single-machine"))
    return risks
