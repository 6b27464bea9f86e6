"""Calls about the cluster: its nodes, settings, damage and backups.        Floor: admin (pure)."""

import enum
from typing import Annotated, Any, Optional, cast

import msgspec
from msgspec import Meta

from mys3d.admin.calls.table import Node, Request, Right, ThisNode, call
from mys3d.cluster_settings import CLUSTER_SETTINGS, ClusterSetting
from mys3d.model.scrub import ScrubAction


@call("status", Right.READ, needs_majority=False, method="GET")
class Status(Request[Any], frozen=True):
    """Show the nodes, the copies, and what can be lost now."""


@call("token", Right.SECRETS)
class NewToken(Request[Any], frozen=True):
    """Make a join token, which admits one node within an hour."""

    replace: Annotated[str, Meta(description="The name or id of a dead member that the new node replaces.")] = ""


@call("console-link", Right.SECRETS)
class NewConsoleLink(Request[Any], frozen=True):
    """Make a link that signs in to the console once, as root, within a day."""


def _setting(setting: ClusterSetting) -> tuple[str, object, None]:
    kind: object = setting.kind
    if setting.kind is int:
        kind = Annotated[int, Meta(ge=setting.about.least, le=setting.about.most)]
    words = setting.about.meaning
    return setting.name, Annotated[Optional[kind], Meta(description=f"{words[:1].upper()}{words[1:]}.")], None  # noqa: UP045 # it is made of a value


Settings = cast(
    "type[Request[Any]]",
    msgspec.defstruct(
        "Settings",
        [_setting(each) for each in CLUSTER_SETTINGS.values()],
        bases=(Request,),
        namespace={"__doc__": "Change settings of the whole cluster, and show all of them."},
        frozen=True,
    ),
)
call("settings", Right.CHANGE, reads=lambda request: request == Settings())(Settings)


@call("rotate", Right.CHANGE)
class RotateKeys(Request[Any], frozen=True):
    """Rotate the cluster key, admin token and certificate authority."""


@call("doctor", Right.READ)
class Examine(Request[Any], frozen=True):
    """Check the registry of this node, compare it with the others, and list objects without a good copy."""


@call("lost", Right.CHANGE, reads=lambda request: not request.give_up)
class Lost(Request[Any], frozen=True):
    """List the objects without a good copy, or give them up."""

    give_up: Annotated[
        str,
        Meta(
            description="To delete them: the `fingerprint` of the response that listed them. Without it, they are only "
            "listed."
        ),
    ] = ""


@call("scrub", Right.CHANGE, reads=lambda request: request.action is ScrubAction.STATUS)
class Scrub(Request[Any], frozen=True):
    """Verify all stored data, and repair bit rot."""

    action: Annotated[ScrubAction, Meta(description="What to do. A pause ends after a day.")]
    node: Annotated[str | None, Meta(description="The name or id of a node. Default: every node.")] = None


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


@call("backup-blobs", Right.READ, has_bytes=True)
class ReadBlobs(Request[bytes], frozen=True):
    """Read several blobs, concatenated."""

    blobs: Annotated[
        tuple[tuple[str, int], ...], Meta(description="The hexadecimal digest and the length of each blob.")
    ]


class Act(enum.StrEnum):
    """What is to become of a node."""

    DRAIN = "drain"
    LEAVE = "leave"
    REPLACE = "replace"
    PAUSE = "pause"
    STAY = "stay"  # takes the others back, except for replace


@call("depart", Right.CHANGE, reads=lambda request: request.dry_run)
class Depart(Request[Any], frozen=True):
    """Drain, decommission or replace a node, start its maintenance, or undo that."""

    act: Annotated[
        Act, Meta(description="What to do. `pause` starts maintenance, which moves no data; `stay` undoes the others.")
    ]
    node: ThisNode = None
    dry_run: Annotated[bool, Meta(description="Only return the plan.")] = True


@call("may-stop", Right.READ)
class MayStop(Request[Any], frozen=True):
    """Ask whether a node may be stopped now."""

    node: ThisNode = None


@call("remove", Right.CHANGE)
class Remove(Request[Any], frozen=True):
    """Remove a node that will not come back, and give the cluster other keys."""

    node: Node
    force: Annotated[
        int, Meta(ge=0, description="With 2, remove a node that still responds or is one of the last three.")
    ] = 0
