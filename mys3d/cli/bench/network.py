"""`mys3d bench network`: large transfers through one node, on limited ports.

Invariant: wrong options and missing programs are refused before anything starts, and the turns that were measured
before a run broke off are reported all the same.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, closing, contextmanager
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any, Final

import click

from mys3d.bench import transfer_report
from mys3d.bench.network import Limit, Switch, private_namespaces
from mys3d.bench.sizes import parse_bit_rate, parse_seconds
from mys3d.bench.transfers import LOADS, TURN_SECONDS_MAX, Plan, Store, Turn, run_turns
from mys3d.cli.bench.cluster import cluster_on
from mys3d.cli.bench.options import SIZE, Parsed, listed, parse_concurrency, parse_part, with_beside, with_checkouts
from mys3d.cli.bench.others import launched, program_of
from mys3d.cli.bench.targets import OWN_CHECKOUT, checkout_of, refuse_same_names
from mys3d.cli.failure import Exit, Failure, as_failures
from mys3d.cli.output import echo, echo_document, json_option
from mys3d.cli.run.lifeline import ending_in_order
from mys3d.errors import Unavailable

_NODES: Final = ("1", "3", "5")
_BUCKET: Final = "bench"
_BURST_BYTES: Final = 128 << 10  # at least two segmentation offloads; faster ports get a millisecond of their rate
_QUEUE_SECONDS: Final = 0.020
_DELAY_SECONDS_MAX: Final = 0.5
_SLOWEST_SHARE: Final = 0.2  # of the port's rate: a turn must fit into its time even at this share
_CONGESTION_CONTROL: Final = Path("/proc/sys/net/ipv4/tcp_congestion_control")


def _one_of(choices: Sequence[str], text: str) -> str:
    if text not in choices:
        raise ValueError(f"expected one of {', '.join(choices)}, found {text!r}")
    return text


def _parse_delay(text: str) -> float:
    if text in ("0", "0ms"):
        return 0.0
    if not text.endswith("s") or parse_seconds(text) > _DELAY_SECONDS_MAX:
        raise ValueError(
            f"expected a round-trip time up to {_DELAY_SECONDS_MAX * 1000:g}ms such as 10ms, found {text!r}"
        )
    return parse_seconds(text)


@click.command("network")
@click.option(
    "--net", type=Parsed("rate", parse_bit_rate), default="200mbit", show_default=True, help="The rate of each port."
)
@click.option("--delay", type=Parsed("time", _parse_delay), default="0", help="Added to each round trip: 10ms [none].")
@click.option(
    "--nodes",
    type=Parsed("numbers", listed(partial(_one_of, _NODES))),
    default="3,5",
    show_default=True,
    help="Sizes of the clusters, which are measured one after the other.",
)
@with_beside
@with_checkouts
@click.option(
    "--only", type=Parsed("loads", listed(partial(_one_of, LOADS))), help=f"Some of the loads: {', '.join(LOADS)}."
)
@click.option(
    "--size",
    type=Parsed("size", parse_part),
    default="8M",
    show_default=True,
    help="The size of objects and parts: 5M or more.",
)
@click.option(
    "--objects",
    type=click.IntRange(1, 10_000),
    default=24,
    show_default=True,
    help="The number of objects, and of parts.",
)
@click.option(
    "--concurrency",
    type=Parsed("number", parse_concurrency),
    default="6",
    show_default=True,
    help="Concurrent connections.",
)
@click.option("--stream-size", type=SIZE, default="128M", show_default=True, help="The size of the single stream.")
@click.option(
    "--rounds", type=click.IntRange(1, 100), default=2, show_default=True, help="How often each store is measured."
)
@click.option(
    "--out",
    type=click.Path(path_type=Path),
    metavar="DIR",
    help="Write result.json, table.md and report.html to this directory.",
)
@json_option
def network_command(
    net: int,
    delay: float,
    nodes: tuple[str, ...],
    beside: tuple[str, ...],
    checkouts: tuple[str, ...],
    out: Path | None,
    **words: Any,
) -> None:
    """Measure large uploads and downloads through one node, on a network with limited ports. Needs root.

    Each node of each store, and the client, gets a network namespace on one switch. All clusters are new.
    """
    plan = Plan(
        net, words["only"] or LOADS, words["size"], words["objects"], words["concurrency"], words["stream_size"],
        words["rounds"],
    )  # fmt: skip
    _refuse_long_turns(plan)
    own = [("mys3d", OWN_CHECKOUT), *map(checkout_of, checkouts)]
    refuse_same_names([*(name for name, _ in own), *beside])
    for name in beside:
        program_of(name)
    turns: list[Turn] = []
    versions: dict[str, str] = {}
    try:
        with as_failures(Unavailable), ending_in_order():
            for count in map(int, dict.fromkeys(nodes)):
                with _stores(dict(own), beside, count, net, delay) as stores:
                    versions |= {store.target.name: store.target.version for store in stores}
                    turns.extend(run_turns(stores, plan, partial(echo, err=True)))
    finally:
        if turns:
            _report(turns, plan, delay, versions, out, words["as_json"])


def _refuse_long_turns(plan: Plan) -> None:
    sizes = [plan.stream_bytes if "stream" in load else plan.object_bytes * plan.objects_count for load in plan.loads]
    seconds = max(sizes) * 8 / plan.bits_per_second
    if seconds > TURN_SECONDS_MAX * _SLOWEST_SHARE:
        message = f"one turn needs {seconds:,.0f} s at this rate, and may need {TURN_SECONDS_MAX * _SLOWEST_SHARE:g} s"
        raise Failure(message, "choose fewer --objects and a smaller --stream-size", Exit.USAGE)


@contextmanager
def _stores(
    checkouts: Mapping[str, Path], beside: Sequence[str], nodes: int, bits_per_second: int, delay: float
) -> Iterator[list[Store]]:
    """Start all stores on a new switch, and limit its ports."""
    with private_namespaces(), closing(Switch(round_trip_seconds=delay)) as switch, ExitStack() as stack:
        switch.add_client()
        stores = []
        for name, checkout in checkouts.items():
            echo(f"starting {name} on {nodes} nodes", err=True)
            stores.append(stack.enter_context(cluster_on(switch, name, checkout, nodes, _BUCKET)))
        for name in beside:
            echo(f"starting {name} on {nodes} nodes", err=True)
            launch, target = stack.enter_context(launched(name, nodes, _BUCKET, switch=switch))
            stores.append(Store(target, launch.switch_ports()))
        for port in switch.ports.values():
            port.limit(Limit(bits_per_second, max(_BURST_BYTES, bits_per_second // 8000), _QUEUE_SECONDS))
        yield stores


def _report(
    turns: Sequence[Turn], plan: Plan, delay: float, versions: Mapping[str, str], out: Path | None, as_json: bool
) -> None:
    network = {"round_trip_seconds": delay, "congestion_control": _CONGESTION_CONTROL.read_text().strip()}
    settings = asdict(plan) | network
    result = transfer_report.result_of(turns, settings, versions)
    echo_document(result.decode() if as_json else transfer_report.as_markdown(turns, plan.bits_per_second))
    if out is not None:
        for path in transfer_report.write(turns, plan.bits_per_second, settings, versions, out):
            echo(f"wrote {path}", err=True)
