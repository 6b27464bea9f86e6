"""The commands that the pods of the Helm chart run.        Floor: top. Called by: root.

Law: a node starts even if its zone cannot be read, and it then keeps the zone that it had: a change would move data.
"""

import signal
import sys
import time
from functools import partial
from pathlib import Path
from typing import Final
from urllib.parse import quote

import click

from mys3d import limits
from mys3d.cli.kubernetes.api import ApiServer, health_check
from mys3d.cli.output import echo, echo_result, json_option
from mys3d.errors import Unavailable
from mys3d.model.digest import digest_of

ZONE_LABEL: Final = "topology.kubernetes.io/zone"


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
    controller = Controller(
        server.request, partial(execute, server, namespace), health_check, namespace, name, ready_file
    )
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))  # the first process of a container ignores it otherwise
    logged = ""
    while True:
        state = controller.reconcile()
        if state != logged:
            echo(logged := state, err=True)
        time.sleep(limits.kubernetes_poll_seconds)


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
