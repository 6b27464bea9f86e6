"""`start` and `join`: the two commands that run a node.

Invariant: every account of a machine can read the arguments of its processes, so a token can also come from standard
input or a file. Arguments win over the environment.
"""

import codecs
import os
import shlex
import sys
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Final

import click

from mys3d import limits
from mys3d.cli.configuration import announce, config_of, node_options, only_node
from mys3d.cli.failure import WITHOUT_MAJORITY, Exit, Failure, as_failures, failure_of
from mys3d.cli.installed_service import NAME, installed_service, is_the_service
from mys3d.cli.loading import uncollected
from mys3d.cli.nodes import IDENTITY_NAME, is_dev_directory, other_node, start_command
from mys3d.cli.output import echo
from mys3d.cli.profiles import refuse_profile
from mys3d.cli.run.busy_ports import refuse_busy_ports
from mys3d.cli.run.temporary import banner, keeping_nothing, temporary_option
from mys3d.cli.run.witness import offer_single_machine_writes
from mys3d.cli.suggestions import COMMAND, data_words, with_data
from mys3d.config import NodeConfig
from mys3d.config.credentials import CREDENTIALS_NAME
from mys3d.config.saved_text import encoding_of
from mys3d.config.sources import BESIDE_MINIO, MINIO_NAME, TAKEOVER_NAME
from mys3d.errors import NO_MAJORITY, Reason, Rejected, Unavailable, message_of
from mys3d.filesystem.durable import exists
from mys3d.node.mirror_lists.at_once import at_once

accept_option: Final = click.option(
    "--accept-data-loss",
    "accepted_loss",
    metavar="NUMBER",
    type=click.IntRange(min=0),
    default=0,
    show_default=False,
    help="Start even if the available disks may be out of date. The refused start prints NUMBER, which is valid once.",
)


@click.command()
@node_options
@click.option(
    "--member", is_flag=True, help="Run the existing node in DIR, and never create a cluster. Use this in a service."
)
@click.option(
    "--peer",
    "peers",
    metavar="HOST:PORT",
    multiple=True,
    help="The address of another node, for when all nodes have changed their addresses.",
)
@click.option(
    "--new-cluster", is_flag=True, help="Create a cluster in DIR even if DIR or this machine had a node before."
)
@accept_option
@temporary_option
@click.option("--until-stdin-closes", is_flag=True, hidden=True)
def start(
    member: bool,
    new_cluster: bool,
    peers: tuple[str, ...],
    accepted_loss: int,
    temporary: bool,
    until_stdin_closes: bool,
    **flags: Any,
) -> None:
    """Run one node. One node is already a cluster; on a new directory it becomes a new one.

    Without options it runs the node in ./mys3d-data, or else the only node that this machine has.
    """
    if temporary:
        if member or new_cluster or peers:
            raise Failure("--temporary contradicts --member, --new-cluster and --peer", code=Exit.USAGE)
        run_temporary(_config_of(flags, until_stdin_closes), until_stdin_closes=until_stdin_closes)
        return
    refuse_profile(flags["data"])
    hints = _addresses_of(peers)
    config = _config_of(flags, until_stdin_closes)
    if not new_cluster and not _describes_a_node(config) and (node := only_node(config, Exit.REFUSED)) is not None:
        announce(node, Exit.REFUSED)
        config = config_of(flags | {"data": node.data})
    config = replace(config, peer_hints=hints, accepted_loss=accepted_loss)
    run_here(config, is_member=member or bool(hints), is_new=new_cluster, until_stdin_closes=until_stdin_closes)


def _describes_a_node(config: NodeConfig) -> bool:
    """True for settings that may be meant for a second node, and would change the existing one."""
    contents = (config.bucket, config.buckets, config.apply, config.webhooks, config.cluster)
    return any((config.remembered, config.access_key, *contents))


def run_here(
    config: NodeConfig, *, is_member: bool, is_new: bool, until_stdin_closes: bool, words: Sequence[str] = ()
) -> None:
    """Run the node of a directory, or begin a cluster there. `words` are printed to standard error when it serves."""
    _refuse_wrong_directory(config.data)
    _refuse_node_of_service(config)
    _refuse_beginning(config, is_member, is_new)
    _refuse_ports(config)
    _warn_of_hidden_takeover(config.data)
    if config.has_takeover or _has_record_of_takeover(config):
        from mys3d.cli.run.takeover import checked

        config = checked(config, until_stdin_closes=until_stdin_closes)
    _serve(config, None, until_stdin_closes, words)


def _warn_of_hidden_takeover(data: Path) -> None:
    """Release 0.13 begins a cluster around the node of a takeover once .minio.sys is gone. Both may have objects."""
    if os.path.exists((inner := data / BESIDE_MINIO) / TAKEOVER_NAME):
        hidden = f"the objects that were taken over from MinIO belong to another node, in {inner}"
        echo(f"mys3d: warning: {hidden}. To serve them, run `{start_command(inner)}` instead", err=True)


def _has_record_of_takeover(config: NodeConfig) -> bool:
    """If the node starts from a mirror, the disk with MinIO's volume may have failed, and may hang."""
    path = config.named_data / TAKEOVER_NAME
    if config.data == config.named_data:
        return exists(path)
    return at_once([partial(exists, path)], limits.mirror_doubted_seconds) == [True]


def run_temporary(config: NodeConfig, *, until_stdin_closes: bool, words: Sequence[str] = ()) -> None:
    """Run a node for tests, which leaves nothing behind. The directory of `config` is not looked at."""
    with keeping_nothing(config) as emptied:
        _refuse_ports(emptied)
        words = [line.replace(config.endpoint, emptied.endpoint) for line in words]
        _serve(emptied, None, until_stdin_closes, [*words, f"mys3d: {banner(emptied)}"], is_temporary=True)


@click.command()
@click.argument("token", required=False)
@click.option("--token-file", metavar="FILE", help="Read the token from this file [MYS3D_TOKEN_FILE].")
@click.option("--replace", "replaces", metavar="NODE", default="", help="Take the place of this dead node.")
@click.option("--rejoin", is_flag=True, help="Join with the directory of a former member, keeping only its blobs.")
@click.option("--discard-writes", is_flag=True, help="With --rejoin: also if it has writes that a recovery has missed.")
@click.option("--witness", is_flag=True, help="Only vote, and store no objects: the third member beside two machines.")
@click.option(
    "--single-machine-writes/--no-single-machine-writes",
    default=None,
    help="With --witness: whether one machine may acknowledge writes while the other is down. Without it, you are "
    "asked.",
)
@node_options
@click.option("--until-stdin-closes", is_flag=True, hidden=True)
def join(
    token: str | None,
    token_file: str | None,
    replaces: str,
    rejoin: bool,
    discard_writes: bool,
    witness: bool,
    single_machine_writes: bool | None,
    until_stdin_closes: bool,
    **flags: Any,
) -> None:
    """Join this machine to a cluster and run its node.

    TOKEN is what `mys3d token` printed on a member. As an argument every account of this machine can read it; with -
    it is read from standard input: `mys3d token | ssh HOST mys3d join -`. Later runs: `mys3d start`.

    With --replace the node gets the name and the zone of NODE, which is removed. This needs a token of
    `mys3d token --replace NODE`.

    --rejoin is for a node that was removed, or left behind by `mys3d recover`: it brings its blobs back. It is
    refused if the node has writes that the recovered cluster lacks.

    With --witness, two machines keep serving reads when either is down. It holds all metadata and the keys.
    """
    if single_machine_writes is not None and not witness:
        message = "--single-machine-writes is an option of --witness"
        raise Failure(message, "on a running cluster: mys3d settings single_machine_writes=on", Exit.USAGE)
    if discard_writes and not rejoin:
        raise Failure("--discard-writes is an option of --rejoin", code=Exit.USAGE)
    refuse_profile(flags["data"])
    token, token_file = source_of(token, token_file)
    join_here(
        _config_of(flags, until_stdin_closes),
        token,
        token_file,
        until_stdin_closes=until_stdin_closes,
        replaces=replaces,
        is_rejoin=rejoin,
        discards_writes=discard_writes,
        is_witness=witness,
        single_machine_writes=single_machine_writes,
    )


def join_here(
    config: NodeConfig,
    token: str | None,
    token_file: str | None,
    *,
    until_stdin_closes: bool,
    words: Sequence[str] = (),
    replaces: str = "",
    is_rejoin: bool = False,
    discards_writes: bool = False,
    is_witness: bool = False,
    single_machine_writes: bool | None = None,
) -> None:
    """Join, and run the new node. `words` as with `run_here`. `single_machine_writes` None: ask, on a terminal."""
    _refuse_wrong_directory(config.data)
    _refuse_node_of_service(config)
    if (config.data / IDENTITY_NAME).exists() and not is_rejoin:
        here = data_words(config.data)
        option = f" --replace {shlex.quote(replaces)}" if replaces else ""
        again = f"if it was removed, or the cluster was recovered without it: mys3d join - --rejoin{option} {here}"
        hint = f"run it: {start_command(config.data)}; {again}"
        raise Failure(f"{config.data} belongs to a node already", hint, Exit.REFUSED)
    _refuse_volume_of_takeover(config.data)
    _refuse_missing_disk(config)
    if is_rejoin and not is_witness:
        _refuse_empty_hands(config)
    _refuse_ports(config)
    _warn_of_minio_objects(config.data)
    line = token if token_file is None else read_token(token_file)
    assert line is not None, "a token or its file was given"
    writes_alone = is_witness and offer_single_machine_writes(single_machine_writes)
    joining = partial(_join, config, line, replaces, is_rejoin, is_witness, writes_alone, discards_writes)
    _serve(config, joining, until_stdin_closes, words)


def _warn_of_minio_objects(data: Path) -> None:
    """Released versions join in such a directory, so this is no refusal."""
    if exists(data / MINIO_NAME):
        unused = f"{data} holds the objects of a MinIO server, which a node that joins does not serve"
        echo(f"mys3d: warning: {unused}. To import them, see `mys3d help start/from-minio`", err=True)


def _config_of(flags: dict[str, Any], until_stdin_closes: bool) -> NodeConfig:
    """Nodes of `mys3d dev` are not noted on the machine: they are temporary, and their supervisor knows them."""
    config = config_of(flags)
    return replace(config, state=None) if until_stdin_closes else config


def _addresses_of(peers: tuple[str, ...]) -> tuple[str, ...]:
    for peer in peers:
        host, _, port = peer.rpartition(":")
        if not host or not port.isdecimal():
            message = f"--peer names the peers port of another member as HOST:PORT, found {peer}"
            raise Failure(message, "it is two above its S3 port, unless configured: --peer 10.0.0.2:9002", Exit.USAGE)
    return peers


def _refuse_beginning(config: NodeConfig, is_member: bool, is_new: bool) -> None:
    """End the command when a new cluster would begin by mistake. `is_new`: the operator wants one."""
    has_node = (config.data / IDENTITY_NAME).exists()
    if is_member and is_new:
        raise Failure("--new-cluster contradicts --member and --peer", code=Exit.USAGE)
    if has_node and is_new:
        message = f"{config.data} holds a node already, so no new cluster can begin there"
        raise Failure(message, "move the directory away first, or name another one: --data DIR", Exit.REFUSED)
    if has_node or is_new:
        return
    from mys3d.node.identity.founding import owners_of_blobs
    from mys3d.node.identity.known_directories import doubt_of

    doubt = doubt_of(config)
    if doubt is not None:
        taken = ", ".join(map(str, owners_of_blobs(config)))
        otherwise = (
            f"a new cluster can begin only after the blobs in {taken} were moved away" if taken else doubt.otherwise
        )
        otherwise = "to take the volume over again, add --take-over-again" if config.has_takeover else otherwise
        why, remedy = doubt.why.sentence_and_hint()
        raise Failure(why, remedy if is_member else f"{remedy}; {otherwise}", Exit.REFUSED)
    if is_member:
        message = f"{config.data} holds no node: is its disk mounted?"
        raise Failure(message, "mount the disk and start again; a new node begins by `mys3d join -`", Exit.REFUSED)
    _refuse_volume_of_takeover(config.data)
    if exists(config.data / MINIO_NAME):
        message = f"{config.data} holds the objects of a MinIO server, which must be imported"
        raise Failure(message, _steps_from_minio(config.data), Exit.REFUSED)


def _refuse_volume_of_takeover(data: Path) -> None:
    """A new node there would hide the node of the takeover from `server`."""
    inner = data / BESIDE_MINIO
    if exists(inner / IDENTITY_NAME) and not exists(data / IDENTITY_NAME):
        message = f"{data} is the place of the node in {inner}"
        raise Failure(message, f"start that one: {start_command(inner)}", Exit.REFUSED)


def _steps_from_minio(path: Path) -> str:
    from mys3d.importer.source import Unusable
    from mys3d.importer.volume.drive import recognise

    try:
        recognise(path)
    except Unusable as error:
        return f"give this node an empty directory or volume. {error}"
    return (
        f"`mys3d server {shlex.quote(str(path.absolute()))}` takes it over in place, if the node has no other disk. Or "
        "start this node on an empty directory DIR, then run "
        f"`mys3d import {shlex.quote(str(path.absolute()))} --data DIR`. "
        f"In a container, mount a new volume at {path} and this one read-only at /old, start it, then run "
        "`docker exec -it CONTAINER mys3d import /old`. See `mys3d help start/from-minio`"
    )


def _refuse_missing_disk(config: NodeConfig) -> None:
    """Refuse an empty mount point: files written there are hidden once the disk is mounted."""
    from mys3d.node.identity.known_directories import missing_disk

    missing = missing_disk(config)
    if missing is not None:
        message = f"nothing is mounted at {missing}, where the disk for {config.data} belongs"
        raise Failure(message, "mount the disk, or name another directory: --data DIR", Exit.REFUSED)


def _refuse_empty_hands(config: NodeConfig) -> None:
    """The operator expects blobs here: a join without them would look as if they were gone."""
    from mys3d.node.identity.founding import owners_of_blobs

    if not owners_of_blobs(config):
        without = f"to join without them: mys3d join - {data_words(config.data)}"
        hint = f"mount its disks, or name them with --data and --blobs; {without}"
        raise Failure(f"there are no blobs of a former member in {config.blobs[0].path}", hint, Exit.NOT_FOUND)


def _refuse_wrong_directory(data: Path) -> None:
    if is_dev_directory(data):
        message = f"{data} is a directory of `mys3d dev`"
        raise Failure(message, f"name another one, or one of its nodes: {data_words(data / 'n1')}", Exit.REFUSED)
    running = other_node(data)
    if running is not None:
        raise Failure(f"{running.name} (process {running.pid}) runs in {data} already", code=Exit.REFUSED)


def _refuse_node_of_service(config: NodeConfig) -> None:
    """Root would leave files that the service cannot read, and run the node without the service's settings."""
    service = installed_service()
    if service is None or os.geteuid() != 0 or is_the_service() or not service.runs(config.named_data):
        return
    if config.data.exists() and config.data.stat().st_uid != 0:
        message = f"the node in {service.data} belongs to {NAME}, which could not use the files that root writes"
        hint = f"start it with `systemctl start {NAME}`; for a start by hand, see `mys3d help deploy/systemd`"
        raise Failure(message, hint, Exit.REFUSED)


def _refuse_ports(config: NodeConfig) -> None:
    refuse_busy_ports([("S3", config.s3_bind), ("admin", config.admin_bind), ("peers", config.peers_bind)])


def _serve(
    config: NodeConfig,
    joining: Callable[[], Awaitable[NodeConfig]] | None,
    until_stdin_closes: bool,
    words: Sequence[str] = (),
    *,
    is_temporary: bool = False,
) -> None:
    with uncollected():
        from mys3d.runtime.software import installation

        software = installation()
        from mys3d.cli.run.account import settle
        from mys3d.cli.run.console_link import console_line, offering_link
        from mys3d.cli.run.last_start import note_start
        from mys3d.cli.run.serving import run_until_stopped
        from mys3d.node.life import RunningNode
        from mys3d.node.running import run_node
    with as_failures(Unavailable):
        software.check()  # an upgrade during the imports would have mixed two versions
    settle(config)

    def say_ready(offer_link: Callable[[], None], node: RunningNode) -> None:
        if not is_temporary:
            note_start(config)
        echo(f"mys3d: {node.name} serves S3 at {config.endpoint}", f"mys3d: {console_line(config)}")
        if (credentials := (node.data or config.data) / CREDENTIALS_NAME).exists():
            echo(f"mys3d: its root key is in {credentials}; see `mys3d env {data_words(config.data)}`")
        if not is_temporary:
            echo(*(f"mys3d: {with_data(line, str(config.named_data))}" for line in node.greeting))
        for line in words:
            echo(line, err=True)
        offer_link()

    async def run(chosen: NodeConfig) -> None:
        async with offering_link(chosen) as offer_link:
            await run_node(chosen, on_ready=partial(say_ready, offer_link))

    async def live() -> None:
        if joining is None:
            await run(config)
            return
        joined = await joining()
        echo(f"mys3d: {joined.name} has joined; it catches up while it serves")
        await run(joined)

    run_until_stopped(live, until_stdin_closes=until_stdin_closes, is_temporary=is_temporary)


async def _join(
    config: NodeConfig,
    token: str,
    replaces: str,
    is_rejoin: bool,
    is_witness: bool = False,
    writes_alone: bool = False,
    discards_writes: bool = False,
) -> NodeConfig:
    """Join; if that fails, say what to do."""
    from mys3d.node.offline.joining import join_cluster

    try:
        return await join_cluster(
            config,
            token,
            replaces,
            is_rejoin=is_rejoin,
            discards_writes=discards_writes,
            is_witness=is_witness,
            single_machine_writes=writes_alone,
        )
    except Rejected as error:
        raise _refusal_of(error, config, replaces, is_rejoin) from error
    except Unavailable as error:
        if message_of(error).find(*NO_MAJORITY):
            raise Failure(message_of(error), WITHOUT_MAJORITY, Exit.UNREACHABLE) from error
        address = token.rpartition("@")[2]
        if message_of(error).values.get("address") != address:
            raise
        hint = f"look whether that member runs, and whether this machine reaches {address}"
        raise Failure(str(error), hint, Exit.UNREACHABLE) from error


def _refusal_of(error: Rejected, config: NodeConfig, replaces: str, is_rejoin: bool) -> Failure:
    """The member does not know the directory of this machine, so a join that it suggests is completed here."""
    here = data_words(config.data)
    if error.reason is Reason.NO_SUCH_MEMBER:
        return Failure(error.detail, "to add this machine, join without --replace", Exit.NOT_FOUND)
    if error.reason is Reason.MEMBER_EXISTS and is_rejoin:
        return Failure(error.detail, f"run it: {start_command(config.data)}", Exit.REFUSED)
    failure = failure_of(error)
    assert failure is not None, "every refusal has words"
    if error.reason is Reason.TOKEN_INVALID and replaces:
        failure.hint += f" --replace {shlex.quote(replaces)}"
    ending = f" --rejoin {here}" if is_rejoin else f" {here}"
    failure.hint = COMMAND.sub(lambda found: found[0] + ending * found[0].startswith("mys3d join"), failure.hint)
    return failure


STANDARD_INPUT: Final = "-"
BYTES_MAX: Final = 4096  # a token has at most 400 characters, and UTF-16 takes two bytes for each
_QUOTES: Final = "\"'`“”‘’"


def source_of(token: str | None, token_file: str | None) -> tuple[str | None, str | None]:
    """Return the token itself, or the name of a file with it. Ends the command when there is neither, or both."""
    if token is not None and token_file is not None:
        raise click.UsageError("TOKEN and --token-file exclude each other")
    if token == STANDARD_INPUT:
        return None, STANDARD_INPUT
    if token is not None or token_file is not None:
        return token, token_file
    if named := os.environ.get("MYS3D_TOKEN"):
        return named, None
    if named := os.environ.get("MYS3D_TOKEN_FILE"):
        return None, named
    hint = "Give - to read it from standard input, or --token-file FILE."
    raise click.MissingParameter(hint, param_type="argument", param_hint="'TOKEN'")


def read_token(file: str) -> str:
    """Read the one line of a file, or of standard input (`-`). Raises OSError; ends the command when there is none."""
    name, data = ("standard input", _typed()) if file == STANDARD_INPUT else (file, _content(Path(file)))
    lines = _lines(data)
    if len(lines) == 1 and len(data) <= BYTES_MAX:
        return lines[0]
    found = f"more than {BYTES_MAX} bytes" if len(data) > BYTES_MAX else f"{len(lines) or 'no'} lines"
    raise Failure(f"expected one line with a token in {name}, found {found}", "print one on a member: mys3d token")


def _content(path: Path) -> bytes:
    try:
        with path.expanduser().open("rb") as file:
            return file.read(BYTES_MAX + 1)
    except FileNotFoundError as error:
        raise Failure(f"there is no file {path}", "print a token on a member: mys3d token", Exit.NOT_FOUND) from error


def _typed() -> bytes:
    """Standard input up to the first line that is not blank: the writer need not close it."""
    if sys.stdin is None:  # closed by the parent process
        return b""
    stream = sys.stdin.buffer
    if stream.isatty():
        echo("paste the line that `mys3d token` printed on a member:", err=True)
    data = b""
    while len(data) <= BYTES_MAX and not _lines(data):
        line = stream.readline(BYTES_MAX + 1 - len(data))
        if not line:
            break
        data += line
    return data


def _lines(data: bytes) -> list[str]:
    """The lines that are not blank, without surrounding blanks and quotes, in any encoding."""
    mark, encoding = encoding_of(data)
    # An incremental decoder lets half a character pass at the end: a line of UTF-16 is read up to half of its newline.
    text = codecs.getincrementaldecoder(encoding)("replace").decode(data[len(mark) :])
    lines = [line.strip().strip(_QUOTES).strip() for line in text.splitlines()]
    return [line for line in lines if line]
