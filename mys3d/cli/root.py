"""The list of commands, each imported only when it is typed.

Invariant: `mys3d --help` stays quick, so nothing here imports the server.
"""

import importlib
import io
import os
import sys
from typing import TYPE_CHECKING, Any, Final

import click

from mys3d import __version__
from mys3d.cli.failure import Exit, Failure, failure_of
from mys3d.cli.loading import uncollected
from mys3d.cli.output import echo, echo_document, echo_result, json_option
from mys3d.cli.overview import full_lines, overview_lines
from mys3d.cli.subcommands import COMPLETION_VARIABLE, OnDemand, did_you_mean

if TYPE_CHECKING:
    from click.shell_completion import CompletionItem


# name -> (module, attribute, line of help): help is repeated here so that listing commands imports none of them.
COMMANDS: Final = {
    "dev": ("mys3d.cli.dev.commands", "dev", "Run a whole cluster on this machine, to try it and to break it."),
    "start": ("mys3d.cli.run.start", "start", "Run one node. One node is already a cluster."),
    "server": ("mys3d.cli.run.server", "server", "Run one node, with the arguments of `minio server`."),
    "service": ("mys3d.cli.service.commands", "service", "Run the node of this machine as a service of systemd."),
    "token": ("mys3d.cli.cluster.commands", "token", "Print a join token: one line, used once, valid for one hour."),
    "join": ("mys3d.cli.run.start", "join", "Join this machine to a cluster and run its node."),
    "status": ("mys3d.cli.cluster.commands", "status", "Show health, space, problems and what may fail."),
    "alerts": (
        "mys3d.cli.cluster.alerts",
        "alerts",
        "Send all problems to a webhook: ntfy, Slack, Discord and others.",
    ),
    "doctor": ("mys3d.cli.cluster.damage", "doctor", "Look for damage, and compare the registries of all nodes."),
    "console": ("mys3d.cli.cluster.commands", "console", "Print a link that signs in to the console."),
    "health": ("mys3d.cli.cluster.commands", "health", "Ask the node of this machine whether it serves."),
    "env": ("mys3d.cli.access.users", "env", "Print what a client needs, as lines for a shell."),
    "profile": ("mys3d.cli.access.profile", "profile", "Save the address and a key of a node on another machine."),
    "config": ("mys3d.cli.configuration", "config", "Validate the configuration."),
    "survive": ("mys3d.cli.cluster.disks", "survive", "Show or set how many simultaneous failures lose no data."),
    "disk": ("mys3d.cli.cluster.disks", "disk", "List, add, replace and remove the disks of a node."),
    "clock": ("mys3d.cli.cluster.clock", "clock", "Show or confirm the cluster's time."),
    "scrub": ("mys3d.cli.cluster.scrub", "scrub", "Verify all stored data, and repair bit rot."),
    "reclaim": ("mys3d.cli.cluster.reclaim", "reclaim", "Free the space of deleted objects now, on all nodes."),
    "lost": ("mys3d.cli.cluster.damage", "lost", "List the objects without a good copy, or give them up."),
    "settings": ("mys3d.cli.cluster.commands", "settings", "Show or change the settings of the whole cluster."),
    "xray": ("mys3d.cli.cluster.xray", "xray", "Read all copies and shards of an object now, and say which are good."),
    "bucket": ("mys3d.cli.buckets.bucket", "bucket", "List, create, compress, count, empty and delete buckets."),
    "usage": ("mys3d.cli.buckets.usage", "usage", "Show exactly what buckets or users hold, and their quotas."),
    "find": ("mys3d.cli.buckets.find", "find", "Find objects by name, size, date, type, tag or metadata."),
    "du": ("mys3d.cli.buckets.find", "du", "Show which folders take the space, the largest first."),
    "quota": ("mys3d.cli.buckets.usage", "quota", "Show or change the limits of a bucket or a user."),
    "trash": ("mys3d.cli.buckets.trash", "trash", "Keep what is deleted or overwritten for some days."),
    "undo": ("mys3d.cli.buckets.trash", "undo", "Restore deleted or overwritten objects, or a deleted bucket."),
    "snapshot": (
        "mys3d.cli.buckets.snapshot",
        "snapshot",
        "Take, schedule, lock, restore and delete snapshots of buckets.",
    ),
    "handover": ("mys3d.cli.access.handover", "handover", "Create a bucket and a key for it, to hand over to someone."),
    "user": ("mys3d.cli.access.users", "user", "Create, list and delete users."),
    "key": ("mys3d.cli.access.users", "key", "Create, change and delete the access keys of users."),
    "group": ("mys3d.cli.access.rights", "group", "Create, list and delete groups of users."),
    "policy": ("mys3d.cli.access.rights", "policy", "Create, list, delete and try policies for users and groups."),
    "target": (
        "mys3d.cli.buckets.targets",
        "target",
        "Add, list and remove the servers that receive events and replicas.",
    ),
    "apply": (
        "mys3d.cli.access.apply",
        "apply",
        "Add the buckets, users, keys and policies of a file that are missing.",
    ),
    "why": ("mys3d.cli.access.audit", "why", "Say why a request was refused, and what would allow it."),
    "audit": ("mys3d.cli.access.audit", "audit", "Say who changed, deleted or was refused what."),
    "trace": ("mys3d.cli.access.trace", "trace", "Show each request to S3 when it has ended."),
    "import": ("mys3d.cli.imports.commands", "import_command", "Copy a MinIO or another S3 store into this cluster."),
    "takeover": ("mys3d.cli.takeover.commands", "takeover", "Look after the MinIO volume that a node has taken over."),
    "replicate": ("mys3d.cli.buckets.replication", "replicate", "Keep a copy of a bucket in another store."),
    "bench": ("mys3d.cli.bench.commands", "bench", "Measure this cluster, and other S3 stores beside it."),
    "backup": ("mys3d.cli.backup.commands", "backup", "Copy the whole cluster elsewhere while it serves."),
    "restore": ("mys3d.cli.backup.restore", "restore", "Make a new cluster from a backup."),
    "resume": (
        "mys3d.cli.backup.resume",
        "resume",
        "Resume replication, events and backups after a restore.",
    ),
    "export": (
        "mys3d.cli.backup.export",
        "export",
        "Write the objects of a backup, or of stopped nodes, as plain files.",
    ),
    "recover": (
        "mys3d.cli.cluster.recover",
        "recover",
        "Make a new cluster from one node, when most of the others are lost.",
    ),
    "rotate": (
        "mys3d.cli.cluster.commands",
        "rotate",
        "Rotate the cluster key, admin token and certificate authority.",
    ),
    "safe-to-stop": ("mys3d.cli.cluster.members", "safe_to_stop", "Ask whether a node may be stopped now."),
    "maintenance": (
        "mys3d.cli.cluster.members",
        "maintenance",
        "Start or end the maintenance of a node.",
    ),
    "drain": ("mys3d.cli.cluster.members", "drain", "Move all data off a running node, to decommission it."),
    "leave": ("mys3d.cli.cluster.members", "leave", "Move everything off this node, and leave the cluster."),
    "replace": (
        "mys3d.cli.cluster.members",
        "replace",
        "Rebuild the copies of a dead node on the others.",
    ),
    "remove": ("mys3d.cli.cluster.members", "remove", "Remove a node that will not come back."),
    "kubernetes": ("mys3d.cli.kubernetes.commands", "kubernetes", "Run the helpers of the Helm chart, in its pods."),
    "admin": ("mys3d.cli.calling", "admin", "Make any call of the admin API."),
    "completion": ("mys3d.cli.completion", "completion", "Print the script that completes commands in a shell."),
    "version": ("mys3d.cli.root", "version", "Print the version."),
    "help": ("mys3d.cli.root", "help_command", "Show the help of a command, or a page of the manual."),
}
_OWN_OPTIONS: Final = ("-h", "--help", "-V", "--version", "--profile", "--")


class LazyGroup(OnDemand):
    """A group whose commands live in modules that are not imported until they are needed."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in COMMANDS:
            return None
        module, attribute, _ = COMMANDS[cmd_name]
        if module not in sys.modules:
            with uncollected():
                importlib.import_module(module)
        command = getattr(sys.modules[module], attribute)
        assert isinstance(command, click.Command)
        return command

    def main(self, *given: Any, **more: Any) -> Any:
        """Run the command line and exit. Click's own errors quote arguments, so they are printed as all other text."""
        if COMPLETION_VARIABLE in os.environ:
            from mys3d.cli.completion import register_shells

            register_shells()
        try:
            sys.exit(super().main(*given, **more | {"standalone_mode": False}) or 0)
        except click.ClickException as error:
            shown = io.StringIO()
            error.show(shown)
            echo_document(shown.getvalue(), err=True)
            sys.exit(error.exit_code)
        except click.Abort as error:
            is_interrupted = isinstance(error.__context__, KeyboardInterrupt)  # otherwise a question was declined
            echo("interrupted" if is_interrupted else "Aborted!", err=True)
            sys.exit((Exit.INTERRUPTED if is_interrupted else Exit.FAILED).value)

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """--profile may also stand before the command, as with the AWS CLI, and MinIO's options before `server`. They
        are passed on to the command."""
        at = next((index for index, word in enumerate(args) if word in COMMANDS), 0)
        if at and args[at] == "server" and args[0].startswith("-") and args[0].partition("=")[0] not in _OWN_OPTIONS:
            args = ["server", *args[:at], *args[at + 1 :]]
        count = 2 if args[:1] == ["--profile"] else 1 if args and args[0].startswith("--profile=") else 0
        option, words = args[:count], args[count:]
        end = words.index("--") if "--" in words else len(words)
        return super().parse_args(ctx, [*words[:end], *option, *words[end:]] if words else args)

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command. An error of the operating system becomes one sentence, with the path."""
        try:
            return super().invoke(ctx)
        except click.NoSuchOption as error:
            if error.option_name != "--profile" or error.ctx is None:
                raise
            from mys3d.cli.profiles import only_local

            raise only_local(error.ctx.command_path) from error
        except (OSError, UnicodeEncodeError) as error:
            failure = failure_of(error)
            if failure is None or isinstance(error, BrokenPipeError):  # `head` went away: click ends quietly
                raise
            raise failure from error

    def format_help(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        formatter.write("\n".join(overview_lines()))

    def shell_complete(self, ctx: click.Context, incomplete: str) -> list["CompletionItem"]:
        """Click would import every command for its line of help."""
        from click.shell_completion import CompletionItem

        names = [CompletionItem(name, help=words) for name, (_, _, words) in COMMANDS.items()]
        options = click.Command.shell_complete(self, ctx, incomplete)
        return [each for each in names if each.value.startswith(incomplete)] + options


@click.group(cls=LazyGroup, context_settings={"help_option_names": ["-h", "--help"], "max_content_width": 110})
@click.version_option(__version__, "-V", "--version", prog_name="mys3d", message="%(prog)s %(version)s")
def root() -> None:
    """mys3d: a self-hosted, distributed, S3-compatible object store."""


@click.command()
@json_option
def version(as_json: bool) -> None:
    """Print the version."""
    python = ".".join(map(str, sys.version_info[:3]))
    echo_result({"version": __version__, "python": python}, as_json, f"mys3d {__version__} (Python {python})")


@click.command("help")
@click.option("--all", "lists_all", is_flag=True, help="List every command with a line of its own, and the exit codes.")
@click.argument("words", nargs=-1)
@click.pass_context
def help_command(context: click.Context, lists_all: bool, words: tuple[str, ...]) -> None:
    """Show the help of a command, or a page of the manual.

    `mys3d help README` lists the pages, and `mys3d help operate/backups` prints one.
    """
    if len(words) == 1 and words[0] not in COMMANDS and _print_page(words[0]):
        return
    if lists_all and not words:
        echo(*full_lines({name: summary for name, (_, _, summary) in COMMANDS.items()}))
        return
    assert context.parent is not None
    parent, command = context.parent, context.parent.command
    for word in words:
        found = command.get_command(parent, word) if isinstance(command, click.Group) else None
        if found is None:
            names = command.list_commands(parent) if isinstance(command, click.Group) else []
            hint = did_you_mean(word, names) or "mys3d help"
            raise Failure(f"there is no command {' '.join(words)}", hint, Exit.USAGE)
        parent, command = click.Context(found, info_name=word, parent=parent), found
    echo_document(command.get_help(parent))


def _print_page(word: str) -> bool:
    """False: it is not meant as the name of a page. A link of the index counts too, and so does a path in docs/."""
    from mys3d.filesystem.manual import pages

    name = word.removeprefix("docs/").partition("#")[0].removesuffix(".md")
    if name in pages():
        echo_document(pages()[name].read_text(encoding="utf-8"))
    elif "/" in name:
        raise Failure(f"the manual has no page {word}", did_you_mean(name, pages()) or "mys3d help README", Exit.USAGE)
    return name in pages()
