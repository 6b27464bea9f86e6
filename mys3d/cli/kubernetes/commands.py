"""The commands that the pods of the Helm chart run.        Floor: top. Called by: root.

Law: a node starts even if its zone cannot be read, and it then keeps the zone that it had: a change would move data.
"""

import json
import os
import signal
import sys
import time
from functools import partial
from pathlib import Path
from typing import Final, TypeVar
from urllib.parse import quote

import click
import msgspec

from mys3d import limits
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.kubernetes.api import ApiServer, health_check
from mys3d.cli.kubernetes.declaration import VARIABLE, Declaration, Order, Outcome, Report
from mys3d.cli.output import echo, echo_result, json_option
from mys3d.errors import Unavailable
from mys3d.model.digest import digest_of

ZONE_LABEL: Final = "topology.kubernetes.io/zone"
_ANY_SECRET: Final = "s" * 40  # in place of those that an upgrade may bring along
_Record = TypeVar("_Record")


@click.group()
def kubernetes() -> None:
    """Run the helpers of the Helm chart, in its pods."""


@kubernetes.command()
@click.argument("namespace")
@click.argument("name")
@click.argument("ready_file", type=click.Path(path_type=Path))
def rollout(namespace: str, name: str, ready_file: Path) -> None:
    """Let the pods of a StatefulSet join, and replace outdated ones, each when it is safe.

    READY_FILE is touched again and again while a pod may be evicted.
    """
    from mys3d.cli.kubernetes.controller import Controller  # `zone` delays the start of each pod
    from mys3d.cli.kubernetes.pod_exec import execute

    server = ApiServer.of_this_pod()
    in_pod, declaration = partial(execute, server, namespace), _declaration() if VARIABLE in os.environ else None
    controller = Controller(server.request, in_pod, health_check, namespace, name, ready_file, declaration)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))  # the first process of a container ignores it otherwise
    logged = ""
    while True:
        state = controller.reconcile()
        if state != logged:
            echo(logged := state, err=True)
        time.sleep(limits.kubernetes_poll_seconds)


@kubernetes.command()
def check() -> None:
    """Validate the declared file of the chart's values, without a cluster or its Secrets."""
    from mys3d.cli.kubernetes.declared_file import read

    declaration = _declaration()
    read(declaration, dict.fromkeys(declaration.secrets, _ANY_SECRET))
    echo("the declared file is valid")


@kubernetes.command()
@click.argument("namespace")
@click.argument("name")
def apply(namespace: str, name: str) -> None:
    """Have the cluster of a StatefulSet apply the declared file, and fail if it does not."""
    from mys3d.cli.kubernetes.controller import check_current, read_stateful_set
    from mys3d.cli.kubernetes.declaring import Declaring
    from mys3d.cli.kubernetes.pod_exec import execute

    server, declaration = ApiServer.of_this_pod(), _declaration()
    declaring = Declaring(server.request, partial(execute, server, namespace), namespace, name, declaration)
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(Exit.INTERRUPTED))
    deadline, logged = time.monotonic() + limits.kubernetes_apply_seconds, ""
    while True:
        try:
            check_current(server.request, namespace, name, declaration)
            report = declaring.reconcile(read_stateful_set(server.request, namespace, name))
        except Unavailable as error:
            report = Report(Outcome.WAITING, str(error))
        if report.outcome is Outcome.APPLIED:
            echo(report.sentence)
            return
        if report.outcome is not Outcome.WAITING or time.monotonic() >= deadline:
            raise Failure(report.sentence, code=Exit.TIMEOUT if report.outcome is Outcome.WAITING else Exit.CONFIG)
        if report.sentence != logged:
            echo(logged := report.sentence, err=True)
        time.sleep(limits.kubernetes_poll_seconds)


@kubernetes.command(name="apply-here")
def apply_here() -> None:
    """Apply what the controller sends on standard input to the node of this container. The answer has secrets."""
    from mys3d.cli.configuration import data_directory
    from mys3d.cli.kubernetes.declared_file import apply_order

    order = _decoded(sys.stdin.buffer.read(limits.kubernetes_answer_bytes_max), Order, "standard input")
    echo(json.dumps(msgspec.to_builtins(apply_order(data_directory(None), order))))


def _declaration() -> Declaration:
    return _decoded(os.fsencode(os.environ.get(VARIABLE, "")), Declaration, f"the variable {VARIABLE}")


def _decoded(text: bytes, kind: type[_Record], source: str) -> _Record:
    try:
        return msgspec.json.decode(text, type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        hint = "the Helm chart runs this command: `mys3d help deploy/kubernetes`"
        raise Failure(f"{source} is not what the chart sends: {error}", hint, Exit.CONFIG) from error


@kubernetes.command()
@click.argument("machine")
@click.option("--label", default=ZONE_LABEL, help="The label of the Kubernetes node that names its zone; empty: none.")
@json_option
def zone(as_json: bool, machine: str, label: str) -> None:
    """Print the zone of a Kubernetes node: its label, or else its name.

    Nothing is printed when the API server does not answer.
    """
    labels = _labels_of(machine) if label else {}
    found = None if labels is None else zone_name(labels.get(label) or machine)
    echo_result({"zone": found}, as_json, *[] if found is None else [found])


def zone_name(text: str) -> str:
    """The name of a Kubernetes node may be longer than that of a zone. Different ones stay different."""
    if len(text) <= limits.node_name_chars_max:
        return text
    ending = f"-{digest_of(text.encode()).hex()[:8]}"
    return text[: limits.node_name_chars_max - len(ending)] + ending


def _labels_of(machine: str) -> dict[str, str] | None:
    server = ApiServer.of_this_pod()
    for attempt in range(limits.kubernetes_zone_attempts):
        if attempt:
            time.sleep(limits.kubernetes_poll_seconds)
        try:
            return dict(server.request("GET", f"/api/v1/nodes/{quote(machine, safe='')}")["metadata"].get("labels", {}))
        except Unavailable as error:
            echo(f"mys3d: {error}", err=True)
    echo(f"mys3d: the zone of {machine} is not known, so the node keeps the one that it had", err=True)
    return None
