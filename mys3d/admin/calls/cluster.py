"""Calls about the cluster: its nodes, settings, damage and backups."""

from typing import Annotated, Optional, cast

import msgspec
from msgspec import Meta

from mys3d.admin.calls.table import Request, Right, call
from mys3d.config.cluster_settings import CLUSTER_SETTINGS, ClusterSetting, ClusterSettings
from mys3d.messages import Message


class NewJoinToken(msgspec.Struct, frozen=True):
    token: str
    expires_at: int
    notes: tuple[Message, ...] = ()  # what to know before a machine joins with it


@call("token", Right.SECRETS, changes_machines=True)
class NewToken(Request[NewJoinToken], frozen=True):
    """Make a join token, which admits one node within an hour."""

    replace: Annotated[str, Meta(description="The name or id of a dead member that the new node replaces.")] = ""


class ConsoleLink(msgspec.Struct, frozen=True):
    link: str


@call("console-link", Right.SECRETS)
class NewConsoleLink(Request[ConsoleLink], frozen=True):
    """Make a link that signs in to the console once, as root, within a day."""


class Endpoint(msgspec.Struct, frozen=True):
    """Where clients reach S3."""

    url: str = ""  # `s3.endpoint`; empty: it is not set, so they use the host of the admin port with the next two
    scheme: str = "http"
    port: int = 0
    region: str = ""


@call("endpoint", Right.READ, needs_majority=False)
class ShowEndpoint(Request[Endpoint], frozen=True):
    """Show where clients reach the S3 port of this node."""


# By name, because each release has other settings, and a listing shows exactly those of the node.
SettingValues = dict[str, int | str]


def _setting(setting: ClusterSetting) -> tuple[str, object, None]:
    kind: object = setting.kind
    if setting.kind is int:
        kind = Annotated[int, Meta(ge=setting.about.least, le=setting.about.most)]
    words = setting.about.meaning
    return setting.name, Annotated[Optional[kind], Meta(description=f"{words[:1].upper()}{words[1:]}.")], None  # noqa: UP045 # it is made of a value


def typed_settings(values: SettingValues) -> ClusterSettings:
    """The settings of a node of this release, for code that reads particular ones."""
    return msgspec.convert([ClusterSettings().format, *(values[name] for name in CLUSTER_SETTINGS)], ClusterSettings)


Settings = cast(
    "type[Request[SettingValues]]",
    msgspec.defstruct(
        "Settings",
        [_setting(each) for each in CLUSTER_SETTINGS.values()],
        bases=(Request,),
        namespace={
            "__doc__": "Change settings of the whole cluster, and show all of them.",
            "__orig_bases__": (Request[SettingValues],),  # as a class statement sets it, for `response_type`
        },
        frozen=True,
    ),
)
call("settings", Right.CHANGE, reads=lambda request: request == Settings())(Settings)


class RotatedClusterKeys(msgspec.Struct, frozen=True):
    generation: int
    away: tuple[str, ...]  # names of members that will get the keys later


@call("rotate", Right.CHANGE)
class RotateKeys(Request[RotatedClusterKeys], frozen=True):
    """Rotate the cluster key, admin token and certificate authority."""


class BackupHold(msgspec.Struct, frozen=True, omit_defaults=True):
    """The last three fields describe the snapshot of the registry. None: no snapshot was requested."""

    seconds: int
    snapshot: int | None = None
    index: int | None = None
    files: list[tuple[str, int]] | None = None  # name and length


@call("backup-hold", Right.READ)
class HoldBackup(Request[BackupHold], frozen=True):
    """Keep every blob for some minutes more, so that a backup can copy it."""

    freezes: Annotated[bool, Meta(description="Also take a snapshot of the registry.")] = False


@call("backup-rows", Right.SECRETS, reads=lambda _: True, has_bytes=True)
class ReadRows(Request[bytes], frozen=True):
    """Read bytes [start, stop) of a file of a registry snapshot."""

    snapshot: Annotated[int, Meta(description="The `snapshot` that backup-hold returned.")]
    file: Annotated[int, Meta(description="The number of the file, from 0.")]
    start: Annotated[int, Meta(description="The first byte.")]
    stop: Annotated[int, Meta(description="The byte after the last one.")]


class BlobPositions(msgspec.Struct, frozen=True):
    """A number for each blob, which sorts them in the order of the node's hard disks. 0: it is on none of them.

    Empty if the node has no hard disk."""

    positions: list[int]


@call("backup-positions", Right.READ)
class LocateBlobs(Request[BlobPositions], frozen=True):
    """Find the order in which the node reads some blobs fastest."""

    digests: Annotated[tuple[str, ...], Meta(description="The hexadecimal digests of up to 500 blobs.")]


@call("backup-blobs", Right.READ, has_bytes=True)
class ReadBlobs(Request[bytes], frozen=True):
    """Read several blobs, concatenated."""

    blobs: Annotated[
        tuple[tuple[str, int], ...], Meta(description="The hexadecimal digest and the length of each blob.")
    ]
