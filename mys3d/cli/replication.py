"""`replicate`: keeps a copy of a bucket in another store.        Floor: top. Called by: root.

Law: a secret is typed or read from a file, never given as an argument. A target in trouble shows in the exit code.
"""

import json
import sys
from collections.abc import Iterator
from typing import IO, Any, Final

import click

from mys3d.admin import calls
from mys3d.cli.calling import call_node, confirm, data_option
from mys3d.cli.configuration import data_directory
from mys3d.cli.failure import Exit, Failure
from mys3d.cli.output import ask, echo
from mys3d.cli.rights import json_option
from mys3d.cli.suggestions import with_data
from mys3d.model.units import size, span

_TEXT: Final = click.File(errors="replace")
_name_option: Final = click.option("--name", default="", help="The name of the target [that of the bucket].")
_yes_option: Final = click.option("--yes", is_flag=True, help="Do not ask.")


@click.group()
def replicate() -> None:
    """Keep a copy of a bucket in another store."""


@replicate.command("add")
@click.option("--access-key", required=True, metavar="KEY", help="An access key of the other store.")
@click.option("--secret-file", type=_TEXT, metavar="FILE", help="Its secret; -: standard input [a prompt].")
@click.option("--region", default="us-east-1", help="The region of the other bucket [us-east-1].")
@click.option("--ca-file", type=_TEXT, metavar="FILE", help="PEM certificates to trust [those of the system].")
@click.option("--prefix", default="", help="Only keys that begin with it.")
@click.option("--deletes", is_flag=True, help="Delete the copy of a version that a client deletes for good.")
@_name_option
@data_option
@json_option
@click.argument("bucket")
@click.argument("url")
def replicate_add(
    secret_file: IO[str] | None, ca_file: IO[str] | None, data: str | None, as_json: bool, **given: Any
) -> None:
    """Copy BUCKET to URL, such as https://s3.example.com/photos.

    Existing objects are copied first, then each change. This enables versioning, and creates the other bucket if it is
    missing. For both directions, run it at both sites.
    """
    if "@" in given["url"]:  # as `mc` takes it; the audit log would keep the secret
        raise Failure("expected an address without credentials", "--access-key KEY --secret-file FILE", Exit.USAGE)
    if secret_file is None and not sys.stdin.isatty():
        raise Failure("there is no terminal to type the secret", "--secret-file FILE", Exit.USAGE)
    secret = secret_file.read().rstrip("\r\n") if secret_file else ask("Secret", is_secret=True)
    request = calls.AddReplication(secret=secret, authority=ca_file.read() if ca_file else "", **given)
    made = call_node(data_directory(data), request)
    done = f"{made['bucket']} is replicated to the target {made['target']}; to follow it: mys3d replicate status"
    echo(*[json.dumps(made)] if as_json else [*made["notes"], with_data(done)])


@replicate.command("status")
@click.option("--after", type=click.IntRange(0), default=0, help="List the failures after this number.")
@data_option
@json_option
@click.argument("bucket", default="")
@click.pass_context
def replicate_status(context: click.Context, after: int, data: str | None, as_json: bool, bucket: str) -> None:
    """Show how far each target is behind; with BUCKET, also each failure.

    Exit code 8: a target cannot be reached, or copies have failed.
    """
    found = call_node(data_directory(data), calls.ReplicationStatus(bucket, after))
    lines = [line for each in found for line in lines_of(each)] or ["nothing is replicated"]
    echo(*[json.dumps(found)] if as_json else lines)
    context.exit(Exit.DEGRADED if any(each["trouble"] or each["failed_count"] for each in found) else Exit.OK)


def lines_of(link: dict[str, Any]) -> Iterator[str]:
    waiting = link["pending_count"] + link["failed_count"]
    behind = f"{waiting} waiting ({size(link['waiting_bytes'])}), {span(link['lag_seconds'])} behind"
    words = [] if link["is_enabled"] else ["paused"]
    words += ["listing existing objects"] if link["is_listing"] else []
    words = [*words, behind] if waiting else words or ["up to date"]
    words += [f"{link['failed_count']} FAILED"] if link["failed_count"] else []
    words.append(f"{link['copied_count']} copied ({size(link['copied_bytes'])})")
    words += [f"{link['skipped_count']} skipped for a later version"] if link["skipped_count"] else []
    yield f"{link['bucket']} -> {link['target']}: {'; '.join(words)}"
    if link["trouble"]:
        yield f"  cannot send: {link['trouble']}"
    for each in link["failures"]:
        yield f"  {each['sequence']}  {each['key']!r}  {each['version']}  {each['reason']}"
    if len(link["failures"]) < link["failed_count"]:
        rest = "".join(f" --after {each['sequence']}" for each in link["failures"][-1:])
        yield with_data(f"  more: mys3d replicate status {link['bucket']}{rest}")


@replicate.command("resync")
@_name_option
@_yes_option
@data_option
@click.argument("bucket")
def replicate_resync(name: str, yes: bool, data: str | None, bucket: str) -> None:
    """Send everything again, after the target has lost its copies."""
    confirm(f"Send all of {bucket} again? A store that is not a mys3d keeps what it still has twice.", yes)
    call_node(data_directory(data), calls.ResyncReplication(bucket, name or bucket))
    echo(f"sending {bucket} to {name or bucket} again")


@replicate.command("remove")
@_name_option
@_yes_option
@data_option
@click.argument("bucket")
def replicate_remove(name: str, yes: bool, data: str | None, bucket: str) -> None:
    """Stop copying BUCKET to a target. The copies stay there."""
    name = name or bucket
    confirm(f"Stop copying {bucket} to {name}, and discard the changes that wait?", yes)
    call_node(data_directory(data), calls.RemoveReplication(bucket, name))
    echo(with_data(f"{bucket} is no longer replicated to {name}; to forget its secret: mys3d target remove {name}"))
