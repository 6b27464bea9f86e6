"""`recover`: makes a cluster of one from a surviving node.

Invariant: it reports what the node holds and what may be lost before it changes anything; the operator confirms by
typing the node's name.
"""

import json
import socket
import sys
import time
from dataclasses import asdict
from pathlib import Path
from typing import Final

import click
import trio

from mys3d.cli.backup.resume import say_paused
from mys3d.cli.configuration import config_of, data_directory
from mys3d.cli.failure import HOW_TO_REJOIN, Exit, Failure, as_failures
from mys3d.cli.nodes import (
    IDENTITY_NAME,
    is_dev_directory,
    machine_state,
    other_node,
    start_after_changes,
    start_command,
)
from mys3d.cli.output import ask, echo
from mys3d.cli.suggestions import data_words, with_data
from mys3d.config import NodeConfig
from mys3d.errors import Unavailable, Unproven
from mys3d.filesystem import modes
from mys3d.messages.units import counted, size
from mys3d.node.identity import rejoining
from mys3d.node.logs import set_up_logging
from mys3d.node.mirrors import starting
from mys3d.node.offline import recovering, refounding
from mys3d.node.offline.recovering import Holdings
from mys3d.node.ownership import objections
from mys3d.node.ownership.survey import survey_of_disk
from mys3d.node.world import MachineClock, MachineEntropy

_DIAL_SECONDS: Final = 3.0
_ON_A_WITNESS: Final = (
    "start it and one storage machine, which are a majority, or recover on a storage machine; if both have lost their "
    "metadata, --from-witness makes this a storage node, to which they bring their blobs"
)
_ON_A_COPY: Final = (
    "read this copy with `mys3d export`, and leave its cluster running; only if that cluster is lost for good, stop "
    "its remaining nodes first; to make a separate cluster of this copy: --force"
)
_KEEP_STOPPED: Final = (
    "until they have rejoined, keep the former members from starting, also at boot: a majority of them would form the "
    "old cluster again"
)
_AFTER_A_COPY: Final = (
    "a member that rejoins this copy loses everything written since the copy was made; only if the cluster of the "
    "original is lost for good"
)


@click.command()
@click.option(
    "--data", metavar="DIR", help="The stopped node's directory [MYS3D_DATA, ./mys3d-data, the only one here]."
)
@click.option("--dry-run", is_flag=True, help="Report what the node holds, and do not recover it.")
@click.option("--force", is_flag=True, help="Recover even if something listens at the address of another member.")
@click.option("--from-witness", is_flag=True, help="Recover from a witness, which becomes a storage node.")
@click.option("--yes", is_flag=True, help="Do not ask for the name of the node.")
@click.option("--json", "as_json", is_flag=True, help="Print one JSON object.")
def recover(data: str | None, dry_run: bool, force: bool, from_witness: bool, yes: bool, as_json: bool) -> None:
    """Make a new cluster from one node, when most of the others are lost permanently.

    While a majority of the nodes can still come back, start them instead: nothing is lost then. What was written while
    this node was away is gone. `mys3d join - --rejoin` brings the others back with their blobs. Until then keep them
    from starting, also at boot: a majority of them would form the old cluster again, and accept writes of its own.
    """
    directory = data_directory(data)
    if refounding.has_rows(newest := survey_of_disk(directory, machine_state()).best):
        directory = newest  # an interrupted recovery may have left it without an identity, by which a mirror is found
    _refuse(directory)
    config = config_of({"data": str(directory)})
    modes.keep_private()
    set_up_logging("warning")  # on standard error, where it does not spoil JSON
    with as_failures(Unavailable, OSError, ExceptionGroup):
        held = None if refounding.has_rows(directory) else trio.run(recovering.look, config)
        survey = None if held is None else starting.newest(config).survey
        is_copy = survey is not None and survey.is_copy
        if survey is not None and is_copy:
            echo(f"{objections.describe_copy(survey)}; `mys3d export` reads it without a recovery", err=True)
        if held is not None:
            _say(config.name, held)
            _say_doubt(config)
        if dry_run:
            echo(json.dumps(held and asdict(held)) if as_json else "no cluster was made")
            return
        if held is not None and held.is_witness and not from_witness:
            raise Failure(f"{config.name} is a witness, and holds no objects", _ON_A_WITNESS, Exit.REFUSED)
        if held is not None and not force:
            _refuse_company(held, is_copy)
        _confirm(config.name, yes)
        node = recovering.recover(config, MachineClock(), MachineEntropy())
        paused = refounding.paused_in(starting.newest(config).config)
    facts = {"node": node, "name": config.name, **({} if held is None else asdict(held))}
    start = f"{config.name} is a cluster of its own; start it: {start_after_changes(directory)}"
    echo(json.dumps(facts) if as_json else start)
    say_paused(paused, str(directory))
    if held is None or held.others:
        when = _AFTER_A_COPY if is_copy else "then, before you give up any object"
        if held is None:  # a recovery that was interrupted may have been that of a copy
            when = "if the former cluster is lost for good, and before you give up any object"
        echo(with_data(f"{when}, {HOW_TO_REJOIN}"), err=True)
        if held is None or (len(held.others) > 1 and not is_copy):
            echo(_KEEP_STOPPED, err=True)


def _refuse(directory: Path) -> None:
    if rejoining.is_begun(directory):
        hint = f"finish that first: {start_command(directory)}"
        raise Failure(f"{directory} has joined a cluster again", hint, Exit.REFUSED)
    if is_dev_directory(directory):
        raise Failure(f"{directory} holds several nodes", f"name one: {data_words(directory / 'n1')}", Exit.USAGE)
    running = other_node(directory)
    if running is not None:
        message = f"{running.name} (process {running.pid}) runs in {directory}"
        raise Failure(message, "stop it first; while a majority is there, nothing has to be recovered", Exit.REFUSED)
    if not (directory / IDENTITY_NAME).exists() and not refounding.has_rows(directory):
        raise Failure(f"{directory} belongs to no node", "name the survivor's directory: --data DIR", Exit.NOT_FOUND)


def _refuse_company(held: Holdings, is_copy: bool) -> None:
    """Refuse while another member runs: there would be two clusters with different data."""
    for name, address in held.others.items():
        host, _, port = address.rpartition(":")
        try:
            socket.create_connection((host.strip("[]"), int(port)), _DIAL_SECONDS).close()
        except OSError:
            continue
        hint = (
            f"start this node if both are a majority, else stop {name} first; if {name} was recovered already, "
            "let this node return to it: `mys3d join - --rejoin`; if that is something else: --force"
        )
        raise Failure(f"{name} listens at {address}", _ON_A_COPY if is_copy else hint, Exit.REFUSED)


def _say(name: str, held: Holdings) -> None:
    last = time.strftime("%Y-%m-%d %H:%M:%S UTC", time.gmtime(held.written_at / 1000))
    lines = [
        f"{name} knows {held.objects_count:,} objects; the last change that it knows is of {last}",
        f"it holds {held.blobs_count:,} blobs, {size(held.blobs_bytes)}",
        *_needs(held),
        "the recovered cluster will lack anything that was written after that change",
    ]
    if held.others:
        lines.append(f"the other members are: {', '.join(sorted(held.others))}")
    if held.metadata_faults:
        lines += [
            "acknowledged changes may be missing, because this node has no complete journal:",
            *(f"  {fault}" for fault in held.metadata_faults),
            "a recovery keeps the old journals and registries in folders named kept-*, but the recovered node deletes "
            + "the data of objects that it does not know: copy its disks first if you may need those",
        ]
    echo(*lines, err=True)


def _needs(held: Holdings) -> list[str]:
    """Which disks the rest is on, as far as this node knows."""
    if not held.missing_count:
        return ["it lacks no blobs"]
    complete_count = held.objects_count - held.incomplete_count
    lines = [
        f"it lacks {counted(held.missing_count, 'blob')}, {size(held.missing_bytes)}: the affected objects cannot be "
        + f"read until {'enough former members rejoin' if held.uses_coding else 'a member with that data rejoins'}",
        f"objects that are complete here: {complete_count:,}; that need other disks: {held.incomplete_count:,}",
    ]
    lines += [f"  {name} has data of {counted(count, 'object')}" for name, count in held.holders.items()]
    if held.enough_count is None:
        lines.append("some data was on no other member when this node last heard of them, and may be lost")
    else:
        enough = counted(held.enough_count, "former storage member")
        lines.append(f"the disks of any {enough} are enough, if they are intact and no data has moved since")
    if held.uses_coding:
        lines.append("do not empty any disk of a former member: erasure-coded objects need its shards")
    return lines


def _say_doubt(config: NodeConfig) -> None:
    try:
        starting.prove(config)
    except Unproven as doubt:
        echo(f"mount the other disks of {config.name} first, if you can: {doubt.risk}", err=True)


def _confirm(name: str, yes: bool) -> None:
    if yes:
        return
    if not _is_terminal():
        raise Failure("there is no terminal to confirm this", "--yes confirms it", Exit.REFUSED)
    if ask(f"type {name} to make it a cluster of its own") != name:
        raise Failure("that is another name: nothing was changed", code=Exit.REFUSED)


def _is_terminal() -> bool:
    return sys.stdin.isatty()
