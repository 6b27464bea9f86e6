"""Whether a pod may found a cluster, and whether one may join it.

Invariant: a cluster is founded only while every claim of the release belongs to a pod that says that it is empty, and
only on the volume that the marker names. A pod that is or was a member joins only with an operator's approval.
Source: docs/decisions/0152-pods-join-by-themselves.md.
"""

import enum
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

import msgspec

APPROVAL: Final = "mys3d/admit"  # an annotation of a pod, with the value "true"


class Contents(enum.StrEnum):
    """Of the two volumes of a pod that waits."""

    EMPTY = "empty"
    USED = "used"  # they had a node, and have lost its identity
    REMOVED = "removed"  # their node has left, or was removed
    FOREIGN = "foreign"  # MinIO's files, or a node that the chart would not start
    STARTING = "starting"  # the pod has what it needs, and goes on


@dataclass(frozen=True, slots=True)
class Statement:
    """What a waiting pod says of its volumes."""

    contents: Contents
    volume: str  # a random id in its data volume, which is lost with the data


class Member(msgspec.Struct, frozen=True):
    """The fields of `mys3d status --json` that every release has."""

    id: str
    name: str
    peers: str
    state: str = "active"


def obstacle_to_founding(
    namespace: str,
    name: str,
    replicas: int,
    statements: Mapping[int, Statement],
    claims: Collection[str],
    founder: str | None,
) -> str:
    """Why the first pod may not found a cluster, while no node is ready. Empty: it may.

    `statements`: by ordinal. `claims`: all of the namespace. `founder`: the volume that the marker names; empty: a
    cluster has served; None: there is no marker.
    """
    if silent := [f"{name}-{number}" for number in range(replicas) if number not in statements]:
        return (
            f"no node is ready, and these pods have not said that they are empty: {', '.join(silent)}. See why with "
            f"`kubectl -n {namespace} describe pod {silent[0]}`, or in its log"
        )
    if starting := _pods_with(name, statements, Contents.STARTING):
        return f"no node is ready yet, and these pods are starting: {starting}. If that lasts, their logs say why"
    if foreign := [number for number, each in sorted(statements.items()) if each.contents is Contents.FOREIGN]:
        return foreign_volume(f"{name}-{foreign[0]}")
    if unseen := [claim for claim in sorted(claims) if _is_beyond(claim, name, replicas)]:
        return (
            f"no pod mounts these claims, which may hold a cluster: {', '.join(unseen)}. Raise `nodes` to include "
            "them, or delete them if they are not needed"
        )
    delete_marker = f"`kubectl -n {namespace} delete configmap {marker_name(name)}`"
    if used := _pods_with(name, statements, Contents.USED, Contents.REMOVED):
        return (
            f"no pod has a member of the cluster, but the volumes of these pods had one: {used}. Bring the members' "
            f"volumes back. For a new, empty store, delete all claims and pods of the release, then run {delete_marker}"
        )
    if founder not in (None, statements[0].volume):
        return (
            "all volumes are empty, but this release has had a cluster. Bring its volumes back. For a new, empty "
            f"store, run {delete_marker}"
        )
    return ""


def foreign_volume(pod: str) -> str:
    """Why such a pod neither founds nor joins, even with an approval."""
    return (
        f"the data volume of {pod} holds MinIO's files, or a node in a subdirectory, and the chart runs only a node "
        "in /data itself. If MYS3D_DATA put the node there, remove that variable and move the files up to /data. "
        "Otherwise keep that volume, and give the pod an empty one"
    )


def marker_name(name: str) -> str:
    return f"{name}-cluster"


def _is_beyond(claim: str, name: str, replicas: int) -> bool:
    """Claims are known by their names, as the StatefulSet knows them: restored ones may lack their labels."""
    stem, _, ordinal = claim.rpartition("-")
    return stem in (f"data-{name}", f"state-{name}") and ordinal.isdecimal() and int(ordinal) >= replicas


def _pods_with(name: str, statements: Mapping[int, Statement], *contents: Contents) -> str:
    return ", ".join(f"{name}-{number}" for number, each in sorted(statements.items()) if each.contents in contents)


def member_of(pod: str, members: Sequence[Member]) -> Member | None:
    """The member whose place the pod would take: one of its name, or else one that is expected at its address."""
    named = (each for each in members if each.name == pod)
    placed = (each for each in members if each.peers.startswith(f"{pod}.") and each.state != "leaving")
    return next(named, None) or next(placed, None)


def membership_mismatch(node: str, running: Collection[str], members: Sequence[Member]) -> str:
    """Why no pod may join through `node`, which has listed `members`. Empty: one may.

    A volume from before the others joined, or from another store, makes its pod a ready cluster of its own.
    """
    if member_of(node, members) is None:  # the operator has chosen other names and addresses
        return ""
    if unlisted := [pod for pod in running if member_of(pod, members) is None]:
        return (
            f"{node} does not list these running pods as members: {', '.join(unlisted)}. If that lasts, a pod has an "
            "outdated volume, or one of another store: compare `mys3d status` in them"
        )
    return ""


def need_for_approval(namespace: str, pod: str, contents: Contents, member: Member | None) -> str:
    """Why a pod does not join by itself. Empty: it does."""
    command = f"`kubectl -n {namespace} annotate pod {pod} {APPROVAL}=true`"
    if contents is Contents.REMOVED and member is not None:
        return (
            f"{pod} has the volume of a removed node, and not that of the member {member.name}. Bring that member's "
            f"volumes back. To replace it for good, run {command}"
        )
    if contents is Contents.REMOVED:
        return f"{pod} has left the cluster, or was removed. To let it rejoin, run {command}"
    if member is not None:
        return f"{pod} has lost the data of the member {member.name}. To replace that member for good, run {command}"
    if contents is Contents.USED:
        return f"{pod} was a member, and has lost its data. To let it join as a new node, run {command}"
    return ""
