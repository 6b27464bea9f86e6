"""`mys3d bench kill-node`: kill a node under load, prove that nothing is lost.

Invariant: it kills only nodes of `mys3d dev` on this machine, by the supervisor's own command.
"""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import asdict, dataclass
from functools import partial
from pathlib import Path
from typing import Any, Final

import click

from mys3d.admin import calls
from mys3d.bench import charts, kill_report
from mys3d.bench.kill_node import Plan, kill_node
from mys3d.bench.target import Target
from mys3d.bench.workload import clean, make_bucket
from mys3d.cli.bench.options import SECONDS, SIZE, Parsed, parse_concurrency
from mys3d.cli.bench.targets import fresh_cluster, of_directory
from mys3d.cli.client import call
from mys3d.cli.dev.control import ask_supervisor
from mys3d.cli.dev.supervisor import is_settled
from mys3d.cli.failure import Exit, Failure, as_failures
from mys3d.cli.output import echo, echo_document, json_option
from mys3d.errors import Unavailable

START_SECONDS: Final = 120.0
_POLL_SECONDS: Final = 0.5
NODES_MIN: Final = 3  # of fewer the writes stop when one is killed


@dataclass(frozen=True, slots=True)
class DevControl:
    """A running `mys3d dev`, controlled by its own commands."""

    data: Path
    nodes_count: int

    def leader(self) -> str:
        return self._role("leader")[0]

    def followers(self) -> list[str]:
        return self._role("follower")

    def kill(self, name: str) -> None:
        try:
            ask_supervisor(self.data, "kill", name)
        except Failure as failure:
            raise Unavailable(str(failure)) from failure

    def start(self, name: str) -> None:
        """A busy machine may need longer than we wait for the supervisor: then its status decides."""
        try:
            ask_supervisor(self.data, "start", name)
        except Failure as failure:
            if failure.code != Exit.UNREACHABLE:
                raise Unavailable(str(failure)) from failure
            self._wait_for(name)

    def _wait_for(self, name: str) -> None:
        deadline = time.monotonic() + START_SECONDS
        while not self._is_reachable(name):
            if time.monotonic() > deadline:
                raise Unavailable(f"{name} did not serve within {START_SECONDS:g} s more")
            time.sleep(_POLL_SECONDS)

    def _is_reachable(self, name: str) -> bool:
        try:
            return any(node.name == name and node.reachable for node in self._status().nodes)
        except Unavailable:
            return False

    def is_healed(self) -> bool:
        try:
            return is_settled(self._status(), self.nodes_count)
        except Unavailable:
            return False

    def _role(self, role: str) -> list[str]:
        names = [node.name for node in self._status().nodes if node.role == role]
        if not names:
            raise Unavailable(f"the cluster has no {role}")
        return names

    def _status(self) -> calls.ClusterStatus:
        try:
            return call(self.data, calls.Status())
        except Failure as failure:
            raise Unavailable(str(failure)) from failure


@click.command("kill-node")
@click.option(
    "--data", type=click.Path(path_type=Path), help="A running `mys3d dev` [a fresh cluster, removed afterwards]."
)
@click.option(
    "--nodes",
    type=click.IntRange(NODES_MIN, 9),
    default=3,
    show_default=True,
    help="The number of nodes of the fresh cluster.",
)
@click.option("--victim", default="leader", show_default=True, help="The node to kill: leader, follower, or a name.")
@click.option("--calm", type=SECONDS, default="10s", show_default=True, help="How long the load runs before the kill.")
@click.option("--down", type=SECONDS, default="20s", show_default=True, help="How long the node stays down.")
@click.option(
    "--after",
    type=SECONDS,
    default="10s",
    show_default=True,
    help="How long the load continues once all copies are back.",
)
@click.option("--size", type=SIZE, default="4K", show_default=True, help="The size of the objects.")
@click.option(
    "--concurrency",
    type=Parsed("number", parse_concurrency),
    default="16",
    show_default=True,
    help="Concurrent connections.",
)
@click.option("--bucket", default="bench", show_default=True, help="The bucket to use. It is created if it is missing.")
@click.option(
    "--out",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Write result.json, table.md, a chart and report.html to this directory.",
)
@click.option("--keep", is_flag=True, help="Do not delete what the bench wrote.")
@json_option
@click.pass_context
def kill_node_command(
    context: click.Context, /, data: Path | None, nodes: int, bucket: str, out: Path | None, keep: bool, **words: Any
) -> None:
    """Kill a node under load, let it come back, and read everything back through every node.

    Half of the load are uploads, half downloads of what was acknowledged; connections of the killed node go to the
    next one, as with a load balancer. Exit code 1 when anything that was acknowledged is lost or wrong.
    """
    as_json = words.pop("as_json")
    plan, tell = Plan(**words), partial(echo, err=True)
    started_at = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    with as_failures(Unavailable), _cluster(data, nodes) as where:
        target = of_directory("mys3d", where, bucket)
        control = DevControl(where, len(target.endpoints))
        _refuse(target, plan)
        make_bucket(target)
        outcome = kill_node(target, list(target.pids), control, plan, tell)
        if data is not None and not keep:
            clean([target], tell)
    result = kill_report.result_of(outcome, asdict(plan), started_at)
    echo_document(result.decode() if as_json else kill_report.as_markdown(outcome))
    if out is not None:
        for path in kill_report.write(outcome, asdict(plan), started_at, out):
            echo(f"wrote {path}", err=True)
        if not charts.has_matplotlib():
            echo("no chart: it needs matplotlib, pip install 'mys3d[bench]'", err=True)
    context.exit(Exit.OK if outcome.is_sound else Exit.FAILED)


@contextmanager
def _cluster(data: Path | None, nodes: int) -> Iterator[Path]:
    if data is not None:
        yield data
        return
    with fresh_cluster(nodes) as cluster:
        yield cluster.data


def _refuse(target: Target, plan: Plan) -> None:
    """Refuse a cluster that cannot lose a node, and a victim that is not there."""
    names = list(target.pids)
    if len(names) < NODES_MIN:
        message = f"{len(names)} nodes run here: {NODES_MIN} are needed so that writes go on without one"
        raise Failure(message, "start more: mys3d dev --nodes 3", Exit.REFUSED)
    if plan.victim not in ("leader", "follower", *names):
        raise Failure(f"there is no node {plan.victim}", f"leader, follower, {', '.join(names)}", Exit.NOT_FOUND)
