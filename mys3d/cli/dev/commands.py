"""`mys3d dev`, what it prints, and its commands while it runs.

Invariant: every command that is printed works exactly as printed, in the directory it was printed in.
"""

import os
import shlex
import shutil
import sys
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import click

from mys3d import __version__
from mys3d.cli.configuration import config_of
from mys3d.cli.dev.plan import BUCKET, NODES_MAX, OURS, PORT_MAX, DevPlan, plan_nodes, read_dev_file
from mys3d.cli.failure import Exit, Failure, failure_of
from mys3d.cli.nodes import is_dev_directory
from mys3d.cli.output import echo, echo_document, echo_result, json_option
from mys3d.cli.profiles import refuse_profile
from mys3d.cli.run.busy_ports import refuse_busy_ports
from mys3d.config import Credentials, NodeConfig, generate_credentials, read_credentials, write_credentials
from mys3d.filesystem import modes

_data = click.option("--data", metavar="DIR", help="Where the cluster is kept [MYS3D_DATA, ./mys3d-data].")


@click.group(invoke_without_command=True)
@_data
@click.option("--nodes", type=click.IntRange(1, NODES_MAX), help="How many nodes [3, or as many as there are].")
@click.option("--port", metavar="PORT", help="S3 port of n1; each further node listens 10 higher [MYS3D_PORT, 9000].")
@click.option(
    "--ready-file",
    metavar="FILE",
    type=click.Path(path_type=Path),
    help="Write a JSON file here once all nodes are ready.",
)
@click.option("--until-stdin-closes", is_flag=True, hidden=True)
@click.option("--fault-injector", is_flag=True, hidden=True)  # for the fixture mys3d_cluster
@click.pass_context
def dev(
    context: click.Context,
    data: str | None,
    nodes: int | None,
    port: str | None,
    ready_file: Path | None,
    until_stdin_closes: bool,
    fault_injector: bool,
) -> None:
    """Run a whole cluster on this machine, to try it and to break it.

    It listens on loopback only. Ctrl-C stops it; data is kept.
    """
    if context.invoked_subcommand is not None:
        return
    refuse_profile(data)
    modes.keep_private()
    if fault_injector:
        from mys3d.cli.dev.fault_injector import run_fault_injector

        if ready_file is None:
            raise Failure("--fault-injector needs --ready-file", code=Exit.USAGE)
        run_fault_injector(ready_file)
        return
    plan = plan_of(data, nodes, port)
    run_dev(plan, ready_file, until_stdin_closes)


@dev.command()
@click.argument("name")
@_data
@json_option
def kill(name: str, data: str | None, as_json: bool) -> None:
    """Kill a node as a power cut would (SIGKILL). It stays down until `mys3d dev start NAME`."""
    _tell(data, "kill", name, as_json)


@dev.command()
@click.argument("name")
@_data
@json_option
def start(name: str, data: str | None, as_json: bool) -> None:
    """Start a node that was killed; returns once it serves."""
    _tell(data, "start", name, as_json)


def _tell(data: str | None, verb: str, name: str, as_json: bool) -> None:
    from mys3d.cli.dev.control import ask_supervisor

    message = ask_supervisor(_data_of(data), verb, name)
    echo_result({"name": name, "action": verb, "message": message}, as_json, message)


def _data_of(data: str | None) -> Path:
    outer = click.get_current_context().parent
    given = data or (outer.params.get("data") if outer is not None else None)
    refuse_profile(given)
    return config_of({"data": given}).data


def plan_of(data: str | None, nodes: int | None, port: str | None) -> DevPlan:
    """Return the cluster to run: what the options say, else what this directory had, else the defaults."""
    where = config_of({"data": data}).data
    if (where / "identity").exists():
        message = f"{where} is the directory of a node, not of `mys3d dev`"
        raise Failure(message, "name another one: --data DIR", Exit.REFUSED)
    before: dict[str, Any] = read_dev_file(where) if is_dev_directory(where) else {}
    is_port_set = port is not None or {"S3_PORT", "MYS3D_PORT"} & set(os.environ)
    chosen = None if is_port_set else before.get("port")
    config = config_of({"data": str(where), "port": port if port is not None else chosen})
    count = max(nodes or int(before.get("nodes", 3)), int(before.get("nodes", 1)))
    _refuse_high_port(config.s3_bind.port, count)
    where.mkdir(mode=0o700, parents=True, exist_ok=True)
    modes.close(where, OURS.fullmatch)  # what cannot be closed is reported by the doctor
    return DevPlan(
        data=where,
        nodes=plan_nodes(where, config.s3_bind.port, count),
        credentials=_credentials(where, config),
        bucket=config.bucket or BUCKET,
        registry=None if config.registry_path == where / "registry" else config.registry_path,
        log_level=config.log_level,
        log_format=config.log_format,
        log_keep_entries=config.log_keep_entries,
        domains=config.domains,
        websites=config.websites,
        certificate=config.certificate,
        peers_bulk=config.peers_bulk,
        signature_v2=config.signature_v2,
        guess_types=config.guess_types,
        sandbox_pages=config.sandbox_pages,
        kms=config.kms,
    )


def _refuse_high_port(port: int, count: int) -> None:
    highest = PORT_MAX - (plan_nodes(Path(), 0, count)[-1].peers.port)
    if port > highest:
        message = f"{count} nodes from port {port} on do not fit below {PORT_MAX + 1}"
        raise Failure(message, f"choose one up to {highest}: --port PORT", Exit.CONFIG)


def _credentials(data: Path, config: NodeConfig) -> Credentials:
    """The key that this cluster has; at its first start the configured one, else a new one. Kept 0600."""
    path = data / "credentials"
    try:
        found = read_credentials(path)
    except ValueError as error:
        raise Failure(str(error), "put the right one there, or name another directory: --data DIR") from error
    if found is None:
        found = generate_credentials(config.region)
        if config.access_key is not None and config.secret_key is not None:
            found = Credentials(config.access_key, config.secret_key, config.region)
        write_credentials(path, found)
    elif config.access_key not in (None, found.access_key):
        echo(f"mys3d: this cluster was made with key {found.access_key}, which it keeps", err=True)
    return found


def run_dev(plan: DevPlan, ready_file: Path | None, until_stdin_closes: bool = False) -> None:
    """Run the supervisor to its end."""
    import trio

    from mys3d.cli.dev.process import end_leftovers, only_supervisor
    from mys3d.cli.dev.supervisor import Supervisor
    from mys3d.cli.run.console_link import sign_in_link

    def say(sentence: str) -> None:
        echo(f"mys3d: {sentence}", err=True)

    def announce(seconds: float, is_settled: bool) -> None:
        echo_document(banner(plan, _surroundings(), seconds, is_settled, sign_in_link(plan.nodes[0].data)))

    with only_supervisor(plan.data):
        end_leftovers(plan.nodes, say)
        _refuse_ports(plan)
        try:
            trio.run(Supervisor(plan, say).run, announce, ready_file, until_stdin_closes)
        except (OSError, ExceptionGroup, Failure) as error:
            failure = failure_of(error)
            if failure is None:
                raise
            raise failure from error


def _refuse_ports(plan: DevPlan) -> None:
    refuse_busy_ports(
        (f"{node.name}'s {use}", address)
        for node in plan.nodes
        for use, address in (("S3", node.s3), ("admin", node.admin), ("peers", node.peers))
    )


@dataclass(frozen=True, slots=True)
class Surroundings:
    """The operator's shell: its directory, where the programs are, and what is on the PATH."""

    directory: Path
    programs: Path  # the directory of mys3d's own programs
    on_path: frozenset[str] = frozenset()  # programs whose bare name already runs ours
    missing: frozenset[str] = frozenset()  # programs that are not installed beside mys3d

    def word(self, program: str) -> str:
        """How `program` is typed here."""
        if program in self.on_path | self.missing:
            return program
        return shlex.quote(str(shorter(self.programs / program, self.directory)))


def _surroundings() -> Surroundings:
    programs = Path(sys.executable).parent
    ours = frozenset(  # pipx and uv put a link on the PATH
        name
        for name in ("mys3d", "aws")
        if (found := shutil.which(name)) and Path(found).resolve() == (programs / name).resolve()
    )
    missing = frozenset() if (programs / "aws").exists() else frozenset({"aws"})
    return Surroundings(Path.cwd(), programs, ours, missing)


def shorter(path: Path, directory: Path) -> Path:
    return path.relative_to(directory) if path.is_relative_to(directory) else path


def data_option(plan: DevPlan, here: Surroundings) -> str:
    """` --data DIR`, or nothing when DIR is the default here."""
    if plan.data == here.directory / "mys3d-data":
        return ""
    return f" --data {shlex.quote(str(shorter(plan.data, here.directory)))}"


def banner(plan: DevPlan, here: Surroundings, seconds: float, is_settled: bool, console: str = "") -> str:
    """Everything needed to try the cluster and to break it. `console`: a link that signs in; empty: there is none."""
    mys3d, option = here.word("mys3d"), data_option(plan, here)
    victim = plan.nodes[1 % len(plan.nodes)].name
    count = f"{len(plan.nodes)} node{'s' if len(plan.nodes) > 1 else ''}"
    source = "README.md" if (here.directory / "README.md").exists() else "-"
    copy = f"{here.word('aws')} s3 cp {source} s3://{plan.bucket}/{'hello' if source == '-' else ''}"
    lines = [
        "",
        f"  mys3d {__version__} · local cluster · {count} ready in {seconds:.1f} s · Ctrl-C stops, data is kept",
        *([] if is_settled else ["  (copies are still on their way: watch the status)"]),
        "",
        f"  S3 endpoint  {plan.endpoint(plan.nodes[0])}",
        f"  Access key   {plan.credentials.access_key}",
        f"  Secret key   {plan.credentials.secret_key}",
        f"               (saved in {shorter(plan.data, here.directory)}/credentials, mode 600)",
        f"  Bucket       {plan.bucket}        Region {plan.credentials.region}",
        f"  Nodes        {'  '.join(f'{node.name} {node.s3}' for node in plan.nodes)}",
        "",
        *([f"  Open the console (this link works once):\n    {console}", ""] if console else []),
        f"  Try it{' with the AWS CLI' if 'aws' in here.missing else ''}, in another terminal of this directory:",
        f'    eval "$({mys3d} env{option})"',
        f"    {'echo hello | ' if source == '-' else ''}{copy}",
        f"    {here.word('aws')} s3 ls s3://{plan.bucket}/",
        f"    {mys3d} status{option}",
        "  Break it:",
        f"    {mys3d} dev kill {victim}{option}",
        f"    {mys3d} dev start {victim}{option}",
        "",
    ]
    return "\n".join(lines)
