"""The nodes with their disks, and tokens for new nodes."""

import shlex
from functools import partial
from typing import Any

from quart import Response

from mys3d import limits
from mys3d.admin.calls import NewToken, NodeState, Status
from mys3d.admin.monitoring.plain_problems import drive_names, plain_problems, short_path
from mys3d.admin.monitoring.summary import by_name, mounted_disks
from mys3d.console.cluster.advice import refusal_at
from mys3d.console.frame.drawing import picture_of
from mys3d.console.frame.visit import Visit, page
from mys3d.health.states import mount_name
from mys3d.model.problems import Kind


@page("/nodes")
async def show(visit: Visit) -> Response:
    """`open` in the query names a dialog: add, witness, add-disk, or replace-disk with `path`."""
    is_locked_out = await visit.visitor.is_locked_out(NewToken)
    return visit.show("nodes.html", **await _nodes(visit), is_locked_out=is_locked_out, join_command=join_command)


@page("/map")
async def show_map(visit: Visit) -> Response:
    """The nodes again, for a page that stays open."""
    return visit.show("map.html", **await _nodes(visit))


def join_command(replaces: str, is_witness: bool) -> str:
    options = [*(["--replace", replaces] if replaces else []), *(["--witness"] if is_witness else [])]
    return shlex.join(["mys3d", "join", "-", *options, "--data", "/srv/s3"])


async def _nodes(visit: Visit) -> dict[str, Any]:
    status = await visit.visitor.ask(Status())
    nodes = by_name(status)
    is_moving = status.layout.in_transition or bool(status.transfers)
    failures = [each for each in plain_problems(status) if each.record.kind == Kind.DISK_OFFLINE]
    pages_count = -(-len(nodes) // limits.console_nodes_max)
    number = min(visit.whole_in("page", 1, 10**6) or 1, pages_count)
    return {
        "status": status,
        "nodes": nodes[(number - 1) * limits.console_nodes_max : number * limits.console_nodes_max],
        "here": next((node for node in nodes if node.id == visit.visitor.ports.node), None),
        "mounted_disks": mounted_disks,
        "given_path": partial(mount_name, ""),  # a directory as the operator named it
        "short_path": short_path,
        "drive_names": drive_names,
        "failures": {record.subject: each for each in failures for record in (each.record, *each.parts)},
        "page_number": number,
        "pages_count": pages_count,
        "is_changing": status.health != "healthy" or is_moving or any(map(_is_changing, nodes)),
    }


def _is_changing(node: NodeState) -> bool:
    copies = node.disk_copies
    is_copying = copies is not None and (copies.is_checking or copies.bytes_moving > 0)
    is_receiving = node.coding is not None and node.coding.bytes_to_move > 0
    return is_copying or is_receiving or node.state == "draining" or any(disk.state == "leaving" for disk in node.disks)


@page("/new-token", "POST")
async def invite(visit: Visit) -> Response:
    """A token for one more machine, as text and as a picture."""
    replaces, is_witness = visit.given.get("replace", ""), bool(visit.given.get("witness"))
    with refusal_at(visit, ""):
        answer = await visit.visitor.ask(NewToken(replaces))
    token, notes = answer.token, () if is_witness else answer.notes  # they are about a storage machine
    command = join_command(replaces, is_witness)
    return visit.show("token.html", token=token, picture=picture_of(token), command=command, notes=notes)
